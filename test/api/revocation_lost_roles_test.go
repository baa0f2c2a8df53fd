package api

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// roleWorld has the scope pay, which needs the role payer or boss, and the open scopes read and later.
type roleWorld struct {
	scimClient
	client *Client
}

func newRoleWorld(t *testing.T) roleWorld {
	s := startSCIM(t)
	s.admin.register("roles", "payer", "boss", "other")
	s.admin.register("scopes", "read", "later")
	s.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"pay","roles":["payer","boss"]}`)
	s.admin.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","refresh_token","client_credentials"]}`)
	w := roleWorld{scimClient: s}
	w.client = w.addClient("c", `"scope":"pay read later offline_access"`)
	return w
}

func (w roleWorld) addClient(id, members string) *Client {
	body := `{"client_id":"` + id + `","skip_consent":true,"grant_types":["password","refresh_token"],` + members + "}"
	return w.admin.AsClient(id, w.admin.Expect(201, "POST", "/admin/v1/clients", body).Field("client_secret"))
}

func (w roleWorld) addPerson(name, members string) string {
	return w.admin.Expect(201, "POST", "/admin/v1/users", `{"username":"`+name+`",`+scimPassword+","+members+"}").Field("id")
}

func passwordGrant(client *Client, name, scope string) Response {
	return client.Expect(200, "POST", "/oauth2/token", newForm("grant_type", "password", "username", name, "password", phrase, "scope", scope))
}

// addApplication returns an application's path, its key's path, and a client with that key.
func (w roleWorld) addApplication(members map[string]any) (app, key string, client *Client) {
	app = w.admin.createApp("Orders", members)
	made := w.admin.expectJSON(201, "POST", app+"/keys",
		`{"key_manager":"resident","key_type":"PRODUCTION","grant_types":["client_credentials"],"scopes":["pay","read","later"]}`)
	return app, app + "/keys/" + text(made, "id"), w.admin.As(keyAuth(made))
}

func ownToken(client *Client, scope string) string {
	return client.Expect(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", scope)).Field("access_token")
}

func TestLosingARoleEndsOnlyTheTokensThatRestOnIt(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(w roleWorld, user, group string){
		"at the source": func(w roleWorld, _, group string) { w.Expect(200, "PUT", group, scimGroup("staff")) },
		"membership": func(w roleWorld, user, _ string) {
			w.admin.Expect(200, "PATCH", "/admin/v1/users/"+user, `{"groups":[]}`)
		},
		"group's roles": func(w roleWorld, _, _ string) { w.admin.Expect(200, "PATCH", "/admin/v1/groups/staff", `{"roles":[]}`) },
		"group":         func(w roleWorld, _, group string) { w.Expect(204, "DELETE", group, nil) },
		"role":          func(w roleWorld, _, _ string) { w.admin.Expect(204, "DELETE", "/admin/v1/roles/payer?force=true", nil) },
		"scope's roles": func(w roleWorld, _, _ string) {
			w.admin.Expect(200, "PATCH", "/admin/v1/scopes/pay", `{"roles":["boss"]}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			w := newRoleWorld(t)
			ann, bob := w.addUser("ann", scimPassword), w.addUser("bob", scimPassword)
			group := w.addGroup("staff", ann, bob)
			w.admin.Expect(200, "PATCH", "/admin/v1/groups/staff", `{"roles":["payer"]}`)
			w.admin.Expect(200, "PATCH", "/admin/v1/users/"+bob, `{"roles":["boss"]}`)
			_, _, owned := w.addApplication(map[string]any{"owner": ann})
			_, _, ownerless := w.addApplication(nil)

			paying := passwordGrant(w.client, "ann", "pay read offline_access")
			ended := []string{paying.Field("access_token"), ownToken(owned, "pay")}
			kept := []string{
				passwordGrant(w.client, "ann", "read").Field("access_token"), passwordGrant(w.client, "bob", "pay").Field("access_token"),
				ownToken(owned, "read"), ownToken(ownerless, "pay"),
			}

			lose(w, ann, group)

			for i, token := range ended {
				assert.True(t, w.admin.isRevoked(token), i)
			}
			for i, token := range kept {
				assert.False(t, w.admin.isRevoked(token), i)
			}

			refresh := newForm("grant_type", "refresh_token", "refresh_token", paying.Field("refresh_token"))
			left := w.client.Expect(200, "POST", "/oauth2/token", refresh)
			assert.Equal(t, "read offline_access", left.Field("scope"))
			assert.False(t, w.admin.isRevoked(left.Field("access_token")))
		})
	}
}

func TestAScopeThatCeasesToIncludeAnotherEndsTheTokensThatItGave(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"all","roles":["other"],"includes":["pay"]}`)
	client := w.addClient("wide", `"scope":"all read"`)
	w.addPerson("ann", `"roles":["other"]`)
	paying, reading := passwordGrant(client, "ann", "pay").Field("access_token"), passwordGrant(client, "ann", "read").Field("access_token")
	w.admin.Expect(200, "PATCH", "/admin/v1/scopes/all", `{"roles":[]}`)
	assert.False(t, w.admin.isRevoked(paying), "everybody may have it now")
	w.admin.Expect(200, "PATCH", "/admin/v1/scopes/all", `{"includes":[]}`)
	assert.True(t, w.admin.isRevoked(paying))
	assert.False(t, w.admin.isRevoked(reading))
}

func TestATokenWithAnIncludedScopeEndsWithThatScopeAndWithEachGiver(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"open","assigned_only":true,"includes":["pay"]}`)
	w.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"all","roles":["other"],"includes":["pay"]}`)
	client, ann := w.addClient("wide", `"scope":"open all"`), w.addPerson("ann", `"roles":["other"]`)
	first := passwordGrant(client, "ann", "pay").Field("access_token")
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"roles":[]}`)
	assert.True(t, w.admin.isRevoked(first))
	second := passwordGrant(client, "ann", "pay").Field("access_token")
	w.admin.Expect(200, "PATCH", "/admin/v1/scopes/pay", `{"assigned_only":true}`)
	assert.True(t, w.admin.isRevoked(second))
}

func TestAKeysOwnTokenEndsWithAScopeThatItsKeyDoesNotList(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.admin.Expect(200, "PATCH", "/admin/v1/scopes/read", `{"includes":["later"]}`)
	ann := w.addPerson("ann", `"roles":["payer"]`)
	_, key, owned := w.addApplication(map[string]any{"owner": ann})
	paying, included, kept := ownToken(owned, "pay"), ownToken(owned, "later"), ownToken(owned, "read")
	w.admin.Expect(200, "PUT", key, `{"grant_types":["client_credentials"],"scopes":["read"]}`)
	assert.True(t, w.admin.isRevoked(paying))
	assert.False(t, w.admin.isRevoked(included))
	w.admin.Expect(200, "PATCH", "/admin/v1/scopes/read", `{"roles":["payer"]}`)
	w.admin.Expect(200, "PATCH", "/admin/v1/scopes/later", `{"roles":["boss"]}`)
	assert.False(t, w.admin.isRevoked(included), "read still gives it")
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"roles":[]}`)
	assert.True(t, w.admin.isRevoked(included))
	assert.True(t, w.admin.isRevoked(kept))
}

func TestAScopeThatIsClosedOrDeletedEndsItsTokens(t *testing.T) {
	t.Parallel()
	for name, closeScope := range map[string]func(admin *Client){
		"assigned only": func(admin *Client) { admin.Expect(200, "PATCH", "/admin/v1/scopes/later", `{"assigned_only":true}`) },
		"deleted": func(admin *Client) {
			admin.Expect(200, "PATCH", "/admin/v1/apis/shop", `{"operations":[{"method":"GET","path":"/*","scopes":["read"]}]}`)
			admin.Expect(204, "DELETE", "/admin/v1/scopes/later", nil)
		},
	} {
		w := newRoleWorld(t)
		w.admin.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"settings":{"refuse_unknown_scopes":true}}`)
		w.addPerson("ann", `"roles":[]`)
		w.admin.Expect(201, "POST", "/admin/v1/apis",
			`{"name":"shop","context":"/shop","subscription":"open","operations":[{"method":"GET","path":"/*","scopes":["read","later"]}]}`)
		dev := w.admin.createDeveloper()
		owned := dev.As(keyAuth(dev.expectJSON(201, "POST", dev.createApp("Mine")+"/keys",
			`{"key_manager":"resident","key_type":"PRODUCTION","grant_types":["client_credentials"],"scopes":["read","later"]}`)))
		ended, kept := []string{ownToken(owned, "later"), passwordGrant(w.client, "ann", "later").Field("access_token")}, ownToken(owned, "read")
		closeScope(w.admin)
		for i, token := range ended {
			assert.True(t, w.admin.isRevoked(token), "%s: %d", name, i)
		}
		assert.False(t, w.admin.isRevoked(kept), name)
	}
}

func TestATokenFromBeforeItsClientWasLinkedEndsWithTheOwnersRole(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	made := w.admin.Expect(201, "POST", "/admin/v1/clients",
		`{"client_id":"old","skip_consent":true,"grant_types":["client_credentials","password"],"scope":"pay"}`)
	client, ann := w.admin.AsClient("old", made.Field("client_secret")), w.addPerson("ann", `"roles":["payer"]`)
	w.addPerson("bob", `"roles":["boss"]`)
	own, ofBob := ownToken(client, "pay"), passwordGrant(client, "bob", "pay").Field("access_token")
	w.admin.expectJSON(201, "POST", w.admin.createApp("Orders", map[string]any{"owner": ann})+"/map-keys",
		object{"key_type": "PRODUCTION", "consumer_key": "old", "consumer_secret": made.Field("client_secret")})
	assert.False(t, w.admin.isRevoked(own))
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"roles":[]}`)
	assert.True(t, w.admin.isRevoked(own))
	assert.False(t, w.admin.isRevoked(ofBob))
}

func TestScopeThatGainsARoleEndsItsTokens(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	_, _, owned := w.addApplication(map[string]any{"owner": w.addPerson("ann", `"roles":["payer"]`)})
	_, _, ownerless := w.addApplication(nil)
	ended := []string{passwordGrant(w.client, "ann", "later").Field("access_token"), ownToken(owned, "later")}
	bob := w.addPerson("bob", `"roles":["boss"]`)
	ended = append(ended, passwordGrant(w.client, "bob", "later").Field("access_token")) // one revocation covers all users
	kept := []string{passwordGrant(w.client, "ann", "pay").Field("access_token"), ownToken(owned, "pay"), ownToken(ownerless, "later")}
	w.admin.Expect(200, "PATCH", "/admin/v1/scopes/later", `{"roles":["boss"]}`)
	for i, token := range ended {
		assert.True(t, w.admin.isRevoked(token), i)
	}
	for i, token := range kept {
		assert.False(t, w.admin.isRevoked(token), i)
	}
	ofBob := passwordGrant(w.client, "bob", "later").Field("access_token")
	assert.False(t, w.admin.isRevoked(ofBob), "he has the role, so he gets a new token")
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+bob, `{"roles":[]}`)
	assert.True(t, w.admin.isRevoked(ofBob), "it rests on the role now")
}

func TestTokenRestsOnTheRolesThatAdmitItOrThatItNames(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	ann := w.addPerson("ann", `"roles":["payer","other"]`)
	w.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"everything","roles":["other"],"includes":["pay"]}`)
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"roles":["other"]}`)
	tokens := map[string]string{}
	for name, members := range map[string]string{
		"only_roles": `"scope":"read","only_roles":["other"]`,
		"claim":      `"scope":"read","claim_rules":[{"claim":"r","source":"roles"}]`,
	} {
		tokens[name] = passwordGrant(w.addClient(name, members), "ann", "read").Field("access_token")
	}
	tokens["includes"] = passwordGrant(w.addClient("wide", `"scope":"everything"`), "ann", "pay").Field("access_token")
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"roles":["other","boss"]}`)
	for name, token := range tokens {
		require.False(t, w.admin.isRevoked(token), name)
	}
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"roles":[]}`)
	for name, token := range tokens {
		assert.True(t, w.admin.isRevoked(token), name)
	}
}

func TestTokenEndsWithTheListsThatItNames(t *testing.T) {
	t.Parallel()

	w := newRoleWorld(t)
	const client = "/admin/v1/clients/app"
	ann := w.addUser("ann", scimPassword)
	group := w.addGroup("staff", ann)
	app := w.addClient("app", `"scope":"read"`)
	w.admin.Expect(200, "PATCH", client, `{"grant_types":["password","client_credentials"]}`)

	patch := func(path, body string) func() { return func() { w.admin.Expect(200, "PATCH", path, body) } }
	remove := func(path string) func() { return func() { w.admin.Expect(204, "DELETE", path, nil) } }
	put := func(body string) func() { return func() { w.Expect(200, "PUT", group, body) } }

	w.admin.register("groups", "desk", "team", "crew")
	patch("/admin/v1/groups/crew", `{"roles":["boss"]}`)()
	user := "/admin/v1/users/" + ann

	for _, c := range []struct {
		name, source string
		isOwn        bool
		give, take   func()
	}{
		{"member leaves", "groups", false, put(scimGroup("staff", ann)), put(scimGroup("staff"))},
		{"group is renamed", "groups", false, put(scimGroup("staff", ann)), put(scimGroup("sales", ann))},
		{"group is deleted", "groups", false, patch(user, `{"groups":["desk"]}`), remove("/admin/v1/groups/desk")},
		{"entitlement", "entitlements", false, patch(user, `{"entitlements":["a","b"]}`), patch(user, `{"entitlements":["b"]}`)},
		{"client's role", "roles", true, patch(client, `{"roles":["other"]}`), patch(client, `{"roles":[]}`)},
		{"client's role for a user", "client:roles", false, patch(client, `{"roles":["other"]}`), patch(client, `{"roles":[]}`)},
		{"client's role is deleted", "roles", true, patch(client, `{"roles":["other"]}`), remove("/admin/v1/roles/other?force=true")},
		{"role of a client's group", "roles", true, patch(client, `{"groups":["crew"]}`), patch("/admin/v1/groups/crew", `{"roles":[]}`)},
		{"client's group", "groups", true, patch(client, `{"groups":["team"]}`), patch(client, `{"groups":["crew"]}`)},
		{"client's group is deleted", "client:groups", false, patch(client, `{"groups":["team"]}`), remove("/admin/v1/groups/team")},
	} {
		issue := func() string {
			if c.isOwn {
				return ownToken(app, "read")
			}
			return passwordGrant(app, "ann", "read").Field("access_token")
		}

		c.give()
		patch(client, `{"claim_rules":[]}`)()
		silent := issue()
		patch(client, `{"claim_rules":[{"claim":"r","source":"`+c.source+`"}]}`)()
		naming := issue()
		patch(client, `{"client_name":"`+c.name+`"}`)()
		require.False(t, w.admin.isRevoked(naming), c.name)

		c.take()
		assert.True(t, w.admin.isRevoked(naming), c.name)
		assert.False(t, w.admin.isRevoked(silent), c.name)
		assert.False(t, w.admin.isRevoked(issue()), c.name)
	}
}

func TestApplicationIsSuspendedUntilSomebodyTakesItOver(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.admin.register("groups", "team")
	ann, bob := w.addPerson("ann", `"roles":["payer"]`), w.addPerson("bob", `"roles":[]`)
	app, _, alone := w.addApplication(map[string]any{"owner": ann})
	_, _, shared := w.addApplication(map[string]any{"owner": ann, "groups": []string{"team"}})
	token, ofGroup, byHerRole := ownToken(alone, "read"), ownToken(shared, "read"), ownToken(shared, "pay")
	preview := w.admin.Expect(200, "POST", "/admin/v1/revocations/preview", `{"subject":"ann"}`)
	assert.Equal(t, map[string]any{"count": 1.0, "names": []any{"Orders"}}, preview.JSON["suspends"])
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+w.addPerson("eve", `"roles":[]`), `{"groups":["team"]}`)
	for name, count := range map[string]any{"ann": 1.0, "eve": 1.0, "bob": nil} {
		found, _ := w.admin.Expect(200, "POST", "/admin/v1/revocations/preview", object{"subject": name}).JSON["shared_applications"].(object)
		assert.Equal(t, count, found["count"], "the shared applications of %s", name)
	}
	suspended := func() []any { return w.admin.Expect(200, "GET", apps+"?suspended=true", nil).JSON["items"].([]any) }
	require.Empty(t, suspended())

	w.admin.Expect(204, "DELETE", "/admin/v1/users/"+ann, nil)
	assert.True(t, w.admin.isRevoked(token))
	assert.True(t, w.admin.isRevoked(byHerRole))
	assert.False(t, w.admin.isRevoked(ofGroup))
	assert.Contains(t, alone.Expect(401, "POST", "/oauth2/token", newForm("grant_type", "client_credentials")).Body, "suspended")
	assert.Len(t, suspended(), 1)

	w.admin.Expect(200, "PATCH", app, `{"owner":"`+bob+`"}`)
	assert.Empty(t, suspended())
	assert.False(t, w.admin.isRevoked(ownToken(alone, "read")))
	w.admin.Expect(204, "DELETE", "/admin/v1/groups/team", nil)
	assert.True(t, w.admin.isRevoked(ofGroup), "its last group is gone")
}

func TestTheApplicationsOfAProgramAreSuspendedWithItsOwn(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	app := w.admin.createApp("Program")
	made := w.admin.Expect(201, "POST", "/admin/v1/clients", object{"scope": "keyraft:applications", "application": path.Base(app)})
	program := w.admin.As("Bearer " + ownToken(w.admin.AsClient(made.Field("client_id"), made.Field("client_secret")), "keyraft:applications"))
	second := w.admin.As(keyAuth(program.expectJSON(201, "POST", program.createApp("Second")+"/keys", keyRequest("resident", "PRODUCTION"))))
	token := ownToken(second, "")
	w.admin.Expect(200, "PATCH", app, `{"enabled":false}`)
	assert.True(t, w.admin.isRevoked(token))
	w.admin.Expect(200, "PATCH", app, `{"enabled":true}`)
	assert.False(t, w.admin.isRevoked(ownToken(second, "")))
	w.admin.Expect(200, "PATCH", app, `{"enabled":false}`)
	w.admin.Expect(204, "DELETE", app, nil)
	assert.Empty(t, w.admin.Expect(200, "GET", apps+"?suspended=true", nil).JSON["items"], "the program works again")
}

func TestAChildAgentCanTakeOverItsParentsDetails(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.admin.Expect(200, "PATCH", "/admin/v1/tenants/default", object{
		"authorization_details_types": []string{"pay"}, "grant_types": []string{"client_credentials", agentExchange},
	})
	owner := w.addPerson("ann", `"roles":[]`)
	parent := w.admin.newAgent("robot", owner, object{"scope": "read", "authorization_details_types": []string{"pay"}})
	token := parent.ownToken("authorization_details", `[{"type":"pay","max":5}]`)
	passed := parent.startChild().Expect(200, "POST", "/oauth2/token", agentExchangeForm(token)).Field("access_token")
	assert.Equal(t, jwtClaims(t, token)["authorization_details"], jwtClaims(t, passed)["authorization_details"])
}

func TestAnAgentOwnsNoApplication(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	made := w.admin.newAgent("robot", w.addPerson("ann", `"roles":["developer"]`), object{"scope": "keyraft:applications"})
	agent := w.admin.As("Bearer " + made.ownToken("scope", "keyraft:applications"))
	assert.Contains(t, agent.Expect(403, "POST", apps, object{"name": "Orders"}).Body, "an agent cannot own")
}

func TestADeveloperCannotFillARecordToKeepItFromChanging(t *testing.T) {
	t.Parallel()
	d := adminOf(t, apitest.StartDev(t))
	app, attributes, request := d.createApp("Orders"), object{}, keyRequest("resident", "PRODUCTION")
	var uris []string
	for i := range 30 {
		attributes[fmt.Sprint(i)] = strings.Repeat("a", 1000)
		uris = append(uris, fmt.Sprint("https://app.example/", i, strings.Repeat("a", 1000)))
	}
	request["redirect_uris"] = uris
	assert.Contains(t, d.Expect(400, "PATCH", app, object{"attributes": attributes}).Body, "bytes in all")
	assert.Contains(t, d.Expect(400, "POST", app+"/keys", request).Body, "bytes in all")
}

func TestAMappedClientLosesItsOwnersScopesWithTheApplication(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.addPerson("ann", `"roles":["payer","developer"]`)
	portal := w.addClient("portal", `"scope":"keyraft:applications"`)
	developer := w.admin.As("Bearer " + passwordGrant(portal, "ann", "keyraft:applications").Field("access_token"))
	made := w.admin.Expect(201, "POST", "/admin/v1/clients", `{"grant_types":["client_credentials"],"scope":"pay","approved":false}`)
	id, secret := made.Field("client_id"), made.Field("client_secret")
	app := developer.createApp("Orders")
	developer.Expect(201, "POST", app+"/map-keys", object{"key_type": "PRODUCTION", "consumer_key": id, "consumer_secret": secret})
	token := ownToken(w.admin.AsClient(id, secret), "pay")
	developer.Expect(204, "DELETE", app, nil)
	assert.True(t, w.admin.isRevoked(token))
}

func TestGatewayRefusesNewTokensOfASuspendedApplicationFromAnotherKeyManager(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	f.addTenant("acme")
	ann := f.Expect(201, "POST", "/admin/v1/users", `{"username":"ann"}`).Field("id")
	app := apps + "/" + f.addKey(&f.Client, "default", "shop", false)
	f.Expect(200, "PATCH", app, object{"owner": ann})
	backup := f.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	earlier := f.jwt(object{"client_id": "shop"})
	f.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"enabled":false}`)
	f.expect(core.Revoked, earlier, "at once")
	later := f.jwt(object{"client_id": "shop", "iat": time.Now().Unix() + 20})
	f.expect(core.Revoked, later, "while it is suspended")
	f.expect(core.Revoked, f.jwt(object{"azp": "other", "client_id": "shop", "iat": time.Now().Unix() + 20}), "by its second name")
	f.expect(core.Revoked, f.jwt(object{"azp": "shop", "client_id": "other", "iat": time.Now().Unix() + 20}), "by its other name")
	f.expectIn("acme", core.Revoked, earlier, "in another tenant")
	f.restoreBackup(backup, "")
	f.close()
	f.startGateway()
	f.awaitReason(core.Revoked, core.Request{Token: later})
	assert.Equal(t, true, f.Expect(200, "GET", app, nil).JSON["suspended"], "after a restore")
	f.Expect(200, "PATCH", app, `{"groups":["team"]}`)
	f.expect("", f.jwt(object{"client_id": "shop", "iat": time.Now().Unix() + 20}), "after a group has taken it over")
	f.expect(core.Revoked, earlier, "what has ended stays so")
}

func TestALeaverDoesNotSuspendAClientThatSheHasOnlyLinked(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	ann := w.addPerson("ann", `"roles":["developer"]`)
	portal := w.addClient("portal", `"scope":"keyraft:applications"`)
	developer := w.admin.As("Bearer " + passwordGrant(portal, "ann", "keyraft:applications").Field("access_token"))
	secret := w.admin.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"payroll","scope":"read"}`).Field("client_secret")
	link := object{"key_type": "PRODUCTION", "consumer_key": "payroll", "consumer_secret": secret}
	developer.Expect(201, "POST", developer.createApp("Mine")+"/map-keys", link)
	w.admin.Expect(204, "DELETE", "/admin/v1/users/"+ann, nil)
	assert.False(t, w.admin.isRevoked(ownToken(w.admin.AsClient("payroll", secret), "read")))
}

func TestASuspendedApplicationGivesNoTestTokenOfALinkedClient(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	secret := text(s.create("clients", object{"client_id": "linked"}), "client_secret")
	dev := s.createDeveloper()
	app := dev.createApp("Shop")
	link := object{"key_type": "PRODUCTION", "consumer_key": "linked", "consumer_secret": secret}
	key := app + "/keys/" + dev.Expect(201, "POST", app+"/map-keys", link).Field("id")
	dev.Await(200, "POST", key+"/token", object{})
	s.Await(200, "PATCH", app, object{"enabled": false})
	dev.Expect(403, "POST", key+"/token", object{})
}

func TestATokenEndsWithTheRolesThatAnotherIssuerGave(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts", "claim_mappings": []object{{"remote": "r", "local": "roles"}}})
	f.create("roles", object{"name": "payer"})
	f.create("scopes", object{"name": "pay", "roles": []string{"payer"}})
	const bearer = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	gate := f.createMachine("gate", object{"grant_types": []string{agentExchange, bearer}, "scope": "pay"})
	subject := f.jwt(object{"aud": "sts", "r": []string{"payer"}, "scp": "pay", "scope": "pay"})
	exchange := agentExchangeForm(subject, "subject_token_type", agentJWT, "scope", "pay")
	exchanged := gate.Await(200, "POST", "/oauth2/token", exchange).Field("access_token")
	f.create("trusted-issuers", object{
		"name": "jobs", "issuer": f.world.URL, "jwks_uri": f.world.URL + "/jwks", "roles_claim": "r", "roles_by_name": true,
	})
	assert.True(t, f.isRevoked(exchanged), "the trusted issuer's rules count now")
	for _, step := range []struct {
		change string
		ends   bool
	}{
		{`{"role_mapping":[{"remote":"payer","local":"payer"}]}`, true}, {`{"one_time":false}`, false}, {`{"roles_claim":"roles"}`, true},
	} {
		assertion := f.jwt(object{"aud": f.issuer, "r": []string{"payer"}, "scp": nil})
		token := gate.Await(200, "POST", "/oauth2/token", newForm("grant_type", bearer, "assertion", assertion, "scope", "pay"))
		f.patch("trusted-issuers/jobs", 200, step.change)
		assert.Equal(t, step.ends, f.isRevoked(token.Field("access_token")), step.change)
	}
}

func TestATokenEndsWithTheRoleThatGaveItAnAudience(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.admin.register("roles", "shop/buyer")
	client := w.addClient("shop-app", `"scope":"read","claim_rules":[{"claim":"aud","source":"keycloak:role_clients"}]`)
	ann := "/admin/v1/users/" + w.addPerson("ann", `"roles":["shop/buyer","other"]`)
	token := passwordGrant(client, "ann", "read").Field("access_token")
	w.admin.Expect(200, "PATCH", ann, `{"roles":["shop/buyer"]}`)
	assert.False(t, w.admin.isRevoked(token))
	w.admin.Expect(200, "PATCH", ann, `{"roles":[]}`)
	assert.True(t, w.admin.isRevoked(token))
}

func TestAdmittingFewerRolesEndsAClientsAccessTokens(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.addPerson("ann", `"roles":["payer","boss"]`)
	elsewhere := passwordGrant(w.addClient("d", `"scope":"read"`), "ann", "read").Field("access_token")
	for _, step := range []struct {
		roles string
		ends  bool
	}{{`["payer"]`, true}, {`["payer","boss"]`, false}, {`["boss"]`, true}, {`[]`, false}} {
		grant := passwordGrant(w.client, "ann", "read offline_access")
		w.admin.Expect(200, "PATCH", "/admin/v1/clients/c", `{"only_roles":`+step.roles+`}`)
		assert.Equal(t, step.ends, w.admin.isRevoked(grant.Field("access_token")), step.roles)
		w.client.Expect(200, "POST", "/oauth2/token", newForm("grant_type", "refresh_token", "refresh_token", grant.Field("refresh_token")))
	}
	assert.False(t, w.admin.isRevoked(elsewhere))
}

func TestAClientThatBecomesPublicLosesItsRefreshTokens(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	w.addPerson("ann", `"roles":[]`)
	token := passwordGrant(w.client, "ann", "read offline_access").Field("refresh_token")
	w.admin.Expect(200, "PATCH", "/admin/v1/clients/c", `{"token_endpoint_auth_method":"none"}`)
	refusal := w.admin.As("").Send("POST", "/oauth2/token", newForm("grant_type", "refresh_token", "refresh_token", token, "client_id", "c"))
	assert.Equal(t, "invalid_grant", refusal.Field("error"))
}

func TestWithdrawingConsentEndsTheTokensThatNeededNone(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	ann := w.addPerson("ann", `"roles":[]`)
	passwordGrant(w.client, "ann", "read offline_access")
	w.admin.Expect(200, "PATCH", "/admin/v1/clients/c", `{"grant_types":["password"]}`)
	token := passwordGrant(w.client, "ann", "read").Field("access_token")
	w.admin.Expect(204, "DELETE", "/admin/v1/users/"+ann+"/consents/c", nil)
	assert.True(t, w.admin.isRevoked(token))
	assert.False(t, w.admin.isRevoked(passwordGrant(w.client, "ann", "read").Field("access_token")))
}

func TestAProvidersRolesEndWhenTheyAreReadInAnotherWay(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	f.create("scopes", object{"name": "read", "roles": []string{"developer"}})
	for change, ends := range map[string]bool{
		`{"display_name":"Corp"}`:                                   false,
		`{"roles_claim":null}`:                                      true,
		`{"roles_claim":"teams"}`:                                   true,
		`{"role_mapping":[{"remote":"staff","local":"developer"}]}`: false,
		`{"roles_by_name":false}`:                                   true,
	} {
		f.patch(corpProvider, 200, `{"roles_claim":"groups","role_mapping":null,"roles_by_name":true}`)
		_, grant := f.loginAtCorp(object{"groups": []string{"developer"}})
		f.patch(corpProvider, 200, change)
		assert.Equal(t, ends, f.isRevoked(text(grant, "access_token")), change)
		renewed := f.webToken(200, "grant_type", "refresh_token", "refresh_token", text(grant, "refresh_token"))
		assert.Equal(t, ends, !strings.Contains(text(renewed, "scope"), "read"), change)
	}
}

func TestARecheckTakesAwayTheRolesThatItsIDTokenLacks(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1, "roles_claim": "groups", "roles_by_name": true})
	f.create("scopes", object{"name": "read", "roles": []string{"developer"}})
	online, offline := f.loginAtCorp(object{"groups": []string{"developer"}})
	for i, groups := range []any{[]string{"developer"}, nil} {
		token := f.corp.Token("k1", object{"aud": "keyraft", "groups": groups, "iat": time.Now().Unix() - 300}) // by a slow clock
		asked := f.corp.State().Refreshes
		f.corp.Change(func(s *testpeer.ProviderState) { s.RefreshedID = token })
		testwait.Until(t, "a recheck", func() bool {
			offline = f.webToken(200, "grant_type", "refresh_token", "refresh_token", text(offline, "refresh_token"))
			return f.corp.State().Refreshes > asked
		})
		assert.Equal(t, i == 1, f.isRevoked(text(online, "access_token")), groups)
		assert.Equal(t, i == 0, strings.Contains(text(offline, "scope"), "read"), "the refresh that has asked")
	}
}

func TestAClaimGoesWithTheRuleThatMappedIt(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"claim_mapping": []object{{"remote": "level", "local": "clearance"}}})
	grant, _ := f.loginAtCorp(object{"level": "R&D"})
	user := "/admin/v1/users/" + subjectOf(t, grant)
	assert.Contains(t, f.Expect(200, "PATCH", user, `{"claims":{"desk":"7"}}`).Body, "clearance")
	f.patch(corpProvider, 200, `{"claim_mapping":null}`)
	f.loginAtCorp(object{"level": "R&D"})
	assert.Equal(t, map[string]any{"desk": "7"}, f.Expect(200, "GET", user, nil).JSON["claims"])
}

func TestARecheckGivesNoRoleBack(t *testing.T) {
	t.Parallel()
	const own, other = `{"remote":"a","local":"developer"}`, `{"remote":"b","local":"developer"}`
	f := newSignalFixture(t, object{"recheck_after": 1, "max_unconfirmed": 0, "roles_claim": "groups"})
	f.create("scopes", object{"name": "read", "roles": []string{"developer"}})
	f.patch(corpProvider, 200, `{"role_mapping":[`+own+","+other+`]}`)
	_, grant := f.loginAtCorp(object{"groups": []string{"a"}})
	f.patch(corpProvider, 200, `{"role_mapping":[`+other+`]}`)

	f.corp.Change(func(s *testpeer.ProviderState) { s.RefreshedID = "unreadable" })
	testwait.Until(t, "a recheck that fails", func() bool { return f.refreshStatus(grant) == 503 })
	token := f.corp.Token("k1", object{"aud": "keyraft", "groups": []string{"b"}})
	f.corp.Change(func(s *testpeer.ProviderState) { s.RefreshedID = token })
	require.Equal(t, 200, f.refreshStatus(grant), "the provider's new refresh token was stored")
	assert.NotContains(t, f.webToken(200, "grant_type", "refresh_token", "refresh_token", text(grant, "refresh_token"))["scope"], "read")
}

func TestARecheckWithoutAnIDTokenReadsOnlyTheRolesOfUserinfo(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1, "roles_claim": "groups", "roles_by_name": true})
	tell := func(userinfo object) { f.corp.Change(func(s *testpeer.ProviderState) { s.Userinfo = userinfo }) }
	for _, inIDToken := range []object{{"groups": []string{"developer"}}, nil} {
		tell(object{"sub": "bob"})
		_, earlier := f.loginAtCorp(nil)
		tell(object{"sub": "bob", "groups": []string{"developer"}})
		f.loginAtCorp(inIDToken)
		user := "/admin/v1/users/" + subjectOf(t, earlier)
		require.Equal(t, []any{"developer"}, f.Expect(200, "GET", user, nil).JSON["roles"])
		tell(object{"sub": "bob"})
		asked := f.corp.State().Refreshes
		testwait.Until(t, "a recheck", func() bool { return f.refreshStatus(earlier) == 200 && f.corp.State().Refreshes > asked })
		assert.Equal(t, inIDToken != nil, strings.Contains(f.Expect(200, "GET", user, nil).Body, "developer"), inIDToken)
	}
}

func TestARecheckWithoutAnIDTokenBelievesAUserinfoThatNamesTheRoles(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1, "roles_claim": "groups", "roles_by_name": true})
	f.corp.Change(func(s *testpeer.ProviderState) { s.Userinfo = object{"sub": "bob"} })
	_, grant := f.loginAtCorp(object{"groups": []string{"developer"}})
	user := "/admin/v1/users/" + subjectOf(t, grant)
	require.Equal(t, []any{"developer"}, f.Expect(200, "GET", user, nil).JSON["roles"])

	f.corp.Change(func(s *testpeer.ProviderState) { s.Userinfo = object{"sub": "bob", "groups": []string{}} })
	testwait.Until(t, "the loss of the role", func() bool {
		return f.refreshStatus(grant) == 200 && !strings.Contains(f.Expect(200, "GET", user, nil).Body, "developer")
	})
}

func TestRolesComeFromTheProvidersAccessTokenIfNowhereElse(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1, "roles_claim": "realm_access.roles", "roles_by_name": true})
	issue := func(changes object) {
		token := f.sign("k1", object{"aud": "account", "realm_access": object{"roles": []string{"developer"}}}, changes)
		f.corp.Change(func(s *testpeer.ProviderState) { s.AccessToken = token })
	}
	rolesOf := func(grant object) any {
		return f.Expect(200, "GET", "/admin/v1/users/"+subjectOf(t, grant), nil).JSON["roles"]
	}
	check := func() string { return f.Expect(200, "POST", "/admin/v1/"+corpProvider+"/check", nil).Body }
	for _, changes := range []object{{"sub": "eve"}, {"iss": "https://other.example"}, {"realm_access": nil}} {
		issue(changes)
		grant, _ := f.loginAtCorp(nil)
		assert.Empty(t, rolesOf(grant), changes)
		assert.Contains(t, check(), `had no claim \"realm_access.roles\"`, changes)
	}
	issue(nil)
	grant, _ := f.loginAtCorp(object{"realm_access": object{"roles": []string{}}})
	assert.Empty(t, rolesOf(grant), "the ID token comes first")
	_, grant = f.loginAtCorp(nil)
	assert.Equal(t, []any{"developer"}, rolesOf(grant))
	assert.NotContains(t, check(), "had no claim")

	recheck := func() {
		asked := f.corp.State().Refreshes
		testwait.Until(t, "a recheck", func() bool { return f.refreshStatus(grant) == 200 && f.corp.State().Refreshes > asked })
	}
	recheck()
	assert.Equal(t, []any{"developer"}, rolesOf(grant))
	issue(object{"realm_access": nil})
	recheck()
	assert.Empty(t, rolesOf(grant))
}

func TestARecheckOfALinkedLoginTakesItsRoles(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"link_email": true, "roles_claim": "groups", "roles_by_name": true, "recheck_after": 1})
	claims := object{"email": "bob@corp.example", "email_verified": true, "groups": []string{"developer"}}
	first, _ := f.loginAtCorp(object{"groups": claims["groups"]})
	f.create("users", object{"username": "bob@corp.example", "email": "bob@corp.example", "email_verified": true})
	f.patch(corpProvider, 200, `{"provision":false}`) // her first account is of no more use
	_, linked := f.loginAtCorp(claims)
	require.Equal(t, []string{"developer"}, f.heldRoles(subjectOf(t, linked)))
	user, token := "/admin/v1/users/"+subjectOf(t, first), f.corp.Token("k1", object{"aud": "keyraft"})
	f.corp.Change(func(s *testpeer.ProviderState) { s.RefreshedID = token })
	testwait.Until(t, "a recheck to take the role", func() bool {
		return f.refreshStatus(linked) == 200 && len(f.heldRoles(subjectOf(t, linked))) == 0
	})

	f.corp.Change(func(s *testpeer.ProviderState) {
		s.Refusal = map[string]string{"error": "invalid_grant", "error_description": "User disabled"}
	})
	testwait.Until(t, "a refusal", func() bool { return f.refreshStatus(linked) == 400 })
	assert.Equal(t, false, f.Expect(200, "GET", user, nil).JSON["enabled"])
	claims["auth_time"] = time.Now().Unix()
	f.loginAtCorp(claims)
}
