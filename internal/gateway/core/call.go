package core

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/plans"
)

// Call is a request that has passed all checks but that of its plan. Its methods are safe for concurrent use. One
// that has only an Identity counts nothing and has no limits.
type Call struct {
	Identity *Identity // shared; must not be modified
	// Calls is the number to pass to Count. It is 1, except at an MCP server, where only uses of tools, resources and prompts count.
	Calls int

	g       *Gateway
	account *account // nil unless the request names one of the cluster's APIs
	at      time.Time
	mcp     *MCPRequest
	rated   *ratedCall // nil unless an operation has a rate for each address
	pass    pass
}

// account says for whom calls are counted, and under which plan, in one view.
type account struct {
	key   plans.Key
	api   *match.API
	plan  *match.Plan // nil: no limit
	round int64
	meter atomic.Pointer[meter] // nil until it is needed; it may have retired since

	// Usage stays with the API and the plan under which a call was admitted, whatever changes while it runs.
	apiCreatedAt int64
	usagePlan    string
	isRefused    bool // so it has no plan, and goes with any

	// shared is the account of the owner or the user whose limits count, if they are not just this one's. Usage stays here.
	shared *account
	// countsUser means that only shared counts against the plan. An owner's calls count in both, so that an application keeps its
	// count when it gains or loses an approval.
	countsUser bool
	holder     string // in a shared account: the caller of the one that has the usage
}

// limited returns the account that has the caller's limits.
func (a *account) limited() *account { return cmp.Or(a.shared, a) }

// renew returns the account with the plan that counts now, which may have changed during a long call.
func (a *account) renew(table *match.Table) *account {
	current := a.withoutPlan()
	if a.plan == nil {
		return current
	}

	if api := table.API(a.key.Tenant, a.key.API); api != nil && api.CreatedAt == a.apiCreatedAt {
		current.plan, current.round = table.PlanOf(api, a.key.Caller)
	}
	if current.plan != nil && a.shared != nil {
		current.shareWith(a.shared.key.Caller, a.countsUser)
	}
	return current
}

// withoutPlan returns an account that adds to the same usage, and counts against no limit.
func (a *account) withoutPlan() *account {
	return &account{key: a.key, api: a.api, apiCreatedAt: a.apiCreatedAt, usagePlan: a.usagePlan}
}

func (a *account) shareWith(caller string, isUser bool) {
	a.shared = &account{key: a.key, api: a.api, plan: a.plan, round: a.round, apiCreatedAt: a.apiCreatedAt, holder: a.key.Caller}
	a.shared.key.Caller = caller
	a.countsUser = isUser
}

// Check is the first half of Validate: it checks everything but the caller's plan, and counts only a refusal. Use it if you need the
// figures of a limit or charge model tokens, or may still refuse the request. Then call either Count or Refuse, once. Errors have type
// *Refusal.
func (g *Gateway) Check(ctx context.Context, r Request) (Call, error) { return g.CheckInPlace(ctx, &r) }

// CheckInPlace is Check for a caller that has its own copy of the request. It changes r, which must not be checked again.
func (g *Gateway) CheckInPlace(ctx context.Context, r *Request) (c Call, err error) {
	gen := g.view.Load().gen // first, so that a pass is never newer than its decision
	e, err := g.checkInto(ctx, r, &c)
	if err != nil {
		return c, err
	}
	c.pass = pass{entry: e, admitted: r.admitted, gen: gen, second: r.decidedAt.Unix()}
	return c, nil
}

// checkInto fills c, which must be the zero value, if the request passes. That spares Validate the copies of a Call.
func (g *Gateway) checkInto(ctx context.Context, r *Request, c *Call) (*entry, error) {
	e, refusal := g.decideSafely(ctx, r)
	if refusal != nil {
		refusal = g.addCaller(refusal, e, r)
		g.counts.countDecision(refusal)
		g.noteRefusal(refusal, e, r)
		return nil, g.addMCPChallenge(matchScheme(refusal, r), r)
	}

	c.Identity, c.Calls, c.g = r.identityOf(e), 1, g
	c.account, c.at, c.mcp = r.account, r.decidedAt, r.MCP
	if c.account == nil && r.API != "" {
		c.account = g.findAccount(e, r)
		c.at = g.cfg.Clock.Now()
	}
	if e.caller.IsSandbox {
		if refusal := c.refuseSandbox(); refusal != nil {
			*c = Call{}
			return nil, refusal
		}
	}
	if e.identity.Principal == PrincipalAPIKey {
		g.keyUsage.note(usedKey{e.identity.Tenant, e.identity.ClientID}, c.at)
	}
	if a := c.account; a != nil && a.plan != nil && a.api.IsPublic(g.apiRequest(r)) { // it would pass without its token
		c.account = a.withoutPlan()
	}
	c.rated = g.findRated(c.account, r)
	if c.isForMCP() {
		c.Calls = c.account.api.CountCalls(g.apiRequest(r))
	}
	return e, nil
}

// PassesToken reports whether the API's backend is to get the access token of the request. It never gets an API key, nor a token
// that has not been checked.
func (c Call) PassesToken() bool {
	return c.account != nil && c.account.api.Backend.PassToken && !c.Identity.Anonymous && c.Identity.Principal != PrincipalAPIKey
}

// PassesAuthorization reports whether the API's backend is to get the header Authorization, unless that holds an API key.
func (c Call) PassesAuthorization() bool {
	return c.PassesToken() || c.account != nil && c.account.api.Backend.PassToken && c.account.api.Token.Off
}

func (c *Call) isForMCP() bool { return c.account != nil && c.account.api.MCP != nil }

// findRPCID returns the value for Refusal.RPCID.
func (c Call) findRPCID() string {
	if !c.isForMCP() {
		return ""
	}
	if ids := match.RequestIDs(c.mcp); len(ids) == 1 {
		return string(ids[0])
	}
	return "null"
}

// findAccount returns the account of an accepted request that has no token, or nil.
func (g *Gateway) findAccount(e *entry, r *Request) *account {
	table, api := g.findCountedAPI(r)
	if api == nil || e == g.anonymous && r.Preflight {
		return nil
	}
	a := &account{}
	a.open(table, api, e)
	return a
}

// findCountedAPI returns the API of a request, or nil if that is none of the cluster's.
func (g *Gateway) findCountedAPI(r *Request) (*match.Table, *match.API) {
	keys := g.view.Load().keys
	tenant, _ := g.resolveTenant(keys, r.Tenant)
	if api := keys.table.API(tenant, r.API); api != nil && api.Tenant != "" {
		return keys.table, api
	}
	return nil, nil
}

// open fills a new account for an admitted caller. That is its subscription, or else its application, its user or its client.
func (a *account) open(table *match.Table, api *match.API, e *entry) {
	a.key = plans.Key{Tenant: api.Tenant, API: api.Name, Sandbox: e.caller.IsSandbox}
	a.api = api
	a.apiCreatedAt = api.CreatedAt
	if e.identity.Anonymous {
		return
	}

	// An application is known by name even without a plan, so that its team can be told of the API's end.
	holder, isApplication := e.caller.Holder()
	if a.key.Caller = table.FindSubscriber(api, &e.caller); a.key.Caller == "" && (isApplication || len(api.Plans.Offered) > 0) {
		if !isApplication && (holder == "" || e.isUser()) {
			holder = plans.UserPrefix + hashName(e.nameUser())
		}
		a.key.Caller = fitCaller(holder)
	}
	a.plan, a.round = table.PlanOf(api, a.key.Caller)
	if a.plan == nil {
		return
	}
	if a.usagePlan = a.plan.Name; plans.IsUser(a.key.Caller) {
		return
	}

	limited := a.key.Caller
	if owner := table.FindOwner(api, a.key.Caller); owner != "" {
		limited = fitCaller(plans.OwnerPrefix + owner)
	}
	switch {
	case a.plan.PerUser && e.isUser():
		a.shareWith(plans.UserPrefix+hashName(limited+"\x00"+e.nameUser()), true)
	case limited != a.key.Caller:
		a.shareWith(limited, false)
	}
}

// nameUser tells the token's subject from all others. Some servers repeat a name as the user has typed it, so their case is ignored.
func (e *entry) nameUser() string {
	subject := e.identity.Subject
	if !e.claims.verifier.manager.Own {
		subject = strings.ToLower(subject)
	}
	return e.identity.Tenant + "\x00" + e.identity.KeyManager + "\x00" + subject
}

// hashName stands in for a name that is personal or too long.
func hashName(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:16])
}

func fitCaller(holder string) string {
	if len(holder) > wire.MaxCallerBytes {
		return hashName(holder)
	}
	return holder
}

// noteRefusal adds a refused request to the usage of its API. e is the token's entry, or nil.
func (g *Gateway) noteRefusal(refusal *Refusal, e *entry, r *Request) {
	if r.API == "" || refusal.Reason == Internal { // what has caused one panic could cause another
		return
	}
	table, api := g.findCountedAPI(r)
	if api == nil {
		return
	}
	caller := g.findRefusedCaller(refusal, e, r, api.Tenant)
	holder, _ := caller.Holder() // the leader knows whether it has asked for a subscription
	key := plans.Key{Tenant: api.Tenant, API: api.Name, Sandbox: caller.IsSandbox}
	key.Caller = fitCaller(cmp.Or(table.FindSubscriber(api, &caller), holder))
	refused := &account{key: key, apiCreatedAt: api.CreatedAt, isRefused: true}
	Call{g: g, account: refused, at: g.cfg.Clock.Now()}.noteRefusal(refusal.Reason)
}

// Count counts the request as n calls, usually c.Calls. If the caller's plan has no room for them, it counts none and returns a *Refusal
// with the status 429. It never refuses 0 calls, which is for requests that must not count, such as the handshake of MCP.
//
// If the gateway does not know the caller's quota or budget, Count asks the cluster and waits for at most 250 ms.
func (c Call) Count(n int) error { return c.count(n) }

func (c *Call) count(n int) error {
	if c.g == nil {
		return nil
	}
	if c.account != nil && n > 0 {
		c.g.ledger.learn(c.account, c.at)
		if refusal := c.g.ledger.count(c.account, int64(n), c.at); refusal != nil {
			c.g.counts.countDecision(refusal)
			refusal.RPCID = c.findRPCID()
			return refusal.withClient(c.Identity.Tenant, c.Identity.ClientID)
		}
	}
	c.g.counts.countDecision(nil)
	return nil
}

// CheckPlan refuses a request for which its caller's plan has no room, so that a proxy need not read a large body first. It uses up
// nothing, and leaves all other refusals to Check. Errors have type *Refusal.
func (g *Gateway) CheckPlan(ctx context.Context, r Request) error {
	e, refusal := g.recheck(ctx, &r)
	if refusal != nil {
		return nil // Check reports it
	}

	a, now := r.account, g.cfg.Clock.Now()
	if a == nil {
		a = g.findAccount(e, &r)
	}
	if a == nil || a.plan == nil || a.api.IsPublic(g.apiRequest(&r)) {
		return nil
	}

	g.ledger.learn(a, now)
	if refusal := g.ledger.refuse(a, now); refusal != nil {
		g.counts.countDecision(refusal)
		return refusal.withClient(e.identity.Tenant, e.identity.ClientID)
	}
	return nil
}

// Refuse shows the request as refused in the usage, for a reason of your own in lower case with underscores. It uses up nothing.
func (c Call) Refuse(reason Reason) {
	if c.account != nil {
		c.noteRefusal(reason)
	}
}

// Fail says that a request which Count has counted as n calls could not be sent, so that its backend got nothing. The usage shows them
// as failed, and they go back to the caller's quota, though not to its rate.
func (c Call) Fail(n int) {
	if c.account == nil || n <= 0 {
		return
	}

	current := c.account.renew(c.g.view.Load().keys.table)
	c.g.ledger.eachMeter(current, c.at, func(m *meter, hasPlan bool) { // the hour and the day in which they were counted
		m.open.Figures.Failed += int64(n)
		if hasPlan && current.round == c.account.round { // a reset has given them back already
			m.open.Returned += int64(n)
			m.fresh.Add(c.at.Unix(), -int64(n), 0)
		}
	})
}

func (c Call) noteRefusal(reason Reason) {
	m := c.g.ledger.lockMeter(c.account, c.at)
	defer m.mu.Unlock()
	m.open.Figures.Refused++
	m.noteReason(reason, c.at)
}

// Limit returns the state of the caller's rate or quota, whichever leaves fewer calls. It returns the zero value if there is neither,
// or if the gateway does not know what is left of the quota.
func (c Call) Limit() Limit {
	if !c.HasLimit() {
		return Limit{}
	}

	var tightest Limit
	known := true
	c.g.ledger.eachMeter(c.account, c.at, func(m *meter, hasPlan bool) {
		if !hasPlan {
			return
		}
		if c.account.plan.Quota.IsSet() && !c.g.ledger.knowsTotal(m, c.at) {
			known = false
		}
		l := m.describeTightest(c.account.plan, c.g.ledger.share.Load(), c.at)
		if tightest.Limit == 0 || l.Remaining <= tightest.Remaining {
			tightest = l
		}
	})
	if !known {
		return Limit{}
	}
	return tightest
}

// HasLimit reports whether the caller's plan has a rate or a quota.
func (c Call) HasLimit() bool {
	if c.account == nil || c.account.plan == nil {
		return false
	}
	return c.account.plan.Rate.IsSet() || c.account.plan.Quota.IsSet()
}

// HasBudget reports whether the caller's plan limits model tokens, by a budget or by a rate.
func (c Call) HasBudget() bool {
	return c.account != nil && c.account.plan != nil && c.account.plan.LimitsTokens()
}

// Tokens holds model tokens by kind. Input leaves out those that are Cached, so these two and Output add up to the cost.
type Tokens = plans.Tokens

// ChargeModelTokens adds the tokens of a model's answer to the caller's usage, and takes them from its budget if it has one. Once that
// is used up, Count refuses further calls. model is "" unless the caller's plan lists it. isEstimate means that the answer has not
// stated the numbers. Negative ones count as 0.
func (c Call) ChargeModelTokens(model string, tokens Tokens, isEstimate bool) {
	for _, kind := range [...]*int64{&tokens.Input, &tokens.Output, &tokens.Cached} {
		*kind = min(max(*kind, 0), plans.MaxAmount)
	}
	tokens.CacheWrite = min(max(tokens.CacheWrite, 0), tokens.Input)
	n := tokens.Total()
	if c.account == nil || n == 0 {
		return
	}

	charge := plans.Figures{ModelTokens: n}
	if isEstimate {
		charge.EstimatedTokens = n
	}

	now := c.g.cfg.Clock.Now()
	c.g.ledger.eachMeter(c.account.renew(c.g.view.Load().keys.table), now, func(m *meter, hasPlan bool) {
		m.open.Figures = m.open.Figures.Plus(charge)
		m.open.Models.Add(model, tokens)
		if hasPlan {
			m.open.ModelTokens = plans.Sum(m.open.ModelTokens, n)
			m.fresh.Add(now.Unix(), 0, n)
			m.models.take(n, c.g.ledger.share.Load(), now)
			if m.firstAt.IsZero() {
				m.firstAt = now
			}
		}
	})
}
