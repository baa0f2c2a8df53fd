package gatewayserver

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// The listeners, as the access log names them.
const (
	viaProxy    = "proxy"
	viaValidate = "validate"
	viaExtAuthz = "ext_authz"
	viaGRPC     = "ext_authz_grpc"
)

const (
	// statusCallerGone is nginx's status for a caller who has left before the answer began. Log readers know it.
	statusCallerGone = 499
	// callerGone is a reason of the access log only, since nobody is left to hear it.
	callerGone core.Reason = "caller_gone"
	// leastPatience is how long a caller must have waited before its leaving counts against the backend.
	leastPatience = 5 * time.Second
)

// outcome is what has become of a call, for the access log and the metrics.
type outcome struct {
	via     string
	began   time.Time // may be zero while the access log is off
	status  int
	bytes   int64         // of the answer's body
	refusal *core.Refusal // the first one, which may also have cut the answer
	reason  core.Reason   // of that refusal, or why the answer is missing or incomplete

	// Only for a call that was passed to a backend.
	sentAt           time.Time
	backendWait      time.Duration // until its headers, or until the wait was given up
	hasBackendFailed bool
}

// beginCheck returns the outcome of a call that another proxy asks about.
func (s *Server) beginCheck(via string) outcome {
	return outcome{via: via, began: s.cfg.AccessLog.now()}
}

// noteAnswer records that the backend has sent its headers.
func (o *outcome) noteAnswer(status int) {
	o.backendWait = time.Since(o.sentAt)
	o.hasBackendFailed = status >= http.StatusInternalServerError
	if status == http.StatusSwitchingProtocols { // it is written to the bare connection
		o.status = status
	}
}

// noteNoAnswer records that the wait for the backend's headers has ended without them.
func (o *outcome) noteNoAnswer(r *http.Request, g *guard, err error) {
	o.backendWait = time.Since(o.sentAt)
	o.status = 0 // an upgrade may fail after its 101
	switch {
	case g.hasTimedOut():
		o.hasBackendFailed = true
	case g.isCut(), hasStalled(r):
	case r.Context().Err() != nil:
		o.noteCallerGone()
		if errors.Is(context.Cause(g.ctx), errNoUsageInTime) { // only the caller's own wait counts
			o.backendWait -= hangUpWait
		}
		// Most callers give up on a backend that hangs long before the gateway does.
		o.hasBackendFailed = o.backendWait >= leastPatience && !g.upload.Load()
	default:
		o.hasBackendFailed = !g.isUploadBroken.Load() && !hasTooManyHeaders(err)
	}
}

// hasTooManyHeaders reports whether a request was not sent because its headers exceed what an HTTP/2 backend has announced. net/http
// does not export that error.
func hasTooManyHeaders(err error) bool {
	return strings.Contains(err.Error(), "request header list larger than peer's advertised limit")
}

// noteCallerGone records that the caller has left before the answer began.
func (o *outcome) noteCallerGone() {
	o.status = statusCallerGone
	o.reason = callerGone
}

// noteAbort records that an answer has ended before its last byte.
func (o *outcome) noteAbort(r *http.Request) {
	switch {
	case o.reason != "":
	case r.Context().Err() != nil:
		o.reason = callerGone
	default:
		o.reason = BackendDown
		o.hasBackendFailed = true
	}
}

// recordCall counts and logs a call that has ended. status counts unless the outcome already has one.
func (s *Server) recordCall(in *inputs, status int) {
	if in.outcome.status == 0 {
		in.outcome.status = status
	}

	var api *match.API // nil unless it exists, so that no caller can invent names
	if s.cfg.FindAPI != nil && in.values[inAPI] != "" {
		api = s.cfg.FindAPI(in.values[inTenant], in.values[inAPI])
	}

	s.metrics.apis.count(api, in)
	if s.cfg.AccessLog != nil {
		s.cfg.AccessLog.addCall(api, in)
	}
}
