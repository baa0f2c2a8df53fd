package sim

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// checkChain checks that no other node had another hash chain at the same place in the log (I4).
func (w *world) checkChain(n *node, v *state.View) {
	applied := v.Applied()
	at := position{epoch: v.Epoch(), term: applied.Term, index: applied.Index}
	var first chainOwner
	w.model.change(func() {
		if _, ok := w.model.chains[at]; !ok {
			w.model.chains[at] = chainOwner{chain: applied.Chain, node: n.name}
		}
		first = w.model.chains[at]
	})
	if first.chain != applied.Chain {
		w.fail("I4", "%s and %s have different hash chains at index %d", first.node, n.name, at.index)
	}
}

// checkRejoin checks why a node gives up its data. No simulated fault damages data, so the only good reason
// is a restore that the cluster did not commit.
func (w *world) checkRejoin(n *node, reason error) {
	if !w.model.isRestoring() {
		w.fail("I4", "%s found that its data differs from the cluster's: %v", n.name, reason)
	}
	w.countEffect("rejoin")
}

// settle waits until all nodes are ready and have applied the leader's whole log, and may then compare them.
func (h *history) settle(compare bool) {
	h.await("the nodes to agree", func() bool {
		for _, n := range h.nodes {
			n.start() // a node may halt after the fault has ended
		}
		return h.haveNodesAgreed() && (!compare || h.compareNodes())
	})
	h.model.change(func() {
		for _, r := range h.model.restores {
			if r.settled.IsZero() {
				r.settled = time.Now()
			}
		}
		// Requests with a client that is probably gone would check nothing.
		h.model.clients = slices.DeleteFunc(h.model.clients, func(c *client) bool { return h.model.mayBeUndone(c.span) })
	})
}

func (w *world) haveNodesAgreed() bool {
	leader := findLeader(w.nodes)
	if leader == nil || leader.running() == nil {
		return false
	}
	want := leader.running().Status()
	if want.CommitIndex != want.LastIndex {
		return false
	}
	for _, n := range w.nodes {
		running := n.running()
		if running == nil {
			return false
		}
		s := running.Status()
		sameLog := s.Term == want.Term && s.LastIndex == want.LastIndex
		sameState := s.Epoch == want.Epoch && s.AppliedIndex == want.AppliedIndex
		if !s.Healthy || !sameLog || !sameState {
			return false
		}
	}
	return true
}

// compareNodes compares the stores of all nodes (I4), and each node's memory with its store. It returns
// false if a node has moved on in the meantime.
func (w *world) compareNodes() bool {
	var firstIndex uint64
	var firstSum [32]byte
	for i, n := range w.nodes {
		running := n.running()
		if running == nil {
			return false
		}

		awaitQuiet() // the store must not be in the middle of an entry
		v := running.LocalView()
		differs, lookups := v.CheckMemory(), v.CheckLookups()
		index, sum, err := running.FSM().Checksum()
		if i == 0 {
			firstIndex = index
			firstSum = sum
		}
		if err != nil || index != v.Index() || index != firstIndex {
			return false
		}

		w.checkChain(n, v)
		if sum != firstSum {
			w.fail("I4", "the stores of %s and %s differ at index %d", w.nodes[0].name, n.name, index)
		}
		if lookups != nil {
			w.fail("I4", "the lookups of %s differ from its records at index %d: %v", n.name, index, lookups)
		}
		if differs != nil {
			w.fail("I4", "the memory of %s differs from its store at index %d: %v", n.name, index, differs)
		}
	}
	return true
}

// checkTokens reads the newest tokens of a history again, after the cluster has recovered (I1, I2).
func (h *history) checkTokens(first int) {
	var recent []*token
	h.model.change(func() { recent = slices.Clone(h.model.tokens[max(first, len(h.model.tokens)-2):]) })
	for _, t := range recent {
		h.readToken(t)
	}
}

// checkEnd runs after the last history. The gateways must catch up, and every client and token is read again.
func (w *world) checkEnd() {
	h := &history{world: w, dice: newDice(w.plan.Seed, 1<<62)}
	w.change(func() { w.faults = "the last check" })
	for _, e := range w.edges {
		w.await(e.name+" to catch up", func() bool {
			leader := h.leader().running()
			g := e.gateway.Load()
			return leader != nil && g.IsFresh() && g.Status().Head == leader.LocalView().Head()
		})
	}
	h.awaitCompleteReceipt()
	for _, c := range w.model.clients {
		h.readClient(h.anyNode(), c)
	}
	for _, t := range w.model.tokens {
		h.readToken(t)
	}
	w.checkSecrets()
}

// checkSecrets searches the logs and the data folders for secrets and the newest tokens (I6).
func (w *world) checkSecrets() {
	awaitQuiet()
	secrets := slices.Clone(w.model.secrets)
	for _, t := range w.model.tokens[max(len(w.model.tokens)-10, 0):] {
		secrets = append(secrets, t.text)
	}
	search := func(place string, data []byte) {
		for _, secret := range secrets {
			if secret != "" && bytes.Contains(data, []byte(secret)) {
				w.fail("I6", "%s contains a secret in clear text", place)
			}
		}
	}
	var log []byte
	w.change(func() { log = w.log.Bytes() })
	search("the log", log)
	for _, n := range w.nodes {
		w.must(filepath.WalkDir(n.current().dir, func(path string, _ fs.DirEntry, _ error) error {
			data, _ := os.ReadFile(path) // a folder has no data
			search(n.name+"'s file "+filepath.Base(path), data)
			return nil
		}))
	}
}
