package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestImportedUsersJoinNoGroupOfTheTenant(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	o.Expect(201, "POST", "/admin/v1/groups", `{"name":"ours"}`)
	for _, name := range []string{"ann", "bob"} { // the second run finds the group of the first
		realm := writeTempCSV(t, `{"realm":"shop","enabled":true,"groups":[{"name":"ours"},{"name":"theirs"}],
			"users":[{"username":"`+name+`","enabled":true,"groups":["/ours","/theirs"]}]}`)
		got := cliCall{args: []string{"import", "keycloak", realm}, env: o.Env()}.run(t)
		assert.Equal(t, 1, got.code, got.err)
		expectFields(t, o, "users?username="+name, `"groups":["theirs"]`)
	}
}

func TestASecondImportBringsNoDeletedRecordBack(t *testing.T) {
	t.Parallel()
	for server, args := range map[string][]string{
		"keycloak": {writeTempCSV(t, `{"realm":"shop","enabled":true,
			"clients":[{"clientId":"job","secret":"`+wso2Secret+`","serviceAccountsEnabled":true,"standardFlowEnabled":false}],
			"users":[{"id":"c88e1944-a795-4045-9564-af4676e8519f","username":"ann","enabled":true}]}`)},
		"hydra": {writeTempCSV(t, `[{"client_id":"job","client_secret":"`+wso2Secret+`","grant_types":["client_credentials"]}]`)},
		"wso2": {
			"--clients", writeTempCSV(t, wso2Apps+"job,"+wso2Secret+",Job,,client_credentials,0,0,ACTIVE,"+commonTimes+",,\n"),
			"--users", writeTempCSV(t, wso2Users+"ann,"+wso2Digest+","+wso2Salt+",false,-1234,,,,\n"),
		},
	} {
		t.Run(server, func(t *testing.T) {
			o, args := apitest.StartDev(t).Admin(t), append([]string{server}, args...)
			job := o.As(apitest.BasicAuth("job", wso2Secret))
			runMigration(t, o, 0, args...)
			runMigration(t, o, 0, args...)
			o.Expect(204, "DELETE", "/admin/v1/clients/job", nil)
			for _, user := range o.Expect(200, "GET", "/admin/v1/users?username=ann", nil).JSON["items"].([]any) {
				o.Expect(204, "DELETE", "/admin/v1/users/"+user.(map[string]any)["id"].(string), nil)
			}
			assert.Contains(t, apitest.ToJSON(runMigration(t, o, 1, args...)), "--recreate")
			job.Expect(401, "POST", "/oauth2/token", "grant_type=client_credentials")
			expectFields(t, o, "users", `!"ann"`)

			runMigration(t, o, 0, append(args, "--recreate", "job", "--recreate", "ann")...)
			job.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
		})
	}
}

func TestAnImportRemembersTheRecordsThatItFinds(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	client := `{"client_id":"job","client_secret":"` + wso2Secret + `","grant_types":["client_credentials"]}`
	o.Expect(201, "POST", "/admin/v1/clients", client)
	file := writeTempCSV(t, "["+client+"]")
	assert.Contains(t, apitest.ToJSON(runMigration(t, o, 1, "hydra", file).Count), `"differs":1`)
	o.Expect(204, "DELETE", "/admin/v1/clients/job", nil)
	runMigration(t, o, 1, "hydra", file)
	o.As(apitest.BasicAuth("job", wso2Secret)).Expect(401, "POST", "/oauth2/token", "grant_type=client_credentials")
}

func TestAnotherSpellingBringsNoDeletedUserBack(t *testing.T) {
	t.Parallel()
	o, rest := apitest.StartDev(t).Admin(t), ","+wso2Digest+","+wso2Salt+",false,-1234,,,,\n"
	runMigration(t, o, 0, "wso2", "--users", writeTempCSV(t, wso2Users+"Ann"+rest))
	ann := o.Expect(200, "GET", "/admin/v1/users?username=ann", nil).JSON["items"].([]any)[0].(map[string]any)
	o.Expect(204, "DELETE", "/admin/v1/users/"+ann["id"].(string), nil)
	runMigration(t, o, 1, "wso2", "--users", writeTempCSV(t, wso2Users+"ann"+rest))
	expectFields(t, o, "users", `!"ann"`)
}

func TestRecreateRevivesOnlyOneKindOfRecord(t *testing.T) {
	t.Parallel()
	for server, args := range map[string][]string{
		"keycloak": {writeTempCSV(t, `{"realm":"shop","enabled":true,"users":[{"username":"job","enabled":true}],
			"clients":[{"clientId":"job","secret":"`+wso2Secret+`","serviceAccountsEnabled":true,"standardFlowEnabled":false}]}`)},
		"wso2": {
			"--clients", writeTempCSV(t, wso2Apps+"job,"+wso2Secret+",Job,,client_credentials,0,0,ACTIVE,"+commonTimes+",,\n"),
			"--users", writeTempCSV(t, wso2Users+"job,"+wso2Digest+","+wso2Salt+",false,-1234,,,,\n"),
		},
	} {
		t.Run(server, func(t *testing.T) {
			o, args := apitest.StartDev(t).Admin(t), append([]string{server}, args...)
			runMigration(t, o, 0, args...)
			o.Expect(204, "DELETE", "/admin/v1/clients/job", nil)
			user := o.Expect(200, "GET", "/admin/v1/users?username=job", nil).JSON["items"].([]any)[0].(map[string]any)
			o.Expect(204, "DELETE", "/admin/v1/users/"+user["id"].(string), nil)

			assert.Contains(t, apitest.ToJSON(runMigration(t, o, 1, append(args, "--recreate", "job")...)), "--recreate client/NAME")
			o.Expect(404, "GET", "/admin/v1/clients/job", nil)
			runMigration(t, o, 1, append(args, "--recreate", "client/job")...)
			o.Expect(200, "GET", "/admin/v1/clients/job", nil)
			expectFields(t, o, "users", `!"job"`)
		})
	}
}

func TestAnImportedProviderLetsNoNewUserIn(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	importBanned := func(name, id string) importReport {
		r := runMigration(t, o, 0, "keycloak", writeTempCSV(t, `{"realm":"shop","enabled":true,
			"identityProviders":[{"alias":"corp","providerId":"oidc","enabled":true,"firstBrokerLoginFlowAlias":"first broker login",
				"config":{"issuer":"https://127.0.0.1:1","clientId":"x"}}],
			"users":[{"id":"`+id+`","username":"`+name+`","enabled":false,
				"federatedIdentities":[{"identityProvider":"corp","userId":"`+name+`"}]}]}`))
		expectFields(t, o, "users/"+id, `"enabled":false`)
		expectFields(t, o, "users/"+id+"/credentials", "external")
		return r
	}
	expectGaps(t, importBanned("ann", "c88e1944-a795-4045-9564-af4676e8519f"), map[string][]string{"corp": {"--provision", "refused"}})
	expectFields(t, o, "identity-providers/corp", `"enabled":true`, `!"provision":true`)

	o.Expect(200, "PATCH", "/admin/v1/identity-providers/corp", `{"provision":true}`)
	importBanned("bob", "d88e1944-a795-4045-9564-af4676e8519f") // a later run must still bring the links
}

func TestASecondImportReportsWhoIsGone(t *testing.T) {
	t.Parallel()
	realm := func(names ...string) []string {
		var users, clients []string
		for _, name := range names {
			users = append(users, `{"id":"c88e1944-a795-4045-9564-af4676e8519`+name[:1]+`","username":"`+name+`","enabled":true}`)
			clients = append(clients, `{"clientId":"`+name+`-job","secret":"`+wso2Secret+`","serviceAccountsEnabled":true,"standardFlowEnabled":false}`)
		}
		return []string{"keycloak", writeTempCSV(t,
			`{"realm":"shop","enabled":true,"users":[`+strings.Join(users, ",")+`],"clients":[`+strings.Join(clients, ",")+`]}`)}
	}
	tables := func(names ...string) []string {
		users, clients := wso2Users, wso2Apps
		for _, name := range names {
			users += name + "," + wso2Digest + "," + wso2Salt + ",false,-1234,,,,\n"
			clients += name + "-job," + wso2Secret + ",Job,,client_credentials,0,0,ACTIVE," + commonTimes + ",,\n"
		}
		return []string{"wso2", "--users", writeTempCSV(t, users), "--clients", writeTempCSV(t, clients)}
	}

	for server, export := range map[string]func(...string) []string{"keycloak": realm, "wso2": tables} {
		t.Run(server, func(t *testing.T) {
			o := apitest.StartDev(t).Admin(t)
			o.Expect(201, "POST", "/admin/v1/users", `{"username":"own"}`)
			runMigration(t, o, 0, export("ann", "bob")...)

			for _, more := range [][]string{{"--dry-run"}, nil} {
				report := apitest.ToJSON(runMigration(t, o, 0, append(export("ann"), more...)...))
				assert.Contains(t, report, "keyraft user disable @bob")
				assert.Contains(t, report, "keyraft client disable bob-job")
				assert.Equal(t, 2, strings.Count(report, "all its access"), report)
			}

			require.Zero(t, cliCall{args: []string{"user", "disable", "@bob", "--yes"}, env: o.Env()}.run(t).code)
			assert.NotContains(t, apitest.ToJSON(runMigration(t, o, 0, export("ann")...)), "@bob")
		})
	}
}

func TestAnImportedClientShowsNoRoleOfOurs(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	runMigration(t, o, 0, "keycloak", writeTempCSV(t, `{"realm":"shop","enabled":true,"roles":{"realm":[{"name":"admin"},{"name":"clerk"}]},
		"clients":[{"clientId":"web","secret":"`+wso2Secret+`","redirectUris":["https://shop.example/cb"]}]}`))
	claimsOf := func(name string, roles ...string) string {
		id := o.Expect(201, "POST", "/admin/v1/users", map[string]any{"username": name, "roles": roles}).Field("id")
		return o.Expect(200, "POST", "/admin/v1/clients/web/token-preview", map[string]any{"user": id}).Body
	}

	assert.Contains(t, claimsOf("theirs", "shop/admin"), `"realm_access":{"roles":["admin"]}`)
	assert.Contains(t, claimsOf("ours", "admin", "clerk"), `"realm_access":{"roles":["clerk"]}`)
}
