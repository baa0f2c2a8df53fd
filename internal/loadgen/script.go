package loadgen

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// KindWrong is the error kind of a successful response that fails its Request's check.
const KindWrong = "wrong answer"

// Script is a workload whose requests the caller builds. Use it for whatever Target and Login cannot send.
type Script struct {
	Server string      // URL, without a slash at the end
	TLS    *tls.Config // for https
	// Request returns request number n. It must be safe for concurrent use.
	Request func(n uint64) Request
}

// Request is one request of a Script. It may hold credentials, so only its path is ever printed.
type Request struct {
	Path   string
	Header http.Header // the default Content-Type of a POST is that of a form
	Body   []byte      // nil for a GET
	// Check reports whether the body of a 2xx response is right. It must not keep the slice.
	Check func(body []byte) bool
}

// String returns the path.
func (r Request) String() string { return r.Path }

// GoString returns the path.
func (r Request) GoString() string { return r.Path }

// HasToken reports whether a response holds an access token, without decoding it.
func HasToken(answer []byte) bool { return bytes.Contains(answer, []byte(`"access_token"`)) }

// NewWorkers opens the given number of connections and returns a worker for each. The workers perform only
// one kind of operation, so Load.Ops needs only one name.
func (s Script) NewWorkers(ctx context.Context, connections int) ([]Worker, error) {
	if connections < 1 {
		return nil, errors.New("bench: at least one connection is needed")
	}
	to, err := parseServer(s.Server, s.TLS)
	if err != nil {
		return nil, err
	}
	var workers []Worker
	for range connections {
		w := &scriptWorker{request: s.Request, conn: newConn([]server{to}, 0, time.Minute)}
		if err := w.dial(ctx); err != nil {
			closeAll(workers)
			return nil, fmt.Errorf("connect to %s: %w", to.addr, err)
		}
		workers = append(workers, w)
	}
	return workers, nil
}

type scriptWorker struct {
	*conn
	request func(n uint64) Request
	head    bytes.Buffer
}

// Do sends request number n and checks the response.
func (w *scriptWorker) Do(n uint64) Outcome {
	r := w.request(n)
	method, end := http.MethodPost, "Content-Length: "
	if r.Body == nil {
		method, end = http.MethodGet, "\r\n"
	}
	w.head.Reset()
	w.head.WriteString(method + " " + w.servers[0].path + r.Path + " HTTP/1.1\r\nHost: " + w.servers[0].host + "\r\n")
	_ = r.Header.Write(&w.head) // a buffer cannot fail
	if r.Body != nil && r.Header.Get("Content-Type") == "" {
		w.head.WriteString("Content-Type: application/x-www-form-urlencoded\r\n")
	}
	w.head.WriteString(end)
	resp := w.roundTrip(endpoint{w.head.Bytes()}, r.Body)
	kind := resp.errorKind()
	if kind == "" && !r.Check(resp.body) {
		kind = KindWrong
	}
	return Outcome{Kind: kind}
}
