package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/sdk/admin"
)

// maxRestoreReport limits the response to a restore, in bytes. A node of an older release lists all records, however many.
const maxRestoreReport = 1 << 30

// sendSnapshot posts all of f and waits for the outcome, for as long as the node shows that it lives. It returns the result both
// decoded and as it came.
func (a *api) sendSnapshot(
	ctx context.Context, path string, f *io.SectionReader, params restoreParams,
) (result member.RestoreResult, answer json.RawMessage, err error) {
	r := requestOf(admin.RestoreSnapshot(&params))
	begun := time.Now()
	var isSent, isAnswered atomic.Bool
	// A node of an older release, or a proxy that buffers, says nothing until the end.
	watched, alive, stop := a.watchStream(ctx, func() bool { return isSent.Load() && !isAnswered.Load() && a.isLive(ctx) })
	defer stop()

	sending := a.io.startProgress("sending "+path, f.Size())
	unsent := &io.LimitedReader{R: io.NewSectionReader(f, 0, f.Size()), N: f.Size()}
	req, err := a.newRequest(watched, r, sending.WrapReader(unsent, func() {
		alive()
		isSent.Store(unsent.N == 0)
	}))
	var resp *streamResponse
	if err == nil {
		req.Header.Set("Content-Type", "application/octet-stream")
		req.Header.Set("Accept", "text/event-stream, application/json, application/problem+json")
		req.ContentLength = f.Size()
		resp, err = a.withoutTimeout().openStream(req, r, alive, stop)
	}
	sending.Stop()
	isAnswered.Store(true)

	if err == nil {
		defer resp.release()
		answer, err = a.awaitRestore(resp, r, params.DryRun)
	}
	if err == nil && json.Unmarshal(answer, &result) != nil {
		err = &connError{fmt.Errorf("%s answered with something that is not JSON", a.currentNode()), true}
	}
	if !isUnanswered(err) {
		return result, answer, err
	}
	if params.DryRun || !isSent.Load() {
		return result, nil, fmt.Errorf("%w; nothing was changed", err)
	}

	// A node forgets a restore that its crash has cut short, and then shows the one before.
	advice := "the outcome is unknown, since a restore goes on without this command; " +
		"'keyraft operator status' shows how it has ended once the cluster is healthy: it has failed if last_restore is missing or older than " +
		formatUnixTime(fmt.Append(nil, begun.Unix()))
	if ctx.Err() != nil {
		_, _ = fmt.Fprintln(a.io.Err, "keyraft: "+advice) // the error of an interruption is not printed
	}
	return result, nil, fmt.Errorf("%w; %s", err, advice)
}

// withoutTimeout returns a copy of a for work that grows with the state. A stream leaves all time limits to watchStream.
func (a *api) withoutTimeout() *api {
	transport, ok := a.http.Transport.(*http.Transport)
	if !ok {
		return a
	}
	transport = transport.Clone()
	transport.ResponseHeaderTimeout = 0
	transport.DisableKeepAlives = true

	patient, client := *a, *a.http
	client.Transport = transport
	patient.http = &client
	patient.hasNoTimeout = true
	return &patient
}

// isLive reports whether the node answers another request.
func (a *api) isLive(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, a.io.idleTimeout())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.currentNode()+"/livez", nil)
	if err != nil {
		return false
	}
	resp, err := a.http.Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close() // only the status matters
	return resp.StatusCode < http.StatusInternalServerError
}

// awaitRestore shows the progress that a node reports, and returns its result.
func (a *api) awaitRestore(resp *streamResponse, r request, isDryRun bool) (json.RawMessage, error) {
	what := "restoring"
	if isDryRun {
		what = "trying the restore"
	}
	pr := a.io.startProgress(what, 0)
	defer pr.Stop()

	body := aliveReader{resp.Body, resp.alive}
	broken := func(err error) error {
		return &connError{fmt.Errorf("read the response from %s: %w", a.currentNode(), err), true}
	}
	if !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
		answer, err := io.ReadAll(io.LimitReader(body, maxRestoreReport))
		if err != nil {
			return nil, broken(err)
		}
		return bytes.TrimSpace(answer), nil
	}

	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxRestoreReport)
	for lines.Scan() {
		var event struct {
			Progress      member.RestoreJob
			Result, Error json.RawMessage
		}
		data, isData := bytes.CutPrefix(lines.Bytes(), []byte("data:"))
		if !isData || json.Unmarshal(data, &event) != nil {
			continue
		}

		switch {
		case event.Result != nil:
			return event.Result, nil
		case event.Error != nil:
			var refusal struct{ Status int }
			_ = json.Unmarshal(event.Error, &refusal) // parseError deals with an error of another form
			return nil, a.parseError(r, &http.Response{StatusCode: refusal.Status, Header: resp.Header, Request: resp.Request}, event.Error)
		case event.Progress.Phase != "":
			pr.SetStatus(formatPhase(event.Progress))
		}
	}
	return nil, broken(cmp.Or(lines.Err(), errors.New("it ends early")))
}

// aliveReader calls alive after each read.
type aliveReader struct {
	io.Reader
	alive func()
}

func (r aliveReader) Read(p []byte) (int, error) {
	defer r.alive()
	return r.Reader.Read(p)
}

var restorePhases = map[string]string{
	member.PhaseReading:    "reading the snapshot",
	member.PhaseCopying:    "copying the audit log",
	member.PhaseSending:    "sending it to the other nodes",
	member.PhaseComparing:  "comparing it with the cluster",
	member.PhaseInstalling: "installing it while writes are paused",
	member.PhaseSaving:     "saving the safety backup while the cluster works again",
}

func formatPhase(job member.RestoreJob) string {
	text := cmp.Or(restorePhases[job.Phase], oneLine(job.Phase))
	switch {
	case job.Size > 0:
		text += fmt.Sprintf(" (%s of %s)", progress.FormatBytes(job.Bytes), progress.FormatBytes(job.Size))
	case job.Bytes > 0:
		text += fmt.Sprintf(" (%s)", progress.FormatBytes(job.Bytes))
	}
	return text
}

// formatRestoreJob says in one line how far a restore has come, or how it has ended.
func formatRestoreJob(job member.RestoreJob) string {
	at := formatUnixTime(fmt.Append(nil, cmp.Or(job.EndedAt, job.BeganAt)))
	switch {
	case job.State == member.RestoreRunning && job.DryRun:
		return "dry run since " + at + ": " + formatPhase(job)
	case job.State == member.RestoreRunning:
		return "running since " + at + ": " + formatPhase(job)
	case job.State != member.RestoreDone:
		return job.State + " at " + at + ": " + job.Error
	}

	text := fmt.Sprintf("done at %s, epoch %d", at, job.Epoch)
	if saved := job.SafetyBackup; saved != nil {
		text += ", safety backup " + saved.File + " at node " + saved.Node
	}
	return text
}
