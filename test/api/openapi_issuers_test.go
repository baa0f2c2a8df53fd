package api

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// checkTrustedIssuers covers trusted issuers and token exchange.
func (h *openAPISuite) checkTrustedIssuers() {
	const path, iss = "trusted-issuers", "https://idp.example"
	one := path + "/~aHR0cHM6Ly9pZHAuZXhhbXBsZQ"
	jwks := json.RawMessage(`{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k1","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`)
	body := map[string]any{
		"issuer": iss, "jwks": jwks, "map_to_user": true, "audiences": []string{"keyraft"}, "subject_claim": "user", "clients": []string{"app"},
		"scopes": []string{"read"}, "max_lifetime": "10m", "token_exchange": true,
		"claim_mapping": []map[string]string{{"remote": "dept", "local": "department"}},
	}
	h.checkAdmin("POST", path, body, 201)
	h.checkAdmin("POST", path, body, 409)
	h.checkAdmin("POST", path, map[string]any{"issuer": "https://x.example", "jwks_uri": "https://0.0.0.0:0/"}, 400)
	h.checkAdmin("GET", path+"?limit=1", nil, 200)
	h.checkAdmin("GET", path+"?limit=x", nil, 400)
	got := h.checkAdmin("GET", one, nil, 200)
	h.checkAdmin("PUT", one, map[string]any{"jwks_uri": "https://idp.example/jwks", "enabled": false}, 200, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PUT", one, map[string]any{"jwks": jwks}, 412, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PATCH", one, map[string]any{"enabled": nil}, 200)
	h.checkAdmin("PATCH", one, map[string]any{"colour": "red"}, 400)
	h.checkAdmin("POST", one+"/subjects", map[string]any{"subject": "job"}, 200)
	h.checkAdmin("POST", one+"/subjects", map[string]any{"subject": ""}, 400)
	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)
	h.checkSAMLIssuers(path)

	const grant = "urn:ietf:params:oauth:grant-type:token-exchange"
	svc := h.checkAdmin("POST", "clients", map[string]any{
		"client_id": "exchanger", "grant_types": []string{"client_credentials", grant}, "scope": "read",
		"resources":               []string{"https://api.example"},
		"token_exchange_subjects": []string{"https://api.example"}, "token_exchange_audiences": []string{"https://api.example"},
		"token_exchange_impersonation": true,
	}, 201)
	auth := apitest.BasicAuth("exchanger", svc.Field("client_secret"))
	own := h.check(apiCall{method: "POST", path: "/oauth2/token", body: "grant_type=client_credentials&resource=https://api.example", auth: auth, status: 200})
	form := "grant_type=" + url.QueryEscape(grant) + "&subject_token_type=urn:ietf:params:oauth:token-type:access_token&subject_token="
	h.check(apiCall{method: "POST", path: "/oauth2/token", body: form + own.Field("access_token"), auth: auth, status: 200})
	h.check(apiCall{method: "POST", path: "/oauth2/token", body: form + "x", auth: auth, status: 400})
	h.check(apiCall{
		method: "POST", path: "/oauth2/token",
		body: "grant_type=" + url.QueryEscape("urn:ietf:params:oauth:grant-type:jwt-bearer") + "&assertion=x", auth: auth, status: 400,
	})
	h.checkAdmin("DELETE", "clients/exchanger", nil, 204)
}

func (h *openAPISuite) checkSAMLIssuers(path string) {
	certificate := string(samlCertificate(h.t))
	body := map[string]any{
		"issuer": "urn:idp", "kind": "saml", "certificates": []string{certificate},
		"roles_claim": "http://wso2.org/claims/role", "role_mapping": []map[string]string{{"remote": "a", "local": "b"}},
	}
	h.checkAdmin("POST", path, body, 201)
	h.checkAdmin("GET", path+"/urn:idp", nil, 200)
	h.checkAdmin("PATCH", path+"/urn:idp", map[string]any{"certificates": certificate}, 200)
	h.checkAdmin("PATCH", path+"/urn:idp", map[string]any{"metadata": "<EntityDescriptor/>"}, 400)
	h.checkAdmin("PATCH", path+"/urn:idp", map[string]any{"metadata": "https://idp.example/metadata", "certificates": nil}, 200)
	h.checkAdmin("POST", path+"/urn:idp/check", nil, 200)
	h.checkAdmin("POST", path+"/none/check", nil, 404)
	h.checkAdmin("DELETE", path+"/urn:idp", nil, 204)
	auth := apitest.BasicAuth("exchanger", "wrong")
	h.check(apiCall{
		method: "POST", path: "/oauth2/token",
		body: "grant_type=" + url.QueryEscape("urn:ietf:params:oauth:grant-type:saml2-bearer") + "&assertion=x", auth: auth, status: 401,
	})
}

// samlCertificate returns an identity provider's certificate as PEM.
func samlCertificate(t testing.TB) []byte {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(1, 0), NotAfter: time.Unix(1<<33, 0)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
