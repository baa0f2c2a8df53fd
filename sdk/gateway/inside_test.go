package gateway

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
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
	"github.com/keyraft/keyraft/sdk/verify"
	"github.com/keyraft/keyraft/test/testutil/gobench"
)

// newSyncedGateway returns a gateway that is marked as synced but has no node.
func newSyncedGateway(t testing.TB, change func(*Config)) (*Gateway, *ecdsa.PrivateKey) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	cfg := Config{Nodes: []string{"http://127.0.0.1:1"}, Credential: func(context.Context) (string, error) { return "x", nil }, MaxStaleness: time.Hour}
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
	g.markFresh(g.cfg.Clock.readInstant())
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
		if got := c.bytes.Load(); got > 1<<20 {
			t.Fatalf("%d bytes after %d tokens, want %d at most", got, n, 1<<20)
		}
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
	if live != c.entries.Load() || bytes != c.bytes.Load() || live < 300 || unsafe.Sizeof(entry{})+8 > entryOverhead {
		t.Errorf("%d entries of %d bytes are there, %d of %d are counted", live, bytes, c.entries.Load(), c.bytes.Load())
	}
}

// TestSameDigestOtherToken: the whole token is compared, not its digest alone.
func TestSameDigestOtherToken(t *testing.T) {
	t.Parallel()
	c := newCache(*testHasher(), 1<<20)
	c.put(&entry{id: digest{1, 2}, token: "one"})
	if c.findEntry(digest{1, 2}, "other") != nil {
		t.Error("another token of the same digest is taken for it")
	}
	if c.findEntry(digest{1, 2}, "one") == nil {
		t.Error("the token itself is not found")
	}
}

// TestPanicIsARefusal checks that a panic during validation rejects the token.
func TestPanicIsARefusal(t *testing.T) {
	t.Parallel()
	g, key := newSyncedGateway(t, nil)
	token := mintToken(t, key, 1)
	g.view.Store(&view{gen: 99}) // no keys, to simulate a programming error
	who, err := g.Validate(context.Background(), Request{Token: token})
	if who != nil || ReasonOf(err) != Internal {
		t.Errorf("%v, %v, want a refusal", who, err)
	}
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
	d := &wire.Delta{Epoch: 1, Head: 9, Items: []wire.Event{{Seq: 9, Tenant: "default", Issuer: url, Kind: wire.KindKeys, Data: fmt.Appendf(nil, `{"tenant":"default","issuer":%q,"jwks":%s}`, url, jwks(other))}}}
	require.NoError(t, g.apply(d, &since))
	late := &wire.Keys{Cluster: "c1", Epoch: 1, Head: 8, Issuers: []wire.Issuer{{Tenant: "default", Issuer: url, JWKS: jwks(key)}}}
	if err := g.setKeys(late); !errors.Is(err, errBehind) {
		t.Errorf("gave %v", err)
	}
	for _, tt := range []struct {
		key  *ecdsa.PrivateKey
		want Reason
	}{{key, BadSignature}, {other, ""}} {
		if _, err := g.Validate(context.Background(), Request{Token: mintToken(t, tt.key, 1)}); reasonOr(err) != tt.want {
			t.Errorf("%v, want %q", err, tt.want)
		}
	}
}

func TestElapsedTakesTheLargest(t *testing.T) {
	t.Parallel()
	boot := time.Hour
	c := Clock{Now: time.Now, Boot: func() time.Duration { return boot }}
	at := c.readInstant()
	boot += time.Minute
	if got := c.elapsedSince(at, at.wall.Add(time.Second)); got != time.Minute {
		t.Errorf("the boot clock ran a minute: %v", got)
	}
	if got := c.elapsedSince(at, at.wall.Add(2*time.Minute)); got != 2*time.Minute {
		t.Errorf("the wall clock ran two: %v", got)
	}
	boot -= 2 * time.Minute
	if got := c.elapsedSince(at, at.wall.Add(-time.Minute)); got != 0 {
		t.Errorf("both went back: %v", got)
	}
	boot += 3 * time.Minute
	if c.isWithin(at, at.wall.Add(9*time.Second), 10*time.Second) {
		t.Error("near the bound the boot clock is not asked")
	}
}

func FuzzReadCache(f *testing.F) {
	g, _ := newSyncedGateway(f, nil)
	g.view.Load().set.add(&g.cache.hash, &wire.Event{Seq: 1, Kind: "token", Target: "x"})
	v := *g.view.Load()
	v.head = 5
	b := appendCacheSum(g.encodeCache(&v))
	if _, err := readCache(bytes.NewReader(b), 10); err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add(append(b, 0, 0, 0, 1, 0))
	f.Fuzz(func(t *testing.T, in []byte) {
		sum := sha256.Sum256(in[min(len(in), len(cacheMagic)+markSize):]) // so that the fuzzer gets past the checksum
		for _, file := range [][]byte{in, append(bytes.Clone(in), sum[:]...)} {
			if c, err := readCache(bytes.NewReader(file), 10); err == nil && (c.keys == nil || len(c.records) > 10) {
				t.Fatalf("%+v", c)
			}
		}
	})
}

func FuzzParseIntrospection(f *testing.F) {
	f.Add([]byte(`{"active":true,"aud":["a"],"exp":1,"ev":"1.2","cnf":{}}`))
	f.Add([]byte(`{"active":false}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		if answer, err := parseIntrospection(in); err == nil {
			if c := answer.toClaims(); !*answer.Active || c.Own && answer.Event == "" {
				t.Fatalf("%+v", answer)
			}
		}
	})
}

// addMillionRevocations adds a million revocations that cover none of the test tokens.
func addMillionRevocations(b *testing.B, g *Gateway) {
	b.Helper()
	v := g.view.Load()
	for n := range 1_000_000 {
		v.set.add(&g.cache.hash, &wire.Event{Seq: 2, Tenant: "default", Issuer: "https://sts.example", Kind: "token", Target: fmt.Sprint("n2-", n)})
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

func BenchmarkRawVerify(b *testing.B) {
	_, key := newSyncedGateway(b, nil)
	token := mintToken(b, key, 1)
	sum := sha256.Sum256([]byte(token))
	sig, err := ecdsa.SignASN1(rand.Reader, key, sum[:])
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	end := gobench.MeasureCPU(b)
	for b.Loop() {
		if !ecdsa.VerifyASN1(&key.PublicKey, sum[:], sig) {
			b.Fatal("refused")
		}
	}
	end(1)
}

func BenchmarkTokenHash(b *testing.B) {
	g, key := newSyncedGateway(b, nil)
	token := []byte(mintToken(b, key, 1))
	b.SetBytes(int64(len(token)))
	b.ReportAllocs()
	end := gobench.MeasureCPU(b)
	for b.Loop() {
		g.cache.hash.hashBytes(token)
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
	if _, err := s.applyPoll(context.Background(), "http://127.0.0.1:1", pollResult{position: position{epoch: 1}, response: a}); err != nil {
		t.Fatal(err)
	}
	if st := g.Status(); st.Head != 7 || st.State != StaleNow || g.IsFresh() {
		t.Errorf("%+v: the head is taken, but it is a minute old", st)
	}
}

// TestRevocationOutlivesTheToken checks that a revocation is kept as long as clock skew lets its expired
// token pass.
func TestRevocationOutlivesTheToken(t *testing.T) {
	t.Parallel()
	offset := time.Duration(0)
	g, key := newSyncedGateway(t, func(c *Config) {
		c.Skew, c.MaxStaleness = 10*time.Minute, 24*time.Hour
		c.Clock.Now = func() time.Time { return time.Now().Add(offset) }
	})
	token := mintToken(t, key, 1) // lives an hour
	since := uint64(1)
	d := &wire.Delta{Epoch: 1, Head: 2, Items: []wire.Event{{Seq: 2, Tenant: "default", Kind: "token", Target: "n1-1f2e3d4c-1", ExpiresAt: time.Now().Unix() + 3600}}}
	require.NoError(t, g.apply(d, &since))
	for minutes := 0; minutes <= 90; minutes++ {
		offset = time.Duration(minutes) * time.Minute
		g.sweepExpired()
		if who, err := g.Validate(context.Background(), Request{Token: token}); err == nil {
			t.Fatalf("after %d minutes the revoked token passes: %v", minutes, who)
		}
		if e := g.cache.findEntry(g.cache.hash.hashBytes([]byte(token)), token); e != nil {
			g.cache.removeEntry(e) // so that it is looked up anew
		}
	}
	if g.view.Load().set.len() != 0 {
		t.Error("the revocation is never dropped")
	}
}

// TestGossipNamesNoStranger checks that a server announced by a holder of the gossip key gets no credential
// and no polls, even with a publicly trusted certificate.
func TestGossipNamesNoStranger(t *testing.T) {
	t.Parallel()
	members := []member.Info{
		{ID: "x1", Kind: member.KindNode, APIAddr: "stranger.example:443"},
		{ID: "x2", Kind: member.KindNode, APIAddr: "127.0.0.1:9"},
		{ID: "x3", Kind: member.KindGateway, APIAddr: "127.0.0.1:10"},
		{ID: "x4", Kind: member.KindNode},
	}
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
		if got := strings.Join(g.trustedNodeURLs(members), " "); got != tt.want {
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
	if polls != 5 {
		t.Errorf("%d polls in a second, want 5", polls)
	}
	if s.shouldPoll(hint{1, 10}) || s.shouldPoll(hint{0, 99}) {
		t.Error("a head that is not ahead is worth a poll")
	}
	moves := 0
	for range 200 {
		boot += 100 * time.Millisecond
		s.shouldPoll(hint{2, 1})
		if s.checkNodeLag() != nil {
			moves++
		}
	}
	if moves != 2 {
		t.Errorf("%d moves in 20 seconds, want 2", moves)
	}
	if s.epoch != 1 || s.since != 10 {
		t.Error("a hint moved the head")
	}
}
