//go:build linux

package main

import (
	"context"
	"crypto/hmac"
	cryptorand "crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	// registers is the number of clients whose names the workload writes and reads.
	registers = 6
	// initialValue is the name with which each of these clients is created.
	initialValue = "initial"
	// maxInFlight limits the open requests to one process, so that a paused process is not flooded.
	maxInFlight = 24
	// recent is how many of the newest tokens or assertions most actions choose from.
	recent = 12
)

// workload sends requests to random nodes and records them in the history. It is safe for concurrent use.
type workload struct {
	*round
	jwt, opaque, asserter, flooder proc.Client
	login                          loadgen.Login
	serial                         atomic.Int64

	poolMu     sync.Mutex
	tokens     []*token
	revoked    []*token
	assertions []*token
}

// token is an access token or a client assertion.
type token struct {
	key, text string // key is the name in the history
	client    proc.Client
}

func registerID(i int) string { return fmt.Sprint("register-", i) }

func newWorkload(ctx context.Context, r *round) (*workload, error) {
	w := &workload{round: r}
	var failed error
	create := func(id, field, value string) proc.Client {
		c, err := r.nodes[0].api.CreateClient(ctx, map[string]any{"client_id": id, field: value})
		failed = errors.Join(failed, err)
		r.addSecret("the secret of "+id, c.Secret)
		return c
	}
	w.jwt = create("jwt", "access_token_format", "jwt")
	w.opaque = create("opaque", "access_token_format", "opaque")
	w.flooder = create("flooder", "access_token_format", "opaque")
	failed = errors.Join(failed, retry(ctx, func(ctx context.Context) (err error) { // the leader first creates a key for such secrets
		w.asserter, err = r.nodes[0].api.CreateClient(ctx,
			map[string]any{"client_id": "asserter", "token_endpoint_auth_method": "client_secret_jwt"})
		return err
	}))
	r.addSecret("the secret of asserter", w.asserter.Secret)
	for i := range registers {
		create(registerID(i), "client_name", initialValue)
	}
	var err error
	w.login, err = prepareLogins(ctx, r)
	return w, errors.Join(failed, err)
}

// run starts actions at a fixed rate until stop is closed, and then waits for them. The rate does not depend
// on the answers, so a slow node does not hide the others.
func (w *workload) run(ctx context.Context, stop <-chan struct{}) {
	random := rand.New(rand.NewPCG(w.schedule.Seed, 1))
	ticker := time.NewTicker(time.Second / time.Duration(w.rate))
	defer ticker.Stop()
	var actions sync.WaitGroup
	defer actions.Wait()
	for i := range uint64(phones) {
		p := &phone{workload: w, random: rand.New(rand.NewPCG(w.schedule.Seed, 2+i)), stop: stop}
		actions.Go(func() { p.run(ctx) })
	}
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		own := rand.New(rand.NewPCG(random.Uint64(), 0))
		actions.Go(func() { w.act(ctx, own) })
	}
}

// act carries out one action. A read at another node follows each write at once, because stale answers are
// most likely then.
func (w *workload) act(ctx context.Context, random *rand.Rand) {
	node := func() *member { return pick(random, w.presentNodes()...) }
	register := registerID(random.IntN(registers))

	switch lot := random.IntN(100); {
	case lot < 15:
		w.write(ctx, register, node, random.IntN(2) == 0)
		_ = w.read(ctx, node(), register)
	case lot < 25:
		_ = w.read(ctx, node(), register)
	case lot < 50:
		if t := w.issue(ctx, node(), pick(random, w.jwt, w.jwt, w.opaque)); t != nil && random.IntN(2) == 0 {
			_ = w.introspect(ctx, node(), t)
			w.validate(ctx, t)
		}
	case lot < 55 && w.checksReceipts():
		if t := w.pickFrom(&w.tokens, random, recent); t != nil {
			w.revokeWithReceipt(ctx, node(), t)
		}
	case lot < 62:
		if t := w.pickFrom(&w.tokens, random, recent); t != nil {
			w.revoke(ctx, node(), t, pick(random, "", revocationsPath, revocationsPath))
			_ = w.introspect(ctx, node(), t)
		}
	case lot < 75:
		if t := w.pickFrom(pick(random, &w.tokens, &w.revoked), random, 4*recent); t != nil {
			_ = w.introspect(ctx, node(), t)
		}
	case lot < 87:
		if t := w.pickFrom(&w.revoked, random, 3*recent); t != nil {
			w.validate(ctx, t)
		}
	case lot < 94:
		a := w.signAssertion()
		var both sync.WaitGroup
		for _, m := range []*member{node(), node()} {
			both.Go(func() { w.present(ctx, m, a) })
		}
		both.Wait()
	default:
		if a := w.pickFrom(&w.assertions, random, recent); a != nil {
			w.present(ctx, node(), a)
		}
	}
}

func (w *workload) addTo(pool *[]*token, t *token) {
	w.poolMu.Lock()
	defer w.poolMu.Unlock()
	*pool = append(*pool, t)
}

// pickFrom returns one of the newest items of a pool, or nil if the pool is empty.
func (w *workload) pickFrom(pool *[]*token, random *rand.Rand, newest int) *token {
	w.poolMu.Lock()
	defer w.poolMu.Unlock()
	if len(*pool) == 0 {
		return nil
	}
	return pick(random, (*pool)[max(len(*pool)-newest, 0):]...)
}

var (
	errNotSent      = errors.New("too many requests are open")
	errClockStepped = errors.New("the node's clock was set during the request")
)

// send makes one request. An answer does not count if the node's clock was set meanwhile, because no program
// can check its clock and use it in the same instant.
func (w *workload) send(ctx context.Context, m *member, request func(context.Context) error) error {
	defer m.requests.Add(-1)
	if m.requests.Add(1) > maxInFlight {
		return errNotSent
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	steps := m.clockSteps.Load()
	err := request(ctx)
	if steps%2 == 1 || m.clockSteps.Load() != steps {
		return errClockStepped
	}
	if proc.StatusOf(err) == http.StatusInternalServerError {
		w.logf("%s answered with %s", m.name, strings.TrimSpace(err.Error()))
	}
	return err
}

func wasNeverSent(err error) bool {
	var failed *net.OpError
	return errors.Is(err, errNotSent) || errors.As(err, &failed) && failed.Op == "dial"
}

// outcomeOfWrite tells what the answer to a write promises. A 503 without outcome_unknown promises that
// nothing has changed.
func outcomeOfWrite(err error) outcome {
	status := proc.StatusOf(err)
	switch {
	case err == nil:
		return gotDone
	case strings.Contains(err.Error(), "restored during this request"): // others may have read the write before
		return gotUnknown
	case wasNeverSent(err), status/100 == 4, status == http.StatusServiceUnavailable && !strings.Contains(err.Error(), "outcome_unknown"):
		return gotFailed
	}
	return gotUnknown
}

// write gives a client a new name. With retries, it sends the same Idempotency-Key to several nodes, and the
// write must take effect at most once. A restore forgets these keys, so its rounds have no retries.
func (w *workload) write(ctx context.Context, id string, node func() *member, retries bool) {
	m := node()
	op := w.history.begin(opWrite, id, m.name)
	op.value = fmt.Sprint("value-", w.serial.Add(1))
	key := ""
	if retries && !w.schedule.has(kindRestore) {
		key = "chaos-" + op.value
	}
	attempt := func(m *member) error {
		return w.send(ctx, m, func(ctx context.Context) error {
			return m.api.CallWithKey(ctx, http.MethodPatch, "/admin/v1/clients/"+id, key, map[string]string{"client_name": op.value}, nil)
		})
	}
	err := attempt(m)
	for try := 0; err != nil && key != "" && try < 2; try++ {
		err = attempt(node())
	}
	got := outcomeOfWrite(err)
	if err != nil {
		op.note = err.Error()
		if key != "" {
			got = gotUnknown // the last answer says nothing about the earlier attempts
		}
	}
	w.history.end(op, got)
}

// read reads a client's name.
func (w *workload) read(ctx context.Context, m *member, id string) error {
	op := w.history.begin(opRead, id, m.name)
	var client struct {
		Name string `json:"client_name"`
	}
	err := w.send(ctx, m, func(ctx context.Context) error {
		return m.api.Call(ctx, http.MethodGet, "/admin/v1/clients/"+id, nil, &client)
	})
	if err == nil || proc.StatusOf(err) == http.StatusNotFound { // no write has the empty name of a missing client
		op.value = client.Name
		w.history.end(op, gotDone)
	}
	return err
}

// issue gets an access token, or returns nil.
func (w *workload) issue(ctx context.Context, m *member, client proc.Client) *token {
	t := &token{key: fmt.Sprintf("%s-%d", client.ID, w.serial.Add(1)), client: client}
	op := w.history.begin(opIssue, t.key, m.name)
	err := w.send(ctx, m, func(ctx context.Context) (err error) {
		t.text, err = m.api.IssueToken(ctx, client, "")
		return err
	})
	if err != nil {
		return nil
	}
	op.seq, op.hasSeq = readHead(t.text)
	w.history.end(op, gotDone)
	w.addTo(&w.tokens, t)
	return t
}

// readHead returns the newest event that the issuer of a JWT knew. ok is false for an opaque token.
func readHead(jwt string) (head uint64, ok bool) {
	parts := strings.Split(jwt, ".")
	if len(parts) != 3 {
		return 0, false
	}
	var claims struct{ Ev string }
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return 0, false
	}
	_, err = fmt.Sscanf(claims.Ev, "%d.%d", new(uint64), &head)
	return head, err == nil
}

// revoke revokes a token at a path of the admin API, or as its client (RFC 7009) if the path is empty.
func (w *workload) revoke(ctx context.Context, m *member, t *token, path string) proc.Receipt {
	op := w.history.begin(opRevoke, t.key, m.name)
	var receipt proc.Receipt
	err := w.send(ctx, m, func(ctx context.Context) error {
		if path != "" {
			return m.api.Call(ctx, http.MethodPost, path, map[string]string{"token": t.text}, &receipt)
		}
		return m.api.RevokeOwn(ctx, t.client, t.text)
	})

	if err != nil {
		op.note = err.Error()
	}
	op.seq = receipt.Seq
	op.hasSeq = err == nil && receipt.Seq != 0
	if err == nil && receipt.Complete {
		op.note = noteComplete
	}
	w.history.end(op, outcomeOfWrite(err))
	if err == nil {
		w.addTo(&w.revoked, t)
	}
	return receipt
}

func (w *workload) introspect(ctx context.Context, m *member, t *token) error {
	op := w.history.begin(opIntrospect, t.key, m.name)
	var active bool
	err := w.send(ctx, m, func(ctx context.Context) (err error) {
		active, err = m.api.IsActive(ctx, t.client, t.text)
		return err
	})
	switch {
	case err == nil && active:
		w.history.end(op, gotAccepted)
	case err == nil:
		w.history.end(op, gotRefused)
	}
	return err
}

// validate asks the gateway about a token.
func (w *workload) validate(ctx context.Context, t *token) {
	op := w.history.begin(opValidate, t.key, w.gateway.name)
	var verdict proc.Verdict
	err := w.send(ctx, w.gateway, func(ctx context.Context) (err error) {
		verdict, err = w.gateway.api.Validate(ctx, t.text)
		return err
	})
	op.note = verdict.Reason
	switch {
	case err == nil && verdict.Status == http.StatusNoContent:
		w.history.end(op, gotAccepted)
	case err == nil && (verdict.Status == http.StatusUnauthorized || verdict.Status == http.StatusServiceUnavailable):
		w.history.end(op, gotRefused)
	}
}

// signAssertion creates a one-time value: a client assertion (RFC 7523).
func (w *workload) signAssertion() *token {
	// After a restore, only iat shows that an assertion may have been used. The leader's clock may be behind.
	const margin = 4
	a := &token{key: "assertion-" + cryptorand.Text()[:10]}
	now := time.Now().Unix()
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"iss":%q,"sub":%[1]q,"aud":%q,"jti":%q,"iat":%d,"exp":%d}`, w.asserter.ID, issuer, a.key, now-margin, now+900)
	a.text = encode([]byte(`{"alg":"HS256"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(w.asserter.Secret))
	mac.Write([]byte(a.text))
	a.text += "." + encode(mac.Sum(nil))
	w.addTo(&w.assertions, a)
	return a
}

// present asks for a token with a client assertion. A request that fails may still have used the assertion.
func (w *workload) present(ctx context.Context, m *member, a *token) {
	op := w.history.begin(opPresent, a.key, m.name)
	form := url.Values{
		"grant_type": {"client_credentials"}, "client_assertion": {a.text},
		"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
	}
	err := w.send(ctx, m, func(ctx context.Context) error {
		return proc.API{Base: m.api.Base, HTTP: w.http}.Call(ctx, http.MethodPost, "/oauth2/token", form, nil)
	})
	switch {
	case err == nil:
		w.history.end(op, gotAccepted)
	case strings.Contains(err.Error(), "was used before"):
		w.history.end(op, gotRefused)
	case !wasNeverSent(err):
		op.note = err.Error()
		w.history.end(op, gotUnknown)
	}
}
