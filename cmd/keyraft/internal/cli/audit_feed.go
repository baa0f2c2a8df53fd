package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tenants/audit"
)

const (
	// feedWait is how long a node may hold a request. One that takes three times as long counts as dead.
	feedWait = 5 * time.Second
	// feedPause follows each round in which no node has answered.
	feedPause = time.Second
)

// feedReader prints the audit feed, and turns to the next node when one fails.
type feedReader struct {
	io      console
	nodes   []*api
	current int
	request admin.Request

	follow, allTenants bool
	position, file     string
	store              outFile // of file
	hasAnswer          bool
}

func newAuditFeedCommand(c console) *cobra.Command {
	f := &feedReader{io: c}
	cmd := &cobra.Command{
		Use: "feed", Short: "Print the audit log from a position on, and follow it",
		Long: `Print the audit rows after a position, oldest first, as one line of JSON each. Give --addr
several nodes with commas, and the command turns to the next when one fails.`,
		Example: "  keyraft audit feed --follow --after now\n" +
			"  keyraft audit feed --follow --all-tenants --position-file audit.position --addr node1:9443,node2:9443",
		Args: requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.prepare(cmd); err != nil {
				return err
			}
			err := f.run(cmd.Context())
			if f.follow && errors.Is(err, context.Canceled) {
				return nil // a signal is its usual end
			}
			return err
		},
	}

	addAuditFilters(cmd)
	flags := cmd.Flags()
	flags.Var(new(commaList), "addr", "URLs of nodes (KEYRAFT_ADDR; default "+defaultAddr+")")
	flags.BoolVarP(&f.follow, "follow", "f", false, "wait for new rows instead of stopping at the end")
	flags.BoolVar(&f.allTenants, "all-tenants", false, "read the logs of all tenants; needs a cluster admin token")
	flags.StringVar(&f.position, "after", audit.Start, "start, now, or the position of the last row that you have")
	flags.StringVar(&f.file, "position-file", "", "file that remembers the position; once it has one, --after is ignored")
	return cmd
}

func (f *feedReader) prepare(cmd *cobra.Command) error {
	if f.allTenants && cmd.Flags().Changed("tenant") {
		return usage.Errorf("--all-tenants and --tenant are both given; keep one")
	}

	all, err := newAPI(cmd, f.io)
	if err != nil {
		return err
	}
	if f.allTenants {
		all.prefix = ""
	}
	if err := all.findCredentials(cmd); err != nil {
		return err
	}
	for _, node := range all.nodes {
		f.nodes = append(f.nodes, all.onlyAt(node))
	}

	f.request = admin.ReadAuditFeed(nil).Request
	if f.allTenants {
		f.request = admin.ReadClusterAuditFeed(nil).Request
	}
	f.request = withAuditFilters(cmd, f.request)
	f.request.Query.Set("limit", "1000")

	if f.file == "" {
		return nil
	}
	if f.store, err = f.io.findOutFile(f.file); err != nil {
		return err
	}
	if f.store.isStream {
		return usage.Errorf("--position-file is read again at the next start; name a plain file, or leave the flag out")
	}

	saved, err := os.ReadFile(f.file)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.WriteFile(f.file, nil, 0o600) // to fail before a row is printed
	}
	if err != nil {
		return usage.Errorf("--position-file: %v", err)
	}
	f.position = cmp.Or(strings.TrimSpace(string(saved)), f.position)
	return nil
}

func (f *feedReader) run(ctx context.Context) error {
	for {
		page, err := f.fetch(ctx)
		if refusal, ok := errors.AsType[*apiError](err); ok && refusal.field == "after" && f.file != "" {
			return fmt.Errorf("%w; to use --after, first delete %s", err, f.file)
		}
		if err != nil {
			return err
		}
		if err := f.deliver(page); err != nil || !page.More && !f.follow {
			return err
		}
	}
}

// feedPage keeps the entries as they came, so that their hashes can be verified.
type feedPage struct {
	Items    []json.RawMessage
	Position string
	More     bool
	Missed   uint64
}

// fetch asks the nodes in turn for the next page. With --follow, only a refusal makes it give up.
func (f *feedReader) fetch(ctx context.Context) (*feedPage, error) {
	f.request.Query.Set("after", f.position)
	if f.follow && f.hasAnswer { // "now" must become a position at once, or a failure would move it
		f.request.Query.Set("wait", feedWait.String())
	}

	deadline := time.Now().Add(f.io.RetryTimeout)
	for failures := 1; ; failures++ {
		node := f.nodes[f.current]
		page, err := node.readFeed(ctx, f.request)
		status := admin.StatusOf(err)
		endsRound := failures%len(f.nodes) == 0
		hopeless := status == 0 || time.Now().After(deadline)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil:
			if failures > 1 {
				f.warn("continuing at %s", node.currentNode())
			}
			return page, nil
		case status != 0 && status < http.StatusInternalServerError && status != http.StatusTooManyRequests:
			return nil, err
		case endsRound && hopeless && !f.follow:
			return nil, err
		case failures <= len(f.nodes):
			f.warn("%v", err)
		}

		f.current = (f.current + 1) % len(f.nodes)
		if endsRound {
			select {
			case <-ctx.Done():
			case <-time.After(feedPause):
			}
		}
	}
}

func (a *api) readFeed(ctx context.Context, req admin.Request) (*feedPage, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*feedWait)
	defer cancel()
	answer, err := a.callOnce(ctx, requestOf(req), "")
	if err != nil {
		return nil, err
	}
	page := &feedPage{}
	if json.Unmarshal(answer, page) != nil || page.Position == "" {
		return nil, fmt.Errorf("%s answered without a position; is it a Keyraft node?", a.currentNode())
	}
	return page, nil
}

// deliver prints a page and only then saves its position, so that a crash in between loses no row.
func (f *feedReader) deliver(page *feedPage) error {
	if page.Missed > 0 {
		f.warn("%d rows were deleted with their tenant, or expired, before they were read", page.Missed)
	}
	for _, item := range page.Items {
		if _, err := fmt.Fprintf(f.io.Out, "%s\n", item); err != nil {
			return fmt.Errorf("print the audit rows: %w", err)
		}
	}

	saved := f.hasAnswer && page.Position == f.position
	f.position = page.Position
	f.hasAnswer = true
	if f.file == "" || saved {
		return nil
	}

	if out, ok := f.io.Out.(*os.File); ok {
		_ = out.Sync() // a pipe or a terminal cannot be synced
	}
	return f.store.write(0o600, func(to io.Writer) error {
		_, err := fmt.Fprintln(to, f.position)
		return err
	})
}

func (f *feedReader) warn(format string, args ...any) {
	_, _ = fmt.Fprintf(f.io.Err, "keyraft: "+format+"\n", args...) // nowhere left to report a failing standard error
}
