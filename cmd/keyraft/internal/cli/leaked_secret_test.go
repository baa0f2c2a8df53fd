package cli

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// startGuardedAPI returns the URL of an API that takes the tokens which a gateway accepts.
func (e *applyEnv) startGuardedAPI() string {
	credential := e.Expect(201, "POST", "/admin/v1/gateways", `{"name":"edge"}`).Field("credential")
	g, err := gateway.New(gateway.Config{
		Nodes: []string{e.node.URL}, Credential: func(context.Context) (string, error) { return credential, nil },
	})
	require.NoError(e.t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = g.Run(e.t.Context()) }) // it ends with the test
	e.t.Cleanup(running.Wait)
	testwait.Until(e.t, "the gateway is ready", func() bool { return g.Status().Synced && !g.Status().Refusing })

	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if _, err := g.Validate(r.Context(), gateway.Request{Token: token}); err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
		}
	}))
	e.t.Cleanup(api.Close)
	return api.URL
}

// instance is a program that reads its secret at its start, and calls an API with x/oauth2, which keeps a token until it expires.
type instance struct {
	t      *testing.T
	config clientcredentials.Config
	api    string
	client atomic.Pointer[http.Client]
	calls  atomic.Int64
}

func (i *instance) restart(secretFile string) {
	secret, err := os.ReadFile(secretFile)
	require.NoError(i.t, err)
	config := i.config
	config.ClientSecret = strings.TrimSpace(string(secret))
	i.client.Store(config.Client(context.WithoutCancel(i.t.Context())))
}

// call returns the API's status, or that of the token endpoint.
func (i *instance) call() int {
	defer i.calls.Add(1)
	req, _ := http.NewRequestWithContext(context.WithoutCancel(i.t.Context()), http.MethodGet, i.api, nil) // the URL is valid
	resp, err := i.client.Load().Do(req)
	if refusal := new(oauth2.RetrieveError); err != nil && assert.ErrorAs(i.t, err, &refusal) {
		return refusal.Response.StatusCode
	} else if err != nil {
		return 0
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body) // only the status counts
	return resp.StatusCode
}

func (i *instance) awaitNextCall() {
	next := i.calls.Load() + 2
	testwait.Until(i.t, "the caller's next call", func() bool { return i.calls.Load() >= next })
}

// readLeakRecipe returns the commands of a guide's block for a leak, without their comments.
func readLeakRecipe(t *testing.T, guide string) []string {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/guides/applications/" + guide)
	require.NoError(t, err)
	block := regexp.MustCompile("```sh\n([^`]*rotate-secret[^`]*--leaked[^`]*)\n```").FindSubmatch(page)
	require.NotNil(t, block, "%s has no recipe", guide)
	return strings.Split(regexp.MustCompile(" +#.*").ReplaceAllString(string(block[1]), ""), "\n")
}

func TestTheGuidesRecipeForALeakEndsOnlyTheThiefsTokens(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ guide, create, idField, file string }{
		"JWTs":          {"clients.md", "client create --id orders", "client_id", "orders.secret"},
		"opaque tokens": {"clients.md", "client create --id orders --token-format opaque", "client_id", "orders.secret"},
		"reused tokens": {"clients.md", "client create --id orders --token-reuse", "client_id", "orders.secret"},
		"a key":         {"applications.md", "application key create Shop", "consumer_key", "shop.secret"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e, dir := startWatchedNode(t).newEnv(t), t.TempDir()
			e.line(0, "application create Shop")
			file := filepath.Join(dir, c.file)
			id := e.object(c.create + " --grant client_credentials --secret-out " + file)[c.idField].(string)
			api := e.startGuardedAPI()
			start := func(secretFile string) *instance {
				i := &instance{t: t, api: api, config: clientcredentials.Config{ClientID: id, TokenURL: e.node.URL + "/oauth2/token"}}
				i.restart(secretFile)
				return i
			}

			stolen := filepath.Join(dir, "stolen")
			require.NoError(t, os.Link(file, stolen))
			thief, lateThief := start(stolen), start(stolen)
			testwait.Until(t, "the thief's token passes", func() bool { return thief.call() == 200 })

			callers := []*instance{start(file), start(file)}
			var isOver atomic.Bool
			var running sync.WaitGroup
			defer running.Wait()
			defer isOver.Store(true)
			for _, caller := range callers {
				running.Go(func() {
					for !isOver.Load() && assert.Equal(t, 200, caller.call(), "a caller has failed") {
					}
				})
			}

			for _, line := range readLeakRecipe(t, c.guide) {
				line = regexp.MustCompile(`\w+\.(new|secret)\b`).ReplaceAllString(line, dir+"/$0")
				if words := strings.Fields(strings.NewReplacer("$APP", "Shop", "$KEY", "production").Replace(line)); words[0] == "mv" {
					require.NoError(t, os.Rename(words[1], words[2]))
					for _, caller := range callers {
						caller.restart(file)
						caller.awaitNextCall()
					}
					assert.Equal(t, 200, lateThief.call(), "the old secret works until the last step")
				} else {
					e.run(0, words[1:]...)
				}
			}

			assert.Equal(t, 401, thief.call(), "the thief's token")
			assert.Equal(t, 401, lateThief.call(), "a token that the thief has got after the rotation")
			assert.Equal(t, 401, start(stolen).call(), "the stolen secret")
			for _, caller := range callers {
				caller.awaitNextCall()
			}
		})
	}
}

func TestALeakedSecretOfAClientCanEndAtOnce(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	first := strings.TrimSpace(e.line(0, "client create --id orders --secret-out -").out)
	token := e.AsClient("orders", first).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("access_token")

	e.line(1, "client update orders --leaked").says("rotate it first")
	e.line(2, "client update orders --leaked --name Shop").says("--name").wroteNothing()
	e.line(2, "client update orders --keep 0 --wait gateways").says("--leaked").wroteNothing()
	e.line(2, "client rotate-secret orders --leaked --keep 1h").says("--keep").wroteNothing()

	second := e.line(0, "client rotate-secret orders --leaked --wait gateways --secret-out -").says("revoked").out
	assert.Equal(t, 401, e.requestToken("orders", first))
	orders := e.AsClient("orders", strings.TrimSpace(second))
	assert.Equal(t, false, orders.Expect(200, "POST", "/oauth2/introspect", "token="+token).JSON["active"])

	file := filepath.Join(t.TempDir(), "current")
	writeTestFile(t, file, second)
	e.line(1, "client rotate-secret orders --leaked --secret-file "+file).says("holds the current secret").wroteNothing()
}

func TestARotationThatEndsAValidSecretNeedsYes(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "application create Shop")
	e.line(0, "client create --id orders")
	e.line(0, "application key create Shop --grant client_credentials")

	for _, rotate := range []string{"client rotate-secret orders", "application key rotate-secret Shop production"} {
		e.line(0, rotate)
		e.line(1, rotate).says("previous secret still works", "--yes").wroteNothing()
		e.line(1, rotate+" --keep 1h").says("--yes").wroteNothing()
		for _, flags := range []string{" --yes", " --keep 0", "", " --leaked", ""} {
			e.line(0, rotate+flags)
		}
	}

	file := filepath.Join(t.TempDir(), "chosen")
	for _, command := range []string{"client rotate-secret", "client update"} {
		writeTestFile(t, file, newRandomID())
		choose := command + " orders --secret-file " + file
		e.line(1, choose).says("--yes").wroteNothing()
		e.line(0, choose+" --yes")
		e.line(0, choose) // it is the current one, so nothing ends
	}
}
