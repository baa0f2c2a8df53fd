package logstore

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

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
