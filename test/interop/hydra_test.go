package interop

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// Hydra's go.mod has replace lines, which go install refuses. One of them names a folder that its module lacks.
const buildHydra = `go mod download github.com/ory/hydra/v2@v2.3.0
		cp -r --no-preserve=mode "$(go env GOMODCACHE)/github.com/ory/hydra/v2@v2.3.0" source && cd source
		go mod edit -dropreplace github.com/ory/hydra-client-go/v2
		CGO_ENABLED=1 CGO_CFLAGS=-O0 go build -mod=mod -tags sqlite -gcflags='github.com/...=-N -l' -ldflags='-s -w' -o ../hydra .
		cd .. && rm -r source`

// newHydra returns Ory Hydra with its default of opaque tokens, or with JWTs. It has a loopback address of its own, so that its
// admin API can have the usual port.
func newHydra(t *testing.T, name, strategy string) realServer {
	address := fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(250), 1+rand.N(250))
	return realServer{
		name: name, install: buildHydra, command: `sh "$FILES/hydra.sh"`, address: address,
		env: []string{"STRATEGIES_ACCESS_TOKEN=" + strategy, "LOGIN=" + startHydraLogin(t, "http://"+address+":4445")},
		prepare: func(t *testing.T, c *candidate, _ string) {
			keys, err := http.Get(c.issuer + "/.well-known/jwks.json") // it makes them now, which may outlast a node's patience
			require.NoError(t, err)
			require.NoError(t, keys.Body.Close())
			c.connection = map[string]any{}
			c.web = appKey{}
			c.login = &login{name: "ann"}
			c.userScopes = []string{"openid", "offline_access"}
		},
	}
}

// startHydraLogin runs the pages for login and consent that each operator of Hydra writes. They let ann in, and grant all.
func startHydraLogin(t *testing.T, adminURL string) string {
	admin := proc.API{Base: adminURL + "/admin/oauth2/auth/requests", HTTP: proc.NewHTTP()}
	pages := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var flow struct {
			Scope    []string `json:"requested_scope"`
			Audience []string `json:"requested_access_token_audience"`
			Next     string   `json:"redirect_to"`
		}
		assert.NoError(t, admin.Call(r.Context(), http.MethodGet, r.URL.RequestURI(), nil, &flow))
		answer := map[string]any{"subject": "ann"}
		if r.URL.Path == "/consent" {
			answer = map[string]any{"grant_scope": flow.Scope, "grant_access_token_audience": flow.Audience}
		}
		assert.NoError(t, admin.Call(r.Context(), http.MethodPut, r.URL.Path+"/accept?"+r.URL.RawQuery, answer, &flow))
		http.Redirect(w, r, flow.Next, http.StatusFound)
	}))
	t.Cleanup(pages.Close)
	return pages.URL
}

// TestHydraGuide runs the commands of the section on Hydra in connectors.md. The last of them signs a user in on a loopback port.
func TestHydraGuide(t *testing.T) {
	testsuite.Join(t, "key-managers")
	requirePrograms(t, "gcc")

	page, err := os.ReadFile("../../docs/guides/apis/connectors.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "### Ory Hydra\n")
	section, _, _ = strings.Cut(section, "\n### ")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1)
	require.NotEmpty(t, blocks)

	for _, strategy := range []string{"opaque", "jwt"} {
		t.Run(strategy, func(t *testing.T) {
			s, hydra := newScenario(t), newHydra(t, "Hydra", strategy)
			c := hydra.start(t)

			addresses := strings.NewReplacer("https://hydra.example", c.issuer, "http://hydra-admin.internal", "http://"+hydra.address)
			var output string
			for _, block := range blocks {
				output += s.runSigningIn(addresses.Replace(block[1]), c.login)
			}

			again := s.runSigningIn("keyraft key-manager check hydra --sign-in", c.login)
			assert.NotContains(t, again, "proposed settings", output)
			for _, step := range strings.Fields("api user_name user_api id_token refresh_token lifetime deletion user_deletion") {
				assert.Regexp(t, `(?m)^`+step+` +true +yes `, again)
			}

			var key preparedKey
			s.do(http.MethodPost, s.newApplication("shop")+"/keys",
				map[string]any{"key_manager": "hydra", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}}, &key)
			assert.Empty(t, key.NotReady)
			_, err := s.token(c.issuer+"/oauth2/token", key.appKey, []string{"orders:read"})
			assert.NoError(t, err, "a key that names no scopes")
		})
	}
}

// runSigningIn runs a script that must succeed, signs in at each URL that it prints for that, and returns its output.
func (s *scenario) runSigningIn(script string, user *login) string {
	cmd := s.shell(script)
	lines, err := cmd.StdoutPipe()
	require.NoError(s.t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(s.t, cmd.Start())
	var output strings.Builder
	for scanner := bufio.NewScanner(lines); scanner.Scan(); {
		line := scanner.Text()
		output.WriteString(line + "\n")
		if at := strings.TrimSpace(line); strings.HasPrefix(at, "http") {
			resp, err := http.Get(user.signIn(s.t, at))
			require.NoError(s.t, err)
			require.NoError(s.t, resp.Body.Close())
		}
	}
	s.t.Log(output.String())
	require.NoError(s.t, cmd.Wait())
	return output.String()
}
