package oauthapi

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// idJAGMetadata announces both halves of the Identity Assertion JWT Authorization Grant
// (draft-ietf-oauth-identity-assertion-authz-grant §7). It must not reveal whom a tenant trusts, so it depends
// only on the tenant's settings.
type idJAGMetadata struct {
	ChainingTypes []oauth.TokenType `json:"identity_chaining_requested_token_types_supported,omitempty"`
	GrantProfiles []string          `json:"authorization_grant_profiles_supported,omitempty"`
}

func newIDJAGMetadata(t *state.Tenant, allowed []oauth.GrantType) (m idJAGMetadata) {
	if !t.GetSettings().GetIdJag() {
		return m
	}
	if slices.Contains(allowed, oauth.GrantTokenExchange) {
		m.ChainingTypes = []oauth.TokenType{oauth.TypeIDJAG}
	}
	if slices.Contains(allowed, oauth.GrantJWTBearer) {
		m.GrantProfiles = []string{oauth.ProfileIDJAG}
	}
	return m
}
