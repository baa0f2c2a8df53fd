package cli

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// edit is a request that changes a tenant's configuration. The server may refuse it.
type edit struct{ method, path, body string }

// openings are the only edits that may give access: each removes a restriction explicitly.
var openings = []edit{
	{"PATCH", "scopes/buy", `{"roles":[]}`},
	{"PATCH", "apis/shop", `{"subscription":"open"}`},
	{"PATCH", "apis/bank", `{"operations":[]}`},
}

// listMistakes returns the edits that delete, disable, mistype or narrow something.
func listMistakes() []edit {
	all := []edit{
		{"DELETE", "groups/staff", ""}, {"PATCH", "groups/staff", `{"roles":["bos"]}`},
		{"PATCH", "agents/bot", `{"scope":"see"}`}, {"PATCH", "agents/bot", `{"scope":""}`}, {"PATCH", "agents/bot", `{"resources":[]}`},
		{"PATCH", "clients/app", `{"scope":"see buy pay email pya byu"}`}, {"PATCH", "clients/job", `{"enabled":false}`}, {"DELETE", "clients/job", ""},
	}
	for _, role := range []string{"roles/boss", "roles/clerk"} {
		all = append(all, edit{"DELETE", role, ""}, edit{"DELETE", role + "?force=true", ""})
	}
	for _, scope := range []string{"scopes/see", "scopes/buy", "scopes/pay", "scopes/email"} {
		all = append(all, edit{"DELETE", scope, ""}, edit{"PATCH", scope, `{"roles":["bos"]}`})
	}
	for _, api := range []string{"apis/shop", "apis/bank"} {
		all = append(all, edit{"DELETE", api, ""}, edit{"PATCH", api, `{"enabled":false}`}, edit{"PATCH", api, `{"subscription":"self_service","subscription_role":"bos"}`})
		for _, rule := range [][3]string{
			{"DELETE", "/{id}", "pya"}, {"DELETE", "/:id", "pay"}, {"DELTE", "/{id}", "pay"}, {"DELETE", "/v1/{id}", "pay"},
		} {
			all = append(all, edit{"PATCH", api, `{` + operationsWith(rule[0], rule[1], rule[2]) + `}`})
		}
	}
	return all
}

func operationsWith(method, path, scope string) string {
	return fmt.Sprintf(`"operations":[{"path":"/*","scopes":["see"]},{"method":%q,"path":%q,"scopes":[%q]}]`, method, path, scope)
}

const shopperPassword = "a long enough phrase"

// randomTenant is a tenant with a random configuration.
type randomTenant struct {
	*applyEnv
	name    string
	secrets map[string]string // by client
}

func newRandomTenant(t *testing.T, w *watchedNode, name string, users []string) *randomTenant {
	r := &randomTenant{w.inTenant(t, name), name, map[string]string{}}
	for _, user := range users {
		r.Expect(201, "POST", "users", user)
	}
	return r
}

func (r *randomTenant) configure(pick func(...string) string) {
	r.Expect(200, "PATCH", "tenants/"+r.name, `{"grant_types":["password","client_credentials"],"scope_patterns":`+pick(`[]`, `["buy"]`)+`}`)
	r.Expect(201, "POST", "roles", `{"name":"boss"}`)
	r.Expect(201, "POST", "roles", `{"name":"clerk"}`)
	r.Expect(201, "POST", "groups", `{"name":"staff","roles":`+pick(`["clerk"]`, `["boss"]`)+`}`)

	r.Expect(201, "POST", "scopes", `{"name":"see"}`)
	for _, scope := range []string{"buy", "pay", "email"} {
		r.Expect(201, "POST", "scopes", `{"name":"`+scope+`","roles":`+pick(`[]`, `["clerk"]`, `["boss"]`)+`}`)
	}

	r.Expect(201, "POST", "clients", `{"client_id":"regular"}`)
	for _, api := range []string{"shop", "bank"} {
		r.Expect(201, "POST", "apis", fmt.Sprintf(`{"name":%q,"address":"https://%[1]s.example/v1","context":"/v1","audience":%q,"subscription":%q,%s}`,
			api, pick(api, api, "shop"), pick("open", "approval", "self_service"), operationsWith("DELETE", "/{id}", "pay")))
		// Deleting a new API without subscribers is no mistake, but takes one back.
		r.Expect(201, "POST", "subscriptions", map[string]string{"api": api, "client_id": "regular"})
	}

	for _, client := range [][2]string{
		{"clients", `"client_id":"app","grant_types":["password"],"skip_consent":true`},
		{"clients", `"client_id":"job"`},
		{"agents", `"client_id":"bot","owner":"ann","purpose":"Buys","expires_at":4102444800`},
	} {
		creation := r.Expect(201, "POST", client[0], `{`+client[1]+`,"scope":"see buy pay email pya","resources":`+pick(`[]`, `["shop"]`, `["shop","bank"]`)+`}`)
		r.secrets[creation.Field("client_id")] = creation.Field("client_secret")
		for _, api := range []string{"shop", "bank"} {
			if state := pick("", "requested", "active", "active", "blocked"); state != "" {
				r.Expect(201, "POST", "subscriptions", map[string]string{"api": api, "client_id": creation.Field("client_id"), "state": state})
			}
		}
	}
}

// listAccess returns a line for each audience, scope and operation that somebody gets.
func (r *randomTenant) listAccess() (access []string) {
	for _, user := range []string{"ann", "bob", "job", "bot"} {
		client, form := user, url.Values{"grant_type": {"client_credentials"}}
		if user == "ann" || user == "bob" {
			client, form = "app", url.Values{"grant_type": {"password"}, "username": {user}, "password": {shopperPassword}}
		}
		if r.secrets[client] == "" {
			continue
		}

		for _, audience := range []string{"shop", "bank"} {
			form.Set("audience", audience)
			token := apitest.NewClient(r.t, r.node.URL, apitest.BasicAuth(client, r.secrets[client])).Send("POST",
				"/t/"+r.name+"/oauth2/token", form)
			if token.Status == 401 { // further tries would be slowed down
				delete(r.secrets, client)
			}
			if token.Status != 200 {
				continue
			}

			for _, item := range append(strings.Fields(token.Field("scope")), "a token") {
				access = append(access, fmt.Sprintf("%s gets %s for %s", user, item, audience))
			}
			for _, api := range []string{"shop", "bank"} {
				if r.Send("POST", "explain", map[string]string{"token": token.Field("access_token"), "api": api, "method": "DELETE", "url": "/v1/7"}).
					JSON["accepted"] == true {
					access = append(access, user+" deletes at "+api)
				}
			}
		}
	}
	return access
}

// copyTo exports the tenant, and applies the files to another one.
func (r *randomTenant) copyTo(other *randomTenant) {
	dir := r.t.TempDir()
	r.run(0, "export", "--dir", dir)
	files, err := filepath.Glob(filepath.Join(dir, r.name, "*.yaml"))
	require.NoError(r.t, err)
	var documents []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(r.t, err)
		documents = append(documents, strings.ReplaceAll(string(text), r.name, other.name))
	}
	other.apply(0, joinDocuments(documents...))
	for client := range r.secrets {
		other.secrets[client] = other.Send("POST", "clients/"+client+"/secret", `{}`).Field("client_secret")
	}
}

func TestMistakesNeverGiveAccess(t *testing.T) {
	t.Parallel()
	w := startWatchedNode(t)
	w.shortenOpenAPI(t)
	seeds, _ := strconv.Atoi(os.Getenv("KEYRAFT_SEEDS"))
	granted := 0
	for seed := range min(max(seeds, 6), 200) {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
		users := []string{
			`{"username":"ann","password":"` + shopperPassword + `",` + pick(`"roles":["boss"]`, `"roles":["clerk"]`, `"groups":["staff"]`) + `}`,
			`{"username":"bob","password":"` + shopperPassword + `"}`,
		}
		source := newRandomTenant(t, w, fmt.Sprint("source-", seed), users)
		source.configure(pick)
		before := source.listAccess()
		granted += len(before)
		assertNoGain := func(cause any, after []string) {
			gained := slices.DeleteFunc(slices.Clone(after), func(line string) bool { return slices.Contains(before, line) })
			assert.Empty(t, gained, "seed %d: %v", seed, cause)
		}
		copied := newRandomTenant(t, w, fmt.Sprint("copy-", seed), users)
		source.copyTo(copied)
		assertNoGain("export and apply", copied.listAccess())

		edits := append(listMistakes(), openings[seed%len(openings)])
		for _, i := range random.Perm(len(edits)) {
			e := edits[i]
			answer := source.Send(e.method, e.path, e.body)
			assert.Less(t, answer.Status, 500, "seed %d: %v: got %s, want a verdict", seed, e, answer.Body)
			if answer.Status >= 400 {
				continue
			}
			after := source.listAccess()
			if !slices.Contains(openings, e) {
				assertNoGain(e, after)
			}
			before = after
		}
	}
	assert.NotZero(t, granted, "nobody had any access, so the test proves nothing")
}

func TestCommandsOfferToCreateWhatIsMissing(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).inTenant(t, "shop")
	create := []string{
		"api", "create", "orders", "--kind", "mcp", "--audience", "https://mcp.example/mcp", "--tool",
		"delete_order=order:admin", "--subscription", "self_service", "--subscription-role", "clerk",
	}
	e.run(1, create...).says(`scope "order:admin"`, `role "clerk"`, "--create-missing")
	for _, tt := range []struct {
		answer string
		status int
	}{{"n\n", 404}, {"y\n", 200}} {
		got := (cliCall{args: create, env: e.env, terminal: true, stdin: tt.answer}).run(t)
		assert.Contains(t, got.err, "scope order:admin")
		e.Expect(tt.status, "GET", "scopes/order:admin", nil)
		e.Expect(tt.status, "GET", "apis/orders", nil)
	}
	e.run(0, "client", "create", "--scope", "openid buy").says("no token gets buy")
	got := e.run(0, "client", "create", "--scope", "openid buy", "--create-missing").says("created scope buy", "client_secret")
	assert.NotContains(t, got.text, "unknown_scopes")
}

func TestPlansShareTheChecksOfRules(t *testing.T) {
	t.Parallel()
	w := startWatchedNode(t)
	w.shortenOpenAPI(t)
	e := w.inTenant(t, "shop")
	e.apply(0, joinDocuments(ownerA, "{kind: Role, name: boss}", "{kind: Scope, name: pay, spec: {roles: [boss]}}",
		"{kind: API, name: inside, spec: {operations: [{path: /*, scopes: [pay, email]}]}}"))
	e.Expect(201, "POST", "apis", `{"name":"outside","operations":[{"path":"/*","scopes":["pay"]}]}`)
	e.apply(2, ownerA, "--prune", "--dry-run").says(`cannot delete scope "pay"`, `"outside"`)
	e.apply(2, ownerA, "--prune").wroteNothing()
	for spec, want := range map[string]string{
		"{operations: [{path: /*, scopes: [pya]}]}":     `no scope "pya"`,
		"{operations: [{path: '/:id', scopes: [pay]}]}": "{id}",
		"{subscription_role: boss}":                     "self_service",
	} {
		e.apply(2, "{kind: API, name: other, spec: "+spec+"}", "--dry-run").says(want)
	}
	e.Expect(204, "DELETE", "apis/outside", nil)
	e.apply(0, ownerA, "--prune", "--yes")
	e.Expect(404, "GET", "scopes/pay", nil)
}
