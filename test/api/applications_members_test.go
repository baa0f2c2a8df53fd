package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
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
	b.create("apis", object{"name": "bank", "subscription": "open", "operations": []object{{"path": "/*", "scopes": []string{"pay"}}}})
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

func TestATestTokenIsItsClientsToken(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	member, id := b.addBoss("member", "team")
	app := b.createApp("Till", object{"groups": []string{"team"}})
	key := b.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	token := member.Await(200, "POST", app+"/keys/"+key.Field("id")+"/token", object{}).Field("access_token")

	b.patch("users/"+id, 200, `{"enabled":false}`)
	assert.False(t, b.isRevoked(token), "after its developer has left")
	revokeAndWait(&b.Client, object{"client_id": key.Field("consumer_key")})
	assert.True(t, b.isRevoked(token), "after its client was revoked")
}
