package clients

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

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

func TestURLsAsClientIDs(t *testing.T) {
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
		if u, err := url.Parse(id); err != nil || !strings.EqualFold(u.Host, state.DocumentHost(id)) {
			t.Errorf("%q has the host %q for the policy", id, state.DocumentHost(id))
		}
	})
}

func TestHostsOfThePolicy(t *testing.T) {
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
		if method, _ := jsonString(d["token_endpoint_auth_method"]); method != "none" && method != "private_key_jwt" || d["skip_consent"] != nil {
			t.Errorf("%s", d)
		}
	})
}
