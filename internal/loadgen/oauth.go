package loadgen

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
)

// Error kinds for invalid or incomplete responses.
const (
	KindBad      = "answer is no HTTP"
	KindNoToken  = "answer without a token"
	KindInactive = "token not active"
)

// Credentials holds an OAuth client's id and secret. Formatted output shows only the id.
type Credentials struct {
	ID, Secret string
	Form       bool // use client_secret_post instead of client_secret_basic
}

// String returns only the client id, so that printing the credentials does not reveal the secret.
func (c Credentials) String() string { return c.ID }

// GoString returns only the client id, so that %#v does not reveal the secret.
func (c Credentials) GoString() string { return c.ID }

// LogValue returns only the client id, so that logs do not reveal the secret.
func (c Credentials) LogValue() slog.Value { return slog.StringValue(c.ID) }

// MarshalJSON encodes only the client id, so that JSON output does not reveal the secret.
func (c Credentials) MarshalJSON() ([]byte, error) { return json.Marshal(c.ID) }

// Target describes an OAuth server to put under load, either Keyraft or another product.
type Target struct {
	Servers []string    // base URLs without a trailing slash, assigned round-robin
	TLS     *tls.Config // of those with https
	// Endpoint paths relative to the server URLs. They default to Keyraft's paths.
	Token, Introspect, Revoke string
	Client                    Credentials
	Form                      url.Values    // added to each token request: scope, audience, resource
	Timeout                   time.Duration // per request; 0 means ten seconds
}

// Mix holds the relative weights of the operations in a load.
type Mix struct{ Issue, Introspect, Revoke int }

func (m Mix) totalShares() int { return m.Issue + m.Introspect + m.Revoke }

// Indexes of the operations in an OAuth benchmark: issuing, introspecting and revoking a token.
const (
	opIssue = iota
	opIntrospect
	opRevoke
)

// OpNames returns the report labels for issuing, introspecting and revoking a token, in that order. The
// parameter issue is the first label: "jwt" or "opaque".
func OpNames(issue string) []string { return []string{issue, "introspect", "revoke"} }

// NewWorkers opens the connections and issues the given number of tokens in advance. Introspections reuse
// tokens, but each token is revoked only once. If no usable token is left, a worker issues one instead, which
// counts as an issue operation.
func (t Target) NewWorkers(ctx context.Context, connections int, m Mix, tokens int) ([]Worker, error) {
	o, err := t.buildLoad(m)
	if err != nil {
		return nil, err
	}
	if connections < 1 {
		return nil, errors.New("bench: at least one connection is needed")
	}

	workers := make([]Worker, connections)
	errs := make(chan error, connections)
	for i := range workers {
		w := &oauthWorker{oauthLoad: o, conn: newConn(o.servers, i, o.timeout)}
		workers[i] = w
		share := tokens / connections
		if i < tokens%connections {
			share++
		}
		go func() { errs <- w.setUp(ctx, share) }()
	}

	for range workers {
		if e := <-errs; e != nil && err == nil {
			err = e
			closeAll(workers) // the others need not go on
		}
	}
	if err != nil {
		return nil, err
	}
	return workers, nil
}

// oauthLoad holds the data that all workers of one Target share.
type oauthLoad struct {
	servers                   []server
	timeout                   time.Duration
	pattern                   []int // repeating sequence of operations
	token, introspect, revoke endpoint
	form                      []byte // of a token request
	prefix                    []byte // start of the form body, including "token="
	stock                     tokenPool
	keep                      bool // store issued tokens for later operations
}

func (t Target) buildLoad(m Mix) (*oauthLoad, error) {
	if min(m.Issue, m.Introspect, m.Revoke) < 0 || m.totalShares() == 0 || m.totalShares() > 1000 {
		return nil, fmt.Errorf("bench: the shares %+v are invalid; they must sum to between 1 and 1000", m)
	}

	o := &oauthLoad{timeout: t.Timeout, pattern: interleaveOps(m.Issue, m.Introspect, m.Revoke), keep: m.Introspect+m.Revoke > 0}
	if o.timeout <= 0 {
		o.timeout = 10 * time.Second
	}
	for _, text := range t.Servers {
		s, err := parseServer(text, t.TLS)
		if err != nil {
			return nil, err
		}
		o.servers = append(o.servers, s)
	}
	if len(o.servers) == 0 {
		return nil, errors.New("bench: a target needs a server")
	}

	form, authorization := url.Values{}, ""
	switch {
	case t.Client.Form:
		form.Set("client_id", t.Client.ID)
		form.Set("client_secret", t.Client.Secret)
	default: // RFC 6749 §2.3.1: both parts are form-encoded first
		authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(t.Client.ID)+":"+url.QueryEscape(t.Client.Secret)))
	}
	if o.prefix = []byte(form.Encode()); len(o.prefix) > 0 {
		o.prefix = append(o.prefix, '&')
	}
	o.prefix = append(o.prefix, "token="...)
	form.Set("grant_type", "client_credentials")
	maps.Copy(form, t.Form)
	o.form = []byte(form.Encode())

	at := func(path, usual string) endpoint {
		path = cmp.Or(path, usual)
		return newEndpoint(o.servers, path, authorization)
	}
	o.token = at(t.Token, "/oauth2/token")
	o.introspect = at(t.Introspect, "/oauth2/introspect")
	o.revoke = at(t.Revoke, "/oauth2/revoke")
	return o, nil
}

// interleaveOps returns a sequence that spreads operations evenly by weight (smooth weighted round robin).
func interleaveOps(shares ...int) (out []int) {
	total, credit := 0, make([]int, len(shares))
	for _, s := range shares {
		total += s
	}
	for range total {
		best := 0
		for i, s := range shares {
			credit[i] += s
			if credit[i] > credit[best] {
				best = i
			}
		}
		credit[best] -= total
		out = append(out, best)
	}
	return out
}

// tokenPool holds the tokens available for introspection and revocation.
type tokenPool struct {
	mu     sync.Mutex
	tokens []pooledToken
	oldest int // index to replace when full
}

type pooledToken struct {
	token string
	until time.Time // when to stop using the token
}

// maxPooledTokens limits the token pool. In a full pool, a new token replaces an old one.
const maxPooledTokens = 1_000_000

func (s *tokenPool) add(t pooledToken) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.tokens) < maxPooledTokens {
		s.tokens = append(s.tokens, t)
		return
	}
	s.tokens[s.oldest] = t
	s.oldest = (s.oldest + 1) % maxPooledTokens
}

// pickToken returns token n modulo the pool size, and removes it if take is set. It returns false if the pool
// is empty or the token is about to expire, and discards such a token.
func (s *tokenPool) pickToken(n uint64, take bool, now time.Time) (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.tokens) == 0 {
		return "", false
	}
	i := int(n % uint64(len(s.tokens)))
	t := s.tokens[i]
	fresh := now.Before(t.until)
	if take || !fresh {
		last := len(s.tokens) - 1
		s.tokens[i] = s.tokens[last]
		s.tokens[last] = pooledToken{}
		s.tokens = s.tokens[:last]
	}
	return t.token, fresh
}

// oauthWorker is the Worker for one connection to a Target.
type oauthWorker struct {
	*oauthLoad
	conn *conn
	body []byte
}

// Close ends the connection.
func (w *oauthWorker) Close() { w.conn.Close() }

// setUp connects to the server and requests n tokens for the benchmark to introspect or revoke.
func (w *oauthWorker) setUp(ctx context.Context, n int) error {
	if err := w.conn.dial(ctx); err != nil {
		return fmt.Errorf("connect to %s: %w", w.servers[w.conn.at].addr, err)
	}
	for range n {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if kind := w.issueToken(true); kind != "" {
			return fmt.Errorf("issue a token before the run: %s", kind)
		}
	}
	return nil
}

// Do performs operation number n of the run: it issues, introspects or revokes a token.
func (w *oauthWorker) Do(n uint64) Outcome {
	op := w.pattern[n%uint64(len(w.pattern))]
	if op == opIssue {
		return Outcome{op, w.issueToken(w.keep)}
	}
	token, ok := w.stock.pickToken(n, op == opRevoke, time.Now())
	if !ok {
		return Outcome{opIssue, w.issueToken(true)}
	}
	w.body = append(append(w.body[:0], w.prefix...), token...)
	if op == opRevoke {
		return Outcome{op, w.conn.roundTrip(w.revoke, w.body).errorKind()}
	}
	resp := w.conn.roundTrip(w.introspect, w.body)
	kind := resp.errorKind()
	if kind == "" && !IsActive(resp.body) {
		kind = KindInactive
	}
	return Outcome{op, kind}
}

// issueToken requests an access token. It returns "" on success, or else the label under which the benchmark
// counts the failure. If keep is true, the token is saved for use in later requests.
func (w *oauthWorker) issueToken(keep bool) (kind string) {
	resp := w.conn.roundTrip(w.token, w.form)
	if kind = resp.errorKind(); kind != "" {
		return kind
	}
	if !keep {
		if !HasToken(resp.body) {
			return KindNoToken
		}
		return ""
	}
	var a struct {
		Token     string  `json:"access_token"`
		ExpiresIn float64 `json:"expires_in"`
	}
	if json.Unmarshal(resp.body, &a) != nil || a.Token == "" {
		return KindNoToken
	}
	if a.ExpiresIn <= 0 || a.ExpiresIn > 1e6 {
		a.ExpiresIn = 3600
	}
	w.stock.add(pooledToken{url.QueryEscape(a.Token), time.Now().Add(time.Duration(a.ExpiresIn * 0.8 * float64(time.Second)))})
	return ""
}

// errorKind returns the label under which a failed request is counted, or "" for success. For an HTTP error,
// the label is the status and any error code (RFC 6749 §5.2, RFC 9457).
func (r response) errorKind() string {
	if r.failure != "" || r.status/100 == 2 {
		return r.failure
	}
	var doc struct {
		Error json.RawMessage `json:"error"`
		Code  json.RawMessage `json:"code"`
	}
	_ = json.Unmarshal(r.body, &doc) // then there is no code
	code := ""
	for _, raw := range []json.RawMessage{doc.Error, doc.Code} {
		if code == "" {
			_ = json.Unmarshal(raw, &code) // likewise
		}
	}
	return strings.TrimRight(strconv.Itoa(r.status)+" "+sanitizeCode(code), " ")
}

// sanitizeCode removes unexpected characters from a server's error code and truncates it.
func sanitizeCode(code string) string {
	code = strings.Map(func(r rune) rune {
		if r <= unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune("_-. ", r) {
			return r
		}
		return -1
	}, code)
	return code[:min(len(code), 40)]
}

// IsActive reports whether a response contains "active":true, without decoding all of it.
func IsActive(answer []byte) bool {
	_, rest, _ := bytes.Cut(answer, []byte(`"active"`))
	rest = bytes.TrimLeft(rest, " \t\r\n")
	return len(rest) > 0 && rest[0] == ':' && bytes.HasPrefix(bytes.TrimLeft(rest[1:], " \t\r\n"), []byte("true"))
}
