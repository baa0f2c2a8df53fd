package federation

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
)

// A login holds the mapped claims that its provider gave it. A recheck replaces them, and takes roles away.

// claimsOf returns what the provider's claim_mapping makes of a new login.
func (l *Broker) claimsOf(a *ExternalLogin) *state.LoginClaims {
	inToken := a.claims
	if a.issued != nil {
		inToken = a.issued.claims
	}
	return l.mapClaims(&answer{claims: a.claims, inToken: inToken}, a.Provider, nil)
}

// answer is what a provider says about a user.
type answer struct {
	claims      map[string]json.RawMessage // from all of its documents
	inToken     map[string]json.RawMessage // those of the ID token; nil: it has sent none, as a refresh may (OpenID Connect Core §12.2)
	userinfoErr error                      // why userinfo could not be read
}

// hasRead reports whether the answer has the document in which a claim was before. Only then does its absence mean anything.
func (a *answer) hasRead(inUserinfo bool) bool {
	if inUserinfo {
		return a.userinfoErr == nil
	}
	return a.inToken != nil
}

func (a *answer) isWhole() bool { return a.hasRead(true) && a.hasRead(false) }

// mapClaims returns the claims of a login after an answer. before may be nil.
func (l *Broker) mapClaims(a *answer, p *state.IdentityProvider, before *state.LoginClaims) *state.LoginClaims {
	values := l.mapUser(&ExternalLogin{Provider: p, claims: a.claims}).Claims
	inUserinfo := map[string]bool{}
	for _, m := range p.GetClaimMapping() {
		inUserinfo[m.GetLocal()] = oauth.FindClaim(a.inToken, m.GetRemote()) == nil
	}

	for _, old := range before.GetValues() {
		name := old.GetName()
		if string(values[name]) == "null" && !a.hasRead(old.GetInUserinfo()) {
			values[name] = old.GetJson()
			inUserinfo[name] = old.GetInUserinfo()
		}
	}

	claims := identity.NewLoginClaims(values)
	for _, claim := range claims.GetValues() {
		claim.InUserinfo = inUserinfo[claim.GetName()]
	}
	return claims
}

// followAnswer takes from a login's user the roles that the provider's new tokens no longer give, and returns the login's new
// claims. With nil, they stay as they are. The error is ErrUnknown if she no longer meets bound_claims.
func (l *Logins) followAnswer(
	ctx context.Context, v *state.View, p *state.IdentityProvider, d *discovery, login *state.ProviderLogin, got *tokenResponse,
) (*state.LoginClaims, error) {
	a, err := l.readAnswer(ctx, p, d, login, got)
	if err != nil {
		return nil, err
	}
	if areGroupsWithheld(p, a.claims) {
		return nil, errWithheldGroups
	}
	if err := l.dropLostRoles(ctx, v, p, login, a); err != nil {
		return nil, err
	}
	if err := a.checkConditions(p); err != nil {
		return nil, err
	}

	if login.GetClaims() == nil && !a.isWhole() { // nothing tells where the account has got the rest
		return nil, nil //nolint:nilnil // as it says
	}
	return l.mapClaims(a, p, login.GetClaims()), nil
}

// readAnswer returns the claims after a refresh, as a login would find them. It reads nothing that no rule of p needs.
func (l *Logins) readAnswer(
	ctx context.Context, p *state.IdentityProvider, d *discovery, login *state.ProviderLogin, got *tokenResponse,
) (*answer, error) {
	a := &answer{claims: map[string]json.RawMessage{}}
	a.claims["sub"], _ = json.Marshal(login.GetSubject()) // a string always encodes
	if p.GetRolesClaim() == "" && len(p.GetClaimMapping()) == 0 && len(p.GetBoundClaims()) == 0 {
		return a, nil
	}

	if got.ID != "" && outside.Hashed(got.ID) != login.GetIdTokenHash() {
		t, err := l.verifyToken(ctx, p, d, got.ID, l.cfg.Now().Unix())
		if err != nil {
			return nil, err
		}
		if t.Claims.Subject != login.GetSubject() {
			return nil, errors.New("its ID token names another user")
		}
		a.inToken = t.fields
		a.claims = maps.Clone(t.fields)
	}

	said := &ExternalLogin{Provider: p, claims: a.claims}
	isMissing := func(name string) bool { // the proof of an address may be in userinfo alone
		return oauth.FindClaim(a.claims, name) == nil || !said.mayIdentify(name)
	}
	lacksMapped := slices.ContainsFunc(p.GetClaimMapping(), func(m *state.ClaimMapping) bool { return isMissing(m.GetRemote()) })
	lacksBound := slices.ContainsFunc(p.GetBoundClaims(), func(b *state.BoundClaim) bool { return isMissing(b.GetName()) })
	if lacksMapped || lacksBound || p.GetRolesClaim() != "" && findRoles(p, a.claims) == nil {
		a.userinfoErr = l.mergeUserinfo(ctx, p, d, got.Access, a.claims)
		mergeAccessTokenRoles(p, got.Access, a.claims)
	}
	return a, nil
}

// dropLostRoles takes from a login's user the roles that an answer no longer gives. It fails if userinfo should have named them.
func (l *Logins) dropLostRoles(ctx context.Context, v *state.View, p *state.IdentityProvider, login *state.ProviderLogin, a *answer) error {
	if p.GetRolesClaim() == "" {
		return nil
	}
	user, err := v.User(login.GetTenant(), login.GetUser())
	hasRoles, inUserinfo := identity.FindsRolesInUserinfo(user, p.GetId())
	if !hasRoles {
		return err
	}

	roles := findRoles(p, a.claims)
	switch {
	case a.hasRead(inUserinfo) || roles != nil:
	case inUserinfo:
		return a.userinfoErr
	default:
		return nil
	}
	return l.keepOnlyRoles(ctx, p, login.GetUser(), roles)
}

// keepOnlyRoles takes from a user the roles of p that its roles claim does not give. roles may be nil.
func (l *Broker) keepOnlyRoles(ctx context.Context, p *state.IdentityProvider, userID string, roles json.RawMessage) error {
	for {
		v, err := l.cfg.View(ctx, state.Linearizable)
		if err != nil {
			return err
		}
		user, err := v.User(p.GetTenant(), userID)
		if user != nil {
			err = l.cfg.Users.LimitStoreRoles(ctx, v, user, roles, p)
		}
		if !errors.Is(err, command.Stale) {
			return err
		}
	}
}
