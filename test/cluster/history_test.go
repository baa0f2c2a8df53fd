package cluster_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// Operations on a key. A revocation can be repeated. Consuming a value or creating a client succeeds only
// once.
const (
	opRevoke = iota
	opConsume
	opCreate
	opRead
)

type input struct {
	op  int
	key string
}

// Outcomes of an operation.
const (
	gotDone    = iota // this operation created the key (a revocation may already exist)
	gotRefused        // another operation created the key
	gotUnknown        // may take effect now, later, or never
	gotFound          // a read found the key
	gotNothing        // a read did not find the key
)

var outcomes = [...]string{"done", "refused", "unknown", "found", "nothing"}

// model tracks whether each key exists.
var model = porcupine.Model{
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		byKey := map[string]int{}
		for _, o := range history {
			key := o.Input.(input).key
			i, ok := byKey[key]
			if !ok {
				i = len(parts)
				byKey[key] = i
				parts = append(parts, nil)
			}
			parts[i] = append(parts[i], o)
		}
		return parts
	},
	Init: func() any { return false },
	Step: func(s, in, out any) (bool, any) {
		there := s.(bool)
		switch out.(int) {
		case gotDone:
			return !there || in.(input).op == opRevoke, true
		case gotRefused, gotFound:
			return there, there
		case gotNothing:
			return !there, there
		default:
			return true, true
		}
	},
	DescribeOperation: func(in, out any) string {
		return fmt.Sprintf("%s %s: %s", [...]string{"revoke", "consume", "create", "read"}[in.(input).op], in.(input).key, outcomes[out.(int)])
	},
}

// history records client operations and their outcomes.
type history struct {
	began time.Time
	mu    sync.Mutex
	ops   []porcupine.Operation
	seqs  map[uint64]string // of acknowledged revocations
}

func (h *history) now() int64 { return time.Since(h.began).Nanoseconds() }

// do carries out one operation at a node.
func (h *history) do(t *testing.T, client int, n *cluster.Node, in input) {
	ctx, cancel := ctxFor(6 * time.Second)
	defer cancel()

	call := h.now()
	if in.op == opRead {
		v, err := n.View(ctx, state.Linearizable)
		if err == nil {
			h.add(client, in, call, h.now(), h.readOutcome(v, in.key))
		}
		return
	}

	r, err := n.Propose(ctx, commandOf(in))
	switch {
	case errors.Is(err, command.ErrOutcomeUnknown):
		h.add(client, in, call, int64(time.Hour), gotUnknown)
	case errors.Is(err, command.ErrUnavailable): // not applied, so no read may find it
	case err != nil:
		t.Errorf("a write failed with %v", err)
	case r.Reject == command.Accepted:
		h.add(client, in, call, h.now(), gotDone)
		if in.op != opConsume { // a node that applies too late answers it from the result alone
			assertReadsOwnWrite(t, n, in, r)
		}
		if in.op == opRevoke {
			h.checkSeq(t, r.Seq, in.key)
		}
	case r.Reject == command.AlreadyUsed, r.Reject == command.Exists:
		h.add(client, in, call, h.now(), gotRefused)
	default:
		t.Errorf("%v was refused: %v", in, r.Reject)
	}
}

func commandOf(in input) command.Command {
	switch in.op {
	case opRevoke:
		return revocation(in.key)
	case opConsume:
		return &command.Consume{Tenant: tenant, ValueKind: "code", Id: in.key, ExpiresAt: time.Now().Unix() + 3600}
	default:
		return &command.PutClient{Client: &state.Client{Tenant: tenant, Id: in.key}}
	}
}

func (h *history) readOutcome(v *state.View, key string) int {
	if v.Client(tenant, key) != nil || isRevoked(v, key) {
		return gotFound
	}
	return gotNothing
}

func (h *history) add(client int, in input, call, ret int64, out int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: in, Call: call, Output: out, Return: ret})
}

// checkSeq checks that different targets never share a sequence number (I5).
func (h *history) checkSeq(t *testing.T, seq uint64, key string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if other, ok := h.seqs[seq]; ok && other != key {
		t.Errorf("I5: seq %d names %s and %s", seq, other, key)
	}
	h.seqs[seq] = key
}

// injectRandomFault injects a fault into the cluster and repairs it after a while.
func injectRandomFault(c *testcluster.Cluster, random *rand.Rand) (what string) {
	nodes := c.Nodes()
	victim := nodes[random.IntN(len(nodes))]
	if random.IntN(3) > 0 { // mostly the leader
		for _, n := range nodes {
			if r := n.RunningNode(); r != nil && r.Status().State == "leader" {
				victim = n
			}
		}
	}

	pause := time.Duration(200+random.IntN(900)) * time.Millisecond
	switch random.IntN(5) {
	case 0, 1:
		what = "kill " + victim.Name
		victim.Kill()
		time.Sleep(pause)
		victim.Restart()
	case 2:
		what = "isolate " + victim.Name
		c.Net.IsolateNode(victim.Name)
		time.Sleep(pause)
		c.Net.HealAll()
	case 3:
		what = "freeze " + victim.Name
		c.Net.FreezeNode(victim.Name)
		time.Sleep(pause)
		c.Net.HealAll()
	case 4:
		what = "mute " + victim.Name
		c.Net.MuteNode(victim.Name)
		time.Sleep(pause)
		c.Net.HealAll()
	}

	time.Sleep(time.Duration(random.IntN(600)) * time.Millisecond)
	return what
}

// TestHistoriesAreLinearizable records operations on all nodes while leaders are killed, restarted,
// partitioned and frozen. Porcupine checks linearizability (I1, I2, I3). All nodes must end with equal chains
// and tables (I4).
func TestHistoriesAreLinearizable(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		for seed := range seedCount(1) {
			if !runHistory(t, uint64(seed)) {
				return
			}
		}
	})
}

const (
	historyTime = 10 * time.Second
	clients     = 6
	// newKeysEvery is how often clients switch to new keys. Few operations per key keep the search short.
	newKeysEvery = 400 * time.Millisecond
)

func runHistory(t *testing.T, seed uint64) bool {
	t.Helper()
	c := testcluster.StartWith(t, 3, testcluster.Options{Heartbeat: quickHeartbeat})
	h := &history{began: time.Now(), seqs: map[uint64]string{}}

	var wg sync.WaitGroup
	for client := range clients {
		random := rand.New(rand.NewPCG(seed, uint64(client)))
		wg.Go(func() {
			for time.Since(h.began) < historyTime {
				h.doRandomOp(t, c, client, random)
			}
		})
	}

	random := rand.New(rand.NewPCG(seed, 99))
	var troubles []string
	for time.Since(h.began) < historyTime {
		troubles = append(troubles, injectRandomFault(c, random))
	}
	wg.Wait()

	c.AwaitVoters(3)
	c.EqualChecksums()
	h.assertWritesKept(t, c)
	h.check(t, seed)

	done := 0
	for _, o := range h.ops {
		if o.Output.(int) == gotDone {
			done++
		}
	}
	t.Logf("seed %d: %d operations, %d writes acknowledged, %d keys of revocations, troubles: %v", seed, len(h.ops), done, len(h.seqs), troubles)
	assert.NotZero(t, done, "no write was acknowledged")
	return !t.Failed()
}

func (h *history) doRandomOp(t *testing.T, c *testcluster.Cluster, client int, random *rand.Rand) {
	nodes := c.Nodes()
	n := nodes[random.IntN(len(nodes))].RunningNode()
	if n == nil {
		time.Sleep(time.Millisecond)
		return
	}
	op := random.IntN(3)
	key := fmt.Sprintf("%d-%d-%d", op, int(time.Since(h.began)/newKeysEvery), random.IntN(8))
	if random.IntN(2) == 0 && op != opConsume { // consumed values cannot be read
		op = opRead
	}
	h.do(t, client, n, input{op, key})
	time.Sleep(time.Duration(random.IntN(4)) * time.Millisecond)
}

// assertWritesKept checks that every acknowledged write exists on every node (I1) and that nothing was
// created twice (I3).
func (h *history) assertWritesKept(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	counts := map[string]int{}
	for _, o := range h.ops {
		in := o.Input.(input)
		if o.Output.(int) != gotDone {
			continue
		}
		if in.op != opRevoke {
			counts[in.key]++
			assert.LessOrEqual(t, counts[in.key], 1, "I3: %s", in.key)
		}
		for _, n := range c.LiveNodes() {
			if in.op != opConsume && h.readOutcome(n.FSM().View(), in.key) != gotFound {
				t.Errorf("I1: %s lost %s", n.Name, in.key)
			}
		}
	}
}

func (h *history) check(t *testing.T, seed uint64) {
	t.Helper()
	result, info := porcupine.CheckOperationsVerbose(model, h.ops, 30*time.Second)
	if result == porcupine.Ok {
		return
	}
	path := filepath.Join(os.TempDir(), fmt.Sprintf("keyraft-history-%d.html", seed))
	t.Errorf("seed %d: the history of %d operations is %s (see %s: %v)", seed, len(h.ops), result, path, porcupine.VisualizePath(model, info, path))
}
