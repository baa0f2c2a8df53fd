package api

import (
	"path"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

func TestAnApplicationWithoutAnOwnerGivesItsMembersNoRoles(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	member, _ := b.addBoss("ann", "team")
	b.create("roles", object{"name": "auditor"})
	b.patch("scopes/pay", 200, `{"roles":[]}`)
	request := object{"key_manager": "resident", "key_type": "PRODUCTION", "scopes": []string{"pay"}}
	app := b.createApp("Till", object{"groups": []string{"team"}})
	hers, approved := b.As(keyAuth(member.expectJSON(201, "POST", app+"/keys", request))), b.expectJSON(201, "POST", b.app+"/keys", request)
	token := ownToken(hers, "pay")
	_, herAPIKey := b.newKey(member, app, object{"apis": []string{"bank"}})
	b.patch("scopes/pay", 200, `{"roles":["auditor"]}`)
	_, approvedAPIKey := b.newKey(&b.Client, app, object{"apis": []string{"bank"}})

	b.checkKey("an administrator's", approvedAPIKey, "")
	ownToken(b.As(keyAuth(approved)), "pay")
	b.checkKey("a member's", herAPIKey, core.InsufficientScope)
	assert.True(t, b.isRevoked(token))
	hers.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", "pay"))
	b.patch("scopes/pay", 200, `{"roles":["boss"]}`)
	request["key_type"] = "SANDBOX"
	assert.Contains(t, member.Expect(400, "POST", app+"/keys", request).Body, "has no owner")
}

func TestAMemberHasNoRoleToSubscribeAnApplicationWithoutAnOwner(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	member, _ := b.addBoss("ann", "team")
	b.patch("apis/bank", 200, `{"subscription":"self_service","subscription_role":"admin"}`)
	request := object{"api": "bank", "application": path.Base(b.createApp("Till", object{"groups": []string{"team"}}))}
	assert.Equal(t, "requested", member.Send("POST", subscriptions, request).Field("state"))
	assert.Equal(t, "active", b.Send("POST", subscriptions, request).Field("state"))
}

func TestAnAPIKeyHasTheRolesOfTheOwnerWhoeverHasMadeIt(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	_, ownerID := b.addBoss("owner")
	member, memberID := b.addBoss("ann", "team")
	app := b.createApp("Till", object{"owner": ownerID, "groups": []string{"team"}})
	_, hers := b.newKey(member, app, object{"apis": []string{"bank"}})
	b.checkKey("with the role", hers, "")
	b.patch("users/"+memberID, 200, `{"roles":["developer"]}`)
	b.awaitTenantReceipt()
	b.checkKey("without its maker's role", hers, "")
	b.patch("users/"+ownerID, 200, `{"roles":["developer"]}`)
	b.awaitTenantReceipt()
	b.checkKey("without the owner's role", hers, core.InsufficientScope)
}
