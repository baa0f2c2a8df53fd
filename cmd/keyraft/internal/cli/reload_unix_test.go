//go:build unix

package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestHangupReloadsInsteadOfKilling(t *testing.T) {
	credential := filepath.Join(t.TempDir(), "credential")
	require.NoError(t, os.WriteFile(credential, []byte("unused"), 0o600))
	for _, args := range []string{
		"server --dev --api-addr 127.0.0.1:0 --storage-ballast 0 --data-dir " + t.TempDir(),
		"gateway --listen 127.0.0.1:0 --nodes http://127.0.0.1:1 --credential-file " + credential,
	} {
		var out, log syncBuffer
		ctx, stop := context.WithCancel(t.Context())
		code := make(chan int, 1)
		go func() {
			code <- run(ctx, strings.Fields(args), console{Out: &out, Err: &log}, defaultDeps(nil, func(*server.Config) error { return nil }))
		}()
		testwait.Until(t, "it is ready", func() bool { return out.String() != "" })
		require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
		testwait.Until(t, "it reloads", func() bool { return strings.Contains(log.String(), "the settings were reloaded") })
		assert.Empty(t, code, "it has stopped")
		stop()
		assert.Zero(t, <-code, log.String())
	}
}
