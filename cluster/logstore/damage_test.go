package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// appendEach stores each entry with its own sync.
func appendEach(t *testing.T, s *Store, from, to, term uint64) {
	t.Helper()
	for _, entry := range newLogEntries(from, to, term) {
		require.NoError(t, s.LogStore().StoreLog(entry))
	}
}

// copyStore copies the file of a store, as a killed process leaves it. It returns the copy's path.
func copyStore(t *testing.T, path string) string {
	t.Helper()
	to := logPath(t)
	require.NoError(t, os.CopyFS(filepath.Dir(to), os.DirFS(filepath.Dir(path))))
	return to
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	return raw
}

// damageEntry flips a bit in the data of an entry. It writes in place, because a store may have mapped the file.
func damageEntry(t *testing.T, path string, index uint64) {
	t.Helper()
	changed := bytes.ReplaceAll(readFile(t, path), fmt.Appendf(nil, "command %d of", index), fmt.Appendf(nil, "commanD %d of", index))
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.Write(changed)
	require.NoError(t, errors.Join(err, file.Close()))
}

// openAndVerify returns what a start would report. Without an error, the log must be first to last.
func openAndVerify(t *testing.T, path string, first, last uint64) error {
	t.Helper()
	s, err := Open(path, Options{})
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	if err = s.Verify(); err == nil {
		assertLog(t, s.LogStore(), first, last)
	}
	return err
}

// TestAStartFindsEachDamagedEntry checks that no damaged entry passes for an unfinished write, not even the last (I1).
func TestAStartFindsEachDamagedEntry(t *testing.T) {
	t.Parallel()
	good := logPath(t)
	appendEach(t, openStore(t, good, Options{}), 1, 3, 1)
	for index := uint64(1); index <= 3; index++ {
		path := copyStore(t, good)
		damageEntry(t, path, index)
		err := openAndVerify(t, path, 1, 3)
		assert.True(t, IsDamaged(err), "entry %d is damaged, but the start reports: %v", index, err)
	}
}

// TestACrashInsideAnAppend builds the files that a power loss can leave during an append. The log must keep
// the older entries and accept new ones.
func TestACrashInsideAnAppend(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, path, Options{})
	appendEach(t, s, 1, 5, 1)
	require.NoError(t, s.LogStore().DeleteRange(1, 2))
	oldMeta := readFile(t, path)[:2*os.Getpagesize()] // bbolt writes a meta page only after it has synced the data
	require.NoError(t, s.LogStore().StoreLogs(newLogEntries(6, 100, 1)))
	for name, test := range map[string]struct {
		tear func(file []byte)
		last uint64
	}{
		"nothing is lost":       {func([]byte) {}, 100},
		"the meta page is lost": {func(file []byte) { copy(file, oldMeta) }, 5},
		"some data is lost too": {func(file []byte) {
			copy(file, oldMeta)
			clear(file[bytes.Index(file, []byte("command 6 ")):][:80])
		}, 5},
	} {
		t.Log(name)
		crashed := copyStore(t, path)
		file := readFile(t, crashed)
		test.tear(file)
		require.NoError(t, os.WriteFile(crashed, file, 0o600))
		again := openStore(t, crashed, Options{})
		assertLog(t, again.LogStore(), 3, test.last)
		appendEach(t, again, test.last+1, test.last+1, 2)
		require.NoError(t, openAndVerify(t, copyStore(t, crashed), 3, test.last+1))
	}
}

// TestTheScrubSeesWhatAStartWouldSee damages an entry under a running log. After the repair that a node makes,
// the next start must work.
func TestTheScrubSeesWhatAStartWouldSee(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, path, Options{})
	require.NoError(t, s.LogStore().StoreLogs(newLogEntries(1, 80, 1)))
	assertScrubNames := func(want uint64) {
		t.Helper()
		damaged, err := s.Scrub(t.Context(), 78, func(int) {})
		require.NoError(t, err)
		require.Equal(t, want, damaged)
	}
	assertScrubNames(0)
	damageEntry(t, path, 25)
	assertScrubNames(25)
	require.NoError(t, s.LogStore().DeleteRange(0, 25))
	appendEach(t, s, 81, 81, 1)
	require.NoError(t, openAndVerify(t, copyStore(t, path), 26, 81))
	assertScrubNames(0)
}

// TestTheScrubTakesNoDeletedEntryForDamage deletes entries during a scrub, as a snapshot does.
func TestTheScrubTakesNoDeletedEntryForDamage(t *testing.T) {
	t.Parallel()
	for _, deleted := range []uint64{40, 80} {
		s := openStore(t, logPath(t), Options{})
		require.NoError(t, s.LogStore().StoreLogs(newLogEntries(1, 80, 1)))
		damaged, err := s.Scrub(t.Context(), 78, func(int) { require.NoError(t, s.LogStore().DeleteRange(0, deleted)) })
		assert.Zero(t, damaged, "after a delete up to %d, the scrub names entry %d", deleted, damaged)
		assert.NoError(t, err, "after a delete up to %d, the scrub names entry %d", deleted, damaged)
	}
}

// TestTheLogFollowsAModel appends, deletes at both ends, skips ahead as after an installed snapshot, and starts
// again. A second goroutine reads, and must never find damage.
func TestTheLogFollowsAModel(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	path := logPath(t)
	terms := map[uint64]uint64{}
	first, next := uint64(1), uint64(1)
	for round := range uint64(12) {
		s := openStore(t, path, Options{CacheEntries: 1})
		l := s.LogStore()
		stop := make(chan struct{})
		var reader sync.WaitGroup
		reader.Go(func() { readUntil(t, s, stop) })
		for step := range uint64(20) {
			within := first + random.Uint64N(max(next-first, 1))
			switch random.IntN(8) {
			case 0:
				require.NoError(t, l.DeleteRange(0, within))
				first = min(within+1, next)
			case 1:
				require.NoError(t, l.DeleteRange(within, next))
				next = within
			case 2:
				require.NoError(t, l.DeleteRange(0, next))
				first = 1 + random.Uint64N(next+50)
				next = first
			default:
				entries := newLogEntries(next, next+random.Uint64N(25), round*20+step+1)
				require.NoError(t, l.StoreLogs(entries))
				for _, entry := range entries {
					terms[entry.Index] = entry.Term
					next++
				}
			}
			for index := max(first, 3) - 2; index <= next+1; index++ {
				var got raft.Log
				err := l.GetLog(index, &got)
				if stored := index >= first && index < next; stored && got.Term != terms[index] || !stored && !errors.Is(err, raft.ErrLogNotFound) {
					t.Errorf("round %d, log %d to %d: entry %d has term %d: %v", round, first, next-1, index, got.Term, err)
				}
			}
		}
		close(stop)
		reader.Wait()
		require.NoError(t, s.Close())
	}
}

func readUntil(t *testing.T, s *Store, stop <-chan struct{}) {
	t.Helper()
	for {
		select {
		case <-stop:
			return
		default:
		}
		first, _ := s.log.FirstIndex() // a failure trips the latch
		_ = s.log.GetLog(first, &raft.Log{})
		if s.IsFileGone() {
			t.Error("the file of a sound log counts as gone")
			return
		}
	}
}

func TestAVoteSurvivesOneDamagedMetaPage(t *testing.T) {
	t.Parallel()
	for page := range 2 {
		path := logPath(t)
		s := openStore(t, path, Options{})
		key := []byte("LastVoteCand")
		require.NoError(t, s.StableStore().Set(key, []byte("n1")))
		require.NoError(t, s.StableStore().Set(key, []byte("n2")))
		require.NoError(t, s.Close())
		file, err := os.ReadFile(path)
		require.NoError(t, err)
		file[page*os.Getpagesize()+64] ^= 1 // the transaction ID, which the page's checksum covers
		require.NoError(t, os.WriteFile(path, file, 0o600))
		vote, err := openStore(t, path, Options{}).StableStore().Get(key)
		require.NoError(t, err, "meta page %d: %q", page, vote)
		assert.Equal(t, "n2", string(vote), "meta page %d", page)
	}
}

func TestAStartFindsADamagedTermOrVote(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s, err := Open(path, Options{})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	appendEach(t, s, 1, 2, 1)
	require.NoError(t, s.WriteVote(Vote{Term: 7, VoteTerm: 6, Candidate: []byte("10.0.0.1:9764")}))
	require.NoError(t, openAndVerify(t, copyStore(t, path), 1, 2))
	const zeros = "\x00\x00\x00\x00\x00\x00\x00"
	for _, stored := range []string{keyTerm + zeros + "\x07", keyVoteTerm + zeros + "\x06", keyCandidate + "10.0.0.1"} {
		flipped := []byte(stored)
		flipped[len(flipped)-1] ^= 2
		damaged := copyStore(t, path)
		require.NoError(t, os.WriteFile(damaged, bytes.ReplaceAll(readFile(t, damaged), []byte(stored), flipped), 0o600))
		assert.ErrorIs(t, openAndVerify(t, damaged, 1, 2), errDamaged, "%q", stored)
	}
}

func TestOlderReleasesShareTheTerm(t *testing.T) {
	t.Parallel()
	older, err := openBolt(filepath.Join(t.TempDir(), "raft.db"))
	require.NoError(t, err)
	defer func() { _ = older.Close() }()
	stores := []raft.StableStore{older, boltEngine{older}}
	for i, writer := range stores {
		want := uint64(7 + i)
		require.NoError(t, writer.SetUint64([]byte(keyTerm), want))
		got, err := stores[1-i].GetUint64([]byte(keyTerm))
		assert.Equal(t, want, got, "%T", writer)
		assert.NoError(t, err, "%T", writer)
	}
}
