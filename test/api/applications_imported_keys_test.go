package api

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestAnImportedKeyWorksBehindAProxyUntilItIsRevoked(t *testing.T) {
	t.Parallel()
	const key = "from+another/gateway=="
	s, body := newFixture(t), object{"key_sha256": fmt.Sprintf("%x", sha256.Sum256([]byte(key)))}
	s.create("apis", object{"name": "orders", "subscription": "open", "api_key_header": "shop_key", "api_key_query": "k"})
	s.create("apis", object{"name": "other", "subscription": "open"})
	s.Expect(200, "PATCH", "/admin/v1/tenants/default", object{"grant_types": []string{"password", "client_credentials"}})
	developer := s.signInAsDeveloper("ann", object{})
	own := developer.Expect(201, "POST", "/devportal/v1/applications", object{"name": "Hers"}).Field("id")
	developer.Expect(403, "POST", "/devportal/v1/applications/"+own+"/api-keys", body)
	app := s.createApp("Shop")
	s.Expect(400, "POST", app+"/api-keys", object{"key_sha256": key})
	assert.Empty(t, s.Expect(201, "POST", app+"/api-keys", body).Field("key"))
	s.Expect(409, "POST", s.createApp("Twin")+"/api-keys", body)

	gateway := s.runGateway(map[string]string{})["listen"]
	ask := func(api, query string, header ...string) string {
		s.awaitTenantReceipt()
		header = append(header, "X-Keyraft-Api", api, "X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/7?"+query)
		return gateway.Send("GET", "/validate", nil, header...).Header.Get("X-Keyraft-Reason")
	}
	inQuery := "k=" + url.QueryEscape(key)
	assert.Empty(t, ask("orders", "", "shop_key", key))
	assert.Empty(t, ask("orders", inQuery))
	assert.Empty(t, ask("other", "", "X-API-Key", key))
	assert.Equal(t, "no_token", ask("other", inQuery))
	assert.Equal(t, "no_token", ask("orders", "", "X-API-Key", key))
	assert.Equal(t, "unknown_api_key", ask("orders", inQuery+"x"))
	assert.Equal(t, "bad_request", ask("orders", inQuery+"&k=x"))
	assert.Empty(t, s.Expect(200, "POST", "/admin/v1/explain", object{"token": key, "api": "orders"}).Field("reason"))

	s.Expect(200, "POST", "/admin/v1/revocations", object{"token": key})
	assert.NotEmpty(t, ask("orders", inQuery))
}

func TestOnlyAnAdministratorSaysWhereAnApplicationCameFrom(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.StartDev(t))
	admin.Expect(200, "PATCH", "/admin/v1/tenants/default", object{"wso2_compatibility": true})
	developer, origin := admin.createDeveloper(), object{"imported_from": "wso2/u1"}
	developer.Expect(403, "POST", apps, object{"name": "Till", "attributes": origin})
	app := developer.createApp("Till")
	developer.Expect(403, "PATCH", app, object{"attributes": origin})
	admin.Expect(200, "PATCH", app, object{"attributes": origin})

	inWSO2 := wso2Applications + "/" + path.Base(app)
	for _, caller := range []*Client{developer, admin} {
		assert.Contains(t, caller.Expect(200, "PUT", inWSO2, `{"name":"Till","attributes":{}}`).Body, "wso2/u1")
	}
	developer.Expect(200, "PUT", inWSO2, object{"name": "Till", "attributes": origin})
	const removal = `{"attributes":{"imported_from":null}}`
	assert.Contains(t, developer.Expect(200, "PATCH", app, removal).Body, "wso2/u1")
	assert.NotContains(t, admin.Expect(200, "PATCH", app, removal).Body, "wso2/u1")
}

func TestOnlyAManagedClientGivesTestTokensWithoutItsSecret(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.StartDev(t))
	admin.Expect(200, "PATCH", "/admin/v1/tenants/default", object{"wso2_compatibility": true})
	developer := admin.createDeveloper()
	for mode, status := range map[string]int{"CREATED": 200, "MAPPED": 409} {
		client := admin.Expect(201, "POST", "/admin/v1/clients", object{"grant_types": []string{"client_credentials"}})
		app := developer.createApp(mode)
		mapping := object{"key_type": "PRODUCTION", "consumer_key": client.Field("client_id"), "managed": mode == "CREATED"}
		admin.Expect(201, "POST", app+"/map-keys", mapping) // as the import does
		key := wso2Applications + "/" + path.Base(app) + "/keys/PRODUCTION"
		assert.Equal(t, mode, developer.Expect(200, "GET", key, nil).Field("mode"))
		developer.Expect(status, "POST", key+"/generate-token", object{"consumerSecret": client.Field("client_secret")})
	}
}
