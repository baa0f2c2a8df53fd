package tokens

import (
	"context"
	"encoding/json"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// IDJAGClaims holds the claims of an Identity Assertion JWT Authorization Grant
// (draft-ietf-oauth-identity-assertion-authz-grant §3.1). Empty optional fields are omitted.
type IDJAGClaims struct {
	Tenant, Subject   string
	Audience          string // issuer identifier of the other server
	ClientID          string // the client's ID at the other server
	ID                string // jti
	IssuedAt, Expires int64  // seconds
	Resources         []string
	Scope             string
	Email             []byte // a verified address, as JSON
	JKT               string // thumbprint of the DPoP key that the ID-JAG is bound to
	Alg               string
	Login
}

// AppendIDJAG appends a signed ID-JAG to dst. It returns invalid_request if the ID-JAG is too long to be verified.
func (m *Minter) AppendIDJAG(ctx context.Context, dst []byte, v *state.View, c *IDJAGClaims) ([]byte, error) {
	set, err := m.keys.keySetOf(v, c.Tenant)
	if err != nil {
		return dst, err
	}

	b, err := json.Marshal(map[string]any{
		"iss": set.issuerFor(v, c.Tenant), "sub": c.Subject, "aud": c.Audience, "client_id": c.ClientID,
		"jti": c.ID, "iat": c.IssuedAt, "exp": c.Expires,
	})
	if err != nil {
		return dst, err
	}
	b = b[:len(b)-1] // more claims follow
	if len(c.Resources) > 0 {
		b = AppendResources(append(b, `,"resource":`...), c.Resources)
	}
	if c.Scope != "" {
		b = appendString(append(b, `,"scope":`...), c.Scope)
	}
	if c.Email != nil {
		b = append(append(append(b, `,"email":`...), c.Email...), `,"email_verified":true`...)
	}
	b = append(c.appendFields(appendConfirmation(b, c.JKT, "")), '}')

	start := len(dst)
	dst, err = m.appendSigned(ctx, dst, set, c.Tenant, c.Alg, oauth.TypIDJAG, b)
	if err != nil {
		return dst, err
	}
	if len(dst)-start > verify.MaxSize {
		return dst[:start], oauth.InvalidRequest.Withf("the ID-JAG would be longer than %d bytes; ask for fewer resources, scopes or authorization_details", verify.MaxSize)
	}
	return dst, nil
}

// AppendResources appends one resource as a JSON string, or several as an array (RFC 8707 §2).
func AppendResources(dst []byte, resources []string) []byte { return appendAudience(dst, resources) }

// IDJAGOrigin describes the login from which an ID-JAG for another tenant of this cluster was made. It is
// encrypted into the jti, so that the receiving tenant can check revocations without seeing the values.
type IDJAGOrigin struct {
	Head   uint64 `json:"h"` // tells which revocations came after the ID-JAG
	User   string `json:"u"`
	Client string `json:"c"`
	Grant  string `json:"g"`
	// DerivedFrom is the rest of the login's origin; see verify.Claims.DerivedFrom.
	DerivedFrom []string `json:"d,omitempty"`
}

// Claims returns the values by which tenant can revoke the ID-JAG c, which has this origin.
func (o *IDJAGOrigin) Claims(v *state.View, tenant string, c *verify.Claims) *verify.Claims {
	client := v.Client(tenant, o.Client)
	return &verify.Claims{
		Subject: o.User, ClientID: o.Client, Application: client.GetApplication(), Grant: o.Grant, DerivedFrom: o.DerivedFrom,
		JTI: c.JTI, KeyID: c.KeyID, Head: o.Head, IssuedAt: c.IssuedAt,
	}
}

func idJAGLabel(tenant string) string { return "ID-JAG\x00" + tenant }

// SealIDJAGOrigin returns a unique jti that holds origin. tenant issues the ID-JAG.
func SealIDJAGOrigin(sealer *Sealer, v *state.View, tenant string, origin IDJAGOrigin) (string, error) {
	plain, err := json.Marshal(origin)
	if err != nil {
		return "", err
	}
	return sealer.Seal(v, idJAGLabel(tenant), plain)
}

// OpenIDJAGOrigin returns the origin of the verified ID-JAG c, which tenant issued. It returns nil if the
// tenant, or the ID-JAG's signing key or any part of its origin, has been disabled or revoked since. It also
// returns nil if the jti is not from SealIDJAGOrigin. v must be linearizable.
func OpenIDJAGOrigin(sealer *Sealer, v *state.View, tenant string, c *verify.Claims) (*IDJAGOrigin, error) {
	plain, err := sealer.Open(v, idJAGLabel(tenant), c.JTI)
	var origin IDJAGOrigin
	if err != nil || json.Unmarshal(plain, &origin) != nil {
		return nil, err
	}

	t := v.Tenant(tenant)
	client := v.Client(tenant, origin.Client)
	if t == nil || t.GetDisabled() || client == nil || client.GetDisabled() {
		return nil, nil
	}
	if IsRevoked(v, tenant, origin.Claims(v, tenant, c)) {
		return nil, nil
	}
	return &origin, nil
}
