package upgrade

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// nextLevelEdits turns this build into a made-up next release. The command that deletes an ownership record counts
// as the first new one in it, and an old command has a new rule: it marks the description of the role "marked".
var nextLevelEdits = []struct{ file, old, next string }{
	{"fsm/command/level.go", fmt.Sprint("const Level = ", command.Level), fmt.Sprint("const Level = ", command.Level+1)},
	{"fsm/command/level.go", "}}\n\n// The texts", "}, {kind: 255, field: 1 << 20}}\n\n// The texts"},
	{"fsm/command/level.go", "ofKind(k Kind) uint64 {\n", "ofKind(k Kind) uint64 {\nif k == KindDeleteOwnership { k = 255 }\n"},
	{"fsm/role.go", "\ts.PutRole(next)\n", `
		if s.Counters().Level >= command.Level && next.GetName() == "marked" {
			next.Description = "by the next level"
		}
		s.PutRole(next)
	`},
}

// buildNextLevel returns the program with nextLevelEdits.
func buildNextLevel(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	replaced := map[string]string{}
	for i, edit := range nextLevelEdits {
		path, err := filepath.Abs(filepath.Join(repository, edit.file))
		require.NoError(t, err)
		text, err := os.ReadFile(cmp.Or(replaced[path], path))
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(text), edit.old), "%q in %s", edit.old, edit.file)
		replaced[path] = filepath.Join(dir, fmt.Sprint(i, ".go"))
		require.NoError(t, os.WriteFile(replaced[path], []byte(strings.Replace(string(text), edit.old, edit.next, 1)), 0o600))
	}
	text, err := json.Marshal(object{"Replace": replaced})
	require.NoError(t, err)
	overlay, bin := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "keyraft")
	require.NoError(t, os.WriteFile(overlay, text, 0o600))
	cmd := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlay, "-o", bin, "./cmd/keyraft")
	cmd.Dir = repository
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return bin
}

func TestUpgradeToTheNextLevel(t *testing.T) {
	testsuite.Join(t, "upgrade")
	u := &rollingUpgrade{machine: newMachine(t), oldBin: testsuite.Keyraft(t), newBin: buildNextLevel(t), newLevel: command.Level + 1}
	ownership := "/admin/v1/ownerships/~" + base64.RawURLEncoding.EncodeToString([]byte("Role/marked"))
	const role = "/admin/v1/roles/marked"
	u.whileMixed = func(s *site) {
		s.create("/admin/v1/ownerships", object{"name": "Role/marked", "owner": "folder"})
		refusal := s.Await(409, "DELETE", ownership, nil)
		assert.Contains(t, refusal.Body, "upgrade every node first")
		s.create("/admin/v1/roles", object{"name": "marked", "description": "as written"})
		assert.Equal(t, "as written", s.Await(200, "GET", role, nil).Field("description"))
	}
	u.afterwards = func(s *site) {
		s.Await(204, "DELETE", ownership, nil)
		s.Await(200, "PUT", role, object{"name": "marked", "description": "written again"})
		assert.Equal(t, "by the next level", s.Await(200, "GET", role, nil).Field("description"))
	}
	u.run(t)
}
