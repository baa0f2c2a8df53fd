package interop

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tools/proc"
)

// candidate is a running server that has the scopes read and write.
type candidate struct {
	name, kind, issuer string
	connection         map[string]any
	web                appKey // optional: a client without the client credentials grant
	given              appKey // optional: a client for the check, if one that it creates gets no token
	userToken          string // optional: an access token of given
	resource           string // optional: what given must ask for to get a JWT
}

// checkReport holds the findings of a check by their step.
type checkReport map[string]keymanagers.Finding

func (r checkReport) works(step string) bool { return r[step].Works == keymanagers.WorksYes }

const managerPath = "/admin/v1/key-managers/corp"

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
	s.do(http.MethodPost, "/admin/v1/apis", map[string]any{"name": "orders", "subscription": "open", "key_managers": []string{"corp"}}, nil)

	needs := map[string]bool{}
	report := s.followCheck(map[string]any{}, needs)
	endpoint := manager["endpoints"].(map[string]any)["token"].(string)
	s.compareWithKey(report, endpoint)
	if c.given.Client != "" {
		body := map[string]any{"client_id": c.given.Client, "client_secret": c.given.Secret, "token": c.userToken}
		form := url.Values{"grant_type": {"client_credentials"}, "scope": {"read"}}
		if c.resource != "" {
			body["audience"], form["resource"] = c.resource, []string{c.resource}
			s.setAudience(c.resource, needs)
		}
		given := s.followCheck(body, needs)
		for step, found := range given {
			if report[step].Works == keymanagers.WorksUntested {
				report[step] = found
			}
		}
		answer := struct {
			Token string `json:"access_token"`
		}{c.userToken}
		if answer.Token == "" {
			server := proc.API{Base: strings.Replace(endpoint, "//", "//"+c.given.Client+":"+c.given.Secret+"@", 1), HTTP: s.api.HTTP}
			require.NoError(s.t, server.Call(s.t.Context(), http.MethodPost, "", form, &answer))
		}
		s.compareWithGateway(given, answer.Token)
	}
	if c.web.Client != "" {
		s.link(c.web)
	}
	s.writeRow(c, report, needs)
}

func (s *scenario) check(body map[string]any) checkReport {
	var all []keymanagers.Finding
	s.do(http.MethodPost, managerPath+"/check", body, &all)
	report := checkReport{}
	for _, f := range all {
		s.t.Logf("%-13s %-5v %-8s %s | %s", f.Step, f.OK, f.Works, f.Detail, f.Fix)
		report[f.Step] = f
	}
	return report
}

// followCheck does what a check proposes, notes that in needs, and returns a check that has nothing more to propose.
func (s *scenario) followCheck(body map[string]any, needs map[string]bool) checkReport {
	first, before := s.check(body), len(needs)
	for _, f := range first {
		if f.Settings != nil {
			s.do(http.MethodPatch, managerPath, f.Settings, nil)
		}
		for name, value := range f.Settings {
			if fields, ok := value.(map[string]any); ok {
				name = slices.Min(slices.Collect(maps.Keys(fields)))
			}
			needs["`"+name+"`"] = true
		}
	}
	if audience := regexp.MustCompile(`give your API the audience \["([^"]+)"`).FindStringSubmatch(first["gateway"].Fix); audience != nil {
		s.setAudience(audience[1], needs)
	}
	if len(needs) == before {
		return first
	}
	second := s.check(body)
	for step, f := range second {
		assert.Nil(s.t, f.Settings, "a second proposal for %s", step)
		assert.True(s.t, f.OK || first[step].Settings == nil, "the proposal for %s has not helped", step)
	}
	return second
}

func (s *scenario) setAudience(audience string, needs map[string]bool) {
	s.do(http.MethodPatch, "/admin/v1/apis/orders", map[string]any{"audience": []string{audience}}, nil)
	needs["the API's `audience`"] = true
}

func (s *scenario) newApplication(name string) (path string) {
	var app struct{ ID string }
	s.do(http.MethodPost, "/devportal/v1/applications", map[string]any{"name": name}, &app)
	return "/devportal/v1/applications/" + app.ID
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
	token, err := s.token(endpoint, k, scopes)
	require.Equal(t, report.works("access_token"), err == nil, "its token: %v", err)
	getsTokens := err == nil
	if getsTokens {
		s.compareWithGateway(report, token)
		var trial struct{ Gateway keymanagers.Verdict }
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

func (s *scenario) compareWithGateway(report checkReport, token string) {
	want := http.StatusUnauthorized
	if report.works("gateway") {
		want = http.StatusNoContent
	}
	s.awaitStatus("the gateway agrees with the check", token, "orders", want)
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

var marks = map[string]string{keymanagers.WorksYes: "✓", keymanagers.WorksNo: "✗", keymanagers.WorksUntested: "?"}

var tableFile sync.Mutex

// writeRow puts a server's row into connectors.md. If that changes the file, the test fails, so that the change is committed.
func (s *scenario) writeRow(c candidate, report checkReport, needs map[string]bool) {
	const path, begin, end = "../../docs/guides/apis/connectors.md", "|---|---|:-:|:-:|:-:|:-:|:-:|:-:|:-:|:-:|:-:|---|\n", "\n<!-- end"
	row := fmt.Sprintf("| %s | `%s` |", c.name, c.kind)
	for _, step := range strings.Fields("registration access_token gateway introspection extra_scope revocation update rotation deletion") {
		row += " " + marks[report[step].Works] + " |"
	}
	row += " " + cmp.Or(strings.Join(slices.Sorted(maps.Keys(needs)), ", "), "none") + " |\n"

	tableFile.Lock()
	defer tableFile.Unlock()
	page, err := os.ReadFile(path)
	require.NoError(s.t, err)
	head, rest, _ := strings.Cut(string(page), begin)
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
