package integrations

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

const typeScriptMCPClient = `
import { Client, ClientCredentialsProvider, StreamableHTTPClientTransport } from '@modelcontextprotocol/client'
const [url, clientSecret] = process.argv.slice(2)
const authProvider = new ClientCredentialsProvider({ clientId: 'shop', clientSecret, expectedIssuer: process.env.KEYRAFT_ADDR })
const client = new Client({ name: 'shop', version: '1' })
await client.connect(new StreamableHTTPClientTransport(new URL(url), { authProvider }))
console.log((await client.callTool({ name: 'whoami' })).content[0].text)
await client.close()
`

func TestGuideExpress(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "express", 3000, 8080)
	g.setVersion("5.3.0, 2.6.0")
	g.requireProgram("npm")
	checks := g.startFollowingAPI()
	g.check("MCP client finds Keyraft and calls a tool", func(t *testing.T) {
		g.start("Start an MCP server", 3000)
		g.writeFile("client.mjs", typeScriptMCPClient)
		g.runScript("npm install @modelcontextprotocol/client@2.6.0")
		assert.Equal(t, "shop", g.runScript("node client.mjs http://"+g.addr(3000)+"/mcp $(cat shop.secret)"))
	})
	g.checkTokens(checks)
}

func TestGuideFastAPI(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "fastapi", 8080)
	g.setVersion("0.173.0")
	g.requireProgram("python3")
	g.checkTokens(g.startFollowingAPI())
}

// exportClone sets CLONE, from which the pages install Keyraft's libraries.
func (g *guide) exportClone() {
	clone, err := filepath.Abs("../..")
	require.NoError(g.t, err)
	g.setenv("CLONE", clone)
}

func (g *guide) startFollowingAPI() tokenChecks {
	g.exportClone()
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.run("Install the library")
	g.start("Start the API", 8080)
	return tokenChecks{
		clientID: "shop",
		issue: func() string {
			g.run("Call it")
			return g.getenv("TOKEN")
		},
		accepts: func(t *testing.T, token string) bool {
			got := send(t, "GET", "http://"+g.addr(8080)+"/orders", token)
			require.Contains(t, []int{http.StatusOK, http.StatusUnauthorized}, got.status, got.body)
			return got.status == http.StatusOK
		},
	}
}
