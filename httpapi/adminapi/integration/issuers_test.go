package integration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// issuerKeys returns an external issuer's key as a JWKS, and as public and private PEM.
func issuerKeys(t *testing.T) (jwks, text, private string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err1 := x509.MarshalPKIXPublicKey(&key.PublicKey)
	secret, err2 := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err1)
	require.NoError(t, err2)
	block := func(kind string, b []byte) string {
		quoted, err := json.Marshal(string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b})))
		require.NoError(t, err)
		return string(quoted)
	}
	return string(verify.AppendJWKS(nil, []verify.Key{{ID: "k1", Alg: verify.ES256, Public: &key.PublicKey}})), block("PUBLIC KEY",
		der), block("PRIVATE KEY", secret)
}

func TestTrustedIssuersAreStoredAndValidated(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	jwks, text, private := issuerKeys(t)
	const path, iss = "/admin/v1/trusted-issuers", "https://idp.example"
	at := path + "/~" + base64.RawURLEncoding.EncodeToString([]byte(iss))

	resp := w.call("POST", path, `{"issuer":"`+iss+`","jwks":`+jwks+`,"map_to_user":true,"clients":["app"],"scopes":["read"],"claim_mapping":[{"remote":"dept","local":"department"}],"max_lifetime":"10m"}`)
	require.Equal(t, 201, resp.status, "%v %s", resp.header, resp.body)
	require.Equal(t, at, resp.header.Get("Location"))
	require.NotEmpty(t, resp.header.Get("Etag"))

	got := w.expectJSON(200, "GET", at, "")
	assert.Equal(t, iss, got["issuer"])
	assert.Equal(t, "https://idp.example", got["name"])
	assert.Equal(t, true, got["enabled"])
	assert.Equal(t, 600.0, got["max_lifetime"])
	assert.NotNil(t, got["jwks"])
	w.expectProblem(409, "exists", "issuer", "POST", path, `{"issuer":"`+iss+`","jwks":`+jwks+`}`)

	off := w.expectJSON(200, "PATCH", at, `{"enabled":false}`, "If-Match", resp.header.Get("Etag"))
	assert.Equal(t, false, off["enabled"], "disabled")
	assert.Equal(t, true, off["map_to_user"], "disabled")
	w.expectProblem(412, "precondition_failed", "If-Match", "PUT", at, `{"jwks":`+jwks+`}`, "If-Match", resp.header.Get("Etag"))
	w.expectProblem(412, "precondition_failed", "If-Match", "DELETE", at, "", "If-Match", resp.header.Get("Etag"))
	w.expectProblem(400, "invalid_request", "issuer", "PATCH", at, `{"issuer":"https://other.example"}`)

	got = w.expectJSON(200, "PATCH", at, `{"jwks":null,"pem":`+text+`}`)
	assert.Nil(t, got["jwks"], "with PEM")
	assert.NotNil(t, got["pem"], "with PEM")
	got = w.expectJSON(200, "PATCH", at, `{"pem":null,"jwks_uri":"https://idp.example/jwks"}`)
	assert.Equal(t, "https://idp.example/jwks", got["jwks_uri"], "with a URL")

	for name, tt := range map[string]struct{ field, body string }{
		"a protected claim":            {"claim_mapping", `"jwks":` + jwks + `,"claim_mapping":[{"remote":"x","local":"scope"}]`},
		"a refused address":            {"jwks_uri", `"jwks_uri":"https://0.0.0.0:0/"`},
		"this machine":                 {"jwks_uri", `"jwks_uri":"https://127.0.0.1/jwks"`},
		"in other clothes":             {"jwks_uri", `"jwks_uri":"https://[::ffff:0.0.0.0]:0/jwks"`},
		"plain http":                   {"jwks_uri", `"jwks_uri":"http://idp.example/jwks"`},
		"keys by two ways":             {"jwks_uri", `"jwks":` + jwks + `,"pem":` + text},
		"a symmetric key":              {"jwks", `"jwks":{"keys":[{"kty":"oct","k":"AAAA"}]}`},
		"a private key":                {"pem", `"pem":` + private},
		"a life of a year":             {"max_lifetime", `"jwks":` + jwks + `,"max_lifetime":"8760h"`},
		"what the server owns":         {"generation", `"jwks":` + jwks + `,"generation":3`},
		"another tenant's":             {"tenant", `"jwks":` + jwks + `,"tenant":"acme"`},
		"a scope that is none":         {"scopes", `"jwks":` + jwks + `,"scopes":["a b"]`},
		"a subject claim that is none": {"subject_claim", `"jwks":` + jwks + `,"subject_claim":"a b"`},
		"the same audience twice":      {"audiences", `"jwks":` + jwks + `,"audiences":["a","a"]`},
		"a client without a name":      {"clients", `"jwks":` + jwks + `,"clients":[""]`},
	} {
		t.Run(name, func(t *testing.T) {
			w.expectProblem(400, "invalid_request", tt.field, "POST", path, `{"issuer":"https://x.example",`+tt.body+`}`)
		})
	}

	w.expectProblem(400, "invalid_request", "jwks_uri", "POST", path, `{"issuer":"urn:example:without-discovery"}`)
	w.expectProblem(400, "invalid_request", "issuer", "POST", path, `{"issuer":"`+testnode.Issuer+`","jwks":`+jwks+`}`)
	resp = w.expectProblem(400, "invalid_request", "issuer", "POST", path, `{"issuer":"https://login.microsoftonline.com/{tenantid}/v2.0"}`)
	assert.Contains(t, string(resp.body), "placeholder")

	resp = w.call("DELETE", at, "")
	assert.Equal(t, 204, resp.status, "%s", resp.body)
	w.expectProblem(404, "not_found", "", "GET", at, "")
}
