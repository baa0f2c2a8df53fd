package adminapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// restoreSnapshot verifies an uploaded snapshot and restores the whole cluster from it. The query
// holds the member.RestoreOptions.
func (a *api) restoreSnapshot(r *request) error {
	foreign, err1 := r.boolParam("foreign")
	exact, err2 := r.boolParam("exact")
	dryRun, err3 := r.boolParam("dry_run")
	replace, err4 := r.boolParam("replace")
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return err
	}
	stream, err := a.openUpload(r)
	if err != nil {
		return err
	}

	options := member.RestoreOptions{Foreign: foreign, Replace: replace, Exact: exact, DryRun: dryRun, Expect: r.query.Get("expect")}
	if httpapi.AcceptWeight(r.RequestCtx, eventStream) > 0 {
		return a.streamRestore(r, stream, options)
	}
	restored, err := a.runRestore(r.ctx, stream, options)
	if err != nil {
		return err
	}
	httpapi.KeepResponse(r.RequestCtx) // this request began on the store that it has replaced
	return r.writeJSON(fasthttp.StatusOK, restored)
}

// runRestore restores the cluster from an upload, and records that. It needs no request once the upload has ended.
func (a *api) runRestore(ctx context.Context, stream *upload, options member.RestoreOptions) (member.RestoreResult, error) {
	history := a.Backups
	if options.DryRun { // it must not be listed as a restore
		history = &Backups{}
	}
	restoring := history.beginTransfer("restore", stream.left, a.Now())
	restoring.from = stream
	restored, err := a.Cluster.Restore(ctx, restoring, options)
	err = stream.explain(err)
	restoring.recordResult(err, restored.Epoch, a.Now())
	if err != nil || options.DryRun {
		return restored, err
	}

	// The restore's own row names no caller. Her access token has just ended, so it must not be checked again.
	caller, _ := authz.PrincipalFrom(ctx)
	caller.Recheck = nil
	if err := audit.RecordAction(authz.WithPrincipal(ctx, caller), a.Propose, "restore", "snapshot", ""); err != nil {
		// An error would hide the list of changes, and make the operator restore again.
		restored.Warnings = append(restored.Warnings, "the restore is done, but the audit row with your name may be missing")
	}
	return restored, nil
}

// restoreEvent is one server-sent event of a restore. The last has a result or an error.
type restoreEvent struct {
	Progress *member.RestoreJob    `json:"progress,omitempty"`
	Result   *member.RestoreResult `json:"result,omitempty"`
	Error    *failure              `json:"error,omitempty"`
}

// progressEvery is the time between two events. They also keep a proxy from closing the connection as idle.
const progressEvery = time.Second

// streamRestore answers as soon as the upload has ended, and then reports on the restore. That goes on if the caller leaves, unless it
// is a dry run.
func (a *api) streamRestore(r *request, stream *upload, options member.RestoreOptions) error {
	stopping := httpapi.Stopping(httpapi.Context(r.RequestCtx))
	r.ctx.Done() // keeps the context from being recycled
	job, cancel := context.WithCancel(context.WithoutCancel(r.ctx))

	var restored member.RestoreResult
	var failed error
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		restored, failed = a.runRestore(job, stream, options)
	}()

	select {
	case <-stream.ended:
	case <-done:
		if failed != nil && !stream.hasEnded() {
			return failed
		}
	}

	httpapi.KeepResponse(r.RequestCtx)
	r.SetContentType(eventStream)
	r.SetStatusCode(fasthttp.StatusOK)
	r.Response.Header.Set("X-Accel-Buffering", "no") // for nginx
	return r.streamResponse(func(ctx context.Context, to io.Writer) error {
		if options.DryRun {
			defer cancel()
		}
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()

		for progress := (&member.RestoreJob{State: member.RestoreRunning}); ; progress = a.readProgress(ctx) {
			if err := writeEvent(to, restoreEvent{Progress: progress}); err != nil {
				return err
			}
			select {
			case <-tick.C:
			case <-stopping:
				return context.Canceled
			case <-done:
				if failed != nil {
					return writeEvent(to, restoreEvent{Error: new(describeFailure(failed))})
				}
				return writeEvent(to, restoreEvent{Result: &restored})
			}
		}
	})
}

// readProgress returns how far the running restore has come. A leader of an older release does not say.
func (a *api) readProgress(ctx context.Context) *member.RestoreJob {
	if a.Cluster.LastRestore != nil {
		if job := a.Cluster.LastRestore(ctx); job != nil && job.State == member.RestoreRunning {
			return job
		}
	}
	return &member.RestoreJob{State: member.RestoreRunning}
}

// openUpload returns the snapshot in the request's body, if the caller may restore.
func (a *api) openUpload(r *request) (*upload, error) {
	media, _, _ := bytes.Cut(r.Request.Header.ContentType(), []byte(";"))
	if string(bytes.TrimSpace(media)) != octets {
		return nil, httpapi.NewProblem(fasthttp.StatusUnsupportedMediaType, "unsupported_media_type", "", "send the snapshot as %s", octets)
	}
	if err := authz.CheckEffects(r.ctx, authz.Snapshots); err != nil {
		return nil, err
	}
	size := int64(r.Request.Header.ContentLength()) // negative for a chunked body
	checkLocally := a.watchAccess(r, state.Local)
	recheck := func(isLast bool) error {
		if isLast { // this node may lag
			return a.recheckAccess(r)
		}
		return checkLocally()
	}
	return &upload{request: r, in: httpapi.BodyReader(r.RequestCtx), left: size, recheck: recheck, ended: make(chan struct{})}, nil
}

// explain replaces the error of a restore whose upload has failed.
func (u *upload) explain(err error) error {
	if u.refused != nil {
		return u.refused
	}
	if u.failed != nil && err != nil {
		return invalidField("", "the snapshot upload was incomplete; nothing was changed, send it again")
	}
	return err
}

// upload wraps a request body and records whether reading it failed or ended early.
type upload struct {
	request *request
	in      io.Reader
	left    int64 // bytes still expected
	failed  error
	// recheck fails if the caller has lost its right. It could hold the last bytes back until then.
	recheck func(isLast bool) error
	refused error
	ended   chan struct{} // closed when all of it was read; request is then no longer used
}

func (u *upload) hasEnded() bool {
	select {
	case <-u.ended:
		return true
	default:
		return false
	}
}

// Read reads from the request body, and records a read error or a premature end in u.failed.
func (u *upload) Read(p []byte) (int, error) {
	if u.hasEnded() {
		return 0, io.EOF
	}
	_ = u.request.SetReadDeadline(time.Now().Add(stallTimeout))
	n, err := u.in.Read(p)
	if u.refused = cmp.Or(u.refused, u.request.ctx.Err(), u.recheck(errors.Is(err, io.EOF))); u.refused != nil {
		return 0, u.refused
	}
	u.left -= int64(n)
	if err != nil && (u.left > 0 || !errors.Is(err, io.EOF)) {
		u.failed = err
	} else if err != nil {
		close(u.ended)
	}
	return n, err
}
