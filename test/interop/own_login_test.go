package interop

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestOwnLoginGuide follows docs/guides/users/own-login.md. Each file starts its own three nodes, gateway and nginx.
func TestOwnLoginGuide(t *testing.T) {
	testsuite.Join(t, "own-login")
	requirePrograms(t, "node", "bash", "curl", "jq", "openssl", "nginx", chromium())
	requireNodeModules(t, "own-login")
	env := []string{"KEYRAFT_PROGRAM=" + testsuite.Keyraft(t)}

	for _, file := range []string{"example.test.ts", "logins.test.ts", "move.test.ts"} {
		t.Run(file, func(t *testing.T) { runNode(t, "own-login", env, file) })
	}
}
