package api

import (
	"crypto/tls"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestConformanceConfig follows the Config OP plan and the discovery modules of the logout and FAPI 2.0
// plans.
func TestConformanceConfig(t *testing.T) {
	t.Parallel()
	node := apitest.Start(t, map[string]string{"dev": "true", "dev-tls": "true"})
	client := newTLSClient(t, nil)
	get := func(address, media string) map[string]any {
		t.Helper()
		r := NewClient(t, address, "").Via(client).Expect(200, "GET", "", nil)
		require.NotNil(t, r.JSON, "%s: %s", address, r.Body)
		require.Equal(t, media, r.Header.Get("Content-Type"), address)
		return r.JSON
	}
	adminOf(t, node).Via(client).Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["authorization_code","refresh_token","implicit"]}`)

	metadata := get(node.URL+"/.well-known/openid-configuration", "application/json")
	other := get(node.URL+"/.well-known/oauth-authorization-server", "application/json")
	assert.Equal(t, node.URL, metadata["issuer"])
	assert.Equal(t, node.URL, other["issuer"])
	for name, value := range metadata {
		address, _ := value.(string)
		if strings.HasSuffix(name, "_endpoint") || strings.HasSuffix(name, "_uri") {
			assert.Regexp(t, "^https://", address, name)
		}
	}
	absentFields := missingFields(metadata, "authorization_endpoint", "token_endpoint", "userinfo_endpoint", "jwks_uri",
		"registration_endpoint", "end_session_endpoint",
		"pushed_authorization_request_endpoint")
	assert.Empty(t, absentFields)
	for name, needed := range map[string][]string{
		"response_types_supported": {"code", "id_token", "id_token token"}, "grant_types_supported": {"authorization_code", "implicit"},
		"response_modes_supported": {"query", "fragment", "form_post"}, "subject_types_supported": {"public", "pairwise"},
		"id_token_signing_alg_values_supported": {"RS256", "PS256", "ES256"}, "userinfo_signing_alg_values_supported": {"RS256", "PS256"},
		"request_object_signing_alg_values_supported": {"RS256", "PS256"}, "dpop_signing_alg_values_supported": {"PS256", "ES256", "EdDSA"},
		"token_endpoint_auth_methods_supported":            {"client_secret_basic", "client_secret_post", "private_key_jwt"},
		"code_challenge_methods_supported":                 {"S256"},
		"token_endpoint_auth_signing_alg_values_supported": {"RS256", "PS256", "ES256"}, "scopes_supported": {"openid", "profile", "email", "address", "phone"},
		"claims_supported": {"sub", "name", "email", "address", "phone_number"}, "acr_values_supported": {"urn:keyraft:acr:1fa"},
	} {
		for _, value := range needed {
			if !slices.Contains(toStrings(metadata[name]), value) {
				t.Errorf("%s is %v, without %s", name, metadata[name], value)
			}
		}
	}
	for _, name := range []string{
		"claims_parameter_supported", "request_parameter_supported", "request_uri_parameter_supported", "require_request_uri_registration",
		"frontchannel_logout_supported", "frontchannel_logout_session_supported", "backchannel_logout_supported", "backchannel_logout_session_supported",
		"authorization_response_iss_parameter_supported",
	} {
		assert.Equal(t, true, metadata[name], name)
	}
	keys, _ := get(metadata["jwks_uri"].(string), "application/jwk-set+json")["keys"].([]any)
	var ids []string
	for _, k := range keys {
		key, _ := k.(map[string]any)
		absentFields := missingFields(key, "kid", "kty", "use", "alg")
		assert.Empty(t, absentFields)
		assert.Nil(t, key["d"])
		assert.Nil(t, key["k"])
		ids = append(ids, key["kid"].(string))
	}
	slices.Sort(ids)
	require.NotEmpty(t, ids)
	assert.Len(t, slices.Compact(slices.Clone(ids)), len(ids))
}

// TestConformanceTLS checks that TLS 1.2 allows only the cipher suites of RFC 9325 §4.2, as FAPI 2.0
// requires.
func TestConformanceTLS(t *testing.T) {
	t.Parallel()

	node := apitest.Start(t, map[string]string{"dev": "true", "dev-tls": "true"})
	address := strings.TrimPrefix(node.URL, "https://")
	good := map[uint16]bool{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: true, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: true,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: true, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: true,
	}

	some := 0
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if !slices.Contains(suite.SupportedVersions, tls.VersionTLS12) {
			continue
		}

		conn, err := tls.Dial("tcp", address,
			&tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite.ID}})
		if err == nil {
			some++
			_ = conn.Close()
		}
		if err == nil && !good[suite.ID] {
			t.Errorf("%s is taken", suite.Name)
		}
	}
	assert.NotZero(t, some, "nothing is taken over TLS 1.2")

	for version, taken := range map[uint16]bool{tls.VersionTLS11: false, tls.VersionTLS13: true} {
		conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS10, MaxVersion: version})
		if (err == nil) != taken {
			t.Errorf("%s: %v", tls.VersionName(version), err)
		}
		if err == nil {
			_ = conn.Close()
		}
	}
}
