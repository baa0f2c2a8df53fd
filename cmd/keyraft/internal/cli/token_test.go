package cli

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const tokenResponseJSON = `{"access_token":"t0k3n","token_type":"Bearer","expires_in":3600,"scope":"read"}`

func TestTokenIssue(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(file, []byte("p:ss w/rd\n"), 0o600))
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("or+ders:p%3Ass+w%2Frd"))

	for _, tt := range []struct {
		name          string
		args          []string
		env           map[string]string
		authorization string
		form          url.Values
	}{
		{name: "basic, both parts form-encoded", args: []string{
			"--client-id", "or ders", "--client-secret-file", file, "--scope", "read", "--resource", "https://a",
			"--resource", "https://b", "--audience", "api",
		},
			authorization: basic, form: url.Values{
				"grant_type": {"client_credentials"}, "scope": {"read"}, "resource": {"https://a", "https://b"}, "audience": {"api"},
			}},
		{name: "from variables", env: map[string]string{"KEYRAFT_CLIENT_ID": "or ders", "KEYRAFT_CLIENT_SECRET": "p:ss w/rd"},
			authorization: basic, form: url.Values{"grant_type": {"client_credentials"}}},
		{name: "post", args: []string{"--client-id", "orders", "--client-secret", "x", "--auth-method", "post"},
			form: url.Values{"grant_type": {"client_credentials"}, "client_id": {"orders"}, "client_secret": {"x"}}},
		{
			name: "a public client", args: []string{"--client-id", "orders"},
			form: url.Values{"grant_type": {"client_credentials"}, "client_id": {"orders"}},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newFakeNode(t, map[string][]fakeResponse{"POST /oauth2/token": {{200, tokenResponseJSON, nil}}})
			got := n.runCLI(t, cliCall{args: append([]string{"token", "issue"}, tt.args...), env: tt.env})
			require.Zero(t, got.code, "%q", got.err)
			require.Equal(t, "t0k3n\n", got.out)
			require.Equal(t, "Bearer, expires in 1h0m0s, scope read\n", got.err)

			r := n.requestsAfterLookups()[0]
			// The request uses the client's credentials, so it must not include the admin token.
			assert.Equal(t, tt.authorization, r.Header.Get("Authorization"))
			assert.Equal(t, tt.form.Encode(), r.Body)
		})
	}

	n := newFakeNode(t, map[string][]fakeResponse{"POST /oauth2/token": {{401, `{"error":"invalid_client","error_description":"unknown client or secret"}`, nil}}})
	got := n.runCLI(t, cliCall{args: []string{"token", "issue", "--client-id", "a", "--client-secret", "hunter2"}})
	assert.Equal(t, 1, got.code, "%q", got.err)
	assert.Equal(t, "keyraft: unknown client or secret (invalid_client); check --client-id and --client-secret\n", got.err)

	got = n.runCLI(t, cliCall{args: []string{"token", "issue", "--client-id", "a", "--client-secret", "b", "--auth-method", "digest"}})
	assert.Equal(t, 2, got.code, "an unknown method: %q", got.err)
}

// TestTokenIssueSignsClientAssertion checks that the single-use assertion is signed by the client's key and addressed to the
// issuer.
func TestTokenIssueSignsClientAssertion(t *testing.T) {
	t.Parallel()
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	_, ed, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	rs, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)

	sec1, err := x509.MarshalECPrivateKey(ec)
	require.NoError(t, err)
	pkcs8 := func(key any) []byte {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		require.NoError(t, err)
		return der
	}

	for _, tt := range []struct {
		kind   string
		der    []byte
		public any
		alg    jose.SignatureAlgorithm
	}{
		{"PRIVATE KEY", pkcs8(ec), &ec.PublicKey, jose.ES256},
		{"EC PRIVATE KEY", sec1, &ec.PublicKey, jose.ES256},
		{"PRIVATE KEY", pkcs8(ed), ed.Public(), jose.EdDSA},
		{"RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rs), &rs.PublicKey, jose.PS256},
	} {
		t.Run(tt.kind+" "+string(tt.alg), func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "key.pem")
			require.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: tt.kind, Bytes: tt.der}), 0o600))
			n := newFakeNode(t, map[string][]fakeResponse{
				"GET /.well-known/oauth-authorization-server": {{200, `{"issuer":"https://login.example.com"}`, nil}},
				"POST /oauth2/token":                          {{200, tokenResponseJSON, nil}},
			})

			got := n.runCLI(t, cliCall{args: []string{"token", "issue", "--client-id", "orders", "--private-key", file, "--key-id", "k1"}})
			require.Zero(t, got.code, got.err)

			form, err := url.ParseQuery(n.requestsAfterLookups()[0].Body)
			require.NoError(t, err)
			signed, err := jose.ParseSigned(form.Get("client_assertion"), []jose.SignatureAlgorithm{tt.alg})
			require.NoError(t, err)
			payload, err := signed.Verify(tt.public)
			require.NoError(t, err)

			var claims struct {
				Iss, Sub, Aud, JTI string
				Exp                int64
			}
			require.NoError(t, json.Unmarshal(payload, &claims))
			assert.Equal(t, "orders", claims.Iss)
			assert.Equal(t, "orders", claims.Sub)
			assert.Equal(t, "https://login.example.com", claims.Aud)
			require.GreaterOrEqual(t, len(claims.JTI), 16)
			assert.Greater(t, claims.Exp, time.Now().Unix())
			assert.Equal(t, "k1", signed.Signatures[0].Header.KeyID)
			assert.Equal(t, "orders", form.Get("client_id"))
		})
	}

	bad := filepath.Join(t.TempDir(), "bad.pem")
	err = os.WriteFile(bad, []byte("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"), 0o600)
	require.NoError(t, err)
	got := (cliCall{args: []string{"token", "issue", "--client-id", "a", "--private-key", bad}}).run(t)
	assert.Equal(t, 2, got.code, got.err)
	assert.Contains(t, got.err, "openssl genpkey")
}

// signTestJWT signs claims with a new key and returns the token and the JWKS.
func signTestJWT(t *testing.T, claims map[string]any) (token, jwks string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key},
		(&jose.SignerOptions{}).WithType("at+jwt").WithHeader("kid", "k1"))
	require.NoError(t, err)
	payload, err := json.Marshal(claims)
	require.NoError(t, err)
	signed, err := signer.Sign(payload)
	require.NoError(t, err)
	token, err = signed.CompactSerialize()
	require.NoError(t, err)
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &key.PublicKey, KeyID: "k1", Algorithm: "ES256", Use: "sig"}}})
	require.NoError(t, err)
	return token, string(set)
}

// TestTokenInspect checks that tokens are decoded offline and never wrongly reported as verified.
func TestTokenInspect(t *testing.T) {
	t.Parallel()
	now := time.Now().Unix()
	token, jwks := signTestJWT(t, map[string]any{
		"iss": "https://a", "sub": "orders", "aud": "api", "jti": "j1", "iat": now, "exp": now + 3599,
	})
	old, oldKeys := signTestJWT(t, map[string]any{"iss": "https://a", "sub": "orders", "iat": now - 7200, "exp": now - 3600})
	_, otherKeys := signTestJWT(t, map[string]any{})

	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	keys, otherFile, oldFile := write("jwks.json", jwks), write("other.json", otherKeys), write("old.json", oldKeys)

	n := newFakeNode(t, map[string][]fakeResponse{"GET /oauth2/jwks": {{200, jwks, nil}}, "GET /keys?x=1": {{200, jwks, nil}}})
	forged := token[:strings.IndexByte(token, '.')+1] + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"\u001b[31mroot","exp":1}`)) + ".AAAA"

	for _, tt := range []struct {
		name  string
		args  []string
		stdin string
		code  int
		shows []string
		asks  bool
	}{
		{
			name: "alone it is not verified", args: []string{token}, shows: []string{
				"NOT verified: anybody could have written this", "valid for 59m", "sub  orders", "alg  ES256",
			},
		},
		{name: "KEYRAFT_ADDR alone asks nobody", args: []string{"-"}, stdin: token + "\n", shows: []string{"NOT verified"}},
		{name: "with the keys it is", args: []string{token, "--jwks", keys}, shows: []string{"signature verified with key k1"}},
		{name: "with a node too", args: []string{token, "--addr", n.URL}, shows: []string{"signature verified with key k1"}, asks: true},
		{
			name: "with a URL too", args: []string{token, "--jwks", n.URL + "/keys?x=1"},
			shows: []string{"signature verified with key k1"}, asks: true,
		},
		{name: "another's keys", args: []string{token, "--jwks", otherFile}, code: 1, shows: []string{"NOT verified: the token's signature does not verify"}},
		{name: "expired, though signed", args: []string{old, "--jwks", oldFile}, code: 1, shows: []string{"signature verified", "EXPIRED 1h0m"}},
		{name: "expired is shown without keys as well", args: []string{old}, shows: []string{"EXPIRED 1h0m"}},
		{name: "a forged one is shown, harmless", args: []string{forged}, shows: []string{"NOT verified, and Keyraft refuses it", "sub   [31mroot"}},
		{name: "a forged one fails with keys", args: []string{forged, "--jwks", keys}, code: 1, shows: []string{"NOT verified, and Keyraft refuses it"}},
		{name: "an opaque token", args: []string{"kr1_abc"}, code: 1, shows: []string{"for an opaque token, use: keyraft token introspect"}},
		{name: "an encrypted one", args: []string{"a.b.c.d.e"}, code: 1, shows: []string{"this is an encrypted JWT"}},
		{name: "half a token", args: []string{"eyJ.eyJ"}, code: 1, shows: []string{"it has 2 parts instead of 3"}},
		{name: "no JSON", args: []string{"abc.def.ghi"}, code: 1, shows: []string{"its header is not JSON in base64url"}},
		{name: "keys that are none", args: []string{token, "--jwks", write("bad.json", `{"keys":7}`)}, code: 1, shows: []string{"the keys of "}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			before := len(n.requests())
			got := n.runCLI(t, cliCall{args: append([]string{"token", "inspect"}, tt.args...), stdin: tt.stdin})
			assert.Equal(t, tt.code, got.code)
			for _, text := range tt.shows {
				assert.Contains(t, got.out+got.err, text, "%q is not shown:\n%s%s", text, got.out, got.err)
			}
			assert.False(t, strings.ContainsRune(got.out+got.err, '\x1b'), "an escape sequence of the token reached the terminal")

			requests := n.requests()[before:]
			assert.Equal(t, tt.asks, len(requests) > 0, "asked %+v", requests)
			for _, r := range requests {
				assert.Empty(t, r.Header.Get("Authorization"), "a secret went along: %+v", r)
				assert.NotContains(t, fmt.Sprint(r), token, "a secret went along: %+v", r)
			}
		})
	}

	got := n.runCLI(t, cliCall{args: []string{"token", "inspect", token, "--jwks", keys, "-o", "json"}})
	var shown struct {
		Verified bool
		Payload  struct{ Sub string }
	}
	err := json.Unmarshal([]byte(got.out), &shown)
	require.NoError(t, err, got.out)
	assert.True(t, shown.Verified)
	assert.Equal(t, "orders", shown.Payload.Sub)
}

// TestIntrospectAsClient checks that --client-id makes the command use that client's credentials.
func TestIntrospectAsClient(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t, map[string][]fakeResponse{"POST /oauth2/introspect": {{200, `{"active":true}`, nil}}})
	got := n.runCLI(t, cliCall{args: []string{"token", "introspect", "tok", "--client-id", "a", "--client-secret", "b"}})
	require.Zero(t, got.code, got.err)
	want := "Basic " + base64.StdEncoding.EncodeToString([]byte("a:b"))
	assert.Equal(t, want, n.requestsAfterLookups()[0].Header.Get("Authorization"))
}

// FuzzInspect: no text makes the decoder panic, and nothing unsigned is verified.
func FuzzInspect(f *testing.F) {
	for _, seed := range []string{
		"", "a.b.c", "eyJhbGciOiJub25lIn0.e30.", "eyJhbGciOiJFUzI1NiJ9.eyJleHAiOjFlMzA4fQ.AA", "e30.e30.e30", "bnVsbA.W10.x", strings.Repeat(".", 9),
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, token string) {
		seen, _, err := decodeToken(token, time.Unix(1700000000, 0))
		if err == nil {
			assert.False(t, seen.Verified, token)
			assert.Regexp(t, "^NOT verified", seen.Verdict, token)
		}
	})
}
