package gateway_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/clientcert"
	"github.com/keyraft/keyraft/internal/gateway"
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
		r    gateway.Request
		want gateway.Reason
	}{
		{"a bound token with its proof", gateway.Request{Token: jkt, Scheme: "dpop", DPoP: again}, ""},
		{"the same proof again", gateway.Request{Token: jkt, Scheme: "DPoP", DPoP: again}, gateway.ProofUsed},
		{"an API that refuses it", gateway.Request{Token: jkt, Scheme: "DPoP", DPoP: refused, API: "admin"}, gateway.InsufficientScope},
		{"uses no proof up", gateway.Request{Token: jkt, Scheme: "DPoP", DPoP: refused}, ""},
		{"as bearer token", gateway.Request{Token: jkt}, gateway.Bound},
		{"as bearer token with its proof", gateway.Request{Token: jkt, Scheme: "Bearer", DPoP: newDPoPProof(t, key, jkt, nil)}, gateway.Bound},
		{"a bearer token with the scheme DPoP",
			gateway.Request{Token: bearer, Scheme: "DPoP", DPoP: newDPoPProof(t, key, bearer, nil)}, gateway.Unbound},
		{"no proof", gateway.Request{Token: jkt, Scheme: "DPoP"}, gateway.Bound},
		{"the proof of another key", gateway.Request{Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, other, jkt, nil)}, gateway.BadProof},
		{"no ath", gateway.Request{Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, jkt, map[string]any{"ath": nil})}, gateway.BadProof},
		{"ath of another token", gateway.Request{Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, bearer, nil)}, gateway.BadProof},
		{"a proof that is none", gateway.Request{Token: jkt, Scheme: "DPoP", DPoP: "x"}, gateway.BadProof},
		{"two in one header", gateway.Request{
			Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, jkt, nil) + "," + newDPoPProof(t, key, jkt, nil),
		}, gateway.BadProof},
		{"another URL", gateway.Request{
			Token: jkt, Scheme: "DPoP", URL: "https://api.example/orders/8", DPoP: newDPoPProof(t, key, jkt, nil),
		}, gateway.BadProof},
		{"a URL that nobody told",
			gateway.Request{Token: jkt, Scheme: "DPoP", URL: "/orders/7", DPoP: newDPoPProof(t, key, jkt, nil)}, gateway.BadProof},
		{"another method", gateway.Request{Token: jkt, Scheme: "DPoP", Method: "DELETE", DPoP: newDPoPProof(t, key, jkt, nil)}, gateway.BadProof},
		{"a query is not looked at",
			gateway.Request{Token: jkt, Scheme: "DPoP", URL: ordersURL + "?a=b", DPoP: newDPoPProof(t, key, jkt, nil)}, ""},
		{"iat an hour ahead", gateway.Request{
			Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, jkt, map[string]any{"iat": time.Now().Unix() + 3600}),
		}, gateway.BadProof},
		{"iat two minutes ago", gateway.Request{
			Token: jkt, Scheme: "DPoP", DPoP: newDPoPProof(t, key, jkt, map[string]any{"iat": time.Now().Unix() - 120}),
		}, gateway.BadProof},
		{"a token of a certificate with it", gateway.Request{Token: x5t, ClientCert: cert}, ""},
		{"without it", gateway.Request{Token: x5t}, gateway.Bound},
		{"with another", gateway.Request{Token: x5t, ClientCert: []byte("another")}, gateway.Bound},
		{"with a proof instead", gateway.Request{
			Token: x5t, Scheme: "DPoP", DPoP: newDPoPProof(t, key, x5t, nil), ClientCert: cert,
		}, gateway.Unbound},
		{"a token of both, with both", gateway.Request{Token: both, Scheme: "DPoP", DPoP: newDPoPProof(t, key, both, nil), ClientCert: cert}, ""},
		{"a token of both, without the certificate", gateway.Request{Token: both, Scheme: "DPoP", DPoP: newDPoPProof(t, key, both, nil)}, gateway.Bound},
		{"a token of both, without the proof", gateway.Request{Token: both, ClientCert: cert}, gateway.Bound},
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
		if refusal, ok := errors.AsType[*gateway.Refusal](err); ok && tt.r.Scheme == "DPoP" && tt.want != gateway.Unbound {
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
	r := gateway.Request{Token: token, Scheme: "DPoP", Method: "GET", URL: ordersURL, DPoP: newDPoPProof(t, key, token, nil)}

	var all sync.WaitGroup
	reasons := make(chan gateway.Reason, 50)
	for range cap(reasons) {
		all.Go(func() {
			_, err := g.Validate(context.Background(), r)
			if err == nil {
				reasons <- ""
			} else {
				reasons <- gateway.ReasonOf(err)
			}
		})
	}
	all.Wait()
	close(reasons)

	taken := 0
	for reason := range reasons {
		if reason == "" {
			taken++
		} else if reason != gateway.ProofUsed {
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
		_, err := g.Validate(context.Background(), gateway.Request{Token: token, Scheme: "DPoP", Method: "GET", URL: ordersURL, DPoP: proof})
		return err
	}
	first := newDPoPProof(t, key, token, nil)
	for _, proof := range []string{first, newDPoPProof(t, key, token, nil)} {
		require.NoError(t, ask(proof))
	}
	err := ask(newDPoPProof(t, key, token, nil))
	assert.Equal(t, gateway.ProofsFull, gateway.ReasonOf(err), "one more: %v", err)
	err = ask(first)
	assert.Equal(t, gateway.ProofUsed, gateway.ReasonOf(err), "an old one: %v", err)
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
		r    gateway.Request
		want gateway.Reason
	}{
		{gateway.Request{Token: "kr1_jkt", Scheme: "DPoP", DPoP: newDPoPProof(t, key, "kr1_jkt", nil)}, ""},
		{gateway.Request{Token: "kr1_jkt"}, gateway.Bound},
		{gateway.Request{Token: "kr1_x5t", ClientCert: cert}, ""},
		{gateway.Request{Token: "kr1_x5t"}, gateway.Bound},
		{gateway.Request{Token: "kr1_odd", ClientCert: cert}, gateway.Bound},
	} {
		tt.r.Method = "GET"
		tt.r.URL = ordersURL
		_, err := g.Validate(context.Background(), tt.r)
		assert.Equal(t, tt.want, reasonOrNone(err), "%s by %q", tt.r.Token, tt.r.Scheme)
	}
}
