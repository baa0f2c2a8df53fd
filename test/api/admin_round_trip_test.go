package api

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// createOneOfEachKind creates records of every kind that has a PUT, and returns their paths.
func createOneOfEachKind(t *testing.T, s *fixture) []string {
	paths := []string{
		"/admin/v1/registration-policy", "/admin/v1/key-managers/resident", "/admin/v1/tenants/default", "/admin/v1/key-managers/okta",
	}
	add := func(kind string, body map[string]any) {
		t.Helper()
		paths = append(paths, s.Await(201, "POST", "/admin/v1/"+kind, body).Header.Get("Location"))
	}
	type object = map[string]any
	pair := []object{{"remote": "staff", "local": "clerk"}}
	jwks := json.RawMessage(testproof.New(t).JWKS(t, "k1"))
	s.awaitSAMLKey()
	metadata := strings.Replace(s.getText("/saml/metadata"), `entityID="`+s.issuer+`/saml/metadata"`, `entityID="urn:wiki"`, 1)
	svc := testpeer.NewService(t, "HTTP/localhost")

	add("roles", object{"name": "clerk", "description": "Takes orders"})
	add("groups", object{"name": "staff", "roles": []string{"clerk"}})
	add("scopes", object{"name": "orders:read", "roles": []string{"clerk"}, "claims": []string{"groups"}})
	add("users", object{
		"username": "bob", "password": phrase, "email": "bob@example.com", "email_verified": true,
		"roles": []string{"clerk"}, "claims": object{"team": "<a&b>"},
	})
	add("clients", object{
		"client_id": "rich", "redirect_uris": []string{callback}, "skip_consent": true, "access_token_typ": "JWT",
		"refresh_grace": 0, "scope": "openid",
	})
	add("clients", object{"client_id": "signs", "token_endpoint_auth_method": "private_key_jwt", "jwks": jwks})
	add("apis", object{
		"name": "orders", "audience": mcp, "subscription": "self_service", "subscription_role": "clerk", "sandbox": true,
		"access_token_typ": "JWT", "operations": []object{{"path": "/*", "scopes": []string{"orders:read"}}},
	})
	add("apis", object{"name": "closed", "audience": "closed"})
	add("tenants", object{"id": "acme", "hosts": []string{"login.acme.example"}, "branding": object{"name": "Acme"}, "settings": object{
		"access_token_lifetime": "5m", "narrow_scopes": true, "password_min_length": 14, "lockout_time": 60,
		"refresh_grace": 0, "default_audience": mcp,
	}})
	add("trusted-issuers", object{
		"issuer": "https://ci.example", "jwks": jwks, "bound_claims": object{"repository": []string{"acme/*"}}, "max_lifetime": "10m",
	})
	add("scim-sources", object{"name": "hr", "trust_email": true})
	add("plans", object{"name": "gold", "rate": object{"limit": 5, "per": "second"}, "quota": object{"limit": 100, "per": "day"}})
	add("webhooks", object{"name": "crm", "url": "https://crm.example/keyraft", "events": []string{"quota.*"}, "enabled": false})
	add("cross-app-rules", object{
		"name": "chat", "client_id": "web", "audience": "https://auth.chat.example", "groups": []string{"staff"}, "scopes": []string{"read"},
	})
	add("identity-providers", object{
		"name": "corp", "issuer": "https://127.0.0.1:1", "client_id": "x", "client_secret": "a secret",
		"roles_claim": "groups", "role_mapping": pair,
	})
	add("identity-providers", object{"name": "partner", "kind": "saml", "metadata": metadata})
	add("service-providers", object{"entity_id": "urn:wiki", "metadata": metadata, "name_format": "email"})
	add("user-stores", object{
		"name": "STAFF", "type": "ldap", "urls": []string{"ldap://127.0.0.1:1"}, "user_base": "ou=people,dc=example,dc=com",
		"bind_dn": "cn=reader,dc=example,dc=com", "bind_password": "a secret", "timeout": "1s",
	})
	add("kerberos-realms", object{
		"name": svc.Realm, "services": []string{svc.Name}, "keytab": base64.StdEncoding.EncodeToString(svc.Keytab), "clock_skew": "2m",
	})
	s.addOkta("okta", testokta.Start(t).URL)

	app := s.createApp("Shop", object{
		"owner": s.getUser("alice")["id"], "attributes": object{"a": "b"}, "tenants": []string{"acme"}, "default_audience": mcp,
	})
	paths = append(paths, app)
	for _, manager := range []string{"resident", "okta"} {
		key := s.expectJSON(201, "POST", app+"/keys", keyRequest(manager, "PRODUCTION"))
		paths = append(paths, app+"/keys/"+text(key, "id"))
		if manager == "resident" {
			paths = append(paths, "/admin/v1/clients/"+text(key, "consumer_key"), "/t/acme/admin/v1/clients/"+text(key, "consumer_key"))
		}
	}
	return paths
}

// withoutVersion returns the JSON of a record without the members that every write changes.
func withoutVersion(record map[string]any) string {
	record = maps.Clone(record)
	delete(record, "generation")
	delete(record, "updated_at")
	if record["name"] == "resident" { // the built-in key manager is first stored when it is changed
		delete(record, "created_at")
	}
	return apitest.ToJSON(record)
}

func TestWhatWasReadCanBePutBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	paths := createOneOfEachKind(t, s)

	doc := readDocument(t)
	canPatch := map[string]bool{}
	for template, item := range doc.Paths.Map() {
		if item.Put == nil || !strings.HasPrefix(template, "/admin/v1/") && !strings.HasPrefix(template, "/devportal/v1/") {
			continue
		}
		pattern := regexp.MustCompile("^" + regexp.MustCompile(`\{[^}]+\}`).ReplaceAllString(template, "[^/]+") + "$")
		assert.True(t, slices.ContainsFunc(paths, pattern.MatchString), "createOneOfEachKind creates no record for PUT %s", template)
		for _, path := range paths {
			canPatch[path] = canPatch[path] || pattern.MatchString(path) && item.Patch != nil
		}
	}

	for _, path := range paths {
		t.Run(path, func(t *testing.T) {
			c := s.forTest(t)
			read := c.Expect(200, "GET", path, nil)
			methods := []string{"PUT", "PUT"} // the second one sends an outdated version
			if canPatch[path] {
				methods = append(methods, "PATCH")
			}
			for _, method := range methods {
				c.Expect(200, method, path, read.Body)
				now := c.expectJSON(200, "GET", path, nil)
				require.Equal(t, withoutVersion(read.JSON), withoutVersion(now), method)
			}
			for _, member := range []string{"created_at", "client_id_issued_at", "generation", "updated_at"} {
				changed := c.expectJSON(200, "GET", path, nil)
				if value, has := changed[member].(float64); has {
					changed[member] = value + 1000
					assert.Equal(t, member, c.expectJSON(400, "PUT", path, changed)["field"], "a changed %s", member)
				}
			}
		})
	}
}

func TestOnlyAnUpdateThatSaysSoEnablesARecord(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, path := range createOneOfEachKind(t, s) {
		isShared := strings.HasPrefix(path, "/t/acme/")
		isNeeded := strings.HasSuffix(path, "/default") || strings.HasSuffix(path, "/resident")
		if _, canBeDisabled := s.expectJSON(200, "GET", path, nil)["enabled"]; !canBeDisabled || isNeeded || isShared {
			continue
		}
		t.Run(path, func(t *testing.T) {
			c := s.forTest(t)
			record := c.expectJSON(200, "PATCH", path, `{"enabled":false}`)
			delete(record, "enabled")
			assert.Equal(t, false, c.expectJSON(200, "PUT", path, record)["enabled"], "after a PUT without it")
			record = c.expectJSON(200, "GET", path, nil)
			record["enabled"] = nil
			assert.Equal(t, false, c.expectJSON(200, "PUT", path, record)["enabled"], "after a PUT with null")
			assert.Equal(t, false, c.expectJSON(200, "PATCH", path, `{"enabled":null}`)["enabled"], "after a PATCH with null")
			assert.Equal(t, true, c.expectJSON(200, "PATCH", path, `{"enabled":true}`)["enabled"])
		})
	}
}

func TestAnImportThatSaysNothingEnablesNoAPI(t *testing.T) {
	t.Parallel()
	d := adminOf(t, apitest.StartDev(t))
	send := func(status string) any {
		document := `{"type":"api","version":"v4.2.0","data":{"name":"Pay","version":"1","context":"/pay",` + status +
			`"operations":[{"target":"/a","verb":"GET"}]}}`
		answer := d.Send("POST", "/admin/v1/api-imports", map[string]any{"document": document, "name": "pay", "overwrite": true})
		require.Less(t, answer.Status, 300, answer.Body)
		return d.expectJSON(200, "GET", "/admin/v1/apis/pay", nil)["enabled"]
	}
	assert.Equal(t, false, send(`"lifeCycleStatus":"BLOCKED",`))
	assert.Equal(t, false, send(""))
}

// A tenant shows each setting at the top level and in "settings". A script changes one of the two.
func TestATenantSettingChangesInEitherPlace(t *testing.T) {
	t.Parallel()
	d := adminOf(t, apitest.StartDev(t))
	const at = "/admin/v1/tenants/acme"
	d.expectJSON(201, "POST", "/admin/v1/tenants", map[string]any{"id": "acme", "access_token_lifetime": 100})
	read := d.expectJSON(200, "GET", at, nil)
	read["settings"].(map[string]any)["access_token_lifetime"] = 200
	read["narrow_scopes"] = true
	now := d.expectJSON(200, "PUT", at, read)
	assert.Equal(t, 200.0, now["access_token_lifetime"], "after the change")
	assert.Equal(t, true, now["narrow_scopes"], "after the change")
	d.expectJSON(400, "PUT", at, read) // the server cannot tell any more which of the two values is the new one

	read = d.expectJSON(200, "GET", at, nil)
	read["state"] = "suspended"
	d.expectJSON(400, "PUT", at, read)

	own := d.forTenant("acme").As("Bearer " + d.Expect(201, "POST", at+"/admin-tokens", map[string]any{"name": "own"}).Field("token"))
	read = own.expectJSON(200, "GET", at, nil)
	read["display_name"] = "Acme"
	read = own.expectJSON(200, "PATCH", at, read)
	read["allow_never_expires"] = true
	own.expectJSON(403, "PATCH", at, read)
}
