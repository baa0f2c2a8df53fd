package loadgen

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"
)

// Fixed is a benchmark workload that posts a fixed list of forms to one URL, in rotation. Use it for servers
// that do not accept the OAuth requests that the Target type generates.
type Fixed struct {
	URL           string // absolute URL
	Authorization string // header; empty: none
	Forms         [][]byte
	// Active requires "active":true in each response. Otherwise an access token is required.
	Active bool
}

// String returns only the URL, so credentials are not printed.
func (f Fixed) String() string { return f.URL }

// GoString returns only the URL, so credentials are not printed.
func (f Fixed) GoString() string { return f.URL }

// NewWorkers opens the given number of connections and returns a worker for each. The workers perform only
// one kind of operation, so Load.Ops needs only one name.
func (f Fixed) NewWorkers(ctx context.Context, connections int) ([]Worker, error) {
	u, err := url.Parse(f.URL)
	if err != nil || connections < 1 || len(f.Forms) == 0 {
		return nil, errors.Join(errors.New("bench: a URL, a form and a connection are needed"), err)
	}
	path := u.RequestURI()
	u.Path = ""
	u.RawPath = ""
	u.RawQuery = ""
	s, err := parseServer(u.String(), nil)
	if err != nil {
		return nil, err
	}
	at := newEndpoint([]server{s}, path, f.Authorization)
	var workers []Worker
	for i := range connections {
		w := &fixedWorker{Fixed: f, at: at, conn: newConn([]server{s}, i, 10*time.Second)}
		if err := w.conn.dial(ctx); err != nil {
			closeAll(workers)
			return nil, fmt.Errorf("connect to %s: %w", s.addr, err)
		}
		workers = append(workers, w)
	}
	return workers, nil
}

type fixedWorker struct {
	Fixed
	at   endpoint
	conn *conn
}

// Close ends the connection.
func (w *fixedWorker) Close() { w.conn.Close() }

// Do posts the form for operation number n, cycling through the list, and returns the outcome.
func (w *fixedWorker) Do(n uint64) Outcome {
	resp := w.conn.roundTrip(w.at, w.Forms[n%uint64(len(w.Forms))])
	kind := resp.errorKind()
	switch {
	case kind != "":
	case w.Active && !isActive(resp.body):
		kind = KindInactive
	case !w.Active && !bytes.Contains(resp.body, []byte(`"access_token"`)):
		kind = KindNoToken
	}
	return Outcome{opIssue, kind}
}
