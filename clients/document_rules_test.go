package clients

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

var urlIDs = map[string]bool{
	"https://app.example/client.json": true, "https://App.example:8443/a/b/?v=1": true, "https://[::1]/c": true, "https://app.example/.well-known/c": true,
	"https://app.example": false, "https://app.example/": false, "https://app.example/?a=/b": false,
	"https://app.example?/a": false, "http://app.example/c": false,
	"https://app.example/a/../c": false, "https://app.example/./c": false, "https://app.example/a/%2E%2e/c": false,
	"https://app.example/a/..;/c":  false,
	"https://app.example/a/..%5Cc": false, "https://app.example/c#": false, "https://good.example@evil.example/c": false,
	"https://@app.example/c": false,
	"https://app.example./c": false, "https://äpp.example/c": false, "https://app.example/a b": false,
	`https://app.example/"`: false, "https:///c": false,
	"https://app.example/" + strings.Repeat("c", maxURLID): false,
}

func TestURLClientIDsAreValidated(t *testing.T) {
	t.Parallel()
	for id, valid := range urlIDs {
		err := checkURLID(id)
		assert.Equal(t, valid, err == nil, "%.60s: %v", id, err)
	}
}

// FuzzCheckURLID checks that the tenant's policy and the HTTP client see the same host in a valid ID.
func FuzzCheckURLID(f *testing.F) {
	for id := range urlIDs {
		f.Add(id)
	}
	f.Fuzz(func(t *testing.T, id string) {
		if checkURLID(id) != nil {
			return
		}
		u, err := url.Parse(id)
		require.NoError(t, err)
		assert.Equal(t, strings.ToLower(u.Host), strings.ToLower(state.DocumentHost(id)), "the host of %q for the policy", id)
	})
}

func TestDocumentPolicyHostsAreValidated(t *testing.T) {
	t.Parallel()
	tenant := &state.Tenant{Settings: &state.TenantSettings{DocumentHosts: []string{"a.example", "b.example:443", "*.c.example", "[::1]"}}}
	for host, want := range map[string]bool{
		"a.example": true, "A.example:8443": true, "b.example": true, "b.example:443": true, "x.y.c.example:1": true,
		"[::1]": true, "[::1]:8443": true,
		"x.a.example": false, "xa.example": false, "a.example.evil.example": false, "b.example:8443": false,
		"c.example": false, "xc.example": false, "evil.example/.c.example": false,
	} {
		assert.Equal(t, want, tenant.AllowsDocument("https://"+host+"/c"), host)
	}
}

func FuzzParseDocument(f *testing.F) {
	const id, start = "https://app.example/c", `{"client_id":"https://app.example/c","client_name":"App","redirect_uris":["http://localhost/cb"]`
	for _, seed := range []string{
		"", "null", "[]", start + "}", start + `,"skip_consent":true,"jwks":{"keys":[7]},"grant_types":null}`, start + `,"token_endpoint_auth_methods_supported":[]}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		d, err := parseDocument(id, body)
		if err != nil {
			return
		}
		method, _ := jsonString(d["token_endpoint_auth_method"])
		assert.Contains(t, []string{"none", "private_key_jwt"}, method)
		assert.Nil(t, d["skip_consent"])
	})
}
