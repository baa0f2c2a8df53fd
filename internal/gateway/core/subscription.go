package core

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/verify"
)

// The reasons for which an API refuses a valid token or API key by its subscriptions.
const (
	NotSubscribed       = Reason(match.NotSubscribed) // there is no active subscription that covers the key's type
	SubscriptionBlocked = Reason(match.SubscriptionBlocked)
	NoSandbox           = Reason(match.NoSandbox) // a sandbox key, at an API that has no sandbox
)

// TokenOf returns those claims of a valid token that decide who calls with it.
func TokenOf(c *verify.Claims) match.Token {
	token := match.Token{ClientID: c.ClientID, Scope: c.Scope, RootClient: c.RootClient}
	for _, source := range c.DerivedFrom {
		if client, ok := strings.CutPrefix(source, verify.KindClient+":"); ok {
			token.Behind = append(token.Behind, client)
		}
		if strings.HasPrefix(source, verify.KindGrant+":"+subscription.HopMarkerPrefix) {
			token.Hops += source + " "
		}
	}
	const prefix = verify.KindAPIKey + ":"
	// A shared client's ID could look like such a subject, but its tokens derive from no key.
	if application, ok := strings.CutPrefix(c.Subject, prefix); ok {
		if slices.ContainsFunc(c.DerivedFrom, func(source string) bool { return strings.HasPrefix(source, prefix) }) {
			token.APIKeyOf = application
		}
	}
	return token
}

// findCaller returns who calls with the token of e at present.
func (k *keyring) findCaller(e *entry) match.Caller {
	m, tenant := e.claims.verifier.manager, e.tenant
	if m.Own { // it may be another tenant's, if the request names none
		tenant = m.Tenant
	}
	return k.table.FindCaller(tenant, m, TokenOf(&e.claims.Claims), e.isUser)
}

// maxAdmissions limits the APIs for which an entry remembers its admission.
const maxAdmissions = 8

// admission names an API whose subscriptions have admitted a token in the view with the generation gen.
type admission struct {
	gen      uint64
	api      *match.API
	identity *Identity // with the scopes that count there
	account  account
	earlier  *admission // at another API, in the same view
}

// checkSubscription returns the token's identity and account at an API that admits it. It spares most requests the lookups, because a
// token usually calls few APIs.
func (v *view) checkSubscription(e *entry, api *match.API) (*admission, match.Verdict) {
	last, count := e.admission.Load(), 0
	if last != nil && last.gen != v.gen {
		last = nil
	}
	for a := last; a != nil; a = a.earlier {
		if count++; a.api == api {
			return a, match.Allowed
		}
	}
	if verdict := v.keys.table.CheckSubscription(api, &e.caller); verdict != match.Allowed {
		return nil, verdict
	}
	a := &admission{gen: v.gen, api: api, identity: &e.identity, earlier: last}
	a.account.open(v.keys.table, api, e)
	if scope, plan := v.keys.table.CountScopes(api, &e.caller), a.account.planForBackend(); scope != e.identity.Scope || plan != "" {
		a.identity = new(e.identity)
		a.identity.Scope = scope
		a.identity.plan = plan
	}
	if count < maxAdmissions {
		e.admission.Store(a)
	}
	return a, match.Allowed
}

// planForBackend returns the name of the account's plan if the backend's JWT may need it.
func (a *account) planForBackend() string {
	if a.plan == nil || !a.api.Backend.JWT {
		return ""
	}
	return a.plan.Name
}

// noteInactive marks a refusal for want of a subscription if the caller has asked for one, and returns r. At an open API, it says why she
// needs one.
func (r *Refusal) noteInactive(table *match.Table, api *match.API, caller *match.Caller) *Refusal {
	switch {
	case r.Reason != NotSubscribed:
	case !api.Subscription.Required:
		r.Message = caller.ExplainOutsider()
	case table.HasInactive(api, caller):
		r.IsInactive = true
		r.Message = "the subscription to this API waits for its approval, or was declined; ask the API's developer"
	}
	return r
}

// identityOf returns who calls with r, which has been accepted with the entry e.
func (r *Request) identityOf(e *entry) *Identity { return cmp.Or(r.admitted, &e.identity) }

// setCaller completes a new entry.
func (e *entry) setCaller(c match.Caller) {
	e.caller = c
	e.identity.Scope = c.Scope
	e.identity.KeyType = c.KeyType()
	if c.Application != "" || !e.claims.verifier.manager.Own { // another server's claims name no application of ours
		e.identity.Application = c.Application
	}
	if holder, isApplication := c.Holder(); isApplication && c.Application != "" {
		e.identity.holder = holder
	}
}

// applySubscriber adds, updates or removes a subscriber according to an event.
func (c *change) applySubscriber(e *wire.Event, log *slog.Logger) {
	s := &match.Subscriber{Tenant: e.Tenant, Name: e.Target}
	if err := json.Unmarshal(e.Data, s); err != nil {
		log.Error("a node sent an invalid subscriber; its tokens are refused", "tenant", e.Tenant, "name", e.Target)
		s = &match.Subscriber{Tenant: e.Tenant, Name: e.Target, Suspended: true}
	}
	c.Subscribers = append(c.Subscribers, s)
}

// applySubscription adds, updates or removes a subscription according to an event.
func (c *change) applySubscription(e *wire.Event, log *slog.Logger) {
	s := &match.Subscription{Tenant: e.Tenant, Name: e.Target}
	if err := json.Unmarshal(e.Data, s); err != nil {
		log.Error("a node sent an invalid subscription; it counts as blocked", "tenant", e.Tenant, "name", e.Target)
		s.Access = subscription.Blocked
	}
	c.Subscriptions = append(c.Subscriptions, s)
}

// putSubscriptions passes each subscriber and subscription to put as an event for the cache file. It returns false if put does.
func (k *keyring) putSubscriptions(put func(wire.Event) bool) bool {
	putOne := func(tenant, kind, name string, value any) bool {
		data, ok := wire.EncodeData(value)
		return !ok || put(wire.Event{Tenant: tenant, Kind: kind, Target: name, Data: data})
	}
	for s := range k.table.EachSubscriber {
		if !putOne(s.Tenant, wire.KindSubscriber, s.Name, s) {
			return false
		}
	}
	for s := range k.table.EachSubscription {
		if !putOne(s.Tenant, wire.KindSubscription, s.Name, s) {
			return false
		}
	}
	return true
}
