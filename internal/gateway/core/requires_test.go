package core_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// putAPI publishes an enabled API with the operations /orders and, for everybody, /health. members adds to its JSON.
func (c *fakeCluster) putAPI(name, members string) {
	const form = `{"tenant":"default","name":%q,"enabled":true,"key_managers":"all",%s,
		"operations":[{"method":"*","path":"/orders"},{"method":"*","path":"/health","public":true}]}`
	c.append(wire.Event{Tenant: "default", Kind: wire.KindAPI, Target: name, Data: fmt.Appendf(nil, form, name, members)})
}

func reasonAtAPI(t *testing.T, g *core.Gateway, api, path, token string) core.Reason {
	_, err := g.Validate(t.Context(), core.Request{Token: token, API: api, Method: "GET", URL: path})
	return reasonOrNone(err)
}

const unknownFeature = `"requires":["scope_sets","quota"],"quota":{"per_day":5}`

func TestAnAPIThatRequiresAnUnknownFeatureIsClosed(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		c.putAPI("plain", `"requires":["scope_sets"],"colour":"blue"`)
		c.putAPI("metered", `"requires":[]`)
		var said lockedBuffer
		cfg := c.config(c.start())
		cfg.Logger = slog.New(slog.NewTextHandler(&said, nil))
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		token := c.mint(nil)
		require.Empty(t, reasonAtAPI(t, g, "metered", "/orders", token), "before it requires the feature")

		c.putAPI("metered", unknownFeature)
		waitForSync(t, g, c)
		assert.Equal(t, core.APIUnsupported, reasonAtAPI(t, g, "metered", "/orders", token), "a cached token")
		assert.Equal(t, core.APIUnsupported, reasonAtAPI(t, g, "metered", "/orders", c.mint(nil)), "a new token")
		assert.Equal(t, core.NoToken, reasonAtAPI(t, g, "metered", "/health", ""), "a public operation")
		assert.Contains(t, said.String(), `upgrade the gateway" tenant=default name=metered features=[quota]`)
		assert.Empty(t, reasonAtAPI(t, g, "plain", "/orders", token), "another API, with a member that is not required")
		assert.Empty(t, reasonAtAPI(t, g, "plain", "/health", ""), "another API's public operation")

		c.putAPI("metered", `"requires":[]`)
		waitForSync(t, g, c)
		assert.Empty(t, reasonAtAPI(t, g, "metered", "/orders", token), "after it has dropped the feature")
	})
}

func TestTheCacheFileKeepsAnAPIWithAnUnknownFeatureWhole(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		c.putAPI("plain", `"requires":[]`)
		c.putAPI("metered", unknownFeature)
		c.putAPI("freed", `"requires":["tolls"]`)
		cfg := c.config(c.start())
		cfg.FailMode = core.FailOpen
		cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
		g, stop := startGateway(t, cfg)
		waitForSync(t, g, c)
		c.putAPI("late", unknownFeature)
		c.putAPI("freed", `"requires":[]`)
		waitForSync(t, g, c)
		stop()

		for _, source := range []string{"the tail", "the rewritten file"} {
			g, err := core.New(cfg) // it asks no node before it runs
			require.NoError(t, err)
			for api, want := range map[string]core.Reason{
				"plain": "", "freed": "", "metered": core.APIUnsupported, "late": core.APIUnsupported,
			} {
				assert.Equal(t, want, reasonAtAPI(t, g, api, "/orders", c.mint(nil)), "%s from %s", api, source)
			}
			stop := runGateway(t, g)
			c.revoke("client", "other")
			waitForSync(t, g, c)
			stop()
		}
		file, err := os.ReadFile(cfg.CacheFile)
		require.NoError(t, err)
		assert.Equal(t, 2, bytes.Count(file, []byte(unknownFeature)), "a gateway that knows the feature needs its members")
		assert.NotContains(t, string(file), "tolls", "the file was not written anew")
	})
}
