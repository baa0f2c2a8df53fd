package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/internal/require"
	"github.com/keyraft/keyraft/storage"
)

// appendEach stores each entry with its own sync.
func appendEach(t *testing.T, s *Store, from, to, term uint64) {
	t.Helper()
	for _, entry := range newLogEntries(from, to, term) {
		require.NoError(t, s.LogStore().StoreLog(entry))
	}
}

func inWAL(path, name string) string { return filepath.Join(filepath.Dir(path), WALDir, name) }

// listSegments returns the paths of the segments, oldest first.
func listSegments(t *testing.T, path string) []string {
	t.Helper()
	found, err := filepath.Glob(inWAL(path, "*.wal"))
	require.NoError(t, err)
	return found
}

// copyStore copies the files of a store, as a killed process leaves them. It returns the copy's path.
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

func changeFile(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, change(readFile(t, path)), 0o600))
}

func copyFile(t *testing.T, to, from string) {
	t.Helper()
	require.NoError(t, os.WriteFile(to, readFile(t, from), 0o600))
}

// readWAL returns the content of the segments by name.
func readWAL(t *testing.T, path string) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, name := range listSegments(t, path) {
		files[name] = string(readFile(t, name))
	}
	return files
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

// TestNoDamagedByteShortensTheWAL changes each byte of the newest segment in turn. raft-wal alone drops
// acknowledged entries for most of them without an error (K27, I1).
func TestNoDamagedByteShortensTheWAL(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, WAL, path, Options{})
	appendEach(t, s, 1, 3, 1)
	path = copyStore(t, path)
	name := listSegments(t, path)[0]
	whole := bytes.TrimRight(readFile(t, name), "\x00")
	whole = append(whole, make([]byte, 8)...)
	refused := 0
	for at := range whole {
		changed := bytes.Clone(whole)
		changed[at] ^= 0x10
		require.NoError(t, os.WriteFile(name, changed, 0o600))
		if err := openAndVerify(t, path, 1, 3); IsDamaged(err) {
			refused++
		} else if err != nil {
			t.Fatalf("byte %d: %v", at, err)
		}
	}
	if refused < len(whole)/2 {
		t.Errorf("only %d of %d changes were found", refused, len(whole))
	}
}

// TestDamageToTheWALIsFound checks that a start refuses each damage, and destroys no segment.
func TestDamageToTheWALIsFound(t *testing.T) {
	t.Parallel()
	good, other := logPath(t), logPath(t)
	appendEach(t, openStore(t, WAL, other, Options{}), 1, 120, 1)
	s := openStore(t, Bolt, good, Options{})
	appendEach(t, s, 1, 10, 1)
	beforeMove := copyStore(t, good)
	require.NoError(t, s.MoveLog(WAL))
	beforeSegments := copyStore(t, good)
	appendEach(t, s, 11, 120, 1)
	beforeVote := copyStore(t, good)
	require.NoError(t, s.StableStore().SetUint64([]byte(keyTerm), 2))
	newest := func(path string) string { return listSegments(t, path)[1] }
	oldest := func(path string) string { return listSegments(t, path)[0] }
	remove := func(paths ...string) {
		for _, path := range paths {
			require.NoError(t, os.RemoveAll(path))
		}
	}
	for name, damage := range map[string]func(path string){
		"the newest segment is missing":   func(path string) { remove(newest(path)) },
		"it is missing with the end mark": func(path string) { remove(newest(path), inWAL(path, endFile)) },
		"the newest segment is empty":     func(path string) { require.NoError(t, os.Truncate(newest(path), 0)) },
		"the newest segment is cut short": func(path string) { require.NoError(t, os.Truncate(newest(path), 200)) },
		"an old segment is missing":       func(path string) { remove(oldest(path)) },
		"an old segment is cut short":     func(path string) { require.NoError(t, os.Truncate(oldest(path), 2000)) },
		"a bit in an old segment": func(path string) {
			changeFile(t, oldest(path), func(b []byte) []byte { return bytes.Replace(b, []byte("command 25 "), []byte("commanD 25 "), 1) })
		},
		"a bit in the list of segments": func(path string) {
			changeFile(t, path, func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(`"MinIndex":1,`), []byte(`"MinIndex":3,`)) })
		},
		"the folder is missing": func(path string) { remove(inWAL(path, "")) },
		"the folder is another log's": func(path string) {
			remove(inWAL(path, ""))
			require.NoError(t, os.CopyFS(inWAL(path, ""), os.DirFS(inWAL(other, ""))))
		},
		"the marker is missing": func(path string) {
			bolt, err := openBolt(path)
			require.NoError(t, err)
			require.NoError(t, errors.Join(bolt.DeleteRange(0, markerIndex), bolt.Close()))
		},
		"the bbolt file is missing":            func(path string) { remove(path) },
		"the bbolt file is from before a move": func(path string) { copyFile(t, path, beforeMove) },
		"the bbolt file lacks a vote":          func(path string) { copyFile(t, path, beforeVote) },
		"the bbolt file lacks segments, and the end mark is missing": func(path string) {
			copyFile(t, path, beforeSegments)
			remove(inWAL(path, endFile))
		},
	} {
		path := copyStore(t, good)
		damage(path)
		before := readWAL(t, path)
		if err := openAndVerify(t, path, 1, 120); !IsDamaged(err) {
			t.Errorf("%s: %v", name, err)
		}
		if !maps.Equal(before, readWAL(t, path)) {
			t.Errorf("%s: the start has changed the segments", name)
		}
	}
	path := copyStore(t, good)
	changeFile(t, inWAL(path, endFile), func(b []byte) []byte { return append(b, 1) })
	require.NoError(t, openAndVerify(t, path, 1, 120))
	remove(newest(path))
	if err := openAndVerify(t, path, 1, 120); !IsDamaged(err) {
		t.Errorf("after a damaged end mark was written anew: %v", err)
	}
}

// TestACrashInsideAnAppend builds the files that a power loss can leave during an append. The log must keep
// the older entries and accept new ones. raft-wal alone refuses all appends if the write had sealed a segment.
func TestACrashInsideAnAppend(t *testing.T) {
	t.Parallel()
	for name, last := range map[string]uint64{"a small append": 20, "an append that seals the segment": 100} {
		path := logPath(t)
		s := openStore(t, WAL, path, Options{})
		appendEach(t, s, 1, 5, 1)
		require.NoError(t, s.LogStore().DeleteRange(1, 2))
		before := copyStore(t, path)
		require.NoError(t, s.LogStore().StoreLogs(newLogEntries(6, last, 1)))
		written := readFile(t, listSegments(t, path)[0])
		begin := bytes.Index(written, []byte("command 6 "))
		end := len(bytes.TrimRight(written, "\x00"))
		for tear, test := range map[string]struct {
			from, to int // these bytes did not reach the disk
			last     uint64
		}{
			"nothing": {0, 0, last}, "the beginning": {begin - 12, begin + 68, 5}, "some data": {begin, begin + 5, 5}, "the end": {end - 8, end, 5},
		} {
			t.Log(name, "lacks", tear)
			crashed := copyStore(t, before)
			torn := bytes.Clone(written)
			clear(torn[test.from:test.to])
			require.NoError(t, os.WriteFile(listSegments(t, crashed)[0], torn, 0o600))
			again := openStore(t, WAL, crashed, Options{})
			assertLog(t, again.LogStore(), 3, test.last)
			appendEach(t, again, test.last+1, test.last+1, 2)
			require.NoError(t, openAndVerify(t, copyStore(t, crashed), 3, test.last+1))
		}
	}
}

// TestAFailedSegmentClosesTheLatch keeps raft-wal from creating its next segment. raft-wal only logs that.
func TestAFailedSegmentClosesTheLatch(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, WAL, path, Options{})
	obstacle := inWAL(path, fmt.Sprintf("%020d-%016x.wal", 101, 1))
	require.NoError(t, os.Mkdir(obstacle, 0o700))
	if err := s.LogStore().StoreLogs(newLogEntries(1, 100, 1)); !errors.Is(err, storage.ErrBroken) || !errors.Is(err, fs.ErrExist) {
		t.Errorf("the append: %v", err)
	}
	_ = s.Close()
	require.NoError(t, os.Remove(obstacle))
	again := openStore(t, WAL, path, Options{})
	appendEach(t, again, 101, 101, 1)
	assertLog(t, again.LogStore(), 1, 101)
}

// TestTheScrubSeesWhatAStartWouldSee damages bytes that the running log never reads. After the repair that a
// node makes, the next start must work (D11).
func TestTheScrubSeesWhatAStartWouldSee(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ segment, at int }{
		"the header of an old segment": {0, 9}, "the first frame of the newest segment": {1, 32},
	} {
		path := logPath(t)
		s := openStore(t, WAL, path, Options{})
		appendEach(t, s, 1, 80, 1)
		scrub := func() uint64 {
			damaged, err := s.Scrub(t.Context(), 78, func(int) {})
			require.NoError(t, err)
			return damaged
		}
		if damaged := scrub(); damaged != 0 {
			t.Fatalf("%s: entry %d of a sound log is damaged", name, damaged)
		}
		changeFile(t, listSegments(t, path)[test.segment], func(b []byte) []byte { b[test.at] ^= 0x40; return b })
		if damaged := scrub(); damaged != 78 {
			t.Fatalf("%s: the scrub names entry %d", name, damaged)
		}
		require.NoError(t, s.LogStore().DeleteRange(0, 78))
		appendEach(t, s, 81, 81, 1)
		if err := openAndVerify(t, copyStore(t, path), 79, 81); err != nil || scrub() != 0 {
			t.Errorf("%s: after the repair: %v", name, err)
		}
	}
}

// TestBothStoresFollowAModel appends, deletes at both ends, skips ahead as after an installed snapshot, starts
// again and moves the log. A second goroutine reads and scrubs, and must never find damage.
func TestBothStoresFollowAModel(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	path := logPath(t)
	terms := map[uint64]uint64{}
	first, next := uint64(1), uint64(1)
	for round := range uint64(12) {
		s := openStore(t, []Kind{WAL, WAL, WAL, Bolt}[round%4], path, Options{CacheEntries: 1, SegmentBytes: 1 << 10})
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
		if s.Kind() == Bolt {
			return // its scrub reads the running log, and so needs committed entries
		}
		if damaged, err := s.Scrub(t.Context(), markerIndex, func(int) {}); damaged != 0 || err != nil || s.IsFileGone() {
			t.Errorf("the scrub of a sound log: entry %d, %v", damaged, err)
			return
		}
	}
}

// TestAMoveSurvivesACrashAtEachStep copies the files before each step of a move. Each copy must hold the whole
// log and the vote, and must then move in both directions (I1, I8).
func TestAMoveSurvivesACrashAtEachStep(t *testing.T) {
	t.Parallel()
	const first, last = 500, 1600 // two chunks
	forBothKinds(t, func(t *testing.T, from Kind) {
		path := logPath(t)
		s := openStore(t, from, path, Options{})
		require.NoError(t, s.LogStore().StoreLogs(newLogEntries(first, last, 1)))
		require.NoError(t, s.WriteVote(Vote{Term: 7, VoteTerm: 7, Candidate: []byte("n1")}))
		var crashes []string
		s.opts.Fault = func(string) error { crashes = append(crashes, copyStore(t, path)); return nil }
		require.NoError(t, s.MoveLog(map[Kind]Kind{WAL: Bolt, Bolt: WAL}[from]))
		if len(crashes) < 6 || s.Kind() == from {
			t.Fatalf("%d steps have led to %s", len(crashes), s.Kind())
		}
		for step, crashed := range append(crashes, copyStore(t, path)) {
			assertOlderReleaseIsSafe(t, crashed, first, last)
			for _, to := range []Kind{WAL, Bolt} {
				path := copyStore(t, crashed)
				again := openStore(t, to, path, Options{})
				appendEach(t, again, last+1, last+1, 7)
				vote, err := again.ReadVote()
				if err != nil || vote.Term != 7 || string(vote.Candidate) != "n1" || again.Kind() != to || (to == WAL) != (len(listSegments(t, path)) > 0) {
					t.Errorf("step %d, then to %s: the store is %s, the vote %+v, %v", step, to, again.Kind(), vote, err)
				}
				if inBolt, _ := again.stores.bolt.FirstIndex(); (inBolt == markerIndex) != (to == WAL) {
					t.Errorf("step %d, then to %s: the bbolt file begins at %d", step, to, inBolt)
				}
				require.NoError(t, errors.Join(again.Close(), openAndVerify(t, path, first, last+1)))
			}
		}
	})
}

// assertOlderReleaseIsSafe reads only the bbolt file, as a release without raft-wal does. That release must
// refuse the file or see the whole log.
func assertOlderReleaseIsSafe(t *testing.T, path string, first, last uint64) {
	t.Helper()
	old, err := OpenVote(path)
	require.NoError(t, err)
	defer func() { _ = old.Close() }()
	if old.Verify() == nil {
		assertLog(t, old.LogStore(), first, last)
	}
}

func TestAVoteSurvivesOneDamagedMetaPage(t *testing.T) {
	t.Parallel()
	for page := range 2 {
		path := logPath(t)
		s := openStore(t, WAL, path, Options{})
		key := []byte("LastVoteCand")
		require.NoError(t, s.StableStore().Set(key, []byte("n1")))
		require.NoError(t, s.StableStore().Set(key, []byte("n2")))
		require.NoError(t, s.Close())
		file, err := os.ReadFile(path)
		require.NoError(t, err)
		file[page*os.Getpagesize()+64] ^= 1 // the transaction ID, which the page's checksum covers
		require.NoError(t, os.WriteFile(path, file, 0o600))
		vote, err := openStore(t, WAL, path, Options{}).StableStore().Get(key)
		if err != nil || string(vote) != "n2" {
			t.Errorf("meta page %d: the vote is %q, %v; want n2", page, vote, err)
		}
	}
}
