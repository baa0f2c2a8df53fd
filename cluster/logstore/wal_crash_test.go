package logstore

import (
	"errors"
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/internal/require"
)

// watchedStore calls watch before and after each Set.
type watchedStore struct {
	raft.StableStore
	watch func()
}

func (w watchedStore) Set(key, value []byte) error {
	w.watch()
	defer w.watch()
	return w.StableStore.Set(key, value)
}

// TestACrashWhileTheSegmentsChange copies the files before and after the list of segments changes. A third copy
// has lost all that needs no sync: the new end mark, and the deletion of segments. A start must accept each copy.
func TestACrashWhileTheSegmentsChange(t *testing.T) {
	t.Parallel()
	type span struct{ first, last uint64 }
	path := logPath(t)
	s := openStore(t, WAL, path, Options{})
	l := s.LogStore()
	var crashes []string
	meta := s.stores.wal.meta
	meta.store = watchedStore{meta.store, func() { crashes = append(crashes, copyStore(t, path)) }}
	appendEach(t, s, 1, 5, 1)
	for _, step := range []struct {
		name string
		do   func() error
		want [3]span // in the three copies
	}{
		{"a full segment", func() error { return l.StoreLogs(newLogEntries(6, 100, 1)) }, [3]span{{1, 100}, {1, 100}, {1, 100}}},
		{"a delete that ends in an old segment", func() error { return l.DeleteRange(91, 100) }, [3]span{{1, 100}, {1, 90}, {1, 90}}},
		{"a delete that ends in the newest segment", func() error {
			return errors.Join(l.StoreLogs(newLogEntries(91, 99, 2)), l.DeleteRange(96, 99))
		}, [3]span{{1, 99}, {1, 95}, {1, 95}}},
		{"a delete of the beginning", func() error { return l.DeleteRange(1, 92) }, [3]span{{1, 95}, {93, 95}, {93, 95}}},
		{"a delete of all entries", func() error { return l.DeleteRange(93, 95) }, [3]span{{93, 95}, {}, {}}},
		{"the first append after a snapshot", func() error { return l.StoreLogs(newLogEntries(500, 501, 3)) }, [3]span{{}, {}, {500, 501}}},
	} {
		crashes = nil
		unsynced := copyStore(t, path)
		require.NoError(t, step.do())
		copyFile(t, unsynced, path)
		for _, name := range listSegments(t, path) {
			info, err := os.Stat(name)
			require.NoError(t, err)
			copyFile(t, inWAL(unsynced, info.Name()), name)
		}
		if crashes = append(crashes, unsynced); len(crashes) != len(step.want) {
			t.Fatalf("%s: %d copies", step.name, len(crashes))
		}
		for i, want := range step.want {
			t.Log(step.name, "copy", i)
			again := openStore(t, WAL, crashes[i], Options{})
			assertLog(t, again.LogStore(), want.first, want.last)
			appendEach(t, again, want.last+1, want.last+1, 4)
			require.NoError(t, again.Close())
			require.NoError(t, openAndVerify(t, crashes[i], max(want.first, 1), want.last+1))
		}
	}
}
