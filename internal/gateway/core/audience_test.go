package core_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// TestGatewayFollowsTenantsDefaultAudience checks that a gateway without an audience follows changes of the tenant's
// default audience, also for cached tokens.
func TestGatewayFollowsTenantsDefaultAudience(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	cfg := c.config(c.start())
	cfg.Audience = nil
	cfg.FailMode = core.FailOpen
	cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
	g, stop := startGateway(t, cfg)
	waitForSync(t, g, c)
	setDefault := func(audience string) {
		c.append(wire.Event{Tenant: "default", Kind: wire.KindKeys, Target: "default",
			Data: fmt.Appendf(nil, `{"tenant":"default","issuer":%q,"default_audience":%q,"jwks":%s}`, issuer, audience, c.jwks())})
		waitForSync(t, g, c)
	}
	forTenant := c.mint(map[string]any{"aud": "https://apis.example"})
	forIssuer := c.mint(map[string]any{"aud": issuer})
	assertReason(t, g, forTenant, core.WrongAudience)
	setDefault("https://apis.example/")
	assertReason(t, g, forTenant, "")
	assertReason(t, g, forIssuer, "")
	setDefault("")
	assertReason(t, g, forTenant, core.WrongAudience)

	setDefault("https://apis.example")
	stop()
	restarted, err := core.New(cfg) // knows only the cache file
	require.NoError(t, err)
	assertReason(t, restarted, forTenant, "")
}
