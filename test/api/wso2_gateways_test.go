package api

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/gateway/core"
)

// loadAsWSO2 decodes a list that WSO2's gateways load. They name no tenant when they ask for revocations.
func (f *foreignFixture) loadAsWSO2(list, tenant string, into any) {
	f.t.Helper()
	for _, item := range f.Expect(200, "GET", "/admin/v1/tenants", nil).JSON["items"].([]any) {
		f.turnOn("wso2_gateways", text(item.(object), "id"))
	}
	answer := f.AsClient("gateway", f.credential).Expect(200, "GET", "/internal/data/v1/"+list+"?tenantDomain="+tenant, nil)
	require.NoError(f.t, json.Unmarshal([]byte(answer.Body), into))
}

// isRevokedAtWSO2 decides on a JWT like a WSO2 gateway that has just started. That ignores issuers and organizations, and keeps
// the last entry for each name.
func (f *foreignFixture) isRevokedAtWSO2(tenant, jwt string) bool {
	f.t.Helper()
	type entry struct {
		EntityID, EntityType, ConsumerKey string
		RevocationTime                    float64
	}
	var lists struct{ RevokedJWTSubjectEntityList, RevokedJWTConsumerKeyList []entry }
	f.loadAsWSO2("revokedjwt", tenant, &lists)
	cutoffs := map[string]float64{}
	for _, e := range append(lists.RevokedJWTSubjectEntityList, lists.RevokedJWTConsumerKeyList...) {
		cutoffs[e.EntityType+" "+e.EntityID+e.ConsumerKey] = e.RevocationTime
	}
	claims := jwtClaims(f.t, jwt)
	client, hasClient := claims["azp"].(string)
	entity, hasEntity := claims["entity_id"].(string)
	issuedAt, _ := claims["iat"].(float64)
	kind := "USER_ID "
	if entity == client {
		kind = "CLIENT_ID "
	}
	return hasClient && hasEntity && max(cutoffs[" "+client], cutoffs[kind+entity]) > issuedAt*1000
}

func TestWSO2GatewaysLearnThatOwnTokensHaveEnded(t *testing.T) {
	t.Parallel()
	for name, target := range map[string]func(application string) object{
		"client":                    func(string) object { return object{"client_id": "orders"} },
		"client as subject":         func(string) object { return object{"subject": "orders"} },
		"application without a key": func(id string) object { return object{"application": id} },
		"all":                       func(string) object { return object{"all": true} },
		"all up to this second":     func(string) object { return object{"all": true, "issued_before": time.Now().Unix()} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newForeignFixture(t, nil)
			application := f.createApp("Shop")[len(apps)+1:]
			client := f.create("clients", object{"client_id": "orders", "access_token_profile": "wso2", "application": application})
			token := f.RequestToken("", "orders", text(client, "client_secret"), "").Field("access_token")
			require.False(t, f.isRevokedAtWSO2("", token))
			revokeAndWait(&f.Client, target(application))
			f.expect(core.Revoked, token, name)
			assert.True(t, f.isRevokedAtWSO2("", token))
		})
	}
}

func TestWSO2GatewaysLearnOfARestore(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	secret := f.Expect(201, "POST", "/admin/v1/clients", object{"client_id": "till", "access_token_profile": "wso2"}).Field("client_secret")
	backup := f.takeBackup()
	token := f.RequestToken("", "till", secret, "").Field("access_token")
	f.restoreBackup(backup, "")
	assert.True(t, f.isRevokedAtWSO2("", token))
}

func TestWSO2GatewaysLearnThatOtherServersTokensHaveEnded(t *testing.T) {
	t.Parallel()

	revoke := func(target object) func(*foreignFixture, string) {
		return func(f *foreignFixture, _ string) { revokeAndWait(&f.Client, target) }
	}

	for name, c := range map[string]struct {
		end       func(f *foreignFixture, application string)
		endsLater bool // also the tokens that the server issues afterwards
	}{
		"all":               {end: revoke(object{"all": true})},
		"all of the server": {end: revoke(object{"all": true, "key_manager": "world"})},
		"client":            {end: revoke(object{"client_id": "shop", "key_manager": "world"})},
		"client as subject": {end: revoke(object{"subject": "shop", "key_manager": "world"})},
		"suspension":        {func(f *foreignFixture, id string) { f.Expect(200, "PATCH", apps+"/"+id, object{"enabled": false}) }, true},
		"deleted key": {func(f *foreignFixture, id string) {
			f.commit(&command.DeleteApplicationKey{Tenant: "default", Application: id, Id: "k"})
		}, true},
		"client, and another of its ID for an earlier time": {end: func(f *foreignFixture, _ string) {
			f.addWorldAs("other", otherIssuer+"/with/a/name/that/is/stored/later", false)
			revokeAndWait(&f.Client, object{"client_id": "shop", "key_manager": "world"})
			revokeAndWait(&f.Client, object{"client_id": "shop", "key_manager": "other", "issued_before": 1000})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			f := newForeignFixture(t, nil)
			application := f.addKey(&f.Client, "default", "shop", false)
			issue := func(ahead int64) string {
				return f.jwt(object{"azp": "shop", "sub": "shop", "entity_id": "shop", "iat": time.Now().Unix() + ahead})
			}
			token := issue(0)
			require.False(t, f.isRevokedAtWSO2("", token))

			c.end(f, application)
			f.expect(core.Revoked, token, name)
			assert.True(t, f.isRevokedAtWSO2("", token))
			assert.Equal(t, c.endsLater, f.isRevokedAtWSO2("", issue(30)), "a later token")
		})
	}
}

func TestWSO2GatewaysLearnOfRevocationsInOtherTenants(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	acme := f.addTenant("acme")
	issue := func(client string) string {
		return f.jwt(object{"azp": client, "entity_id": "kim", "iat": time.Now().Unix() - 5})
	}
	revokeAndWait(&f.Client, object{"key_manager": "world", "client_id": "everywhere"})
	revokeAndWait(acme, object{"key_manager": "world", "client_id": "here"})
	f.expectIn("acme", core.Revoked, issue("everywhere"), "at a global key manager")
	assert.True(t, f.isRevokedAtWSO2("acme", issue("everywhere")), "at a global key manager")
	assert.True(t, f.isRevokedAtWSO2("", issue("here")), "if the request names no tenant")
	assert.False(t, f.isRevokedAtWSO2("carbon.super", issue("here")), "if it names another")
}

func TestWSO2GatewaysSeeNoKeyManagerOfASuspendedTenantEnabled(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	f.addTenant("acme")
	listEnabled := func(tenant string) (enabled []bool) {
		var managers []struct{ Enabled bool }
		f.loadAsWSO2("keymanagers", tenant, &managers)
		for _, m := range managers {
			enabled = append(enabled, m.Enabled)
		}
		return enabled
	}
	require.Equal(t, []bool{true, true}, listEnabled("acme"))
	f.Expect(200, "PATCH", "/admin/v1/tenants/acme", object{"enabled": false})
	assert.Equal(t, []bool{false, false}, listEnabled("acme"))
	assert.Equal(t, []bool{true, true}, listEnabled("carbon.super"))
}

// apiAtWSO2 returns the status and the key managers of the only API.
func (f *foreignFixture) apiAtWSO2() (status string, managers []string) {
	f.t.Helper()
	var apis struct {
		List []struct {
			Status      string
			KeyManagers []string
		}
	}
	f.loadAsWSO2("apis", "ALL", &apis)
	require.Len(f.t, apis.List, 1)
	return apis.List[0].Status, apis.List[0].KeyManagers
}

func TestWSO2GatewaysSeeAnAPIWithABlockAsBlocked(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.create("apis", object{"name": "open", "subscription": "open"})
	for _, block := range []object{{"application": f.addKey(&f.Client, "default", "shop", false)}, {"client_id": "web"}} {
		block["api"], block["state"] = "open", "blocked"
		id := text(f.create("subscriptions", block), "id")
		status, _ := f.apiAtWSO2()
		assert.Equal(t, "BLOCKED", status)
		f.Expect(204, "DELETE", "/admin/v1/subscriptions/"+id, nil)
		status, _ = f.apiAtWSO2()
		assert.Equal(t, "PUBLISHED", status)
	}
}

func TestWSO2GatewaysSeeAnAPIWithABudgetAsBlocked(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.create("plans", object{"name": "team", "quota": perMonth(10)})
	f.create("apis", object{"name": "open", "subscription": "open", "plans": []string{"team"}})
	status, _ := f.apiAtWSO2()
	assert.Equal(t, "PUBLISHED", status)

	f.Await(200, "PATCH", "/admin/v1/plans/team", object{"model_tokens": perMonth(1500)})
	status, _ = f.apiAtWSO2()
	assert.Equal(t, "BLOCKED", status)
}

func TestWSO2GatewaysAdmitNoNewKeyManagerWithTheNameOfAnAPIs(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	acme := f.addTenant("acme")
	acme.Expect(201, "POST", "/admin/v1/apis", object{"name": "open", "subscription": "open", "key_managers": []string{"world"}})
	status, managers := f.apiAtWSO2()
	require.Equal(t, "PUBLISHED", status)
	require.Equal(t, []string{"world"}, managers)
	f.Expect(204, "DELETE", "/admin/v1/key-managers/world?force=true", nil)
	f.addWorldAs("world", f.world.URL, true)
	status, managers = f.apiAtWSO2()
	assert.Equal(t, "BLOCKED", status)
	assert.Empty(t, managers)
}

func TestWSO2GatewaysSeeOnlyTheTenantsThatHaveTurnedThemOn(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("tenants", object{"id": "acme"})
	wso2 := s.AsClient("gateway", text(s.create("gateways", object{"name": "wso2"}), "credential"))
	for _, list := range []string{"keymanagers", "revokedjwt", "apis", "scopes"} {
		assert.Contains(t, wso2.Expect(404, "GET", "/internal/data/v1/"+list, nil).Body, "wso2_gateways")
	}
	s.turnOn("wso2_gateways", "acme")
	wso2.Expect(404, "GET", "/internal/data/v1/keymanagers", nil)
	all := wso2.Expect(200, "GET", "/internal/data/v1/keymanagers?tenantDomain=ALL", nil).Body
	assert.Contains(t, all, "acme")
	assert.NotContains(t, all, "carbon.super")
}
