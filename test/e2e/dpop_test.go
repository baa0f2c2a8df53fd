package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tools/proc"
)

// dpopClient requests tokens bound to its DPoP key.
type dpopClient struct {
	w      *testEnv
	key    *testproof.Key
	client proc.Client
	url    string // token endpoint, from the metadata
}

// dpopResponse holds the relevant parts of a token response.
type dpopResponse struct {
	status int
	header http.Header
	Error  string `json:"error"`
	Type   string `json:"token_type"`
	Token  string `json:"access_token"`
}

func (t *dpopResponse) want(tb testing.TB, what string, status int, code string) {
	tb.Helper()
	assert.Equal(tb, status, t.status, "%s: %q", what, t.Error)
	assert.Equal(tb, code, t.Error, what)
}

func (p *dpopClient) proof(nonce string) string {
	c := testproof.NewClaims("POST", p.url, time.Now().Unix())
	if nonce != "" {
		c["nonce"] = nonce
	}
	return p.key.SignProof(p.w.t, c)
}

// requestToken requests a token from a node with the given proof.
func (p *dpopClient) requestToken(t testing.TB, at *node, proof string) *dpopResponse {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, at.Base+"/oauth2/token",
		strings.NewReader("grant_type=client_credentials"))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.SetBasicAuth(p.client.ID, p.client.Secret)
	req.Header["DPoP"] = []string{proof}
	resp, err := p.w.http.Do(req)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }() // only read
	out := &dpopResponse{status: resp.StatusCode, header: resp.Header}
	require.NoError(t, json.NewDecoder(resp.Body).Decode(out))
	return out
}

// fetchNonce returns a DPoP nonce from a node.
func (p *dpopClient) fetchNonce(t testing.TB, n *node) string {
	t.Helper()
	a := p.requestToken(t, n, p.proof(""))
	a.want(t, "a proof without nonce at "+n.name, http.StatusBadRequest, "use_dpop_nonce")
	require.NotEmpty(t, a.header.Get("DPoP-Nonce"), "no nonce came")
	return a.header.Get("DPoP-Nonce")
}

// TestBoundTokensOnThreeNodes checks that a proof is accepted once per cluster, even if the node that issued
// its nonce fails. A gateway must require the proof for a bound token.
func TestBoundTokensOnThreeNodes(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	var metadata struct {
		URL string `json:"token_endpoint"`
	}
	require.NoError(t, nodes[0].Call(w.stepContext(), http.MethodGet, "/.well-known/oauth-authorization-server", nil, &metadata))
	p := &dpopClient{w, testproof.New(t), w.client, metadata.URL}
	g := w.startGateway("gw1", nodes)

	t.Run("with any node's nonce, once in the cluster", func(t *testing.T) {
		defer w.useSubtest(t)()
		for i, giver := range nodes {
			proof := p.proof(p.fetchNonce(t, giver))
			first := p.requestToken(t, nodes[(i+1)%3], proof)
			first.want(t, "first", http.StatusOK, "")
			assert.Equal(t, "DPoP", first.Type)
			for _, at := range nodes {
				p.requestToken(t, at, proof).want(t, "again at "+at.name+" by a nonce of "+giver.name, http.StatusBadRequest, "invalid_dpop_proof")
			}
		}
	})
	t.Run("of many tries at once over all nodes one wins", func(t *testing.T) {
		defer w.useSubtest(t)()
		proof := p.proof(p.fetchNonce(t, nodes[1]))
		var all sync.WaitGroup
		won := make(chan string, 30)
		for i := range cap(won) {
			all.Go(func() {
				a := p.requestToken(t, nodes[i%3], proof)
				if a.status == http.StatusOK {
					won <- nodes[i%3].name
				} else if a.Error != "invalid_dpop_proof" {
					t.Errorf("%s: %d %q", nodes[i%3].name, a.status, a.Error)
				}
			})
		}
		all.Wait()
		assert.Len(t, won, 1)
	})
	t.Run("at the gateway", func(t *testing.T) {
		defer w.useSubtest(t)()
		token := p.requestToken(t, nodes[0], p.proof(p.fetchNonce(t, nodes[0]))).Token
		const at = "https://api.example/orders"
		proof := p.key.SignProof(t,
			testproof.WithChanges(testproof.NewClaims("GET", at, time.Now().Unix()), map[string]any{"ath": testproof.Hash(token)}))
		for _, step := range []struct {
			scheme, proof, reason string
			status                int
		}{
			{"Bearer", "", "bound_token", http.StatusUnauthorized}, {"DPoP", "", "bound_token", http.StatusUnauthorized},
			{"DPoP", proof, "", http.StatusNoContent}, {"DPoP", proof, "proof_used", http.StatusUnauthorized},
		} {
			header := http.Header{"Authorization": {step.scheme + " " + token}, "X-Forwarded-Method": {"GET"}, "X-Forwarded-Uri": {at}}
			if step.proof != "" {
				header["DPoP"] = []string{step.proof}
			}
			status, got, _ := w.get(g.Base+"/validate", "", header)
			assert.Equal(t, step.status, status, step.scheme)
			assert.Equal(t, step.reason, got.Get("X-Keyraft-Reason"), step.scheme)
		}
	})
	t.Run("the node that gave the nonce is killed and comes back", func(t *testing.T) {
		defer w.useSubtest(t)()
		giver := w.awaitLeader(nodes...)
		rest := without(nodes, giver)
		used, unused := p.proof(p.fetchNonce(t, giver)), p.proof(p.fetchNonce(t, giver))
		p.requestToken(t, rest[0], used).want(t, "first", http.StatusOK, "")
		giver.kill()
		w.awaitLeader(rest...) // they have another
		for what, proof := range map[string]string{"used": used, "unused": unused} {
			a := p.requestToken(t, rest[0], proof)
			a.want(t, what+", while its giver is gone", http.StatusBadRequest, "use_dpop_nonce")
			p.requestToken(t, rest[1], p.proof(a.header.Get("DPoP-Nonce"))).want(t, "with the nonce that came", http.StatusOK, "")
		}
		giver.run()
		w.awaitVoters(rest[0], 3)
		for _, at := range nodes {
			p.requestToken(t, at, used).want(t, fmt.Sprintf("used, at %s after its giver has started again", at.name), http.StatusBadRequest, "use_dpop_nonce")
		}
	})
}
