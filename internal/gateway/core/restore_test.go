package core_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/verify"
)

// TestARestoreEndsEarlierTokensAtAGateway delivers a restore's revocation to a running gateway, by snapshot, and from the cache file.
func TestARestoreEndsEarlierTokensAtAGateway(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	n := c.start()
	cfg := c.config(n)
	cfg.FailMode = core.FailOpen
	cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
	earlier := c.mint(nil)
	g, stop := startGateway(t, cfg)
	waitForSync(t, g, c)
	assertReason(t, g, earlier, "")
	c.restore()
	c.append(wire.Event{Tenant: "default", Kind: verify.KindKeyManager, Target: "resident", ExpiresAt: time.Now().Unix() + 3600})
	later := c.mint(nil)
	check := func(g *core.Gateway) {
		t.Helper()
		assertReason(t, g, earlier, core.Revoked)
		assertReason(t, g, later, "")
	}
	waitForSync(t, g, c)
	check(g)
	cold, stopCold := startGateway(t, c.config(n))
	waitForSync(t, cold, c)
	check(cold)
	stopCold()
	stop()

	g, err := core.New(cfg) // before any contact
	require.NoError(t, err)
	check(g)
}

// TestRevokedKeyRejectsItsTokens checks that revoking a signing key rejects all its tokens, cached or new, whatever head
// they claim and even while the key is published. Tokens of the next key stay valid.
func TestRevokedKeyRejectsItsTokens(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	g, _ := startGateway(t, c.config(c.start()))
	waitForSync(t, g, c)

	forged := map[string]any{"ev": "9.9223372036854775807", "iat": time.Now().Unix() + 30}
	cached, forgedCached, forgedNew := c.mint(nil), c.mint(forged), c.mint(forged)
	noKid := *c.keys[0]
	noKid.id = ""
	nameless := func() string {
		return sign(t, &noKid, "at+jwt", map[string]any{
			"iss": issuer, "sub": "eve", "aud": "api", "exp": time.Now().Unix() + 60, "ev": "9.9223372036854775807",
		})
	}

	for _, token := range []string{cached, forgedCached} {
		assertReason(t, g, token, "")
	}
	assertReason(t, g, nameless(), core.UnknownKey) // nodes neither issue nor accept tokens without kid

	c.revoke(verify.KindKey, "k1")
	waitForSync(t, g, c)
	for _, token := range []string{cached, forgedCached, forgedNew, c.mint(nil)} {
		assertReason(t, g, token, core.Revoked)
	}
	assertReason(t, g, nameless(), core.UnknownKey)

	c.mu.Lock()
	c.addKey("k2")
	c.keys = c.keys[1:]
	c.published = 1
	c.mu.Unlock()
	c.append(wire.Event{Tenant: "default", Kind: wire.KindKeys, Target: "default"}) // as a node writes it: no issuer, no keys
	waitForSync(t, g, c)

	for _, token := range []string{cached, forgedCached} {
		if got := rejectionReason(g, token); got != core.Revoked && got != core.UnknownKey {
			t.Errorf("after the key has left: %q", got)
		}
	}
	assertReason(t, g, forgedNew, core.Revoked)
	assertReason(t, g, c.mint(nil), "")
}

// TestRevokedKeyManagerRejectsItsTokens checks that a key manager revocation matches by head and key manager
// name, not by issuer.
func TestRevokedKeyManagerRejectsItsTokens(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	g, _ := startGateway(t, c.config(c.start()))
	waitForSync(t, g, c)
	cached, cold := c.mint(nil), c.mint(nil)
	assertReason(t, g, cached, "")
	c.revoke(verify.KindKeyManager, issuer)
	c.revoke(verify.KindKeyManager, "okta")
	waitForSync(t, g, c)
	assertReason(t, g, cached, "")
	c.append(wire.Event{Tenant: "default", Kind: verify.KindKeyManager, Target: "resident", ExpiresAt: time.Now().Unix() + 3600})
	waitForSync(t, g, c)
	assertReason(t, g, cached, core.Revoked)
	assertReason(t, g, cold, core.Revoked)
	assertReason(t, g, c.mint(nil), "")
}

// TestFormerIssuerStaysValidAndRevocable checks that tokens with a former issuer URL are valid until they expire, and can be
// revoked.
func TestFormerIssuerStaysValidAndRevocable(t *testing.T) {
	t.Parallel()
	const before = "https://old.example"
	c := newFakeCluster(t, "c1")
	c.former = []string{before, issuer, before}
	cfg := c.config(c.start())
	cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
	g, stop := startGateway(t, cfg)
	waitForSync(t, g, c)

	token := c.mint(map[string]any{"iss": before})
	assertReason(t, g, token, "")
	assertReason(t, g, c.mint(map[string]any{"iss": "https://older.example"}), core.UnknownIssuer)
	assert.Equal(t, 1, g.Status().Counts.Keys)

	stop()
	g, _ = startGateway(t, cfg)
	waitForSync(t, g, c)
	assertReason(t, g, token, "")

	c.mu.Lock()
	c.addKey("k2")
	c.published = 2
	e := wire.Event{
		Tenant: "default", Issuer: issuer, Kind: wire.KindKeys, Target: "default", Data: fmt.Appendf(nil,
			`{"tenant":"default","issuer":%q,"former_issuers":[%q],"jwks":%s}`, issuer, before, c.jwks()),
	}
	c.mu.Unlock()
	c.append(e)
	waitForSync(t, g, c)
	assertReason(t, g, c.mint(map[string]any{"iss": before}), "")
	assert.Zero(t, g.Status().Counts.KeyRefreshes, "the new key was not known under the former name")

	c.append(wire.Event{Tenant: "default", Kind: verify.KindClient, Target: "orders", ExpiresAt: time.Now().Unix() + 3600})
	waitForSync(t, g, c)
	assertReason(t, g, token, core.Revoked)

	c.mu.Lock()
	c.former = nil
	c.mu.Unlock()
	c.append(wire.Event{Tenant: "default", Kind: wire.KindKeys, Target: "default"})
	waitForSync(t, g, c)
	assertReason(t, g, c.mint(map[string]any{"iss": before}), core.UnknownIssuer)
}
