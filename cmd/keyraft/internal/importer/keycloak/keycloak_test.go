package keycloak

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

func TestKeycloakPasswordsAreBounded(t *testing.T) {
	t.Parallel()
	const secret = `{"value":"AkMF2fytOsozVOtPaIuFLYZLt/cAEDXeil1qbM4xwoI=","salt":"sLLONRHqgwfITO//H5DiLQ=="}`
	const good = `{"hashIterations":5,"algorithm":"argon2","additionalParameters":{"memory":["7168"],"type":["id"],"version":["1.3"],"parallelism":["1"]}}`
	for data, want := range map[string]string{
		good: "<nil>", `{"hashIterations":1300000,"algorithm":"pbkdf2"}`: "<nil>", "": "no readable",
		strings.Replace(good, "7168", "4194304", 1):                 "too much",
		strings.Replace(good, ":5,", ":500,", 1):                    "too much",
		strings.Replace(good, `"id"`, `"d"`, 1):                     "neither",
		`{"hashIterations":2000000000,"algorithm":"pbkdf2-sha512"}`: "too much",
		`{"hashIterations":1,"algorithm":"pbkdf2-sha256"}`:          "too weak",
	} {
		_, err := convertPassword(realmCredential{Type: "password", SecretData: secret, CredentialData: data})
		assert.Contains(t, fmt.Sprint(err), want, "%s: %v", data, err)
	}
}

// TestKeycloakRestrictionsStay changes the real export in ways that must disable a record or require more of it.
func TestKeycloakRestrictionsStay(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change       func(*Realm, *realmUser, *realmClient)
		user, client string
	}{
		"a disabled realm": {func(r *Realm, _ *realmUser, _ *realmClient) { r.Enabled = false },
			"enabled:false", "enabled:false"},
		"an unverified address": {func(r *Realm, _ *realmUser, _ *realmClient) { r.VerifyEmail = true },
			"enabled:false", "enabled:true"},
		"a directory's user": {func(_ *Realm, u *realmUser, _ *realmClient) { u.FederationLink = "ldap" }, "refused", ""},
		"a long mask": {func(_ *Realm, _ *realmUser, c *realmClient) {
			c.Secret = strings.Repeat("*", 32)
		}, "", "refused"},
		"a vault's key": {func(_ *Realm, _ *realmUser, c *realmClient) {
			c.Secret = "${vault.secret-of-the-web-shop}"
		}, "", "refused"},
		"an expired secret": {func(_ *Realm, _ *realmUser, c *realmClient) {
			c.Attributes.Set("client.secret.expiration.time", "9")
		}, "", "refused"},
		"a flow of its own": {func(_ *Realm, _ *realmUser, c *realmClient) {
			c.AuthenticationFlowBindingOverrides["browser"] = "x"
		}, "", "enabled:false"},
		"a code for everybody": {func(r *Realm, _ *realmUser, _ *realmClient) {
			for _, flow := range r.AuthenticationFlows {
				for i := range flow.AuthenticationExecutions {
					flow.AuthenticationExecutions[i].Requirement = "REQUIRED"
				}
			}
		}, "second_factor:true", ""},
	} {
		realm, err := ReadExport("testdata/export", "shop")
		require.NoError(t, err)
		user := &realm.Users[slices.IndexFunc(realm.Users, func(u realmUser) bool { return u.Username == "cat" })]
		client := &realm.Clients[slices.IndexFunc(realm.Clients, func(c realmClient) bool { return c.ClientID == "web" })]
		c.change(realm, user, client)

		k := newConverter(importer.NewMigration(&importer.Importer{}, false), realm)
		k.checkRealm()
		for want, r := range map[*string]*importer.Row{&c.user: k.convertUser(user), &c.client: k.convertClient(client)} {
			assert.Contains(t, fmt.Sprint(r.Result, r.Body), *want, name)
		}
	}
}

func TestAScopeGivesALightweightTokenNoFurtherAudience(t *testing.T) {
	t.Parallel()
	realm, err := parseRealm([]byte(`{"realm":"a","clientScopes":[{"name":"s","protocol":"openid-connect","protocolMappers":[
		{"protocolMapper":"oidc-audience-mapper","config":{"included.custom.audience":"full","access.token.claim":"true"}},
		{"protocolMapper":"oidc-audience-mapper",
			"config":{"included.custom.audience":"both","access.token.claim":"true","lightweight.claim":"true"}}]}],
		"clients":[{"clientId":"c","optionalClientScopes":["s"],"attributes":{"client.use.lightweight.access.token.enabled":"true"}}]}`), "")
	require.NoError(t, err)
	k := newConverter(importer.NewMigration(&importer.Importer{}, false), realm)
	assert.Equal(t, []string{"both"}, k.audiencesOf("s"))
	k.realm.Clients = nil
	assert.Equal(t, []string{"both", "full"}, k.audiencesOf("s"))
}

func TestStricterLoginSettingsAreReported(t *testing.T) {
	t.Parallel()
	for name, values := range map[string][2]string{ // the default, and a stricter value
		"accessCodeLifespanLogin":                   {"1800", "60"},
		"accessCodeLifespanUserAction":              {"300", "60"},
		"webAuthnPolicyUserVerificationRequirement": {`"not specified"`, `"required"`},
		"webAuthnPolicySignatureAlgorithms":         {`[ "ES256", "RS256" ]`, `["ES512"]`},
	} {
		for gaps, value := range values {
			realm, err := parseRealm(fmt.Appendf(nil, `{"realm":"a",%q:%s}`, name, value), "")
			require.NoError(t, err)
			assert.Len(t, realm.Rest.ListGaps("the member", harmlessInRealm), gaps, "%s: %s", name, value)
		}
	}
}

func FuzzKeycloakRealm(f *testing.F) {
	for _, name := range []string{
		"export/shop-users-0.json", "handwritten.json", "realms/mappers.json", "realms/scopes.json", "realms/legacy.json",
	} {
		text, err := os.ReadFile("testdata/" + name)
		require.NoError(f, err)
		f.Add(text)
	}
	f.Add([]byte(`[{"realm":"master"},{"realm":"a","browserFlow":"f","authenticationFlows":[{"alias":"f","authenticationExecutions":[{"flowAlias":"f"}]}],
		"roles":{"realm":[{"name":"r","composites":{"realm":["r"]}}]},"users":[{"username":"u","realmRoles":["r"]}],"clients":[{"clientId":"c","standardFlowEnabled":true,"redirectUris":["https://*/*"]}]}]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		realm, err := parseRealm(text, "")
		if err != nil {
			return
		}
		k := newConverter(importer.NewMigration(&importer.Importer{}, false), realm)
		k.checkRealm()
		for _, r := range slices.Concat(k.convertGroups(), k.convertScopes(), k.convertProviders(), k.convertClients(), k.convertUsers()) {
			if hash, ok := r.Body["password_hash"].(string); ok {
				require.NoError(t, seal.CheckPasswordHash(hash), r.Name)
			}
			require.NotContains(t, fmt.Sprint(r.Body["redirect_uris"]), "*", r.Name)
		}
	})
}
