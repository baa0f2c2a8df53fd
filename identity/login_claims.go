package identity

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// The claims that an identity provider maps belong to a login, and the account only shows those of the latest (ADR 33). The users
// that this file returns are for reading claims, and must not be stored.

// NewLoginClaims returns mapped claims for storage, within the limits of an account's.
func NewLoginClaims(mapped map[string]json.RawMessage) *state.LoginClaims {
	claims, kept := new(state.LoginClaims), withClaims(nil, mapped)
	for _, name := range slices.Sorted(maps.Keys(kept)) {
		var value bytes.Buffer
		if json.Compact(&value, kept[name]) == nil {
			claims.Values = append(claims.Values, &state.LoginClaim{Name: name, Json: value.Bytes()})
		}
	}
	return claims
}

// UserOfLogin returns the user with the claims of one of her logins, which may be nil.
func UserOfLogin(v *state.View, user *state.User, login *state.ProviderLogin) *state.User {
	if login.GetClaims() == nil {
		return user
	}
	values, rules := login.GetClaims().GetValues(), v.IdentityProviderByID(login.GetTenant(), login.GetProvider()).GetClaimMapping()
	isOfLogin := func(a *state.Attribute) bool {
		return slices.ContainsFunc(rules, func(m *state.ClaimMapping) bool { return m.GetLocal() == a.GetName() }) ||
			slices.ContainsFunc(values, func(c *state.LoginClaim) bool { return c.GetName() == a.GetName() })
	}

	// Most logins say the same as the account, and a user with many groups is costly to copy.
	shown := 0
	for _, a := range user.GetAttributes() {
		if isOfLogin(a) {
			shown++
		}
	}
	differs := func(c *state.LoginClaim) bool { return !bytes.Equal(c.GetJson(), AttributeJSON(user, c.GetName())) }
	if shown == len(values) && !slices.ContainsFunc(values, differs) {
		return user
	}

	next := proto.CloneOf(user)
	next.Attributes = slices.DeleteFunc(next.Attributes, isOfLogin)
	for _, c := range values {
		next.Attributes = append(next.Attributes, &state.Attribute{Name: c.GetName(), Json: c.GetJson()})
	}
	return next
}

// UserOfSession is UserOfLogin for the login of a session.
func UserOfSession(v *state.View, user *state.User, s *state.Session) (*state.User, error) {
	if s.GetProviderLogin() == "" {
		return user, nil
	}
	login, err := v.ProviderLogin(s.GetTenant(), s.GetUser(), s.GetProviderLogin())
	return UserOfLogin(v, user, login), err
}

// UserOfToken is UserOfLogin for the login from which a token with this derived_from comes. user may be nil. It reads from disk only
// if the token is from a provider that maps claims.
func UserOfToken(v *state.View, user *state.User, derivedFrom []string) (*state.User, error) {
	mapsClaims := func(p *state.IdentityProvider) bool {
		return len(p.GetClaimMapping()) > 0 && slices.Contains(derivedFrom, state.MarkerKind+":"+state.ProviderMarker(p.GetId()))
	}
	if user == nil || !slices.ContainsFunc(v.IdentityProviders(user.GetTenant()), mapsClaims) {
		return user, nil
	}

	logins, err := v.ProviderLogins(user.GetTenant(), user.GetId())
	byMarker := make(map[string]*state.ProviderLogin, len(logins))
	for _, login := range logins {
		byMarker[state.LoginMarker(login.GetId())] = login
	}
	for _, target := range derivedFrom { // those of a subject token come before an actor's
		if login := byMarker[strings.TrimPrefix(target, state.MarkerKind+":")]; login != nil {
			return UserOfLogin(v, user, login), nil
		}
	}
	return user, err
}
