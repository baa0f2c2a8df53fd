package oauthapi

import (
	"encoding/json"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tokens"
)

// signedType is the typ header and media subtype of a signed introspection response (RFC 9701 §5).
const signedType = "token-introspection+jwt"

// signedIntrospection writes introspection responses as signed JWTs (RFC 9701).
type signedIntrospection struct {
	keys   *tokens.SigningKeys
	minter *tokens.Minter
	now    func() time.Time
}

// wantsSigned reports whether Accept lists the signed introspection type with at least the weight of JSON.
// Wildcards select JSON.
func wantsSigned(c *fasthttp.RequestCtx) bool {
	signed := httpapi.AcceptWeight(c, "application/"+signedType)
	return signed > 0 && signed >= httpapi.AcceptWeight(c, "application/json")
}

// writeResponse sends the introspection result as a JWT signed for the calling client, also for an inactive
// token. All token data is nested in token_introspection, so the JWT cannot be used as an access token (RFC
// 9701 §8.1).
func (s *signedIntrospection) writeResponse(c *fasthttp.RequestCtx, v *state.View, client *state.Client, a *tokens.Introspection) error {
	issuer, err := s.keys.Issuer(v, client.GetTenant())
	if err != nil {
		return err
	}
	payload, err := json.Marshal(struct {
		Issuer   string          `json:"iss"`
		Audience string          `json:"aud"`
		IssuedAt int64           `json:"iat"`
		Token    json.RawMessage `json:"token_introspection"`
	}{issuer, client.GetId(), max(s.now().Unix(), v.Clock()/1000), a.AppendJSON(nil)})
	if err != nil {
		return err
	}
	out, err := s.minter.AppendSignedFor(httpapi.Context(c), nil, v, client, state.ForIntrospection, signedType, payload)
	if err != nil {
		return err
	}
	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType("application/" + signedType)
	c.SetBody(out)
	return nil
}
