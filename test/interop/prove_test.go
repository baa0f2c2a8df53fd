package interop

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers/check"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// candidate is a running server that has the scopes read and write.
type candidate struct {
	name, kind, issuer string
	connection         map[string]any
	web                appKey   // optional: a client without the client credentials grant
	given              appKey   // optional: a client for the check, if one that it creates gets no token
	login              *login   // optional: a user who can sign in
	userScopes         []string // that a client must be registered with to get her ID token and refresh token
}

// checkReport holds the findings of a check by their step.
type checkReport map[string]check.Finding

func (r checkReport) works(step string) bool { return r[step].Works == check.WorksYes }

const (
	managerPath    = "/admin/v1/key-managers/corp"
	ordersAudience = "https://orders.example"
)

// prove adds a server as a newcomer would, and does what the check proposes. It then compares the check's word with what
// happens to a real key at a real gateway, and writes the server's row of the table in connectors.md.
func (s *scenario) prove(c candidate) {
	for _, scope := range []string{"read", "write"} {
		if err := s.api.Write(s.t.Context(), http.MethodPost, "/admin/v1/scopes", map[string]any{"name": scope}, nil); err != nil {
			require.Equal(s.t, http.StatusConflict, proc.StatusOf(err))
		}
	}
	var manager map[string]any
	s.do(http.MethodPost, "/admin/v1/key-managers/discover", map[string]any{"url": c.issuer, "type": c.kind}, &manager)
	delete(manager, "recognised")
	delete(manager, "warnings")
	manager["name"], manager["connection"] = "corp", c.connection
	s.do(http.MethodPost, "/admin/v1/key-managers", manager, nil)
	for name, api := range map[string]map[string]any{
		"plain":   {},
		"orders":  {"audience": ordersAudience, "operations": []map[string]any{{"path": "/*", "scopes": []string{"read"}}}},
		"profile": {"audience": ordersAudience, "operations": []map[string]any{{"path": "/*", "scopes": []string{"read"}, "users_only": true}}},
	} {
		api["name"], api["subscription"], api["key_managers"] = name, "open", []string{"corp"}
		api["open_to"], api["any_audience"] = []string{"corp"}, true
		s.do(http.MethodPost, "/admin/v1/apis", api, nil)
	}

	needs, options := map[string]bool{}, map[string]any{}
	report := s.followCheck(needs, func() checkReport { return s.check(options) })
	endpoints := manager["endpoints"].(map[string]any)
	endpoint := endpoints["token"].(string)
	s.compareWithKey(report, endpoint)
	complete := func(more checkReport) {
		for step, found := range more {
			isAboutTokens := slices.Contains([]string{"gateway", "introspection", "api"}, step) && found.Works != check.WorksUntested
			if isAboutTokens || report[step].Works == check.WorksUntested {
				report[step] = found
			}
		}
	}
	if c.given.Client != "" {
		options = map[string]any{"client_id": c.given.Client, "client_secret": c.given.Secret}
		given := s.followCheck(needs, func() checkReport { return s.check(options) })
		if complete(given); given.works("access_token") {
			token, err := s.machineToken(given, endpoint, c.given, []string{"read"})
			require.NoError(s.t, err)
			s.compareWithGateway(given, token)
		}
	}
	if c.login != nil && c.given != c.web && c.given.Client != "" {
		options["user_client_id"], options["user_client_secret"] = c.web.Client, c.web.Secret
	}
	if c.login != nil {
		withUser := s.followCheck(needs, func() checkReport { return s.checkWithUser(c.login, options) })
		complete(withUser)
		s.compareWithUser(c, withUser, endpoints)
	}
	if c.web.Client != "" {
		s.link(c.web)
	}
	s.writeRow(c, report, needs)
}

func (s *scenario) check(body map[string]any) checkReport {
	if s.namesAudience {
		body["audience"] = []string{ordersAudience}
	}

	var all []check.Finding
	s.do(http.MethodPost, managerPath+"/check", body, &all)
	report := checkReport{}
	for _, f := range all {
		s.t.Logf("%-13s %-5v %-8s %s | %s | %s", f.Step, f.OK, f.Works, f.Detail, f.Fix, f.Command)
		report[f.Step] = f
	}
	return report
}

// shell returns a script that has the program keyraft on its PATH, and is an administrator of the node.
func (s *scenario) shell(script string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), "sh", "-ec", script)
	path := filepath.Dir(testsuite.Keyraft(s.t)) + string(filepath.ListSeparator) + os.Getenv("PATH")
	cmd.Env = append(cmd.Environ(), "PATH="+path, "KEYRAFT_ADDR="+s.api.Base, "KEYRAFT_TOKEN="+s.api.Token)
	return cmd
}

// stepsInOrder are those that propose changes. Each builds on the changes before it.
var stepsInOrder = strings.Fields(`token registration client_secret grant_types introspection gateway claims api_settings api
	user_token user_name user_api_settings user_api id_token refresh_token lifetime refresh added_scope`)

// followCheck pastes the commands with which a check proposes changes, and notes these in needs. It returns a check that has nothing
// more to propose.
func (s *scenario) followCheck(needs map[string]bool, runCheck func() checkReport) checkReport {
	first := runCheck()
	asksForAudience := func(step string) bool {
		return !first[step].OK && strings.Contains(first[step].Command, `--audience "$AUDIENCE"`)
	}
	if asksForAudience("api") || asksForAudience("user_api") {
		s.namesAudience = true
		first = runCheck()
	}

	var advised []string
	for _, step := range stepsInOrder {
		f := first[step]
		isAboutAPI := strings.HasPrefix(f.Command, "keyraft api update orders ")
		if f.Settings == nil && !isAboutAPI {
			continue
		}
		if isAboutAPI {
			needs["the API's `audience`"] = true
			f.Command += "; " + strings.Replace(f.Command, "orders", "profile", 1)
		}
		out, err := s.shell(strings.ReplaceAll(f.Command, "keyraft ", "keyraft --yes ")).CombinedOutput()
		require.NoError(s.t, err, "%s: %s", f.Command, out)
		advised = append(advised, f.Step)
		for name, value := range f.Settings {
			fields, _ := value.(map[string]any)
			for field := range fields {
				needs["`"+strings.TrimPrefix(name+"."+field, "connection.")+"`"] = true
			}
			if fields == nil {
				needs["`"+name+"`"] = true
			}
		}
	}
	if len(advised) == 0 {
		return first
	}
	second := runCheck()
	for step, f := range second {
		assert.Nil(s.t, f.Settings, "a second proposal for %s", step)
		isMended := f.OK || f.Works == check.WorksUntested
		assert.True(s.t, isMended || !slices.Contains(advised, step), "the advice for %s has not helped", step)
	}
	return second
}

// newApplication returns the path of an application that has subscribed to the API orders.
func (s *scenario) newApplication(name string) (path string) {
	var app struct{ ID string }
	s.do(http.MethodPost, "/devportal/v1/applications", map[string]any{"name": name}, &app)
	s.do(http.MethodPost, "/admin/v1/subscriptions", map[string]any{"api": "orders", "application": app.ID}, nil)
	return "/devportal/v1/applications/" + app.ID
}

// tokenParameters returns what a developer adds to her requests: the key manager's parameters, and the resource if that has helped.
func (s *scenario) tokenParameters(report checkReport) url.Values {
	var manager struct {
		Connection struct {
			Parameters string `json:"token_parameters"`
		}
	}
	s.do(http.MethodGet, managerPath, nil, &manager)
	form, err := url.ParseQuery(manager.Connection.Parameters)
	require.NoError(s.t, err)
	if strings.Contains(report["access_token"].Detail, "and the resource") {
		form.Set("resource", ordersAudience)
	}
	return form
}

func (s *scenario) machineToken(report checkReport, endpoint string, k appKey, scopes []string) (string, error) {
	form := s.tokenParameters(report)
	if form.Set("grant_type", "client_credentials"); len(scopes) > 0 {
		form.Set("scope", strings.Join(scopes, " "))
	}
	var answer struct {
		Token string `json:"access_token"`
	}
	err := s.tokenEndpoint(endpoint, k).Call(s.t.Context(), http.MethodPost, "", form, &answer)
	return answer.Token, err
}

// compareWithKey lives a developer's key, and asks the server itself at its token endpoint.
func (s *scenario) compareWithKey(report checkReport, endpoint string) {
	t, ctx, keys := s.t, s.t.Context(), s.newApplication("shop")+"/keys"
	scopes := []string{"read"}
	if strings.Contains(report["registration"].Detail, "refused a client with the scope") {
		scopes = nil
	}
	var k appKey
	body := map[string]any{"key_manager": "corp", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": scopes}
	err := s.api.Call(ctx, http.MethodPost, keys, body, &k)
	require.Equal(t, report.works("registration"), err == nil, "a key: %v", err)
	if err != nil {
		return
	}
	key := keys + "/" + k.ID
	token, err := s.machineToken(report, endpoint, k, scopes)
	require.Equal(t, report.works("access_token"), err == nil, "its token: %v", err)
	getsTokens := err == nil
	if getsTokens {
		s.compareWithGateway(report, token)
		var trial struct{ Gateway check.Verdict }
		s.do(http.MethodPost, key+"/token", map[string]any{"scopes": scopes}, &trial)
		assert.Equal(t, report.works("gateway"), trial.Gateway.Accepted, "its test token: %s", trial.Gateway.Detail)
	}
	secretWorks := func() bool {
		_, err := s.token(endpoint, k, scopes)
		return err == nil
	}
	body["redirect_uris"] = []string{"https://app.example/cb"}
	err = s.api.Call(ctx, http.MethodPut, key, body, &k)
	assert.Equal(t, report.works("update"), err == nil, "an update: %v", err)
	assert.Equal(t, getsTokens, secretWorks(), "the secret that the developer has after an update")
	err = s.api.Call(ctx, http.MethodPost, key+"/regenerate-secret", nil, &k)
	assert.Equal(t, report.works("rotation"), err == nil, "a new secret: %v", err)
	assert.Equal(t, getsTokens, secretWorks(), "the secret that the developer has after a rotation")

	s.do(http.MethodDelete, key, nil, nil)
	var pending struct{ Items []struct{ Error string } }
	s.do(http.MethodGet, "/admin/v1/pending-changes", nil, &pending)
	assert.Equal(t, report.works("deletion"), len(pending.Items) == 0, "a deletion: %v", pending)
	assert.Equal(t, getsTokens && !report.works("deletion"), secretWorks(), "the secret of a deleted key")
}

// compareWithGateway sends a machine's token to the real gateway.
func (s *scenario) compareWithGateway(report checkReport, token string) {
	s.compareAt("orders", report["api"], token)
	assert.NotEqual(s.t, http.StatusNoContent, s.askForOperation(token, "profile"), "a machine at an operation for users")
	status, reason, err := s.validateToken(s.t.Context(), token, "plain")
	require.NoError(s.t, err)
	assert.Equal(s.t, report.works("gateway"), status == http.StatusNoContent || reason == "wrong_audience", "%d %s", status, reason)
}

// compareAt waits until the gateway's answer at an API agrees with a finding. Changes reach it with a short delay.
func (s *scenario) compareAt(api string, found check.Finding, token string) {
	s.t.Helper()
	var status int
	var reason string
	agrees := testwait.Poll(func() bool {
		status, reason, _ = s.validateToken(s.t.Context(), token, api)
		if found.Works == check.WorksYes {
			return status == http.StatusNoContent
		}
		return reason != "" && (found.OK || strings.Contains(found.Detail, " with "+reason+":"))
	})
	assert.True(s.t, agrees, "at %s the gateway says %d %s, and the check: %s", api, status, reason, found.Detail)
}

// link maps a client that cannot get a token for itself. The check tells whether its secret is proven, which a
// developer needs.
func (s *scenario) link(web appKey) {
	found := s.check(map[string]any{"client_id": web.Client, "client_secret": web.Secret})["access_token"]
	assert.True(s.t, found.OK, "the right secret: %s", found.Detail)
	path := s.newApplication("web") + "/map-keys"
	body := map[string]any{"key_manager": "corp", "key_type": "PRODUCTION", "consumer_key": web.Client, "consumer_secret": "wrong"}
	assert.Equal(s.t, http.StatusBadRequest, proc.StatusOf(s.api.Call(s.t.Context(), http.MethodPost, path, body, nil)), "a wrong secret")
	for _, secret := range []string{web.Secret, ""} {
		var k appKey
		body["consumer_secret"] = secret
		s.do(http.MethodPost, path, body, &k)
		s.do(http.MethodDelete, strings.Replace(path, "map-keys", "keys/"+k.ID, 1), nil, nil)
	}
}

var marks = map[string]string{check.WorksYes: "✓", check.WorksNo: "✗", check.WorksUntested: "?"}

var tableFile sync.Mutex

// writeRow puts a server's row into connectors.md. If that changes the file, the test fails, so that the change is committed.
func (s *scenario) writeRow(c candidate, report checkReport, needs map[string]bool) {
	const path, begin, end = "../../docs/guides/apis/connectors.md", ":-:|---|\n", "\n<!-- end"
	row := fmt.Sprintf("| %s | `%s` |", c.name, c.kind)
	for _, step := range strings.Fields("registration access_token gateway api user_api introspection extra_scope revocation update rotation deletion") {
		row += " " + marks[report[step].Works] + " |"
	}
	row += " " + cmp.Or(strings.Join(slices.Sorted(maps.Keys(needs)), ", "), "none") + " |\n"

	tableFile.Lock()
	defer tableFile.Unlock()
	page, err := os.ReadFile(path)
	require.NoError(s.t, err)
	at := strings.LastIndex(string(page), begin)
	require.Positive(s.t, at, "%s has no table of servers", path)
	head, rest := string(page[:at]), string(page[at+len(begin):])
	table, tail, ok := strings.Cut(rest, end)
	require.True(s.t, ok, "%s has no table of servers", path)
	rows := slices.DeleteFunc(slices.Collect(strings.Lines(table)), func(old string) bool {
		return strings.HasPrefix(old, fmt.Sprintf("| %s | `%s` |", c.name, c.kind))
	})
	rows = append(rows, row)
	slices.SortFunc(rows, func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) })
	if next := strings.Join(rows, ""); next != table && !s.t.Failed() {
		require.NoError(s.t, os.WriteFile(path, []byte(head+begin+next+end+tail), 0o644))
		s.t.Errorf("the table in connectors.md was out of date; commit its new row:\n%s", row)
	}
}
