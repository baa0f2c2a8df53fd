package tokens

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"golang.org/x/text/secure/precis"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
)

// This file reads the JWTs of the server that had a tenant's issuer before (ADR 33). They open APIs, and can
// be revoked. They do not open Keyraft's own APIs, and give no new tokens.

// formerToken is what an ownToken has in addition if a former server has signed it.
type formerToken struct {
	until   int64  // Unix seconds: when its key stops counting
	payload string // as the former server wrote it
	refusal string // why it is not active, apart from revocations

	// Whether it was issued after the last revocation of all the tenant's tokens, and after that of an earlier client with its ID.
	isAfterTenantsEnd, isAfterClientsEnd bool
}

// formerClockLead is how many seconds a former server's clock may be ahead, without a token slipping through a revocation.
const formerClockLead = 60

// recognizeAny is recognizeToken that also knows the JWTs of a former server.
func (i *Introspector) recognizeAny(v *state.View, token string) (h *ownToken, isOwn bool, err error) {
	if h, isOwn, err = i.recognizeToken(v, token); isOwn || err != nil {
		return h, isOwn, err
	}
	return i.findFormer(v, token, nowUnix(i.cfg.Now, v))
}

// findFormer is recognizeToken for a former server's JWT. The result is not cached, since it depends on the users.
func (i *Introspector) findFormer(v *state.View, token string, now int64) (h *ownToken, isOwn bool, err error) {
	t, err := verify.Parse(token)
	if err != nil {
		return nil, false, nil
	}
	id, ok := TenantOf(v, t.Claims.Issuer)
	tenant := v.Tenant(id)
	if !ok || tenant.GetSwitchOver() == nil {
		return nil, false, nil
	}

	set, err := i.cfg.Signing.keySetOf(v, id)
	if err != nil || !set.former.HaveSigned(t, now) {
		return nil, false, err
	}
	if t.Check(verify.Expect{Now: now}) != nil || now >= t.Claims.Expires || !readFormerClaims(&t.Claims) {
		return nil, true, nil
	}

	c := &t.Claims
	// Only these claims are taken over, because the former server may use the names of our private ones.
	h = &ownToken{tenant: id, former: &formerToken{until: set.former.Until, payload: c.Raw}, claims: verify.Claims{
		Issuer: c.Issuer, Subject: c.Subject, ClientID: c.ClientID, JTI: c.JTI, Audience: c.Audience, Scope: withoutOwnScopes(c.Scope),
		IssuedAt: c.IssuedAt, Expires: c.Expires, Bound: c.Bound, JKT: c.JKT, X5T: c.X5T,
		Own: true, Epoch: v.Epoch(), Head: tenant.GetSwitchOver().GetHead(),
	}}

	if err := h.placeFormer(v, c); err != nil {
		return nil, true, err
	}
	if after := tenant.GetSwitchOver().GetTokensAfter(); after != 0 && c.IssuedAt <= after {
		h.former.refusal = "the token is from before the end of an earlier switch-over, whose revocations may be forgotten"
	}
	if err := h.passEarlierEnds(v, tenant); err != nil {
		return nil, true, err
	}
	return h, true, nil
}

// passEarlierEnds places the token behind a revocation of all the tenant's tokens, a restore, and the deletion of an earlier client
// with its ID, if its iat is later. Gateways then overlook all revocations up to those, so explainFormer checks them.
func (h *ownToken) passEarlierEnds(v *state.View, tenant *state.Tenant) error {
	pass := func(seq uint64, endedAt int64) bool {
		if seq == 0 || endedAt == 0 {
			return false
		}
		if seq > tenant.GetSwitchOver().GetHead() { // the token may have been accepted before, and a receipt has promised its end
			endedAt += formerClockLead
		}
		if h.claims.IssuedAt <= endedAt {
			return false
		}
		h.claims.Head = max(h.claims.Head, seq)
		return true
	}

	all := v.Revocation(h.tenant, "", verify.KindKeyManager, ResidentKeyManager, 0)
	h.former.isAfterTenantsEnd = pass(all.Seq, max(tenant.GetSessionsAfter(), v.Cluster().GetRestoredAt())/1000)
	seq, returnedAt, err := v.ClientReturnedAt(h.tenant, h.claims.ClientID)
	h.former.isAfterClientsEnd = pass(seq, returnedAt)
	return err
}

// readFormerClaims finds the client and the scopes in c, and reports whether it is an access token that can be honored.
func readFormerClaims(c *verify.Claims) bool {
	kind, stated, hasID := c.Kind(), c.StatedKind(), c.JTI != ""
	c.DerivedFrom = nil
	reading := verify.ClaimMapping{Reading: verify.Reading{
		ClientClaims: []string{"azp", "cid", "appid", "client_id"}, ScopeClaims: []string{"scope", "scp"},
	}}
	if _, err := reading.Apply(c); err != nil {
		return false
	}
	if c.ClientID == "" && len(c.Audience) == 1 && !strings.Contains(c.Audience[0], ":") { // where Spring names the client
		c.ClientID = c.Audience[0]
	}

	otherKind := kind != verify.Unknown && kind != verify.AccessToken
	if otherKind && (stated == kind || !c.GrantsAccess()) {
		return false
	}
	if kind == verify.Unknown && !hasID && !c.GrantsAccess() { // an ID token need not have any mark of its kind
		return false
	}
	return !c.Bound || c.JKT+c.X5T != ""
}

func withoutOwnScopes(scope string) string {
	return strings.Join(slices.DeleteFunc(strings.Fields(scope), func(s string) bool { return strings.HasPrefix(s, oauth.OwnScopes) }), " ")
}

// placeFormer ties the token to its client and its user here, and gives it the targets that their own tokens have.
// original holds the claims as the former server wrote them.
func (h *ownToken) placeFormer(v *state.View, original *verify.Claims) error {
	c := &h.claims
	client := v.Client(h.tenant, c.ClientID)
	c.Application = client.GetApplication()
	c.AddName(verify.KindToken, outside.Hashed(c.JTI)) // for the notices of its server
	addMarker := func(marker string) { c.AddTarget(state.MarkerKind, marker) }

	if !match.NamesRecipient(c.Audience, c.ClientID) {
		c.Audience = append(slices.Clip(c.Audience), c.Issuer)
	}
	h.dropRefusedAudiences(v, client)

	var told struct {
		Kind     string `json:"aut"` // WSO2 names the application's owner in sub
		Username string `json:"username"`
	}
	_ = json.Unmarshal([]byte(original.Raw), &told) // a claim of another form names nobody
	subject := c.Subject
	if subject == "" || subject == c.ClientID || told.Kind == "APPLICATION" { // the client's own token
		c.Subject = c.ClientID
		c.Grant = c.JTI
		c.AddName(verify.KindSubject, subject)
		addMarker(state.AnyNeed.MarkerOf(c.ClientID))
		return nil
	}

	c.Grant = "former." + c.JTI
	user, isProviders, err := h.findAtProviders(v, client, subject)
	if !isProviders && err == nil {
		user, err = h.findFormerUser(v, subject, told.Username)
	}
	if err != nil {
		return err
	}

	for scope := range strings.FieldsSeq(c.Scope) {
		addMarker(state.ScopeMarker(scope))
	}
	if !v.ClientAdmits(client, user) {
		h.former.refusal = "the token's user has none of its client's only_roles"
	}
	addMarker(state.AdmissionMarker(c.ClientID))
	if user == nil {
		if !isProviders {
			addMarker(state.FormerNameMarker(""))
		}
		return nil
	}

	if source := v.IdentitySourceOf(user); user.GetDisabled() || v.HasEnded(h.tenant, &state.Origin{Store: source}, v.Head()) {
		h.former.refusal = "the token's user is disabled"
	} else if source != "" {
		addMarker(state.ProviderMarker(source))
	}

	c.Scope = limitToRoles(v, user, c.Scope)
	c.AddName(verify.KindSubject, user.GetId()) // sub stays as APIs know it
	addMarker(state.ConsentMarker(user.GetId(), c.ClientID))
	addMarker(state.AnyNeed.MarkerOf(user.GetId()))
	return nil
}

// limitToRoles removes the scopes for which the user lacks a role, as she may have lost that before the switch-over.
func limitToRoles(v *state.View, user *state.User, scope string) string {
	lacksRole := func(name string) bool { return !v.HasRoleForScope(user.GetTenant(), user, name) }
	given := v.WithIncluded(user.GetTenant(), slices.DeleteFunc(strings.Fields(scope), lacksRole))
	return strings.Join(slices.DeleteFunc(strings.Fields(scope), func(name string) bool { return !slices.Contains(given, name) }), " ")
}

// findAtProviders reports whether the token's client moves in by login assertions. Its subject is then one of that provider's, and no
// name here. The token ends with that subject's logins, also while she has no account, and user is nil.
func (h *ownToken) findAtProviders(v *state.View, client *state.Client, subject string) (user *state.User, isProviders bool, err error) {
	isOthers := func(p *state.IdentityProvider) bool { return !p.TakesAssertionsOf(client) }
	providers := slices.DeleteFunc(v.IdentityProviders(h.tenant), isOthers)
	for _, p := range providers {
		link := state.LinkedAccountID(p.GetId(), subject)
		markers := []string{state.UnlinkingMarker(link), state.LogoutMarker(p.GetId(), state.NameSubject, subject)}
		for _, marker := range append(markers, state.ProviderMarker(p.GetId())) {
			h.claims.AddTarget(state.MarkerKind, marker)
		}

		endedAt, errEnded := v.LoginsEndedAt(h.tenant, markers)
		linked, errLinked := v.UserByPasskey(h.tenant, link)
		signedIn, errSignedIn := v.UsersAtProvider(h.tenant, p.GetId(), state.NameSubject, subject)
		if err := errors.Join(errEnded, errLinked, errSignedIn); err != nil {
			return nil, true, err
		}
		if p.GetDisabled() || endedAt != 0 && h.claims.IssuedAt <= endedAt {
			h.former.refusal = "the logins of the token's user at her identity provider have ended"
		}
		if user == nil {
			if user, err = v.UserBySubject(h.tenant, cmp.Or(linked, cmp.Or(signedIn...), subject)); err != nil {
				return nil, true, err
			}
		}
	}
	return user, len(providers) > 0, nil
}

// findFormerUser returns the user with the ID subject, or else with one of the two names, or nil. WSO2 may put the user
// store before a name, and the tenant behind it. The token gets a marker of each name that was tried.
func (h *ownToken) findFormerUser(v *state.View, subject, username string) (*state.User, error) {
	user, err := v.UserBySubject(h.tenant, subject)
	for _, name := range []string{subject, username} {
		bare := strings.TrimSuffix(strings.TrimPrefix(name, "PRIMARY/"), "@"+oauth.WSO2Domain(h.tenant))
		for _, form := range slices.Compact([]string{name, bare}) {
			if user != nil || err != nil {
				return user, err
			}
			if key, foldErr := precis.UsernameCaseMapped.String(form); foldErr == nil && key != "" {
				h.claims.AddTarget(state.MarkerKind, state.FormerNameMarker(key))
				user, err = v.UserByName(h.tenant, key)
			}
		}
	}
	return user, err
}

// dropRefusedAudiences removes the audiences that the token endpoint would refuse the client, which may be nil.
func (h *ownToken) dropRefusedAudiences(v *state.View, client *state.Client) {
	tenant := v.Tenant(h.tenant)
	holder := policy.ForClient(v, tenant, client)
	for i, audience := range h.claims.Audience {
		if _, err := holder.CheckAudience(audience); err != nil {
			h.claims.Audience[i] = h.claims.ClientID // an empty list would fit every API that has no audience
		}
	}
}

// explainFormer says why a former server's token is not active, beyond the reasons that any token can have.
func explainFormer(v *state.View, h *ownToken) string {
	// A revocation from before the switch-over counts too, as the token may be older still. Not so the markers, because
	// a mere definition of a scope revokes one.
	isRevoked := false
	verify.ForEachTarget(&h.claims, func(kind, target string) bool {
		var head uint64
		switch {
		case kind == state.MarkerKind:
			head = v.Tenant(h.tenant).GetSwitchOver().GetHead()
		case kind == verify.KindKeyManager && h.former.isAfterTenantsEnd, kind == verify.KindClient && h.former.isAfterClientsEnd:
			head = v.Revocation(h.tenant, "", kind, target, 0).Seq
		}
		_, isRevoked = v.IsRevoked(h.tenant, "", kind, target, head, h.claims.IssuedAt)
		return !isRevoked
	})
	if h.former.refusal == "" && isRevoked {
		return "the token was revoked"
	}
	return h.former.refusal
}

// FormerToken judges a token that the former server of a tenant has signed. Both results are empty for any other
// token. Otherwise either the subject is set, or the reason why the token is not active.
func (i *Introspector) FormerToken(v *state.View, token string) (s *Subject, refusal string, err error) {
	h, isOwn, err := i.findFormer(v, token, nowUnix(i.cfg.Now, v))
	if err != nil || !isOwn {
		return nil, "", err
	}
	if refusal = explainInactive(v, h, true); refusal != "" {
		return nil, refusal, nil
	}
	return h.toSubject(), "", nil
}

// RewriteFormer returns the claims that an active token of a former server would have as one of ours, and its tenant. Those that mean
// nothing to Keyraft stay as they are. For any other token, it returns nil. caller must be a gateway.
func (i *Introspector) RewriteFormer(
	v *state.View, caller *Caller, token string,
) (claims map[string]json.RawMessage, tenant string, _ error) {
	h, _, err := i.findFormer(v, token, nowUnix(i.cfg.Now, v))
	if err != nil || h == nil || !caller.canSee(h) || !i.isActive(v, h) {
		return nil, "", err
	}
	ours, errOurs := i.describeFor(v, caller, h)
	subscriber, errSubscriber := v.Subscriber(state.ClientRef{Tenant: h.tenant, ID: h.claims.ClientID})
	if err := errors.Join(errOurs, errSubscriber, json.Unmarshal([]byte(h.former.payload), &claims)); err != nil {
		return nil, "", err
	}

	for _, name := range []string{"scope", "scp", "cnf", "gid", "root", "root_client", "app", "derived_from", "key_type"} {
		delete(claims, name)
	}
	ours.Username, ours.WSO2 = "", false
	if err := json.Unmarshal(ours.AppendJSON(nil), &claims); err != nil {
		return nil, "", err
	}
	delete(claims, "active")
	delete(claims, "token_type")
	if subscriber.GetSandbox() {
		claims["key_type"] = json.RawMessage(`"SANDBOX"`)
	}
	return claims, h.tenant, nil
}
