package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/logstore"
)

// raftStopGrace is how long a stopping node waits for raft before it closes the connections to other nodes.
const raftStopGrace = time.Second

// Close transfers leadership, stops raft, and flushes and closes the stores. It waits until ctx ends at most.
// A second call waits for the first.
func (n *Node) Close(ctx context.Context) error {
	n.closing.Do(func() {
		go func() {
			defer close(n.ended)
			n.prepareStop(ctx)
			n.closed = n.release()
		}()
	})
	select {
	case <-n.ended:
		return n.closed
	case <-ctx.Done():
		return fmt.Errorf("the node did not stop in time: %w", context.Cause(ctx))
	}
}

func (n *Node) prepareStop(ctx context.Context) {
	if voters, err := n.group.voters(); err == nil && len(voters) > 1 && n.group.isLeader() {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		if err := n.transferrer.transferTo(ctx, ""); err != nil {
			n.log.Warn("leadership could not be handed over before the stop", "error", err)
		}
	}
	_ = n.last.save(func(_, _ logstore.Confirmation) bool { return false }) // closing the store reports a failure
	n.gossiper.pools.leaveAll()
}

// Kill stops the node like a crash, without a leadership transfer or a flush.
func (n *Node) Kill() {
	n.closing.Do(func() {
		defer close(n.ended)
		_ = n.group.mux.Close()
		n.cancel()
		n.shutdownRaft()
		_ = n.fsm.Kill()
		n.closed = n.release()
	})
	<-n.ended
}

func (n *Node) shutdownRaft() raft.Future {
	if n.stopping == nil {
		// hashicorp/raft v1.7 panics if it is shut down while the state machine installs a backup.
		for n.backups.installingBackup.Load() && n.folder.latch.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		n.stopping = n.group.raft.Shutdown()
	}
	return n.stopping
}

// release closes all open resources in reverse order. After a disk failure it closes the Raft log before it
// waits for raft, because raft may be blocked in a write.
func (n *Node) release() error {
	n.cancel()
	n.spawning.Lock()
	n.stopped = true
	n.spawning.Unlock()

	var errs []error
	switch {
	case n.group.raft != nil:
		// Raft waits for its calls to other nodes, and a restore waits for the followers. A silent node would
		// outlast the shutdown timeout.
		cutOff := time.AfterFunc(raftStopGrace, func() { _ = n.group.mux.Close() })
		stopping := n.shutdownRaft()
		if n.folder.latch.Err() != nil {
			errs = append(errs, n.folder.store.Close())
		}
		errs = append(errs, stopping.Error())
		cutOff.Stop()
	case n.group.transport != nil:
		errs = append(errs, n.group.transport.Close())
	}

	if n.group.peers != nil {
		n.group.peers.close()
	}
	if n.grpc != nil {
		n.grpc.Stop()
	}
	n.gossiper.pools.close()
	if n.group.mux != nil {
		errs = append(errs, n.group.mux.Close())
	}
	n.wg.Wait()

	if n.fsm != nil {
		errs = append(errs, n.fsm.Close())
	}
	if n.folder.store != nil {
		errs = append(errs, n.folder.store.Close())
	}
	return errors.Join(errs...)
}
