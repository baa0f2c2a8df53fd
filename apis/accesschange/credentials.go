package accesschange

import (
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// The state machine decides which tokens a write ends, and records that as revocations. This file only reads them.

// hasEndedTokens reports whether the writes have revoked the tokens with a marker.
func (x *comparison) hasEndedTokens(marker string) bool {
	return x.after.v.Revocation(x.tenant, "", state.MarkerKind, marker, 0).Seq > x.before.v.Head()
}

// noteTokenHolder remembers one of our clients for confirmEndedTokens, and whether its tokens have ended with a subscription.
func (x *comparison) noteTokenHolder(pair *apiPair, holder string, c caller) {
	if c.app != nil || c.client.KeyManager != 0 || x.tokenHolders[c.client.ID] {
		return
	}
	hasEnded := func(audience string) bool {
		return x.hasEndedTokens(state.SubscriptionMarker(audience, holder, c.isSandbox))
	}
	x.tokenHolders[c.client.ID] = x.hasEndedTokens(state.AnyNeed.MarkerOf(state.SubscriberOf(holder))) ||
		slices.ContainsFunc(pair.before.api.AudiencesInForce(), hasEnded)
}

// confirmEndedTokens adds the clients that stay in use, but whose access tokens end.
func (x *comparison) confirmEndedTokens(written []subject) error {
	ids := slices.Collect(maps.Keys(x.tokenHolders))
	var scopes []string // a client may have one that no API names
	for _, s := range written {
		ids = append(ids, s.client)
		if s.scope != "" && x.before.v.Scope(x.tenant, s.scope) != nil && x.after.v.Head() > x.before.v.Head() {
			scopes = append(scopes, s.scope)
		}
	}
	for _, scope := range scopes {
		naming, err := x.before.v.Rules(x.tenant).ClientsWithScope(scope, math.MaxInt)
		if err != nil {
			return err
		}
		ids = append(ids, naming...)
	}

	for _, id := range state.SortedIDs(ids) {
		c := caller{client: state.ClientRef{Tenant: x.tenant, ID: id}}
		if x.before.findAbsence(c) != "" || x.after.findAbsence(c) != "" {
			continue
		}
		markers := []string{state.AnyNeed.MarkerOf(id), state.AnyNeed.MarkerOf(state.UsersOfClient(id)), state.AdmissionMarker(id)}
		if !x.tokenHolders[id] && !slices.ContainsFunc(markers, x.hasEndedTokens) {
			continue
		}
		if !x.reader.IsAdmin {
			id = ""
		}
		x.confirm(Confirmation{Reason: tokensEnd, Kind: state.BinClient, Name: id})
	}
	return nil
}

// confirmEndedScope adds a scope that includes fewer others than it did, which ends all tokens that have it.
func (x *comparison) confirmEndedScope(name string) {
	old, next := x.before.v.Scope(x.tenant, name), x.after.v.Scope(x.tenant, name)
	if !keepsAll(old.GetIncludes(), next.GetIncludes()) && x.hasEndedTokens(state.ScopeMarker(name)) {
		x.confirm(Confirmation{Reason: tokensEnd, Kind: kindScope, Name: name})
	}
}

// confirmEndedSecret adds a client whose rotation keeps the current secret, and so drops a previous one that still works.
func (x *comparison) confirmEndedSecret(id string) {
	old, next := x.before.v.Client(x.tenant, id).GetSecrets(), x.after.v.Client(x.tenant, id).GetSecrets()
	if len(old) < 2 || len(next) < 2 || next[1].GetId() != old[0].GetId() {
		return
	}
	if end := old[1].GetExpiresAt(); end == 0 || end/1000 > x.before.now {
		x.confirm(Confirmation{Reason: secretEnds, Kind: state.BinClient, Name: id})
	}
}

// confirmEndedWebhookSecret is confirmEndedSecret for a webhook.
func (x *comparison) confirmEndedWebhookSecret(name string) error {
	old, errOld := x.before.v.Webhook(x.tenant, name)
	next, errNext := x.after.v.Webhook(x.tenant, name)
	if old.GetFormerUntil()/1000 > x.before.now && next.GetFormerSecret() == old.GetSecret() {
		x.confirm(Confirmation{Reason: secretEnds, Kind: kindWebhook, Name: name})
	}
	return errors.Join(errOld, errNext)
}

// confirmIssuers adds the trusted issuers that stay in use, but whose clients lose their tokens.
func (x *comparison) confirmIssuers() {
	for _, old := range x.before.v.TrustedIssuers(x.tenant) {
		next := x.after.v.TrustedIssuer(x.tenant, old.RecordName())
		if next == nil || old.GetDisabled() || next.GetDisabled() {
			continue
		}
		confirm := func(reason, about string) {
			x.confirm(Confirmation{Reason: reason, Kind: kindIssuer, Name: old.RecordName(), About: about})
		}

		if x.hasEndedTokens(state.IssuerMarker(old.RecordName())) {
			confirm(issuerTokensEnd, nameClientsOf(old))
		}
		m := x.after.v.KeyManagerOf(x.tenant, old.GetIssuer())
		if mayRefuseJWTs(m) && !mayRefuseJWTs(x.before.v.KeyManagerOf(x.tenant, old.GetIssuer())) {
			confirm(issuerIsManaged, m.GetName())
		}
		if old.GivesRolesByName() && !next.GivesRolesByName() {
			confirm(rolesByNameEnd, "")
		}
	}
}

// mayRefuseJWTs reports whether a key manager, which may be nil, can refuse a JWT that a trusted issuer with its issuer accepts.
func mayRefuseJWTs(m *state.KeyManager) bool { return m.GetIntrospect() || m.GetDisabled() }

// nameClientsOf lists the clients that can get tokens for an issuer's JWTs.
func nameClientsOf(i *state.TrustedIssuer) string {
	ids := append([]string{i.GetClientId()}, i.GetClients()...)
	for _, rule := range i.GetClientMapping() {
		ids = append(ids, rule.GetClientId())
	}
	if ids = slices.DeleteFunc(state.SortedIDs(ids), func(id string) bool { return id == "" }); len(ids) == 0 {
		return "any"
	}
	return listNames(ids)
}
