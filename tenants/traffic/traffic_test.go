package traffic

import (
	"context"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

type fixture struct {
	*Tracker
	node   *testnode.Node
	tenant *state.Tenant
	client *state.Client
	writes atomic.Int64
	isDown atomic.Bool
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{node: testnode.New(t, testnode.Options{})}
	f.node.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "shop", AuthMethod: "none"}})
	f.tenant = f.node.LocalView().Tenant("default")
	f.client = f.node.LocalView().Client("default", "shop")
	f.Tracker = New(Config{
		View: f.node.LocalView, Now: f.node.Now, AskOthers: func(context.Context, *Query) ([]*Report, bool) { return nil, true },
		Propose: func(ctx context.Context, c command.Command) (command.Result, error) {
			if f.isDown.Load() {
				return command.Result{}, command.ErrUnavailable
			}
			f.writes.Add(1)
			return f.node.Propose(ctx, c)
		},
	})
	return f
}

func TestSteadyUseIsSavedRarelyAndIdlenessNever(t *testing.T) {
	faketime.Run(t, func(t *testing.T) {
		f := newFixture(t)
		go f.Run(t.Context())
		for range 300 {
			f.node.AdvanceClock(time.Second)
			f.CountToken(f.tenant, f.client, false)
			time.Sleep(time.Second)
		}
		assert.EqualValues(t, 1, f.writes.Load(), "the first use")
		f.isDown.Store(true)
		time.Sleep(5 * batchPause)
		f.isDown.Store(false)
		time.Sleep(time.Hour)
		assert.EqualValues(t, 2, f.writes.Load(), "the last use, after the outage")
		restarted, err := New(f.cfg).DescribeClient(t.Context(), f.node.LocalView(), f.client)
		require.NoError(t, err)
		assert.Equal(t, f.node.LocalView().Clock()/1000, restarted.LastUsedAt)
	})
}

func TestCountsCoverOneDay(t *testing.T) {
	f := newFixture(t)
	for range 30 {
		f.node.AdvanceClock(time.Hour)
		f.CountToken(f.tenant, f.client, true)
	}
	assert.Len(t, f.Report(&Query{Client: credentialOf(f.client, "")}).Intervals, 24)
	f.node.AdvanceClock(4 * time.Hour)
	assert.EqualValues(t, 20, f.DescribeTenant(t.Context(), f.tenant).Tokens)
}

func TestMemoryIsBounded(t *testing.T) {
	tracker := New(Config{})
	for i := range int64(maxUses + 10) {
		tracker.note(Credential{CreatedAt: i}, 1)
		seriesOf(tracker.clients, Credential{CreatedAt: i})
	}
	assert.Equal(t, maxSeries, len(tracker.clients))
	assert.Equal(t, maxUses, len(tracker.uses))
}

// BenchmarkCountToken measures all that the counting adds to a token request.
func BenchmarkCountToken(b *testing.B) {
	for _, n := range []int{1, 100_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			tracker, tenant := New(Config{Now: time.Now}), &state.Tenant{Id: "default"}
			clients := make([]state.Client, n)
			for i := range clients {
				clients[i] = state.Client{Tenant: "default", Id: strconv.Itoa(i), Generation: 1}
			}
			before := measureHeap()
			for i := 0; b.Loop(); i++ {
				tracker.NoteClient(&clients[i%n], "s1")
				tracker.CountToken(tenant, &clients[i%n], true)
			}
			b.ReportMetric((measureHeap()-before)/1e6, "MB")
			runtime.KeepAlive(tracker)
			runtime.KeepAlive(clients)
		})
	}
}

func measureHeap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
