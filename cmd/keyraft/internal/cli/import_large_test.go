package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestAnImportBringsAllAddressesOfAClientOrNone(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	describe := func(id string, count, length int) map[string]any {
		var uris []string
		for i := range count {
			uris = append(uris, fmt.Sprintf("https://h%04d.example/%s", i, strings.Repeat("a", length)))
		}
		return map[string]any{"clientId": id, "publicClient": true, "redirectUris": uris,
			"attributes": map[string]string{"post.logout.redirect.uris": "+"}}
	}
	clients := []any{describe("full", 1000, 18), describe("more", 1001, 1), describe("long", 100, 1000)}
	report := runMigration(t, o, 1, "keycloak", writeTempCSV(t, apitest.ToJSON(map[string]any{"realm": "shop", "clients": clients})))
	expectGaps(t, report, map[string][]string{"more": {"at most 1000, and it has 1001"}, "long": {"100 KiB in all"}})
	o.Expect(404, "GET", "/admin/v1/clients/more", nil)

	stored := o.Expect(200, "PATCH", "/admin/v1/clients/full", `{"client_name":"Full"}`).JSON
	assert.Len(t, stored["redirect_uris"], 1000)
	assert.Len(t, stored["post_logout_redirect_uris"], 1000)
	o.Expect(200, "PATCH", "/admin/v1/clients/full", map[string]any{"redirect_uris": describe("", 1000, 17)["redirectUris"]})
	o.Expect(400, "PATCH", "/admin/v1/clients/full", map[string]any{"redirect_uris": describe("", 1001, 1)["redirectUris"]})
	o.Expect(204, "DELETE", "/admin/v1/clients/full", nil)
}

func TestAnImportBringsAllGroupsOfAUserOrRefusesHer(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	var groups []any
	var paths []string
	for i := range state.MaxGroups + 1 {
		groups, paths = append(groups, map[string]any{"name": fmt.Sprint("g", i)}), append(paths, fmt.Sprint("/g", i))
	}
	users := []any{
		map[string]any{"username": "full", "enabled": true, "groups": paths[1:]},
		map[string]any{"username": "more", "enabled": true, "groups": paths},
	}
	realm := writeTempCSV(t, apitest.ToJSON(map[string]any{"realm": "shop", "enabled": true, "groups": groups, "users": users}))

	got := cliCall{args: []string{"import", "keycloak", realm}, env: o.Env()}.run(t)
	assert.Equal(t, 1, got.code)
	assert.Contains(t, got.out+got.err, "more would have 1025, and at most 1024")
	stored := o.Expect(200, "GET", "/admin/v1/users?imported=true", nil).JSON["items"].([]any)
	require.Len(t, stored, 1)
	assert.Len(t, stored[0].(map[string]any)["groups"], state.MaxGroups)
}

func TestARepeatedImportListsItsUsers(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	var users []any
	for i := range 3 * importer.Workers {
		users = append(users, map[string]any{"username": fmt.Sprint("u", 100+i), "enabled": true})
	}
	write := func() string {
		return writeTempCSV(t, apitest.ToJSON(map[string]any{"realm": "shop", "enabled": true, "users": users}))
	}
	e.run(0, "import", "keycloak", write())
	e.line(0, "user disable @u290 --yes")
	e.line(0, "user delete @u291 --yes")
	e.Expect(201, "POST", "/admin/v1/users", `{"username":"ours"}`)
	expectFields(t, e.Client, "users?imported=true&search=ours", `!"ours"`)

	users = users[1:]
	got := e.run(1, "import", "keycloak", write()).says("189 already exist, 1 differ, 1 refused", "user disable @u100")
	assert.LessOrEqual(t, strings.Count(strings.Join(got.writes, "\n"), "POST /admin/v1/users"), importer.Workers+2)
}

func TestAHugeFileIsRefusedUnread(t *testing.T) {
	t.Parallel()
	env := apitest.StartDev(t).Admin(t).Env()
	for size, want := range map[int64]string{importer.MaxExportFile: "is not JSON", importer.MaxExportFile + 1: "is larger than"} {
		path := writeTempCSV(t, "{")
		require.NoError(t, os.Truncate(path, size))
		for _, server := range []string{"keycloak", "hydra"} {
			assert.Contains(t, cliCall{args: []string{"import", server, path}, env: env}.run(t).err, want)
		}
	}
}
