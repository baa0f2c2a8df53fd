package api

import (
	"encoding/json"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func (c *Client) checkApplications(*apitest.Node) {
	c.Expect(201, "POST", "/admin/v1/tenants", `{"id":"partner"}`)
	app := "/devportal/v1/applications/" +
		c.expectFields(201, "POST", "/devportal/v1/applications",
			`{"name":"Shop","description":"Sells","attributes":{"team":"blue"},"tenants":["partner"]}`, "id", "name", "description", "attributes", "tenants").Field("id")
	c.expectFields(200, "GET", app, "", "id")
	c.Expect(200, "PATCH", app, `{"description":"Sells more"}`)
	c.expectFields(200, "GET", "/devportal/v1/applications", "", "items.id")
	c.expectFields(200, "GET", app+"/key-managers", "", "items.name")
	const ask = `{"key_manager":"resident","key_type":"PRODUCTION","grant_types":["client_credentials"],"redirect_uris":["https://shop.example/cb"],"scopes":["read"],"additional_properties":{"access_token_lifetime":600}}`
	appKey := c.expectFields(201, "POST", app+"/keys", ask, "id", "state", "consumer_key", "consumer_secret")
	assert.Equal(c.t, "created", appKey.Field("state"), "the key is %s", appKey.Body)
	c.Expect(409, "POST", app+"/keys", ask)
	key := app + "/keys/" + appKey.Field("id")
	w := c.RequestToken("", appKey.Field("consumer_key"), appKey.Field("consumer_secret"), "")
	assert.Equal(c.t, 600.0, w.JSON["expires_in"])
	c.expectFields(200, "GET", app+"/keys", "", "items.id", "items.state", "items.consumer_key")
	c.Expect(200, "GET", key, nil)
	c.expectFields(200, "POST", key+"/token", `{"scopes":["read"]}`, "access_token")
	c.Expect(200, "PUT", key, `{"grant_types":["client_credentials"],"redirect_uris":[],"scopes":["read","write"]}`)
	secret := c.expectFields(200, "POST", key+"/regenerate-secret", "", "consumer_secret").Field("consumer_secret")
	c.RequestToken("", appKey.Field("consumer_key"), secret, "&scope=write")
	c.Expect(204, "DELETE", key, nil)

	own := c.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"known","grant_types":["client_credentials"]}`).Field("client_secret")
	mapped := c.expectFields(201, "POST", app+"/map-keys", `{"key_manager":"resident","key_type":"SANDBOX","consumer_key":"known","consumer_secret":"`+own+`"}`, "id", "state")
	w = c.Send("POST", app+"/keys/"+mapped.Field("id")+"/clean-up", nil)
	assert.Less(c.t, w.Status, 500, "clean-up: %s", w.Body)
	assert.NotEqual(c.t, 404, w.Status, "clean-up: %s", w.Body)
	c.Expect(204, "DELETE", app, nil)
}

func (c *Client) checkEvents(*apitest.Node) {
	c.Expect(200, "POST", "/admin/v1/revocations?force=true", `{"subject":"somebody"}`)
	w := c.expectFields(200, "GET", "/gateway/v1/revocations?since=0&wait=30s", "", "epoch", "head",
		"truncated", "items.seq", "items.tenant", "items.issuer", "items.kind", "items.target", "items.issued_before", "items.expires_at")
	epoch, head := strconv.Itoa(int(w.JSON["epoch"].(float64))), w.JSON["head"].(float64)
	c.expectFields(200, "GET", "/gateway/v1/revocations?since=0&kinds=subject&instance=edge-1&epoch="+epoch, "", "items.kind")

	w = c.Send("GET", "/gateway/v1/revocations?since=0", nil, "Accept", "application/x-protobuf")
	assert.Equal(c.t, "application/x-protobuf", w.Header.Get("Content-Type"), "the compact form")
	assert.Equal(c.t, 200, w.Status, "the compact form")

	for query, want := range map[string]struct {
		status int
		code   string
	}{
		"since=" + strconv.Itoa(int(head)+1_000_000): {409, "ahead"}, "since=0&epoch=" + epoch + "9": {409, "epoch"},
		"since=-1": {400, ""}, "since=x": {400, ""}, "since=1e3": {400, ""}, "since=0&wait=soon": {400, ""}, "since=0&kinds=gossip": {400, ""},
	} {
		w := c.Expect(want.status, "GET", "/gateway/v1/revocations?"+query, nil)
		if want.code != "" {
			assert.Equal(c.t, want.code, w.Field("code"), query)
			assert.Empty(c.t, missingFields(w.JSON, "epoch", "head"), query)
		}
	}

	c.Expect(200, "GET", "/gateway/v1/revocations/snapshot", nil)
	c.expectFields(200, "GET", "/gateway/v1/events?since=0&wait=30s", "", "epoch", "head", "items.seq")
	for _, list := range []string{"members", "key-managers", "apis"} {
		c.expectFields(200, "GET", "/gateway/v1/"+list, "", "items")
	}
	c.expectFields(200, "GET", "/gateway/v1/jwks", "", "issuers")
}

// checkWSO2Gateways sends the requests of a WSO2 gateway. The tenant is in a header or a parameter,
// and the credential is a password or a bearer token.
func (c *Client) checkWSO2Gateways(node *apitest.Node) {
	credential := node.Ready["gateway_credential"]
	c.turnOn("wso2_gateways", "default", "acme")
	c.Expect(201, "POST", "/t/acme/admin/v1/apis", `{"subscription":"open","name":"of-acme","context":"/of-acme","version":"v1"}`)
	c.Expect(201, "POST", "/t/acme/admin/v1/scopes", `{"name":"of-acme"}`)

	for _, auth := range []string{"Bearer " + credential, apitest.BasicAuth("admin", credential)} {
		for _, list := range []string{"keymanagers", "revokedjwt", "apis", "scopes"} {
			path := "/internal/data/v1/" + list
			here := c.As(auth).Send("GET", path, nil)
			byHeader, byName := c.As(auth).Send("GET", path, nil, "xWSO2Tenant", "acme"), c.As(auth).Send("GET", path+"?tenantDomain=acme", nil)
			assert.Equal(c.t, 200, here.Status, "%s: %s", path, here.Body)
			assert.Equal(c.t, 200, byHeader.Status, "%s: %s", path, byHeader.Body)
			assert.Equal(c.t, byHeader.Body, byName.Body, "%s by header and by tenantDomain", path)
			if list != "revokedjwt" {
				assert.NotEqual(c.t, here.Body, byName.Body, "%s of two tenants", path)
			}
			assert.Equal(c.t, 404, c.As(auth).Send("GET", path+"?tenantDomain=nobodys", nil).Status, "%s of no tenant", path)
		}
	}

	for tenant, path := range map[string]string{"acme": "/t/acme", "carbon.super": ""} {
		notifier := c.expectFields(201, "POST", path+"/admin/v1/key-managers/resident/notify-credential", "", "credential").Field("credential")
		const notice = `{"type":"token_revocation","accessToken":"jti-1","expiryTime":4102444800000,"tokenType":"JWT","eventId":"e1","tenantId":1,"user":"kim","consumerKey":"shop"`
		w := c.AsClient("admin", credential).Send("POST", "/internal/data/v1/notify", notice+`,"tenantDomain":"`+tenant+`"}`)
		assert.Equal(c.t, 403, w.Status, "a gateway revokes in %s: %s", tenant, w.Body)
		w = c.AsClient("admin", notifier).Send("POST", "/internal/data/v1/notify", notice+`,"tenantDomain":"`+tenant+`"}`)
		assert.Equal(c.t, 200, w.Status, "a notice of %s: %s", tenant, w.Body)
		w = c.AsClient("admin", credential).Send("GET", "/internal/data/v1/revokedjwt?tenantDomain="+tenant, nil)
		assert.Contains(c.t, w.Body, "jti-1", "the notice of %s is not told", tenant)
	}

	c.expectFields(200, "GET", "/t/carbon.super/keymanager-operations/dcr/register/"+node.Ready["client_id"], "", "client_name")
	for _, auth := range []string{"", "Bearer wrong", apitest.BasicAuth("admin", "wrong")} {
		assert.Equal(c.t, 401, c.As(auth).Send("GET", "/internal/data/v1/keymanagers", nil).Status, "with %q", auth)
	}
}

func (c *Client) checkOperations(*apitest.Node) {
	for _, path := range []string{"/livez", "/readyz", "/readyz?verbose", "/readyz?require=leader", "/metrics"} {
		w := c.As("").Send("GET", path, nil)
		assert.Equal(c.t, 200, w.Status, "%s: %s", path, w.Body)
	}
}

func (c *Client) checkResponses(*apitest.Node) {
	secret := c.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"asker","scope":"read"}`).Field("client_secret")
	for more, code := range map[string]string{
		"scope=admin": "invalid_scope", "resource=https://nowhere.example": "invalid_target", "audience=https://nowhere.example": "invalid_target",
	} {
		w := c.AsClient("asker", secret).Send("POST", "/oauth2/token", "grant_type=client_credentials&"+more)
		assert.Equal(c.t, 400, w.Status, "%s: %s", more, w.Body)
		assert.Equal(c.t, code, w.Field("error"), more)
	}

	// The tenant enables scope narrowing, and the response lists the remaining scopes.
	c.forTenant("acme").register("scopes", "read")
	c.Expect(200, "PATCH", "/admin/v1/tenants/acme", `{"settings":{"narrow_scopes":true}}`)
	acmeClient := c.Expect(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"asker","scope":"read"}`).Field("client_secret")
	w := c.RequestToken("/t/acme", "asker", acmeClient, "&scope=read+admin")
	assert.Equal(c.t, "read", w.Field("scope"), "narrowed")

	other := c.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"stranger"}`).Field("client_secret")
	token := c.RequestToken("", "asker", secret, "").Field("access_token")
	for id, want := range map[string]string{"asker " + secret: `"active":true`, "stranger " + other: `{"active":false}`} {
		name, password, _ := strings.Cut(id, " ")
		w := c.AsClient(name, password).Send("POST", "/oauth2/introspect", "token="+url.QueryEscape(token))
		assert.Equal(c.t, 200, w.Status, "introspection by %s: %s", name, w.Body)
		assert.Contains(c.t, w.Body, want, "introspection by %s", name)
	}

	c.expectFields(200, "PATCH", "/admin/v1/clients/asker", `{"enabled":false}`, "enabled")
	w = c.AsClient("asker", secret).Send("POST", "/oauth2/token", "grant_type=client_credentials")
	assert.Equal(c.t, 401, w.Status, "a disabled client: %s", w.Body)
	assert.Equal(c.t, "invalid_client", w.Field("error"), "a disabled client")
}

// TestContractOfThreeNodes checks that a write or a restore at one node is immediately visible at all nodes.
func TestContractOfThreeNodes(t *testing.T) {
	t.Parallel()

	nodes := startCluster(t)
	o := nodes[0]
	o.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","client_credentials","refresh_token"]}`)
	console := o.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"console","grant_types":["password"],"skip_consent":true}`).Field("client_secret")

	for i, at := range nodes {
		id := "made-at-" + strconv.Itoa(i)
		secret := at.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"`+id+`","introspection":"any","access_token_format":"opaque"}`).Field("client_secret")
		for j, other := range nodes {
			token := other.RequestToken("", id, secret, "").Field("access_token")
			third := nodes[(j+1)%len(nodes)]
			w := third.AsClient(id, secret).Send("POST", "/oauth2/introspect", "token="+url.QueryEscape(token))
			assert.Equal(t, true, w.JSON["active"], "a token that another node has just made: %s", w.Body)
			third.expectFields(200, "POST", "/admin/v1/revocations", `{"token":"`+token+`"}`, "seq")
			w = other.AsClient(id, secret).Send("POST", "/oauth2/introspect", "token="+url.QueryEscape(token))
			assert.Equal(t, `{"active":false}`, w.Body, "a token that another node has just revoked")
		}

		at.Expect(201, "POST", "/admin/v1/users", `{"username":"`+id+`","password":"correct horse battery staple"}`)
		next := nodes[(i+1)%len(nodes)]
		w := next.AsClient("console", console).Send("POST", "/oauth2/token",
			"grant_type=password&username="+id+"&password=correct+horse+battery+staple")
		assert.Equal(t, 200, w.Status, "a user that another node has just made: %s", w.Body)

		credential := at.Expect(201, "POST", "/admin/v1/gateways", `{"name":"`+id+`"}`).Field("credential")
		for _, other := range nodes {
			w := other.As("Bearer "+credential).Send("GET", "/gateway/v1/members", nil)
			assert.Equal(t, 200, w.Status, "the members for a new gateway: %s", w.Body)
			assert.Equal(t, len(nodes), strings.Count(w.Body, `"api_addr"`), "the members for a new gateway")
		}
	}

	before := o.Expect(200, "GET", "/gateway/v1/revocations?since=0", nil).JSON["epoch"]
	backup := o.Send("GET", "/admin/v1/cluster/snapshot", nil)
	nodes[2].Expect(201, "POST", "/admin/v1/clients", `{"client_id":"after-the-backup"}`)
	w := nodes[1].Send("POST", "/admin/v1/cluster/snapshot", backup.Body, "Content-Type", "application/octet-stream")
	require.Equal(t, 200, w.Status, "restore: %s", w.Body)

	sums := map[string]bool{}
	for _, at := range nodes {
		at.Expect(404, "GET", "/admin/v1/clients/after-the-backup", nil)
		at.Expect(200, "GET", "/admin/v1/clients/made-at-2", nil)
		w := at.Expect(200, "GET", "/gateway/v1/revocations?since=0&wait=0", nil)
		assert.NotEqual(t, before, w.JSON["epoch"], "the epoch is as before the restore")

		var sum struct {
			Index uint64 `json:"applied_index"`
			Sum   string `json:"checksum"`
		}
		require.NoError(t, json.Unmarshal([]byte(at.Expect(200, "GET", "/admin/v1/cluster/checksum", nil).Body), &sum))
		sums[strconv.FormatUint(sum.Index, 10)+" "+sum.Sum] = true
	}

	indexes := map[string]bool{}
	for sum := range sums {
		index, _, _ := strings.Cut(sum, " ")
		assert.False(t, indexes[index], "two states at one index: %v", sums)
		indexes[index] = true
	}
}

// TestWSO2IssuerMovesNoEndpoint checks that a cluster can use WSO2's issuer, which is a token endpoint URL, without moving
// any endpoint.
func TestWSO2IssuerMovesNoEndpoint(t *testing.T) {
	t.Parallel()
	const issuer = "https://wso2.example:9443/oauth2/token"
	node := apitest.Start(t, map[string]string{"dev": "true", "issuer": issuer})
	o := adminOf(t, node)
	o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	for tenant, want := range map[string]string{"": issuer, "/t/acme": "https://wso2.example:9443/t/acme/oauth2/token"} {
		w := o.Expect(200, "GET", tenant+"/oauth2/token/.well-known/openid-configuration", nil)
		at := strings.TrimSuffix(want, "/oauth2/token")
		for member, path := range map[string]string{
			"issuer": "/oauth2/token", "token_endpoint": "/oauth2/token", "jwks_uri": "/oauth2/jwks",
			"introspection_endpoint": "/oauth2/introspect", "registration_endpoint": "/oauth2/register",
			"authorization_endpoint": "/oauth2/authorize", "end_session_endpoint": "/oauth2/logout",
			"device_authorization_endpoint": "/oauth2/device_authorization", "userinfo_endpoint": "/oauth2/userinfo",
		} {
			assert.Equal(t, at+path, w.Field(member), member)
		}
		secret := o.Expect(201, "POST", tenant+"/admin/v1/clients", `{"client_id":"shop","introspection":"any"}`).Field("client_secret")
		token := o.RequestToken(tenant, "shop", secret, "").Field("access_token")
		assert.Equal(t, want, jwtClaims(t, token)["iss"])
		w = o.AsClient("shop", secret).Send("POST", tenant+"/oauth2/introspect", "token="+token)
		assert.Equal(t, true, w.JSON["active"], "introspection: %s", w.Body)
		w = o.Expect(200, "POST", tenant+"/admin/v1/explain", `{"token":"`+token+`"}`)
		assert.Equal(t, true, w.JSON["accepted"], "a gateway says: %s", w.Body)
	}
	o.Expect(409, "POST", "/admin/v1/key-managers", `{"name":"thief","type":"oidc","issuer":"https://wso2.example:9443/t/acme/oauth2/token","certificates":{"kind":"jwks","value":"https://thief.example/jwks"}}`)
}
