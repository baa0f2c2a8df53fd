package api

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

const (
	scimEnterprise = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"
	scimDeactivate = `{"op":"replace","path":"active","value":false}`
	scimActivate   = `{"op":"replace","path":"active","value":true}`
	scimPassword   = `"password":"` + phrase + `"`
)

// scimClient sends the requests of a source. Its paths are relative to /scim/v2.
type scimClient struct {
	*Client
	admin *Client
}

// newSCIMClient creates a source. settings are JSON members, like the attributes below.
func newSCIMClient(admin *Client, name string, settings ...string) scimClient {
	admin.Expect(201, "POST", "/admin/v1/scim-sources", "{"+strings.Join(append(settings, `"name":"`+name+`"`), ",")+"}")
	token := admin.Expect(201, "POST", "/admin/v1/scim-sources/"+name+"/token", nil).Field("token")
	return scimClient{NewClient(admin.t, admin.BaseURL+"/scim/v2", "Bearer "+token), admin}
}

func startSCIM(t *testing.T) scimClient { return newSCIMClient(adminOf(t, apitest.StartDev(t)), "hr") }

func scimUser(name string, attributes ...string) string {
	return `{"schemas":["urn:ietf:params:scim:schemas:core:2.0:User"],` + strings.Join(append(attributes, `"userName":"`+name+`"`), ",") + "}"
}

func scimGroup(name string, members ...string) string {
	return `{"schemas":["urn:ietf:params:scim:schemas:core:2.0:Group"],"displayName":"` + name + `","members":` + scimMembers(members...) + "}"
}

func scimMembers(ids ...string) string {
	members := []map[string]any{}
	for _, id := range ids {
		members = append(members, map[string]any{"value": id, "$ref": nil})
	}
	return apitest.ToJSON(members)
}

func scimPatch(operations ...string) string {
	return `{"schemas":["urn:ietf:params:scim:api:messages:2.0:PatchOp"],"Operations":[` + strings.Join(operations, ",") + "]}"
}

func (s scimClient) addUser(name string, attributes ...string) string {
	s.t.Helper()
	return s.Expect(201, "POST", "/Users", scimUser(name, attributes...)).Field("id")
}

func (s scimClient) addGroup(name string, members ...string) (path string) {
	s.t.Helper()
	return "/Groups/" + s.Expect(201, "POST", "/Groups", scimGroup(name, members...)).Field("id")
}

func (s scimClient) change(status int, path string, operations ...string) Response {
	s.t.Helper()
	return s.Expect(status, "PATCH", path, scimPatch(operations...))
}

func (s scimClient) account(id string) map[string]any {
	s.t.Helper()
	return s.admin.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON
}

// collect returns one member of each item of a list in the resource at path.
func (s scimClient) collect(path, list, member string) (all []string) {
	s.t.Helper()
	for _, item := range s.Expect(200, "GET", path, nil).JSON[list].([]any) {
		all = append(all, item.(map[string]any)[member].(string))
	}
	return all
}

func (s scimClient) find(endpoint, filter string) []string {
	s.t.Helper()
	return s.collect(endpoint+"?filter="+url.QueryEscape(filter), "Resources", "id")
}

func TestSCIMPassesOutsideTesters(t *testing.T) {
	testsuite.Join(t, "scim")
	s, venv := startSCIM(t), t.TempDir()
	run := func(program string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = append(os.Environ(), "SCIM_CLI_HEADERS=Authorization: "+s.Auth)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	run(testsuite.Program(t, "python3", "python3-venv"), "-m", "venv", venv)
	run(filepath.Join(venv, "bin/pip"), "install", "--no-compile",
		"scim2-cli==0.6.0", "scim2-tester==0.6.5", "scim2-client==0.14.1", "scim2-models==0.12.7", "scim-sanity==0.7.4")
	report := run(filepath.Join(venv, "bin/scim2"), "--url", s.BaseURL, "test")
	assert.Greater(t, strings.Count(report, "SUCCESS"), 300, report)
	t.Logf("scim2 test: %d successes", strings.Count(report, "SUCCESS"))
	token := strings.TrimPrefix(s.Auth, "Bearer ")
	t.Log(run(filepath.Join(venv, "bin/scim-sanity"), "probe", s.BaseURL, "--token="+token, "--i-accept-side-effects"))
}

func TestSCIMTakesTheFormsOfEntraAndOkta(t *testing.T) {
	testsuite.JoinInPart(t, "scim")
	t.Parallel()
	s := startSCIM(t)
	ann, bob, cy := s.addUser("иван@corp.com"), s.addUser("Bob Lee"), s.addUser("cy")
	for _, c := range [][3]string{
		{`{"op":"Replace","path":"active","value":"False"}`, "active", `false`},
		{`{"op":"replace","value":{"active":true}}`, "active", `true`},
		{`{"op":"replace","value":{"name.givenName":"A","name.familyName":"L"}}`, "name", `{"givenName":"A","familyName":"L"}`},
		{`{"op":"Add","path":"` + scimEnterprise + `:department","value":"D"}`, scimEnterprise, `{"department":"D"}`},
		{`{"op":"Add","path":"` + scimEnterprise + `:manager","value":"m"}`, scimEnterprise, `{"department":"D","manager":{"value":"m"}}`},
		{`{"op":"Add","path":"manager","value":[{"value":"n"}]}`, scimEnterprise, `{"department":"D","manager":{"value":"n"}}`},
		{`{"op":"Replace","path":"externalId","value":"e1"}`, "externalId", `"e1"`},
		{`{"op":"Add","path":"emails[type eq \"work\"].value","value":"a@x.org"}`, "emails", `[{"type":"work","value":"a@x.org"}]`},
		{`{"op":"Replace","path":"emails[type eq \"work\"].value","value":"b@x.org"}`, "emails", `[{"type":"work","value":"b@x.org"}]`},
	} {
		assert.JSONEq(t, c[2], apitest.ToJSON(s.change(200, "/Users/"+ann+"?aadOptscim062020", c[0]).JSON[c[1]]), c[0])
	}
	assert.Subset(t, s.account(ann), map[string]any{"username": "иван@corp.com", "email": "b@x.org", "given_name": "A", "enabled": true})
	for _, filter := range []string{`emails[type eq "work"].value eq "b@x.org"`, `userName eq "ИВАН@corp.com"`, `externalId eq "e1"`} {
		assert.Equal(t, []string{ann}, s.find("/Users", filter), filter)
	}
	whole := s.Expect(200, "GET", "/Users/"+ann, nil).JSON
	whole["active"] = false
	s.Expect(200, "PUT", "/Users/"+ann, whole)
	assert.Equal(t, false, s.account(ann)["enabled"])

	group := s.addGroup("Sales")
	id := strings.TrimPrefix(group, "/Groups/")
	for _, c := range [][]string{
		{`{"op":"Add","path":"members","value":` + scimMembers(ann, bob, cy, "nobody") + `}`, ann, bob, cy},
		{`{"op":"Remove","path":"members","value":` + scimMembers(ann) + `}`, bob, cy},
		{`{"op":"remove","path":"members[value eq \"` + bob + `\"]"}`, cy},
		{`{"op":"replace","path":"members","value":` + scimMembers(ann, bob) + `}`, ann, bob},
		{`{"op":"replace","value":{"id":"` + id + `","displayName":"Trade"}}`, ann, bob},
	} {
		s.change(200, group, c[0])
		assert.ElementsMatch(t, c[1:], s.collect(group, "members", "value"), c[0])
	}
	assert.Equal(t, []any{"Trade"}, s.account(bob)["groups"])
	assert.Equal(t, []string{id}, s.find("/Groups", `displayName eq "trade" and members eq "`+bob+`"`))
	assert.NotContains(t, s.Expect(200, "GET", group+"?excludedAttributes=members", nil).JSON, "members")
}

func TestSCIMBadPatchChangesNothing(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	s.addUser("Bob Lee")
	path := "/Users/" + s.addUser("ann")
	before := s.Expect(200, "GET", path, nil)
	for operation, want := range map[string]string{
		`{"op":"replace","path":"id","value":"x"}`:                      "400 mutability",
		`{"op":"add","path":"emails","value":[{"value":"no address"}]}`: "400 invalidValue",
		`{"op":"replace","path":"userName","value":"bob lee"}`:          "409 uniqueness",
	} {
		got := s.Send("PATCH", path, scimPatch(`{"op":"add","path":"nickName","value":"A"}`, operation))
		assert.Equal(t, want, fmt.Sprint(got.Status, " ", got.Field("scimType")), operation)
	}
	s.Expect(412, "PATCH", path, scimPatch(scimDeactivate), "If-Match", `W/"1"`)
	assert.Equal(t, before.Body, s.Expect(200, "GET", path, nil).Body)
	s.Expect(204, "DELETE", path, nil, "If-Match", before.Header.Get("ETag"))
}

func TestSCIMKeepsNoLeaverForADetail(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	s.addUser("bob")
	ann := s.addUser("ann")
	path := "/Users/" + ann
	expectLeaves := func(method, body string) {
		s.change(200, path, scimActivate)
		assert.Equal(t, false, s.Expect(200, method, path, body).JSON["active"], body)
		assert.Subset(t, s.account(ann), map[string]any{"enabled": false, "username": "ann"}, body)
	}
	for _, attribute := range []string{
		`"emails":[{"value":"no address"}]`, `"displayName":"two\nlines"`, `"title":"` + strings.Repeat("x", 20_000) + `"`, `"title":true`,
		`"password":"short"`, `"userName":"bob"`, `"userName":""`,
	} {
		other := `{"op":"replace","value":{` + attribute + `}}`
		expectLeaves("PATCH", scimPatch(other, scimDeactivate))
		if !strings.Contains(attribute, "userName") {
			attribute += `,"userName":"ann"`
		}
		expectLeaves("PUT", `{"active":"False",`+attribute+`}`)
	}
	expectLeaves("PATCH", scimPatch(scimDeactivate, `{"op":"Replace","path":"emails[type eq \"work\"].value","value":"a@x.org"}`))
	assert.Equal(t, "a@x.org", s.account(ann)["email"], "what can be stored comes along")

	s.change(200, path, scimActivate)
	s.change(400, path, scimDeactivate, `{"op":"replace","value":{"id":"other"}}`)
	s.Expect(400, "PUT", path, scimUser("ann", `"`+scimEnterprise+`":{"active":false}`))
	assert.Equal(t, true, s.account(ann)["enabled"])
}

func TestSCIMKeepsNoMemberForADetail(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	s.admin.register("groups", "Treasury")
	ann, bob, eve := s.addUser("ann"), s.addUser("bob"), s.addUser("eve")
	group := s.addGroup("Sales", ann, bob)
	remove, add := `{"op":"remove","path":"members[value eq \"`+ann+`\"]"}`, `{"op":"add","path":"members","value":["`+eve+`"]}`
	for _, c := range []struct {
		status       int
		method, body string
	}{
		{409, "PUT", scimGroup("Treasury", bob, eve)},
		{400, "PUT", scimGroup("", bob, eve)},
		{409, "PATCH", scimPatch(`{"op":"replace","path":"displayName","value":"Treasury"}`, remove, add)},
		{400, "PATCH", scimPatch(`{"op":"add","path":"members","value":[{"id":"x"}]}`, remove, add)},
	} {
		s.Expect(c.status, c.method, group, c.body)
		assert.Equal(t, []string{bob}, s.collect(group, "members", "value"), c.body)
		s.Expect(200, "PUT", group, scimGroup("Sales", ann, bob))
	}
	s.Expect(400, "PUT", group, `{"displayName":"","members":null}`)
	assert.Empty(t, s.collect(group, "members", "value"))
	s.Expect(200, "PUT", group, scimGroup("Sales", ann, bob))
	s.Expect(400, "PUT", group, `{}`)
	assert.Len(t, s.collect(group, "members", "value"), 2)

	s.admin.register("roles", "payer")
	s.admin.Expect(200, "PATCH", "/admin/v1/groups/Sales", `{"roles":["payer"]}`)
	s.Expect(200, "PUT", group, scimGroup("Treasury", bob))
	assert.Equal(t, []any{"Sales"}, s.account(bob)["groups"], "a group with roles keeps its name")
}

// TestSCIMTakesMessagesWithoutTheirSchema sends a group's update as authentik does (providers/scim/clients/groups.py), and a
// user with the URN of a draft, one address in place of a list, and the gaps of a template.
func TestSCIMTakesMessagesWithoutTheirSchema(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	ann := s.Expect(201, "POST", "/Users/", `{"schemas":["urn:scim:schemas:core:2.0"],"userName":"ann","externalId":4711,"password":"",
		"emails":{"value":"a@x.org","primary":""},"name":"","profileUrl":"","`+scimEnterprise+`":{"manager":{"managerId":""}}}`).Field("id")
	assert.Equal(t, []string{ann}, s.find("/Users", `externalId eq "4711" and emails.value eq "a@x.org"`))
	group := s.addGroup("Sales", ann)
	s.Expect(200, "PATCH", group, `{"Operations":[{"op":"replace","value":{"displayName":"Trade","externalId":"g1",
		"id":"`+strings.TrimPrefix(group, "/Groups/")+`","schemas":["urn:ietf:params:scim:schemas:core:2.0:Group"]}}]}`)
	assert.Equal(t, []any{"Trade"}, s.account(ann)["groups"])
	s.change(200, group, `{"op":"remove","path":"members","value":["`+ann+`"]}`)
	assert.Nil(t, s.account(ann)["groups"])
	s.Expect(400, "POST", "/Users", scimGroup("Sales"))
}

func TestSCIMLosesNoConcurrentWrite(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	s := newSCIMClient(nodes[0], "hr")
	group := s.addGroup("all")
	var users, listed []string
	for i := range 12 {
		users = append(users, s.addUser(fmt.Sprint("user", i)))
	}
	var writers sync.WaitGroup
	for i, id := range users {
		node := nodes[i%len(nodes)].As(s.Auth)
		writers.Go(func() {
			node.Await(200, "PATCH", "/scim/v2"+group, scimPatch(`{"op":"add","path":"members","value":`+scimMembers(id)+`}`))
		})
		writers.Go(func() { node.Await(200, "PATCH", "/scim/v2/Users/"+id, scimPatch(scimDeactivate)) })
	}
	writers.Wait()
	assert.ElementsMatch(t, users, s.collect(group, "members", "value"))
	assert.ElementsMatch(t, users, s.find("/Users", "active eq false"))
	for start := 1; start < 20; start += 5 {
		listed = append(listed, s.collect(fmt.Sprint("/Users?count=5&startIndex=", start), "Resources", "id")...)
	}
	assert.ElementsMatch(t, users, listed, "all pages together")
}

func TestSCIMSourcesAreKeptApart(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	other := newSCIMClient(s.admin, "other", `"adopt_existing":true`)
	ann := s.addUser("ann")
	local := s.admin.Expect(201, "POST", "/admin/v1/users", `{"username":"local"}`).Field("id")
	for _, path := range []string{"/Users/" + ann, "/Users/" + local, s.addGroup("Sales")} {
		other.Expect(404, "GET", path, nil)
		other.change(404, path, `{"op":"add","path":"externalId","value":"x"}`)
		other.Expect(404, "DELETE", path, nil)
	}
	other.Expect(409, "POST", "/Users", scimUser("ann"))
	other.Expect(409, "POST", "/Groups", scimGroup("Sales"))
	other.addGroup("Theirs", ann)
	assert.Nil(t, s.account(ann)["groups"])
	s.Expect(409, "POST", "/Users", scimUser("local"))
	assert.Equal(t, local, other.addUser("local", scimPassword))
	other.Expect(400, "PUT", "/Users/"+local, scimUser("local", scimPassword))
	assert.Equal(t, false, s.account(local)["has_password"])

	s.admin.Expect(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	newSCIMClient(s.admin.forTenant("acme"), "hr").As(s.Auth).Expect(401, "GET", "/Users", nil)
	s.admin.As(s.Auth).Expect(401, "GET", "/admin/v1/users", nil)
	s.admin.expectCLI(0, "scim-source", "update", "hr", "--trust-email")
	s.Expect(200, "GET", "/Users", nil)
	s.admin.expectCLI(0, "scim-source", "token", "hr")
	s.Expect(401, "GET", "/Users", nil)
	s.admin.expectCLI(0, "scim-source", "update", "other", "--enabled=false")
	other.Expect(401, "GET", "/Users", nil)
}

func TestSCIMMakesNoAdministrator(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	s.admin.register("roles", "admin", "seller")
	s.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"sell","roles":["seller"]}`)
	s.admin.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password"]}`)
	client := s.admin.Expect(201, "POST", "/admin/v1/clients",
		`{"client_id":"c","skip_consent":true,"grant_types":["password"],"scope":"sell keyraft:admin"}`)
	gets := func(scope string) bool {
		form := newForm("grant_type", "password", "username", "eve", "password", phrase, "scope", scope)
		return s.admin.AsClient("c", client.Field("client_secret")).Send("POST", "/oauth2/token", form).Status == 200
	}
	eve := s.addUser("eve", `"roles":[{"value":"admin"}]`)
	s.admin.Expect(200, "POST", "/admin/v1/users/"+eve+"/password", "{"+scimPassword+"}")
	s.addGroup("ops", eve)
	assert.NotEmpty(t, s.admin.Expect(200, "PATCH", "/admin/v1/groups/ops", `{"roles":["admin","seller"]}`).JSON["warnings"])
	assert.True(t, gets("sell"))
	assert.False(t, gets("keyraft:admin"), "through a group of the source")

	s.admin.Expect(204, "DELETE", "/admin/v1/groups/ops", nil)
	s.admin.Expect(201, "POST", "/admin/v1/groups", `{"name":"ops","roles":["admin"]}`)
	s.admin.Expect(200, "PATCH", "/admin/v1/scim-sources/hr", `{"adopt_existing":true}`)
	s.Expect(409, "POST", "/Groups", scimGroup("ops", eve))
	s.Expect(409, "PUT", s.addGroup("other", eve), scimGroup("ops", eve))
	assert.False(t, gets("keyraft:admin"), "through the name of a group")

	s.admin.Expect(200, "PATCH", "/admin/v1/users/"+eve, `{"groups":["ops"]}`)
	assert.False(t, gets("keyraft:admin"), "the source can set her password")
	const address = `"emails":[{"value":"m@evil.example"}]`
	for _, attribute := range []string{`"password":"another long password"`, address, `"userName":"x"`, `"externalId":"x"`} {
		s.change(403, "/Users/"+eve, `{"op":"replace","value":{`+attribute+`}}`)
	}
	s.Expect(200, "PUT", "/Users/"+eve, scimUser("gone", address, `"active":false`))
	s.change(403, "/Users/"+eve, scimActivate)
	assert.False(t, gets("keyraft:admin"), "after she has left")
	assert.Nil(t, s.account(eve)["email"])
}

// newPasswordLogin registers a client, and returns it with a function that asks for a token by the password grant.
func (s scimClient) newPasswordLogin() (*Client, func(name, password, scope string) Response) {
	s.admin.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","refresh_token"]}`)
	created := s.admin.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"c","skip_consent":true,
		"grant_types":["password","refresh_token"],"scope":"profile offline_access keyraft:admin keyraft:apis"}`)
	client := s.admin.AsClient("c", created.Field("client_secret"))
	return client, func(name, password, scope string) Response {
		return client.Send("POST", "/oauth2/token", newForm("grant_type", "password", "username", name, "password", password, "scope", scope))
	}
}

func TestSCIMPasswordAdministersNothingAfterAPromotion(t *testing.T) {
	t.Parallel()

	s := startSCIM(t)
	s.admin.register("roles", "admin", "author")
	s.admin.Expect(201, "POST", "/admin/v1/groups", `{"name":"ops","roles":["admin"]}`)
	client, login := s.newPasswordLogin()

	for _, c := range []struct{ name, change, scope string }{
		{"direct", `{"roles":["admin"]}`, "keyraft:admin"},
		{"group", `{"groups":["ops"]}`, "keyraft:admin"},
		{"later", `{"roles":["author"]}`, "keyraft:apis"},
	} {
		id := s.addUser(c.name, scimPassword)
		assert.Empty(t, s.account(id)["warnings"], c.name)
		refresh := login(c.name, phrase, "profile offline_access").Field("refresh_token")
		require.NotEmpty(t, refresh, c.name)

		s.admin.Expect(200, "PATCH", "/admin/v1/users/"+id, c.change)
		if c.name == "later" {
			s.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"keyraft:apis","roles":["author"]}`)
		}
		s.change(200, "/Users/"+id, `{"op":"replace","path":"displayName","value":"Eve"}`)

		assert.Equal(t, "invalid_scope", login(c.name, phrase, c.scope).JSON["error"], c.name)
		assert.Equal(t, 200, login(c.name, phrase, "profile").Status, c.name)
		assert.Contains(t, fmt.Sprint(s.account(id)["warnings"]), "cannot administer", c.name)

		s.admin.Expect(200, "POST", "/admin/v1/users/"+id+"/password", `{"password":"one that only she knows"}`)
		assert.Equal(t, "invalid_scope", login(c.name, "one that only she knows", c.scope).JSON["error"], c.name)
		client.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "refresh_token", "refresh_token", refresh))
	}
}

func TestSCIMCannotUndoAnAdministratorsDisabling(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	for name, active := range map[string]string{"ann": `"active":true`, "bob": `"active":false`} {
		id := s.addUser(name, active)
		s.admin.Expect(200, "PATCH", "/admin/v1/users/"+id, `{"enabled":false}`)
		s.change(200, "/Users/"+id, scimDeactivate)
		assert.Equal(t, false, s.change(200, "/Users/"+id, scimActivate).JSON["active"], name)
		s.Expect(204, "DELETE", "/Users/"+id, nil)
		id = s.addUser(name)
		assert.Equal(t, false, s.account(id)["enabled"], name)
		s.admin.Expect(200, "PATCH", "/admin/v1/users/"+id, `{"enabled":true}`)
		s.Expect(204, "DELETE", "/Users/"+id, nil)
		assert.Equal(t, true, s.account(s.addUser(name))["enabled"], name)
	}
}

func TestSCIMCannotLiftAHoldByAnOlderRecord(t *testing.T) {
	t.Parallel()
	for name, comeBack := range map[string]func(s scimClient, older string) string{
		"purged": func(s scimClient, older string) string {
			s.Expect(204, "DELETE", "/Users/"+older, nil)
			return s.addUser("bob", `"externalId":"7"`)
		},
		"activated": func(s scimClient, older string) string {
			s.change(200, "/Users/"+older, scimActivate)
			return older
		},
	} {
		s := startSCIM(t)
		older := s.addUser("bob", `"externalId":"7"`)
		s.Expect(200, "PUT", "/Users/"+older, scimUser("gone-bob", `"active":false`, `"externalId":"7"`))
		newer := s.addUser("bob", `"externalId":"7"`)
		s.admin.Expect(200, "PATCH", "/admin/v1/users/"+newer, `{"enabled":false}`)
		s.Expect(204, "DELETE", "/Users/"+newer, nil)
		assert.Equal(t, false, s.account(comeBack(s, older))["enabled"], name)
	}
}

func TestSCIMEmptiesAGroupThatARuleNeeds(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	ann := s.addUser("ann")
	group := s.addGroup("Sales", ann)
	s.admin.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"c"}`)
	s.admin.Expect(201, "POST", "/admin/v1/cross-app-rules", `{"name":"r","client_id":"c","audience":"https://a.example","groups":["Sales"]}`)
	s.Expect(200, "PUT", group, scimGroup("Trade", ann))
	assert.Equal(t, []any{"Sales"}, s.account(ann)["groups"], "the rule still covers her after a rename")
	s.Expect(204, "DELETE", group, nil)
	s.Expect(404, "GET", group, nil)
	assert.Nil(t, s.account(ann)["groups"])
}

func (p *fakeProvider) refuses(claims map[string]any) bool {
	p.t.Helper()
	p.Browser = p.newBrowser()
	page, _ := p.followButton(p.Open(p.t, authorizePath()), claims)
	return asksPassword(page)
}

func startSCIMWithProvider(t *testing.T) (scimClient, *fakeProvider) {
	p := newFakeProvider(t, nil)
	return newSCIMClient(&p.fixture.Client, "hr", `"identity_provider":"corp"`), p
}

func TestNoLoginJoinsAnAdoptedAdministrator(t *testing.T) {
	forEachKey(t, func(t *testing.T, s scimClient, p *fakeProvider) {
		p.patch("scim-sources/hr", 200, `{"adopt_existing":true}`)
		p.create("users", object{"username": "boss", "roles": []string{"admin"}})
		assert.NotEqual(t, s.addPerson("boss"), p.login(loginOf("boss"))["sub"])
	})
}

func TestASourcesUserDoesNotPassToAReplacedProvidersSubject(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	p.patch("scim-sources/hr", 200, `{"adopt_existing":true}`)
	p.create("users", object{"username": "adopted"})
	ids := map[string]string{}
	for _, name := range []string{"created", "adopted"} {
		ids[name] = s.addUser(name, `"externalId":"`+name+`"`)
		assert.Equal(t, ids[name], p.login(object{"sub": name})["sub"])
	}
	p.patch(cutOffCorp, 200, `{"subject_claim":"nick"}`)
	for name := range ids {
		assert.True(t, p.refuses(object{"sub": "stranger", "nick": name}), name)
	}
	p.patch("scim-sources/hr", 200, `{"identity_provider":""}`)
	p.patch("scim-sources/hr", 200, `{"identity_provider":"corp"}`)
	for name, id := range ids {
		assert.Equal(t, id, p.login(object{"sub": "any", "nick": name})["sub"], "after the source has named the provider again")
	}
}

func TestSCIMEndsALeaversAccountThatAnotherSourceManages(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	page, _ := p.followButton(p.Open(t, authorizePath()), map[string]any{"sub": "sann"})
	earlier := s.admin.As("Bearer " + p.redeem(200, p.obtainCode(page))["access_token"].(string))
	newSCIMClient(s.admin, "old", `"identity_provider":"corp"`).addUser("ann", `"externalId":"sann"`)
	path := "/Users/" + s.addUser("ann2", `"externalId":"sann"`)
	earlier.Expect(200, "GET", "/oauth2/userinfo", nil)
	s.change(200, path, scimDeactivate)
	earlier.Expect(401, "GET", "/oauth2/userinfo", nil)
}

func TestEachOfTwoSourcesLiftsOnlyItsOwnDisabling(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	other, claims := newSCIMClient(s.admin, "other", `"identity_provider":"corp"`), object{"sub": "sann"}
	id := p.login(claims)["sub"].(string)
	paths := map[scimClient]string{s: "/Users/" + s.addUser("ann", `"externalId":"sann"`)}
	paths[other] = "/Users/" + other.addUser("ann2", `"externalId":"sann"`)
	send := func(operation string, sources ...scimClient) (isEnabled bool) {
		for _, source := range sources {
			source.change(200, paths[source], operation)
		}
		return s.account(id)["enabled"] == true
	}
	for _, order := range [][2]scimClient{{s, other}, {other, s}} {
		assert.False(t, send(scimDeactivate, s, other))
		assert.False(t, send(scimActivate, order[0]))
		assert.True(t, p.refuses(claims))
		assert.True(t, send(scimActivate, order[1]))
		assert.False(t, p.refuses(claims))
	}
	s.admin.Expect(200, "PATCH", "/admin/v1/users/"+id, `{"enabled":false}`)
	send(scimDeactivate, s, other)
	assert.False(t, send(scimActivate, s, other), "an administrator has disabled her")
	assert.True(t, p.refuses(claims))
}

func TestALeaversAccountCannotBeConnected(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	s.addUser("eve", `"externalId":"eve"`, `"active":false`)
	expectAccountPage(t, p.openAccount(p.Browser))
	leaves := p.Open(t, findLink(t, p.Open(t, "/account/connect?provider=corp"), "token="))
	page, _ := p.respond(leaves, map[string]any{"sub": "eve", "auth_time": time.Now().Unix()})
	assert.Contains(t, page.Text, "cannot be connected")
	assert.NotContains(t, page.Text, "may not sign in")
	assert.Empty(t, p.Await(200, "GET", "/admin/v1/users/"+p.userID("alice")+"/credentials", nil).JSON["items"])
}

func TestANewSCIMUsersPasswordRevokesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	s := newSCIMClient(&f.Client, "hr")
	head := f.node.LocalView().Head()
	s.addUser("ann", `"password":"`+phrase+`"`)
	assert.Equal(t, head, f.node.LocalView().Head())
}

func TestSCIMDropsAPasswordOnlyWithAProvider(t *testing.T) {
	t.Parallel()
	const placeholder = `"password":"1mz050nq"`
	s, _ := startSCIMWithProvider(t)
	ann := s.addUser("ann", placeholder)
	assert.Equal(t, false, s.account(ann)["has_password"])
	s.Expect(200, "PUT", "/Users/"+ann, scimUser("ann", scimPassword))
	assert.Equal(t, false, s.account(ann)["has_password"])
	newSCIMClient(s.admin, "other").Expect(400, "POST", "/Users", scimUser("bob", placeholder))
}

func TestSCIMDeactivatesOnlyWhenARequestSaysSo(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	ann := s.addUser("ann", `"active":false`)
	s.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"enabled":true}`)
	s.change(200, "/Users/"+ann, `{"op":"add","path":"title","value":"x"}`)
	assert.Equal(t, true, s.account(ann)["enabled"])
	s.Expect(200, "PUT", "/Users/"+ann, scimUser("ann", `"urn:ietf:params:scim:schemas:core:2.0:User:active":false`))
	assert.Equal(t, false, s.account(ann)["enabled"])
}

func TestSCIMCannotFreeADisabledSubjectByUsingItAsAName(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	ann := s.addUser("ann", `"externalId":"00u1"`)
	s.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, `{"enabled":false}`)
	s.addUser("00u1")
	assert.True(t, p.refuses(map[string]any{"sub": "00u1", "preferred_username": "ann"}))
}

func TestSCIMCatchesUpAfterARestore(t *testing.T) {
	t.Parallel()
	s, _ := startSCIMWithProvider(t)
	ann := s.addUser("ann", `"active":false`, `"displayName":"Ann Lee"`)
	backup := s.admin.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	returned := scimUser("ann", `"active":true`, `"displayName":"Ann Roe"`)
	s.Expect(200, "PUT", "/Users/"+ann, returned)
	s.admin.restoreBackup(backup, "")
	assert.Equal(t, false, s.account(ann)["enabled"])
	s.Expect(200, "PUT", "/Users/"+ann, returned)
	assert.Subset(t, s.account(ann), map[string]any{"enabled": true, "name": "Ann Roe"})
}

func TestSCIMSaysThatBulkAndMeAreNotImplemented(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	assert.Equal(t, "501", s.Send("POST", "/Bulk", `{"Operations":[]}`).JSON["status"])
	assert.Equal(t, "501", s.Send("GET", "/Me", nil).JSON["status"])
}

func (h *openAPISuite) checkSCIM() {
	h.checkAdmin("POST", "scim-sources", `{"name":"hr","identity_provider":"none"}`, 400)
	h.checkAdmin("POST", "scim-sources", `{"name":"hr"}`, 201)
	auth := "Bearer " + h.checkAdmin("POST", "scim-sources/hr/token", nil, 201).Field("token")
	h.checkAdmin("GET", "scim-sources", nil, 200)
	h.checkAdmin("PUT", "scim-sources/hr", h.checkAdmin("GET", "scim-sources/hr", nil, 200).JSON, 200)
	h.checkAdmin("PATCH", "scim-sources/hr", `{"trust_email":true}`, 200)

	h.checkAdmin("GET", "scim-sources/hr/unjoined", nil, 200)
	h.checkAdmin("POST", "scim-sources/hr/disable-unjoined", nil, 409)

	h.checkAdmin("POST", "identity-providers", `{"name":"staff","issuer":"https://staff.example","client_id":"c","client_secret":"s"}`, 201)
	h.checkAdmin("POST", "scim-sources", `{"name":"staff","identity_provider":"staff","join_by":"userName"}`, 201)
	h.checkAdmin("POST", "scim-sources/staff/disable-unjoined?wait=gateways", nil, 200)
	h.checkAdmin("DELETE", "scim-sources/staff", nil, 204)
	h.checkAdmin("DELETE", "identity-providers/staff", nil, 204)

	check := func(method, path string, body any, status int) Response {
		return h.check(apiCall{method: method, path: "/scim/v2/" + path, body: body, auth: auth, status: status})
	}

	for _, path := range []string{"ServiceProviderConfig", "ResourceTypes", "ResourceTypes/User", "Schemas", "Schemas/" + scimEnterprise} {
		check("GET", path, nil, 200)
	}
	check("POST", "Bulk", nil, 501)
	for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
		check(method, "Me", nil, 501)
	}
	check("POST", ".search", `{"filter":"userName pr"}`, 200)

	for endpoint, body := range map[string]string{"Users": scimUser("provisioned"), "Groups": scimGroup("provisioned")} {
		path := endpoint + "/" + check("POST", endpoint, body, 201).Field("id")
		check("GET", endpoint, nil, 200)
		check("POST", endpoint+"/.search", `{"count":1}`, 200)
		check("GET", path, nil, 200)
		check("PUT", path, body, 200)
		check("PATCH", path, scimPatch(`{"op":"add","path":"externalId","value":"x"}`), 200)
		check("DELETE", path, nil, 204)
	}

	h.checkAdmin("DELETE", "scim-sources/hr", nil, 204)
}

func TestAGroupWithARoleFollowsItsRename(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	ann, bo := s.addUser("ann"), s.addUser("bo")
	group := s.addGroup("Sales", ann)
	s.admin.Expect(201, "POST", "/admin/v1/roles", `{"name":"seller"}`)
	s.admin.Expect(200, "PATCH", "/admin/v1/groups/Sales", `{"roles":["seller"]}`)

	s.Expect(200, "PUT", group, scimGroup("Sales2026", ann))
	assert.Equal(t, []any{"Sales2026"}, s.account(ann)["groups"])
	assert.Equal(t, []any{"seller"}, s.admin.Expect(200, "GET", "/admin/v1/groups/Sales2026", nil).JSON["roles"])
	s.addGroup("Sales", bo)
	assert.Nil(t, s.admin.Expect(200, "GET", "/admin/v1/groups/Sales", nil).JSON["roles"])

	// An administrator's own member would lose the role, so the group keeps its name, and the next one gets a number.
	s.admin.Expect(201, "POST", "/admin/v1/users", `{"username":"cy","groups":["Sales2026"]}`)
	s.Expect(200, "PUT", group, scimGroup("Sales2027", ann))
	s.addGroup("Sales2026", bo)
	assert.Equal(t, []any{"Sales2026"}, s.account(ann)["groups"])
	assert.Equal(t, []any{"Sales", "Sales2026 (2)"}, s.account(bo)["groups"])
}
