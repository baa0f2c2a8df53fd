package loadgen

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"
)

// KindNotResumed is the error kind of a connection that offered a session ticket but got a full handshake.
const KindNotResumed = "session not resumed"

// Handshakes is a benchmark workload in which each operation opens a TLS connection, requests one token and
// closes the connection.
type Handshakes struct {
	Server        string // base URL, with https
	Path          string // of the token endpoint
	Authorization string // header
	TLS           *tls.Config
	// TicketFrom is the base URL of the server that issues a session ticket, once. Every connection to Server
	// must then resume that session. If TicketFrom is empty, every handshake is a full one.
	TicketFrom string
}

// String returns only the URL, so credentials are not printed.
func (h Handshakes) String() string { return h.Server }

// GoString returns only the URL, so credentials are not printed.
func (h Handshakes) GoString() string { return h.Server }

// NewWorkers returns n workers. They perform one kind of operation, so Load.Ops needs only one name. It fails
// if TicketFrom issues no ticket.
func (h Handshakes) NewWorkers(ctx context.Context, n int) ([]Worker, error) {
	conf := h.TLS.Clone()
	if h.TicketFrom != "" {
		ticket := new(firstTicket)
		conf.ClientSessionCache = ticket
		first, err := h.newWorker(ctx, h.TicketFrom, conf, false)
		if err != nil {
			return nil, err
		}
		if kind := first.Do(0).Kind; kind != "" {
			return nil, fmt.Errorf("get a session ticket from %s: %s", h.TicketFrom, kind)
		}
		if ticket.session == nil {
			return nil, errors.New(h.TicketFrom + " issued no session ticket")
		}
	}
	var workers []Worker
	for range n {
		w, err := h.newWorker(ctx, h.Server, conf, h.TicketFrom != "")
		if err != nil {
			return nil, err
		}
		workers = append(workers, w)
	}
	return workers, nil
}

func (h Handshakes) newWorker(ctx context.Context, url string, conf *tls.Config, resumes bool) (*handshakeWorker, error) {
	s, err := parseServer(url, conf)
	if err != nil {
		return nil, err
	}
	servers := []server{s}
	return &handshakeWorker{
		ctx: ctx, resumes: resumes, at: newEndpoint(servers, h.Path, h.Authorization), conn: newConn(servers, 0, 10*time.Second),
	}, nil
}

// firstTicket is a session cache that keeps the first session and ignores all later ones. It is safe for
// concurrent use after the first Put.
type firstTicket struct{ session *tls.ClientSessionState }

// Get returns the first session for every server.
func (f *firstTicket) Get(string) (*tls.ClientSessionState, bool) { return f.session, f.session != nil }

// Put keeps the session if it is the first one.
func (f *firstTicket) Put(_ string, session *tls.ClientSessionState) {
	if f.session == nil {
		f.session = session
	}
}

type handshakeWorker struct {
	ctx     context.Context // stored here because Do has no context
	resumes bool
	at      endpoint
	conn    *conn
}

// Close ends the connection.
func (w *handshakeWorker) Close() { w.conn.Close() }

// Do requests one token over a new connection.
func (w *handshakeWorker) Do(uint64) Outcome {
	if err := w.conn.dial(w.ctx); err != nil {
		return Outcome{opIssue, KindConnect}
	}
	defer w.conn.dropConn()
	if secure, ok := w.conn.net.(*tls.Conn); !ok || w.resumes && !secure.ConnectionState().DidResume {
		return Outcome{opIssue, KindNotResumed}
	}
	resp := w.conn.sendOnce(w.at, []byte("grant_type=client_credentials"))
	kind := resp.errorKind()
	if kind == "" && !bytes.Contains(resp.body, []byte(`"access_token"`)) {
		kind = KindNoToken
	}
	return Outcome{opIssue, kind}
}
