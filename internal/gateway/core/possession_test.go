package core_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/clientcert"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

const ordersURL = "https://api.example/orders/7"

// newDPoPProof returns a valid proof for GET ordersURL with token, after applying change to its claims.
func newDPoPProof(t testing.TB, by *testproof.Key, token string, change map[string]any) string {
	t.Helper()
	c := testproof.WithChanges(testproof.NewClaims("GET", ordersURL, time.Now().Unix()), map[string]any{"ath": testproof.Hash(token)})
	return by.SignProof(t, testproof.WithChanges(c, change))
}

func TestBoundTokensNeedProofOfPossession(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	cfg := c.config(c.start())
	cfg.APIs = []match.API{{Name: "admin", Scopes: []string{"admin"}}}
	g, _ := startGateway(t, cfg)
	waitForSync(t, g, c)

	key, other, cert := testproof.New(t), testproof.New(t), []byte("a certificate")
	cnf := func(keys map[string]any) string { return c.mint(map[string]any{"cnf": keys}) }
	bearer := c.mint(nil)
	jkt := cnf(map[string]any{"jkt": key.Thumbprint})
	x5t := cnf(map[string]any{"x5t#S256": clientcert.Thumbprint(cert)})
	both := cnf(map[string]any{"jkt": key.Thumbprint, "x5t#S256": clientcert.Thumbprint(cert)})
	again := newDPoPProof(t, key, jkt, nil)
	refused := newDPoPProof(t, key, jkt, nil)

	tests := []struct {
		name string
		r    core.Request
		want core.Reason
	}{
		{"a bound token with its proof", core.Request{Token: jkt, Scheme: "dpop", DPoP: again}, ""},
		{"the same proof again", core.Request{Token: jkt, Scheme: "DPoP", DPoP: again}, core.ProofUsed},
		{"an API that refuses it", core.Request{Token: jkt, Scheme: "DPoP", DPoP: refused, API: "admin"}, core.InsufficientScope},
		{"uses no proof up", core.Request{Token: jkt, Scheme: "DPoP", DPoP: refused}, ""},
		{"as bearer token", core.Request{Token: jkt}, core.Bound},
		{"as bearer token with its proof", core.Request{Token: jkt, Scheme: "Bearer", DPoP: newDPoPProof(t, key, jkt, nil)}, core.Bound},
		{"a bearer token with the scheme DPoP",
			core.Request{Token: bearer, Scheme: "DPoP", DPoP: newDPoPProof(t, key, bearer, nil)}, core.Unbound},
		{"no proof", core.Request{Token: jkt, Scheme: "DPoP"}, core.Bound},
		{"the proof of another key", core.Request{Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, other, jkt, nil)}, core.BadProof},
		{"no ath", core.Request{Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, jkt, map[string]any{"ath": nil})}, core.BadProof},
		{"ath of another token", core.Request{Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, bearer, nil)}, core.BadProof},
		{"a proof that is none", core.Request{Token: jkt, Scheme: "DPoP", DPoP: "x"}, core.BadProof},
		{"two in one header", core.Request{
			Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, jkt, nil) + "," + newDPoPProof(t, key, jkt, nil),
		}, core.BadProof},
		{"another URL", core.Request{
			Token: jkt, Scheme: "DPoP", URL: "https://api.example/orders/8", DPoP: newDPoPProof(t, key, jkt, nil),
		}, core.BadProof},
		{"a URL that nobody told",
			core.Request{Token: jkt, Scheme: "DPoP", URL: "/orders/7", DPoP: newDPoPProof(t, key, jkt, nil)}, core.BadProof},
		{"another method", core.Request{Token: jkt, Scheme: "DPoP", Method: "DELETE", DPoP: newDPoPProof(t, key, jkt, nil)}, core.BadProof},
		{"a query is not looked at",
			core.Request{Token: jkt, Scheme: "DPoP", URL: ordersURL + "?a=b", DPoP: newDPoPProof(t, key, jkt, nil)}, ""},
		{"iat an hour ahead", core.Request{
			Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, jkt, map[string]any{"iat": time.Now().Unix() + 3600}),
		}, core.BadProof},
		{"iat two minutes ago", core.Request{
			Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, jkt, map[string]any{"iat": time.Now().Unix() - 120}),
		}, core.BadProof},
		{"a token of a certificate with it", core.Request{Token: x5t, ClientCert: cert}, ""},
		{"without it", core.Request{Token: x5t}, core.Bound},
		{"with another", core.Request{Token: x5t, ClientCert: []byte("another")}, core.Bound},
		{"with a proof instead", core.Request{
			Token: x5t, Scheme: "DPoP", DPoP: newDPoPProof(t, key, x5t, nil), ClientCert: cert,
		}, core.Unbound},
		{"a token of both, with both", core.Request{Token: both, Scheme: "DPoP", DPoP: newDPoPProof(t, key, both, nil), ClientCert: cert}, ""},
		{"a token of both, without the certificate", core.Request{Token: both, Scheme: "DPoP", DPoP: newDPoPProof(t, key, both, nil)}, core.Bound},
		{"a token of both, without the proof", core.Request{Token: both, ClientCert: cert}, core.Bound},
	}

	for _, tt := range tests { // order matters, because some cases are replays
		if tt.r.URL == "" {
			tt.r.URL = ordersURL
		}
		if tt.r.Method == "" {
			tt.r.Method = "GET"
		}
		_, err := g.Validate(context.Background(), tt.r)
		assert.Equal(t, tt.want, reasonOrNone(err), tt.name)
		if refusal, ok := errors.AsType[*core.Refusal](err); ok && tt.r.Scheme == "DPoP" && tt.want != core.Unbound {
			assert.Regexp(t, "^DPoP ", refusal.Challenge(), tt.name)
		}
	}

	assert.Equal(t, "checked", g.Status().BoundTokens)
}

// TestProofIsTakenOnceByAGateway checks that a gateway process rejects a replayed DPoP proof.
func TestProofIsTakenOnceByAGateway(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	g, _ := startGateway(t, c.config(c.start()))
	waitForSync(t, g, c)
	key := testproof.New(t)
	token := c.mint(map[string]any{"cnf": map[string]any{"jkt": key.Thumbprint}})
	r := core.Request{Token: token, Scheme: "DPoP", Method: "GET", URL: ordersURL, DPoP: newDPoPProof(t, key, token, nil)}

	var all sync.WaitGroup
	reasons := make(chan core.Reason, 50)
	for range cap(reasons) {
		all.Go(func() {
			_, err := g.Validate(context.Background(), r)
			if err == nil {
				reasons <- ""
			} else {
				reasons <- core.ReasonOf(err)
			}
		})
	}
	all.Wait()
	close(reasons)

	taken := 0
	for reason := range reasons {
		if reason == "" {
			taken++
		} else if reason != core.ProofUsed {
			t.Errorf("refused as %q", reason)
		}
	}
	assert.Equal(t, 1, taken)
}

// TestAGatewayFullOfProofsRefuses checks that a gateway rejects new proofs when its replay cache is full.
func TestAGatewayFullOfProofsRefuses(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	cfg := c.config(c.start())
	cfg.MaxProofs = 2
	g, _ := startGateway(t, cfg)
	waitForSync(t, g, c)
	key := testproof.New(t)
	token := c.mint(map[string]any{"cnf": map[string]any{"jkt": key.Thumbprint}})
	ask := func(proof string) error {
		_, err := g.Validate(context.Background(), core.Request{Token: token, Scheme: "DPoP", Method: "GET", URL: ordersURL, DPoP: proof})
		return err
	}
	first := newDPoPProof(t, key, token, nil)
	for _, proof := range []string{first, newDPoPProof(t, key, token, nil)} {
		require.NoError(t, ask(proof))
	}
	err := ask(newDPoPProof(t, key, token, nil))
	assert.Equal(t, core.ProofsFull, core.ReasonOf(err), "one more: %v", err)
	err = ask(first)
	assert.Equal(t, core.ProofUsed, core.ReasonOf(err), "an old one: %v", err)
}

func TestOpaqueBoundTokensNeedProofOfPossession(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	g, _ := startGateway(t, c.config(c.start()))
	waitForSync(t, g, c)

	key, cert := testproof.New(t), []byte("a certificate")
	answer := func(cnf any) map[string]any {
		return map[string]any{
			"active": true, "client_id": "a", "sub": "a", "exp": time.Now().Unix() + 600, "ev": "1.0", "iss": issuer, "cnf": cnf,
		}
	}
	c.mu.Lock()
	c.opaque["kr1_jkt"] = answer(map[string]any{"jkt": key.Thumbprint})
	c.opaque["kr1_x5t"] = answer(map[string]any{"x5t#S256": clientcert.Thumbprint(cert)})
	c.opaque["kr1_odd"] = answer([]string{"jkt"})
	c.mu.Unlock()

	for _, tt := range []struct {
		r    core.Request
		want core.Reason
	}{
		{core.Request{Token: "kr1_jkt", Scheme: "DPoP", DPoP: newDPoPProof(t, key, "kr1_jkt", nil)}, ""},
		{core.Request{Token: "kr1_jkt"}, core.Bound},
		{core.Request{Token: "kr1_x5t", ClientCert: cert}, ""},
		{core.Request{Token: "kr1_x5t"}, core.Bound},
		{core.Request{Token: "kr1_odd", ClientCert: cert}, core.Bound},
	} {
		tt.r.Method = "GET"
		tt.r.URL = ordersURL
		_, err := g.Validate(context.Background(), tt.r)
		assert.Equal(t, tt.want, reasonOrNone(err), "%s by %q", tt.r.Token, tt.r.Scheme)
	}
}
