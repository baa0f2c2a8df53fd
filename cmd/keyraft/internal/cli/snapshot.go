package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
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

// openDownload is openStream for a request without a body, which it repeats as callPatiently does.
func (a *api) openDownload(ctx context.Context, op admin.Operation) (*streamResponse, error) {
	return sendPatiently(ctx, a, requestOf(op), func(node *api) (*streamResponse, error) { return node.openStream(ctx, op, nil, -1) })
}

// openStream sends a request with a streamed body or response. body may be nil; otherwise it returns a reader
// of size bytes, which must call alive after each read to reset the idle timeout. A status other than 2xx is
// an error. The caller must release the response.
func (a *api) openStream(ctx context.Context, op admin.Operation, body func(alive func()) io.Reader, size int64) (*streamResponse, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(idleTimeout, func() {
		cancel(fmt.Errorf("no data was transferred for %s", idleTimeout))
	})
	alive := func() { timer.Reset(idleTimeout) }
	stop := func() { timer.Stop(); cancel(nil) }

	var reader io.Reader
	if body != nil {
		// After the last byte, the node needs time to verify and commit the snapshot.
		reader = body(func() { timer.Reset(callTimeout) })
	}
	r := requestOf(op)
	req, err := a.newRequest(ctx, r, reader)
	if err != nil {
		stop()
		return nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/octet-stream")
		req.ContentLength = size
	} else {
		req.Header.Set("Accept", "application/octet-stream, application/problem+json")
	}

	resp, err := a.do(req) // its error has the cause of ctx
	if err != nil {
		stop()
		if body != nil && isUnanswered(err) && !r.isRead() {
			return nil, withUnknownOutcome(err)
		}
		return nil, err
	}
	if resp.StatusCode/100 != 2 {
		answer, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // show as much as could be read
		_ = resp.Body.Close()
		stop()
		return nil, a.parseError(r, resp, answer)
	}
	return &streamResponse{resp, alive, stop}, nil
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

			pr := c.startProgress("reading "+args[0], 0)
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
