package oauthapi

import (
	"encoding/json"
	"slices"
	"strings"
	"uuid"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/claims"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/tokens"
)

// userinfo handles GET and POST /oauth2/userinfo (OpenID Connect Core §5.3). It uses a linearizable read, so
// it never returns a user who was disabled before the request began.
type userinfo struct {
	clients  *clients.Authenticator
	keys     *tokens.SigningKeys
	tokens   *tokens.Introspector
	subjects *tokens.Subjects
	minter   *tokens.Minter
	proofs   *tokens.DPoPVerifier
}

func (h *userinfo) serve(c *fasthttp.RequestCtx, v *state.View) error {
	c.Response.Header.Set(interactionIDHeader, interactionID(c))
	auth, err := accessToken(c)
	if err != nil {
		return err
	}

	notes := refusals.NotesOf(httpapi.Context(c))
	s, err := h.tokens.SubjectOfBearer(v, auth.Token, notes)
	if err != nil {
		return err
	}
	if s == nil {
		return errToken
	}
	if s.Tenant != httpapi.TenantID(c) {
		return errToken.Because("the token belongs to another tenant")
	}

	notes.Client = s.ClientID
	c.SetUserValue(tokenClientKey{}, s.ClientID)
	if err := h.verifyBinding(c, v, s, auth); err != nil {
		return err
	}
	if !slices.Contains(strings.Fields(s.Scope), scopeOpenID) {
		return oauth.InsufficientScope.With("userinfo needs a user's token with the scope openid").
			WithChallenge(httpapi.BearerChallenge + `, error="insufficient_scope", scope="openid"`)
	}

	client := v.Client(s.Tenant, s.ClientID)
	if client == nil {
		return errToken.Because("the token's client was deleted")
	}
	user, err := h.findUser(v, client, s)
	if err != nil {
		return err
	}

	tenant := v.Tenant(s.Tenant)
	token := claims.Token{View: v, Tenant: tenant, Client: client, Scope: s.Scope, Subject: s.Subject, Principal: s.Principal, User: user}
	if err := token.LoadConsent(); err != nil {
		return err
	}
	return h.writeResponse(c, v, client, s, token.Userinfo(s.Userinfo))
}

const scopeOpenID = "openid"

// interactionIDHeader lets a FAPI client match a response to its request (FAPI 1.0 Baseline §6.2.1).
const interactionIDHeader = "X-Fapi-Interaction-Id"

// interactionID returns the request's interaction ID if it is a UUID, and otherwise a new UUID.
func interactionID(c *fasthttp.RequestCtx) string {
	sent := string(c.Request.Header.Peek(interactionIDHeader))
	if _, err := uuid.Parse(sent); err == nil && len(sent) == 36 {
		return sent
	}
	return uuid.NewV4().String()
}

// errToken is the error for every invalid token. It does not reveal the reason, or whether the user
// is deleted or disabled.
var errToken = oauth.InvalidToken.With("the access token is unknown, expired, revoked or not valid here; get a new one")

// accessToken returns the scheme and token from the Authorization header or from a POST form, and rejects
// requests with both (RFC 6750 §2). A token in the form is a bearer token. The query is ignored.
func accessToken(c *fasthttp.RequestCtx) (httpapi.Authorization, error) {
	inForm := ""
	if c.IsPost() && len(c.PostBody()) > 0 {
		form, err := httpapi.ParseForm(c)
		if err != nil {
			return httpapi.Authorization{}, err
		}
		inForm = form.Get("access_token")
	}
	switch header := c.Request.Header.Peek(fasthttp.HeaderAuthorization); {
	case inForm != "" && len(header) != 0:
		return httpapi.Authorization{}, oauth.InvalidRequest.With("the access token is in both the header and the body; send it once").
			WithChallenge(httpapi.BearerChallenge + `, error="invalid_request"`)
	case inForm != "":
		return httpapi.Authorization{Scheme: "Bearer", Token: inForm}, nil
	}
	return httpapi.AccessToken(c)
}

// verifyBinding checks the DPoP proof or client certificate that a sender-constrained access token requires.
func (h *userinfo) verifyBinding(c *fasthttp.RequestCtx, v *state.View, s *tokens.Subject, auth httpapi.Authorization) error {
	issuer, err := h.keys.Issuer(v, s.Tenant)
	if err != nil {
		return err
	}
	cert, _ := httpapi.ClientCertificate(c)
	nonce, err := h.proofs.CheckPossession(httpapi.Context(c), v, s, &tokens.Presented{
		Scheme: auth.Scheme, Token: auth.Token, Proof: httpapi.DPoP(c), X5T: clients.CertThumbprint(cert),
		Method: string(c.Method()), URL: oauth.EndpointURL(issuer, UserinfoPath),
		FormerURL: v.Tenant(s.Tenant).GetSettings().GetFormerUserinfoEndpoint(),
	})
	httpapi.SetDPoPNonce(c, nonce)
	return err
}

// findUser returns the token's user, who must be enabled. It rejects the token if its sub differs from the
// sub that this client would get for the user now.
func (h *userinfo) findUser(v *state.View, client *state.Client, s *tokens.Subject) (*state.User, error) {
	user, err := h.tokens.UserOf(v, s)
	if err != nil {
		return nil, err
	}
	if user == nil { // the user was deleted, or the token has no user
		return nil, errToken.Because("the token has no user, or the user was deleted")
	}
	subject, err := h.subjects.ForClient(v, client, user.GetId())
	if err != nil {
		return nil, err
	}
	if user.GetDisabled() || subject.Subject != s.Subject {
		return nil, errToken.Because("the token's user is disabled, or has another subject by now")
	}
	return identity.UserOfToken(v, user, s.Claims.DerivedFrom)
}

// writeResponse sends the user's claims as JSON, or as a signed and/or encrypted JWT if the client registered
// for that (OpenID Connect Core §5.3.2).
func (h *userinfo) writeResponse(
	c *fasthttp.RequestCtx, v *state.View, client *state.Client, s *tokens.Subject, members []tokens.Claim,
) error {
	fields := make(map[string]json.RawMessage, len(members)+3)
	for _, claim := range members {
		fields[claim.Name] = claim.JSON
	}

	texts := map[string]string{"sub": s.Subject}
	signed, encryption := client.GetUserinfoAlg() != "", client.GetUserinfoEncryptedAlg()
	var keys []byte
	if encryption != "" {
		var err error
		if keys, err = h.clients.EncryptionKeys(httpapi.Context(c), client, encryption); err != nil {
			return err
		}
	}

	if signed {
		issuer, err := h.keys.Issuer(v, s.Tenant)
		if err != nil {
			return err
		}
		texts["iss"] = issuer
		texts["aud"] = client.GetId()
	}
	for name, text := range texts {
		encoded, err := json.Marshal(text)
		if err != nil {
			return err
		}
		fields[name] = encoded
	}

	body, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	contentType, cty := "application/json", ""
	if signed {
		if body, err = h.minter.AppendSignedFor(httpapi.Context(c), nil, v, client, state.ForUserinfo, "JWT", body); err != nil {
			return err
		}
		contentType, cty = "application/jwt", "JWT"
	}
	if encryption != "" {
		if body, err = tokens.EncryptJWE(nil, keys, encryption, client.GetUserinfoEncryptedEnc(), cty, body); err != nil {
			return err
		}
		contentType = "application/jwt"
	}

	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType(contentType)
	c.SetBody(body)
	return nil
}
