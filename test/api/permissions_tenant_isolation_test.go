package api

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/portal"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// marker appears in all data of the second tenant. No response to the first tenant may contain it.
const marker = "of-globex-alone"

// isolationSuite is a node with two tenants. The first tenant tries to access the data of the second.
type isolationSuite struct {
	t    *testing.T
	node *apitest.Node
	// ids holds the second tenant's object IDs by list path.
	ids map[string]string
	key string // key of the second tenant's application
	// theirs holds the second tenant's secrets, and ours holds the first tenant's credentials.
	theirs url.Values
	ours   map[string]string
}

// refusalsPath lists the probes themselves, with the names that they have sent.
const refusalsPath = "/admin/v1/refusals"

// TestNoTenantSeesAnother calls every route with every kind of credential of one tenant. No call may read or
// change another tenant's data, or reveal that it exists.
func TestNoTenantSeesAnother(t *testing.T) {
	t.Parallel()
	w := &isolationSuite{t: t, node: apitest.StartDev(t), ids: map[string]string{}, theirs: url.Values{}, ours: map[string]string{}}
	w.populateTenant("acme", "of-acme")
	w.populateTenant("globex", marker)
	w.collectIDs()
	w.probe("GET", "/t/globex/portal/login", "", "") // the first request creates the portal client
	before := w.inventory()
	for _, r := range w.node.Routes {
		for _, path := range append([]string{r.Path}, r.Aliases...) {
			for name, auth := range w.ours {
				w.checkOtherTenant(r, path, name, auth)
				if r.Tenanted {
					w.checkOwnTenant(r, path, name, auth)
				}
			}
		}
	}
	assert.Equal(t, before, w.inventory(), "the other tenant was changed")
	a := w.probe("POST", "/t/globex/oauth2/introspect", w.theirs.Encode(), w.theirs.Get("basic"))
	assert.Contains(t, a.Body, `"active":true`, "its token is good no more")
}

// probe sends a request. It appends the Location header to the body, so that leak checks see both.
func (w *isolationSuite) probe(method, path, body, auth string) Response {
	w.t.Helper()
	header := []string{portal.Header, "1"}           // portal routes reject requests without it
	header = append(header, "X-Request-Id", "probe") // error pages show it
	if body == "" {
		header = append(header, "Content-Type", apitest.FormType)
	}
	r := NewClient(w.t, w.node.URL, auth).Send(method, path, body, header...)
	r.Body += " " + r.Header.Get("Location")
	return r
}

// mustSend sends a request as the operator and returns the JSON response.
func (w *isolationSuite) mustSend(method, path, body string) map[string]any {
	w.t.Helper()
	a := w.probe(method, path, body, "Bearer "+w.node.AdminToken())
	out := map[string]any{}
	require.Less(w.t, a.Status, 300, "%s %s: %s", method, path, a.Body)
	if a.Status != 204 {
		require.NoError(w.t, json.NewDecoder(strings.NewReader(a.Body)).Decode(&out), "%s %s: %s", method, path, a.Body)
	}
	return out
}

// populateTenant creates a tenant with one object of each kind. All names contain word.
func (w *isolationSuite) populateTenant(tenant, word string) {
	w.mustSend("POST", "/admin/v1/tenants",
		`{"id":"`+tenant+`","display_name":"`+word+`","wso2_compatibility":true,"wso2_gateways":true}`)

	at := "/t/" + tenant + "/admin/v1/"
	secret := w.mustSend("POST", at+"clients", `{"client_id":"client-`+word+`","scope":"read keyraft:admin keyraft:applications","grant_types":["client_credentials"],"introspection":"any"}`)["client_secret"].(string)
	w.mustSend("POST", at+"users", `{"username":"user-`+word+`","password":"correct horse battery staple"}`)
	w.mustSend("POST", at+"agents", `{"client_id":"agent-`+word+`","owner":"user-`+word+`","purpose":"`+word+`","expires_at":4102444800}`)
	w.mustSend("POST", at+"roles", `{"name":"role-`+word+`"}`)
	w.mustSend("POST", at+"groups", `{"name":"group-`+word+`"}`)
	w.mustSend("POST", at+"scopes", `{"name":"scope-`+word+`"}`)
	w.mustSend("POST", at+"initial-access-tokens", `{}`)
	w.mustSend("POST", at+"plans", `{"name":"plan-`+word+`"}`)
	w.mustSend("POST", at+"trusted-issuers", `{"issuer":"https://idp-`+word+`.example","kind":"jwt","jwks_uri":"https://idp-`+word+`.example/jwks"}`)
	w.mustSend("POST", at+"cross-app-rules",
		`{"name":"rule-`+word+`","client_id":"client-`+word+`","audience":"https://as-`+word+`.example","all_users":true}`)
	w.mustSend("POST", at+"scim-sources", `{"name":"source-`+word+`"}`)
	w.mustSend("POST", at+"webhooks", `{"name":"hook-`+word+`","url":"https://hook-`+word+`.example","events":["quota.*"]}`)
	w.mustSend("POST", at+"ownerships", `{"name":"Role/role-`+word+`","owner":"`+word+`"}`)
	w.mustSend("POST", at+"key-managers",
		`{"name":"km-`+word+`","type":"oidc","issuer":"https://km-`+word+`.example","certificates":{"kind":"jwks","value":"https://km-`+word+`.example/jwks"}}`)
	w.mustSend("POST", at+"apis", `{"name":"api-`+word+`","version":"v1","context":"/`+word+`"}`)

	app := w.mustSend("POST", "/t/"+tenant+"/devportal/v1/applications", `{"name":"application-`+word+`"}`)["id"].(string)
	w.key, _ = w.mustSend("POST", "/t/"+tenant+"/devportal/v1/applications/"+app+"/keys", `{"key_type":"PRODUCTION","grant_types":["client_credentials"]}`)["id"].(string)

	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("client-"+word+":"+secret))
	a := w.probe("POST", "/t/"+tenant+"/oauth2/token", "grant_type=client_credentials", basic)
	var token struct {
		Text string `json:"access_token"`
	}
	require.NoError(w.t, json.NewDecoder(strings.NewReader(a.Body)).Decode(&token), "no token: %d %s", a.Status, a.Body)
	require.NotEmpty(w.t, token.Text, "no token")

	admin := w.mustSend("POST", "/admin/v1/tenants/"+tenant+"/admin-tokens", `{"name":"`+word+`"}`)["token"].(string)
	if tenant == "acme" {
		w.ours = map[string]string{"admin token": "Bearer " + admin, "access token": "Bearer " + token.Text, "client": basic}
		return
	}

	for _, name := range []string{
		"token", "subject_token", "refresh_token", "id_token_hint", "assertion", "code", "device_code", "auth_req_id", "flow", "page",
	} {
		w.theirs.Set(name, token.Text)
	}
	w.theirs.Set("client_id", "client-"+word)
	w.theirs.Set("username", "user-"+word)
	w.theirs.Set("basic", basic)
}

// collectIDs reads the second tenant's IDs from every list route.
func (w *isolationSuite) collectIDs() {
	for _, r := range w.node.Routes {
		isList := r.Method == "GET" && !strings.Contains(r.Path, "{") && r.Path != refusalsPath
		if !isList || !r.Tenanted || r.Class != httpapi.Admin {
			continue
		}
		ours := w.listIDs("acme", r.Path)
		for _, id := range w.listIDs("globex", r.Path) {
			if !slices.Contains(ours, id) { // skip IDs that both tenants have
				w.ids[r.Path] = id
			}
		}
	}
	assert.NotEmpty(w.t, w.ids["/devportal/v1/applications"], "the second tenant has no application")
	for _, list := range []string{
		"clients", "users", "roles", "groups", "scopes", "initial-access-tokens", "keys", "trusted-issuers", "key-managers", "apis",
	} {
		assert.NotEmpty(w.t, w.ids["/admin/v1/"+list], "the second tenant has no %s, so the test would show nothing", list)
	}
}

// listIDs returns the identifiers of the items in a tenant's list.
func (w *isolationSuite) listIDs(tenant, path string) (ids []string) {
	a := w.probe("GET", "/t/"+tenant+path, "", "Bearer "+w.node.AdminToken())
	var list struct {
		Items []map[string]any `json:"items"`
	}
	if json.NewDecoder(strings.NewReader(a.Body)).Decode(&list) != nil {
		return nil
	}
	for _, item := range list.Items {
		for _, name := range []string{"id", "client_id", "kid", "name", "issuer"} {
			if id, ok := item[name].(string); ok && id != "" {
				ids = append(ids, id)
				break
			}
		}
	}
	return ids
}

// inventory returns the contents of all lists of the second tenant.
func (w *isolationSuite) inventory() string {
	var lists []string
	for path := range w.ids {
		lists = append(lists, path)
	}
	slices.Sort(lists)
	var out strings.Builder
	for _, path := range lists {
		out.WriteString(w.probe("GET", "/t/globex"+path, "", "Bearer "+w.node.AdminToken()).Body + "\n")
	}
	return out.String()
}

var segment = regexp.MustCompile(`\{[^}]*\}`)

// fillPath fills a path with the second tenant's IDs, or with an ID that does not exist.
func (w *isolationSuite) fillPath(path string, real bool) string {
	list, _, _ := strings.Cut(path, "/{")
	id := w.ids[strings.Replace(list, "/api/am/devportal/v3/", "/devportal/v1/", 1)] // the WSO2 path for the same list
	if real {
		path = strings.Replace(path, "{key}", w.key, 1)
	}
	if id == "" {
		id = marker
	}
	if !real {
		id = "nothing-of-this-name"
	}
	if strings.Contains(path, "/t/{tenant}") {
		return strings.ReplaceAll(path, "{tenant}", map[bool]string{true: "globex", false: "nobodys"}[real])
	}
	if real && strings.Contains(id, "/") { // encoded for a path
		id = "~" + base64.RawURLEncoding.EncodeToString([]byte(id))
	}
	if list == "/admin/v1/tenants" {
		id = map[bool]string{true: "globex", false: "nobodys"}[real]
	}
	return segment.ReplaceAllLiteralString(path, url.PathEscape(id))
}

// requestBodies returns the bodies to try: a meaningless body and the second tenant's secrets.
func (w *isolationSuite) requestBodies(r httpapi.Route, real bool) []string {
	if r.Method == "GET" || r.Method == "DELETE" {
		return []string{""}
	}
	form := url.Values{}
	for name, values := range w.theirs {
		if name != "basic" {
			form[name] = values
		}
		if !real {
			form.Set(name, strings.Repeat("x", len(values[0])))
		}
	}
	form.Set("grant_type", "refresh_token")
	return []string{`{"tenant":"globex"}`, form.Encode()}
}

var volatileValues = regexp.MustCompile(
	`"request_id":"[^"]*"|<p>Request [^<]*</p>|nonce(" content)?="[^"]*"|name="once" value="[^"]*"|[A-Za-z0-9_-]{40,}`,
)

// sameResponse compares two responses, ignoring the given names and values that always differ.
func sameResponse(a, b Response, names ...string) bool {
	// A name may contain a shorter name. Replace the longest first, or it would no longer be found.
	names = slices.SortedFunc(slices.Values(names), func(x, y string) int {
		return cmp.Or(cmp.Compare(len(y), len(x)), cmp.Compare(x, y))
	})
	text := func(s string) string {
		for _, name := range names {
			s = strings.ReplaceAll(strings.ReplaceAll(s, name, "?"), url.QueryEscape(name), "?")
		}
		return volatileValues.ReplaceAllString(s, "?")
	}
	return a.Status == b.Status && (a.Body == b.Body || text(a.Body) == text(b.Body))
}

// TestSameResponseIgnoresOrderOfNames guards the comparison above, because its names come from a map.
func TestSameResponseIgnoresOrderOfNames(t *testing.T) {
	t.Parallel()
	page := func(flow string) Response { return Response{Status: 200, Body: "/continue?flow=" + flow} }
	for _, names := range [][]string{{"xx", "xxxxx", "token"}, {"token", "xxxxx", "xx"}} {
		assert.True(t, sameResponse(page("token"), page("xxxxx"), names...), "names %v: responses that differ only in a name count as different", names)
		assert.False(t, sameResponse(page("token"), page("other"), names...), "names %v: different responses count as the same", names)
	}
}

// checkOtherTenant sends the first tenant's credentials to the second tenant. The response must be
// public or equal the response of an unknown tenant.
func (w *isolationSuite) checkOtherTenant(r httpapi.Route, path, name, auth string) {
	at := w.fillPath(path, true)
	if r.Tenanted && path == r.Path {
		at = "/t/globex" + at
	}
	for _, body := range w.requestBodies(r, true) {
		if r.Class == httpapi.Admin && r.Tenanted && !strings.HasPrefix(path, "/portal/") { // the portal's login is public
			got, want := w.probe(r.Method, at, body, auth), w.probe(r.Method, strings.Replace(at, "/t/globex", "/t/nobodys", 1), body, auth)
			assert.GreaterOrEqual(w.t, got.Status, 400, "%s %s with the %s of another tenant: %s %d %s", r.Method, at, name, got.Body, want.Status, want.Body)
			assert.True(w.t, sameResponse(got, want), "%s %s with the %s of another tenant", r.Method, at, name)
			continue
		}
		got, public := w.probe(r.Method, at, body, auth), w.probe(r.Method, at, body, "")
		if r.Class == httpapi.Ops || sameResponse(got, public) { // public
			continue
		}
		assert.NotContains(w.t, got.Body, marker, "%s %s with the %s of another tenant", r.Method, at, name)
		if got.Status < 400 {
			assert.Contains(w.t, got.Body, `{"active":false}`, "%s %s with the %s of another tenant", r.Method, at, name)
		}
	}
}

// checkOwnTenant requests the second tenant's objects from the first tenant. The response must equal
// the response for an unknown object.
func (w *isolationSuite) checkOwnTenant(r httpapi.Route, path, name, auth string) {
	if path != r.Path {
		return
	}

	real, none := "/t/acme"+w.fillPath(path, true), "/t/acme"+w.fillPath(path, false)
	hasBody := r.Method != "GET" && r.Method != "DELETE"
	if real == none && !strings.Contains(path, "{") && !hasBody {
		a := w.probe(r.Method, real, "", auth)
		if path == refusalsPath {
			assert.NotContains(w.t, a.Body, `"tenant":"globex"`, "the refusals, with the %s", name)
			return
		}
		assert.NotContains(w.t, a.Body, marker, "%s %s with the %s tells of another tenant", r.Method, real, name)
		return
	}

	realBodies, fakes := w.requestBodies(r, true), w.requestBodies(r, false)
	for i := range realBodies {
		got, want := w.probe(r.Method, real, realBodies[i], auth), w.probe(r.Method, none, fakes[i], auth)
		list, _, _ := strings.Cut(path, "/{")
		names := []string{
			w.ids[list], w.key, w.ids["/devportal/v1/applications"], marker, "nothing-of-this-name", "globex", "nobodys", "client-", "user-",
		}
		for _, v := range w.theirs {
			names = append(names, v[0], strings.Repeat("x", len(v[0])))
		}
		assert.True(w.t, sameResponse(got, want, slices.DeleteFunc(names, func(s string) bool { return s == "" })...),
			"%s %s with the %s: %d %s\nfor what never was: %d %s", r.Method, real, name, got.Status, got.Body, want.Status, want.Body)
	}
}
