package admission

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// testNode is a Controller whose probe returns only when the test says so. It needs synctest's clock.
type testNode struct {
	*Controller
	t       *testing.T
	stop    func()
	proceed chan struct{}

	mu               sync.Mutex
	started, refused map[string]int
}

func startTestNode(t *testing.T, queueTime time.Duration) *testNode {
	n := &testNode{t: t, proceed: make(chan struct{}), started: map[string]int{}, refused: map[string]int{}}
	n.Controller = New(Config{QueueTime: queueTime, Probe: func(ctx context.Context) {
		select {
		case <-n.proceed:
		case <-ctx.Done():
		}
	}})
	var err error
	n.stop, err = n.Start(t.Context())
	require.NoError(t, err)
	t.Cleanup(n.stop)
	return n
}

// arrive counts ProbeEvery requests and reports whether the last one had to queue.
func (n *testNode) arrive() (queues bool) {
	for range ProbeEvery {
		queues = n.MustQueue()
	}
	synctest.Wait()
	return queues
}

func (n *testNode) overload() {
	n.t.Helper()
	n.arrive()
	time.Sleep(SlowProbe)
	require.True(n.t, n.arrive(), "requests do not queue behind a slow probe")
}

// send queues count requests, and records their outcome under name.
func (n *testNode) send(name string, l Lane, share Share, count int) {
	for range count {
		go func() {
			admitted := n.Wait(l, share)
			n.mu.Lock()
			defer n.mu.Unlock()
			if admitted {
				n.started[name]++
			} else {
				n.refused[name]++
			}
		}()
	}
	synctest.Wait()
}

// finishRound ends the running probe after the given time.
func (n *testNode) finishRound(after time.Duration) {
	time.Sleep(after)
	n.proceed <- struct{}{}
	synctest.Wait()
}

func (n *testNode) expect(started, refused string) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	require.Equal(n.t, "map["+started+"]", fmt.Sprint(n.started), "started %v, refused %v; want [%s] and [%s]", n.started, n.refused, started, refused)
	require.Equal(n.t, "map["+refused+"]", fmt.Sprint(n.refused))
}

func TestNothingQueuesWhileProbesAreQuick(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		n := startTestNode(t, 0)
		for range 10 {
			n.arrive()
			time.Sleep(SlowProbe - time.Millisecond)
			require.False(t, n.arrive(), "a request queues")
			n.finishRound(0)
			time.Sleep(time.Hour)
		}
	})
}

// TestAStarvedNodeWithFewCallersRefusesNothing lets each round take a minute.
func TestAStarvedNodeWithFewCallersRefusesNothing(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		n := startTestNode(t, time.Millisecond)
		n.overload()
		n.send("a", Protocol, Share{1}, SafeLength)
		for n.Load(Protocol).Waiting > 0 {
			n.finishRound(time.Minute)
		}
		n.expect("a:512", "")
		assert.False(t, n.MustQueue(), "requests still queue")
	})
}

func TestAPauseOfTheProcessIsNoQueueTime(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		n := startTestNode(t, 0)
		n.overload()
		n.send("a", Protocol, Share{1}, 2*SafeLength)
		n.finishRound(time.Minute)
		n.expect("a:8", "")
	})
}

// TestAFloodDelaysOnlyItsOwnShare sends single requests behind the flood of one client.
func TestAFloodDelaysOnlyItsOwnShare(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		n := startTestNode(t, 0)
		n.overload()
		n.send("flood", Protocol, Share{1, 1}, 1000)
		n.send("other client", Protocol, Share{1, 2}, 1)
		n.send("other tenant", Protocol, Share{2, 1}, 2)
		n.send("revocation", Revocation, Share{1, 1}, 2)
		n.finishRound(0)
		n.expect("flood:3 other client:1 other tenant:2 revocation:2", "")
	})
}

func TestOnlyALongLaneRefuses(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		n := startTestNode(t, 10*time.Millisecond)
		n.overload()
		n.send("flood", Protocol, Share{1}, SafeLength+50)
		n.send("revocation", Revocation, Share{1}, 100)
		n.finishRound(20 * time.Millisecond)
		n.expect("flood:4 revocation:4", "flood:50")
		got := n.Load(Protocol)
		assert.EqualValues(t, 50, got.Refused)
		assert.Equal(t, SafeLength-4, got.Waiting)
		assert.GreaterOrEqual(t, got.Oldest, 20*time.Millisecond)
	})
}

func TestStopStartsEveryRequest(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		n := startTestNode(t, 0)
		n.overload()
		n.send("a", Page, Share{1}, 200)
		n.stop()
		synctest.Wait()
		n.expect("a:200", "")
		for range 3 {
			time.Sleep(time.Second)
			require.False(t, n.arrive(), "a request queues, and nobody would start it")
		}
	})
}

// TestThroughputHoldsAtTenTimesTheCapacity simulates a node that starts 8 requests in each round of 4 ms. One client sends ten
// times as many for five seconds, and then few.
func TestThroughputHoldsAtTenTimesTheCapacity(t *testing.T) {
	t.Parallel()
	const capacity, round, floodRounds = 8, 4 * time.Millisecond, 1250
	c := New(Config{})
	l := &c.lanes[Protocol]
	neighbours := map[*waiter]bool{}

	step := func(flood int) (started int, longest time.Duration) {
		for i := range flood + 1 {
			w := &waiter{since: c.clock}
			if i < flood {
				l.push(Share{1, 1}, w)
			} else {
				l.push(Share{1, 2}, w)
				neighbours[w] = true
			}
		}

		c.takeOverdue(nil, 10*capacity, round)
		batch, _ := c.takeBatch(nil, capacity, false)
		for _, w := range batch {
			if !w.refused {
				started++
				longest = max(longest, c.clock-w.since)
				delete(neighbours, w)
			}
		}
		if len(neighbours) > 0 {
			t.Fatalf("the other client waits at %s", c.clock)
		}
		return started, longest
	}

	for range floodRounds {
		started, longest := step(10 * capacity)
		require.EqualValues(t, capacity, started, "requests started at %s", c.clock)
		if c.clock > 2*time.Second {
			require.LessOrEqual(t, longest, round, "longest wait at %s", c.clock)
		}
		most := 10 * capacity * int(DefaultQueueTime/round+1)
		require.LessOrEqual(t, l.byAge.Len(), most)
	}
	assert.GreaterOrEqual(t, l.refused, uint64(8*capacity*floodRounds))

	for end := c.clock + 2*time.Second; c.clock < end; {
		step(1)
	}
	assert.LessOrEqual(t, l.byAge.Len(), 0)
	assert.Empty(t, l.root.children)
	assert.False(t, l.newestFirst)
}

func TestBatchesFollowTheirCost(t *testing.T) {
	t.Parallel()
	c := &Controller{cores: 1}
	for _, one := range []struct {
		size int
		took time.Duration
		want int
	}{{50, batchTime, 50}, {50, 2 * batchTime, 25}, {50, 0, 100}, {50, time.Minute, minBatch}, {200, 0, maxBatch}, {0, 0, minBatch}} {
		got := c.resizeBatch(one.size, one.took, batchTime)
		assert.Equal(t, one.want, got, "after %d requests in %s", one.size, one.took)
	}
}

// TestRefusalsLeaveASlowNodeItsCPU gives refusals the cost that they have on a tenth of a core.
func TestRefusalsLeaveASlowNodeItsCPU(t *testing.T) {
	t.Parallel()
	var budget refusalBudget
	var total, refusing, round time.Duration
	for total < time.Minute {
		budget.earn(round)
		took := time.Duration(budget.allowance()) * 200 * time.Microsecond
		budget.spend(took)
		round = batchTime + took
		total += round
		refusing += took
	}
	assert.GreaterOrEqual(t, refusing, total/20, "%s", total)
	assert.LessOrEqual(t, refusing, total/12)
}

func TestBatchesStaySmallWhileHandlersRefuseThem(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		n := startTestNode(t, 0)
		n.overload()
		n.send("a", Protocol, Share{1}, 400)
		for range 3 {
			for range minBatch {
				n.PaceRefusal(t.Context())
			}
			n.finishRound(0)
		}
		n.expect("a:24", "")
		n.finishRound(0)
		n.finishRound(0)
		n.expect("a:48", "")
	})
}

func TestAFinishedFloodIsRefusedNotServed(t *testing.T) {
	t.Parallel()
	c := New(Config{QueueTime: time.Millisecond})
	for range SafeLength + 10 {
		c.lanes[Protocol].push(Share{1}, new(waiter))
	}
	c.takeOverdue(nil, 0, longestRound)
	batch, _ := c.takeBatch(nil, 20, false)
	for i, w := range batch {
		assert.Equal(t, i < 10, w.refused, "request %d", i)
	}
}

func TestRefusalsOfHandlersHaveARate(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		c := New(Config{})
		c.cores = 1
		begun := time.Now()
		for range refusalBurst {
			c.PaceRefusal(t.Context())
		}
		assert.Zero(t, time.Since(begun))
		for range 4000 {
			c.PaceRefusal(t.Context())
		}
		assert.Equal(t, time.Second, time.Since(begun))
		for range 100_000 {
			require.LessOrEqual(t, c.reserveRefusal(), longestDelay)
		}
		time.Sleep(2 * time.Second)
		delay := c.reserveRefusal()
		assert.LessOrEqual(t, delay, time.Duration(0), "after the flood, a refusal waits for %s", delay)
	})
}

func TestOnlyTheWholeSecretEarnsAClientsShare(t *testing.T) {
	t.Parallel()
	c := NewCallers()
	hash := func(header, id, secret string) Credential { return c.Hash([]byte(header), []byte(id), []byte(secret)) }
	basic := hash("Basic right", "", "")
	form := hash("", "orders", "right")
	c.Remember(basic, "acme", "orders")
	own := c.ShareOf(basic, "any", "10.0.0.1")
	c.Remember(form, "acme", "orders")
	c.Remember(hash("", "orders", ""), "acme", "orders")
	assert.NotEqualValues(t, unknownCallers, own[0], "the client's two credentials have different shares")
	assert.Equal(t, own, c.ShareOf(form, "other", "10.0.0.1"), "the client's two credentials have different shares")
	for _, other := range []Credential{
		hash("Basic wrong", "", ""), hash("", "orders", "wrong"), hash("", "orders", ""), hash("", "billing", "right"),
	} {
		assert.EqualValues(t, unknownCallers, c.ShareOf(other, "acme", "10.0.0.1")[0], "a caller without the secret counts as known")
	}
	c.Forget(form)
	assert.EqualValues(t, unknownCallers, c.ShareOf(form, "acme", "10.0.0.1")[0], "a rejected credential keeps its share")
}

// TestThePipeProbeReturns runs rounds with the real probe and the real clock.
func TestThePipeProbeReturns(t *testing.T) {
	t.Parallel()
	c := New(Config{})
	stop, err := c.Start(t.Context())
	require.NoError(t, err)
	defer stop()
	c.queueing.Store(true)
	var wg sync.WaitGroup
	for i := range SafeLength {
		wg.Go(func() {
			assert.True(t, c.Wait(Admin, Share{uint64(i % 7)}), "a request of a short queue was refused")
		})
	}
	testwait.Until(t, "all requests to wait", func() bool { return c.Load(Admin).Waiting == SafeLength })
	c.checkProbe()
	wg.Wait()
}

func BenchmarkCalmRequest(b *testing.B) {
	c := New(Config{})
	stop, err := c.Start(b.Context())
	require.NoError(b, err)
	defer stop()
	callers := NewCallers()
	header := []byte("Basic b3JkZXJzOmtyc18wMTIzNDU2Nzg5YWJjZGVmMDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYg==")
	for b.Loop() {
		if c.MustQueue() {
			c.Wait(Protocol, Share{})
		}
		callers.Remember(callers.Hash(header, nil, nil), "default", "orders")
	}
}
