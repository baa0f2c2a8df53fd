package tokens_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tokens"
)

const proofURL = "https://sts.example/oauth2/token"

// proofCluster holds the DPoP proof checkers of several nodes that share one state.
type proofCluster struct {
	*testEnv
	mu    sync.Mutex
	nodes map[string]*tokens.DPoPVerifier
	calls int
}

func newProofCluster(t testing.TB, ids ...string) *proofCluster {
	t.Helper()
	h := &proofCluster{testEnv: newTestEnv(t), nodes: make(map[string]*tokens.DPoPVerifier)}
	for _, id := range ids {
		h.start(t, id, 0)
	}
	return h
}

// start starts a node. It has no memory of an earlier node with the same ID.
func (h *proofCluster) start(t testing.TB, id string, limit int) {
	t.Helper()
	p, err := tokens.NewDPoPVerifier(tokens.DPoPConfig{
		Node: id, Shared: tokens.NewClusterKeys(h.ring), Now: h.now, Ask: h.callNode, Limit: limit,
	})
	require.NoError(t, err)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.nodes[id] = p
}

func (h *proofCluster) stop(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.nodes, id)
}

func (h *proofCluster) callNode(ctx context.Context, node, topic string, body []byte) ([]byte, error) {
	h.mu.Lock()
	p := h.nodes[node]
	h.calls++
	h.mu.Unlock()
	if p == nil || topic != tokens.TopicProofs {
		return nil, errors.New("that node is gone")
	}
	return p.HandleQuery(ctx, "", body)
}

func (h *proofCluster) nonce(t testing.TB, id, tenant string) string {
	t.Helper()
	n, err := h.nodes[id].NewNonce(h.view(), tenant)
	require.NoError(t, err)
	return n
}

// useProof validates and consumes a proof on a node.
func (h *proofCluster) useProof(id, proof string) error {
	s, err := h.nodes[id].Read(h.view(), "default", proof, verify.ProofExpect{Method: "POST", URL: proofURL})
	if err != nil {
		return err
	}
	return h.nodes[id].ConsumeProof(context.Background(), &s)
}

func (h *proofCluster) claims(jti, nonce string) map[string]any {
	c := testproof.WithChanges(testproof.NewClaims("POST", proofURL, h.now().Unix()), map[string]any{"jti": jti})
	if nonce != "" {
		c["nonce"] = nonce
	}
	return c
}

func TestProofIsTakenOnceInTheCluster(t *testing.T) {
	t.Parallel()
	p := testproof.New(t)
	for _, second := range []string{"n1", "n2", "n3"} {
		for _, first := range []string{"n1", "n2", "n3"} {
			h := newProofCluster(t, "n1", "n2", "n3")
			proof := p.SignProof(t, h.claims("j1", h.nonce(t, "n1", "default")))
			require.NoError(t, h.useProof(first, proof), "the first use, at %s", first)
			assert.ErrorIs(t, h.useProof(second, proof), oauth.InvalidDPoPProof, "first at %s, again at %s", first, second)
			other := p.SignProof(t, h.claims("j1", h.nonce(t, second, "default")))
			if second == "n1" { // the same jti with another nonce from the same node
				assert.ErrorIs(t, h.useProof("n2", other), oauth.InvalidDPoPProof, "the same jti again")
			}
		}
	}
}

func TestProofIsTakenOnceOfManyTries(t *testing.T) {
	t.Parallel()
	h := newProofCluster(t, "n1", "n2", "n3")
	proof := testproof.New(t).SignProof(t, h.claims("j1", h.nonce(t, "n2", "default")))
	results := make(chan error, 60)
	for i := range cap(results) {
		go func() { results <- h.useProof(fmt.Sprintf("n%d", i%3+1), proof) }()
	}
	taken := 0
	for range cap(results) {
		if err := <-results; err == nil {
			taken++
		} else if !errors.Is(err, oauth.InvalidDPoPProof) {
			t.Error(err)
		}
	}
	assert.Equal(t, 1, taken)
}

func TestNonce(t *testing.T) {
	t.Parallel()
	p := testproof.New(t)
	tests := []struct {
		name string
		err  oauth.Code // "" if accepted
		try  func(t *testing.T, h *proofCluster) error
	}{
		{"a nonce of the node itself is good", "", func(t *testing.T, h *proofCluster) error {
			return h.useProof("n1", p.SignProof(t, h.claims("j", h.nonce(t, "n1", "default"))))
		}},
		{"a nonce of another node is good where that node can be asked", "", func(t *testing.T, h *proofCluster) error {
			return h.useProof("n1", p.SignProof(t, h.claims("j", h.nonce(t, "n2", "default"))))
		}},
		{"without a nonce", oauth.UseDPoPNonce, func(t *testing.T, h *proofCluster) error {
			return h.useProof("n1", p.SignProof(t, h.claims("j", "")))
		}},
		{"of a node that is gone", oauth.UseDPoPNonce, func(t *testing.T, h *proofCluster) error {
			proof := p.SignProof(t, h.claims("j", h.nonce(t, "n2", "default")))
			h.stop("n2")
			return h.useProof("n1", proof)
		}},
		{"reused after restart, at the node itself", oauth.UseDPoPNonce, func(t *testing.T, h *proofCluster) error {
			proof := p.SignProof(t, h.claims("j", h.nonce(t, "n1", "default")))
			h.start(t, "n1", 0)
			return h.useProof("n1", proof)
		}},
		{"used before its node was restarted, at another", oauth.UseDPoPNonce, func(t *testing.T, h *proofCluster) error {
			proof := p.SignProof(t, h.claims("j", h.nonce(t, "n2", "default")))
			if err := h.useProof("n2", proof); err != nil {
				return err
			}
			h.start(t, "n2", 0)
			return h.useProof("n1", proof)
		}},
		{"of another tenant", oauth.UseDPoPNonce, func(t *testing.T, h *proofCluster) error {
			return h.useProof("n1", p.SignProof(t, h.claims("j", h.nonce(t, "n1", "acme"))))
		}},
		{"expired", oauth.UseDPoPNonce, func(t *testing.T, h *proofCluster) error {
			nonce := h.nonce(t, "n1", "default")
			h.advanceClock(tokens.NonceLifetime * time.Second)
			return h.useProof("n1", p.SignProof(t, h.claims("j", nonce)))
		}},
		{"a moment before it expires it is good", "", func(t *testing.T, h *proofCluster) error {
			nonce := h.nonce(t, "n1", "default")
			h.advanceClock((tokens.NonceLifetime - 1) * time.Second)
			return h.useProof("n1", p.SignProof(t, h.claims("j", nonce)))
		}},
		{"forged", oauth.UseDPoPNonce, func(t *testing.T, h *proofCluster) error {
			nonce := []byte(h.nonce(t, "n1", "default"))
			nonce[20] ^= 1
			return h.useProof("n1", p.SignProof(t, h.claims("j", string(nonce))))
		}},
		{"made up", oauth.UseDPoPNonce, func(t *testing.T, h *proofCluster) error {
			return h.useProof("n1", p.SignProof(t, h.claims("j", "AAAA")))
		}},
		{"of the key version before is good while it is kept", "", func(t *testing.T, h *proofCluster) error {
			nonce := h.nonce(t, "n1", "default")
			key, err := tokens.NewClusterKey(h.ring, tokens.KeyNonce, 2, h.now())
			if err != nil {
				return err
			}
			h.must(t, &command.PutClusterKey{NewVersion: true, Key: key})
			return h.useProof("n1", p.SignProof(t, h.claims("j", nonce)))
		}},
		{"a proof that is none", oauth.InvalidDPoPProof, func(_ *testing.T, h *proofCluster) error { return h.useProof("n1", "x") }},
		{"again 60 seconds later", oauth.InvalidDPoPProof, func(t *testing.T, h *proofCluster) error {
			proof := p.SignProof(t, h.claims("j", h.nonce(t, "n1", "default")))
			if err := h.useProof("n1", proof); err != nil {
				return err
			}
			h.advanceClock(60 * time.Second)
			return h.useProof("n1", proof)
		}},
		{"a node that remembers as many as it may refuses others", oauth.TemporarilyUnavailable, func(t *testing.T, h *proofCluster) error {
			h.start(t, "n1", 2)
			for i := range 2 {
				if err := h.useProof("n1", p.SignProof(t, h.claims(fmt.Sprint(i), h.nonce(t, "n1", "default")))); err != nil {
					return err
				}
			}
			return h.useProof("n2", p.SignProof(t, h.claims("one more", h.nonce(t, "n1", "default"))))
		}},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			err := tt.try(t, newProofCluster(t, "n1", "n2"))
			if tt.err == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorIs(t, err, tt.err)
			}
		})
	}
}

// TestNonceDoesNotLoop checks that a client that rotates over three nodes and always uses the newest nonce is
// never challenged twice.
func TestNonceDoesNotLoop(t *testing.T) {
	t.Parallel()
	h := newProofCluster(t, "n1", "n2", "n3")
	p, nonce, refused := testproof.New(t), "", 0
	for i := range 30 {
		id := fmt.Sprintf("n%d", i%3+1)
		err := h.useProof(id, p.SignProof(t, h.claims(fmt.Sprint(i), nonce)))
		if errors.Is(err, oauth.UseDPoPNonce) {
			refused++
		} else if err != nil {
			t.Fatal(err)
		}
		nonce = h.nonce(t, id, "default")
	}
	assert.Equal(t, 1, refused)
}

func TestProofsKeepToTheirKindOfQuestion(t *testing.T) {
	t.Parallel()
	h := newProofCluster(t, "n1")
	for _, body := range []string{"", "x", strings.Repeat("\x02", 41)} {
		if answer, err := h.nodes["n1"].HandleQuery(context.Background(), "n2", []byte(body)); err == nil {
			t.Errorf("a question of %d bytes was answered with %q", len(body), answer)
		}
	}
	// A peer whose clock is far ahead must not fill the memory for ever.
	proof := testproof.New(t).SignProof(t, h.claims("j", h.nonce(t, "n1", "default")))
	h.start(t, "n2", 0)
	s, err := h.nodes["n2"].Read(h.view(), "default", proof, verify.ProofExpect{Method: "POST", URL: proofURL})
	require.NoError(t, err)
	h.advanceClock(-time.Hour)
	assert.ErrorIs(t, h.nodes["n2"].ConsumeProof(context.Background(), &s), oauth.UseDPoPNonce)
	assert.Zero(t, h.nodes["n1"].CacheSize())
}

func TestHeld(t *testing.T) {
	t.Parallel()
	h := newProofCluster(t, "n1")
	p, other := testproof.New(t), testproof.New(t)
	const token, url = "the-access-token", "https://sts.example/userinfo"

	proof := func(by *testproof.Key, change map[string]any) string {
		c := testproof.WithChanges(testproof.NewClaims("GET", url, h.now().Unix()), map[string]any{
			"nonce": h.nonce(t, "n1", "default"), "ath": testproof.Hash(token),
		})
		return by.SignProof(t, testproof.WithChanges(c, change))
	}

	jkt := tokens.Subject{Tenant: "default", Bound: true, JKT: p.Thumbprint}
	x5t := tokens.Subject{Tenant: "default", Bound: true, X5T: "cert"}
	both := tokens.Subject{Tenant: "default", Bound: true, X5T: "cert", JKT: p.Thumbprint}
	bearer := tokens.Subject{Tenant: "default"}
	used := proof(p, nil)

	tests := []struct {
		name  string
		s     tokens.Subject
		shown tokens.Presented
		err   oauth.Code
	}{
		{"a bearer token as bearer token", bearer, tokens.Presented{Scheme: "bearer"}, ""},
		{"a bearer token with a certificate beside it", bearer, tokens.Presented{Scheme: "Bearer", X5T: "cert"}, ""},
		{"a bound token with its proof", jkt, tokens.Presented{Scheme: "dpop", Proof: used}, ""},
		{"the same proof again", jkt, tokens.Presented{Scheme: "DPoP", Proof: used}, oauth.InvalidDPoPProof},
		{"a bound token as bearer token", jkt, tokens.Presented{Scheme: "Bearer"}, oauth.InvalidToken},
		{"a bound token as bearer token, with its proof", jkt, tokens.Presented{Scheme: "Bearer", Proof: proof(p, nil)}, oauth.InvalidToken},
		{"a bearer token with the scheme DPoP", bearer, tokens.Presented{Scheme: "DPoP", Proof: proof(p, nil)}, oauth.InvalidToken},
		{"no proof", jkt, tokens.Presented{Scheme: "DPoP"}, oauth.InvalidDPoPProof},
		{"proof with another key", jkt, tokens.Presented{Scheme: "DPoP", Proof: proof(other, nil)}, oauth.InvalidDPoPProof},
		{"no ath", jkt, tokens.Presented{Scheme: "DPoP", Proof: proof(p, map[string]any{"ath": nil})}, oauth.InvalidDPoPProof},
		{"ath of another token", jkt, tokens.Presented{Scheme: "DPoP", Proof: proof(p, map[string]any{"ath": testproof.Hash("x")})},
			oauth.InvalidDPoPProof},
		{"ath of a prefix", jkt, tokens.Presented{Scheme: "DPoP", Proof: proof(p, map[string]any{"ath": testproof.Hash(token[:8])})},
			oauth.InvalidDPoPProof},
		{"htu of another endpoint", jkt, tokens.Presented{Scheme: "DPoP", Proof: proof(p, map[string]any{"htu": proofURL})},
			oauth.InvalidDPoPProof},
		{"no nonce", jkt, tokens.Presented{Scheme: "DPoP", Proof: proof(p, map[string]any{"nonce": nil})}, oauth.UseDPoPNonce},
		{"a token of a certificate with it", x5t, tokens.Presented{Scheme: "Bearer", X5T: "cert"}, ""},
		{"without it", x5t, tokens.Presented{Scheme: "Bearer"}, oauth.InvalidToken},
		{"with another", x5t, tokens.Presented{Scheme: "Bearer", X5T: "other"}, oauth.InvalidToken},
		{"with a proof instead", x5t, tokens.Presented{Scheme: "DPoP", X5T: "cert", Proof: proof(p, nil)}, oauth.InvalidToken},
		{"a token of both, with both", both, tokens.Presented{Scheme: "DPoP", X5T: "cert", Proof: proof(p, nil)}, ""},
		{"a token of both, without the certificate", both, tokens.Presented{Scheme: "DPoP", Proof: proof(p, nil)}, oauth.InvalidToken},
		{"a token that is bound in an unknown way", tokens.Subject{Tenant: "default", Bound: true},
			tokens.Presented{Scheme: "Bearer", X5T: "cert"}, oauth.InvalidToken},
	}

	for _, tt := range tests { // order matters, because one case is a replay
		t.Run(tt.name, func(t *testing.T) {
			tt.shown.Token = token
			tt.shown.Method = "GET"
			tt.shown.URL = url
			nonce, err := h.nodes["n1"].CheckPossession(context.Background(), h.view(), &tt.s, &tt.shown)
			assert.Equal(t, tt.shown.Proof != "", nonce != "", "nonce %q for the proof %q", nonce, tt.shown.Proof)
			if tt.err == "" {
				assert.NoError(t, err)
				return
			}

			var refusal *oauth.Error
			require.ErrorAs(t, err, &refusal)
			require.Equal(t, tt.err, refusal.Code())
			require.Equal(t, 401, refusal.Status())
			if tt.err != oauth.InvalidToken && !strings.HasPrefix(refusal.Challenge(), `DPoP algs="ES256 `) {
				t.Errorf("challenge %q", refusal.Challenge())
			}
			if tt.err == oauth.UseDPoPNonce && !strings.HasSuffix(refusal.Challenge(), `error="use_dpop_nonce"`) {
				t.Errorf("challenge %q", refusal.Challenge())
			}
		})
	}
}
