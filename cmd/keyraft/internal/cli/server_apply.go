package cli

import (
	"context"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/server"
)

// prepareApply lets a development node apply its files before it says that it is ready. A mistake that shows without a node is
// reported at once, before the data folder is touched.
func prepareApply(c console, node *server.Config) error {
	if len(node.Apply) == 0 {
		return nil
	}

	flags := &applyFlags{paths: node.Apply, variableFiles: node.ApplyVarFiles}
	folder, err := flags.load(c, "")
	if err != nil {
		return printProblems(c, err)
	}
	node.Seed = func(ctx context.Context, at server.DevAccess) error {
		return printProblems(c, flags.seed(ctx, c, at, folder))
	}
	return nil
}

// seed applies the folder and creates its test users. Then it applies what has waited for them.
func (flags *applyFlags) seed(ctx context.Context, c console, at server.DevAccess, folder *apply.Folder) error {
	transport, err := newTransport(at.CACert)
	if err != nil {
		return err
	}
	transport.Proxy = nil
	defer transport.CloseIdleConnections()

	c.Interactive = false
	c.Progress = progress.Pace{}
	node := &api{
		nodes: []string{at.URL}, token: newSecret(at.AdminToken), http: &http.Client{Transport: transport},
		out: printer{w: io.Discard}, io: c, yes: true,
	}
	cmd := new(cobra.Command)
	cmd.SetContext(ctx)
	cmd.SetErr(c.Err)

	plan, err := flags.applyQuietly(cmd, node, folder)
	if err != nil {
		return err
	}
	if err := folder.PutTestUsers(ctx, node.asCaller()); err != nil {
		return err
	}

	if plan.AwaitsUsers() {
		if folder, err = flags.load(c, ""); err != nil {
			return err
		}
		if plan, err = flags.applyQuietly(cmd, node, folder); err != nil {
			return err
		}
	}
	for _, s := range plan.Steps {
		for _, note := range s.Notes {
			c.warn("note: " + s.Title() + ": " + note)
		}
	}
	return nil
}

func (flags *applyFlags) applyQuietly(cmd *cobra.Command, node *api, folder *apply.Folder) (*apply.Plan, error) {
	plan, err := flags.preparePlan(cmd, node, folder)
	if err != nil {
		return nil, err
	}
	if err := plan.CheckOwners(); err != nil {
		return nil, err
	}
	return plan, node.runPlan(cmd.Context(), plan)
}
