package tokens

import (
	"encoding/json"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// idTokenType is the typ header of ID tokens.
const idTokenType = "JWT"

// Hint holds the subject, client and session from an id_token_hint.
type Hint struct{ Subject, ClientID, Session string }

// ParseHint verifies an id_token_hint, which may be expired (OpenID Connect Core §3.1.2.1, RP-Initiated
// Logout §2). It returns nil unless the tenant signed the ID token with a key that is still published. A
// hint does not authenticate the sender.
func (s *SigningKeys) ParseHint(v *state.View, tenant, token string) (*Hint, error) {
	c, err := s.ownIDToken(v, tenant, token)
	if c == nil || err != nil {
		return nil, err
	}
	return &Hint{c.Subject, c.Audience[0], c.SessionID}, nil
}

// ownIDToken verifies an ID token of the tenant, even an expired one, and returns its claims and session ID.
// The result is nil for any other token.
func (s *SigningKeys) ownIDToken(v *state.View, tenant, token string) (*TokenInfo, error) {
	set, err := s.keySetOf(v, tenant)
	if err != nil {
		return nil, err
	}
	t, err := verify.Parse(token)
	if err != nil {
		return nil, nil
	}
	key, ok := set.public.Lookup(t.Header.KeyID)
	if !ok || t.Verify(key) != nil {
		return nil, nil
	}

	c := &t.Claims
	issuerTenant, ok := TenantOf(v, c.Issuer)
	if !ok || issuerTenant != tenant {
		return nil, nil
	}
	// Check the token as of its issue time, so expired tokens pass.
	if t.Check(verify.Expect{Type: idTokenType, Issuer: c.Issuer, Now: c.IssuedAt}) != nil || c.Subject == "" || len(c.Audience) != 1 {
		return nil, nil
	}
	if c.ClientID != "" { // an access token may have the typ JWT, too
		return nil, nil
	}

	var fields map[string]json.RawMessage // a struct would also match a user claim named "SID"
	if json.Unmarshal([]byte(c.Raw), &fields) != nil || fields["events"] != nil {
		return nil, nil
	}
	var sid string
	if decodeOptionalString(fields["sid"], &sid) != nil {
		return nil, nil
	}
	return &TokenInfo{Tenant: tenant, Claims: *c, SessionID: sid}, nil
}

// decodeOptionalString stores a JSON string claim in *to. It does nothing if the claim is missing.
func decodeOptionalString(claim json.RawMessage, to *string) error {
	if claim == nil {
		return nil
	}
	return json.Unmarshal(claim, to)
}
