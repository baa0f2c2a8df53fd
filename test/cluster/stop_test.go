package cluster_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestAStopWaitsForNoEntryThatRaftForgot checks that a node stops and notifies proposers, although raft drops
// entries queued for the FSM at shutdown without responding.
func TestAStopWaitsForNoEntryThatRaftForgot(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		for range 4 { // raft drops them only sometimes
			var held atomic.Bool
			gate, arrived := make(chan struct{}), make(chan struct{}, 64)
			c := testcluster.StartWith(t, 1, testcluster.Options{BeforeApply: func(string, uint64) {
				if held.Load() {
					arrived <- struct{}{}
					<-gate
				}
			}})
			n := c.AnyNode()
			node := n.RunningNode()

			held.Store(true)
			var callers sync.WaitGroup
			for range 4 { // one entry is being applied, the others wait
				callers.Go(func() { _, _ = node.Propose(t.Context(), revocation("forgotten")) })
				time.Sleep(20 * time.Millisecond) // an entry of its own for each
			}
			<-arrived

			ended := make(chan struct{})
			go func() {
				defer close(ended)
				n.Kill()
			}()
			time.Sleep(50 * time.Millisecond) // raft has been notified
			held.Store(false)
			close(gate)

			select {
			case <-ended:
			case <-time.After(20 * time.Second):
				t.Fatal("the node doesn't end")
			}
			callers.Wait()
		}
	})
}
