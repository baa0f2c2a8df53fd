package api

import (
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// pizzaProject follows the api.yaml of PizzaShackAPI-1.0.0 in the test data of wso2/product-apim-tooling.
const pizzaProject = `
type: api
version: v4.2.0
data:
  name: PizzaShackAPI
  context: /pizzashack
  version: 1.0.0
  lifeCycleStatus: PUBLISHED
  policies: [Unlimited]
  securityScheme: [oauth2, api_key, oauth_basic_auth_api_key_mandatory]
  scopes:
    - scope: {name: order, displayName: Order, bindings: []}
  operations:
    - {target: /menu, verb: GET, authType: Application & Application User}
    - {target: /order, verb: POST, authType: Application & Application User, scopes: [order]}
`

const (
	wso2Registration = "/client-registration/v0.17/register"
	jwtBearerGrant   = "urn:ietf:params:oauth:grant-type:jwt-bearer"
)

// scriptFixture is a tenant as the guide "Moving from WSO2" sets it up, with a gateway.
type scriptFixture struct {
	*gatewayFixture
	pizza string // the API's name
}

func newScriptFixture(t *testing.T) *scriptFixture {
	f := &scriptFixture{gatewayFixture: newGatewayFixture(t)}
	f.Await(200, "PATCH", "/admin/v1/tenants/default", object{
		"wso2_compatibility": true, "refuse_unknown_scopes": true,
		"grant_types": []string{"client_credentials", "password", "refresh_token", jwtBearerGrant},
	})
	f.create("users", object{"username": "admin", "password": phrase, "roles": []string{"admin"}})
	f.pizza = f.Await(200, "POST", "/admin/v1/api-imports", object{"document": pizzaProject}).Field("name")
	f.Await(200, "PATCH", "/admin/v1/apis/"+f.pizza, object{"subscription": "self_service"})
	f.create("apis", object{"name": "OldPizzaShackAPI", "version": "1.0.0", "context": "/old"}) // a search must not take it
	return f
}

// registerScript registers a client with the administrator's password, as every script begins.
func (f *scriptFixture) registerScript(body string) *Client {
	f.t.Helper()
	client := f.AsClient("admin", phrase).Expect(200, "POST", wso2Registration, body)
	return f.AsClient(client.Field("clientId"), client.Field("clientSecret"))
}

func askAsAdmin(client *Client, scope string) Response {
	return client.Send("POST", "/oauth2/token", "grant_type=password&username=admin&password="+url.QueryEscape(phrase)+"&scope="+scope)
}

// callWith returns a Client that sends the token of a response to the paths below prefix.
func (f *scriptFixture) callWith(token Response, prefix string) *Client {
	f.t.Helper()
	require.Equal(f.t, 200, token.Status, token.Body)
	return NewClient(f.t, f.BaseURL+prefix, "Bearer "+token.Field("access_token"))
}

func (f *scriptFixture) getOwnToken(key Response, more string) string {
	f.t.Helper()
	client := f.AsClient(key.Field("consumerKey"), key.Field("consumerSecret"))
	return client.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials"+more).Field("access_token")
}

// expectOrder waits until the gateway gives this reason for an order, which needs a subscription and a scope.
func (f *scriptFixture) expectOrder(want core.Reason, r core.Request) {
	f.t.Helper()
	r.API = f.pizza
	r.Method = "POST"
	r.URL = "/pizzashack/1.0.0/order"
	f.awaitReason(want, r)
}

// listed returns a member of each item in one of WSO2's lists.
func listed(r Response, member string) (values []string) {
	for _, item := range r.JSON["list"].([]any) {
		values = append(values, text(item.(object), member))
	}
	return values
}

func searchFor(query string) string { return "?query=" + url.QueryEscape(query) }

func expectNotServed(t *testing.T, r Response) {
	t.Helper()
	assert.Contains(t, []int{404, 405}, r.Status)
	assert.Contains(t, r.Body, "Keyraft does not serve this part of WSO2's API")
}

// The requests follow impl/getKeys.go and utils/tokenManagement.go in wso2/product-apim-tooling, at commit eb2bf260.
func TestApictlGetsATokenForAnAPI(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	const scopes = "apim:app_import_export+apim:api_import_export+apim:app_manage+apim:sub_manage+apim:api_view+apim:api_delete+" +
		"apim:app_owner_change+apim:subscribe+apim:api_publish+apim:admin+apim:mcp_server_view"
	var stored Response // apictl keeps the secret in a file
	for _, isFirstRun := range []bool{true, false} {
		token := askAsAdmin(f.registerScript(`{"clientName":"rest_api_devportal_admin","callbackUrl":"www.google.lk",
			"grantType":"password refresh_token","saasApp":true,"owner":"admin"}`), scopes)
		publisher, portal := f.callWith(token, "/api/am/publisher/v4"), f.callWith(token, "/api/am/devportal/v3")

		found := publisher.Expect(200, "GET", "/search"+searchFor(`name:"PizzaShackAPI" version:"1.0.0" provider:"admin"`), nil)
		require.Equal(t, []string{f.pizza}, listed(found, "id"))
		require.Equal(t, []any{"Unlimited"}, publisher.Expect(200, "GET", "/apis/"+f.pizza, nil).JSON["policies"])
		require.Equal(t, []string{"Unlimited"}, listed(portal.Expect(200, "GET", "/throttling-policies/application", nil), "name"))

		ids := listed(portal.Expect(200, "GET", "/applications?query=default-apictl-app", nil), "applicationId")
		require.Equal(t, isFirstRun, len(ids) == 0)
		if isFirstRun {
			app := object{"name": "default-apictl-app", "throttlingPolicy": "Unlimited", "description": "For tests", "tokenType": "JWT"}
			ids = []string{portal.Expect(201, "POST", "/applications", app).Field("applicationId")}
		}
		isSubscribed := slices.Contains(listed(portal.Expect(200, "GET", "/subscriptions?apiId="+f.pizza, nil), "applicationId"), ids[0])
		require.Equal(t, !isFirstRun, isSubscribed)
		if isFirstRun {
			portal.Expect(201, "POST", "/subscriptions", object{"applicationId": ids[0], "apiId": f.pizza, "throttlingPolicy": "Unlimited"})
		}
		at := "/applications/" + ids[0]
		given := portal.Expect(200, "GET", at, nil).JSON["subscriptionScopes"].([]any)
		require.Len(t, given, 1)
		if isFirstRun {
			stored = portal.Expect(200, "POST", at+"/generate-keys",
				`{"keyType":"PRODUCTION","grantTypesToBeSupported":["refresh_token","password","client_credentials"],"validityTime":3600}`)
			f.expectOrder("", core.Request{Token: text(stored.JSON["token"].(object), "accessToken")})
		} else {
			require.Equal(t, []string{stored.Field("consumerKey")}, listed(portal.Expect(200, "GET", at+"/keys", nil), "consumerKey"))
		}
		f.expectOrder("", core.Request{Token: f.getOwnToken(stored, "&scope="+text(given[0].(object), "key"))})
	}
}

// The requests follow create-api.sh of WSO2's performance tests for API Manager, in its form for version 2 of the APIs.
func TestWSO2sPerformanceScriptGetsItsKeys(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	client := f.registerScript(`{"callbackUrl":"wso2.org","clientName":"setup_apim_script","tokenScope":"Production","owner":"admin",
		"grantType":"password refresh_token","saasApp":true}`)
	const portal = "/api/am/devportal"
	viewer := f.callWith(askAsAdmin(client, "apim:api_view"), "/api/am/publisher/v2")
	subscriber, manager := f.callWith(askAsAdmin(client, "apim:subscribe"), portal), f.callWith(askAsAdmin(client, "apim:app_manage"), portal)
	subscribing := f.callWith(askAsAdmin(client, "apim:sub_manage"), portal)
	admin := f.callWith(askAsAdmin(client, "apim:admin+apim:api_create+apim:api_view+openid+service_catalog:service_view"), "")
	for _, scope := range []string{"apim:api_create", "apim:api_publish", "apim:mediation_policy_create"} { // the script goes on
		assert.Equal(t, "invalid_scope", askAsAdmin(client, scope).Field("error"), scope)
	}

	const search = "/v2/applications?query=PerformanceTestAPP"
	require.Empty(t, listed(subscriber.Expect(200, "GET", search, nil), "applicationId"))
	id := manager.Expect(201, "POST", "/applications", `{"name":"PerformanceTestAPP","throttlingPolicy":"Unlimited",
		"description":"PerformanceTestAPP","tokenType":"JWT","attributes":{}}`).Field("applicationId")
	at := "/v2/applications/" + id
	assert.Empty(t, subscriber.Expect(404, "GET", at+"/keys/PRODUCTION", nil).Field("consumerKey"))
	key := manager.Expect(200, "POST", at+"/generate-keys", object{
		"keyType": "PRODUCTION", "callbackUrl": "wso2.org",
		"grantTypesToBeSupported": []string{"refresh_token", "password", "client_credentials", jwtBearerGrant},
	})
	expectNotServed(t, viewer.Send("POST", "/apis", `{"name":"echoAPI","context":"/echo","version":"1.0.0"}`))
	subscribing.Expect(201, "POST", "/v2/subscriptions", object{"apiId": f.pizza, "applicationId": id, "throttlingPolicy": "Unlimited"})
	token := core.Request{Token: f.getOwnToken(key, "")}
	f.expectOrder("", token)

	// The second run finds all of that, and ends the subscription.
	assert.Equal(t, []string{id}, listed(subscriber.Expect(200, "GET", search, nil), "applicationId"))
	assert.Equal(t, key.Field("consumerKey"), subscriber.Expect(200, "GET", at+"/keys/PRODUCTION", nil).Field("consumerKey"))
	require.Equal(t, []string{f.pizza}, listed(viewer.Expect(200, "GET", "/apis?query=name:PizzaShackAPI$", nil), "id"))
	found := listed(subscriber.Expect(200, "GET", "/v2/subscriptions?apiId="+f.pizza, nil), "subscriptionId")
	subscriber.Expect(200, "DELETE", "/v2/subscriptions/"+found[0], nil)
	f.expectOrder(core.NotSubscribed, token)
	expectNotServed(t, viewer.Send("DELETE", "/apis/"+f.pizza, nil))
	assert.Contains(t, []int{401, 403}, admin.Send("GET", "/admin/v1/clients", nil).Status, "apim:admin is not keyraft:admin")
}

// The requests follow apim-publish-from-yaml.sh, a public script that sets up API Manager 4.5.
func TestAShellScriptSubscribesItsApplication(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	for _, isFirstRun := range []bool{true, false} {
		client := f.registerScript(`{"callbackUrl":"https://localhost/cb","clientName":"apim-automation-client",
			"grantType":"password refresh_token","owner":"admin","saasApp":true}`)
		token := askAsAdmin(client, "apim:api_view apim:api_create apim:api_publish apim:tier_view apim:app_manage apim:sub_manage apim:subscribe")
		publisher, portal := f.callWith(token, "/api/am/publisher/v4"), f.callWith(token, "/api/am/devportal/v3")
		api := listed(publisher.Expect(200, "GET", "/apis"+searchFor("name:PizzaShackAPI"), nil), "id")[0]
		require.Equal(t, f.pizza, api)
		expectNotServed(t, publisher.Send("POST", "/apis/"+api+"/revisions", `{"description":"initial"}`)) // it prints that, and goes on

		created, generated := 201, 200
		if !isFirstRun {
			created, generated = 409, 409
		}
		portal.Expect(created, "POST", "/applications",
			`{"name":"All Services","throttlingPolicy":"Unlimited","description":"autocreated","tokenType":"JWT","groups":[],"attributes":{}}`)
		ids := listed(portal.Expect(200, "GET", "/applications"+searchFor("name:All Services"), nil), "applicationId")
		require.Len(t, ids, 1)
		portal.Expect(created, "POST", "/subscriptions", object{"apiId": api, "applicationId": ids[0], "throttlingPolicy": "Unlimited"})
		key := portal.Expect(generated, "POST", "/applications/"+ids[0]+"/generate-keys", `{"keyType":"PRODUCTION",
			"keyManager":"Resident Key Manager","grantTypesToBeSupported":["client_credentials","password","refresh_token"],
			"callbackUrl":"https://localhost/cb","scopes":[]}`)
		if isFirstRun {
			f.expectOrder("", core.Request{Token: f.getOwnToken(key, "")})
			continue
		}
		key = portal.Expect(200, "GET", "/applications/"+ids[0]+"/keys/PRODUCTION", nil)
		assert.NotEmpty(t, key.Field("consumerKey"))
		assert.Empty(t, key.Field("consumerSecret"))
	}
}

// The requests follow apim/apim_client.go and the resources of floydspace/terraform-provider-wso2apim, at commit 7785c6e. It takes
// only one status for each, and Terraform fails if an answer differs from the plan.
func TestTerraformCreatesChangesAndDestroys(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	client := f.registerScript(`{"callbackUrl":"","clientName":"DefaultApplication","owner":"admin","grantType":"password refresh_token",
		"saasApp":true}`)
	token := askAsAdmin(client, "apim:subscribe+apim:api_view+apim:api_create+apim:api_publish+apim:api_delete+apim:app_manage")
	token = client.Send("POST", "/oauth2/token", newForm("grant_type", "refresh_token", "refresh_token", token.Field("refresh_token")))
	publisher, store := f.callWith(token, "/api/am/publisher/v1"), f.callWith(token, "/api/am/store/v1")

	assert.Subset(t, publisher.Expect(200, "GET", "/apis/"+f.pizza, nil).JSON, object{"version": "1.0.0", "lifeCycleStatus": "PUBLISHED"})
	expectNotServed(t, publisher.Send("POST", "/apis", `{"name":"foo"}`))
	managers := store.Expect(200, "GET", "/key-managers", nil)
	manager := listed(managers, "id")[slices.Index(listed(managers, "name"), "Resident Key Manager")]

	app := object{"name": "shop", "throttlingPolicy": "Unlimited", "description": "Ours", "tokenType": "JWT", "attributes": object{"a": "b"}}
	created := store.Expect(201, "POST", "/applications", app)
	assert.Subset(t, created.JSON, app)
	at := "/applications/" + created.Field("applicationId")
	key := store.Expect(200, "POST", at+"/generate-keys", object{
		"keyManager": manager, "keyType": "PRODUCTION", "validityTime": 3600, "scopes": []string{"default"},
		"grantTypesToBeSupported": []string{"password", "client_credentials"},
	})
	assert.Subset(t, key.JSON, object{"keyManager": manager, "keyType": "PRODUCTION"})
	assert.Equal(t, []any{"password", "client_credentials"}, key.JSON["supportedGrantTypes"])
	wanted := object{"applicationId": created.Field("applicationId"), "apiId": f.pizza, "throttlingPolicy": "Unlimited"}
	subscription := store.Expect(201, "POST", "/subscriptions", wanted)
	assert.Subset(t, subscription.JSON, wanted)
	keyAt, subscriptionAt := at+"/oauth-keys/"+key.Field("keyMappingId"), "/subscriptions/"+subscription.Field("subscriptionId")

	assert.Subset(t, store.Expect(200, "GET", at, nil).JSON, object{"owner": "admin", "status": "APPROVED", "subscriptionCount": 1.0})
	assert.Subset(t, store.Expect(200, "GET", keyAt, nil).JSON, object{"keyManager": manager, "consumerKey": key.Field("consumerKey")})
	assert.Equal(t, subscription.JSON, store.Expect(200, "GET", subscriptionAt, nil).JSON)

	app["description"] = "Still ours"
	assert.Subset(t, store.Expect(200, "PUT", at, app).JSON, app)
	changed := store.Expect(200, "PUT", keyAt, `{"keyType":"","validityTime":0,"grantTypesToBeSupported":["client_credentials"]}`)
	assert.Equal(t, []any{"client_credentials"}, changed.JSON["supportedGrantTypes"])
	store.Expect(200, "PUT", subscriptionAt, wanted)
	wanted["throttlingPolicy"] = "Gold"
	store.Expect(403, "PUT", subscriptionAt, wanted)
	order := core.Request{Token: f.getOwnToken(key, "")}
	f.expectOrder("", order)

	store.Expect(200, "DELETE", subscriptionAt, nil)
	store.Expect(200, "POST", keyAt+"/clean-up", nil)
	f.expectOrder(core.Revoked, order)
	store.Expect(200, "DELETE", at, nil)
	store.Expect(201, "POST", "/applications", app)
}

// signInAsConstruct follows src/wso2/wso2-utils.ts of flaviostutz/cdk-practical-constructs, at commit 5a9b0c4.
func (f *scriptFixture) signInAsConstruct() *Client {
	f.t.Helper()
	client := f.registerScript(`{"clientName":"cdk-practical-constructs-2025-01","owner":"admin",
		"grantType":"password refresh_token client_credentials","saasApp":true}`)
	token := client.Send("POST", "/oauth2/token", newForm("grant_type", "client_credentials",
		"scope", "apim:api_create apim:api_view apim:document_manage apim:api_key apim:app_manage apim:store_settings apim:subscribe"))
	require.Contains(f.t, f.As("").Expect(200, "GET", "/services/Version", nil).Body, "WSO2 API Manager-3")
	return f.callWith(token, "/api/am/store/v1")
}

// The requests follow its src/wso2/wso2-application/handler, which registers another client for each event.
func TestTheCDKConstructFindsItsApplicationAgain(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	app := object{"name": "billing", "throttlingPolicy": "Unlimited"}
	store := f.signInAsConstruct()
	require.Empty(t, listed(store.Expect(200, "GET", "/applications?query=billing", nil), "applicationId"))
	id := store.Expect(201, "POST", "/applications", app).Field("applicationId")
	store.Expect(200, "GET", "/applications/"+id, nil)

	store, app["description"] = f.signInAsConstruct(), "Changed"
	require.Equal(t, []string{id}, listed(store.Expect(200, "GET", "/applications?query=billing", nil), "applicationId"))
	store.Expect(200, "PUT", "/applications/"+id, app)
	assert.Subset(t, store.Expect(200, "GET", "/applications/"+id, nil).JSON, app)

	store = f.signInAsConstruct()
	store.Expect(200, "DELETE", "/applications/"+id, nil)
	store.Expect(404, "GET", "/applications/"+id, nil)
}

func TestAScriptWithoutATokenIsToldHowToGetOne(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	for _, caller := range []*Client{f.AsClient("admin", phrase), f.As("")} {
		assert.Contains(t, caller.Expect(401, "GET", "/api/am/devportal/v3/apis", nil).Body, "apim:subscribe from /oauth2/token")
	}
}

func TestARegisteredClientsCredentialsFitOneLineOfBase64(t *testing.T) {
	t.Parallel()
	client := newScriptFixture(t).AsClient("admin", phrase).Expect(200, "POST", wso2Registration, `{"clientName":"a","grantType":"password"}`)
	assert.LessOrEqual(t, len(client.Field("clientId")+":"+client.Field("clientSecret")), 57)
}

func TestAScriptsOwnTokenHasOnlyItsAdministratorsApplications(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	store, olga := f.signInAsConstruct(), f.signInAsDeveloper("olga", object{})
	hers := olga.Expect(201, "POST", wso2Applications, object{"name": "billing"}).Field("applicationId")
	olga.Expect(201, "POST", "/api/am/devportal/v3/subscriptions", object{"applicationId": hers, "apiId": f.pizza})
	store.Expect(404, "GET", "/applications/"+hers, nil)
	assert.Empty(t, listed(store.Expect(200, "GET", "/subscriptions?apiId="+f.pizza, nil), "applicationId"))
	store.Expect(201, "POST", "/applications", object{"name": "billing"})

	f.Await(200, "PATCH", "/admin/v1/"+f.pathOfUser("admin"), object{"roles": []string{"developer"}})
	assert.Contains(t, store.Expect(403, "GET", "/applications", nil).Body, "no administrator any more")
}

func TestWSO2sScopesGiveNobodyMoreThanTheirOwnEquivalent(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	script := f.registerScript(`{"clientName":"script","grantType":"password"}`)
	assert.Equal(t, "keyraft:applications", passwordGrant(script, "alice", "apim:subscribe apim:admin").Field("scope"))
	f.createMachine("shop", nil).Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials&scope=apim:subscribe")
	assert.Equal(t, "keyraft:applications", askAsAdmin(script, "default+apim:subscribe").Field("scope"))
	f.Await(200, "PATCH", "/admin/v1/tenants/default", object{"wso2_compatibility": false})
	assert.Equal(t, "invalid_scope", askAsAdmin(script, "apim:subscribe").Field("error"))
	f.Expect(404, "GET", "/api/am/store/v1/applications", nil)
}

// The bodies follow public scripts for API Manager 4.
func TestAScriptCreatesAndRevokesAPIKeys(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	olga := f.signInAsDeveloper("olga", object{})
	id := olga.Expect(201, "POST", wso2Applications, object{"name": "Shop"}).Field("applicationId")
	olga.Expect(201, "POST", "/api/am/devportal/v3/subscriptions", object{"applicationId": id, "apiId": f.pizza})
	at := wso2Applications + "/" + id + "/api-keys/PRODUCTION"
	for body, lifetime := range map[string]float64{
		`{"validityPeriod":-1,"additionalProperties":{}}`: -1, `{"keyName":"smoke-key","validityPeriod":3600}`: 3600,
		`{"validityPeriod":3600,"additionalProperties":{"permittedIP":"","permittedReferer":""}}`: 3600,
	} {
		key := olga.Expect(200, "POST", at+"/generate", body)
		assert.Equal(t, lifetime, key.JSON["validityTime"], body)
		f.expectOrder("", core.Request{APIKey: key.Field("apikey")})
		olga.Expect(200, "POST", at+"/revoke", object{"apikey": key.Field("apikey")})
		f.expectOrder(core.Revoked, core.Request{APIKey: key.Field("apikey")})
	}
	bound := olga.Expect(200, "POST", at+"/generate", `{"additionalProperties":{"permittedIP":"192.0.2.1, 198.51.100.0/24"}}`)
	f.expectOrder(core.WrongNetwork, core.Request{APIKey: bound.Field("apikey")})
	olga.Expect(400, "POST", at+"/generate", `{"additionalProperties":{"permittedReferer":"shop.example/*"}}`)
	olga.Expect(400, "POST", wso2Applications+"/"+id+"/api-keys/OTHER/generate", nil)
}

func TestTheReferenceListsWhatIsServedOfWSO2sDeveloperAPI(t *testing.T) {
	t.Parallel()
	f := newScriptFixture(t)
	page, err := os.ReadFile("../../docs/reference/wso2.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Developer API\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var documented, served []string
	for _, table := range strings.Split(section, "\nBelow `")[1:] {
		prefix, _, _ := strings.Cut(table, "`")
		for _, row := range regexp.MustCompile("(?m)^\\| `(/.*?)` \\| ([A-Z, ]+) \\|").FindAllStringSubmatch(table, -1) {
			for method := range strings.SplitSeq(row[2], ", ") {
				documented = append(documented, method+" "+prefix+row[1])
			}
		}
	}
	for _, r := range f.node.Routes {
		if strings.HasPrefix(r.Path, "/api/am/") && !strings.HasPrefix(r.Path, "/api/am/admin/") {
			served = append(served, r.Method+" "+r.Path)
		}
	}
	assert.ElementsMatch(t, served, documented)

	f.create("tenants", object{"id": "acme", "wso2_compatibility": true})
	for _, version := range []string{"devportal/v3", "devportal/v2.1", "devportal/v2", "devportal", "store/v1", "publisher/v3"} {
		f.Expect(200, "GET", "/t/acme/api/am/"+version+"/apis", nil)
	}
	for _, path := range []string{
		"/api/am/devportal/v3/tags", "/api/am/store/v0.14/applications", "/t/acme/api/am/devportal/v3/apis/a/swagger",
		"/api/am/publisher/v4/api-products", "/api/am/admin/v4/applications", "/client-registration/v0.14/register",
	} {
		expectNotServed(t, f.Send("GET", path, nil))
	}
	expectNotServed(t, f.Send("POST", "/api/am/store/v1/subscriptions/multiple", "{}"))
}
