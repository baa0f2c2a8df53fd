package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// revokeAtWorld revokes a subject of world, and returns the answer with its only ending.
func revokeAtWorld(admin *Client, subject string) (answer, ending object) {
	admin.t.Helper()
	answer = revokeAndWait(admin, object{"key_manager": "world", "subject": subject})
	assert.Equal(admin.t, true, answer["complete"])
	require.Len(admin.t, answer["ended"], 1)
	return answer, answer["ended"].([]any)[0].(object)
}

func TestAPersonIsRevokedByAnyOfHerNamesInAnyCase(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"user_claims": []string{"preferred_username"}})
	other := f.jwt(object{"sub": "ERIN"})
	for typed, hers := range map[string]string{"erin": "erin", "Finn": "finn", "gail": "Gail", "HUGO": "Hugo"} {
		token := f.jwt(object{"sub": "id-of-" + hers, "preferred_username": hers})
		f.expect("", token, "before the revocation")
		answer, ending := revokeAtWorld(&f.Client, typed)
		f.expect(core.Revoked, token, typed)
		assert.Equal(t, []any{"sub", "preferred_username"}, ending["claims"])
		assert.Equal(t, object{"status": "unconfirmed", "sessions_ended": false}, ending["user"])
		assert.Equal(t, []any{
			`nobody has confirmed that world has a user "` + typed + `", so check the spelling; ` +
				"the key manager's check with a user shows which names reach her tokens",
			"her sessions and refresh tokens at world can give her new tokens until you end them there",
		}, answer["warnings"])
	}
	f.expect("", other, "a sub in another case")
	assert.Nil(t, revokeAndWait(&f.Client, object{"key_manager": "world", "client_id": "shop"})["warnings"])
}

// addOkta makes world the tokens of an Okta organisation.
func addOkta(t *testing.T, isGlobal bool) (*foreignFixture, *testokta.Organisation) {
	f, okta := newForeignFixture(t, nil), testokta.Start(t)
	f.Expect(204, "DELETE", "/admin/v1/key-managers/world?purge=true", nil)
	f.create("key-managers", object{
		"name": "world", "type": "okta", "global": isGlobal, "issuer": okta.URL + "/oauth2/default", "further_issuers": []string{f.world.URL},
		"certificates": object{"kind": "jwks", "value": f.world.URL + "/jwks"}, "client_claims": []string{"azp"},
		"connection": object{"apiKey": testokta.APIKey},
	})
	f.awaitEvents() // the token would pass at the earlier key manager too
	f.awaitReason("", core.Request{Token: f.jwt(object{"sub": "first"})})
	return f, okta
}

func TestAPersonIsLookedUpAndSignedOutAtHerServer(t *testing.T) {
	t.Parallel()
	f, okta := addOkta(t, false)
	erin := okta.AddUser("erin@corp.example")
	token := f.jwt(object{"sub": "erin@corp.example", "uid": erin.ID})
	f.expect("", token, "before the revocation")
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "erin", "issued_before": 1000})
	f.Expect(200, "POST", "/admin/v1/revocations/preview", object{"key_manager": "world", "subject": "erin"})
	assert.True(t, erin.IsSignedIn(), "after a preview, and a revocation of older tokens")

	answer, ending := revokeAtWorld(&f.Client, "erin")
	f.expect(core.Revoked, token, "a token without the typed name")
	assert.False(t, erin.IsSignedIn())
	assert.Equal(t, object{"status": "confirmed", "subjects": []any{erin.ID}, "sessions_ended": true}, ending["user"])
	assert.Nil(t, answer["warnings"])

	token = f.jwt(object{"sub": "gone@corp.example"})
	answer, _ = revokeAtWorld(&f.Client, "gone@corp.example")
	f.expect(core.Revoked, token, "a user whom the server has deleted")
	assert.Equal(t, []any{`world knows no user "gone@corp.example"; check the spelling, unless she has been deleted there`}, answer["warnings"])

	f.patch("key-managers/world", 200, `{"connection":{"apiKey":"expired"}}`)
	finn := okta.AddUser("finn@corp.example")
	token = f.jwt(object{"sub": "finn@corp.example", "uid": finn.ID})
	answer, ending = revokeAtWorld(&f.Client, "finn@corp.example")
	f.expect(core.Revoked, token, "while the server refuses Keyraft")
	assert.Equal(t, "unconfirmed", ending["user"].(object)["status"])
	assert.Contains(t, apitest.ToJSON(answer["warnings"]), "she could not be looked up")
}

func TestOnlyAnOperatorSignsAPersonOutAtAGlobalKeyManager(t *testing.T) {
	t.Parallel()
	f, okta := addOkta(t, true)
	erin := okta.AddUser("erin@corp.example")
	for _, admin := range []*Client{f.addTenant("acme"), f.createAdminOfDefault("a")} {
		_, ending := revokeAtWorld(admin, "erin")
		assert.Equal(t, object{"status": "unconfirmed", "sessions_ended": false}, ending["user"])
	}
	assert.True(t, erin.IsSignedIn())
	revokeAtWorld(&f.Client, "erin")
	assert.False(t, erin.IsSignedIn())
}

// addProviderAtWorld lets users sign in at world too, under the name corp.
func (f *foreignFixture) addProviderAtWorld() {
	f.commit(&command.PutIdentityProvider{Provider: &state.IdentityProvider{
		Tenant: "default", Name: "corp", Id: "p1", Kind: "oidc", Issuer: f.world.URL, ClientId: "keyraft",
	}})
}

func TestEndingAnAccountReachesTheKeyManagerAtWhichSheSignsIn(t *testing.T) {
	t.Parallel()

	f := newForeignFixture(t, object{"global": true})
	f.addTenant("acme")
	f.addProviderAtWorld()
	stranger := f.jwt(object{"sub": "stranger"})

	for name, end := range map[string]func(id string){
		"disabled":   func(id string) { f.patch("users/"+id, 200, `{"enabled":false}`) },
		"deleted":    func(id string) { f.Expect(204, "DELETE", "/admin/v1/users/"+id, nil) },
		"signed-out": func(id string) { f.Expect(204, "DELETE", "/admin/v1/users/"+id+"/logins", nil) },
		"named":      func(id string) { revokeAtWorld(f.createAdminOfDefault(id), id) },
		"prefixed":   func(id string) { revokeAtWorld(f.createAdminOfDefault(id), "corp/"+id) },
		"revoked": func(id string) {
			warnings := apitest.ToJSON(revokeAndWait(&f.Client, object{"subject": "corp/" + id})["warnings"])
			assert.NotContains(t, warnings, "nothing has ended")
		},
	} {
		f.commit(&command.PutUser{User: &state.User{
			Tenant: "default", Id: name, Username: "corp/" + name, Key: "corp/" + name, Store: "p1", StoreUser: "sub-" + name,
		}})

		token := f.jwt(object{"sub": "sub-" + name})
		preview := f.Expect(200, "POST", "/admin/v1/revocations/preview", object{"subject": name})
		assert.Contains(t, apitest.ToJSON(preview.JSON["ended"]), "sub-"+name)
		revokeAndWait(&f.Client, object{"subject": name, "key_manager": "resident"})
		f.expect("", token, "before she is "+name)

		end(name)
		f.expect(core.Revoked, token, name)
		f.expectIn("acme", "", token, name)
	}

	f.expect("", stranger, "another user of that server")
}

func TestALeaverIsSignedOutAtHerKeyManager(t *testing.T) {
	t.Parallel()

	f, okta := addOkta(t, false)
	f.addProviderAtWorld()
	s := newSCIMClient(&f.Client, "hr", `"identity_provider":"corp","join_by":"externalId"`)

	addUser := func(name string) (id, subject string) {
		f.commit(&command.PutUser{User: &state.User{
			Tenant: "default", Id: name, Username: "corp/" + name, Key: "corp/" + name, Store: "p1", StoreUser: name + "@corp.example",
		}})
		return name, name + "@corp.example"
	}
	provision := func(name string) (id, subject string) { return s.addPerson(name), "s" + name }

	id, subject := addUser("stays")
	colleague := okta.AddUser(subject)
	f.patch("users/"+id, 200, `{"name":"Still here"}`)

	for name, c := range map[string]struct {
		add func(name string) (id, subject string)
		end func(id string)
	}{
		"disabled":    {addUser, func(id string) { f.patch("users/"+id, 200, `{"enabled":false}`) }},
		"deleted":     {addUser, func(id string) { f.Expect(204, "DELETE", "/admin/v1/users/"+id, nil) }},
		"deactivated": {provision, func(id string) { s.change(200, "/Users/"+id, `{"op":"replace","path":"active","value":false}`) }},
		"removed":     {provision, func(id string) { s.Expect(204, "DELETE", "/Users/"+id, nil) }},
	} {
		id, subject := c.add(name)
		there := okta.AddUser(subject)
		token := f.jwt(object{"sub": "renamed", "uid": there.ID})

		c.end(id)
		testwait.Until(t, "she is signed out when "+name, func() bool { return !there.IsSignedIn() })
		f.awaitReason(core.Revoked, core.Request{Token: token})
	}

	assert.True(t, colleague.IsSignedIn())
}

func (f *foreignFixture) createAdminOfDefault(name string) *Client {
	return f.As("Bearer " + text(f.create("tenants/default/admin-tokens", object{"name": name}), "token"))
}

func TestASCIMSourcesLeaverLosesHerTokensAtTheKeyManager(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"externalId", "userName"} {
		f := newForeignFixture(t, nil)
		f.addProviderAtWorld()
		s := newSCIMClient(&f.Client, "hr", `"identity_provider":"corp","join_by":"`+key+`"`)
		for name, end := range map[string]func(path string){
			"Ann": func(path string) { s.change(200, path, `{"op":"replace","path":"active","value":false}`) },
			"Bob": func(path string) { s.Expect(204, "DELETE", path, nil) },
		} {
			id := s.addPerson(name)
			token := f.jwt(object{"sub": "s" + name, "username": strings.ToLower(name)})
			f.expect("", token, "before "+name+" leaves")
			end("/Users/" + id)
			f.expect(core.Revoked, token, name+" by "+key)
		}
	}
}
