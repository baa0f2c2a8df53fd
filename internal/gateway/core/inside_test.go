package core

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/gobench"
)

// newSyncedGateway returns a gateway that is marked as synced but has no node.
func newSyncedGateway(t testing.TB, change func(*Config)) (*Gateway, *ecdsa.PrivateKey) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	cfg := Config{
		Nodes: []string{"http://127.0.0.1:1"}, Credential: func(context.Context) (string, error) { return "x", nil }, MaxStaleness: time.Hour,
	}
	if change != nil {
		change(&cfg)
	}
	g, err := New(cfg)
	require.NoError(t, err)
	id := "c1"
	g.cluster.Store(&id)
	doc := &wire.Keys{Cluster: id, Epoch: 1, Head: 1, Issuers: []wire.Issuer{{Tenant: "default", Issuer: "https://sts.example",
		JWKS: verify.AppendJWKS(nil, []verify.Key{{ID: "k1", Alg: verify.ES256, Public: &private.PublicKey}})}}}
	require.NoError(t, g.setKeys(doc))
	g.markFresh(g.process.current.Load(), g.cfg.Clock.readInstant())
	return g, private
}

func mintToken(t testing.TB, key *ecdsa.PrivateKey, n int) string {
	t.Helper()
	e := base64.RawURLEncoding
	now := time.Now().Unix()
	text := e.EncodeToString([]byte(`{"alg":"ES256","typ":"at+jwt","kid":"k1"}`)) + "." + e.EncodeToString(fmt.Appendf(nil,
		`{"iss":"https://sts.example","sub":"orders","client_id":"orders","aud":"https://sts.example","jti":"n1-1f2e3d4c-%d","scope":"read write","iat":%d,"exp":%d,"ev":"1.1","gid":"g-%d"}`, n, now, now+3600, n))
	sum := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, key, sum[:])
	require.NoError(t, err)
	return text + "." + e.EncodeToString(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// TestCacheKeepsItsBound checks that the cache stays within its byte limit when given far more tokens than
// fit.
func TestCacheKeepsItsBound(t *testing.T) {
	t.Parallel()
	c := newCache(*testHasher(), 1<<20)
	for n := range 20_000 {
		token := fmt.Sprint(strings.Repeat("x", n%900), n)
		e := &entry{id: c.hash.hashBytes([]byte(token)), token: token}
		c.put(e)
		require.LessOrEqual(t, c.bytes.Load(), int64(1<<20), "%d", n)
	}
	live, bytes := int64(0), int64(0)
	for i := range c.buckets {
		for j := range c.buckets[i] {
			if e := c.buckets[i][j].Load(); e != nil {
				live++
				bytes += e.size()
			}
		}
	}
	assert.Equal(t, c.entries.Load(), live)
	assert.Equal(t, c.bytes.Load(), bytes)
	assert.GreaterOrEqual(t, live, int64(300))
	assert.LessOrEqual(t, unsafe.Sizeof(entry{})+8, uintptr(entryOverhead))
}

// TestDigestCollisionIsACacheMiss: the whole token is compared, not its digest alone.
func TestDigestCollisionIsACacheMiss(t *testing.T) {
	t.Parallel()
	c := newCache(*testHasher(), 1<<20)
	c.put(&entry{id: digest{1, 2}, token: "one"})
	assert.Nil(t, c.findEntry(digest{1, 2}, "other"), "another token of the same digest is taken for it")
	assert.NotNil(t, c.findEntry(digest{1, 2}, "one"), "the token itself is not found")
}

// TestPanicIsARefusal checks that a panic during validation rejects the token.
func TestPanicIsARefusal(t *testing.T) {
	t.Parallel()
	g, key := newSyncedGateway(t, nil)
	token := mintToken(t, key, 1)
	g.view.Store(&view{gen: 99}) // no keys, to simulate a programming error
	who, err := g.Validate(context.Background(), Request{Token: token})
	assert.Nil(t, who, "%v", err)
	assert.Equal(t, Internal, ReasonOf(err))
}

// TestOlderKeysAreNotTaken checks that a key document that was in flight during a newer change does not
// restore the old keys.
func TestOlderKeysAreNotTaken(t *testing.T) {
	t.Parallel()
	g, key := newSyncedGateway(t, nil)
	_, other := newSyncedGateway(t, nil)
	const url = "https://sts.example"
	jwks := func(k *ecdsa.PrivateKey) []byte {
		return verify.AppendJWKS(nil, []verify.Key{{ID: "k1", Alg: verify.ES256, Public: &k.PublicKey}})
	}
	since := uint64(1)
	d := &wire.Delta{
		Epoch: 1, Head: 9, Items: []wire.Event{
			{Seq: 9, Tenant: "default", Issuer: url, Kind: wire.KindKeys, Data: fmt.Appendf(nil, `{"tenant":"default","issuer":%q,"jwks":%s}`, url, jwks(other))},
		},
	}
	require.NoError(t, g.apply(d, &since))
	late := &wire.Keys{Cluster: "c1", Epoch: 1, Head: 8, Issuers: []wire.Issuer{{Tenant: "default", Issuer: url, JWKS: jwks(key)}}}
	assert.ErrorIs(t, g.setKeys(late), errBehind)
	for _, tt := range []struct {
		key  *ecdsa.PrivateKey
		want Reason
	}{{key, BadSignature}, {other, ""}} {
		_, err := g.Validate(context.Background(), Request{Token: mintToken(t, tt.key, 1)})
		assert.Equal(t, tt.want, reasonOr(err), "%v", err)
	}
}

func TestElapsedTakesTheLargest(t *testing.T) {
	t.Parallel()
	boot := time.Hour
	c := Clock{Now: time.Now, Boot: func() time.Duration { return boot }}
	at := c.readInstant()
	boot += time.Minute
	assert.Equal(t, time.Minute, c.elapsedSince(at, at.wall.Add(time.Second)), "the boot clock ran a minute")
	assert.Equal(t, 2*time.Minute, c.elapsedSince(at, at.wall.Add(2*time.Minute)), "the wall clock ran two")
	boot -= 2 * time.Minute
	assert.Zero(t, c.elapsedSince(at, at.wall.Add(-time.Minute)), "both went back")
	boot += 3 * time.Minute
	assert.False(t, c.isWithin(at, at.wall.Add(9*time.Second), 10*time.Second), "near the bound the boot clock is not asked")
}

func FuzzReadCache(f *testing.F) {
	g, _ := newSyncedGateway(f, nil)
	g.view.Load().set.add(&g.cache.hash, &wire.Event{Seq: 1, Kind: "token", Target: "x"})
	v := *g.view.Load()
	v.head = 5
	b := appendCacheSum(g.encodeCache(&v))
	_, err := readCache(bytes.NewReader(b), 10)
	require.NoError(f, err)
	f.Add(b)
	f.Add(append(b, 0, 0, 0, 1, 0))
	f.Fuzz(func(t *testing.T, in []byte) {
		sum := sha256.Sum256(in[min(len(in), len(cacheMagic)+markSize):]) // so that the fuzzer gets past the checksum
		for _, file := range [][]byte{in, append(bytes.Clone(in), sum[:]...)} {
			if c, err := readCache(bytes.NewReader(file), 10); err == nil {
				require.NotNil(t, c.keys)
				require.LessOrEqual(t, len(c.records), 10)
			}
		}
	})
}

func FuzzParseIntrospection(f *testing.F) {
	f.Add([]byte(`{"active":true,"aud":["a"],"exp":1,"ev":"1.2","cnf":{}}`))
	f.Add([]byte(`{"active":false}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		if answer, err := parseIntrospection(in); err == nil {
			require.True(t, *answer.Active)
			if answer.toClaims().Own {
				require.NotEmpty(t, answer.Event)
			}
		}
	})
}

// addMillionRevocations adds a million revocations that cover none of the test tokens.
func addMillionRevocations(b *testing.B, g *Gateway) {
	b.Helper()
	v := g.view.Load()
	for n := range 1_000_000 {
		v.set.add(&g.cache.hash, &wire.Event{
			Seq: 2, Tenant: "default", Issuer: "https://sts.example", Kind: "token", Target: fmt.Sprint("n2-", n),
		})
	}
}

func BenchmarkValidateCachedHot(b *testing.B) {
	g, key := newSyncedGateway(b, nil)
	addMillionRevocations(b, g)
	tokens := make([]string, 64)
	for i := range tokens {
		tokens[i] = mintToken(b, key, i)
	}
	ctx, n := context.Background(), 0
	b.ReportAllocs()
	end := gobench.MeasureCPU(b)
	for b.Loop() {
		if _, err := g.Validate(ctx, Request{Token: tokens[n%64]}); err != nil {
			b.Fatal(err)
		}
		n++
	}
	end(1)
}

// BenchmarkValidateHeadMoved measures cache hits that must check the revocations again.
func BenchmarkValidateHeadMoved(b *testing.B) {
	g, key := newSyncedGateway(b, nil)
	addMillionRevocations(b, g)
	tokens := make([]string, 64)
	for i := range tokens {
		tokens[i] = mintToken(b, key, i)
	}
	ctx := context.Background()
	next := *g.view.Load()
	b.ReportAllocs()
	b.ResetTimer()
	for n := range b.N {
		if n%64 == 0 {
			g.publishView(next)
		}
		if _, err := g.Validate(ctx, Request{Token: tokens[n%64]}); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkValidateUncached(b *testing.B) {
	g, key := newSyncedGateway(b, nil)
	addMillionRevocations(b, g)
	token := mintToken(b, key, 1)
	id := g.cache.hash.hashBytes([]byte(token))
	ctx := context.Background()
	b.ReportAllocs()
	end := gobench.MeasureCPU(b)
	for b.Loop() {
		if _, err := g.Validate(ctx, Request{Token: token}); err != nil {
			b.Fatal(err)
		}
		g.cache.removeEntry(g.cache.findEntry(id, token))
	}
	end(1)
}

// TestAgeCountsFromTheRequest checks that a response that was in flight while the machine slept does not
// count as fresh.
func TestAgeCountsFromTheRequest(t *testing.T) {
	t.Parallel()
	boot := time.Hour
	g, _ := newSyncedGateway(t, func(c *Config) {
		c.Clock.Boot = func() time.Duration { return boot }
		c.MaxStaleness = 3 * time.Second // short enough that the boot clock is always read
	})
	g.freshAt.Store(nil)
	sent := g.cfg.Clock.readInstant()
	boot += time.Minute
	s := &syncer{g: g, loaded: true, known: true, epoch: 1}
	a := &nodeResponse{status: 200, media: wire.TypeProto, body: (&wire.Delta{Epoch: 1, Head: 7}).AppendProto(nil), sent: sent}
	_, err := s.applyPoll(context.Background(), "http://127.0.0.1:1", pollResult{position: position{epoch: 1}, response: a})
	require.NoError(t, err)
	st := g.Status()
	assert.EqualValues(t, 7, st.Head, "%+v: the head is taken, but it is a minute old", st)
	assert.Equal(t, StaleNow, st.State, "%+v: the head is taken, but it is a minute old", st)
	assert.False(t, g.IsFresh(), "%+v: the head is taken, but it is a minute old", st)
}

// TestRevocationOutlivesTheToken checks that a revocation is kept as long as clock skew lets its expired
// token pass.
func TestRevocationOutlivesTheToken(t *testing.T) {
	t.Parallel()
	offset := time.Duration(0)
	g, key := newSyncedGateway(t, func(c *Config) {
		c.Skew = 10 * time.Minute
		c.MaxStaleness = 24 * time.Hour
		c.Clock.Now = func() time.Time { return time.Now().Add(offset) }
	})
	token := mintToken(t, key, 1) // lives an hour
	since := uint64(1)
	d := &wire.Delta{
		Epoch: 1, Head: 2, Items: []wire.Event{
			{Seq: 2, Tenant: "default", Kind: "token", Target: "n1-1f2e3d4c-1", ExpiresAt: time.Now().Unix() + 3600},
		},
	}
	require.NoError(t, g.apply(d, &since))
	for minutes := 0; minutes <= 90; minutes++ {
		offset = time.Duration(minutes) * time.Minute
		g.sweepExpired()
		who, err := g.Validate(context.Background(), Request{Token: token})
		require.Error(t, err, "after %d minutes the revoked token passes: %v", minutes, who)
		if e := g.cache.findEntry(g.cache.hash.hashBytes([]byte(token)), token); e != nil {
			g.cache.removeEntry(e) // so that it is looked up anew
		}
	}
	assert.Zero(t, g.view.Load().set.len(), "the revocation is never dropped")
}

// TestGossipedNodeMustBeAuthenticated checks that a server announced by a holder of the gossip key gets no credential
// and no polls, even with a publicly trusted certificate.
func TestGossipedNodeMustBeAuthenticated(t *testing.T) {
	t.Parallel()
	addrs := []string{"stranger.example:443", "127.0.0.1:9", ""}
	own := &tls.Config{RootCAs: x509.NewCertPool()}
	for _, tt := range []struct {
		node string
		tls  *tls.Config
		want string
	}{
		{"https://n1.example", nil, ""},
		{"https://n1.example", &tls.Config{}, ""},
		{"https://n1.example", own, "https://stranger.example:443 https://127.0.0.1:9"},
		{"http://n1.example", nil, ""},
		{"http://127.0.0.1:1", nil, "http://127.0.0.1:9"},
		{"https://127.0.0.1:1", nil, "https://127.0.0.1:9"},
	} {
		g, _ := newSyncedGateway(t, func(c *Config) { c.Nodes, c.TLS = []string{tt.node}, tt.tls })
		if got := strings.Join(g.trustedNodeURLs(addrs), " "); got != tt.want {
			t.Errorf("with %s and TLS %v: %q, want %q", tt.node, tt.tls != nil, got, tt.want)
		}
	}
}

// TestHintsAreRateBound checks that a thousand forged heads in a second cause five polls, and at most one
// node switch in ten seconds.
func TestHintsAreRateBound(t *testing.T) {
	t.Parallel()
	boot := time.Hour
	g, _ := newSyncedGateway(t, func(c *Config) { c.Clock.Boot = func() time.Duration { return boot } })
	s := &syncer{g: g, epoch: 1, since: 10}
	polls := 0
	for n := range 1000 {
		boot += time.Millisecond
		if s.shouldPoll(hint{1, uint64(n) << 40}) {
			polls++
		}
	}
	assert.Equal(t, 5, polls)
	assert.False(t, s.shouldPoll(hint{1, 10}), "a head that is not ahead is worth a poll")
	assert.False(t, s.shouldPoll(hint{0, 99}), "a head that is not ahead is worth a poll")
	moves := 0
	for range 200 {
		boot += 100 * time.Millisecond
		s.shouldPoll(hint{2, 1})
		if s.checkNodeLag() != nil {
			moves++
		}
	}
	assert.Equal(t, 2, moves)
	assert.EqualValues(t, 1, s.epoch, "a hint moved the head")
	assert.EqualValues(t, 10, s.since, "a hint moved the head")
}
