package adminapi

import (
	"bufio"
	"context"
	"errors"
	"io"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/authz"
)

const (
	// snapshotTimeout is no limit in practice, since a transfer that stalls ends anyway. A route must have one.
	snapshotTimeout = 30 * 24 * time.Hour
	// stallTimeout ends a transfer whose caller sends or takes nothing. It would keep others from theirs, even without a token.
	stallTimeout = time.Minute
	// maxBackups limits concurrent backups, because each keeps old store files from being deleted.
	maxBackups = 2

	octets = "application/octet-stream"
)

func (a *api) snapshotEndpoints() []endpoint {
	return []endpoint{
		{
			method: "GET", path: clusterPath + "/snapshot", stream: true, timeout: snapshotTimeout, backupToken: true, cost: httpapi.Cheap,
			serve: a.saveSnapshot,
		},
		{method: "POST", path: clusterPath + "/backups", backupToken: true, serve: a.confirmBackup},
		{
			method: "POST", path: clusterPath + "/snapshot", stream: true, timeout: snapshotTimeout,
			query: []string{"foreign", "replace", "exact", "dry_run", "expect"}, serve: a.restoreSnapshot,
		},
	}
}

// saveSnapshot streams a snapshot of the whole state, ending with a checksum. A failed stream lacks the final
// HTTP chunk, so clients can detect it.
func (a *api) saveSnapshot(r *request) error {
	r.SetContentType(octets)
	r.SetStatusCode(fasthttp.StatusOK)
	if r.IsHead() {
		return nil
	}
	if err := authz.CheckEffects(r.ctx, authz.Backups); err != nil { // check first, so that a denial is not listed as a failed backup
		return err
	}
	saving := a.Backups.beginTransfer("save", 0, a.Now())
	select {
	case a.backupSlots <- struct{}{}:
	default:
		err := oauth.Code("too_many_requests").With("other snapshots are being saved; try again when they are done").
			WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(5)
		saving.recordResult(err, 0, a.Now())
		return err
	}
	return a.streamDownload(r, func(ctx context.Context, to io.Writer) error {
		defer func() { <-a.backupSlots }()
		saving.to = to
		err := a.Cluster.Backup(ctx, saving) // confirms freshness before the first byte
		saving.recordResult(err, 0, a.Now())
		return err
	})
}

// confirmBackup records that the caller has stored and verified a snapshot. A download alone proves neither.
func (a *api) confirmBackup(r *request) error {
	var in struct {
		Cluster  string `json:"cluster_id"`
		TakenAt  int64  `json:"taken_at"`
		Location string `json:"location"`
		Bytes    int64  `json:"bytes"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if err := authz.CheckEffects(r.ctx, authz.Backups); err != nil {
		return err
	}
	switch cluster := r.view.Cluster(); {
	case in.TakenAt <= 0 || in.TakenAt > a.Now().Add(time.Minute).Unix():
		return invalidField("taken_at", "must be the time of the snapshot, and not in the future; the option taken_at takes Unix seconds")
	case len(in.Location) > 2048:
		return invalidField("location", "may have at most 2048 bytes")
	case in.Bytes < 0:
		return invalidField("bytes", "must not be negative")
	case in.Cluster != cluster.GetId():
		return conflictError("other_cluster", "cluster_id", "the snapshot belongs to another cluster; confirm it there")
	}
	stored := &state.StoredBackup{TakenAt: in.TakenAt * 1000, Location: in.Location, Bytes: in.Bytes}
	return httpapi.NoContentOr(r.RequestCtx, a.Propose.Commit(r.ctx, &command.RecordBackup{Backup: stored}))
}

var errEmptyStream = errors.New("there is nothing to write")

// streamDownload is streamResponse for a body that its caller can draw out. It ends with the caller's access.
func (a *api) streamDownload(r *request, write func(ctx context.Context, to io.Writer) error) error {
	checkAccess := a.watchAccess(r, state.Local)
	r.beforePart = func() error {
		_ = r.SetWriteDeadline(time.Now().Add(stallTimeout))
		return checkAccess()
	}
	return r.streamResponse(write)
}

// streamResponse streams the output of write as the response body. It returns an error that occurs before the
// first byte. A later error aborts the response.
func (r *request) streamResponse(write func(ctx context.Context, to io.Writer) error) error {
	// The body is written after the handler returns and its context is cancelled.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), snapshotTimeout)
	out, in := io.Pipe()
	s := &responseStream{in: bufio.NewReaderSize(out, 64<<10), pipe: out, cancel: cancel, done: make(chan struct{}), before: r.beforePart}
	go func() { // exits when write returns, which Close forces
		defer close(s.done)
		_ = in.CloseWithError(write(ctx, in))
	}()
	if _, err := s.in.Peek(1); err != nil {
		_ = s.Close()
		if errors.Is(err, io.EOF) {
			return errEmptyStream
		}
		return err
	}
	r.SetBodyStream(s, -1)
	return nil
}

// responseStream is a response body that a goroutine writes through a pipe. The server closes it when the
// response completes or fails.
type responseStream struct {
	in     *bufio.Reader
	pipe   *io.PipeReader
	cancel context.CancelFunc
	done   chan struct{}
	before func() error // may be nil
}

// Read returns the next bytes that the writing goroutine has produced for the response.
func (s *responseStream) Read(p []byte) (int, error) {
	n, err := s.in.Read(p)
	if s.before != nil {
		if refusal := s.before(); refusal != nil {
			return 0, refusal
		}
	}
	return n, err
}

// Close cancels the writing goroutine and waits for it to exit.
func (s *responseStream) Close() error {
	s.cancel()
	err := s.pipe.Close()
	<-s.done
	return err
}
