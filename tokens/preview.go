package tokens

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// PreviewAccessToken returns the JSON payload that AppendJWT would sign, and its introspection without the username.
func (m *Minter) PreviewAccessToken(v *state.View, issuer string, c *Claims) ([]byte, Introspection) {
	c.IssuedID = new(string)
	payload := m.appendPayload(nil, issuer, v, c)
	token := ownToken{tenant: c.Tenant, login: loginOf(string(payload)), claims: verify.Claims{
		Issuer: issuer, Subject: c.Subject, ClientID: c.ClientID, JTI: *c.IssuedID, Grant: cmp.Or(c.Grant, *c.IssuedID),
		Audience: c.Audience, Scope: c.Scope, IssuedAt: c.IssuedAt, Expires: c.Expires,
	}}
	return payload, token.describe(v)
}
