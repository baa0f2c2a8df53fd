package gateway

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/sdk/gateway/wire"
	"github.com/keyraft/keyraft/sdk/match"
	"github.com/keyraft/keyraft/sdk/verify"
)

// testManagers holds the issuers for the property test: two tenants, one with a third-party key manager.
var testManagers = []match.Manager{
	{Tenant: "t1", Name: match.Resident, Issuers: []string{"https://a"}, Own: true},
	{Tenant: "t1", Name: "okta", Issuers: []string{"https://okta"}},
	{Tenant: "t2", Name: match.Resident, Issuers: []string{"https://a/t/t2"}, Own: true},
}

func newTestKeys(t testing.TB) (map[string]*ecdsa.PrivateKey, *wire.Keys) {
	t.Helper()
	keys, public := map[string]*ecdsa.PrivateKey{}, []verify.Key{}
	for _, id := range []string{"a", "b"} {
		k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		keys[id] = k
		public = append(public, verify.Key{ID: id, Alg: verify.ES256, Public: &k.PublicKey})
	}
	doc := &wire.Keys{Cluster: "c1", Epoch: 1, Head: 1}
	for _, m := range testManagers {
		doc.Issuers = append(doc.Issuers, wire.Issuer{
			Tenant: m.Tenant, KeyManager: m.Name, Issuer: m.Issuers[0], JWKS: verify.AppendJWKS(nil, public),
		})
	}
	return keys, doc
}

func signClaims(t testing.TB, k *ecdsa.PrivateKey, kid string, claims map[string]any) string {
	t.Helper()
	e := base64.RawURLEncoding
	payload, err := json.Marshal(claims)
	require.NoError(t, err)
	text := e.EncodeToString(fmt.Appendf(nil, `{"alg":"ES256","typ":"at+jwt","kid":%q}`, kid)) + "." + e.EncodeToString(payload)
	sum := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, k, sum[:])
	require.NoError(t, err)
	return text + "." + e.EncodeToString(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// tokenWithClaims is a token and its parsed claims.
type tokenWithClaims struct {
	text   string
	tenant string
	verify.Claims
}

func drawToken(t *rapid.T, tb testing.TB, keys map[string]*ecdsa.PrivateKey) tokenWithClaims {
	id := rapid.SampledFrom([]string{"a", "b", "resident"})
	m := rapid.SampledFrom(testManagers).Draw(t, "issuer")
	kid := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "kid")
	claims := map[string]any{
		"iss": m.Issuers[0], "exp": time.Now().Unix() + 3600, "jti": id.Draw(t, "jti"), "gid": id.Draw(t, "gid"), "root": id.Draw(t, "root"),
		"client_id": id.Draw(t, "client"), "sub": id.Draw(t, "sub"), "app": id.Draw(t, "app"),
		"ev": fmt.Sprintf("1.%d", rapid.IntRange(0, 40).Draw(t, "head")),
	}
	if iat := rapid.IntRange(0, 5).Draw(t, "iat"); iat > 0 {
		claims["iat"] = iat
	}
	text := signClaims(tb, keys[kid], kid, claims)
	token, err := verify.Parse(text)
	require.NoError(t, err)
	require.NoError(t, token.Check(verify.Expect{Issuer: m.Issuers[0], Own: m.Own, Now: time.Now().Unix()}))
	c := tokenWithClaims{text, m.Tenant, token.Claims}
	c.KeyManager = m.Name
	return c
}

func drawEvent(t *rapid.T, seq uint64) wire.Event {
	kinds := []string{
		verify.KindToken, verify.KindGrant, verify.KindRoot, verify.KindClient, verify.KindSubject, verify.KindApplication,
		verify.KindKeyManager, verify.KindKeyManager, verify.KindKey, verify.KindAPIKey, "unheard-of",
	}
	e := wire.Event{
		Seq: seq, Tenant: rapid.SampledFrom([]string{"t1", "t2"}).Draw(t, "tenant"),
		Issuer:       rapid.SampledFrom([]string{"", "", "https://a", "https://okta", "https://a/t/t2"}).Draw(t, "of issuer"),
		Kind:         rapid.SampledFrom(kinds).Draw(t, "kind"),
		Target:       rapid.SampledFrom([]string{"a", "b", "resident", "okta"}).Draw(t, "target"),
		IssuedBefore: max(rapid.Int64Range(-5, 5).Draw(t, "issued before"), 0),
		IssuedAfter:  max(rapid.Int64Range(-5, 5).Draw(t, "issued after"), 0),
	}
	if e.IssuedAfter != 0 {
		e.DecidedAfter = rapid.Uint64Range(0, 40).Draw(t, "decided after")
	}
	return e
}

// TestDecisionAgreesWithCoversToken checks that a token, cached or new, is rejected exactly when one of its tenant's
// revocations covers it according to package verify. Events arrive by delta, snapshot and cache file.
func TestDecisionAgreesWithCoversToken(t *testing.T) {
	t.Parallel()
	keys, doc := newTestKeys(t)
	rapid.Check(t, func(rt *rapid.T) {
		g, _ := newSyncedGateway(t, nil)
		require.NoError(rt, g.setKeys(doc))
		var tokens []tokenWithClaims
		for range 6 {
			tokens = append(tokens, drawToken(rt, t, keys))
		}
		same := func(when string, events []wire.Event) {
			for i := range tokens {
				tok, want := &tokens[i], Reason("")
				for j := range events {
					if e := &events[j]; isRevocationKind(e.Kind) && e.Tenant == tok.tenant && verify.CoversToken(revocationOf(e), &tok.Claims) {
						want = Revoked
					}
				}
				for _, how := range []string{"cached", "new"} {
					_, err := g.Validate(context.Background(), Request{Token: tok.text, Tenant: tok.tenant})
					if got := reasonOr(err); got != want {
						rt.Fatalf("%s, %s: %q, want %q for %+v under %+v", when, how, got, want, tok.Claims, events)
					}
					if e := g.cache.findEntry(g.cache.hash.hashBytes([]byte(tok.text)), tok.text); e == nil {
						rt.Fatal("the decision is not in the cache")
					} else if how == "cached" {
						g.cache.removeEntry(e)
					}
				}
			}
		}
		same("before all", nil)
		var events []wire.Event
		since, seq := uint64(0), uint64(0)
		for range rapid.IntRange(1, 4).Draw(rt, "pages") {
			d := &wire.Delta{Epoch: 1}
			for range rapid.IntRange(0, 4).Draw(rt, "items") {
				seq += rapid.Uint64Range(1, 4).Draw(rt, "gap")
				d.Items = append(d.Items, drawEvent(rt, seq))
			}
			d.Head = seq
			events = append(events, d.Items...)
			if rapid.Bool().Draw(rt, "snapshot") {
				lost := rapid.IntRange(0, len(events)-len(d.Items)).Draw(rt, "seen and forgotten by a restore")
				installAll(rt, g, seq, events[lost:])
				since = seq
			} else if err := g.apply(d, &since); err != nil {
				rt.Fatal(err)
			}
			same("after a page", events)
		}
		again, _ := newSyncedGateway(t, nil)
		c, err := readCache(bytes.NewReader(appendCacheSum(g.encodeCache(g.view.Load()))), 1000)
		require.NoError(rt, err)
		v, err := c.buildView(again.view.Load(), &again.cfg)
		require.NoError(rt, err)
		again.cache.hash = c.hash
		again.view.Store(v)
		g = again
		same("from the cache file", events)
	})
}

func reasonOr(err error) Reason {
	if err == nil {
		return ""
	}
	return ReasonOf(err)
}

// installAll applies events as the syncer does for a snapshot.
func installAll(t *rapid.T, g *Gateway, head uint64, events []wire.Event) {
	set := newRevset()
	var more []verify.Revocation
	for i := range events {
		e := new(events[i])
		g.view.Load().keys.normalizeIssuer(e)
		switch {
		case !isRevocationKind(e.Kind):
		case e.IssuedAfter != 0:
			more = append(more, revocationOf(e))
		default:
			set.add(&g.cache.hash, e)
		}
	}
	require.NoError(t, g.installSnapshot(snapshotInfo{Snapshot: wire.Snapshot{Epoch: 1, Head: head}, made: time.Now().Unix()}, set, more, nil))
}

// TestWindowsAreFewAndExpire checks that a wider window replaces narrower ones, that a window is removed
// after its tokens expire, and that their number is limited.
func TestWindowsAreFewAndExpire(t *testing.T) {
	t.Parallel()
	now := time.Now().Unix()
	offset := time.Duration(0)
	g, _ := newSyncedGateway(t, func(c *Config) {
		c.Skew, c.MaxStaleness = time.Minute, 24*time.Hour
		c.Clock.Now = func() time.Time { return time.Unix(now, 0).Add(offset) }
	})
	window := func(seq, decided uint64, issued, expires int64) wire.Event {
		return wire.Event{
			Seq: seq, Tenant: "default", Kind: "keymanager", Target: match.Resident, DecidedAfter: decided, IssuedAfter: issued, ExpiresAt: expires,
		}
	}
	since := uint64(1)
	d := &wire.Delta{Epoch: 1, Head: 6, Items: []wire.Event{
		window(2, 9, 100, now+10), window(3, 5, 50, now+10), // lies within the next one; stays
		window(4, 4, 60, now+30), window(5, 4, 60, now+20), // ends later; begins the same
		window(6, 6, 40, now+20), // begins later by head, earlier by time
	}}
	before := g.view.Load()
	require.NoError(t, g.apply(d, &since))
	n := g.view.Load().windows.len()
	assert.Equal(t, 4, n)
	assert.Equal(t, 4, g.Status().Counts.Revocations)
	assert.Zero(t, before.windows.len(), "a view that was published has changed")
	for _, at := range []struct{ seconds, left int }{{69, 4}, {70, 3}, {80, 1}, {89, 1}, {90, 0}} {
		offset = time.Duration(at.seconds) * time.Second
		g.sweepExpired()
		n := g.view.Load().windows.len()
		assert.Equal(t, at.left, n, "%d", at.seconds)
		assert.EqualValues(t, 6, g.view.Load().head, "%d", at.seconds)
	}
	many := make([]verify.Revocation, maxWindows+1)
	for i := range many {
		many[i] = verify.Revocation{Seq: uint64(i + 1), Tenant: fmt.Sprint(i), Kind: "keymanager", Target: match.Resident, IssuedAfter: 1}
	}
	_, err := (windows)(nil).withAdded(many)
	assert.Error(t, err, "there is no bound")
}

func TestWindowWithoutIssuerDoesNotReplaceAnotherKeyManagers(t *testing.T) {
	t.Parallel()
	w, err := windows(nil).withAdded([]verify.Revocation{
		{Seq: 1, Tenant: "t1", Issuer: "https://okta", Kind: verify.KindToken, Target: "a", IssuedAfter: 1},
		{Seq: 2, Tenant: "t1", Kind: verify.KindToken, Target: "a", IssuedAfter: 1},
	})
	require.NoError(t, err)
	assert.True(t, w.coversToken("t1", &verify.Claims{Issuer: "https://okta", KeyManager: "okta", JTI: "a", IssuedAt: 2}))
}

// BenchmarkValidateWithWindow measures the cost of a restore's revocation. Each token of the tenant is
// checked against it when the head moves.
func BenchmarkValidateWithWindow(b *testing.B) {
	g, key := newSyncedGateway(b, nil)
	since := uint64(1)
	e := wire.Event{Seq: 2, Tenant: "default", Kind: "keymanager", Target: match.Resident, DecidedAfter: 1, IssuedAfter: 1 << 40}
	if err := g.apply(&wire.Delta{Epoch: 1, Head: 2, Items: []wire.Event{e}}, &since); err != nil {
		b.Fatal(err)
	}
	token := mintToken(b, key, 1)
	next := *g.view.Load()
	b.ReportAllocs()
	for b.Loop() {
		g.publishView(next)
		if _, err := g.Validate(context.Background(), Request{Token: token}); err != nil {
			b.Fatal(err)
		}
	}
}
