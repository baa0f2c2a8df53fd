package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// startLossyProxy returns the URL of a way to the node that closes the connection, in place of answering, if loses says so.
func (e *applyEnv) startLossyProxy(loses func(*http.Request) bool) string {
	to, err := url.Parse(e.node.URL)
	require.NoError(e.t, err)
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" || !loses(r) {
			forward.ServeHTTP(w, r)
			return
		}
		forward.ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}))
	e.t.Cleanup(proxy.Close)
	return proxy.URL
}

// loseEachFirstAnswer returns an environment in which every write, but those of dry runs, loses its first answer.
func (e *applyEnv) loseEachFirstAnswer() *applyEnv {
	var seen sync.Map
	loses := func(r *http.Request) bool {
		_, isRepeated := seen.LoadOrStore(r.Header.Get("Idempotency-Key"), true)
		return r.Method != http.MethodGet && !isRepeated && !r.URL.Query().Has("dry_run_id") && !strings.Contains(r.URL.Path, "/dry-runs")
	}
	return e.with("KEYRAFT_ADDR", e.startLossyProxy(loses)+","+e.startLossyProxy(loses))
}

func TestARotationThatLosesItsAnswerHappensOnce(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "application create Shop")
	e.line(0, "client create --id orders")
	key := e.object("application key create Shop --grant client_credentials")["consumer_key"].(string)

	lossy := e.loseEachFirstAnswer()
	for id, command := range map[string]string{"orders": "client VERB orders ", key: "application key VERB Shop production "} {
		rotate := strings.Replace(command, "VERB", "rotate-secret", 1) + "--secret-out - "
		inProduction := lossy.line(0, rotate+"--keep 0").out
		next := lossy.line(0, rotate).out
		assert.Equal(t, 200, e.requestToken(id, inProduction), command)

		lossy.line(0, strings.Replace(command, "VERB", "update", 1)+"--leaked")
		assert.Equal(t, 401, e.requestToken(id, inProduction), command)
		assert.Equal(t, 200, e.requestToken(id, next), command)
	}
}

func TestALostAnswerIsRepeatedAtTheOnlyNode(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	var requests atomic.Int64
	env := e.with("KEYRAFT_ADDR", e.startLossyProxy(func(*http.Request) bool { return requests.Add(1)%2 == 1 })).env

	for _, line := range []string{"client create --id orders", "client get orders", "client delete orders"} {
		got := cliCall{args: strings.Fields(line), env: env, timeout: time.Hour}.run(t)
		assert.Zero(t, got.code, "%s: %s", line, got.err)
	}
}

func TestApplyOutlastsLostAnswers(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	dir, _ := writeEveryKind(t)
	e.loseEachFirstAnswer().run(0, "apply", "-f", dir)
	e.run(0, "apply", "-f", dir).wroteNothing()
}

func TestApplyRehearsesAgainIfItsNodeDies(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	var isDead atomic.Bool
	dying := e.startLossyProxy(func(r *http.Request) bool {
		isDead.CompareAndSwap(false, r.URL.Query().Has("dry_run_id"))
		return isDead.Load()
	})
	e.with("KEYRAFT_ADDR", dying+","+e.proxy.URL).apply(0, "{kind: Role, name: clerk}")
	assert.True(t, isDead.Load())
	e.Expect(200, "GET", "/admin/v1/roles/clerk", nil)
}

func TestAWriteWithoutAnIdempotencyKeyIsNotRepeated(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "application create Shop")
	e.line(0, "application key create Shop --grant client_credentials")

	var revocations atomic.Int64
	lossy := e.startLossyProxy(func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/revoke") && revocations.Add(1) > 0 })
	e.with("KEYRAFT_ADDR", lossy+","+e.proxy.URL).line(1, "application key revoke Shop production").
		says("the outcome is unknown", "keyraft audit list").wroteNothing()
	assert.EqualValues(t, 1, revocations.Load())
}

func TestAnUnknownOutcomeIsRepeatedOnlyWithAKey(t *testing.T) {
	t.Parallel()
	unknown := fakeResponse{503, `{"code":"outcome_unknown","title":"Service Unavailable"}`, map[string]string{"Retry-After": "0"}}
	n := newFakeNode(t, map[string][]fakeResponse{
		"POST /admin/v1/clients":                 {unknown, {201, clientResponse, nil}},
		"POST /admin/v1/cluster/transfer-leader": {unknown, {200, "{}", nil}},
	})
	assert.Zero(t, n.runCLI(t, cliCall{args: []string{"client", "create"}, timeout: time.Hour}).code)
	assert.Contains(t, n.runCLI(t, cliCall{args: []string{"operator", "transfer-leader"}, timeout: time.Hour}).err, "the outcome is unknown")
}

func TestAnImportOutlastsLostAnswers(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	realm := filepath.Join(t.TempDir(), "realm.json")
	writeTestFile(t, realm, `{"realm":"shop","enabled":true,"roles":{"realm":[{"name":"clerk"}]},"groups":[{"name":"staff","path":"/staff"}],
		"clients":[{"clientId":"job","enabled":true,"secret":"kJ8x2Lq9Vb4Tn7Rw1Zc5Hy3M","serviceAccountsEnabled":true}],
		"users":[{"id":"u1","username":"ann","enabled":true,"realmRoles":["clerk"],"groups":["/staff"]}]}`)

	e.loseEachFirstAnswer().run(0, "import", "keycloak", realm)
	assert.Equal(t, 200, e.requestToken("job", "kJ8x2Lq9Vb4Tn7Rw1Zc5Hy3M"))
	e.line(0, "user get ann").says("clerk", "staff")
}

func TestCommandsOutlastLostAnswers(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t).loseEachFirstAnswer()
	e.Expect(201, "POST", "/admin/v1/users", `{"username":"ann"}`)
	for _, line := range []string{
		"tenant create acme", "tenant set acme display_name=Acme", "role create clerk", "user update ann --role clerk", "user disable ann",
		"api create orders --subscription open", "application create Shop", "application key create Shop --grant client_credentials",
		"application key rotate-secret Shop production", "application key update Shop production --keep 0",
		"application key delete Shop production --yes", "gateway register edge", "gateway delete edge --yes",
		"application delete Shop --yes", "api delete orders --yes", "user delete ann --yes", "role delete clerk --yes",
	} {
		got := cliCall{args: strings.Fields(line), env: e.env}.run(t)
		assert.Zero(t, got.code, "%s: %s", line, got.err)
	}
}
