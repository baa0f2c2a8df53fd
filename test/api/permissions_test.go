package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/tokens"
)

// TestPermissions makes every request of testdata/permissions.txt as every kind of principal, and
// compares what the server does with the table. A route without a row fails the test.
//
// A refused request must change nothing. The test sees this in two ways: by the commands that the
// node proposes during the request, and by the audit log at the end. What a principal may do in
// their own tenant must be refused to the same kind of principal of another tenant, and for the
// objects of another tenant. permissions_readers_test.go adds what holds for readers, and
// permissions_networks_test.go what holds outside admin_allow.
func TestPermissions(t *testing.T) {
	t.Parallel()
	principals, _, rows := readPermissions(t)
	w := newPermissionEnv(t, rows)
	for _, r := range w.node.Routes {
		assert.True(t, slices.ContainsFunc(rows, func(p permission) bool { return p.method == r.Method && p.path == r.Path }),
			"%s has no row for %s %s.\nAdd one below the heading where it belongs: who may do it (yes, login, own or -), and after \" | \" a body that passes decoding.\nThen run: go test ./test/api -run TestPermissionsPage -update-permissions", permissionsFile, r.Method, r.Path)
	}
	acme, globex := w.populateTenant("acme"), w.populateTenant("globex")
	operator := w.clusterOperator()
	acme.principals["op-user"], globex.principals["op-user"] = operator, operator
	for i := range rows {
		row := &rows[i]
		route := slices.IndexFunc(w.node.Routes, func(r httpapi.Route) bool { return r.Method == row.method && r.Path == row.path })
		if route < 0 {
			w.t.Errorf("%s:%d: the server has no %s", permissionsFile, row.line, row.route())
			continue
		}
		for _, name := range principals {
			w.checkRow(&permissionRequest{row: row, route: &w.node.Routes[route], at: acme, objects: acme}, name, globex)
		}
		w.checkFromOutside(&permissionRequest{row: row, route: &w.node.Routes[route], at: acme, objects: acme}, principals)
		w.checkInReadersDryRun(&permissionRequest{row: row, route: &w.node.Routes[route], at: acme, objects: acme})
		w.writeOffGateways()
	}
	w.checkReadersSeeNoSecret(acme)
	w.checkDeniedNotAudited("", acme.path, globex.path)
}

// clusterOperator is a user of the tenant default who operates the cluster by an account.
func (w *permissionEnv) clusterOperator() *principal {
	w.t.Helper()
	w.mustSend("PATCH", "/admin/v1/tenants/default", `{"operates_cluster":true,"wso2_compatibility":true,"session_management":true}`)
	w.mustSend("POST", "/admin/v1/roles", `{"name":"admin"}`)
	w.mustSend("POST", "/admin/v1/clients", `{"client_id":"console","scope":"openid keyraft:admin keyraft:cluster"}`)
	p := w.createUser(tokens.DefaultTenant, "op-user", "admin", "openid keyraft:admin keyraft:cluster")
	p.tenant = ""
	return p
}

// permissionRequest is a row of the table with a principal and a tenant.
type permissionRequest struct {
	row        *permission
	route      *httpapi.Route
	at         *permissionTenant // tenant in the request path
	objects    *permissionTenant // tenant that owns the objects
	who        *principal
	own        bool // the principal creates the objects instead of an operator
	staleLogin bool // the user signed in an hour ago
	object     pathObject

	forwardedFor string // what the proxy reports; the test's own preparations come from inside
}

// checkRow sends the request of a row as one kind of principal and compares the result with the table.
func (w *permissionEnv) checkRow(r *permissionRequest, name string, elsewhere *permissionTenant) {
	w.t.Helper()

	r.who = r.at.principals[name]
	person := r.who.staleBearer != ""
	asOf := func(change func(*permissionRequest)) *permissionRequest {
		other := *r
		change(&other)
		return &other
	}
	named := strings.Contains(r.row.path, "{")

	switch r.row.cells[name] {
	case mayAlways: // even by an old login
		w.expectPermitted(asOf(func(r *permissionRequest) { r.staleLogin = person }))
	case mayAfterLogin:
		w.expectPermitted(r)
		if person {
			w.expectDenied(asOf(func(r *permissionRequest) { r.staleLogin = true }), "with a login of an hour ago")
		}
	case mayOwn, mayOwnLogin:
		w.expectPermitted(asOf(func(r *permissionRequest) { r.own = true }))
		if r.row.cells[name] == mayOwnLogin {
			w.expectDenied(asOf(func(r *permissionRequest) { r.own, r.staleLogin = true, true }), "with a login of an hour ago")
		}
		if named || ownedPlaceholder.MatchString(r.row.query+r.row.body) {
			w.expectDenied(r, "for what is somebody else's")
		}
	case mayNot:
		w.expectDenied(r, "")
		return
	}

	if r.who.tenant == "" || r.row.cells["nobody"] != mayNot || r.route.Class == httpapi.Page {
		return // cluster-wide or public
	}
	if r.route.Tenanted || strings.Contains(r.row.query+r.row.body, "{tenant}") {
		w.expectDenied(asOf(func(r *permissionRequest) { r.who = elsewhere.principals[name] }), "of another tenant")
	}
	if named && r.row.method != http.MethodPut { // the operator made the object: an id that is free here is none of theirs
		w.expectDenied(asOf(func(r *permissionRequest) { r.objects = elsewhere }), "for what another tenant has")
	}
}

// expectPermitted fails the test unless the request works.
func (w *permissionEnv) expectPermitted(r *permissionRequest) {
	w.t.Helper()
	description, answers := w.tryCredentials(r, true)
	if !slices.ContainsFunc(answers, func(a permissionResult) bool { return w.isPermitted(r, &a) }) {
		w.reportMismatch(r, description, "should work", answers)
	}
}

// expectDenied fails the test if the request succeeds or changes anything.
func (w *permissionEnv) expectDenied(r *permissionRequest, reason string) {
	w.t.Helper()
	description, answers := w.tryCredentials(r, false)
	for _, a := range answers {
		refused := slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, a.status)
		// A request for a missing object may propose a command that has no effect. The audit log check covers
		// this.
		hadEffect := a.changes != 0 && a.status != http.StatusNotFound
		if hadEffect || !refused && w.isPermitted(r, &a) {
			w.reportMismatch(r, description, strings.TrimSpace("should be refused "+reason), answers)
			for _, a := range answers {
				delete(w.refused, a.id)
			}
			return
		}
	}
}

func (w *permissionEnv) reportMismatch(r *permissionRequest, asked, should string, answers []permissionResult) {
	w.t.Helper()
	clear(w.shared) // they may be gone
	var came strings.Builder
	for _, a := range answers {
		fmt.Fprintf(&came, "\n  %d %.300s (%d changes)", a.status, strings.TrimSpace(a.body+" "+a.location), a.changes)
	}
	w.t.Errorf("%s:%d: %s as %s %s:%s", permissionsFile, r.row.line, asked, r.who.name, should, came.String())
}

// ownedPlaceholder matches the placeholders for something that has an owner.
var ownedPlaceholder = regexp.MustCompile(`\{(token|api|application)}`)

var loginForm = regexp.MustCompile(`action="[^"]*/(login|passkey|factor)"`)

// isPermitted reports whether a response means that the request was permitted.
func (w *permissionEnv) isPermitted(r *permissionRequest, a *permissionResult) bool {
	switch {
	case strings.HasSuffix(r.row.path, "/introspect") && r.route.Class == httpapi.OAuth:
		return strings.Contains(a.body, `"active":true`)
	case strings.HasSuffix(r.row.path, "/revoke"): // RFC 7009 returns 200 for an unknown token too
		return a.changes > 0
	case r.route.Class == httpapi.Page && r.row.cells["nobody"] == mayNot:
		login := loginForm.MatchString(a.body) || strings.Contains(a.location, "/login") || strings.Contains(a.location, "/continue?")
		return !login && (a.status < 400 || a.status == r.row.status)
	case r.route.Class == httpapi.Page: // a form that belongs to no login
		return a.status < 500
	}
	return a.status < 400 || a.status == r.row.status
}

// tryCredentials sends the request with each credential of its principal until one is accepted.
func (w *permissionEnv) tryCredentials(r *permissionRequest, good bool) (description string, answers []permissionResult) {
	w.t.Helper()
	if r.who.renewLogin != nil {
		r.who.renewLogin()
	}

	maker := r.at.principals["operator"]
	if r.own {
		maker = r.who
	}
	path, object := w.pathOf(r.objects, r.row, maker, good && r.row.method != http.MethodGet)
	r.object = object
	if r.route.Tenanted {
		path = r.at.path + path
	}
	path += w.fillPlaceholders(r.row.query, r)

	for _, credential := range w.credentials(r) {
		body := w.fillPlaceholders(r.row.body, r)
		w.forwardedFor = r.forwardedFor
		a := w.send(r.row.method, path, body, credential...)
		w.forwardedFor = ""
		w.checkReadersAnswer(r, &a)
		answers = append(answers, a)
		description = strings.TrimSpace(r.row.method + " " + path + " " + body)
		if good && w.isPermitted(r, &a) {
			break
		}
		if !good {
			w.refused[a.id] = refusedRequest{description + " as " + r.who.name, a.status}
		}
	}
	return description, answers
}

// credentials returns the credentials that a request of this class can carry.
func (w *permissionEnv) credentials(r *permissionRequest) [][]string {
	var out [][]string
	add := func(header, scheme, value string) {
		if value != "" {
			out = append(out, []string{header, scheme + value})
		}
	}
	bearer := r.who.bearer
	if r.staleLogin {
		bearer = r.who.staleBearer
	}
	switch {
	case r.route.Class == httpapi.Page:
		add("Cookie", "", r.who.cookie)
	case r.route.Class == httpapi.OAuth && r.own && r.object.token != "":
		add("Authorization", "Bearer ", r.object.token)
	case r.route.Class == httpapi.OAuth:
		add("Authorization", "", r.who.basic)
		add("Authorization", "Bearer ", bearer)
	default:
		add("Authorization", "Bearer ", bearer)
	}
	if len(out) == 0 {
		out = [][]string{nil}
	}
	return out
}

// oldHash is an imported password hash, which saves the test from hashing.
const oldHash = "$sha256$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"

var formToken = regexp.MustCompile(`name="token" value="([^"]+)"`)

// fillPlaceholders puts values into the placeholders of a body or query.
func (w *permissionEnv) fillPlaceholders(text string, r *permissionRequest) string {
	w.t.Helper()
	if !strings.Contains(text, "{") {
		return text
	}

	set := func(name string, value func() string) {
		if strings.Contains(text, "{"+name+"}") {
			text = strings.ReplaceAll(text, "{"+name+"}", value())
		}
	}

	name := w.newName()
	entity := r.object.id
	if entity == "" {
		entity = "urn:" + name
	}

	set("metadata", func() string { return w.samlMetadata(r.at, entity) })
	set("new", func() string { return name })
	set("NEW", func() string { return strings.ToUpper(name) })
	set("object", func() string { return r.object.id })
	set("api_key", func() string { return r.object.token })
	set("server", func() string { return w.server })
	set("webhook_key", func() string { return webhookKey })
	set("hash", func() string { return oldHash })
	set("now", func() string { return strconv.FormatInt(time.Now().UnixMilli(), 10) })
	set("secret", func() string { return r.who.bearer })
	set("spare", func() string {
		client := w.mustSend("POST", r.at.path+"/admin/v1/clients", `{"client_id":"`+name+`"}`)
		text = strings.ReplaceAll(text, "{spare_secret}", client["client_secret"].(string))
		return name
	})

	maker := r.at.principals["operator"]
	if r.own {
		maker = r.who
	}
	set("api", func() string { return w.createObject(r.at, "/admin/v1/apis", "/admin/v1/apis", maker).id })
	set("provider", func() string {
		const providers = "/admin/v1/identity-providers"
		key := r.at.id + " provider of SCIM sources"
		if _, ok := w.shared[key]; !ok {
			w.shared[key] = w.createObject(r.at, providers, providers, r.at.principals["operator"])
		}
		return w.shared[key].id
	})
	set("application", func() string { return w.createObject(r.at, apps, apps, maker).id })
	set("token", func() string {
		client := "console"
		if r.own || r.row.cells[r.who.name] == mayAlways {
			client = r.who.client
		}
		if client == "" {
			client = "shop"
		}
		return url.QueryEscape(w.tokenOfClient(r.at.id, client))
	})
	set("form", func() string {
		a := w.send("GET", r.at.path+"/account", "", "Cookie", r.who.cookie)
		if found := formToken.FindStringSubmatch(a.body); found != nil {
			return url.QueryEscape(found[1])
		}
		return "none"
	})

	for name, value := range r.at.values {
		text = strings.ReplaceAll(text, "{"+name+"}", value)
	}
	return text
}

// samlMetadata returns service provider metadata, escaped for a JSON string.
func (w *permissionEnv) samlMetadata(at *permissionTenant, entity string) string {
	w.t.Helper()
	a := w.send("GET", at.path+"/saml/metadata", "")
	text := regexp.MustCompile(`entityID="[^"]*"`).ReplaceAllLiteralString(a.body, `entityID="`+entity+`"`)
	quoted := []byte(apitest.ToJSON(text))
	return string(quoted[1 : len(quoted)-1])
}

// checkDeniedNotAudited checks that no denied request has an audit row. Every change has a row with
// its request ID.
func (w *permissionEnv) checkDeniedNotAudited(paths ...string) {
	w.t.Helper()
	for _, path := range paths {
		a := w.send("GET", path+"/admin/v1/audit/export", "", "Authorization", "Bearer "+w.node.AdminToken())
		require.Equal(w.t, http.StatusOK, a.status, "the audit log of %q: %.300s", path, a.body)
		require.Contains(w.t, a.body, `"request"`, "the audit log of %q", path)
		for line := range strings.Lines(a.body) {
			var row struct{ Request, Action, Kind string }
			require.NoError(w.t, json.Unmarshal([]byte(line), &row))
			refused, ok := w.refused[row.Request]
			// Actions that change no table are audited before they run, even for missing objects.
			tried := refused.status == http.StatusNotFound && row.Action == strings.ToUpper(row.Action)
			if ok && !tried {
				w.t.Errorf("%s was refused and made this change: %s", refused.asked, line)
			}
		}
	}
}
