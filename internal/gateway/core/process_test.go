package core_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestARestartAcceptsTokensOnlyUnderAFailOpenRecord(t *testing.T) {
	t.Parallel()
	for before, want := range map[string]core.Reason{
		"crashed":                "",
		"stopped in an outage":   "",
		"signed off":             core.NotSynced,
		"failed closed":          core.NotSynced,
		"was refused":            core.NotSynced,
		"still runs":             core.NotSynced,
		"lost its newest events": core.NotSynced,
		"was copied":             core.NotSynced,
	} {
		t.Run(before, func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				c := newFakeCluster(t, "c1")
				n := c.start()
				n.intercept(func(w http.ResponseWriter, r *http.Request) bool {
					if r.Method == http.MethodDelete {
						w.WriteHeader(http.StatusNoContent)
					}
					return r.Method == http.MethodDelete || r.URL.Path == "/gateway/v1/events"
				})
				cfg := c.config(n)
				cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
				if before != "failed closed" {
					cfg.FailMode = core.FailOpen
				}

				token := c.mint(nil)
				g, stop := startGateway(t, cfg)
				waitForSync(t, g, c)

				if before == "was refused" {
					c.mu.Lock()
					c.credential = "another"
					c.mu.Unlock()
					testwait.Until(t, "the gateway to close", func() bool { return rejectionReason(g, token) == core.Stale })
				}
				if before != "still runs" {
					stop()
				}

				switch before {
				case "signed off":
					require.NoError(t, g.Deregister(t.Context()))
				case "stopped in an outage":
					n.stop()
					assert.Error(t, g.Deregister(t.Context()), "the gateway has signed off without a node")
				case "lost its newest events":
					older, err := os.ReadFile(cfg.CacheFile)
					require.NoError(t, err)
					c.revoke("client", "orders")
					g, stop = startGateway(t, cfg)
					waitForSync(t, g, c)
					stop()
					require.NoError(t, os.WriteFile(cfg.CacheFile, older, 0o600))
				case "was copied":
					elsewhere := t.TempDir()
					require.NoError(t, os.CopyFS(elsewhere, os.DirFS(filepath.Dir(cfg.CacheFile))))
					cfg.CacheFile = filepath.Join(elsewhere, "cache")
				}

				cfg.FailMode = core.FailOpen
				successor, err := core.New(cfg)
				require.NoError(t, err)
				assertReason(t, successor, token, want)
			})
		})
	}
}

func TestARestartPrefersANodeToItsCacheFile(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		cfg := c.config(n)
		cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
		cfg.FailMode = core.FailOpen
		token := c.mint(nil)
		g, stop := startGateway(t, cfg)
		waitForSync(t, g, c)
		stop()
		c.revoke("client", "orders")
		n.freeze()
		time.AfterFunc(300*time.Millisecond, n.thaw)
		g, _ = startGateway(t, cfg)
		time.Sleep(time.Millisecond)
		assertReason(t, g, token, core.Revoked)
	})
}
