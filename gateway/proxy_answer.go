package gateway

import (
	"cmp"
	"net/http"
	"time"

	core "github.com/keyraft/keyraft/internal/gateway"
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

// describe tells the answer what the request asks for. With an access log, a request without an ID gets one for its backend.
func (a *answer) describe(in *inputs) {
	a.in = in
	if a.proxy.server.cfg.AccessLog != nil && in.requestID == "" {
		a.request.Header.Set(headerRequestID, in.chooseRequestID())
	}
}

func (a *answer) WriteHeader(status int) {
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
