package integration

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

func newAssertionEnv(t testing.TB) *testEnv {
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	return w
}

func (w *testEnv) requestJWTBearer(assertion string, pairs ...string) (*grants.Response, error) {
	return w.requestToken("app", jwtBearer, append([]string{"assertion", assertion}, pairs...)...)
}

func TestAnAssertionLosesNoActorAndItsIDTokenPassesNoScopeOn(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	for _, name := range []string{"act", "may_act"} {
		out, err := w.requestJWTBearer(w.signAssertion(name, map[string]any{"sub": "robot"}))
		w.expectError(name, out, err, oauth.InvalidGrant)
	}
	login := must(w.requestJWTBearer(w.signAssertion(), "scope", "openid write"))(t)
	assert.Nil(t, w.expectClaims(w.requestToken("app", exchange, "subject_token", string(login.ID), "subject_token_type", idToken))["scope"])
}

// TestAssertionOfAUser tests a JWT assertion for a user of the tenant (RFC 7523 §2.1).
func TestAssertionOfAUser(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) {
		i.OneTime = true
		i.Scopes = []string{"read", "openid"}
		i.ClaimMapping = []*state.ClaimMapping{{Remote: "dept", Local: "department"}, {Remote: "absent", Local: "x"}}
	})

	said := w.signAssertion("dept", map[string]any{"id": 7})
	before := len(w.writes)
	out, err := w.requestJWTBearer(said, "resource", api)
	c := w.expectClaims(out, err)
	assert.Equal(t, "u1", c["sub"])
	assert.Equal(t, "read", c["scope"])
	assert.Equal(t, api, c["aud"])
	assert.Equal(t, "map[id:7]", fmt.Sprint(c["department"]))
	assert.Nil(t, c["x"])
	assert.Empty(t, out.Refresh, "RFC 7521 §4.1: an assertion gave a refresh token")
	assert.Equal(t, 1, len(w.writes)-before)

	for _, aud := range []any{testnode.Issuer, testnode.Issuer + "/oauth2/token", []string{"https://other.example", testnode.Issuer}} {
		w.expectClaims(w.requestJWTBearer(w.signAssertion("aud", aud)))
	}

	_, err = w.requestJWTBearer(w.signAssertion(), "scope", "read write")
	w.expectError("more than the issuer may give", nil, err, oauth.InvalidScope)

	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Audiences = []string{"keyraft"} })
	w.expectClaims(w.requestJWTBearer(w.signAssertion("aud", "keyraft")))

	out, err = w.requestJWTBearer(w.signAssertion(), "scope", "openid read")
	require.NoError(t, err, "no ID token for the scope openid")
	assert.NotEmpty(t, out.ID, "no ID token for the scope openid")
}

// TestAssertionOfAnIssuersOwnName tests an assertion whose subject is not a local user.
func TestAssertionOfAnIssuersOwnName(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser, i.SubjectClaim = false, "workload" })
	c := w.expectClaims(w.requestJWTBearer(w.signAssertion("workload", "repo:acme/web"), "scope", "read"))
	assert.Equal(t, "repo:acme/web", c["sub"])
	_, err := w.requestJWTBearer(w.signAssertion("workload", "repo:acme/web"), "scope", "openid")
	w.expectError("openid for nobody of this tenant", nil, err, oauth.InvalidScope)
	for name, sub := range map[string]any{
		"a user's id": "u1", "a client": "app", "missing": nil, "a number": 7, "empty": "", "a line end": "a\nb",
		"long": strings.Repeat("x", 256),
	} {
		_, err := w.requestJWTBearer(w.signAssertion("workload", sub))
		w.expectError(name, nil, err, oauth.InvalidGrant)
	}
}

// TestForgedJWTAssertionsAreRefused checks that each attack returns invalid_grant and consumes nothing.
func TestForgedJWTAssertionsAreRefused(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	evil, now := newIDP(t, w.idp.issuer), w.Now().Unix()
	acme := newIDP(t, "https://acme.example")
	w.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	w.MustPropose(t, &command.PutTrustedIssuer{
		Issuer: &state.TrustedIssuer{Tenant: "acme", Issuer: acme.issuer, Kind: "jwt", Jwks: acme.jwks(), MapToUser: true},
	})

	head := map[string]any{"alg": "ES256", "kid": "k1"}
	with := func(name string, value any) map[string]any {
		h := map[string]any{"alg": "ES256", "kid": "k1"}
		h[name] = value
		return h
	}

	claims := string(must(json.Marshal(w.assertionClaims()))(t))
	good := w.signAssertion()
	parts := strings.Split(good, ".")
	mac := hmac.New(sha256.New, w.idp.jwks())
	hs := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"HS256","kid":"k1"}`)) + "." + parts[1]
	mac.Write([]byte(hs))
	none := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + "."

	rows := map[string]string{
		"none":                       none,
		"an empty signature":         parts[0] + "." + parts[1] + ".",
		"the public key as a secret": hs + "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil)),
		"another alg":                w.idp.sign(t, map[string]any{"alg": "ES384", "kid": "k1"}, w.assertionClaims()),
		"a key in the header": evil.sign(t,
			with("jwk", json.RawMessage(must(json.Marshal(map[string]string{"kty": "EC"}))(t))), w.assertionClaims()),
		"a URL in the header": evil.sign(t, with("jku", "https://evil.example/jwks"), w.assertionClaims()),
		"another kid":         w.idp.sign(t, with("kid", "../../dev/null"), w.assertionClaims()),
		"crit":                w.idp.sign(t, with("crit", []string{"b64"}), w.assertionClaims()),
		"a member twice": w.idp.key.SignRaw(t, `{"alg":"ES256","kid":"k1"}`,
			strings.Replace(claims, `"sub":"alice"`, `"sub":"bob","s\u0075b":"alice"`, 1)),
		"another case": w.idp.key.SignRaw(t, `{"alg":"ES256","kid":"k1"}`,
			strings.Replace(claims, `"sub":"alice"`, `"Sub":"alice","sub":"bob"`, 1)),
		"JSON serialisation":         `{"payload":"` + parts[1] + `","protected":"` + parts[0] + `","signature":"` + parts[2] + `"}`,
		"four dots":                  good + "..",
		"padding":                    good + "=",
		"a line end":                 good + "\n",
		"too long":                   w.signAssertion("x", strings.Repeat("y", 20_000)),
		"no exp":                     w.signAssertion("exp", nil),
		"exp as text":                w.signAssertion("exp", "soon"),
		"expired":                    w.signAssertion("exp", now-61, "iat", now-300),
		"iat ahead":                  w.signAssertion("iat", now+120),
		"nbf ahead":                  w.signAssertion("nbf", now+120),
		"a life of a day":            w.signAssertion("exp", now+86_400),
		"a life of a day, no iat":    w.signAssertion("exp", now+86_400, "iat", nil),
		"an issuer of nobody's":      evil.sign(t, head, w.assertionClaims("iss", "https://evil.example")),
		"an issuer of another's":     acme.sign(t, head, w.assertionClaims("iss", acme.issuer)),
		"another's key":              evil.sign(t, head, w.assertionClaims()),
		"no subject":                 w.signAssertion("sub", nil),
		"nobody":                     w.signAssertion("sub", "mallory"),
		"two of one user":            w.signAssertion("sub", "Alice"),
		"a user's id":                w.signAssertion("sub", "u1"),
		"a client":                   w.signAssertion("sub", "app"),
		"another server's":           w.signAssertion("aud", "https://other.example"),
		"an ID token for the client": w.signAssertion("aud", "app"),
		"our issuer and a slash":     w.signAssertion("aud", testnode.Issuer+"/"),
		"the issuer and a slash":     w.signAssertion("iss", w.idp.issuer+"/"),
		"the issuer in capitals":     w.signAssertion("iss", strings.ToUpper(w.idp.issuer)),
		"no audience":                w.signAssertion("aud", nil),
		"an empty audience":          w.signAssertion("aud", []string{}),
		"a part of us":               w.signAssertion("aud", testnode.Issuer[:12]),
		"an audience of null":        w.signAssertion("aud", []any{nil}),
		"bound, without a proof":     w.signAssertion("cnf", map[string]string{"jkt": "x"}),
		"bound in an unknown way":    w.signAssertion("cnf", map[string]string{"kid": "x"}),
	}
	for _, typ := range []string{
		"at+jwt", "logout+jwt", "dpop+jwt", "token-introspection+jwt", "oauth-authz-req+jwt", "client-authentication+jwt", "secevent+jwt",
	} {
		rows["typ "+typ] = w.idp.sign(t, with("typ", typ), w.assertionClaims())
	}

	writes := len(w.writes)
	for name, text := range rows {
		out, err := w.requestJWTBearer(text)
		w.expectError(name, out, err, oauth.InvalidGrant)
		if err != nil {
			assert.NotContains(t, err.Error(), parts[2], name)
			assert.NotContains(t, err.Error(), "alice", name)
		}
	}

	_, err := w.requestJWTBearer("")
	w.expectError("no assertion", nil, err, oauth.InvalidRequest)
	if len(w.writes) != writes {
		t.Errorf("refused assertions cost %d writes", len(w.writes)-writes)
	}

	w.expectClaims(w.requestJWTBearer(w.idp.sign(t, with("typ", "application/Authorization-Grant+JWT"), w.assertionClaims())))

	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Clients = []string{"other"} })
	_, err = w.requestJWTBearer(w.signAssertion())
	w.expectError("a client for which the issuer is not trusted", nil, err, oauth.InvalidGrant)
}

// TestOurOwnJWTsAreNoAssertions checks that the server's own tokens are rejected as assertions, even if its
// issuer is configured as trusted.
func TestOurOwnJWTsAreNoAssertions(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	login := w.login("app", "openid read", "resource", api)
	for name, text := range map[string]string{
		"access token": string(login.Token), "ID token": string(login.ID), "refresh token": string(login.Refresh),
	} {
		_, err := w.requestJWTBearer(text)
		w.expectError("our "+name, nil, err, oauth.InvalidGrant)
	}
	err := issuers.Check(&state.TrustedIssuer{Issuer: testnode.Issuer, Kind: "jwt", Jwks: w.idp.jwks()}, testnode.Issuer, nil)
	assert.Error(t, err, "we may be trusted as somebody else")
}

// TestAnAssertionIsGoodOnce checks that one_time accepts an assertion once per cluster, even with concurrent
// callers or a different signature.
func TestAnAssertionIsGoodOnce(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.createClient("other", func(*clients.Registration) {})
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.OneTime = true })
	head, claims := map[string]any{"alg": "ES256", "kid": "k1"}, w.assertionClaims()
	first, second := w.idp.sign(t, head, claims), w.idp.sign(t, head, claims)
	require.NotEqual(t, second, first, "two signatures are one")

	w.expectClaims(w.requestJWTBearer(first))
	for _, again := range []string{first, second} {
		_, err := w.requestJWTBearer(again)
		w.expectError("a replay", nil, err, oauth.InvalidGrant)
		_, err = w.requestToken("other", jwtBearer, "assertion", again)
		w.expectError("a replay by another client", nil, err, oauth.InvalidGrant)
	}

	said := w.signAssertion()
	var won atomic.Int64
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			if _, err := w.requestJWTBearer(said); err == nil {
				won.Add(1)
			} else if !errors.Is(err, oauth.InvalidGrant) {
				t.Errorf("a loser is told %v", err)
			}
		})
	}
	all.Wait()
	assert.EqualValues(t, 1, won.Load())

	// The use is recorded for as long as the assertion is valid.
	late := w.signAssertion("exp", w.Now().Unix()+300)
	w.expectClaims(w.requestJWTBearer(late))

	w.AdvanceClock(299 * time.Second)
	w.MustPropose(t, &command.Expire{UpTo: w.Now().UnixMilli(), Limit: 1000})
	_, err := w.requestJWTBearer(late)
	w.expectError("a replay in the last second", nil, err, oauth.InvalidGrant)
}

// TestABoundAssertionNeedsItsKey checks that a key-bound assertion requires proof of that key.
func TestABoundAssertionNeedsItsKey(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	key, other := testproof.New(t), testproof.New(t)
	bound := func() string { return w.signAssertion("cnf", map[string]string{"jkt": key.Thumbprint}) }
	w.useDPoPKey(other)
	_, err := w.requestJWTBearer(bound())
	w.expectError("another key", nil, err, oauth.InvalidGrant)
	w.useDPoPKey(key)
	c := w.expectClaims(w.requestJWTBearer(bound()))
	if cnf, _ := c["cnf"].(map[string]any); cnf["jkt"] != key.Thumbprint {
		t.Errorf("the token is bound to %v", c["cnf"])
	}
}

// TestKeysOfAnIssuerAtAURL checks that keys are fetched once per cool-down and replaced rather than merged.
// If fetching fails, they stay trusted for a limited time.
func TestKeysOfAnIssuerAtAURL(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	const at = "https://idp.example/jwks"
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Jwks, i.JwksUri = nil, at })

	var fetches atomic.Int64
	var down atomic.Bool
	var set atomic.Pointer[[]byte]
	serve := func(jwks []byte) { set.Store(&jwks) }
	serve(w.idp.jwks())
	w.fetched = func(url string) ([]byte, error) {
		fetches.Add(1)
		if url != at || down.Load() {
			return nil, errors.New("unreachable")
		}
		return *set.Load(), nil
	}

	var all sync.WaitGroup
	for range 10 {
		text := w.signAssertion()
		all.Go(func() {
			_, err := w.requestJWTBearer(text)
			assert.NoError(t, err)
		})
	}
	all.Wait()

	want := func(n int64) {
		t.Helper()
		assert.Equal(t, n, fetches.Load())
	}
	want(1)

	unknown := func() string {
		return w.idp.sign(t, map[string]any{"alg": "ES256", "kid": "random"}, w.assertionClaims())
	}
	for range 50 {
		_, err := w.requestJWTBearer(unknown())
		w.expectError("random kids", nil, err, oauth.InvalidGrant)
	}
	want(1)

	w.AdvanceClock(31 * time.Second)
	for range 50 {
		_, _ = w.requestJWTBearer(unknown())
	}
	want(2)

	// A new key is found after the cool-down, and the old one is gone with it.
	old := *w.idp
	w.idp.key = newIDP(t, w.idp.issuer).key
	w.idp.kid = "k2"
	serve(w.idp.jwks())
	w.AdvanceClock(31 * time.Second)
	w.expectClaims(w.requestJWTBearer(w.signAssertion()))
	want(3)
	_, err := w.requestJWTBearer(old.sign(t, map[string]any{"alg": "ES256", "kid": "k1"}, w.assertionClaims()))
	w.expectError("a key that was taken out", nil, err, oauth.InvalidGrant)

	// While the server is down, the key set stays valid for an hour.
	down.Store(true)
	w.AdvanceClock(50 * time.Minute)
	w.expectClaims(w.requestJWTBearer(w.signAssertion()))
	want(4)

	w.AdvanceClock(11 * time.Minute)
	_, err = w.requestJWTBearer(w.signAssertion())
	w.expectError("stale keys", nil, err, oauth.TemporarilyUnavailable)
	assert.EqualValues(t, 2, w.keysFailed.Load())
	assert.NotContains(t, err.Error(), "idp.example", "the client is told why")
	assert.NotContains(t, err.Error(), "unreachable", "the client is told why")

	for _, bad := range []string{`<html>`, `{"keys":[]}`, `{"keys":[{"kty":"oct","kid":"k2","k":"c2VjcmV0"}]}`, `{"keys":[{"kty":"EC","crv":"P-256","kid":"k2","x":"a","y":"b","d":"c"}]}`} {
		down.Store(false)
		serve([]byte(bad))
		w.AdvanceClock(31 * time.Second)
		_, err = w.requestJWTBearer(w.signAssertion())
		w.expectError("a set of "+bad, nil, err, oauth.TemporarilyUnavailable)
	}
}

// TestPEMCertificatesAreUsedOnlyWhileValid checks that certificates are used only while valid, and only with their key's algorithm.
func TestPEMCertificatesAreUsedOnlyWhileValid(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	der := must(x509.MarshalPKIXPublicKey(w.idp.key.PublicKey()))(t)
	text := issuers.FormatPEM([][]byte{der})
	got, err := issuers.ParsePEM(text)
	require.NoError(t, err)
	require.Equal(t, string(der), string(got[0]))
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Jwks, i.Certificates = nil, [][]byte{der} })
	w.expectClaims(w.requestJWTBearer(w.idp.sign(t, map[string]any{"alg": "ES256"}, w.assertionClaims())))
	w.expectClaims(w.requestJWTBearer(w.idp.sign(t, map[string]any{"alg": "ES256", "kid": "whatever"}, w.assertionClaims())))
	_, err = w.requestJWTBearer(newIDP(t, w.idp.issuer).sign(t, map[string]any{"alg": "ES256"}, w.assertionClaims()))
	w.expectError("another key", nil, err, oauth.InvalidGrant)
	for name, text := range map[string]string{
		"nothing": "", "no PEM": "x", "a private key": "-----BEGIN PRIVATE KEY-----\n" + base64.StdEncoding.EncodeToString(der) +
			"\n-----END PRIVATE KEY-----\n", "text behind it": text + "x",
	} {
		_, err := issuers.ParsePEM(text)
		assert.Error(t, err, "PEM of %s was taken", name)
	}
}

// TestCheckIssuer checks the validation of trusted issuer records.
func TestCheckIssuer(t *testing.T) {
	t.Parallel()
	keys := newIDP(t, "").jwks()
	url := func(string) error { return errors.New("not to be called") }
	good := func() *state.TrustedIssuer {
		return &state.TrustedIssuer{Tenant: "default", Issuer: "https://idp.example", Kind: "jwt", Jwks: keys}
	}

	assert.NoError(t, issuers.Check(good(), testnode.Issuer, url))

	for field, change := range map[string]func(i *state.TrustedIssuer){
		"issuer":        func(i *state.TrustedIssuer) { i.Issuer = "https://idp example" },
		"kind":          func(i *state.TrustedIssuer) { i.Kind = "none" },
		"max_lifetime":  func(i *state.TrustedIssuer) { i.MaxLife = 86_401 },
		"subject_claim": func(i *state.TrustedIssuer) { i.SubjectClaim = "a b" },
		"jwks_uri":      func(i *state.TrustedIssuer) { i.JwksUri, i.Jwks = "https://0.0.0.0:0/", nil },
		"jwks":          func(i *state.TrustedIssuer) { i.Jwks = []byte(`{"keys":[{"kty":"oct","k":"AAAA"}]}`) },
		"pem":           func(i *state.TrustedIssuer) { i.Jwks, i.Certificates = nil, [][]byte{[]byte("x")} },
		"audiences":     func(i *state.TrustedIssuer) { i.Audiences = []string{"a", "a"} },
		"clients":       func(i *state.TrustedIssuer) { i.Clients = []string{""} },
		"scopes":        func(i *state.TrustedIssuer) { i.Scopes = []string{`a"b`} },
		"claim_mapping": func(i *state.TrustedIssuer) {
			i.ClaimMapping = []*state.ClaimMapping{{Remote: "x", Local: "Scope"}}
		},
	} {
		i := good()
		change(i)

		var refusal *validation.FieldError
		err := issuers.Check(i, testnode.Issuer, url)
		require.ErrorAs(t, err, &refusal, field)
		assert.Equal(t, field, refusal.Field, field)
	}

	both := good()
	both.JwksUri = "https://idp.example/jwks"
	assert.Error(t, issuers.Check(both, testnode.Issuer, url), "keys by two ways were taken")
}

// FuzzAssertion checks that any input gives an OAuth error or a token, and that only assertions signed by the
// issuer are accepted.
func FuzzAssertion(f *testing.F) {
	w := newAssertionEnv(f)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.OneTime = true })
	good := w.signAssertion()
	f.Add(good)
	f.Add(strings.Replace(good, ".", "..", 1))
	f.Add(w.idp.key.SignRaw(f, `{"alg":"ES256","kid":"k1"}`, `{"iss":"https://idp.example","sub":null,"exp":1e400}`))
	f.Add(newIDP(f, w.idp.issuer).sign(f, map[string]any{"alg": "ES256", "kid": "k1"}, w.assertionClaims()))
	w.expectClaims(w.requestJWTBearer(good))
	f.Fuzz(func(t *testing.T, text string) {
		_, err := w.requestJWTBearer(text)
		if !errors.Is(err, oauth.InvalidRequest) {
			assert.ErrorIs(t, err, oauth.InvalidGrant, "%q", text)
		}
		_, err = w.requestExchange("app", text)
		assert.ErrorIs(t, err, oauth.InvalidRequest, "%q as an access token", text)
		_, err = w.requestToken("app", exchange, "subject_token", text, "subject_token_type", plainJWT)
		if err == nil && text != good {
			t.Errorf("%q was exchanged", text)
		}
	})
}
