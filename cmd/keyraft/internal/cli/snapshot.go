package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// snapshotInspector is the type of deps.InspectSnapshot.
type snapshotInspector = func(io.Reader) (any, error)

// errNoInspect is returned if this build cannot read snapshots.
var errNoInspect = errors.New("this build can't read snapshots; use a released binary")

// verifySnapshot validates the snapshot in r by passing it to inspect, and shows a progress indicator. path
// and size are the file name and byte count for that indicator.
func verifySnapshot(c console, r io.Reader, path string, size int64, inspect snapshotInspector) error {
	pr := c.startProgress("checking "+path, size)
	defer pr.Stop()
	_, err := inspect(pr.WrapReader(r, func() {}))
	return err
}

// idleTimeout returns how long a stream, such as a snapshot, may stall before it is aborted. It has no other time limit.
func (c console) idleTimeout() time.Duration { return cmp.Or(c.IdleTimeout, time.Minute) }

// streamResponse is a response whose request is canceled if no data is transferred for too long.
type streamResponse struct {
	*http.Response
	alive func() // resets the idle timeout; call it on progress
	stop  func()
}

func (s *streamResponse) release() {
	_ = s.Body.Close() // only read
	s.stop()
}

// openDownload sends a request without a body, which it repeats as callPatiently does. The caller must release the response.
func (a *api) openDownload(ctx context.Context, op admin.Operation) (*streamResponse, error) {
	return sendPatiently(ctx, a, requestOf(op), func(node *api) (*streamResponse, error) {
		watched, alive, stop := node.watchStream(ctx, func() bool { return false })
		req, err := node.newRequest(watched, requestOf(op), nil)
		if err != nil {
			stop()
			return nil, err
		}
		req.Header.Set("Accept", "application/octet-stream, application/problem+json")
		return node.openStream(req, requestOf(op), alive, stop)
	})
}

// watchStream returns a context that ends when alive has not been called for the idle timeout, unless mayWait then returns true.
func (a *api) watchStream(ctx context.Context, mayWait func() bool) (_ context.Context, alive, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	limit := a.io.idleTimeout()
	timer := time.NewTimer(limit)
	go func() {
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			if !mayWait() {
				cancel(fmt.Errorf("no data was transferred for %s", limit))
			}
			timer.Reset(limit)
		}
	}()
	return ctx, func() { timer.Reset(limit) }, func() { cancel(nil) }
}

// openStream sends req, whose context, alive and stop come from watchStream. A status other than 2xx is an error.
func (a *api) openStream(req *http.Request, r request, alive, stop func()) (*streamResponse, error) {
	resp, err := a.do(req) // its error has the cause of the context
	if err != nil {
		stop()
		return nil, err
	}
	alive()
	if resp.StatusCode/100 != 2 {
		answer, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // show as much as could be read
		_ = resp.Body.Close()
		stop()
		return nil, a.parseError(r, resp, answer)
	}
	return &streamResponse{resp, alive, stop}, nil
}

// sizeOf returns the size of r if it is a regular file, and otherwise 0.
func sizeOf(r io.Reader) int64 {
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size()
		}
	}
	return 0
}

func newSnapshotInspectCommand(c console, inspect snapshotInspector) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "inspect FILE",
		Short:   "Verify a snapshot file and show its header, offline",
		Example: "  keyraft operator snapshot inspect cluster.snap\n  keyraft operator snapshot inspect cluster.snap --output json",
		Args:    requireArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}
			if inspect == nil {
				return errNoInspect
			}

			f, err := openSnapshot(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			defer func() { _ = f.Close() }() // only read

			pr := c.startProgress("reading "+args[0], sizeOf(f))
			header, err := inspect(pr.WrapReader(f, func() {}))
			pr.Stop()
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}

			text, err := json.Marshal(header)
			if err != nil {
				return fmt.Errorf("encode the header: %w", err)
			}
			return out.printObject(text)
		},
	}
	return cmd
}
