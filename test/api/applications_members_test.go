package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/test/testutil/testokta"
)

// teamFixture has the group team, and the open API bank, whose scope pay needs the role boss.
type teamFixture struct {
	*apiKeyFixture
	tool *Client
}

func newTeamFixture(t *testing.T) teamFixture {
	b := newAPIKeyFixture(t)
	b.create("groups", object{"name": "team"})
	b.create("roles", object{"name": "boss"})
	b.create("scopes", object{"name": "pay", "roles": []string{"boss"}})
	b.create("apis", object{"name": "bank", "subscription": "open", "resources": []object{{"path": "/*", "scopes": []string{"pay"}}}})
	b.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"]}`)
	tool := object{"grant_types": []string{"password"}, "scope": "keyraft:applications", "skip_consent": true}
	return teamFixture{b, b.createMachine("tool", tool)}
}

// addBoss returns a Client and the ID of a new developer with the role boss.
func (b teamFixture) addBoss(name string, groups ...string) (*Client, string) {
	user := b.create("users", object{"username": name, "password": phrase, "roles": []string{"developer", "boss"}, "groups": groups})
	return b.As("Bearer " + passwordGrant(b.tool, name, "keyraft:applications").Field("access_token")), text(user, "id")
}

func TestOnlyAdministratorsDeleteAnApplicationWithoutAnOwner(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	member, _ := b.addBoss("mia", "team")
	app := b.createApp("Till", object{"groups": []string{"team"}})
	member.Expect(200, "GET", app, nil)
	member.Expect(403, "DELETE", app, nil)
	b.Expect(204, "DELETE", app, nil)
}

func TestAPIKeysAndTestTokensEndWhenTheirHolderLosesTheApplication(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	rules := []object{{"kind": "custom", "value": "[A-Za-z0-9_-]{43}"}}
	b.addOkta("corp", testokta.Start(t).URL, object{"token_handling": rules})
	b.close()
	b.audience = []string{"*"}
	b.startGateway()
	b.createMachine("marker", nil)
	b.create("groups", object{"name": "guests"})
	b.create("groups", object{"name": "temps"})
	owner, ownerID := b.addBoss("owner")
	heir, heirID := b.addBoss("heir", "team")
	member, memberID := b.addBoss("member", "team")
	guest, _ := b.addBoss("guest", "guests")
	temp, _ := b.addBoss("temp", "temps")
	app := b.createApp("Till", object{"owner": ownerID, "groups": []string{"team", "guests", "temps"}})
	var keys []string
	for _, manager := range []string{"resident", "corp"} {
		keys = append(keys, app+"/keys/"+b.Await(201, "POST", app+"/keys", keyRequest(manager, "PRODUCTION")).Field("id"))
	}
	equip := func(who *Client) []gateway.Request {
		_, apiKey := b.newKey(who, app, object{"api": "orders"})
		all := []gateway.Request{apiKey}
		for _, key := range keys {
			all = append(all, gateway.Request{Token: who.Await(200, "POST", key+"/token", object{}).Field("access_token")})
		}
		return all
	}
	expect := func(want gateway.Reason, what string, all []gateway.Request) {
		revokeAndWait(&b.Client, object{"client_id": "marker"})
		for i, r := range all {
			assert.Equal(t, want, b.reason(r), "%s, credential %d", what, i)
		}
	}
	ends := func(what string, all []gateway.Request, change func()) {
		expect("", "before "+what, all)
		change()
		expect(gateway.Revoked, "after "+what, all)
	}
	ofHeir := equip(heir)
	ends("leaving the group", equip(member), func() { b.patch("users/"+memberID, 200, `{"groups":[]}`) })
	ends("unsharing", equip(guest), func() { b.Await(200, "PATCH", app, object{"groups": []string{"team", "temps"}}) })
	ends("the group's deletion", equip(temp), func() { b.Await(204, "DELETE", "/admin/v1/groups/temps", nil) })
	ends("a handover", equip(owner), func() { b.Await(200, "PATCH", app, object{"owner": heirID}) })
	ofHeir = append(ofHeir, equip(heir)...)
	b.Await(200, "PATCH", app, object{"owner": ownerID})
	ends("a former owner's leaving the group", ofHeir, func() { b.patch("users/"+heirID, 200, `{"groups":[]}`) })
}

func TestAProgramsTestTokenEndsWhenItLosesTheApplication(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	_, heir := b.addBoss("heir")
	for name, end := range map[string]func(app string){
		"replaced": func(app string) { b.Await(200, "PATCH", app, object{"owner": heir}) },
		"disabled": func(string) { b.patch("clients/disabled", 200, `{"enabled":false}`) },
		"revoked":  func(string) { revokeAndWait(&b.Client, object{"client_id": "revoked"}) },
		"subject":  func(string) { revokeAndWait(&b.Client, object{"subject": "subject"}) },
		"deleted":  func(string) { b.Await(204, "DELETE", "/admin/v1/clients/deleted", nil) },
	} {
		program := b.As("Bearer " + ownToken(b.createMachine(name, object{"scope": "keyraft:applications"}), "keyraft:applications"))
		app := program.createApp(name)
		b.Await(200, "PATCH", app, object{"groups": []string{"team"}}) // so that the application goes on
		key := app + "/keys/" + program.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")).Field("id")
		token := program.Await(200, "POST", key+"/token", object{}).Field("access_token")
		assert.False(t, b.isRevoked(token), name)
		end(app)
		assert.True(t, b.isRevoked(token), name)
	}
}

func TestOnlyItsOwnerSharesAnApplicationWithAFurtherGroup(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	b.create("groups", object{"name": "staff"})
	owner, _ := b.addBoss("owner", "team", "staff")
	member, _ := b.addBoss("member", "team", "staff")
	app := owner.createApp("Till", object{"groups": []string{"team"}})
	member.Expect(200, "PATCH", app, object{"description": "Takes money"})
	member.Expect(403, "PATCH", app, object{"groups": []string{"team", "staff"}})
	owner.Expect(200, "PATCH", app, object{"groups": []string{"team", "staff"}})
}
