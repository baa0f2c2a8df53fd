package core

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

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
)

// testManagers holds the issuers for the property test: two tenants, one with a third-party key manager.
var testManagers = []match.Manager{
	{Tenant: "t1", Name: match.Resident, Issuers: []string{"https://a"}, Own: true},
	{Tenant: "t1", Name: "okta", Issuers: []string{"https://okta"}},
	{Tenant: "t2", Name: match.Resident, Issuers: []string{"https://a/t/t2"}, Own: true},
}

// atOkta is the issuer under which the revocations of okta's tokens are stored.
var atOkta = outside.InTenant("t1", testManagers[1].ID).Issuer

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
		Issuer:       rapid.SampledFrom([]string{"", "", "https://a", atOkta, "https://a/t/t2"}).Draw(t, "of issuer"),
		Kind:         rapid.SampledFrom(kinds).Draw(t, "kind"),
		Target:       rapid.SampledFrom([]string{"a", "b", "resident", "okta"}).Draw(t, "target"),
		IssuedBefore: max(rapid.Int64Range(-5, 5).Draw(t, "issued before"), 0),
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

func revocationOf(e *wire.Event) verify.Revocation {
	r := verify.Revocation{Seq: e.Seq, Tenant: e.Tenant, Issuer: e.Issuer, Kind: e.Kind, Target: e.Target, IssuedBefore: e.IssuedBefore}
	if r.Issuer == atOkta {
		r.Issuer = "https://okta"
	}
	return r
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
	for i := range events {
		e := new(events[i])
		g.view.Load().keys.normalizeIssuer(e)
		if isRevocationKind(e.Kind) {
			set.add(&g.cache.hash, e)
		}
	}
	require.NoError(t, g.installSnapshot(snapshotInfo{Snapshot: wire.Snapshot{Epoch: 1, Head: head}, made: time.Now().Unix()}, set, nil))
}
