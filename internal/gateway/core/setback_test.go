package core_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestClockSetBackRevivesNothing sets the clock a day ahead, so the sweep drops all revocations, and then
// corrects it. Revoked tokens must be rejected before and after the reload. Other tokens must be accepted
// after it.
func TestClockSetBackRevivesNothing(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	k := newClock()
	cfg := c.config(c.start())
	cfg.Clock = k.clock()
	cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
	cfg.UseShortTimeouts()
	g, stop := startGateway(t, cfg)
	waitForSync(t, g, c)
	bad, good := c.mint(map[string]any{"client_id": "bad"}), c.mint(nil)
	c.revoke("client", "bad")
	waitForSync(t, g, c)
	assertReason(t, g, bad, core.Revoked)

	k.wall.Add(int64(24 * time.Hour))
	g.Sweep()
	n := g.Status().Counts.Revocations
	require.Zero(t, n, "%d revocations are left; the sweep was meant to drop them", n)
	k.wall.Add(-int64(24 * time.Hour))
	never := func() bool {
		for _, token := range []string{bad, c.mint(map[string]any{"client_id": "bad", "ev": "1.0"})} {
			require.NotEmpty(t, rejectionReason(g, token), "a revoked token passes after the clock was set back")
		}
		return rejectionReason(g, good) == ""
	}
	testwait.Until(t, "the other tokens to pass again", never)
	assertReason(t, g, bad, core.Revoked)

	k.wall.Add(int64(24 * time.Hour))
	g.Sweep()
	stop()
	k.wall.Add(-int64(24 * time.Hour))
	g, _ = startGateway(t, cfg)
	testwait.Until(t, "the other tokens to pass after a restart", never)
}

// TestSlowClockRevivesNoTokenAfterSnapshot starts a gateway with a clock ten minutes behind, after the cluster has dropped
// a revocation two minutes past the token's expiry. The token looks unexpired to the gateway but must be
// rejected.
func TestSlowClockRevivesNoTokenAfterSnapshot(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	k := newClock()
	k.wall.Add(-int64(10 * time.Minute))
	cfg := c.config(c.start())
	cfg.Clock = k.clock()
	now := time.Now().Unix()
	ended := c.mint(map[string]any{"iat": now - 900, "exp": now - 180})
	live := c.mint(map[string]any{"iat": now - 900})
	c.revoke("client", "gone")
	c.dropEvents()
	g, _ := startGateway(t, cfg)
	waitForSync(t, g, c)
	assertReason(t, g, ended, core.Expired)
	assertReason(t, g, live, "")
}

// TestRevocationInJSONReachesFormerIssuers checks that a revocation in a JSON delta applies to tokens with
// the current or a former issuer URL, whichever URL the event has.
func TestRevocationInJSONReachesFormerIssuers(t *testing.T) {
	t.Parallel()
	const before, first = "https://before.example", "https://first.example"
	c := newFakeCluster(t, "c1")
	c.former = []string{before, first}
	n := c.start()
	n.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/revocations") {
			r.Header.Set("Accept", wire.TypeJSON) // a proxy that takes the header away
		}
		return false
	})
	g, _ := startGateway(t, c.config(n))
	waitForSync(t, g, c)

	var tokens []string
	for _, iss := range []string{issuer, before, first} {
		for _, jti := range []string{"j1", "j2"} {
			tokens = append(tokens, c.mint(map[string]any{"iss": iss, "jti": jti}))
		}
	}
	for _, token := range tokens {
		assertReason(t, g, token, "")
	}

	ends := time.Now().Unix() + 3600
	c.append(wire.Event{Tenant: "default", Issuer: issuer, Kind: "token", Target: "j1", ExpiresAt: ends})
	c.append(wire.Event{Tenant: "default", Issuer: before, Kind: "keymanager", Target: "resident", ExpiresAt: ends})
	waitForSync(t, g, c)
	for _, token := range tokens {
		assertReason(t, g, token, core.Revoked)
	}
}
