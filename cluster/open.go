package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/snapshots"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// open loads the node's identity, opens its stores and the cluster port, checks that the state, snapshots and
// log are consistent, and starts raft.
func (n *Node) open(ctx context.Context) error {
	if err := os.MkdirAll(n.cfg.DataDir, 0o700); err != nil {
		return fmt.Errorf("create the data folder: %w", err)
	}
	if err := CheckDataFolder(n.cfg.DataDir); err != nil {
		return err
	}
	n.space.UpdateOwnLevel(false) // on a full disk, the start needs the space of the ballast

	if err := n.initIdentity(ctx); err != nil {
		return err
	}
	if err := n.openCheckedStores(); err != nil {
		return err
	}
	if n.removal.wasRemoved() {
		return ErrRemoved
	}

	if err := n.openPort(); err != nil {
		return err
	}

	config := n.raftConfig()
	if err := n.folder.reconcileStores(config); err != nil {
		return err
	}
	if c := n.fsm.View().Cluster(); c != nil && c.GetId() != n.id.ClusterID {
		return n.dataFolderError("the state belongs to cluster %s, but %s to cluster %s", c.GetId(), identityFile, n.id.ClusterID)
	}
	if err := n.folder.claimFolder(); err != nil {
		return err
	}

	n.reader.committedEpoch.Store(max(n.fsm.View().Epoch(), 1)) // a leader confirms this state before it is served
	n.integrity.chains.forget()                                 // a snapshot may have replaced the state
	n.integrity.chains.record(pointOf(n.fsm.View()))
	n.last.resume()

	if err := n.integrity.prepareRejoin(config); err != nil {
		return err
	}
	if n.pendingBootstrap() {
		if err := n.bootstrapRaft(config); err != nil {
			return err
		}
	}

	logs := guardedLog{
		watchedLog: n.folder.logs, store: n.folder.store, fsm: n.fsm, space: n.space, integrity: n.integrity, ahead: n.folder.adapter.ahead,
	}
	var err error
	n.group.raft, err = raft.NewRaft(config, n.folder.adapter, logs, n.folder.store.StableStore(), n.folder.snapshots, n.group.transport)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	n.group.transport.Attach(n.group.raft)
	return nil
}

// initIdentity loads the node's identity. If the data folder is empty, it obtains an identity by creating or
// joining a cluster.
func (n *Node) initIdentity(ctx context.Context) error {
	if n.keys != nil {
		var err error
		if n.id, err = loadIdentity(n.cfg.DataDir, n.keys); err != nil {
			return err
		}
	}
	if n.id != nil {
		if n.id.NodeID != n.cfg.NodeID {
			return fmt.Errorf("the data folder belongs to node %q, not to %q: set --node-id %s, or give another --data-dir", n.id.NodeID, n.cfg.NodeID, n.id.NodeID)
		}
		return n.folder.checkLogFile()
	}

	switch {
	case n.cfg.Bootstrap != nil:
		return n.createCluster()
	case n.cfg.Join != nil:
		got, err := requestJoin(ctx, &n.cfg, *n.cfg.Join)
		if err != nil {
			return fmt.Errorf("join the cluster: %w", err)
		}
		if got.sealText != "" {
			if err := n.cfg.Join.SaveSealKeys(got.sealText); err != nil {
				return fmt.Errorf("store the cluster's sealing key: %w", err)
			}
			n.cfg.ShareSealKeys = got.sealText
		}

		n.id = got.id
		n.keys = got.keys
		n.joinedAt.Store(got.index)
		if err := n.id.save(n.cfg.DataDir); err != nil || got.voteFrom == nil {
			return err
		}

		// Old entries and lagging members still count this ID as a voter, whose promises this node does not know.
		// After a crash at this point, checkLogFile makes the plan.
		plan := rejoinPlan{Reason: "it replaces a node with the same ID", Moved: true, LogEnd: *got.voteFrom}
		plan.Vote.Term = got.voteFrom.Term
		return plan.save(n.cfg.DataDir)
	default:
		return errors.New("the data folder is empty: create a cluster with --bootstrap, or join one with --join ADDR --join-token TOKEN")
	}
}

func (n *Node) openStores(salvage bool) error {
	n.folder.latch = storage.NewLatch(n.haltForStore)
	n.folder.latch.OnPause = func(what string, took time.Duration) {
		n.log.Warn("this process was paused during a disk write, as by a hypervisor, a CPU limit or SIGSTOP; the disk has not failed",
			"write", what, "took", took)
	}
	logs := logstore.Options{
		Latch: n.folder.latch, Stall: n.cfg.Storage.Stall,
		Observe: n.observeDisk,
		Fault:   n.cfg.LogFault,
		Salvage: salvage, UnsafeNoSync: n.cfg.UnsafeNoSync,
	}
	var err error
	if n.folder.store, err = logstore.Open(filepath.Join(n.cfg.DataDir, logFile), logs); err != nil {
		return err
	}

	n.folder.logs = &watchedLog{LogStore: n.folder.store.LogStore(), halt: n.cfg.Fatal}

	o := n.cfg.Storage
	o.Latch = n.folder.latch
	o.Logger = n.log
	n.folder.snapshots = snapshots.New(snapshots.Config{
		Dir: filepath.Join(n.cfg.DataDir, snapshotsDir), ClusterID: n.id.ClusterID, NodeID: n.id.NodeID,
		Storage: o, Room: n.space.CheckRoom, Observe: n.observeDisk,
	})
	n.fsm, err = fsm.Open(fsm.Config{
		Dir: filepath.Join(n.cfg.DataDir, "state"), Storage: o, Halt: n.haltForStore, Observe: n.observeView, Logger: n.log,
	})
	if err != nil {
		return err
	}

	n.progress.observeView(n.fsm.View())
	n.folder.adapter = &adapter{
		env: n.env, log: n.folder.logs, snapshots: n.folder.snapshots, halt: n.cfg.Fatal, before: n.cfg.BeforeApply,
		chains: &n.integrity.chains, applied: n.scrubber.captureState, timed: n.recordApply,
		ahead: &lookahead{fsm: n.fsm, log: n.folder.logs},
		sizes: logSizes{step: n.cfg.SnapshotLog / marksPerSnapshot}, due: make(chan struct{}, 1),
		damaged: func(cause error) { n.spawnTracked(func() { n.scrubber.stopForDamage(n.ctx, cause) }) },
	}
	return nil
}

// observeView wakes goroutines that wait for the new state v and checks whether this node was removed from
// the cluster. The state machine calls it after every change, so it must not block.
func (n *Node) observeView(v *state.View) {
	n.integrity.chains.record(pointOf(v))
	n.progress.observeView(v)
	if row := v.Node(n.id.NodeID); row != nil && row.GetRemoved() && hasSerial(row, n.id.certSerial()) {
		n.removal.noteRemoved()
	}
}

func (n *Node) openPort() error {
	var err error
	n.group.mux, err = transport.Listen(transport.Config{
		BindAddr: n.cfg.BindAddr, AdvertiseAddr: n.cfg.AdvertiseAddr, ClusterID: n.id.ClusterID,
		Certificate: n.id.tlsCertificate, Authorities: n.id.caPool, Check: n.checkPeer,
		Logger: n.log, Dial: n.cfg.Dial, Listen: n.cfg.Listen, Lookup: n.cfg.Lookup, Now: n.cfg.Now,
		Curves: n.cfg.Curves, VerifyChain: n.cfg.VerifyChain,
	})
	if err != nil {
		return err
	}
	n.group.peers = newPeers(n.group.mux, &n.group.addrs)
	n.group.transport, err = transport.NewRaft(n.group.mux.RaftLayer(), transport.RaftConfig{
		Logger: raftLogger(n.log), Route: n.locator.routeRaft, Ballot: n.integrity.mayVoteFor,
		LeaderTimeout: n.integrity.rejoinLeaderTimeout, Room: n.space.AdmitFromLeader, Log: n.folder.logs,
		Snapshots: receiver{n.folder.snapshots, n.fsm},
	})
	return err
}

// servePeers starts serving gRPC and join requests from other nodes. Raft must be running.
func (n *Node) servePeers() {
	listener, creds := n.group.mux.ListenerForGRPC()
	n.grpc = grpc.NewServer(append(transport.ServerOptions(), grpc.Creds(creds), transport.ContinueTraces(n.cfg.Tracer))...)
	peer.RegisterPeerServer(n.grpc, &server{node: n})
	n.wg.Go(func() { _ = n.grpc.Serve(listener) })
	n.wg.Go(func() { n.admission.acceptJoins(n.group.mux.JoinListener()) })
}

func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.id.NodeID)
	c.HeartbeatTimeout = n.cfg.HeartbeatTimeout
	c.ElectionTimeout = n.cfg.ElectionTimeout
	// No read relies on the lease. A short lease would only make the leader step down after a short pause.
	c.LeaderLeaseTimeout = max(n.cfg.HeartbeatTimeout/2, min(n.cfg.HeartbeatTimeout, 150*time.Millisecond))
	c.CommitTimeout = n.cfg.CommitTimeout // no request waits for it; see commits.go
	// Use no buffer: at shutdown, raft never completes buffered futures, so their callers would hang.
	c.BatchApplyCh = false
	c.MaxAppendEntries = transport.MaxAppendEntries
	c.NoLegacyTelemetry = true
	c.NoSnapshotRestoreOnStart = true // reconcileStores decides
	c.ShutdownOnRemove = false        // a removed node reports its removal, then exits
	// snapshotLoop triggers snapshots by log size, never by entry count.
	c.SnapshotThreshold = 1 << 62
	c.SnapshotInterval = 24 * time.Hour
	c.TrailingLogs = math.MaxUint64 // cutLog truncates the log
	c.Logger = raftLogger(n.log)
	return c
}
