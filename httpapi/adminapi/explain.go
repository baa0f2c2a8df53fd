package adminapi

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/pasted"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// explanation is the response of the explain endpoint: why a gateway would accept or reject a token now.
type explanation struct {
	core.Explanation
	Seq          uint64 `json:"seq,omitempty"` // of the revocation that covers the token
	AppliedIndex uint64 `json:"applied_index"`
}

// explainQuery is the request of the explain endpoint: a token and the API call that it is used for.
type explainQuery struct {
	Token  string `json:"token"`
	API    string `json:"api"`
	Method string `json:"method"`
	URL    string `json:"url"`
	// ContextRemoved means that the proxy has already stripped the API's context from URL.
	ContextRemoved bool `json:"context_removed"`
	// Audience is the audience setting of the gateway.
	Audience stringList `json:"audience"`
	// MCPMethod and MCPName name an operation of an MCP server. Tool is short for tools/call with this name.
	MCPMethod string `json:"mcp_method"`
	MCPName   string `json:"mcp_name"`
	Tool      string `json:"tool"`
	// Address is the client's IP address, for an API key that is limited to networks.
	Address string `json:"address"`
	// WebSocket means that the request is a WebSocket handshake.
	WebSocket bool `json:"websocket"`

	tenant  string
	rules   *match.Table
	api     *match.API     // nil: no API is named
	manager *match.Manager // the key manager that issued the token; nil if unknown

	draft  *state.KeyManager // if set, it stands in for the stored key manager of its name
	claims *verify.Claims    // of a token that is valid, whatever its audience
}

// record returns the tenant's key manager with this name.
func (q *explainQuery) record(v *state.View, name string) *state.KeyManager {
	if q.draft.GetName() == name {
		return q.draft
	}
	m := v.KeyManager(q.tenant, name)
	return m
}

// apiRequest returns the parts of the query that select an operation of the API.
func (q *explainQuery) apiRequest() match.Request {
	return match.Request{
		Method: q.Method, URL: q.URL, ContextRemoved: q.ContextRemoved, MCP: match.NewMCPRequest(q.MCPMethod, q.MCPName), WebSocket: q.WebSocket,
	}
}

// explainRefusal returns the explanation for a rejected token. needs lists the required scopes.
func (q *explainQuery) explainRefusal(reason core.Reason, needs ...string) explanation {
	name := ""
	if q.manager != nil {
		name = q.manager.Name
	}
	return explanation{Explanation: core.ExplainRefused(reason, name, strings.Join(needs, " "), q.api)}
}

func (q *explainQuery) explainAcceptance() explanation {
	return explanation{Explanation: core.ExplainAccepted(q.rules, q.tenant, q.Token, q.manager)}
}

// withDetail returns e with detail appended to its message.
func (e explanation) withDetail(format string, args ...any) explanation {
	e.Detail = fmt.Sprintf("%s: %s", e.Detail, fmt.Sprintf(format, args...))
	return e
}

// withTenantHint extends the explanation of a rejected token with the name of the tenant that owns issuer. It
// does so only if the caller is a cluster operator.
func (e explanation) withTenantHint(r *request, issuer string) explanation {
	id, ok := tokens.TenantOf(r.view, issuer)
	if !ok || r.caller.Tenant != "" {
		return e
	}
	return e.withDetail("the issuer belongs to the tenant %s; repeat the request there", id)
}

// handleExplain handles POST /admin/v1/explain. It checks a token by the gateway's rules, on a linearizable
// view.
func (a *api) handleExplain(r *request) error {
	q := new(explainQuery)
	if err := httpapi.DecodeJSON(r.RequestCtx, q); err != nil {
		return err
	}
	if q.Token = pasted.Token(q.Token); q.Token == "" {
		return invalidField("token", "send the access token to explain")
	}
	if err := checkList("audience", q.Audience); err != nil {
		return err
	}
	if q.Tool != "" {
		if q.MCPMethod+q.MCPName != "" {
			return invalidField("tool", "send either tool, or mcp_method and mcp_name")
		}
		q.MCPMethod = match.ToolsCall
		q.MCPName = q.Tool
	}

	if err := a.rulesFor(r, q); err != nil {
		return err
	}
	answer, err := a.explainToken(r, q)
	if err != nil {
		return err
	}
	if !answer.Accepted && q.api != nil && q.api.IsPublic(q.apiRequest()) {
		answer = explanation{Explanation: core.ExplainAnonymous()}
	}

	answer = q.addDeprecation(answer, r.now())
	answer.AppliedIndex = r.view.Index()
	return r.writeJSON(fasthttp.StatusOK, answer)
}

// addDeprecation refuses every token at an API whose sunset has come, and warns of one that is still to come.
func (q *explainQuery) addDeprecation(e explanation, now time.Time) explanation {
	switch {
	case q.api.HasEnded(now):
		return q.explainRefusal(core.APISunset)
	case q.api == nil || !e.Accepted:
	case q.api.Deprecation.Sunset != 0:
		e.Detail += "; but the API is deprecated, and ends at " + time.Unix(q.api.Deprecation.Sunset, 0).UTC().Format(time.RFC3339)
	case q.api.Deprecation.Since != 0:
		e.Detail += "; but the API is deprecated"
	}
	return e
}

// rulesFor builds the token validation rules that a gateway would use for the request's tenant and the API
// named in q. It stores them in q.rules.
func (a *api) rulesFor(r *request, q *explainQuery) error {
	q.tenant = r.tenant
	var c match.Change

	cluster := r.view.Cluster()
	t := r.view.Tenant(r.tenant)
	own := r.view.KeyManager(r.tenant, match.Resident)
	resident := &match.Manager{Tenant: r.tenant, Name: match.Resident, Own: true, Disabled: t.GetDisabled() || own.GetDisabled()}
	resident.DefaultAudience = t.GetSettings().GetDefaultAudience()
	for _, issuer := range append([]string{tokens.IssuerOf(cluster, r.tenant)}, tokens.OtherIssuers(cluster, t)...) {
		if !slices.Contains(resident.Issuers, issuer) {
			resident.Issuers = append(resident.Issuers, issuer)
		}
	}
	c.Managers = append(c.Managers, resident)

	for _, m := range r.view.KeyManagers(r.tenant) {
		if m.GetName() != match.Resident {
			form := gatewayform.Manager(q.record(r.view, m.GetName()), nil, a.KeyManagers.VendorReading)
			rules := form.BuildRules().Match
			rules.Disabled = rules.Disabled || t.GetDisabled()
			c.Managers = append(c.Managers, rules)
		}
	}

	if q.API != "" {
		row, err := r.findAPIOfGateways(q.API)
		if err != nil {
			return err
		}
		if row != nil {
			form := gatewayform.API(row)
			q.api = form.BuildRules()
		}
	}
	if q.api != nil {
		c.APIs = append(c.APIs, q.api)
	}

	var err error
	q.rules, err = new(match.Table).WithChange(c)
	return err
}

func (a *api) explainToken(r *request, q *explainQuery) (explanation, error) {
	if q.API != "" && q.api == nil {
		return q.explainRefusal(core.UnknownAPI), nil
	}
	if len(q.Token) > verify.MaxSize {
		return q.explainRefusal(core.Malformed).withDetail("it is too large; a token may have %d bytes", verify.MaxSize), nil
	}
	if r.isAPIKey(q.Token) {
		return a.explainAPIKey(r, q)
	}
	if tokens.IsRefresh(q.Token) {
		return a.explainRefreshToken(r, q)
	}
	if tokens.IsOpaque(q.Token) {
		return a.explainOpaque(r, q)
	}

	t, err := verify.Parse(q.Token)
	if err != nil {
		if q.manager = q.rules.ByForm(r.tenant, q.Token); q.manager == nil {
			if alg := verify.UnsupportedAlg(err); alg != "" {
				return q.explainRefusal(core.Malformed).withDetail("it is signed with %s, which is not supported", alg), nil
			}
			return q.explainRefusal(core.Malformed).withDetail("it is neither a signed JWT in compact form nor an opaque token of this server, and no key manager's token handling fits it"), nil
		}
		return a.explainByIntrospection(r, q), nil
	}

	q.manager = q.rules.ByIssuer(r.tenant, t.Claims.Issuer)
	if q.manager != nil && !q.manager.Own {
		if q.record(r.view, q.manager.Name).GetIntrospect() {
			return a.explainByIntrospection(r, q), nil
		}
	}
	return a.explainJWT(r, q, t)
}

// findCaller loads the subscribers that a gateway would look up for the token, and follows them as it does.
func (q *explainQuery) findCaller(v *state.View, c *verify.Claims) (match.Caller, error) {
	var change match.Change
	token := core.TokenOf(c)
	refs := []state.ClientRef{{Tenant: q.tenant, KeyManager: q.manager.ID, ID: c.ClientID}}
	for _, client := range append([]string{c.RootClient}, token.Behind...) {
		ref := state.ClientRef{Tenant: q.tenant, KeyManager: q.manager.ID, ID: client}
		if q.manager.Own {
			ref = state.RootClientRef(q.tenant, client)
		}
		refs = append(refs, ref)
	}

	for _, ref := range refs {
		row, err := v.Subscriber(ref)
		if err != nil {
			return match.Caller{}, err
		}
		change.Subscribers = append(change.Subscribers, gatewayform.Subscriber(row))
	}

	rules, err := q.rules.WithChange(change)
	if err != nil {
		return match.Caller{}, err
	}
	isUser := func() bool { return core.StandsForUser(c, q.manager.Own) }
	caller := rules.FindCaller(q.tenant, q.manager, token, isUser)
	return caller, q.loadSubscriptions(v, &caller)
}

// loadSubscriptions adds to q.rules those that count for the caller at q.api, which may be nil.
func (q *explainQuery) loadSubscriptions(v *state.View, caller *match.Caller) (err error) {
	var change match.Change
	for _, name := range caller.SubscriptionNames(q.API) {
		api, holder := subscription.SplitName(name)
		row, err := v.Subscription(q.tenant, api, holder)
		if err != nil {
			return err
		}
		change.Subscriptions = append(change.Subscriptions, gatewayform.Subscription(row))
	}
	if holder, isApplication := caller.Holder(); isApplication {
		row, err := v.SubscriberNamed(q.tenant, holder)
		if err != nil {
			return err
		}
		change.Subscribers = append(change.Subscribers, gatewayform.Subscriber(row))
	}
	if q.api != nil && caller.IsUnnamed() {
		block, err := v.FindBlock(q.tenant, q.API)
		if err != nil {
			return err
		}
		change.Subscriptions = append(change.Subscriptions, gatewayform.Subscription(block))
	}
	q.rules, err = q.rules.WithChange(change)
	return err
}

// checkAPIRules checks a valid token's audience, subscription and scopes against the API's requirements. bound is
// true if the token is bound to a DPoP key or certificate.
func (q *explainQuery) checkAPIRules(v *state.View, c *verify.Claims, bound bool) explanation {
	e := q.explainAcceptance()
	if bound {
		e = e.withDetail("it is bound to a key or a certificate, and is accepted only with proof of possession")
	}
	if err := core.CheckNames(c.Subject, c.ClientID); err != nil {
		return q.explainRefusal(core.Malformed).withDetail("%s", err)
	}

	caller, err := q.findCaller(v, c)
	if err != nil {
		return q.explainRefusal(core.Unreachable).withDetail("%s", err)
	}
	if caller.IsSuspended {
		return q.explainRefusal(core.Revoked).withDetail("its client's application is suspended; enable that, or give it an owner or a group")
	}

	check := match.AudienceCheck{
		Tenant: q.tenant, API: q.api, Gateway: q.Audience, Manager: q.manager, ClientID: c.ClientID, Audience: c.Audience,
	}
	if !q.rules.AcceptsAudience(check) {
		if len(c.Audience) == 0 && !q.manager.Own {
			return q.explainRefusal(core.WrongAudience).withDetail("the token has no audience; ask its server for one, or set the key manager's default_audience")
		}
		return q.explainRefusal(core.WrongAudience).withDetail("the token's aud is %q", c.Audience)
	}

	if q.api == nil {
		return e
	}
	if verdict := q.rules.CheckSubscription(q.api, &caller); verdict != match.Allowed {
		if verdict == match.NotSubscribed && !q.api.Subscription.Required {
			return q.explainRefusal(core.NotSubscribed).withDetail("%s", caller.ExplainOutsider())
		}
		return q.explainRefusal(core.Reason(verdict)).withDetail("the token's client is %q, a %s key", c.ClientID, caller.KeyType())
	}

	request := q.apiRequest()
	request.User = core.StandsForUser(c, q.manager.Own)
	if needs, verdict := q.api.CheckScopes(q.rules.CountScopes(q.api, &caller), request); verdict != match.Allowed {
		refusal := q.explainRefusal(core.Reason(verdict), needs...)
		if _, unlimited := q.api.CheckScopes(caller.Scope, request); unlimited == match.Allowed {
			return refusal.withDetail("the token has the scope, but its subscription to this API does not give it")
		}
		if verdict == match.BadMCPRequest {
			_, problem := q.api.MCPScopes(q.apiRequest())
			return refusal.withDetail("%s", problem)
		}
		if verdict == match.UsersOnly && !q.manager.Own && !c.ForClient {
			return refusal.withDetail("if this is a user's token, it lacks a subject or the key manager's user_marks; the mark sub takes every subject but the client for a user")
		}
		if verdict == match.InsufficientScope && caller.Scope != c.Scope {
			return refusal.withDetail("of the token's scopes, its key may have only %q", caller.Scope)
		}
		if verdict == match.UnknownOperation && q.repeatsContext() {
			return refusal.withDetail("paths of operations begin after the API's context; leave the context out of them")
		}
		return refusal
	}
	return e
}

// repeatsContext reports whether an operation path starts with the API's context, which is a
// common mistake.
func (q *explainQuery) repeatsContext() bool {
	context := strings.TrimSuffix(q.api.Context, "/")
	isInContext := func(r match.Operation) bool { return strings.HasPrefix(r.Path+"/", context+"/") }
	return context != "" && slices.ContainsFunc(q.api.Operations, isInContext)
}

func (a *api) explainOpaque(r *request, q *explainQuery) (explanation, error) {
	q.manager = q.rules.Manager(r.tenant, match.Resident)
	if verdict := q.rules.CheckAccess(q.manager, nil); verdict != match.Allowed {
		return q.explainRefusal(core.Reason(verdict)), nil
	}
	s, err := a.Introspector.SubjectOf(r.view, q.Token)
	if err != nil {
		return explanation{}, err
	}
	if s == nil || s.Tenant != r.tenant {
		q.manager = nil
		return q.explainRefusal(core.Inactive).withDetail("it is unknown, expired or revoked, or its client is disabled"), nil
	}

	if verdict := q.rules.CheckAccess(q.manager, q.api); verdict != match.Allowed {
		return q.explainRefusal(core.Reason(verdict)), nil
	}
	return q.checkAPIRules(r.view, s.Claims, s.Bound), nil
}

func (a *api) explainJWT(r *request, q *explainQuery, t *verify.Token) (explanation, error) {
	switch verdict := q.rules.CheckAccess(q.manager, q.api); {
	case verdict == match.UnknownIssuer:
		return q.explainRefusal(core.UnknownIssuer).withTenantHint(r, t.Claims.Issuer), nil
	case verdict != match.Allowed:
		return q.explainRefusal(core.Reason(verdict)), nil
	}

	switch former, refusal, err := a.Introspector.FormerToken(r.view, q.Token); {
	case err != nil:
		return explanation{}, err
	case refusal != "":
		return q.explainRefusal(core.Inactive).withDetail("a key in former_keys has signed it, but %s", refusal), nil
	case former != nil:
		return q.checkAPIRules(r.view, former.Claims, former.Bound), nil
	}

	reason, err := a.verifyJWT(r, q, t)
	canRefresh := reason == core.UnknownKey && !q.manager.Own && a.RefreshKeys != nil
	if canRefresh && a.RefreshKeys(r.ctx, q.manager.Tenant, q.manager.Name) == nil {
		latestView, viewErr := a.View(r.ctx, state.Linearizable)
		if viewErr != nil {
			return explanation{}, viewErr
		}
		r.view = latestView
		reason, err = a.verifyJWT(r, q, t)
	}
	if err != nil && reason == "" {
		return explanation{}, err
	}

	lacksOwnKey := reason == core.UnknownKey && q.manager.Own
	if k := r.view.SigningKey(r.tenant, t.Header.KeyID); lacksOwnKey && k != nil && k.GetStatus() == "revoked" {
		e := q.explainRefusal(core.Revoked).withDetail("its signing key was revoked")
		e.Rule = "signing_key"
		return e, nil
	}
	switch {
	case err != nil:
		return q.explainRefusal(reason).withDetail("%s", err), nil
	case reason != "":
		return q.explainRefusal(reason), nil
	}
	return q.checkClaims(r, &t.Claims), nil
}

// checkClaims explains whether a gateway would accept a verified token with claims c. It checks that the
// token is not revoked and has the audience and scopes that the API requires.
func (q *explainQuery) checkClaims(r *request, c *verify.Claims) explanation {
	c.KeyManager = q.manager.Name
	q.claims = c

	if detail, seq := findRevocation(r.view, r.tenant, q.manager, c); detail != "" {
		e := q.explainRefusal(core.Revoked).withDetail("%s", detail)
		e.Seq = seq
		return e
	}
	return q.checkAPIRules(r.view, c, c.Bound)
}

// explainByIntrospection introspects a token at its external key manager, and explains why a gateway would
// accept or reject the token.
func (a *api) explainByIntrospection(r *request, q *explainQuery) explanation {
	if verdict := q.rules.CheckAccess(q.manager, q.api); verdict != match.Allowed {
		return q.explainRefusal(core.Reason(verdict))
	}
	row := q.record(r.view, q.manager.Name)
	claims, active, err := a.KeyManagers.IntrospectToken(r.ctx, r.view, row, q.Token)
	switch {
	case keymanagers.IsRefusal(err):
		return q.explainRefusal(core.ReasonOfCheck(err)).withDetail("%s", err)
	case err != nil: // safe to show: it has only the operation and the server's message
		return q.explainRefusal(core.Unreachable).withDetail("%s", err)
	case !active:
		return q.explainRefusal(core.Inactive)
	}
	if err := keymanagers.LifetimeOf(row).Check(claims, r.now().Unix()); err != nil {
		return q.explainRefusal(core.LifetimeExceeded).withDetail("%s", err)
	}
	return q.checkClaims(r, claims)
}

// verifyJWT validates a JWT as a gateway would, and returns the reason if the token is rejected. An error
// with an empty reason means that this node could not run the check.
func (a *api) verifyJWT(r *request, q *explainQuery, t *verify.Token) (core.Reason, error) {
	form, err := a.publishedManager(r, q)
	if err != nil {
		return "", err
	}
	return core.Check(t, q.manager, form, time.UnixMilli(max(a.Now().UnixMilli(), r.view.Clock())))
}

// publishedManager returns the description of a key manager that gateways receive, including its public keys.
func (a *api) publishedManager(r *request, q *explainQuery) (*wire.Manager, error) {
	m := q.manager
	if m.Own {
		set, err := a.Signing.JWKS(r.view, r.tenant)
		return &wire.Manager{Tenant: m.Tenant, Name: m.Name, Issuers: m.Issuers, JWKS: set}, err
	}
	row := q.record(r.view, m.Name)
	previous := r.view.KeyManagerKeys(m.Tenant, m.Name)
	return new(gatewayform.Manager(row, previous, a.KeyManagers.VendorReading)), nil
}

// findRevocation returns a description and the event number of a revocation that applies to the token with claims c,
// or "" and 0. m is the key manager that issued the token. Revoking a signing key also covers tokens that
// claim to be newer than the revocation, because anyone with the key can forge that claim.
func findRevocation(v *state.View, tenant string, m *match.Manager, c *verify.Claims) (detail string, seq uint64) {
	if !m.Own {
		row := v.KeyManager(tenant, m.Name)
		found, ok := keymanagers.FindRevocation(v, tenant, row, c)
		if !ok {
			return "", 0
		}
		return describeRevocation(found, c), found.Seq
	}
	verify.ForEachTarget(c, func(k, target string) bool {
		head := c.Head
		switch k {
		case verify.KindKey:
			head = 0
		case verify.KindKeyManager:
			target = tokens.ResidentKeyManager
		}
		at, hit := v.IsRevoked(m.Tenant, "", k, target, head, c.IssuedAt)
		if hit {
			detail, seq = "the "+k+" was revoked", at
		}
		return !hit
	})
	return detail, seq
}

// describeRevocation says why another key manager's token is revoked, and what to do if newer ones are too.
func describeRevocation(r keymanagers.Revocation, c *verify.Claims) string {
	detail := "the " + r.Kind + " was revoked"
	switch {
	case r.Kind == verify.KindToken, r.Kind == verify.KindSession && !strings.HasPrefix(r.Target, outside.SessionsOf("")):
		return detail
	case r.Kind == verify.KindKeyManager:
		detail = "all tokens of its key manager were revoked"
	}
	if c.IssuedAt == 0 {
		return detail + "; it has no iat, so it is refused even if it is newer, until you set the key manager's fixed_token_lifetime"
	}
	if c.DateFor(r.Kind) < c.IssuedAt {
		return detail + " after this login; she must sign out at that server, and sign in again"
	}
	return detail
}
