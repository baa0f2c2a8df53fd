package followers

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const exchangeGuide = "../../../docs/guides/applications/token-exchange.md"

// TestAChainOfThreeServicesTakesOneCommandForEachHop follows the guide on token exchange: a phone calls orders (Java), which calls
// pay (Node), which calls ledger (Python), which calls archive behind a gateway.
func TestAChainOfThreeServicesTakesOneCommandForEachHop(t *testing.T) {
	testsuite.Join(t, "followers")
	c := startChain(t)
	key := testproof.New(t)
	bearer, bound := c.signIn(nil), c.signIn(key)
	testwait.Within(t, startTime, "the first service", func() bool { status, _ := c.order("a.b.c", nil); return status == 401 })
	status, _ := c.order(bearer, nil)
	require.NotEqual(t, http.StatusOK, status, "without hops")

	commands := linesOfGuide(t, "keyraft hop create ")
	require.Len(t, commands, 3)
	for _, command := range commands {
		c.cli(strings.Fields(command)[1:]...)
	}
	testwait.Within(t, startTime, "all services", func() bool { status, _ := c.order(bearer, nil); return status == http.StatusOK })

	status, answer := c.order(bound, key)
	require.Equal(t, http.StatusOK, status, answer)
	last := strings.Trim(answer, `"`)
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(last, ".")[1])
	require.NoError(t, err)
	assert.Contains(t, string(payload), `"act":{"sub":"ledger","act":{"sub":"pay","act":{"sub":"orders"}}}`)
	assert.Contains(t, string(payload), `"sub":"`+c.user+`"`)
	status, _ = c.order(bound, nil)
	assert.Equal(t, http.StatusUnauthorized, status, "a bound token without its key")
	assert.Error(t, c.callArchive(bearer), "the first token")

	require.NoError(t, c.callArchive(last))
	c.cli(append(strings.Fields(linesOfGuide(t, "keyraft hop delete ")[0])[1:], "--timeout", "25s")...)
	assert.ErrorContains(t, c.callArchive(last), "revoked")
	status, _ = c.order(bound, key)
	assert.NotEqual(t, http.StatusOK, status, "without the first hop")
}

func TestTheGuideOnExchangesShowsTheChainsPrograms(t *testing.T) {
	guide, err := os.ReadFile(exchangeGuide)
	require.NoError(t, err)
	for language, file := range map[string]string{
		"java": "../../testutil/testjava/testdata/spring/Orders.java", "js": "testdata/node/pay.mjs", "python": "testdata/python/ledger.py",
	} {
		program, err := os.ReadFile(file)
		require.NoError(t, err)
		_, rest, found := strings.Cut(string(guide), "```"+language+"\n")
		require.True(t, found, language)
		shown, _, _ := strings.Cut(rest, "```")
		assert.Contains(t, strings.Join(strings.Fields(string(program)), " "), strings.Join(strings.Fields(shown), " "))
	}
}

func linesOfGuide(t *testing.T, prefix string) (lines []string) {
	guide, err := os.ReadFile(exchangeGuide)
	require.NoError(t, err)
	for line := range strings.Lines(string(guide)) {
		if strings.HasPrefix(line, prefix) {
			lines = append(lines, line)
		}
	}
	return lines
}

// chain is a rig with four APIs that need a subscription, and their services.
type chain struct {
	*rig
	user, orders, gateway string
	phone                 proc.Client
}

func startChain(t *testing.T) *chain {
	c := &chain{rig: startRig(t)}
	for _, scope := range []string{"orders:write", "pay:charge", "ledger:book", "archive:store"} {
		name, _, _ := strings.Cut(scope, ":")
		c.call("POST", "/admin/v1/scopes", object{"name": scope}, nil)
		operations := []object{{"path": "/*", "scopes": []string{scope}}}
		c.call("POST", "/admin/v1/apis", object{"name": name, "audience": "https://" + name + ".example", "operations": operations}, nil)
	}

	var user struct{ ID string }
	c.call("PATCH", "/admin/v1/tenants/default", object{"grant_types": []string{"password", exchangeGrant}}, nil)
	c.call("POST", "/admin/v1/users", object{"username": "ann", "password": password}, &user)
	c.call("POST", "/admin/v1/clients", object{"grant_types": []string{"password"}, "scope": "orders:write", "skip_consent": true}, &c.phone)
	c.call("POST", "/admin/v1/subscriptions", object{"api": "orders", "client_id": c.phone.ID}, nil)
	c.user = user.ID

	ledger := c.startService("ledger", c.startArchive(), pip.install(t), "bin/uvicorn ledger:app --port $PORT")
	pay := c.startService("pay", ledger, npm.install(t), "node pay.mjs")
	c.orders = c.startService("orders", pay, filepath.Join(testjava.Install(t), "spring"), `java -cp 'classes:lib/*' example.Orders \
		--server.address=127.0.0.1 --server.port=$PORT --spring.security.oauth2.resourceserver.jwt.issuer-uri=$KEYRAFT_ISSUER \
		--spring.security.oauth2.resourceserver.jwt.audiences=$KEYRAFT_AUDIENCE --keyraft.credential-file=$KEYRAFT_CREDENTIAL_FILE`)
	return c
}

// startArchive returns the address of the last API. It asks a gateway, and answers with the token that it got.
func (c *chain) startArchive() string {
	file := filepath.Join(c.t.TempDir(), "credential")
	c.gateway = "127.0.0.1:" + freePort(c.t)
	c.cli("gateway", "register", "edge", "--credential-out", file)
	startProgram(c.t, proc.Spec{Bin: c.Bin, Args: []string{
		"gateway", "--nodes", c.Nodes[1].Base, "--credential-file", file, "--listen", c.gateway, "--name", "edge",
	}})

	archive := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if err := c.callArchive(token); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		io.WriteString(w, token)
	}))
	c.t.Cleanup(archive.Close)
	return archive.URL
}

func (c *chain) callArchive(token string) error {
	header := http.Header{"Authorization": {"Bearer " + token}, "X-Forwarded-Method": {"POST"}, "X-Forwarded-Uri": {"/receipts"}}
	if status, answered, _ := c.post("http://"+c.gateway+"/validate?api=archive", header, ""); status != http.StatusNoContent {
		return fmt.Errorf("status %d: %s", status, answered.Get("X-Keyraft-Reason"))
	}
	return nil
}

// startService gives a service a client with nothing but a secret, and returns its address.
func (c *chain) startService(name, next, dir, command string) string {
	var client proc.Client
	file, port := filepath.Join(c.t.TempDir(), "credential"), freePort(c.t)
	c.call("POST", "/admin/v1/clients", object{"client_id": name, "grant_types": []string{}}, &client)
	c.cli("gateway", "register", name, "--revocations-only", "--credential-out", file)

	s := settings{
		Issuer: c.Nodes[0].Ready.Issuer, Audience: "https://" + name + ".example", Nodes: c.links, Instance: name, Bound: time.Minute,
	}
	env := append(s.env(), "PORT="+port, "KEYRAFT_CREDENTIAL_FILE="+file, "CLIENT_SECRET="+client.Secret, "NEXT_SERVICE="+next,
		"JAVA_TOOL_OPTIONS="+testjava.QuickJVM)
	startProgram(c.t, proc.Spec{Bin: "bash", Args: []string{"-c", "exec " + command}, Dir: dir, Env: env})
	return "http://127.0.0.1:" + port
}

// signIn returns the phone's token, which is bound to key unless that is nil.
func (c *chain) signIn(key *testproof.Key) string {
	endpoint := c.Nodes[0].Ready.Issuer + "/oauth2/token"
	form := url.Values{
		"grant_type": {"password"}, "username": {"ann"}, "password": {password}, "scope": {"orders:write"},
		"client_id": {c.phone.ID}, "client_secret": {c.phone.Secret},
	}

	var answer struct {
		Token string `json:"access_token"`
	}
	proof := testproof.NewClaims("POST", endpoint, time.Now().Unix())
	testwait.Until(c.t, "a token, which may need a nonce", func() bool {
		header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
		if key != nil {
			header.Set("DPoP", key.SignProof(c.t, proof))
		}
		_, answered, body := c.post(endpoint, header, form.Encode())
		proof["nonce"] = answered.Get("DPoP-Nonce")
		return json.Unmarshal([]byte(body), &answer) == nil && answer.Token != ""
	})
	return answer.Token
}

// order calls the first service. The status is 0 if it does not answer.
func (c *chain) order(token string, key *testproof.Key) (status int, body string) {
	address, header := c.orders+"/orders", http.Header{"Authorization": {"Bearer " + token}}
	if key != nil {
		proof := testproof.NewClaims("POST", address, time.Now().Unix())
		proof["ath"] = testproof.Hash(token)
		header = http.Header{"Authorization": {"DPoP " + token}, "Dpop": {key.SignProof(c.t, proof)}}
	}
	status, _, body = c.post(address, header, "")
	return status, body
}

func (c *chain) post(address string, header http.Header, body string) (int, http.Header, string) {
	req, err := http.NewRequestWithContext(c.t.Context(), "POST", address, strings.NewReader(body))
	require.NoError(c.t, err)
	req.Header = header
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, nil, err.Error()
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body) // the status tells of a failure
	return resp.StatusCode, resp.Header, string(answer)
}
