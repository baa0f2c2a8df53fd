package interop

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestMCP runs the official MCP conformance suite, both official SDK clients, and docs/start/mcp-server.md.
func TestMCP(t *testing.T) {
	testsuite.Join(t, "mcp")
	requirePrograms(t, "node", "bash", "curl")
	requireNodeModules(t, "mcp")
	lender := start(t, "--dev-tls", "--api-addr", "localhost:0") // the suite serves client documents with its certificate
	t.Setenv("SSL_CERT_FILE", lender.cert())                     // the servers below fetch these documents
	bin := testsuite.Keyraft(t)
	runEachFile(t, "http", "mcp", listTestFiles(t, "mcp"), func(t *testing.T) []string {
		return append(lender.withTLSEnv(start(t).env()), "KEYRAFT_PROGRAM="+bin)
	})
}
