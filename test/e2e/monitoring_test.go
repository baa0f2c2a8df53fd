package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// docsPath returns a path in the docs folder.
func docsPath(elem ...string) string {
	return filepath.Join(append([]string{"..", "..", "docs"}, elem...)...)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// rule is one alert or one recorded series.
type rule struct {
	Alert, Record, Expr string
	For                 string
	Labels, Annotations map[string]string
}

func (r rule) name() string { return r.Alert + r.Record }

func rules(t *testing.T, file string) (all []rule) {
	t.Helper()
	var doc struct {
		Groups []struct{ Rules []rule }
	}
	require.NoError(t, yaml.Load([]byte(read(t, docsPath("prometheus", file))), &doc), file)
	for _, g := range doc.Groups {
		all = append(all, g.Rules...)
	}
	require.NotEmpty(t, all, "%s holds no rule", file)
	return all
}

func alerts(t *testing.T) []rule     { return rules(t, "alerts.yaml") }
func recordings(t *testing.T) []rule { return rules(t, "recording.yaml") }

// dashboard holds the parts of a Grafana dashboard that the tests use.
type dashboard struct {
	Panels     []panel
	Templating struct {
		List []struct{ Name, Type, Definition string }
	}
	Annotations struct {
		List []struct {
			Expr       string
			Datasource source
		}
	}
}

type source struct{ Type, UID string }

type panel struct {
	ID          int
	Type, Title string
	Description string
	Datasource  source
	GridPos     struct{ X, Y, W, H int }
	FieldConfig struct{ Defaults struct{ Unit string } }
	Targets     []struct {
		RefID, Expr string
		Datasource  source
	}
}

func readDashboard(t *testing.T) dashboard {
	t.Helper()
	var d dashboard
	require.NoError(t, json.Unmarshal([]byte(read(t, docsPath("grafana", "keyraft.json"))), &d))
	return d
}

var labelValues = regexp.MustCompile(`^label_values\(([a-z_]+)[{,]`)

// expressions returns the dashboard's PromQL queries, keyed by location.
func (d dashboard) expressions(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, p := range d.Panels {
		for _, target := range p.Targets {
			out[p.Title+" "+target.RefID] = target.Expr
		}
	}
	for _, v := range d.Templating.List {
		if v.Type != "query" {
			continue
		}
		m := labelValues.FindStringSubmatch(v.Definition)
		require.NotNil(t, m, "variable %s: %q is no label_values", v.Name, v.Definition)
		out["variable "+v.Name] = m[1]
	}
	for _, a := range d.Annotations.List {
		out["annotation "+a.Expr] = a.Expr
	}
	return out
}

// metrics is a parsed /metrics response.
type metrics struct {
	kinds  map[string]string   // metric types, by metric name
	values map[string][]string // label values, by label name
}

var (
	family    = regexp.MustCompile(`(?m)^# TYPE ([a-zA-Z0-9_:]+) ([a-z]+)$`)
	labelPair = regexp.MustCompile(`[{,]([a-z_]+)="([^"]*)"`)
)

func (w *testEnv) scrape(url string) metrics {
	w.t.Helper()
	resp := must(w.http.Get(url))(w.t)
	text := readAll(w.t, resp.Body)
	_ = resp.Body.Close() // only read
	m := metrics{map[string]string{}, map[string][]string{}}
	for _, f := range family.FindAllStringSubmatch(text, -1) {
		m.kinds[f[1]] = f[2]
	}
	for _, l := range labelPair.FindAllStringSubmatch(text, -1) {
		m.values[l[1]] = append(m.values[l[1]], l[2])
	}
	require.NotEmpty(w.t, m.kinds, "%s shows no series: %.200q", url, text)
	return m
}

// seriesExists reports whether name is a series in kinds, or part of a histogram in kinds.
func seriesExists(kinds map[string]string, name string) bool {
	if name == "up" || kinds[name] != "" { // up is Prometheus's own
		return kinds[name] != "histogram" // only its parts are series
	}
	for _, part := range []string{"_bucket", "_sum", "_count"} {
		if base, ok := strings.CutSuffix(name, part); ok && kinds[base] == "histogram" {
			return true
		}
	}
	return false
}

// scrapeNodeAndGateway starts a node and a gateway, causes one token request, one rejection, one proxied call, one poll and one
// report of usage, and returns their metrics.
func scrapeNodeAndGateway(t *testing.T) (ofNode, ofGateway metrics) {
	t.Helper()
	const signer = "hsm=pkcs11:token=t?module-path=/missing.so&pin-source=/missing" // it has its series even if it is down
	w, n := startSingleNode(t, "--ops-addr", "127.0.0.1:0", "--keys-signers", signer)

	token := must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	_, err := n.IssueToken(w.stepContext(), proc.Client{ID: w.client.ID, Secret: "wrong"}, "")
	require.Error(t, err, "a wrong secret gets a token")

	_, err = n.RequestTokens(w.stepContext(), w.client, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {"unknown"}})
	require.Error(t, err)
	require.NoError(t, n.Write(w.stepContext(), "POST", "/admin/v1/identity-providers",
		map[string]any{"name": "corp", "kind": "oidc", "issuer": "https://corp.example", "client_id": "keyraft", "client_secret": "secret"}, nil))

	e := w.startGateway("edge", []*node{n}, "--proxy-listen", "127.0.0.1:0", "--backend", "chat=http://127.0.0.1:1")
	e.assertResult(t, token, 204, "")
	e.assertResult(t, "nonsense", 401, "malformed")

	require.NoError(t, n.WriteAdmin(w.stepContext(), admin.CreateAPI(admin.APIMembers{Name: "chat", Subscription: "open"}), nil))
	caller := proc.API{Base: "http://" + e.ready.ProxyListen, HTTP: w.http, Token: token}
	w.await("a call to be passed to a backend", func(ctx context.Context) error {
		err := caller.Call(ctx, "GET", "/", nil, nil) // the backend is down
		if ofGateway = w.scrape(e.Base + "/metrics"); ofGateway.kinds["keyraft_gateway_backend_seconds"] == "" {
			return fmt.Errorf("not yet: %w", err)
		}
		return nil
	})

	reporter := n.API
	reporter.Token = w.gateway
	require.NoError(t, reporter.Call(w.stepContext(), "POST", "/gateway/v1/counts", wire.CountReport{
		Reporter: "a-gateway-that-has-charged-tokens", Number: 1, Oldest: 1, Items: []wire.Count{{
			CountKey: wire.CountKey{Tenant: "default", API: "chat"}, Hour: time.Now().Unix(), Figures: wire.Figures{Accepted: 1, ModelTokens: 9},
		}},
	}, nil))

	at := "http://" + n.ready.OpsAddr + "/metrics"
	w.await("the gateway's poll and the report to be counted", func(context.Context) error {
		if ofNode = w.scrape(at); ofNode.kinds["keyraft_poller_instances"] == "" || ofNode.kinds["keyraft_api_calls_total"] == "" {
			return errors.New("not yet")
		}
		return nil
	})
	return ofNode, ofGateway
}

// TestMonitoringNamesExist checks that all metrics used in rules, the dashboard, runbooks and docs exist, and
// that all Keyraft metrics are documented. Nodes and gateways may share a name only for the same metric.
func TestMonitoringNamesExist(t *testing.T) {
	t.Parallel()

	node, gateway := scrapeNodeAndGateway(t)
	all := maps.Clone(node.kinds)
	maps.Copy(all, gateway.kinds)

	recorded, read := map[string]bool{}, map[string]bool{}
	for _, r := range recordings(t) {
		recorded[r.Record] = true
	}

	check := func(where, expr string) {
		names := metricNames(expr)
		assert.NotEmpty(t, names, "%s reads no series: %s", where, expr)
		for _, name := range names {
			read[name] = true
			if !recorded[name] && !seriesExists(all, name) {
				t.Errorf("%s reads %s, which no node, gateway or recording rule has", where, name)
			}
		}
		checkLabels(t, where, expr, node, gateway)
	}

	for _, r := range slices.Concat(alerts(t), recordings(t)) {
		check(r.name(), r.Expr)
	}
	for where, expr := range readDashboard(t).expressions(t) {
		if expr != "" {
			check("dashboard, "+where, expr)
		}
	}
	for name, page := range runbooks(t) {
		for _, expr := range page.queries {
			check("runbook "+name, expr)
		}
	}

	for name := range recorded {
		assert.True(t, read[name], "nothing reads the recorded series %s", name)
	}

	checkDocumented(t, all)
	for name := range node.kinds {
		shared := name == "keyraft_build_info" || name == "keyraft_certificate_expiry_timestamp_seconds"
		if strings.HasPrefix(name, "keyraft_") && gateway.kinds[name] != "" && !shared {
			t.Errorf("%s is shown by nodes and by gateways", name)
		}
	}
}

var matcher = regexp.MustCompile(`\b(route|op|task|outcome|grant|certificate|method)(=~?)"([^"$]*)"`)

// checkLabels checks that the label values in expr exist. An alert on a misspelled value would never fire.
func checkLabels(t *testing.T, where, expr string, scrapes ...metrics) {
	t.Helper()
	for _, m := range matcher.FindAllStringSubmatch(expr, -1) {
		pattern := regexp.QuoteMeta(m[3])
		if m[2] == "=~" {
			pattern = m[3]
		}
		want, err := regexp.Compile("^(?:" + pattern + ")$")
		if err != nil {
			t.Errorf("%s: %v", where, err)
			continue
		}
		if !slices.ContainsFunc(scrapes, func(s metrics) bool { return slices.ContainsFunc(s.values[m[1]], want.MatchString) }) {
			t.Errorf("%s asks for %s, which no series has", where, m[0])
		}
	}
}

var seriesName = regexp.MustCompile("`(keyraft_[a-z0-9_]*[a-z0-9])`")

// checkDocumented compares the tables in metrics.md with the exported metrics.
func checkDocumented(t *testing.T, all map[string]string) {
	t.Helper()
	named := map[string]bool{}
	for _, m := range seriesName.FindAllStringSubmatch(read(t, docsPath("reference/metrics.md")), -1) {
		named[m[1]] = true
		if all[m[1]] == "" {
			t.Errorf("metrics.md names %s, which neither node nor gateway shows", m[1])
		}
	}
	for name, kind := range all {
		if !strings.HasPrefix(name, "keyraft_") {
			continue
		}
		assert.True(t, named[name], "%s is not in metrics.md", name)
		total := strings.HasSuffix(name, "_total")
		assert.Equal(t, kind == "counter", total, "%s is a %s: counters are named _total, and nothing else is", name, kind)
	}
}

// TestDashboardPanelsHaveUnitAndDataSource checks that each panel has a unit and uses the selected data source.
func TestDashboardPanelsHaveUnitAndDataSource(t *testing.T) {
	t.Parallel()

	d := readDashboard(t)
	variables := map[string]bool{}
	for _, v := range d.Templating.List {
		variables[v.Name] = true
	}
	for _, name := range []string{"datasource", "job", "instance"} {
		assert.True(t, variables[name], "there is no variable %s", name)
	}

	ids, rows, shown := map[int]bool{}, map[string]bool{}, 0
	for _, p := range d.Panels {
		assert.False(t, ids[p.ID], "%s: panel %d is there twice", p.Title, p.ID)
		ids[p.ID] = true
		assert.LessOrEqual(t, p.GridPos.X+p.GridPos.W, 24, "%s lies outside the grid: %+v", p.Title, p.GridPos)
		assert.NotZero(t, p.GridPos.H, "%s lies outside the grid: %+v", p.Title, p.GridPos)
		if p.Type == "row" {
			rows[p.Title] = true
			continue
		}
		shown++
		p.check(t, variables)
	}

	for _, row := range []string{"Overview", "Writes and Raft", "Reads", "Gateways", "APIs", "Storage", "Process"} {
		assert.True(t, rows[row], "there is no row %s", row)
	}
	assert.GreaterOrEqual(t, shown, 40, "only %d panels: is this the whole file?", shown)
}

var variable = regexp.MustCompile(`\$\{?([a-z_]+)`)

func (p panel) check(t *testing.T, variables map[string]bool) {
	t.Helper()
	chosen := source{"prometheus", "${datasource}"}
	assert.NotEmpty(t, p.FieldConfig.Defaults.Unit, "panel %q", p.Title)
	assert.NotEmpty(t, p.Description, "panel %q", p.Title)
	assert.Equal(t, chosen, p.Datasource, "panel %q", p.Title)
	assert.NotEmpty(t, p.Targets, "panel %q", p.Title)
	for _, target := range p.Targets {
		assert.Equal(t, chosen, target.Datasource, "%q %s", p.Title, target.RefID)
		for _, m := range variable.FindAllStringSubmatch(target.Expr, -1) {
			if !variables[m[1]] && m[1] != "__rate_interval" {
				t.Errorf("panel %q, query %s uses $%s, which there is not", p.Title, target.RefID, m[1])
			}
		}
	}
}

// TestPrometheusRulesPassPromtool validates the rules and runs their unit tests with promtool.
func TestPrometheusRulesPassPromtool(t *testing.T) {
	testsuite.Join(t, "operator")
	t.Parallel()
	bin := testsuite.Program(t, "promtool", "prometheus")
	for _, args := range [][]string{
		{"check", "rules", "recording.yaml", "alerts.yaml"},
		{"test", "rules", "alerts_test.yaml", "backup_test.yaml"},
	} {
		cmd := exec.CommandContext(t.Context(), bin, args...)
		cmd.Dir = docsPath("prometheus")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

// TestMetricsAreWellFormed lints Keyraft's node and gateway metrics with promtool.
func TestMetricsAreWellFormed(t *testing.T) {
	testsuite.Join(t, "operator")
	t.Parallel()
	bin := testsuite.Program(t, "promtool", "prometheus")
	w, n := startSingleNode(t, "--ops-addr", "127.0.0.1:0")
	e := w.startGateway("edge", []*node{n})
	for _, url := range []string{"http://" + n.ready.OpsAddr, e.Base} {
		resp := must(w.http.Get(url + "/metrics"))(t)
		text := readAll(t, resp.Body)
		_ = resp.Body.Close() // only read
		cmd := exec.CommandContext(t.Context(), bin, "check", "metrics")
		cmd.Stdin = strings.NewReader(text)
		out, err := cmd.CombinedOutput()
		if err != nil && cmd.ProcessState.ExitCode() != 3 { // exit code 3: lint findings
			t.Fatalf("promtool check metrics: %v\n%s", err, out)
		}
		for line := range strings.Lines(string(out)) {
			if strings.HasPrefix(line, "keyraft_") {
				t.Error(strings.TrimSpace(line))
			}
		}
	}
}

// TestAlertsSayWhatToDo checks that each alert has a severity, a description with its value, and a runbook
// link, and that each runbook has an alert.
func TestAlertsSayWhatToDo(t *testing.T) {
	t.Parallel()
	pages := runbooks(t)
	named := map[string]bool{}
	overview := read(t, docsPath("operate/monitor.md"))
	for _, r := range alerts(t) {
		named[r.Alert] = true
		if s := r.Labels["severity"]; s != "critical" && s != "warning" {
			t.Errorf("%s: severity %q", r.Alert, s)
		}
		summary, description := r.Annotations["summary"], r.Annotations["description"]
		assert.Contains(t, summary, "{{ $labels.", r.Alert)
		assert.NotEmpty(t, description, r.Alert)
		want := "https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/" + r.Alert + ".md"
		assert.Equal(t, want, r.Annotations["runbook_url"], r.Alert)
		_, ok := pages[r.Alert]
		assert.True(t, ok, "%s has no runbook", r.Alert)
		assert.Contains(t, overview, fmt.Sprintf("[%s](runbooks/%s.md)", r.Alert, r.Alert), "%s is not in the table of monitor.md", r.Alert)
	}
	for name := range pages {
		assert.True(t, named[name], "the runbook %s has no alert", name)
	}
}
