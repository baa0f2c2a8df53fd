package core

import (
	"crypto/ecdsa"
	"fmt"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/gobench"
)

// newLargeGateway returns a gateway with the given numbers of third-party key managers and APIs. The middle
// key manager has the issuer that mintToken uses, and that token's application is subscribed to each API.
func newLargeGateway(t testing.TB, managers, apis int) (*Gateway, *ecdsa.PrivateKey, Request) {
	t.Helper()
	g, key := newSyncedGateway(t, nil)
	jwks := verify.AppendJWKS(nil, []verify.Key{{ID: "k1", Alg: verify.ES256, Public: &key.PublicKey}})
	own := wire.Issuer{Tenant: "acme", Issuer: "https://sts.example/t/acme", JWKS: jwks}
	require.NoError(t, g.setKeys(&wire.Keys{Cluster: "c1", Epoch: 1, Head: 1, Issuers: []wire.Issuer{own}}))

	var events []*wire.Event
	tell := func(kind, name string, form any) {
		data, ok := wire.EncodeData(form)
		require.True(t, ok, "%s %s is too large", kind, name)
		events = append(events, &wire.Event{Seq: uint64(len(events) + 2), Tenant: "acme", Kind: kind, Target: name, Data: data})
	}

	for i := range managers {
		m := wire.Manager{
			Tenant: "acme", Name: fmt.Sprint("m", i), ID: uint64(i + 1), Enabled: true,
			Issuers: []string{fmt.Sprintf("https://%d.example", i)}, JWKS: jwks, SelfValidateJWT: true,
			TokenHandling: []wire.TokenHandling{{Order: i + 1, Kind: "reference", Value: fmt.Sprintf("m%d_", i)}},
		}
		if i == managers/2 {
			m.Issuers = []string{"https://sts.example"}
		}
		tell(wire.KindManager, m.Name, m)
	}

	for i := range apis {
		name := fmt.Sprint("api-", i)
		tell(wire.KindAPI, name, wire.API{
			Tenant: "acme", Name: name, Enabled: true, KeyManagers: wire.KeyManagers{fmt.Sprint("m", managers/2)},
			KeyManagerIDs: []uint64{uint64(managers/2 + 1)},
			Operations:    []wire.Operation{{Method: "GET", Path: "/orders/{id}", Scopes: []string{"read"}}},
			Subscription:  match.SubscriptionRule{Required: true},
		})
		holder := subscription.OfApplication("", "shop")
		tell(wire.KindSubscription, subscription.Name(name, holder), match.Subscription{Access: subscription.AllKeys})
	}
	tell(wire.KindSubscriber, subscription.OfClient(uint64(managers/2+1), "orders"), match.Subscriber{Holder: "app/shop"})

	next := *g.view.Load()
	var err error
	next.keys, err = next.keys.withRegistry(events, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	g.publishView(next)
	return g, key, Request{Tenant: "acme", API: fmt.Sprint("api-", apis/2), Method: "GET", URL: "/orders/5"}
}

// TestAnEarlierKeyManagerIsExplained tests an API that refers to a key manager that was deleted and
// recreated. The message must not list the rejected key manager as accepted.
func TestAnEarlierKeyManagerIsExplained(t *testing.T) {
	t.Parallel()
	api := &match.API{Name: "orders", KeyManagers: []string{"okta"}, IDs: []uint64{1}}
	for manager, want := range map[string]string{"okta": "an earlier key manager okta", "other": "only tokens from okta"} {
		e := ExplainRefused(KeyManagerNotAtAPI, manager, "", api)
		assert.Contains(t, e.Detail, want, "a token of %s", manager)
	}
}

// The benchmarks do not run with the tests, so this keeps their fixture working.
func TestOneOfManyKeyManagersIsFound(t *testing.T) {
	t.Parallel()
	g, key, r := newLargeGateway(t, 10, 10)
	r.Token = mintToken(t, key, 1)
	who, err := g.Validate(t.Context(), r)
	require.NoError(t, err)
	assert.Equal(t, "shop", who.Application)
}

func TestALatePollDoesNotTakeAwayKeysThatWereFetched(t *testing.T) {
	t.Parallel()
	g, key := newSyncedGateway(t, nil)
	log := slog.New(slog.DiscardHandler)
	jwks := verify.AppendJWKS(nil, []verify.Key{{ID: "k1", Alg: verify.ES256, Public: &key.PublicKey}})
	version := func(seq uint64, jwks []byte) *wire.Event {
		data, _ := wire.EncodeData(wire.Manager{
			Tenant: "acme", Name: "okta", ID: 1, Enabled: true, Issuers: []string{"https://okta.example"}, JWKS: jwks, SelfValidateJWT: true,
		})
		return &wire.Event{Seq: seq, Tenant: "acme", Kind: wire.KindManager, Target: "okta", Data: data}
	}
	fetched, err := g.view.Load().keys.withFetchedManager(version(7, jwks), log)
	require.NoError(t, err)

	for seq, want := range map[uint64]bool{6: true, 8: false} {
		polled, err := fetched.withRegistry([]*wire.Event{version(seq, nil)}, log)
		require.NoError(t, err)
		_, found := polled.findVerifier([2]string{"acme", "okta"}).findKey("k1")
		assert.Equal(t, want, found, "the key is known after event %d, which lacks it", seq)
	}
}

// BenchmarkValidateForeignUncached measures the first check of another server's JWT.
func BenchmarkValidateForeignUncached(b *testing.B) {
	g, key, r := newLargeGateway(b, 1, 1)
	r.Token = mintToken(b, key, 1)
	id := g.cache.hash.hashBytes([]byte(r.Token))
	b.ReportAllocs()
	end := gobench.MeasureCPU(b)
	for b.Loop() {
		if _, err := g.Validate(b.Context(), r); err != nil {
			b.Fatal(err)
		}
		g.cache.removeEntry(g.cache.findEntry(id, r.Token))
	}
	end(1)
}
