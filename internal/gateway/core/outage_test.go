package core_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestARestartGoesOnWithinTheOutageBound(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]core.Reason{
		"none":                "",
		"the bound has ended": core.NotSynced,
		"the clock went back": core.NotSynced,
		"it fails open now":   core.NotSynced,
		"the file was copied": core.NotSynced,
	} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				c := newFakeCluster(t, "c1")
				c.outageBound = 120
				n := c.start()
				cfg := c.config(n)
				cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
				token := c.mint(nil)
				g, stop := startGateway(t, cfg)
				waitForSync(t, g, c)

				n.stop()
				time.Sleep(time.Minute)
				assertReason(t, g, token, "")
				assert.Equal(t, 1, g.Status().OutageTenants)
				stop()

				switch change {
				case "the bound has ended":
					time.Sleep(61 * time.Second)
				case "the clock went back":
					cfg.Clock.Now = func() time.Time { return time.Now().Add(-20 * time.Second) }
				case "it fails open now":
					cfg.FailMode = core.FailOpen
				case "the file was copied":
					elsewhere := t.TempDir()
					require.NoError(t, os.CopyFS(elsewhere, os.DirFS(filepath.Dir(cfg.CacheFile))))
					cfg.CacheFile = filepath.Join(elsewhere, "cache")
				}

				successor, err := core.New(cfg)
				require.NoError(t, err)
				assertReason(t, successor, token, want)
			})
		})
	}
}
