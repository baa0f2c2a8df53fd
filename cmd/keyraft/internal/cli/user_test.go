package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const userResponse = `{"id":"u1","username":"alice","enabled":true}`

// TestUserIsFoundByName checks that @NAME is looked up, and that an unknown name fails without changes.
func TestUserIsFoundByName(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t, map[string][]fakeResponse{
		"GET /admin/v1/users?username=a+b":     {{200, `{"items":[` + userResponse + `]}`, nil}},
		"GET /admin/v1/users?username=nobody":  {{200, `{"items":[]}`, nil}},
		"DELETE /admin/v1/users/u1/logins":     {{204, "", nil}},
		"DELETE /admin/v1/users/nobody/logins": {{204, "", nil}},
	})
	got := n.runCLI(t, cliCall{args: []string{"user", "end-logins", "@a b"}})
	assert.Zero(t, got.code, got.err)
	got = n.runCLI(t, cliCall{args: []string{"user", "end-logins", "@nobody"}})
	assert.Equal(t, 1, got.code, got.err)
	assert.Contains(t, got.err, `no user named "nobody"`)
	assert.Len(t, n.requests(), 3)
}

// TestUserPassword checks that a password comes only from a file or standard input, and appears in no error.
func TestUserPassword(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	good := filepath.Join(dir, "password")
	require.NoError(t, os.WriteFile(good, []byte("a long phrase\n"), 0o600))

	for _, tt := range []struct {
		name, stdin string
		args        []string
		code        int
		says        string
	}{
		{"from a file", "", []string{"set-password", "u1", "--password-file", good}, 0, ""},
		{"none, without a terminal", "", []string{"set-password", "u1"}, 2, "--password-file"},
		{"an empty one", "\n", []string{"set-password", "u1", "--password-file", "-"}, 2, "empty"},
		{"one that is no password", strings.Repeat("x", 5000), []string{"set-password", "u1", "--password-file", "-"},
			2, "too large for a password"},
		{"as an argument", "", []string{"create", "alice", "--set", "password=secret-of-alice"}, 2, "other users of this machine"},
		{"standard input for two things", "", []string{"create", "alice", "--file", "-", "--password-file", "-"}, 2, "both"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode(t, map[string][]fakeResponse{"POST /admin/v1/users/u1/password": {{200, userResponse, nil}}})
			got := n.runCLI(t, cliCall{args: append([]string{"user"}, tt.args...), stdin: tt.stdin})
			assert.Equal(t, tt.code, got.code, "exit code %d, want %d with %q:\n%s", got.code, tt.code, tt.says, got.err)
			assert.Contains(t, got.err, tt.says, "exit code %d, want %d with %q", got.code, tt.code, tt.says)
			assert.NotContains(t, got.err, "secret-of-alice", "exit code %d, want %d with %q", got.code, tt.code, tt.says)
			assert.Equal(t, tt.code == 0, strings.Contains(fmt.Sprint(n.requests()), "POST"), "something was sent")
		})
	}
}
