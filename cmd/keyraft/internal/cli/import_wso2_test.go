package cli

import (
	"archive/zip"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// wso2Project follows PizzaShackAPI-1.0.0/api.yaml in the test data of wso2/product-apim-tooling.
const wso2Project = `type: api
version: v4.3.0
data:
  name: %s
  version: %s
  context: %s
  provider: admin
  lifeCycleStatus: PUBLISHED
  isDefaultVersion: false
  type: HTTP
  transport: [http, https]
  authorizationHeader: Authorization
  securityScheme: [oauth2, oauth_basic_auth_api_key_mandatory]
  mediationPolicies: []
  accessControl: NONE
  keyManagers: [all]
%s`

// The tables follow the schema in sql/h2.sql of wso2/carbon-apimgt, in the form of "psql --csv".
const (
	wso2Tiers = `name,quota_type,quota,unit_time,time_unit,rate_limit_count,rate_limit_time_unit,stop_on_quota_reach,tenant_id
Gold,requestCount,5000,1,min,0,,t,-1234
Bronze,requestCount,1000,1,min,0,,t,-1234
Unlimited,requestCount,2147483647,1,min,0,,t,-1234
`
	wso2Applications = `uuid,name,description,application_status,application_tier,user_id,tenant_id,consumer_key,key_type,state,create_mode,key_manager
u1,Till,The tills,APPROVED,Unlimited,ann,-1234,till,PRODUCTION,COMPLETED,CREATED,Resident Key Manager
u1,Till,The tills,APPROVED,Unlimited,ann,-1234,till-test,SANDBOX,COMPLETED,CREATED,Resident Key Manager
u2,DefaultApplication,,APPROVED,10PerMin,bob@carbon.super,-1234,bob,PRODUCTION,COMPLETED,CREATED,Resident Key Manager
u3,DefaultApplication,,APPROVED,Unlimited,ann,-1234,,,,,
u4,Partner,,APPROVED,Unlimited,bob,-1234,partner,PRODUCTION,COMPLETED,CREATED,Resident Key Manager
u4,Partner,,APPROVED,Unlimited,bob,-1234,partner-test,SANDBOX,COMPLETED,CREATED,Resident Key Manager
u5,Batch,,APPROVED,Unlimited,CORP/carl,-1234,batch,PRODUCTION,COMPLETED,CREATED,Resident Key Manager
u6,Refused,,REJECTED,Unlimited,bob,-1234,refused,PRODUCTION,COMPLETED,CREATED,Resident Key Manager
`
	wso2Subscriptions = `application_uuid,api_name,api_version,sub_status,tier_id,tenant_id
u1,Orders,1.0.0,UNBLOCKED,Gold,-1234
u1,Stock,v1,UNBLOCKED,Unlimited,-1234
u2,Orders,1.0.0,TIER_UPDATE_PENDING,Bronze,-1234
u2,Orders,2.0.0,UNBLOCKED,Unlimited,-1234
u2,Stock,v1,BLOCKED,Unlimited,-1234
u3,Orders,2.0.0,UNBLOCKED,Unlimited,-1234
u4,Orders,1.0.0,PROD_ONLY_BLOCKED,Bronze,-1234
u4,Orders,2.0.0,ON_HOLD,Unlimited,-1234
u4,Stock,v1,REJECTED,Unlimited,-1234
u5,Orders,1.0.0,UNBLOCKED,Unlimited,-1234
u6,Stock,v1,UNBLOCKED,Unlimited,-1234
`
)

// wso2Keys holds the clients by their IDs, with the names that WSO2 gives them.
var wso2Keys = map[string]string{
	"till": "ann_Till_PRODUCTION", "till-test": "ann_Till_SANDBOX", "bob": "bob_DefaultApplication_PRODUCTION",
	"partner": "bob_Partner_PRODUCTION", "partner-test": "bob_Partner_SANDBOX", "batch": "CORP_carl_Batch_PRODUCTION",
	"refused": "bob_Refused_PRODUCTION", "portal": "apim_devportal",
}

// writeWSO2Export returns the flags for all files of an export.
func (s *site) writeWSO2Export() []string {
	t, folder := s.t, s.t.TempDir()
	for _, p := range [][4]string{
		{"Orders", "1.0.0", "/orders", `  policies: [Bronze, Gold, Unlimited]
  visibility: PUBLIC
  endpointConfig:
    endpoint_type: http
    production_endpoints: {url: "http://orders.internal:8080/api/"}
    sandbox_endpoints: {url: "http://sandbox.internal:8080/api/"}
  scopes:
    - {scope: {name: "orders:read", bindings: []}, shared: false}
    - {scope: {name: "orders:refund", bindings: [manager]}, shared: false}
  operations:
    - {target: /menu, verb: GET, authType: None, scopes: []}
    - {target: "/order/{id}", verb: GET, authType: Application & Application User, scopes: ["orders:read"]}
    - {target: "/order/{id}", verb: DELETE, authType: Application & Application User, scopes: ["orders:refund"]}`},
		{"Orders", "2.0.0", "/orders", `  policies: [Unlimited]
  endpointConfig: {endpoint_type: http, production_endpoints: {url: "http://billing.internal:8080"}}
  operations: [{target: /*, verb: GET, authType: Any}]`},
		{"Stock", "v1", "/stock", `  policies: [Unlimited]
  visibility: RESTRICTED
  visibleRoles: [manager]
  endpointConfig: {endpoint_type: http, production_endpoints: {url: "http://stock.internal:8080"}}
  operations:
    - {target: /*, verb: GET, authType: Any}
    - {target: /*, verb: PUT, authType: Any, operationPolicies: {request: [policyName: opaPolicy]}}`},
	} {
		f, err := os.Create(filepath.Join(folder, p[0]+"_"+p[1]+".zip"))
		require.NoError(t, err)
		archive := zip.NewWriter(f)
		entry, err := archive.Create(p[0] + "-" + p[1] + "/api.yaml")
		require.NoError(t, err)

		project := wso2Project
		if p[1] == "1.0.0" { // its subscribers must come along all the same
			project = strings.Replace(project, "PUBLISHED", "DEPRECATED", 1)
		}
		fmt.Fprintf(entry, project, p[0], p[1], p[2], s.backends.Replace(p[3]))
		require.NoError(t, archive.Close())
		require.NoError(t, f.Close())
	}

	clients := wso2Apps
	for id, name := range wso2Keys {
		clients += id + "," + wso2Secret + "," + name + ",,client_credentials,0,0,ACTIVE," + commonTimes + ",,JWT\n"
	}

	user := "," + wso2Digest + "," + wso2Salt + ",false,-1234,,,,"
	return []string{
		"wso2", "--users", s.write(wso2Users + "ann" + user + "manager\nbob" + user + "Internal/subscriber\n"), "--clients", s.write(clients),
		"--applications", s.write(wso2Applications), "--subscriptions", s.write(wso2Subscriptions), "--apis", folder,
		"--tiers", s.write(wso2Tiers),
	}
}

// requestWSO2Tokens returns a token for each client with all scopes that it can get, or "".
func (s *site) requestWSO2Tokens() map[string]string {
	tokens := map[string]string{}
	for id := range wso2Keys {
		for _, scope := range []string{"orders:read+orders:refund", "orders:read", ""} {
			if tokens[id] == "" {
				got := s.admin.AsClient(id, wso2Secret).Send("POST", "/oauth2/token", "grant_type=client_credentials&scope="+scope)
				tokens[id], _ = got.JSON["access_token"].(string)
			}
		}
	}
	return tokens
}

func (s *site) withToken(method, path, token string) apitest.Response {
	got := s.proxy.As("Bearer "+token).Send(method, path, nil)
	got.Body = strings.Replace(got.Body, "sandbox /", "orders /", 1) // checked apart
	return got
}

func TestWSO2sKeysOpenWhatTheyOpenedAndNothingElse(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	args := s.writeWSO2Export()
	trial := s.migrate(0, append(args, "--dry-run")...)
	expectFields(t, s.admin, "apis", `!"Orders"`)
	report := s.migrate(0, append(args, "--scope", "openid orders:read")...)
	assert.Equal(t, report.Count, trial.Count)
	expectGaps(t, report, map[string][]string{
		"bob/DefaultApplication": {"10PerMin"}, "CORP/carl/Batch": {"no owner"}, "bob/Refused": {"disabled"}, "Stock:v1": {"opaPolicy"},
	})

	tokens := s.requestWSO2Tokens()
	s.expectDoors([]door{
		{"GET /orders/1.0.0/order/7", "till till-test bob partner-test batch", "orders /api/order/7"},
		{"DELETE /orders/1.0.0/order/7", "till till-test", "orders /api/order/7"},
		{"GET /orders/1.0.0/menu", everybody, "orders /api/menu"},
		{"POST /orders/1.0.0/menu", "", ""},
		{"GET /orders/2.0.0/order/7", "bob", "billing /order/7"},
		{"GET /stock/v1/7", "till", "stock /7"},
		{"PUT /stock/v1/7", "", ""},
	}, tokens, s.withToken)
	for client, want := range map[string][2]string{
		"till": {"orders", "5000"}, "till-test": {"sandbox", "5000"}, "bob": {"orders", "1000"}, "partner-test": {"sandbox", "1000"},
		"batch": {"orders", ""},
	} {
		got := s.proxy.As("Bearer "+tokens[client]).Send("GET", "/orders/1.0.0/order/7", nil)
		backend, _, _ := strings.Cut(got.Body, " ")
		assert.Equal(t, want, [2]string{backend, got.Header.Get("X-RateLimit-Limit")}, client)
	}
	expectFields(t, s.admin, "/devportal/v1/applications?search=Till", `"owner_name":"ann"`, "The tills")
	expectFields(t, s.admin, "/devportal/v1/applications?search=Partner", `"owner_name":"bob"`)
	expectFields(t, s.admin, "apis/Stock", `"visibility":"roles"`, `"visible_roles":["manager"]`)
	expectFields(t, s.admin, "subscriptions?state=requested", `"api":"Orders-2.0.0"`, "Partner")

	again := s.migrate(0, append(args, "--scope", "openid orders:read")...)
	for kind, results := range again.Count {
		assert.Equal(t, map[string]int{"exists": report.Count[kind]["created"]}, results, kind)
	}
}

func TestASandboxKeyNeedsItsApplication(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	clients := writeTempCSV(t, wso2Apps+"test,"+wso2Secret+",ann_Till_SANDBOX,,client_credentials,0,0,ACTIVE,"+commonTimes+",,\n")
	assert.Contains(t, apitest.ToJSON(runImport(t, o, 1, "--clients", clients)), "--applications")
	o.Expect(404, "GET", "/admin/v1/clients/test", nil)
}

func TestWSO2sImportGivesNothingToOtherRecordsOfTheSameName(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.admin.Expect(201, "POST", "/admin/v1/roles", `{"name":"manager"}`)
	s.admin.Expect(201, "POST", "/admin/v1/users", `{"username":"bob","roles":["manager"]}`)
	s.admin.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"till","client_secret":"`+wso2Secret+`","grant_types":["client_credentials"]}`)
	s.admin.Expect(201, "POST", "/admin/v1/apis", `{"name":"ours","context":"/orders/2.0.0"}`)
	s.admin.Expect(201, "POST", "/admin/v1/apis", `{"name":"Stock","version":"v1","context":"/stock/v1"}`)
	report := s.migrate(1, s.writeWSO2Export()...)
	expectGaps(t, report, map[string][]string{"Orders:2.0.0": {"the API ours is served at"}, "bob/Partner": {"no owner"}})
	s.expectDoors([]door{
		{"GET /orders/1.0.0/order/7", "till-test bob partner-test batch", "orders /api/order/7"},
		{"DELETE /orders/1.0.0/order/7", "till-test", "orders /api/order/7"},
	}, s.requestWSO2Tokens(), s.withToken)
	expectFields(t, s.admin, "apis/Stock", "!backend\"")
	assert.Equal(t, 1, strings.Count(s.admin.Expect(200, "GET", "/admin/v1/apis", nil).Body, `"deprecated":true`))
	expectFields(t, s.admin, "subscriptions", `!"Stock"`, `!"ours"`)
}

func TestASubscriptionWithoutItsTierIsRefused(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	args := s.writeWSO2Export()
	expectGaps(t, s.migrate(1, args[:len(args)-2]...), map[string][]string{"Orders/ann/Till": {"--tiers"}})
	s.expectDoors([]door{{"GET /orders/1.0.0/order/7", "batch", "orders /api/order/7"}}, s.requestWSO2Tokens(), s.withToken)
}

func TestAnOwnerWhoHasChangedSinceTheFirstImportKeepsHerApplications(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	args := s.writeWSO2Export()
	first := s.migrate(0, args...)
	got := cliCall{args: strings.Fields("user update bob --role developer"), env: s.admin.Env()}.run(t)
	require.Zero(t, got.code, got.err)
	args[slices.Index(args, "--applications")+1] = s.write(wso2Applications + "u7,Newer,,APPROVED,Unlimited,bob,-1234,,,,,\n")
	again := s.migrate(1, args...)
	assert.Equal(t, map[string]int{"exists": 1, "differs": 1}, again.Count["user"])
	assert.Equal(t, map[string]int{"exists": 6, "created": 1}, again.Count["application"])
	for _, kind := range []string{"client", "key", "subscription"} {
		assert.Equal(t, map[string]int{"exists": first.Count[kind]["created"]}, again.Count[kind], kind)
	}
	expectFields(t, s.admin, "/devportal/v1/applications?search=Newer", `"owner_name":"bob"`)
}

func TestASecondImportFromWSO2SubscribesToAnAPIThatDiffers(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	args := s.writeWSO2Export()
	s.migrate(0, args...)
	folder := t.TempDir()
	writeTestFile(t, filepath.Join(folder, "api.yaml"), fmt.Sprintf(wso2Project, "Orders", "2.0.0", "/orders", s.backends.Replace(`
  endpointConfig: {endpoint_type: http, production_endpoints: {url: "http://billing.internal:8080"}}
  operations: [{target: /*, verb: GET, authType: Any}, {target: /*, verb: PUT, authType: Any}]`)))
	args[slices.Index(args, "--apis")+1] = folder
	args[slices.Index(args, "--subscriptions")+1] = s.write("application_uuid,api_name,api_version,sub_status,tier_id\n" +
		"u1,Orders,2.0.0,UNBLOCKED,Unlimited\n")
	report := s.migrate(1, args...)
	expectGaps(t, report, map[string][]string{"Orders:2.0.0": {"operation PUT /*: none here", "keyraft api import"}})
	s.followAdvice(report, "keeps its subscription")
	s.expectDoors([]door{{"GET /orders/2.0.0/order/7", "till", "billing /order/7"}}, s.requestWSO2Tokens(), s.withToken)
}

func TestWSO2sReportSaysHowScriptsAndDevelopersGetIn(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.admin.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"wso2_compatibility":true}`)
	args := []string{
		"wso2", "--users", s.write(wso2Users + "bob," + wso2Digest + "," + wso2Salt + ",false,-1234,,,,Internal/subscriber\n"),
		"--clients", s.write(wso2Apps + "ID," + wso2Secret + ",rest_api_client,,password client_credentials,0,0,ACTIVE," + commonTimes + ",,\n"),
	}
	report := s.migrate(0, args...)
	for _, what := range []string{"does not allow: password", "apim:subscribe", "cannot see their applications"} {
		s.followAdvice(report, what)
	}
	script := s.admin.AsClient("ID", wso2Secret)
	script.Expect(200, "POST", "/oauth2/token", "grant_type=client_credentials")
	token := script.Expect(200, "POST", "/oauth2/token", "grant_type=password&username=bob&password=wso2carbon&scope=apim:subscribe")
	s.admin.As("Bearer "+token.Field("access_token")).Expect(200, "GET", "/api/am/devportal/v3/applications", nil)
	expectFields(t, s.admin, "scopes/keyraft:applications", `"Internal/subscriber"`, `"developer"`, `"admin"`)

	again := s.migrate(1, args...) // the client has changed
	assert.Equal(t, map[string]int{"exists": 1}, again.Count["user"])
	assert.NotContains(t, apitest.ToJSON(again), "does not allow")
	assert.NotContains(t, apitest.ToJSON(again), "cannot see")
}

func TestWSO2sReportHasALineForEachNote(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	writeTestFile(t, filepath.Join(folder, "api.yaml"), fmt.Sprintf(wso2Project, "Stock", "v1", "/stock", `
  corsConfiguration: {corsConfigurationEnabled: true}
  operations: [{target: /*, verb: PUT, operationPolicies: {request: [policyName: opaPolicy]}}]`))
	got := cliCall{args: []string{"import", "wso2", "--apis", folder, "--dry-run"}, env: apitest.StartDev(t).Admin(t).Env()}.run(t)
	assert.Regexp(t, `(?m)in part +corsConfiguration .* other origins fail: .* allowed_origins$`, got.out)
	assert.Regexp(t, `(?m)in part +opaPolicy .* 'keyraft api import FOLDER' with --scheme opaPolicy=SCOPE`, got.out)
}

func TestWhatWSO2DeniesStaysDenied(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	policies := s.write(`condition_id,type,block_condition,enabled,domain,uuid
1,APPLICATION,ann@carbon.super:Till,true,carbon.super,a
2,USER,bob,true,carbon.super,b
3,APPLICATION,CORP/carl:Batch,false,carbon.super,c
4,API,/orders/2.0.0,true,carbon.super,d
5,IP,"{""fixedIp"":""192.0.2.7""}",true,carbon.super,e
`)
	report := s.migrate(1, append(s.writeWSO2Export(), "--deny-policies", policies)...)

	tokens := s.requestWSO2Tokens()
	for _, denied := range []string{"till", "till-test", "bob", "partner-test"} {
		assert.Empty(t, tokens[denied], denied)
	}
	assert.Equal(t, 200, s.withToken("GET", "/orders/1.0.0/order/7", tokens["batch"]).Status, "that policy is switched off")
	expectFields(t, s.admin, "users?username=bob", `"enabled":false`)
	expectFields(t, s.admin, "apis", `!"/orders/2.0.0"`, `!"version":"2.0.0"`)
	expectGaps(t, report, map[string][]string{"Orders:2.0.0": {"deny policy"}, "wso2": {"192.0.2.7"}})
}
