package core

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	maxOpaque       = 512             // bytes of an opaque token
	maxFlights      = 64              // concurrent introspections per key manager and lane
	introspectLimit = 3 * time.Second // total for one introspection across all nodes
)

// errInactive means that introspection reported the token as not active.
var errInactive = errors.New("the token is not active")

// refusedError means that the token's server calls it active, but that its key manager's settings refuse it. It wraps errInactive.
type refusedError struct {
	reason Reason
	detail string
}

func (e *refusedError) Error() string { return e.detail }
func (e *refusedError) Unwrap() error { return errInactive }

// flights merges concurrent introspections of the same token and limits how many run at once.
type flights struct {
	mu    sync.Mutex
	byID  map[digest]*flight
	lanes lanes // for Keyraft's own tokens

	// Refusals have a map of their own, so that junk cannot evict a token that has passed.
	passed  recent[digest, struct{}]
	refused recent[digest, inactiveToken]
}

// lanes limit concurrent introspections. Anybody can make up tokens, so those that have passed before have their own lane.
type lanes struct{ known, unknown chan struct{} }

func newLanes() lanes {
	return lanes{known: make(chan struct{}, maxFlights), unknown: make(chan struct{}, maxFlights)}
}

// inactiveToken records that another server has called a token not active.
type inactiveToken struct {
	asked *verifier // a change of the key manager replaces it
	at    time.Time
	err   error // wraps errInactive
}

type flight struct {
	token   string
	tenant  string
	done    chan struct{}
	entry   *entry
	refusal *Refusal
}

func (f *flights) init() {
	f.byID = make(map[digest]*flight)
	f.lanes = newLanes()
}

// resolveOpaque introspects a token through a node, sharing the request with concurrent callers. If m is nil,
// the token is Keyraft's own and the result is cached for OpaqueTTL. Otherwise the node queries the
// third-party key manager m, and the result is cached for ForeignTTL.
func (g *Gateway) resolveOpaque(ctx context.Context, id digest, u *resolvedRequest, m *match.Manager) (*entry, *view, *Refusal) {
	f := &g.flights
	f.mu.Lock()
	call, shared := f.byID[id]
	if !shared || call.token != u.Token || call.tenant != u.tenant {
		shared = false
		call = &flight{token: strings.Clone(u.Token), tenant: u.tenant, done: make(chan struct{}), refusal: newRefusal(Internal)}
		f.byID[id] = call
	}
	f.mu.Unlock()

	if !shared {
		// Other callers must not fail if this caller cancels.
		own, cancel := context.WithTimeout(context.WithoutCancel(ctx), introspectLimit)
		defer cancel()
		defer func() {
			f.mu.Lock()
			if f.byID[id] == call {
				delete(f.byID, id)
			}
			f.mu.Unlock()
			close(call.done)
		}()
		call.entry, call.refusal = g.introspectAndCache(own, id, u, m)
		return call.entry, g.view.Load(), call.refusal
	}

	select {
	case <-call.done:
		return call.entry, g.view.Load(), call.refusal
	case <-ctx.Done():
		return nil, nil, newRefusal(Unreachable)
	}
}

const base64URL = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

// introspect waits for a slot in the token's lane, and asks a node. It repeats another server's recent refusal without asking.
func (g *Gateway) introspect(ctx context.Context, id digest, u *resolvedRequest, m *match.Manager) (*introspection, *view, error) {
	f := &g.flights
	lanes, asked := f.lanes, g.view.Load().keys.verifiers[m]
	if asked != nil && asked.lanes.known != nil { // a slow key manager must not block the others
		lanes = asked.lanes
	}
	if last, ok := f.refused.load(id); ok && last.asked == asked && u.now.Sub(last.at) < wire.RefusalTTL {
		return nil, nil, last.err
	}

	lane := lanes.unknown
	_, hasPassed := f.passed.load(id)
	if hasPassed {
		lane = lanes.known
	}
	select {
	case lane <- struct{}{}:
		defer func() { <-lane }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}

	answer, v, err := g.queryUntilSettled(ctx, u, m, hasPassed)
	if errors.Is(err, errInactive) {
		f.passed.forget(id)
		if asked != nil {
			f.refused.store(id, inactiveToken{asked, u.now, err})
		}
	}
	return answer, v, err
}

func (g *Gateway) introspectAndCache(ctx context.Context, id digest, u *resolvedRequest, m *match.Manager) (*entry, *Refusal) {
	answer, v, err := g.introspect(ctx, id, u, m)
	if refused, ok := errors.AsType[*refusedError](err); ok {
		return nil, refusalOf(refused.reason, refused.detail).withManager(m)
	}
	if errors.Is(err, errInactive) {
		return nil, newRefusal(Inactive).withManager(m)
	}
	if errors.Is(err, errKeyManager) {
		refusal := newRefusal(Unreachable).withManager(m)
		refusal.Message = "the token's key manager does not answer; try again soon"
		return nil, refusal
	}
	if err != nil {
		return nil, newRefusal(Unreachable).withManager(m)
	}

	c := answer.toClaims()
	if c.Raw = string(answer.Claims); m == nil {
		c.Raw = string(answer.body)
	}
	now := u.now.Unix()
	ttl, told := g.cfg.OpaqueTTL, c
	if m != nil {
		if slices.Contains(m.Issuers, c.Issuer) { // any other may have revocations from another record
			c.Issuer = ""
		}
		ttl = g.cfg.ForeignTTL
		c.Own = false
		c.Head = 0
		c.Epoch = 0         // never trust these fields from a third party
		if c.Expires == 0 { // optional in RFC 7662
			c.Expires = u.now.Add(ttl).Unix()
		}
	}

	if c.Expires == 0 || now >= c.Expires+g.skew {
		return nil, newRefusal(Expired).withManager(m)
	}
	from, refusal := v.keys.activeVerifier(u, m, &c)
	if refusal != nil {
		return nil, refusal
	}
	if from.lifetime.Check(&told, now) != nil {
		return nil, newRefusal(LifetimeExceeded).withManager(m)
	}
	if g.isEarly(&c, now) {
		return nil, newRefusal(NotYetValid).withManager(m)
	}

	until := min(u.now.Add(ttl).Unix(), c.Expires) // its issuer may then forget it, and could not revoke it any more
	if u.former != nil {
		if !from.former.HaveSigned(u.former, now) { // the key was removed meanwhile
			return nil, newRefusal(UnknownKey)
		}
		c.Raw, until = u.former.Claims.Raw, min(until, from.former.Until)
	}

	e := g.newEntry(id, u, c, from)
	e.identity.Opaque = true
	e.setCaller(v.keys.findCaller(e))
	if from.manager.Own {
		e.identity.Actors = formatActors(answer.Act)
	}
	e.until = until

	if !v.keys.stillTrusts(e) { // the token has gone to another key manager meanwhile
		return nil, newRefusal(UnknownIssuer).withManager(m)
	}
	if refusal := v.checkEnded(e); refusal != nil {
		return nil, newRefusal(refusal.Reason).withManager(m)
	}

	g.remember(e)
	g.flights.passed.store(id, struct{}{})
	return e, nil
}

// queryUntilSettled returns a node's answer, and a view from after it, which has any newer revocations. It asks again if the key
// manager m has changed meanwhile, since the node may have used the old settings.
func (g *Gateway) queryUntilSettled(
	ctx context.Context, u *resolvedRequest, m *match.Manager, hasPassed bool,
) (*introspection, *view, error) {
	verifierIn := func(v *view) *verifier { return v.keys.verifiers[v.keys.table.Manager(u.tenant, m.Name)] }
	for {
		g.counts.introspections.Add(1)
		before := g.view.Load()
		answer, err := g.queryNodes(ctx, u, m, before.head, hasPassed)
		if after := g.view.Load(); err != nil || m == nil || verifierIn(after) == verifierIn(before) {
			return answer, after, err
		}
	}
}

// queryNodes sends the introspection request to up to three nodes, until one responds. That node reads another key manager's
// token by settings that include the event number head.
func (g *Gateway) queryNodes(
	ctx context.Context, u *resolvedRequest, m *match.Manager, head uint64, hasPassed bool,
) (answer *introspection, err error) {
	path, form := "/oauth2/introspect", url.Values{"token": {u.Token}, "token_type_hint": {"access_token"}}
	if m != nil {
		path, form = "/gateway/v1/introspect", url.Values{"token": {u.Token}, "tenant": {u.tenant}, "key_manager": {m.Name}}
		form.Set("head", strconv.FormatUint(head, 10))
		form.Set("has_passed", strconv.FormatBool(hasPassed))
	} else if u.tenant != defaultTenant {
		path = "/t/" + u.tenant + path
	}

	err = errors.New("no node")
	for _, n := range g.introspectionNodes() {
		if answer, err = g.client.introspectToken(ctx, n, path, form); err == nil || errors.Is(err, errInactive) {
			return answer, err
		}
		g.cfg.Logger.Warn("introspection failed", "node", n, "error", err)
		if errors.Is(err, errKeyManager) {
			break
		}
	}
	return nil, err
}

// activeVerifier returns the verifier of key manager m, for a token that introspection found active. A nil m
// means that Keyraft issued the token. It returns a Refusal if the key manager or issuer is unknown, or if
// the requested API does not accept that key manager.
func (k *keyring) activeVerifier(u *resolvedRequest, m *match.Manager, c *verify.Claims) (*verifier, *Refusal) {
	from := k.residentVerifier(u.tenant)
	if u.former != nil { // like any JWT, it may be another tenant's
		from = k.verifiers[k.table.ByIssuer(u.tenant, c.Issuer)]
	}
	if m != nil {
		if from = k.verifiers[k.table.Manager(u.tenant, m.Name)]; from != nil && from.manager.ID != m.ID {
			from = nil
		}
	}
	if from == nil {
		return nil, newRefusal(UnknownIssuer).withManager(m)
	}
	if c.Issuer == "" && len(from.manager.Issuers) > 0 {
		c.Issuer = from.manager.Issuers[0]
	}
	if from.manager.Own && !slices.Contains(from.manager.Issuers, c.Issuer) {
		return nil, newRefusal(UnknownIssuer) // a node also introspects tokens of the gateway's other tenants
	}
	if verdict := k.table.CheckAccess(from.manager, u.api); verdict != match.Allowed {
		refusal := newRefusal(Reason(verdict)).withManager(from.manager)
		if from.manager.Tenant == u.tenant { // so that the usage shows whose call was refused
			refusal = refusal.withClient(u.tenant, c.ClientID)
		}
		return nil, refusal
	}
	return from, nil
}

// introspection is an introspection response (RFC 7662 §2.2) with Keyraft's extension fields.
type introspection struct {
	Active      *bool           `json:"active"`
	Scope       string          `json:"scope"`
	ClientID    string          `json:"client_id"`
	Subject     string          `json:"sub"`
	Issuer      string          `json:"iss"`
	JTI         string          `json:"jti"`
	Grant       string          `json:"gid"`
	Root        string          `json:"root"`
	RootClient  string          `json:"root_client"`
	DerivedFrom []string        `json:"derived_from"`
	Application string          `json:"app"`
	Event       string          `json:"ev"` // "epoch.head" when the token was issued
	Audience    json.RawMessage `json:"aud"`
	Expires     int64           `json:"exp"`
	NotBefore   int64           `json:"nbf"`
	IssuedAt    int64           `json:"iat"`
	AuthTime    int64           `json:"auth_time"`
	Bound       json.RawMessage `json:"cnf"`
	Act         json.RawMessage `json:"act"`
	Claims      json.RawMessage `json:"claims"`   // of another issuer's token
	ForUser     bool            `json:"for_user"` // likewise
	Reason      Reason          `json:"reason"`   // why another issuer's active token is refused
	Detail      string          `json:"detail"`
	audience    []string
	body        []byte
}

func parseIntrospection(body []byte) (*introspection, error) {
	in := &introspection{body: body}
	if err := json.Unmarshal(body, in); err != nil {
		return nil, errors.New("the response is not valid RFC 7662 JSON")
	}
	if in.Active == nil {
		return nil, errors.New("the response does not say whether the token is active")
	}
	if !*in.Active && slices.Contains([]Reason{Malformed, WrongType}, in.Reason) {
		return nil, &refusedError{in.Reason, in.Detail}
	}
	if !*in.Active {
		return nil, errInactive
	}
	if len(in.Audience) > 0 {
		var value string
		if json.Unmarshal(in.Audience, &value) == nil && value != "" {
			in.audience = []string{value}
		} else if err := json.Unmarshal(in.Audience, &in.audience); err != nil {
			return nil, errors.New("aud in the response is neither a string nor a list")
		}
	}
	return in, nil
}

// toClaims converts the introspection response to token claims. Keyraft's "ev" field gives the position of
// the revocation log when the token was issued, so that earlier revocations can be ignored. Without that
// field, every matching revocation applies.
func (in *introspection) toClaims() verify.Claims {
	c := verify.Claims{
		Issuer: in.Issuer, Subject: in.Subject, ClientID: in.ClientID, JTI: in.JTI, Audience: in.audience,
		Scope: in.Scope, IssuedAt: in.IssuedAt, NotBefore: in.NotBefore, Expires: in.Expires,
		Bound: len(in.Bound) > 0 && string(in.Bound) != "null",
		Grant: in.Grant, Root: in.Root, RootClient: in.RootClient, DerivedFrom: in.DerivedFrom, Application: in.Application,
	}

	var keys struct {
		JKT string `json:"jkt"`
		X5T string `json:"x5t#S256"`
	}
	if c.Bound && json.Unmarshal(in.Bound, &keys) == nil { // otherwise the binding can never be satisfied
		c.JKT = keys.JKT
		c.X5T = keys.X5T
	}

	epoch, head, found := strings.Cut(in.Event, ".")
	e, errE := strconv.ParseUint(epoch, 10, 64)
	h, errH := strconv.ParseUint(head, 10, 64)
	if found && errE == nil && errH == nil {
		c.Own = true
		c.Epoch = e
		c.Head = h
	} else {
		c.LoginAt = in.AuthTime
		c.ForUser = in.ForUser
	}
	return c
}
