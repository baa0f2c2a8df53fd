package adminapi_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"testing"

	"github.com/keyraft/keyraft/sdk/verify"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// issuerKeys returns an external issuer's key as a JWKS, and as public and private PEM.
func issuerKeys(t *testing.T) (jwks, text, private string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err1 := x509.MarshalPKIXPublicKey(&key.PublicKey)
	secret, err2 := x509.MarshalPKCS8PrivateKey(key)
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	block := func(kind string, b []byte) string {
		quoted, err := json.Marshal(string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b})))
		if err != nil {
			t.Fatal(err)
		}
		return string(quoted)
	}
	return string(verify.AppendJWKS(nil, []verify.Key{{ID: "k1", Alg: verify.ES256, Public: &key.PublicKey}})), block("PUBLIC KEY", der), block("PRIVATE KEY", secret)
}

func TestTrustedIssuers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	jwks, text, private := issuerKeys(t)
	const path, iss = "/admin/v1/trusted-issuers", "https://idp.example"
	at := path + "/~" + base64.RawURLEncoding.EncodeToString([]byte(iss))
	a := w.call("POST", path, `{"issuer":"`+iss+`","jwks":`+jwks+`,"map_to_user":true,"clients":["app"],"scopes":["read"],"claim_mapping":[{"remote":"dept","local":"department"}],"max_lifetime":"10m"}`)
	if a.status != 201 || a.header.Get("Location") != at || a.header.Get("Etag") == "" {
		t.Fatalf("%d %v %s", a.status, a.header, a.body)
	}
	got := w.expectJSON(200, "GET", at, "")
	if got["issuer"] != iss || got["name"] != nil || got["enabled"] != true || got["max_lifetime"] != 600.0 || got["jwks"] == nil {
		t.Errorf("it is %v", got)
	}
	w.expectProblem(409, "exists", "issuer", "POST", path, `{"issuer":"`+iss+`","jwks":`+jwks+`}`)
	off := w.expectJSON(200, "PATCH", at, `{"enabled":false}`, "If-Match", a.header.Get("Etag"))
	if off["enabled"] != false || off["map_to_user"] != true {
		t.Errorf("disabled: %v", off)
	}
	w.expectProblem(412, "precondition_failed", "If-Match", "PUT", at, `{"jwks":`+jwks+`}`, "If-Match", a.header.Get("Etag"))
	w.expectProblem(412, "precondition_failed", "If-Match", "DELETE", at, "", "If-Match", a.header.Get("Etag"))
	w.expectProblem(400, "invalid_request", "issuer", "PATCH", at, `{"issuer":"https://other.example"}`)
	if got := w.expectJSON(200, "PATCH", at, `{"jwks":null,"pem":`+text+`}`); got["jwks"] != nil || got["pem"] == nil {
		t.Errorf("with PEM: %v", got)
	}
	if got := w.expectJSON(200, "PATCH", at, `{"pem":null,"jwks_uri":"https://idp.example/jwks"}`); got["jwks_uri"] != "https://idp.example/jwks" {
		t.Errorf("with a URL: %v", got)
	}
	for name, tt := range map[string]struct{ field, body string }{
		"a protected claim":            {"claim_mapping", `"jwks":` + jwks + `,"claim_mapping":[{"remote":"x","local":"scope"}]`},
		"a private address":            {"jwks_uri", `"jwks_uri":"https://169.254.169.254/latest"`},
		"this machine":                 {"jwks_uri", `"jwks_uri":"https://127.0.0.1/jwks"`},
		"in other clothes":             {"jwks_uri", `"jwks_uri":"https://[::ffff:10.0.0.1]/jwks"`},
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
	if a := w.call("DELETE", at, ""); a.status != 204 {
		t.Errorf("%d %s", a.status, a.body)
	}
	w.expectProblem(404, "not_found", "", "GET", at, "")
}
