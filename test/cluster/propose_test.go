package cluster_test

import (
	"errors"
	"math"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestAWriteSucceedsOnlyOnceItsNodeAppliedIt checks that a committed write does not succeed while the node still holds
// the old data. The caller would answer with that data.
func TestAWriteSucceedsOnlyOnceItsNodeAppliedIt(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		slow := newGate()
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, BeforeApply: func(node string, _ uint64) {
			if node == "x1" {
				slow.pass()
			}
		}})
		leader, late := c.Nodes()[0], c.Nodes()[1]

		slow.close()
		defer slow.open()
		keyed := command.WithKey(t.Context(), command.Key{1}, [8]byte{})
		create := &command.PutClient{Client: &state.Client{Tenant: tenant, Id: "late"}}

		c.WaitFor("the commit", func() bool {
			ctx, cancel := ctxFor(time.Second)
			defer cancel()
			r, err := late.Propose(command.WithKey(ctx, command.Key{1}, [8]byte{}), create)
			require.Error(t, err, "the write has the result %+v, but the node has not applied it", r)
			return leader.LocalView().Client(tenant, "late") != nil && errors.Is(err, command.ErrOutcomeUnknown)
		})

		// A one-time value would be lost with an unknown outcome, and its caller needs only the result.
		c.WaitFor("a result without the state", func() bool {
			ctx, cancel := ctxFor(time.Second)
			defer cancel()
			r, err := late.Propose(command.WithKey(ctx, command.Key{2}, [8]byte{}),
				&command.Consume{Tenant: tenant, ValueKind: "jti", Id: "1", ExpiresAt: math.MaxInt32})
			return err == nil && r.Err() == nil
		})

		slow.open()
		c.WaitFor("the retry", func() bool {
			r, err := late.Propose(keyed, create)
			require.NoError(t, r.Err())
			return err == nil
		})
		assert.NotNil(t, late.LocalView().Client(tenant, "late"), "the node does not hold the write that it has acknowledged")
	})
}

func TestWritesBehindAnUnfinishedEntryShareTheNext(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		slow := newGate()
		c := testcluster.StartWith(t, 1, testcluster.Options{BeforeApply: func(string, uint64) { slow.pass() }})
		leader := c.Nodes()[0]
		slow.close()
		const writes = 20
		indexes := make(chan uint64, writes)
		for i := range writes {
			go func() {
				result, err := leader.Propose(t.Context(),
					&command.Consume{Tenant: tenant, ValueKind: "jti", Id: strconv.Itoa(i), ExpiresAt: math.MaxInt32})
				assert.NoError(t, err, "write %d", i)
				indexes <- result.Index
			}()
			synctest.Wait() // so that the writes arrive one by one
		}
		slow.open()
		entries := map[uint64]bool{}
		for range writes {
			entries[<-indexes] = true
		}
		assert.LessOrEqual(t, len(entries), 2, "%d", writes)
	})
}

func TestAFewBusyWritersShareEachEntry(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{BeforeApply: func(string, uint64) { time.Sleep(2 * time.Millisecond) }})
		leader := c.Nodes()[0]
		const writers, rounds = 4, 25
		before := leader.LocalView().Applied().Index
		var running sync.WaitGroup
		for writer := range writers {
			running.Go(func() {
				for round := range rounds {
					time.Sleep(time.Duration(1+writer) * 100 * time.Microsecond) // the way to its client and back
					id := strconv.Itoa(writer*rounds + round)
					_, err := leader.Propose(t.Context(), &command.Consume{Tenant: tenant, ValueKind: "jti", Id: id, ExpiresAt: math.MaxInt32})
					assert.NoError(t, err)
				}
			})
		}
		running.Wait()
		assert.Less(t, leader.LocalView().Applied().Index-before, uint64(rounds+5), "log entries")
	})
}
