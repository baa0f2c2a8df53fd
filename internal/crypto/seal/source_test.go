package seal

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func keyFile(t *testing.T, text string, mode os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "seal.key")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	// overrides the umask
	require.NoError(t, os.Chmod(path, mode))
	return path
}

func TestLoadReadsKeyFromFile(t *testing.T) {
	t.Parallel()
	key := GenerateKey()
	tests := []struct {
		name, text string
		mode       os.FileMode
		says       string // expected error text; "" for success
		warns      bool
	}{
		{name: "private file", text: key.Encode(), mode: 0o600},
		{name: "read-only file", text: key.Encode(), mode: 0o400},
		{name: "world-readable file loads with a warning", text: key.Encode(), mode: 0o644, warns: true},
		{name: "group-readable file loads with a warning", text: key.Encode(), mode: 0o640, warns: true},
		{name: "group-writable file is refused", text: key.Encode(), mode: 0o620, says: "chmod 600"},
		{name: "world-writable file is refused", text: key.Encode(), mode: 0o602, says: "chmod 600"},
		{name: "rubbish is named by line", text: "hunter2", mode: 0o600, says: "line 1"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			warned := ""
			r, err := Source{File: keyFile(t, tt.text, tt.mode), Warn: func(s string) { warned += s }}.Load(t.Context())
			if tt.says != "" {
				require.ErrorContains(t, err, tt.says)
				assert.NotContains(t, err.Error(), "hunter2")
				return
			}

			require.NoError(t, err)
			require.Equal(t, key.id().String(), r.KeyID())
			assert.Equal(t, tt.warns, warned != "")
			assert.NotContains(t, warned, key.Encode())
		})
	}
}

func TestLoadRefusesOtherSources(t *testing.T) {
	t.Parallel()
	path := keyFile(t, GenerateKey().Encode(), 0o600)
	for name, s := range map[string]Source{
		"no source":             {},
		"two sources":           {File: path, Env: "HOME"},
		"a missing file":        {File: path + ".missing"},
		"a folder":              {File: filepath.Dir(path)},
		"an unset variable":     {Env: "KEYRAFT_TEST_SURELY_UNSET"},
		"a missing command":     {Exec: []string{path + ".missing"}},
		"a failing command":     {Exec: []string{"/bin/sh", "-c", "exit 3"}},
		"a command that floods": {Exec: []string{"/bin/sh", "-c", "while :; do echo 0123456789012345678901234567890123456789; done"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, err := s.Load(t.Context())
			assert.Error(t, err, "loaded %v", r)
		})
	}
}

func TestLoadReadsKeyFromEnvironment(t *testing.T) {
	key := GenerateKey()
	t.Setenv("KEYRAFT_TEST_SEAL", key.Encode())
	r, err := Source{Env: "KEYRAFT_TEST_SEAL"}.Load(t.Context())
	require.NoError(t, err)
	assert.Equal(t, key.id().String(), r.KeyID())
}

func TestLoadReadsKeyFromCommand(t *testing.T) {
	t.Parallel()
	key := GenerateKey()
	path := keyFile(t, key.Encode(), 0o600)
	r, err := Source{Exec: []string{"/bin/sh", "-c", `cat "$0"; echo NOISE >&2`, path}}.Load(t.Context())
	require.NoError(t, err)
	require.Equal(t, key.id().String(), r.KeyID())
	_, err = Source{Exec: []string{"/bin/sh", "-c", `cat "$0" >&2; exit 1`, path}}.Load(t.Context())
	require.Error(t, err)
	assert.NotContains(t, err.Error(), key.Encode())
}

// TestLoadExecIsBounded checks that the context ends the wait for a hanging hook, even if it has child
// processes.
func TestLoadExecIsBounded(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	// The child of the shell ends only when nobody reads its output any more.
	hook := Source{Exec: []string{"/bin/sh", "-c", "(while echo; do sleep 1; done) & wait"}}
	ended := make(chan error, 1)
	go func() {
		_, err := hook.Load(ctx)
		ended <- err
	}()
	err := testwait.Receive(t, "Load to give up", ended)
	assert.ErrorIs(t, err, context.DeadlineExceeded)
}
