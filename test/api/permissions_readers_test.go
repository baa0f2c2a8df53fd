package api

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
)

// The parts of TestPermissions that are about readers.

const webhookKey = "key-in-the-URL-of-a-webhook"

var readers = []string{"read-key", "reader"}

// secretMember matches a JSON member that carries a secret, a token or a link that signs somebody in. Its group is the value.
var secretMember = regexp.MustCompile(`"(?:\w*[sS]ecret|secretValue|\w*password|\w*access_token|accessToken|token|credential|` +
	`gossip_key|key|apikey|pass|link|reset_link)":"([^"]{16,})"|"url":"([^"]*/reset\?[^"]+)"`)

// standsIn matches a placeholder, a fingerprint or the URL of a token endpoint.
var standsIn = regexp.MustCompile(`^(hidden-in-a-dry-run|\d+ bytes, [0-9a-f]{8}|https?://[^?]*/token)$`)

// secretsIn returns the secrets in a JSON text.
func secretsIn(body string) (values []string) {
	for _, found := range secretMember.FindAllStringSubmatch(body, -1) {
		if value := found[1] + found[2]; !standsIn.MatchString(value) {
			values = append(values, value)
		}
	}
	return values
}

func (w *permissionEnv) noteSecrets(bodies ...string) {
	for _, value := range secretsIn(strings.Join(bodies, "\n")) {
		w.secrets[value] = true
	}
}

// checkReadersAnswer fails the test if a reader's request to a management API has changed something, or has got her a secret.
func (w *permissionEnv) checkReadersAnswer(r *permissionRequest, a *permissionResult) {
	w.t.Helper()
	if !slices.Contains(readers, r.who.name) || r.route.Class != httpapi.Admin || strings.HasPrefix(r.row.path, "/portal") {
		return
	}
	asked := fmt.Sprintf("%s:%d: %s as %s", permissionsFile, r.row.line, r.row.route(), r.who.name)
	assert.Zero(w.t, a.changes, "%s has changed something", asked)
	w.checkNoSecret(asked, a.body)
}

func (w *permissionEnv) checkNoSecret(asked, body string) {
	w.t.Helper()
	for secret := range w.secrets {
		if strings.Contains(body, secret) {
			w.t.Errorf("%s has got the secret %q: %.300s", asked, secret, body)
		}
	}
}

// checkInReadersDryRun sends a write of a tenant's administrator in a dry run of each reader, where it must work if dry runs reach it.
func (w *permissionEnv) checkInReadersDryRun(r *permissionRequest) {
	w.t.Helper()
	if r.row.method == http.MethodGet || r.route.Class != httpapi.Admin || r.row.cells["admin-key"] != mayAlways {
		return
	}
	if strings.HasPrefix(r.row.path, "/portal") { // it takes any query
		return
	}

	operator := r.at.principals["operator"]
	r.who = operator
	path, object := w.pathOf(r.at, r.row, operator, true)
	r.object = object
	if r.route.Tenanted {
		path = r.at.path + path
	} else if strings.HasPrefix(r.row.path, "/admin/v1/tenants/") {
		path = "/admin/v1/tenants/" + r.at.id
	}
	path += "?" + strings.TrimPrefix(w.fillPlaceholders(r.row.query, r)+"&", "?")
	body := w.fillPlaceholders(r.row.body, r)

	for _, name := range readers {
		if r.who = r.at.principals[name]; r.who.renewLogin != nil {
			r.who.renewLogin()
		}
		as := []string{"Authorization", "Bearer " + r.who.bearer}
		id := NewClient(w.t, w.node.URL, as[1]).Expect(201, "POST", r.at.path+"/admin/v1/dry-runs", nil).Field("id")
		a := w.send(r.row.method, path+"dry_run_id="+id, body, as...)
		w.send("DELETE", r.at.path+"/admin/v1/dry-runs/"+id, "", as...)

		w.checkReadersAnswer(r, &a)
		if a.status == http.StatusBadRequest && strings.Contains(a.body, "parameter") {
			return
		}
		w.dryWrites++
		if !w.isPermitted(r, &a) {
			w.reportMismatch(r, r.row.route(), "should work in a dry run", []permissionResult{a})
		}
	}
}

// checkReadersSeeNoSecret reads once more all that readers may, now that the tenant has records and audit rows of every kind.
func (w *permissionEnv) checkReadersSeeNoSecret(at *permissionTenant) {
	w.t.Helper()
	require.Greater(w.t, len(w.secrets), 100, "the test has not noticed the secrets that it was given")
	require.Greater(w.t, w.dryWrites, 100, "dry runs have reached few routes")

	ofCluster := w.mustSend("POST", "/admin/v1/admin-tokens", `{"name":"audit","read_only":true}`)["token"].(string)
	who := &principal{name: "read-key", bearer: ofCluster}
	for i := range w.rows {
		row := &w.rows[i]
		route := &w.node.Routes[slices.IndexFunc(w.node.Routes, func(r httpapi.Route) bool { return r.Method+" "+r.Path == row.route() })]
		r := &permissionRequest{row: row, route: route, at: at, objects: at, who: who}
		isRead := row.method == http.MethodGet && row.cells["operator"] == mayAlways && row.path != "/admin/v1/cluster/snapshot"

		switch {
		case strings.Contains(row.path, "/dry-runs"), strings.HasPrefix(row.path, "/portal"), route.Class != httpapi.Admin:
		case isRead, row.cells["read-key"] == mayAlways:
			w.expectPermitted(r)
		default:
			w.expectDenied(r, "for the read-only token of the cluster")
		}
	}
}
