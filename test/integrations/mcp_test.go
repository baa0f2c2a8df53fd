package integrations

import (
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// mcpTokenSeconds is the lifetime of access tokens in the guides for MCP.
const mcpTokenSeconds = 15

func TestGuideMCPPython(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "mcp-python", 3000, 8080)
	g.setVersion("2.4.1")
	g.installPythonMCP()
	server, _ := g.startMCPServer()
	g.checkMCPPerson()
	g.checkMCPProgram()
	g.check("HTTP+SSE with step-up", func(t *testing.T) {
		server.Kill()
		g.startScript("exec python3 server.py sse", 3000)
		g.runScript("keyraft tenant set default access_token_lifetime=3600") // the session ends with its first token
		client := g.startMCPClient("Use the older transport")
		assert.Equal(t, "tea", client.call("list_orders"))
		assert.Equal(t, "deleted", client.call("delete_orders"))
		assert.Equal(t, 2, client.logins)
	})
}

func TestGuideMCPGo(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "mcp-go", 3000, 3142, 8080)
	g.setVersion("1.9.1")
	g.run("Build the programs")
	g.startMCPServer()
	g.checkMCPPerson()
	g.checkMCPProgram()
}

func TestGuideFastMCP(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "fastmcp", 3000, 8080)
	g.setVersion("4.2.13")
	g.installPythonMCP()
	g.setenv("FASTMCP_CHECK_FOR_UPDATES", "off")
	_, gateway := g.startMCPServer()
	g.checkMCPPerson()
	g.check("registered client with a secret", func(*testing.T) {
		g.startMCPClient("Use a registered client").expectRenewal("refresh_token")
	})
	gateway.Terminate(patience)
	g.check("server follows revocations", func(t *testing.T) {
		g.exportClone()
		g.runScript(`python3 -m pip install -q --no-deps --target . "$CLONE/sdk/python"`)
		g.start("Follow revocations in the server", 8080)
		client := g.startMCPClient("Sign in as a person")
		require.Equal(t, "tea", client.call("list_orders"))
		client.expectLoginAfterRevocation()
	})
	g.check("server introspects", func(t *testing.T) {
		g.start("Check tokens in the server", 8080)
		address := "http://" + g.addr(8080) + "/mcp"
		g.runScript("keyraft api update $(keyraft api list -o json | jq -r '.items[0].name') --sandbox --yes")
		for keyType, isRefused := range map[string]bool{"PRODUCTION": false, "SANDBOX": true} {
			token := g.issueByKey(keyType, "--scope orders:read --resource "+address)
			assert.Equal(t, isRefused, send(t, "POST", address, token).status == http.StatusUnauthorized, keyType)
		}

		client := g.startMCPClient("Sign in as a person")
		client.expectRenewal("refresh_token")
		client.expectLoginAfterRevocation()
	})
}

func (g *guide) installPythonMCP() {
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --no-compile --target . mcp==2.4.1 fastmcp==4.2.13"))
	g.setenv("PYTHONUNBUFFERED", "1")
	g.setenv("BROWSER", "echo") // so that mcpClient sees the address
}

func (g *guide) startMCPServer() (server, gateway *proc.Process) {
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.createDeviceUser("--role manager")
	g.runScript(fmt.Sprint("keyraft tenant set default access_token_lifetime=", mcpTokenSeconds))
	return g.start("Start the server", 3000), g.startHealthy("Start the gateway", 9768, "/readyz")
}

func (g *guide) checkMCPPerson() {
	client := g.startMCPClient("Sign in as a person")
	defer client.process.Kill()
	g.check("client registers and refreshes", func(*testing.T) { client.expectRenewal("refresh_token") })
	g.check("step-up", func(t *testing.T) {
		assert.Equal(t, "deleted", client.call("delete_orders"))
		assert.Equal(t, 2, client.logins)
	})
	g.check("new login after a revocation", func(*testing.T) { client.expectLoginAfterRevocation() })
}

func (g *guide) checkMCPProgram() {
	g.check("client credentials renewed", func(*testing.T) {
		g.startMCPClient("Sign in as a program").expectRenewal("client_credentials")
	})
}

// mcpClient is a program of a page that calls the tool named in each line of its input. It prints the answers,
// and the addresses at which the user must sign in.
type mcpClient struct {
	*terminal
	logins int
}

func (g *guide) startMCPClient(heading string) *mcpClient {
	return &mcpClient{terminal: g.startTerminal(g.commands(heading))}
}

// call returns the answer of a tool, and signs in as often as the program asks for it.
func (c *mcpClient) call(tool string) string {
	c.enter(tool)
	for {
		line := c.readLine()
		if answer, found := strings.CutPrefix(line, "Orders: "); found {
			return answer
		}
		if strings.HasPrefix(line, "http://") {
			c.signIn(line)
		}
	}
}

func (c *mcpClient) signIn(address string) {
	t, node := c.g.t, c.g.node
	c.logins++
	require.Less(t, c.logins, 10, "the client asks again and again")
	if !strings.HasPrefix(address, node.Issuer) { // the Python SDK starts at a redirect of its own
		request, err := http.NewRequestWithContext(t.Context(), "GET", address, nil)
		require.NoError(t, err)
		response, err := http.DefaultTransport.RoundTrip(request)
		require.NoError(t, err)
		response.Body.Close()
		address = response.Header.Get("Location")
	}
	browser := testbrowser.New(c.g.newNodeClient(), node.Issuer, func() string { return node.URL })
	page := browser.Open(t, strings.TrimPrefix(address, node.Issuer))
	page = browser.SubmitForm(t, page, "username", "alice", "password", devicePassword)
	if page.ExternalURL == nil {
		page = browser.SubmitForm(t, page, "decision", "allow")
	}
	callback := page.Redirect(t)
	testwait.Within(t, patience, "the client listens for the code", func() bool {
		conn, err := net.Dial("tcp", page.ExternalURL.Host)
		return err == nil && conn.Close() == nil
	})
	send(t, "GET", callback, "")
}

// expectRenewal lets a token expire between two calls, and checks that the client gets another without the user.
func (c *mcpClient) expectRenewal(grant string) {
	t := c.g.t
	counter := regexp.MustCompile(`keyraft_token_requests_total\{grant="` + grant + `",result="ok"\} \d+`)
	readCounter := func() string {
		return counter.FindString(send(t, "GET", c.g.node.URL+"/metrics", c.g.node.AdminToken).body)
	}
	require.Equal(t, "tea", c.call("list_orders"))
	logins, issued := c.logins, readCounter()
	time.Sleep((mcpTokenSeconds + 1) * time.Second)
	assert.Equal(t, "tea", c.call("list_orders"))
	assert.NotEqual(t, issued, readCounter(), "tokens by the grant %s", grant)
	assert.Equal(t, logins, c.logins)
}

func (c *mcpClient) expectLoginAfterRevocation() {
	logins := c.logins
	c.g.runScript("keyraft token revoke --subject alice --wait gateways --yes")
	assert.Equal(c.g.t, "tea", c.call("list_orders"))
	assert.Greater(c.g.t, c.logins, logins)
}
