package integration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/tokens"
)

// userEnv is a node with the user u1, and the client web with its secret.
type userEnv struct {
	*node
	t      *testing.T
	secret string
	serial int
}

func webRegistration(customize func(*clients.Registration)) clients.Registration {
	r := clients.Registration{
		ClientID: "web", GrantTypes: []string{"authorization_code", "refresh_token", "client_credentials"}, ResponseTypes: []string{"code"},
		RedirectURIs: []string{"https://web.example/cb"}, Scope: "openid profile email staff read", IDTokenAlg: "ES256", SkipConsent: true,
	}
	if customize != nil {
		customize(&r)
	}
	return r
}

func newUserEnv(t *testing.T, customize func(*clients.Registration)) *userEnv {
	t.Helper()
	p := &userEnv{node: start(t), t: t}
	p.must(t, &command.PutUser{User: &state.User{
		Tenant: "default", Id: "u1", Username: "alice", Key: "alice", Name: "Alice", Email: "a@x.example",
		EmailVerified: true, PhoneNumber: "+49 1",
		Attributes: []*state.Attribute{{Name: "department", Json: []byte(`"sales"`)}},
	}})
	p.must(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "staff", Claims: []string{"department"}}})
	p.secret = p.createClient(t, webRegistration(customize))
	return p
}

// subject returns u1's subject and sector for the client.
func (p *userEnv) subject() (string, string) {
	p.t.Helper()
	subjects, err := tokens.NewSubjects(tokens.NewClusterKeys(p.ring))
	require.NoError(p.t, err)
	client := p.view().Client("default", "web")
	sub, err := subjects.ForClient(p.view(), client, "u1")
	require.NoError(p.t, err)
	return sub.Subject, sub.Sector
}

// redeem creates and redeems a code for u1 with the given scope and claims parameter.
func (p *userEnv) redeem(scope, claims string) *response {
	p.t.Helper()
	return p.do(p.t, "POST", oauthapi.TokenPath, codeForm+p.newCode(scope, claims, ""), "Authorization", basicAuth("web", p.secret))
}

// The PKCE example of RFC 7636, appendix B.
const codeVerifier, codeChallenge = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk", "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"

const codeForm = "grant_type=authorization_code&redirect_uri=https%3A%2F%2Fweb.example%2Fcb&code_verifier=" + codeVerifier + "&code="

// newCode returns a code authorized by u1. A non-empty jkt binds it to that DPoP key.
func (p *userEnv) newCode(scope, claims, jkt string) string {
	p.t.Helper()
	p.serial++
	client := p.view().Client("default", "web")
	sub, sector := p.subject()
	boxes := tokens.NewSealer(tokens.NewClusterKeys(p.ring), tokens.KeyCode)
	code, err := grants.SealCode(boxes, p.view(), &state.AuthorizationCode{
		Id: fmt.Sprint("code", p.serial), ExpiresAt: p.now().Unix() + 60, ClientCreatedAt: client.GetCreatedAt(), Epoch: p.view().Epoch(),
		RedirectUri: "https://web.example/cb", Challenge: codeChallenge, Authorization: &state.Authorization{
			Tenant: "default", ClientId: "web", User: "u1", Subject: sub, Sector: sector, AuthTime: p.now().Unix(), Amr: []string{"pwd"},
			Acr: "2", Scope: scope, Nonce: "n1", Claims: []byte(claims), Grant: tokens.NewGrantID(), Jkt: jkt,
		},
	})
	require.NoError(p.t, err)
	return url.QueryEscape(code)
}

// mustGetAccessToken calls redeem and returns the access token.
func (p *userEnv) mustGetAccessToken(scope, claims string) string {
	p.t.Helper()
	resp := p.redeem(scope, claims)
	token, _ := resp.json["access_token"].(string)
	require.Equal(p.t, 200, resp.status, "token: %s", resp.text)
	require.NotEmpty(p.t, token, "token")
	return token
}

func (p *userEnv) userinfo(token string) *response {
	p.t.Helper()
	return p.do(p.t, "GET", oauthapi.UserinfoPath, "", "Authorization", "Bearer "+token)
}

// mustVerify verifies a JWS with the node's keys and returns its payload and typ.
func (p *userEnv) mustVerify(text, alg string) (map[string]any, string) {
	p.t.Helper()
	jws, err := jose.ParseSignedCompact(text, []jose.SignatureAlgorithm{jose.SignatureAlgorithm(alg)})
	require.NoError(p.t, err, text)
	var set jose.JSONWebKeySet
	require.NoError(p.t, json.Unmarshal([]byte(p.do(p.t, "GET", oauthapi.JWKSPath, "").text), &set))
	payload, err := jws.Verify(set.Key(jws.Signatures[0].Header.KeyID)[0])
	require.NoError(p.t, err)
	var claims map[string]any
	require.NoError(p.t, json.Unmarshal(payload, &claims))
	typ, _ := jws.Signatures[0].Header.ExtraHeaders[jose.HeaderType].(string)
	return claims, typ
}

// mustDecrypt decrypts a JWE with key and returns its plaintext and cty.
func mustDecrypt(t *testing.T, text string, key any) (string, any) {
	t.Helper()
	object, err := jose.ParseEncryptedCompact(text, []jose.KeyAlgorithm{jose.ECDH_ES_A128KW},
		[]jose.ContentEncryption{jose.A256GCM, jose.A128CBC_HS256})
	require.NoError(t, err, text)
	plain, err := object.Decrypt(key)
	require.NoError(t, err)
	return string(plain), object.Header.ExtraHeaders["cty"]
}

func claimNames(claims map[string]any) string {
	var out []string
	for name := range claims {
		out = append(out, name)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// TestUserinfoReturnsTheClaimsOfEachScope checks the claims returned for each scope, with GET and POST and both
// token formats.
func TestUserinfoReturnsTheClaimsOfEachScope(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"jwt", "opaque"} {
		p := newUserEnv(t, func(r *clients.Registration) { r.AccessTokenFormat = format })
		token := p.mustGetAccessToken("openid email staff read", "")
		for name, resp := range map[string]*response{
			"GET":          p.userinfo(token),
			"POST":         p.do(t, "POST", oauthapi.UserinfoPath, "", "Authorization", "Bearer "+token),
			"POST by form": p.do(t, "POST", oauthapi.UserinfoPath, "access_token="+token),
		} {
			resp.expectStatus(t, 200, "")
			assert.Equal(t, `{"department":"sales","email":"a@x.example","email_verified":true,"sub":"u1"}`, resp.text, "%s, %s", format, name)
			assert.Equal(t, "application/json", resp.header.Get("Content-Type"), "%s, %s", format, name)
		}
		assert.Equal(t, `{"sub":"u1"}`, p.userinfo(p.mustGetAccessToken("openid", "")).text, "openid alone")
	}
}

// TestInvalidUserinfoRequestsAreRefused tests invalid userinfo requests.
func TestInvalidUserinfoRequestsAreRefused(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, nil)
	token := p.mustGetAccessToken("openid", "")

	for _, tt := range []struct {
		name, method, path, body string
		header                   []string
		status                   int
		code, challenge          string
	}{
		{"header and body", "POST", "", "access_token=" + token, []string{"Authorization", "Bearer " + token},
			400, "invalid_request", `error="invalid_request"`},
		{"twice in the body", "POST", "", "access_token=" + token + "&access_token=" + token, nil, 400, "invalid_request", ""},
		{"the query is not looked at", "GET", "?access_token=" + token, "", nil, 401, "invalid_token", "-"},
		{"no token", "GET", "", "", nil, 401, "invalid_token", "-"},
		{"a body of GET is not looked at", "GET", "", "access_token=" + token, nil, 401, "invalid_token", "-"},
		{"another scheme", "GET", "", "", []string{"Authorization", "Basic " + token}, 401, "invalid_token", `error="invalid_token"`},
		{"a forged token", "GET", "", "", []string{"Authorization", "Bearer " + token + "x"}, 401, "invalid_token", `error="invalid_token"`},
		{"client_credentials", "GET", "", "", []string{"Authorization", "Bearer " + p.token(t, "web", p.secret, "")},
			403, "insufficient_scope", `scope="openid"`},
		{"without openid", "GET", "", "", []string{"Authorization", "Bearer " + p.mustGetAccessToken("email", "")},
			403, "insufficient_scope", `scope="openid"`},
	} {
		resp := p.do(t, tt.method, oauthapi.UserinfoPath+tt.path, tt.body, tt.header...)
		resp.expectStatus(t, tt.status, tt.code)

		challenge := resp.header.Get("WWW-Authenticate")
		if tt.challenge == "-" {
			assert.NotContains(t, challenge, "error", tt.name)
		} else {
			assert.Contains(t, challenge, tt.challenge, tt.name)
		}
		if resp.status == 401 {
			assert.NotEmpty(t, challenge, tt.name)
		}
	}

	// An ID token is no access token.
	id, _ := p.redeem("openid", "").json["id_token"].(string)
	p.userinfo(id).expectStatus(t, 401, "invalid_token")
}

// TestUserinfoRefusesDisabledAndDeletedUsers checks that userinfo returns no claims for a disabled or deleted user.
func TestUserinfoRefusesDisabledAndDeletedUsers(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(p *userEnv){
		"disabled": func(p *userEnv) {
			u, err := p.view().User("default", "u1")
			require.NoError(t, err)
			require.NotNil(t, u)
			p.must(t, &command.PutUser{
				User: &state.User{Tenant: "default", Id: "u1", Username: "alice", Key: "alice", Disabled: true}, Expect: u.GetGeneration(),
			})
		},
		"deleted": func(p *userEnv) { p.must(t, &command.DeleteUser{Tenant: "default", Id: "u1"}) },
		"made anew as another user": func(p *userEnv) {
			p.must(t, &command.DeleteUser{Tenant: "default", Id: "u1"})
			p.must(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "u2", Username: "alice", Key: "alice"}})
		},
	} {
		for _, subject := range []string{"public", "pairwise"} {
			p := newUserEnv(t, func(r *clients.Registration) { r.SubjectType = subject })
			token := p.mustGetAccessToken("openid", "")
			p.userinfo(token).expectStatus(t, 200, "")

			end(p)
			resp := p.userinfo(token)
			assert.Equal(t, 401, resp.status, "%s, %s: %s", name, subject, resp.text)
			assert.Equal(t, "invalid_token", resp.errorCode(), "%s, %s", name, subject)
		}
	}
}

// TestPairwiseUserinfoMatchesTheIDToken checks that userinfo returns the same sub as the ID token, and rejects
// tokens from the client's previous sector.
func TestPairwiseUserinfoMatchesTheIDToken(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, func(r *clients.Registration) { r.SubjectType = "pairwise" })
	resp := p.redeem("openid email", "")
	token, _ := resp.json["access_token"].(string)
	id, _ := resp.json["id_token"].(string)
	claims, _ := p.mustVerify(id, "ES256")
	sub, _ := p.subject()
	info := p.userinfo(token)
	assert.Equal(t, sub, info.json["sub"], info.text)
	assert.Equal(t, sub, claims["sub"])
	assert.NotEqual(t, "u1", sub)
	assert.Equal(t, "a@x.example", info.json["email"])
	introspection := p.introspect(t, "web", p.secret, token).json
	assert.Equal(t, sub, introspection["sub"])
	assert.Nil(t, introspection["username"])
	stored := p.view().Client("default", "web")
	moved := webRegistration(func(r *clients.Registration) {
		r.SubjectType, r.RedirectURIs = "pairwise", []string{"https://elsewhere.example/cb"}
	})
	_, err := p.svc.Clients.Update(t.Context(), p.view(), "default", "web", &moved, stored.GetGeneration())
	require.NoError(t, err)
	p.userinfo(token).expectStatus(t, 401, "invalid_token")
}

// TestRequestedClaimsNeedConsent checks that individually requested claims appear where requested, and only with consent
// (OpenID Connect Core §5.5).
func TestRequestedClaimsNeedConsent(t *testing.T) {
	t.Parallel()
	const asked = `{"userinfo":{"phone_number":null,"department":{"value":"sales"},"name":{"value":"Bob"}},"id_token":{"email":{"essential":true},"department":null,"acr":{"values":["2"]}}}`
	for _, tt := range []struct {
		name, scope, claims string
		format              string
		consent             []string // nil: the client needs none
		info, id            string   // names
	}{
		{"a client that needs no consent", "openid", asked, "jwt", nil, "department phone_number sub", "department email"},
		{"the same by an opaque token", "openid", asked, "opaque", nil, "department phone_number sub", "department email"},
		{"no consent by name", "openid email", asked, "jwt", []string{}, "email email_verified sub", "email"},
		{"consent by name", "openid", asked, "jwt", []string{"phone_number"}, "phone_number sub", ""},
		{"nothing is asked for", "openid email", "", "jwt", nil, "email email_verified sub", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			p := newUserEnv(t, func(r *clients.Registration) { r.AccessTokenFormat, r.SkipConsent = tt.format, tt.consent == nil })
			if tt.consent != nil {
				p.must(t, &command.PutConsent{
					Consent: &state.Consent{Tenant: "default", User: "u1", ClientId: "web", Scopes: []string{"openid", "email"}, Claims: tt.consent},
				})
			}

			resp := p.redeem(tt.scope, tt.claims)
			resp.expectStatus(t, 200, "")
			token, _ := resp.json["access_token"].(string)
			info := p.userinfo(token)
			assert.Equal(t, tt.info, claimNames(info.json), "userinfo: %s", info.text)

			check := func(resp *response, nonce any) {
				id, _ := resp.json["id_token"].(string)
				claims, typ := p.mustVerify(id, "ES256")
				// An ID token has only standard claims and the requested user claims.
				for _, own := range []string{"iss", "sub", "aud", "exp", "iat", "auth_time", "acr", "amr", "at_hash", "jti"} {
					assert.NotNil(t, claims[own], "%s is missing", own)
					delete(claims, own)
				}
				assert.Equal(t, nonce, claims["nonce"])
				assert.Equal(t, "JWT", typ)
				delete(claims, "nonce")
				assert.Equal(t, tt.id, claimNames(claims), "ID token: %v", claims)
			}
			check(resp, "n1")

			refresh, _ := resp.json["refresh_token"].(string)
			secondResp := p.do(t, "POST", oauthapi.TokenPath, "grant_type=refresh_token&refresh_token="+refresh, "Authorization", basicAuth("web", p.secret))
			secondResp.expectStatus(t, 200, "")
			check(secondResp, nil) // §12.2: no nonce, else the same
			token, _ = secondResp.json["access_token"].(string)
			info = p.userinfo(token)
			assert.Equal(t, tt.info, claimNames(info.json), "userinfo after a refresh: %s", info.text)
		})
	}
}

// TestResponsesAreEncryptedAsRegistered checks that ID tokens and userinfo responses are encrypted as registered.
func TestResponsesAreEncryptedAsRegistered(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	// no "use", so the key serves for signing and encryption
	jwks, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &key.PublicKey, KeyID: "e1"}}})
	require.NoError(t, err)

	for _, signs := range []string{"", "EdDSA"} {
		p := newUserEnv(t, func(r *clients.Registration) {
			r.JWKS = jwks
			r.IDTokenEncryptedAlg = "ECDH-ES+A128KW"
			r.IDTokenEncryptedEnc = "A256GCM"
			r.UserinfoAlg = signs
			r.UserinfoEncryptedAlg = "ECDH-ES+A128KW"
		})

		resp := p.redeem("openid email", "")
		resp.expectStatus(t, 200, "")
		text, _ := resp.json["id_token"].(string)
		id, cty := mustDecrypt(t, text, key)
		claims, _ := p.mustVerify(id, "ES256")
		assert.Equal(t, "u1", claims["sub"], "ID token")
		assert.Equal(t, "JWT", cty, "ID token")

		token, _ := resp.json["access_token"].(string)
		info := p.userinfo(token)
		require.Equal(t, 200, info.status, "userinfo")
		require.Equal(t, "application/jwt", info.header.Get("Content-Type"), "userinfo")
		plain, cty := mustDecrypt(t, info.text, key)
		if signs == "" {
			assert.Equal(t, `{"email":"a@x.example","email_verified":true,"sub":"u1"}`, plain, "userinfo")
			assert.Nil(t, cty, "userinfo")
			continue
		}

		claims, _ = p.mustVerify(plain, "EdDSA")
		assert.Equal(t, "JWT", cty, "userinfo")
		assert.Equal(t, issuer, claims["iss"], "userinfo")
		assert.Equal(t, "web", claims["aud"], "userinfo")
		assert.Equal(t, "u1", claims["sub"], "userinfo")
		assert.Equal(t, "a@x.example", claims["email"], "userinfo")
	}

	// Encryption does not authenticate, so a JWE is not accepted as a token.
	p := newUserEnv(t, nil)
	jwe, err := tokens.EncryptJWE(nil, jwks, "ECDH-ES", "", "JWT", []byte(p.mustGetAccessToken("openid", "")))
	require.NoError(t, err)
	p.userinfo(string(jwe)).expectStatus(t, 401, "invalid_token")
	p.introspect(t, "web", p.secret, string(jwe)).expectStatus(t, 400, "invalid_request")
}

// TestFailedEncryptionKeyFetchConsumesNoCode checks that a failed key fetch causes no 500 and consumes no code, and
// that signing keys are never used for encryption.
func TestFailedEncryptionKeyFetchConsumesNoCode(t *testing.T) {
	t.Parallel()
	const uri = "https://web.example/jwks"
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	p := newUserEnv(t, func(r *clients.Registration) {
		r.JWKSURI = uri
		r.IDTokenEncryptedAlg = "ECDH-ES+A128KW"
		r.IDTokenEncryptedEnc = "A256GCM"
		r.UserinfoEncryptedAlg = "ECDH-ES+A128KW"
	})

	publish := func(use string) {
		jwks, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &key.PublicKey, KeyID: "e1", Use: use}}})
		require.NoError(t, err)
		p.published.Store(uri, jwks)
		p.advanceClock(31 * time.Second)
	}

	code := p.newCode("openid email", "", "")
	redeem := func() *response {
		return p.do(t, "POST", oauthapi.TokenPath, codeForm+code, "Authorization", basicAuth("web", p.secret))
	}
	expectRefusal := func(resp *response) {
		t.Helper()
		assert.Equal(t, 503, resp.status, "%v %s", resp.header, resp.text)
		assert.Equal(t, "temporarily_unavailable", resp.errorCode())
		assert.NotEmpty(t, resp.header.Get("Retry-After"))
	}

	expectRefusal(redeem())

	publish("enc")
	resp := redeem()
	resp.expectStatus(t, 200, "")
	id, _ := mustDecrypt(t, resp.json["id_token"].(string), key)
	claims, _ := p.mustVerify(id, "ES256")
	assert.Equal(t, "u1", claims["sub"])

	token := resp.json["access_token"].(string)
	plain, _ := mustDecrypt(t, p.userinfo(token).text, key)
	assert.Contains(t, plain, `"email":"a@x.example"`)

	p.published.Delete(uri)
	p.advanceClock(11 * time.Minute)
	// cached keys stay valid for an hour
	info := p.userinfo(token)
	assert.Equal(t, 200, info.status, info.text)

	publish("sig")
	expectRefusal(p.userinfo(token))
	fresh := p.do(t, "POST", oauthapi.TokenPath,
		"grant_type=refresh_token&refresh_token="+url.QueryEscape(resp.json["refresh_token"].(string)), "Authorization", basicAuth("web", p.secret))
	expectRefusal(fresh)
}

// TestSignedUserinfoIsNoAccessToken checks that a signed userinfo response is not an access token (RFC 8725 §3.11)
// and has no exp claim.
func TestSignedUserinfoIsNoAccessToken(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, func(r *clients.Registration) { r.UserinfoAlg = "EdDSA" })
	info := p.userinfo(p.mustGetAccessToken("openid", ""))
	claims, typ := p.mustVerify(info.text, "EdDSA")
	assert.Equal(t, "aud iss sub", claimNames(claims), "%v", claims)
	assert.NotEqual(t, "at+jwt", typ)
	assert.Equal(t, "application/jwt", info.header.Get("Content-Type"))
	p.userinfo(info.text).expectStatus(t, 401, "invalid_token")
}

// TestIntrospectionIsSignedOnRequest tests JWT introspection responses (RFC 9701).
func TestIntrospectionIsSignedOnRequest(t *testing.T) {
	t.Parallel()
	const media = "application/token-introspection+jwt"
	p := newUserEnv(t, func(r *clients.Registration) { r.IntrospectionAlg = "EdDSA" })
	ask := func(token string, header ...string) *response {
		return p.do(t, "POST", oauthapi.IntrospectPath, "token="+url.QueryEscape(token), header...)
	}
	ownAuth := basicAuth("web", p.secret)
	token := p.mustGetAccessToken("openid", "")

	for accept, signed := range map[string]bool{
		"":                                      false,
		"*/*":                                   false,
		"application/*":                         false,
		media + ";q=0":                          false,
		"application/json":                      false,
		media:                                   true,
		strings.ToUpper(media):                  true,
		"application/json;q=0.5, " + media:      true,
		"application/json, " + media + ";q=0.5": false,
		"text/html, " + media + " ; q=0.2, */*;q=0.1": true,
	} {
		resp := ask(token, "Authorization", ownAuth, "Accept", accept)
		want := map[bool]string{true: media, false: "application/json"}[signed]
		assert.Equal(t, 200, resp.status, "Accept %q", accept)
		assert.Equal(t, want, resp.header.Get("Content-Type"), "Accept %q", accept)
	}

	for name, tt := range map[string]struct {
		token  string
		active bool
	}{"active": {token, true}, "inactive": {"kr1_nothing", false}} {
		resp := ask(tt.token, "Authorization", ownAuth, "Accept", media)
		claims, typ := p.mustVerify(resp.text, "EdDSA")
		payload, _ := claims["token_introspection"].(map[string]any)
		assert.Equal(t, "aud iat iss token_introspection", claimNames(claims), name)
		assert.Equal(t, "token-introspection+jwt", typ, name)
		assert.Subset(t, claims, map[string]any{"aud": "web", "iss": issuer, "iat": float64(p.now().Unix())}, name)
		assert.Equal(t, tt.active, payload["active"], name)
		if tt.active {
			assert.NotNil(t, payload["sub"], name)
		} else {
			assert.Len(t, payload, 1, name)
		}
		p.userinfo(resp.text).expectStatus(t, 401, "invalid_token") // it opens nothing
	}

	resp := ask(token, "Authorization", "Bearer "+gatewayKey, "Accept", media)
	assert.Equal(t, "application/json", resp.header.Get("Content-Type"))
	assert.Equal(t, true, resp.json["active"])

	resp = ask(token, "Accept", media)
	assert.Equal(t, 401, resp.status, "without credentials")
	assert.NotContains(t, resp.header.Get("Content-Type"), "jwt", "without credentials")
}

// TestAdvertisedValuesCanBeRegistered checks that clients can register the values that discovery advertises (OpenID
// Connect Discovery §3).
func TestAdvertisedValuesCanBeRegistered(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, nil)
	doc := p.do(t, "GET", oauthapi.OpenIDPath, "")
	list := func(name string) (out []string) {
		items, _ := doc.json[name].([]any)
		for _, item := range items {
			text, _ := item.(string)
			out = append(out, text)
		}
		assert.NotEmpty(t, out, "%s is empty or missing", name)
		return out
	}

	assert.Equal(t, issuer+oauthapi.UserinfoPath, doc.json["userinfo_endpoint"], doc.text)
	assert.Equal(t, true, doc.json["claims_parameter_supported"])
	for name, some := range map[string]string{
		"scopes_supported": "email", "claims_supported": "birthdate", "subject_types_supported": "pairwise",
		"introspection_signing_alg_values_supported": "RS256",
	} {
		assert.Contains(t, list(name), some, name)
	}

	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	jwks, err := json.Marshal(jose.JSONWebKeySet{
		Keys: []jose.JSONWebKey{{Key: &ec.PublicKey, Use: "enc", KeyID: "e1"}, {Key: &rsaKey.PublicKey, Use: "enc", KeyID: "r1"}},
	})
	require.NoError(t, err)

	serial := 0
	register := func(customize func(*clients.Registration)) {
		t.Helper()
		serial++
		r := webRegistration(customize)
		r.ClientID = fmt.Sprint("c", serial)
		p.createClient(t, r)
	}

	for _, alg := range list("id_token_signing_alg_values_supported") {
		register(func(r *clients.Registration) { r.IDTokenAlg = alg })
	}
	for _, alg := range list("userinfo_signing_alg_values_supported") {
		register(func(r *clients.Registration) { r.UserinfoAlg = alg })
	}

	for _, kind := range []string{"id_token", "userinfo"} {
		for _, alg := range list(kind + "_encryption_alg_values_supported") {
			for _, enc := range list(kind + "_encryption_enc_values_supported") {
				register(func(r *clients.Registration) {
					r.JWKS = jwks
					if kind == "userinfo" {
						r.UserinfoEncryptedAlg = alg
						r.UserinfoEncryptedEnc = enc
					} else {
						r.IDTokenEncryptedAlg = alg
						r.IDTokenEncryptedEnc = enc
					}
				})
			}
		}
	}
}

func TestDiscoveryShowsAChangeAtOnce(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, nil)
	first, again := p.do(t, "GET", oauthapi.OpenIDPath, ""), p.do(t, "GET", oauthapi.OpenIDPath, "")
	assert.Equal(t, first.json, again.json)
	assert.Equal(t, first.header.Get("Content-Type"), again.header.Get("Content-Type"))
	assert.Equal(t, first.header.Get("Cache-Control"), again.header.Get("Cache-Control"))
	tenant := p.view().Tenant("default")
	changed := &state.Tenant{Id: "default", Settings: &state.TenantSettings{RequirePar: true}}
	p.MustPropose(t, &command.PutTenant{Tenant: changed, Expect: tenant.GetGeneration()})
	assert.Equal(t, true, p.do(t, "GET", oauthapi.OpenIDPath, "").json["require_pushed_authorization_requests"])
}
