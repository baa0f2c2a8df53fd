package core_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// modelToken is a token and what the model knows of it.
type modelToken struct {
	text        string
	client      int
	epoch, head uint64 // when it was minted
}

// modelRevocation is an acknowledged revocation. lost is set if a restore dropped it before the gateway was
// certain to have seen it.
type modelRevocation struct {
	client int
	seq    uint64
	lost   bool
}

// TestGatewayAgreesWithModel runs random histories of revocations, lagging nodes, compactions, restores and truncated
// responses against three nodes. The published (epoch, head) must never decrease. Once in sync, the gateway
// must reject exactly the revoked tokens.
func TestGatewayAgreesWithModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				newModel(t, seed).run()
			})
		})
	}
}

type model struct {
	t       *testing.T
	rng     *rand.Rand
	c       *fakeCluster
	nodes   []*fakeNode
	g       *core.Gateway
	tokens  []modelToken
	revoked []modelRevocation
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 7)), c: newFakeCluster(t, "c1")}
	for range 3 {
		m.nodes = append(m.nodes, m.c.start())
	}
	cfg := m.c.config(m.nodes...)
	var epoch, head atomic.Uint64
	cfg.OnSync = func(e, h uint64) { // from one goroutine
		assert.GreaterOrEqual(t, e, epoch.Load(), "the epoch fell")
		if e == epoch.Load() {
			assert.GreaterOrEqual(t, h, head.Load(), "the head fell")
		}
		epoch.Store(e)
		head.Store(h)
	}
	m.g, _ = startGateway(t, cfg)
	return m
}

func (m *model) run() {
	for step := range 40 {
		m.step(step)
	}
	m.settle()
	if m.t.Failed() {
		m.t.Logf("%d tokens, %d revocations", len(m.tokens), len(m.revoked))
	}
}

func (m *model) step(step int) {
	n := m.nodes[m.rng.IntN(len(m.nodes))]
	switch p := m.rng.IntN(20); {
	case p < 6:
		client := m.rng.IntN(8)
		text := m.c.mint(map[string]any{"client_id": fmt.Sprint("c", client)})
		m.c.mu.Lock()
		m.tokens = append(m.tokens, modelToken{text, client, m.c.epoch, m.c.head})
		m.c.mu.Unlock()
		rejectionReason(m.g, text) // into the decision cache, if it can be verified
	case p < 11:
		client := m.rng.IntN(8)
		m.revoked = append(m.revoked, modelRevocation{client: client, seq: m.c.revoke("client", fmt.Sprint("c", client))})
	case p < 13:
		m.c.mu.Lock()
		n.limit.Store(m.rng.Uint64N(m.c.head + 1))
		m.c.mu.Unlock()
	case p < 15:
		n.limit.Store(1 << 63)
	case p == 15:
		m.c.compact()
	case p == 16:
		at := m.rng.IntN(300)
		n.intercept(n.truncateResponse(at))
	case p == 17:
		n.intercept(func(w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		})
	case p == 18:
		n.interceptor.Store(nil)
	case step > 10:
		if m.rng.IntN(2) == 0 {
			m.settle()
		}
		m.c.restore()
		head := m.g.Status().Head // everything at or below it was seen
		for i := range m.revoked {
			m.revoked[i].lost = m.revoked[i].lost || m.revoked[i].seq > head
		}
		for _, n := range m.nodes {
			n.limit.Store(1 << 63)
		}
	}

	if m.rng.IntN(8) == 0 {
		m.settle()
	}
}

// settle removes all faults, waits for the gateway to sync, and checks each token against the model.
func (m *model) settle() {
	m.t.Helper()
	for _, n := range m.nodes {
		n.limit.Store(1 << 63)
		n.interceptor.Store(nil)
	}
	waitForSync(m.t, m.g, m.c)
	for i, tok := range m.tokens {
		must, may := false, false
		for _, r := range m.revoked {
			if r.client == tok.client && tok.head < r.seq {
				may = true
				must = must || !r.lost
			}
		}
		switch got := rejectionReason(m.g, tok.text); {
		case must && got != core.Revoked:
			m.t.Errorf("token %d of client %d (head %d) was revoked and gets %q", i, tok.client, tok.head, got)
		case !may && got != "":
			m.t.Errorf("token %d of client %d (head %d) was not revoked and gets %q", i, tok.client, tok.head, got)
		}
	}
}
