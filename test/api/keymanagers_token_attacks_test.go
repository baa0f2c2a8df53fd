package api

import (
	"encoding/base64"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestChangedKeySetReplacesTheOldOne checks that a changed key set replaces the old set, and that random kids do not
// cause repeated fetches.
func TestChangedKeySetReplacesTheOldOne(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme := b.partners["acme"]
	old := core.Request{Token: acme.Token("k1", nil)}
	b.awaitReason("", old)
	late := core.Request{Token: acme.Token("k1", map[string]any{"jti": "late"})}
	acme.AddKey("k2")
	fresh := core.Request{Token: acme.Token("k2", nil)}
	acme.DropKey("k1")
	b.awaitReason("", fresh)
	b.awaitReason(core.UnknownKey, late)

	acme.AddKey("stray")
	before := acme.KeyFetchCount()
	token := acme.Token("stray", nil)
	_, rest, _ := strings.Cut(token, ".")
	var flood sync.WaitGroup
	for i := range 8 {
		flood.Go(func() {
			for n := range 500 {
				head := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"alg":"ES256","typ":"JWT","kid":"random-%d-%d"}`, i, n))
				if got := b.reason(core.Request{Token: head + "." + rest}); got != core.UnknownKey {
					t.Errorf("a random kid: %q", got)
					return
				}
				if got := b.reason(fresh); got != "" {
					t.Errorf("a good token beside the flood: %q", got)
					return
				}
			}
		})
	}
	flood.Wait()
	n := acme.KeyFetchCount() - before
	assert.LessOrEqual(t, n, int64(1), "4000 random kids made the key set be fetched %d times", n)
}

// TestIssuersAreComparedByteByByte checks that a kid and a subject are scoped to their exact issuer.
func TestIssuersAreComparedByteByByte(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme, globex := b.partners["acme"], b.partners["globex"]
	b.awaitReason("", core.Request{Token: acme.Token("k1", nil)})
	b.awaitReason("", core.Request{Token: globex.Token("k1", nil)})
	for issuer, want := range map[any]core.Reason{
		acme.URL + "/": core.UnknownIssuer, strings.ToUpper(acme.URL): core.UnknownIssuer,
		" " + acme.URL: core.UnknownIssuer, nil: core.UnknownIssuer,
		globex.URL: core.BadSignature, b.node.Ready["issuer"]: core.UnknownKey,
	} {
		got := b.reason(core.Request{Token: acme.Token("k1", map[string]any{"iss": issuer})})
		assert.Equal(t, want, got, "acme signs for the issuer %v", issuer)
	}
}

// TestKeyManagerReceivesOnlyItsOwnTokens checks that each issuer and token format belongs to one key manager. A
// key manager receives only its own tokens for introspection.
func TestKeyManagerReceivesOnlyItsOwnTokens(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme := b.partners["acme"]
	twin := b.partners["globex"].KeyManager(map[string]any{"order": 9, "kind": "reference", "value": "twin_"})
	twin["name"] = "twin"
	overlap := acme.KeyManager(map[string]any{"order": 9, "kind": "custom", "value": "[a-z]+_[0-9]{4}"})
	overlap["name"], overlap["issuer"] = "overlap", "https://overlap.example"
	for field, body := range map[string]any{"issuer": twin, "token_handling": overlap} {
		if got := b.Await(409, "POST", "/admin/v1/key-managers", apitest.ToJSON(body)).JSON; !strings.HasPrefix(fmt.Sprint(got["field"]), field) {
			t.Errorf("%v, want a refusal of %s", got, field)
		}
	}
	b.awaitReason("", core.Request{Token: "acme_1"})
	for i := range 50 {
		b.reason(core.Request{Token: fmt.Sprint("acme_", i)})
		b.reason(core.Request{Token: fmt.Sprint("nobodys-", i)})
	}
	for _, name := range []string{"globex", "initech"} {
		assert.Zero(t, b.partners[name].IntrospectionCount(), name)
	}
}

// TestHangingKeyManagerAffectsOnlyItsTokens checks that the tokens of a hanging key manager are rejected within a time
// limit. Other tokens are unaffected.
func TestHangingKeyManagerAffectsOnlyItsTokens(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	for _, name := range []string{"acme", "globex"} {
		b.awaitReason("", core.Request{Token: name + "_1"})
	}
	b.partners["acme"].HangIntrospection()
	var flood sync.WaitGroup
	for i := range 200 {
		flood.Go(func() {
			got := b.reason(core.Request{Token: fmt.Sprint("acme_hangs_", i)})
			assert.Equal(t, core.Unreachable, got, "a token that nobody answers for")
		})
	}
	start := time.Now()
	for i := range 100 {
		require.Empty(t, b.reason(core.Request{Token: fmt.Sprint("globex_", i)}), "a token of another key manager")
		got := b.reason(core.Request{Token: "kr1_" + strings.Repeat("A", 59)})
		require.Equal(t, core.Inactive, got, "an opaque token of ours")
	}
	t.Logf("200 questions to others in %s", time.Since(start))
	flood.Wait()
}

// TestTenantHeaderOpensNoOtherTenant checks that the tenant header gives a credential no access to another tenant's data or
// key managers.
func TestTenantHeaderOpensNoOtherTenant(t *testing.T) {
	t.Parallel()

	b := newGatewayFixture(t)
	b.create("tenants", map[string]any{"id": "umbrella"})
	b.turnOn("wso2_gateways", "default", "umbrella")
	credential := b.create("gateways", map[string]any{"name": "theirs", "tenants": []string{"umbrella"}})["credential"].(string)

	ask := func(method, path, tenant, body string) (int, string) {
		t.Helper()
		auth := apitest.BasicAuth("admin", credential)
		if strings.HasPrefix(path, "/gateway/") {
			auth = "Bearer " + credential
		}
		return statusAndBody(b.As(auth).Send(method, path, body, "xWSO2Tenant", tenant))
	}

	for _, list := range []string{"keymanagers", "revokedjwt", "apis", "scopes"} {
		for tenant, want := range map[string]int{"carbon.super": 404, "default": 404, "": 404, "umbrella": 200, "ALL": 200} {
			if list == "revokedjwt" && tenant == "" { // all of the credential's tenants
				want = 200
			}
			status, body := ask("GET", "/internal/data/v1/"+list, tenant, "")
			assert.Equal(t, want, status, "%s of %q", list, tenant)
			assert.NotContains(t, body, "acme", "%s of %q", list, tenant)
		}
	}

	status, body := ask("POST", "/internal/data/v1/notify", "", `{"type":"consumer_app_revocation_event","consumerKey":"shop","revocationTime":1}`)
	assert.Equal(t, 403, status, "a notice of a gateway: %s", body)

	for _, path := range []string{"introspect", "key-managers/refresh"} {
		status, body := ask("POST", "/gateway/v1/"+path, "", "tenant=default&key_manager=acme&token=acme_1")
		assert.Equal(t, 404, status, "%s of another tenant's key manager: %s", path, body)
	}
	assert.Zero(t, b.partners["acme"].IntrospectionCount())
}

// TestNothingIsCompressed checks that responses are not compressed. The compressed length could reveal a
// secret next to attacker-controlled text.
func TestNothingIsCompressed(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, path := range []string{
		"/login", "/account", "/admin/v1/clients", "/gateway/v1/key-managers", "/internal/data/v1/keymanagers", "/oauth2/jwks", "/portal",
	} {
		resp := s.Send("GET", path, nil, "Accept-Encoding", "gzip, br, zstd, deflate")
		got := resp.Header.Get("Content-Encoding")
		assert.Empty(t, got, path)
		assert.Less(t, resp.Status, 500, path)
	}
}
