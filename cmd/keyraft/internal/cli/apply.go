package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/sdk/admin"
)

// exitDrift is the exit code of "keyraft apply --dry-run" if the cluster differs from the files.
const exitDrift = 3

// applyFlags holds the flags of "keyraft apply".
type applyFlags struct {
	apply.Options
	paths, variables, variableFiles []string
	dryRun                          bool
	message                         string
}

// newApplyCommand builds "keyraft apply", which makes the cluster's configuration equal to YAML files.
func newApplyCommand(c console, dial dialer) *cobra.Command {
	var flags applyFlags
	cmd := &cobra.Command{
		Use:   "apply -f PATH",
		Short: "Make the configuration match a folder of YAML files",
		Long: `Make the configuration match a folder of YAML files. The command checks all files, tries
the changes in a dry run on the server, shows them, and then makes them.
A document means the whole object: what it leaves out goes back to its default, except
secrets, a disabling, a block, a stop, and what discovery or a check has filled in.
The plan lists who loses or gains an API, and what needs a yes: a loss, an opening, or a
deletion by --prune. A script then needs --yes.
'keyraft export' writes such files from a cluster.

Kinds: ` + strings.Join(apply.Kinds(), ", ") + `.

Exit codes: 0 for success, 1 for a failure, 2 for a mistake in the files, and 3 if --dry-run
finds differences. docs/operate/apply.md explains owners and secrets.`,
		Example: "  keyraft apply -f config/ --dry-run\n  keyraft apply -f config/ --prune --var-file staging.env",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			return printProblems(c, wordProblems(cmd, flags.run(cmd, c, api)))
		}),
	}
	addClientFlags(cmd)
	f := cmd.Flags()
	f.StringArrayVarP(&flags.paths, "file", "f", nil, "a folder, a file, or - for standard input; may be repeated")
	f.StringArrayVar(&flags.variables, "var", nil, "NAME=VALUE for ${NAME} in the files; it wins over --var-file; may be repeated")
	f.StringArrayVar(&flags.variableFiles, "var-file", nil, "a file with NAME=VALUE in each line; a later one wins; may be repeated")
	f.StringVar(&flags.message, "message", "", "text that the audit log shows with each change, such as a commit")
	f.BoolVar(&flags.dryRun, "dry-run", false, "only check and show the plan; the exit code is 3 if it has changes")
	f.BoolVar(&flags.Prune, "prune", false, "delete the objects that this folder owns and no longer describes")
	f.BoolVar(&flags.TakeOver, "take-over", false, "take over described objects from another folder, or hand them to the user that they name")
	f.BoolVar(&flags.UpdateSecrets, "update-secrets", false, "send all secrets, even those whose reference has not changed")
	return cmd
}

func (flags *applyFlags) run(cmd *cobra.Command, c console, api *api) error {
	flags.NewScopes, api.newScopes = api.newScopes, "" // the plan adds it, also inside its dry runs
	if len(flags.paths) == 0 {
		return usage.Errorf("-f is missing; name a folder of YAML files")
	}
	if err := api.setMessage(flags.message); err != nil {
		return err
	}

	folder, err := flags.load(c, fromFlag(cmd, c, "tenant", "KEYRAFT_TENANT", ""))
	if err != nil {
		return err
	}
	if err := folder.RefuseTestUsers(); err != nil {
		return err
	}

	plan, err := flags.preparePlan(cmd, api, folder)
	if err != nil {
		return err
	}
	if err := plan.CheckOwners(); err != nil {
		return err
	}
	if !api.out.json {
		if err := api.out.write(plan.Describe()); err != nil {
			return err
		}
	}

	var outcome error
	if !flags.dryRun {
		outcome = api.runPlan(cmd.Context(), plan)
	} else if plan.CountChanges() > 0 {
		outcome = silentError(exitDrift)
	}

	if api.out.json { // after a failure too, because it says which steps are done
		if err := api.out.value(plan); err != nil {
			return err
		}
	}
	return outcome
}

func (flags *applyFlags) load(c console, tenant string) (*apply.Folder, error) {
	variables, err := flags.readVariables()
	if err != nil {
		return nil, err
	}
	return apply.Load(flags.paths, c.In, tenant, variables)
}

func (flags *applyFlags) readVariables() (apply.Variables, error) {
	variables := apply.Variables{}
	for _, path := range flags.variableFiles {
		text, err := textfile.ReadFile(path)
		if err != nil {
			return nil, usage.Errorf("--var-file: %v; name a file with NAME=VALUE in each line", err)
		}
		if err := variables.SetAll(string(text)); err != nil {
			return nil, usage.Errorf("%s: %v", path, err)
		}
	}
	for _, assignment := range flags.variables {
		if err := variables.Set(assignment); err != nil {
			return nil, usage.Errorf("--var: %v", err)
		}
	}
	return variables, nil
}

// preparePlan compares the folder with the cluster, and returns the plan once it has passed every check.
func (flags *applyFlags) preparePlan(cmd *cobra.Command, api *api, folder *apply.Folder) (*apply.Plan, error) {
	flags.HasAccessToken = api.token.isAccessToken()
	plan, err := apply.NewPlan(cmd.Context(), api.asCaller(), folder, flags.Options)
	if err != nil {
		return nil, err
	}
	if err := plan.ReadSecrets(api.io.Env, flags.dryRun); err != nil {
		return nil, err
	}
	if !plan.WillWrite() {
		return plan, nil
	}
	err = api.rehearse(cmd.Context(), plan)
	if errors.Is(err, apply.ErrTryAgain) || errors.As(err, new(lostDryRunError)) {
		err = api.rehearse(cmd.Context(), plan)
	}
	lacksRoom := admin.StatusOf(err) == http.StatusServiceUnavailable || errors.Is(err, apply.ErrTooLarge)
	if lacksRoom && !flags.dryRun { // a real run does without
		cmd.PrintErrln("warning: the server has not checked this plan: " + err.Error())
		if plan.MayEndAccess() && api.lacksYes() {
			return nil, errors.New("nobody can tell whether callers would lose or gain access; to go on anyway, add --yes")
		}
		return plan, nil
	}
	return plan, err
}

// rehearse tries the plan in a dry run.
func (a *api) rehearse(ctx context.Context, plan *apply.Plan) error {
	live := *a
	if tenant := plan.ExistingTenant(); tenant != "default" {
		live.prefix = "/t/" + url.PathEscape(tenant)
	}
	dry, end, err := live.startDryRun(ctx)
	if err != nil {
		return err
	}
	defer end()
	reader := *dry
	reader.dryRun = "" // this request names it in the path
	if err := plan.Rehearse(ctx, dry.asCaller(), a.io.Env); err != nil {
		return dry.markLostDryRun(err)
	}
	answer, err := reader.send(ctx, admin.GetAccessChanges(dry.dryRun))
	plan.AccessChanges = accessChangesIn(answer)
	return dry.markLostDryRun(err)
}

// runPlan asks for confirmation, makes the changes and prints each one. After an error, it lists what is left.
func (a *api) runPlan(ctx context.Context, plan *apply.Plan) error {
	total, out := plan.CountChanges(), a.out
	if total > 0 {
		if err := a.confirmChanges(plan.AccessChanges, fmt.Sprintf("This changes %d of the cluster's objects.", total)); err != nil {
			return err
		}
	}

	say := func(format string, args ...any) {
		if !out.json {
			_ = out.write(fmt.Sprintf(format, args...)) // a closed pipe must not stop the run halfway
		}
	}
	shownNotes := map[*apply.Step]int{}
	for _, s := range plan.Steps {
		shownNotes[s] = len(s.Notes)
	}
	failure := plan.Run(ctx, func(s *apply.Step) {
		if s.IsChange() {
			say("done: %s\n", s.Title())
		}
		for _, note := range s.Notes[shownNotes[s]:] {
			say("    note: %s\n", note)
		}
	})

	done := total
	for _, s := range plan.Steps {
		if s.IsChange() && !s.Done {
			done--
			say("not done: %s\n", s.Title())
		}
	}
	switch {
	case failure != nil:
		say("Stopped after %d of %d changes. Remove the cause and run the command again; it will do the rest.\n", done, total)
	case total > 0:
		say("Applied %d of %d changes.\n", done, total)
	}
	return failure
}

// wordProblems puts the flags of cmd in place of the options that the server's refusals in err name.
func wordProblems(cmd *cobra.Command, err error) error {
	problems, _ := errors.AsType[apply.Problems](err)
	for i, text := range problems {
		problems[i] = wordForCommand(cmd, text)
	}
	return err
}

// printProblems prints each mistake in the files on its own line, and then returns the exit code 2. It returns
// other errors unchanged.
func printProblems(c console, err error) error {
	var problems apply.Problems
	if !errors.As(err, &problems) {
		return err
	}
	for _, problem := range problems {
		_, _ = fmt.Fprintln(c.Err, "keyraft: "+problem) // nowhere left to report a failing standard error
	}
	return silentError(2)
}

// asCaller lets package apply send requests. Its paths name their tenant, so a stops adding one.
func (a *api) asCaller() apply.Caller {
	a.prefix = ""
	return func(ctx context.Context, r apply.Request) (apply.Response, error) {
		var answer apply.Response
		var err error
		answer.Body, err = a.call(ctx, request{
			method: r.Method, path: r.Path, body: r.Body, ifMatch: r.IfMatch, etag: &answer.ETag,
		})
		if refusal := new(apiError); errors.As(err, &refusal) {
			err = &apply.Refusal{Status: refusal.status, Code: refusal.code, Field: refusal.field, Text: refusal.text}
		}
		return answer, err
	}
}
