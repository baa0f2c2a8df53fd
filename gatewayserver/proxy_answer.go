package gatewayserver

import (
	"cmp"
	"net/http"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// answer is the writer of each response of the reverse proxy. It records the call, and says whether the connection may be used again.
type answer struct {
	http.ResponseWriter
	proxy   *proxy
	request *http.Request
	in      *inputs // nil if the request was answered before it was read
	began   time.Time
	status  int
	bytes   int64
}

// beginAnswer returns the writer to use in place of w. Call its finish when the handler ends.
func (p *proxy) beginAnswer(w http.ResponseWriter, r *http.Request) *answer {
	return &answer{ResponseWriter: w, proxy: p, request: r, began: p.server.cfg.AccessLog.now()}
}

func (a *answer) WriteHeader(status int) {
	// HTTP/1.0 knows no interim answers (RFC 9110 §15.2). net/http sends its own 100 when the body is first read.
	if status < http.StatusOK && !a.request.ProtoAtLeast(1, 1) || status == http.StatusContinue {
		return
	}
	if a.status == 0 && status >= http.StatusOK {
		a.status = status
		a.completeHeader()
		if status == http.StatusBadRequest && a.in != nil && a.request.Context().Err() != nil { // in the middle of its body
			a.in.outcome.noteCallerGone()
		}
	}
	a.ResponseWriter.WriteHeader(status)
}

func (a *answer) completeHeader() {
	server, header := a.proxy.server, a.Header()
	switch {
	case a.request.ProtoMajor > 1:
		// net/http would turn it into a GOAWAY, which refuses the calls that are on their way on the same connection.
		delete(header, "Connection")
	case server.isDraining.Load():
		header.Set("Connection", "close")
	}

	if len(header["Content-Type"]) == 0 {
		header["Content-Type"] = nil // or net/http would guess one, even HTML
	}
	if server.cfg.AccessLog != nil && a.in != nil && header[headerRequestID] == nil {
		header.Set(headerRequestID, a.in.chooseRequestID())
	}
}

func (a *answer) Write(data []byte) (int, error) {
	if a.status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	n, err := a.ResponseWriter.Write(data)
	a.bytes += int64(n)
	return n, err
}

// Unwrap is for http.ResponseController.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

func (a *answer) finish() {
	in := a.in
	if in == nil {
		in = a.proxy.readRequest(a.request, core.Route{})
	}

	in.outcome.via = viaProxy
	in.outcome.began = a.began
	if in.outcome.status != statusCallerGone {
		in.outcome.bytes = a.bytes
	}
	a.proxy.server.recordCall(in, cmp.Or(a.status, http.StatusInternalServerError)) // only a panic leaves no status
}
