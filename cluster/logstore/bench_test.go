package logstore

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// BenchmarkBareApply measures raft alone on this package's stores, as a baseline for Keyraft's writes. It
// applies one 200-byte command at a time. The voters use loopback TCP and share a disk and a process.
func BenchmarkBareApply(b *testing.B) {
	for _, voters := range []int{1, 3} {
		b.Run(fmt.Sprintf("voters=%d", voters), func(b *testing.B) {
			leader := startBare(b, voters)
			command := make([]byte, 200)
			_, _ = rand.Read(command)
			var took []time.Duration
			for b.Loop() {
				begun := time.Now()
				if err := leader.Apply(command, 0).Error(); err != nil {
					b.Fatal(err)
				}
				took = append(took, time.Since(begun))
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2])/float64(time.Microsecond), "p50-us")
			b.ReportMetric(float64(took[len(took)*99/100])/float64(time.Microsecond), "p99-us")
		})
	}
}

// startBare starts the voters and returns the leader.
func startBare(b *testing.B, voters int) *raft.Raft {
	b.Helper()
	var members raft.Configuration
	var transports []raft.Transport
	for i := range voters {
		trans, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, voters, time.Second, hclog.NewNullLogger())
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() {
			trans.CloseStreams() // otherwise the remote ends keep running
			_ = trans.Close()
		})
		transports = append(transports, trans)
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint(i)), Address: trans.LocalAddr()})
	}

	leads := make(chan *raft.Raft, voters)
	for i, trans := range transports {
		r := startVoter(b, raft.ServerID(fmt.Sprint(i)), trans, members)
		go func() {
			select {
			case <-r.LeaderCh(): // true comes first
				leads <- r
			case <-b.Context().Done():
			}
		}()
	}

	leader := <-leads
	if err := leader.Barrier(0).Error(); err != nil {
		b.Fatal(err)
	}
	return leader
}

func startVoter(b *testing.B, id raft.ServerID, trans raft.Transport, members raft.Configuration) *raft.Raft {
	b.Helper()
	dir := b.TempDir()
	store, err := Open(dir+"/raft.db", Options{Fatal: func(err error) { b.Error(err) }})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = store.Close() })

	files, err := NewSnapshots(dir, 1, Options{Fatal: func(err error) { b.Error(err) }})
	if err != nil {
		b.Fatal(err)
	}

	c := raft.DefaultConfig()
	c.LocalID = id
	c.Logger = hclog.NewNullLogger()
	c.NoLegacyTelemetry = true
	c.SnapshotThreshold, c.SnapshotInterval = 1<<62, 24*time.Hour // Keyraft triggers snapshots itself, by size
	c.CommitTimeout = 10 * time.Millisecond

	if err := raft.BootstrapCluster(c, store.LogStore(), store.StableStore(), files, trans, members); err != nil {
		b.Fatal(err)
	}
	r, err := raft.NewRaft(c, noopFSM{}, store.LogStore(), store.StableStore(), files, trans)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = r.Shutdown().Error() })
	return r
}

// noopFSM is an FSM that discards all entries.
type noopFSM struct{ raft.FSM }

func (noopFSM) Apply(*raft.Log) any { return nil }

// BenchmarkStore measures one append of 200 bytes, and the check of 20,000 such entries at a start.
func BenchmarkStore(b *testing.B) {
	open := func(b *testing.B) *Store {
		b.Helper()
		store, err := Open(b.TempDir()+"/raft.db", Options{})
		require.NoError(b, err)
		b.Cleanup(func() { _ = store.Close() })
		return store
	}

	b.Run("append", func(b *testing.B) {
		entries := open(b).LogStore()
		var took []time.Duration
		for b.Loop() {
			begun := time.Now()
			if err := entries.StoreLog(&raft.Log{Index: uint64(len(took) + 1), Term: 1, Data: make([]byte, 200)}); err != nil {
				b.Fatal(err)
			}
			took = append(took, time.Since(begun))
		}

		slices.Sort(took)
		b.ReportMetric(float64(took[len(took)/2])/float64(time.Microsecond), "p50-us")
	})

	b.Run("verify", func(b *testing.B) {
		store := open(b)
		entries := newLogEntries(1, 20_000, 1)
		for _, entry := range entries {
			entry.Data = make([]byte, 200)
		}
		require.NoError(b, store.LogStore().StoreLogs(entries))

		for b.Loop() {
			if err := store.Verify(); err != nil {
				b.Fatal(err)
			}
		}
	})
}
