package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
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

// damageEntry flips a bit in the data of an entry.
func damageEntry(t *testing.T, path string, index uint64) {
	t.Helper()
	changed := bytes.ReplaceAll(readFile(t, path), fmt.Appendf(nil, "command %d of", index), fmt.Appendf(nil, "commanD %d of", index))
	overwrite(t, path, changed)
}

// overwrite writes in place, because a store may have mapped the file.
func overwrite(t *testing.T, path string, changed []byte) {
	t.Helper()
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

// TestACrashInsideAnAppendKeepsOlderEntries builds the files that a power loss can leave during an append. The log
// must keep the older entries and accept new ones.
func TestACrashInsideAnAppendKeepsOlderEntries(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, path, Options{})
	appendEach(t, s, 1, 5, 1)
	require.NoError(t, s.LogStore().DeleteRange(1, 2))

	oldStamp := readFile(t, path+StampSuffix)
	oldMeta := readFile(t, path)[:2*os.Getpagesize()] // bbolt writes a meta page only after it has synced the data
	require.NoError(t, s.LogStore().StoreLogs(newLogEntries(6, 100, 1)))

	for name, test := range map[string]struct {
		tear func(file []byte)
		last uint64
	}{
		"nothing is lost":       {func([]byte) {}, 100},
		"the meta page is lost": {func(file []byte) { copy(file, oldMeta) }, 5},
		"the meta page is torn after a sector": {func(file []byte) {
			for _, at := range []int{0, len(oldMeta) / 2} {
				copy(file[at+512:], bytes.Repeat([]byte{0xFF}, 512))
			}
		}, 100},
		"some data is lost too": {func(file []byte) {
			copy(file, oldMeta)
			clear(file[bytes.Index(file, []byte("command 6 ")):][:80])
		}, 5},
	} {
		t.Log(name)
		crashed := copyStore(t, path)
		file := readFile(t, crashed)
		test.tear(file)
		overwrite(t, crashed+StampSuffix, oldStamp)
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
				if index >= first && index < next {
					assert.Equal(t, terms[index], got.Term, "round %d: the term of entry %d: %v", round, index, err)
				} else {
					assert.ErrorIs(t, err, raft.ErrLogNotFound, "round %d: entry %d is outside %d to %d", round, index, first, next-1)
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

// readAll returns the vote and the entries with which a node would start.
func readAll(path string, o Options) (vote Vote, entries []string, err error) {
	s, err := Open(path, o)
	if err != nil {
		return vote, nil, err
	}
	defer func() { _ = s.Close() }()
	if err := s.Verify(); err != nil {
		return vote, nil, err
	}
	span, err := s.Stats()
	for index := max(span.FirstIndex, 1); err == nil && index <= span.LastIndex; index++ {
		var entry raft.Log
		err = s.log.GetLog(index, &entry)
		entries = append(entries, string(entry.Data))
	}
	vote, voteErr := s.ReadVote()
	return vote, entries, errors.Join(err, voteErr)
}

// TestNoFlippedBitLosesAnEntryOrAVote damages the headers, elements and pointers of every page that is in use.
func TestNoFlippedBitLosesAnEntryOrAVote(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, path, Options{})
	appendEach(t, s, 1, 50, 1)
	require.NoError(t, s.WriteVote(Vote{Term: 2, VoteTerm: 2, Candidate: []byte("n2")}))
	appendEach(t, s, 51, 52, 2)
	good, damaged := readFile(t, path), copyStore(t, path)
	wantVote, wantEntries, err := readAll(damaged, Options{})
	require.NoError(t, err)
	for _, at := range structureOffsets(t, s, good) {
		masks := []byte{1 << (at % os.Getpagesize() % 7)}
		if good[at] > 0 && good[at] < 16 { // a count, a size, or a pointer that then reaches an earlier version of its page
			masks = []byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}
		}
		for _, mask := range masks {
			file := bytes.Clone(good)
			file[at] ^= mask
			overwrite(t, damaged, file)
			overwrite(t, damaged+StampSuffix, readFile(t, path+StampSuffix))
			vote, entries, err := readAll(damaged, Options{})
			if IsLocked(err) || err == nil && !reflect.DeepEqual([]any{vote, entries}, []any{wantVote, wantEntries}) {
				t.Fatalf("byte %d ^ %d: got %d entries and the vote %v (%v), want a refusal or all 52 and %v", at, mask, len(entries), vote, err, wantVote)
			}
		}
	}
}

// structureOffsets returns the offsets of the first bytes of each used page, and of all that the root page holds.
func structureOffsets(t *testing.T, s *Store, file []byte) (offsets []int) {
	t.Helper()
	db, err := bbolt.Open(copyStore(t, s.path), 0o600, &bbolt.Options{ReadOnly: true, PreLoadFreelist: true})
	require.NoError(t, err)
	defer func() { _ = db.Close() }()
	tx, err := db.Begin(false)
	require.NoError(t, err)
	defer func() { _ = tx.Rollback() }()
	size := os.Getpagesize()
	for id := range int(tx.Size()) / size {
		page, err := tx.Page(id)
		require.NoError(t, err)
		length := map[string]int{"meta": 80, "branch": 80, "leaf": 32}[page.Type]
		if id == int(tx.Cursor().Bucket().Root()) {
			length = len(bytes.TrimRight(file[id*size:][:size], "\x00"))
		}
		for at := range length {
			offsets = append(offsets, id*size+at)
		}
	}
	return offsets
}

// TestAWriteDoesNotHideALostEntry lowers the count of the last page under a running log. Only a rescue opens the file.
func TestAWriteDoesNotHideALostEntry(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, path, Options{})
	require.NoError(t, s.LogStore().StoreLogs(newLogEntries(1, 200, 1)))
	file := readFile(t, path)
	count := file[bytes.Index(file, []byte("command 200 "))/os.Getpagesize()*os.Getpagesize()+10:]
	binary.NativeEndian.PutUint16(count, binary.NativeEndian.Uint16(count)-1)
	overwrite(t, path, file)
	if err := s.WriteApplied(1, 1); !IsDamaged(err) {
		t.Errorf("a write gives %v, want %v", err, errDamaged)
	}
	path = copyStore(t, path)
	require.NoError(t, os.Remove(path+StampSuffix)) // as if the power had failed, too
	for range 2 {
		if _, _, err := readAll(path, Options{}); !IsDamaged(err) {
			t.Errorf("a start gives %v, want %v", err, errDamaged)
		}
	}
	_, rescued, err := readAll(path, Options{Salvage: true})
	assert.NoError(t, err)
	assert.Len(t, rescued, 199)
}

// TestAStampMayLagBehindTheLog appends through raft-boltdb itself, which leaves no stamp, as after a power cut.
func TestAStampMayLagBehindTheLog(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, path, Options{})
	appendEach(t, s, 1, 2, 1)
	entry := newLogEntries(3, 3, 1)[0]
	require.NoError(t, errors.Join(seal(entry), s.engine.(*boltEngine).bolt.StoreLogs([]*raft.Log{entry})))
	require.NoError(t, openAndVerify(t, copyStore(t, path), 1, 3))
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

func TestAStartFindsALogThatWasSetBack(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, path, Options{})
	appendEach(t, s, 1, 2, 1)
	older := copyStore(t, path)
	appendEach(t, s, 3, 3, 1)
	overwrite(t, older+StampSuffix, readFile(t, path+StampSuffix))
	assert.ErrorIs(t, openAndVerify(t, older, 1, 3), errDamaged)
}

func TestADamagedStampIsIgnored(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	appendEach(t, openStore(t, path, Options{}), 1, 2, 1)
	for at := range readFile(t, path+StampSuffix) {
		copied, content := copyStore(t, path), readFile(t, path+StampSuffix)
		content[at] ^= 0x40
		overwrite(t, copied+StampSuffix, content)
		assert.NoError(t, openAndVerify(t, copied, 1, 2), "byte %d", at)
	}
}

func TestAStartFindsAHiddenVoteWithoutAStamp(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	require.NoError(t, openStore(t, path, Options{}).WriteVote(Vote{Term: 2, VoteTerm: 2, Candidate: []byte("n2")}))
	path = copyStore(t, path)
	require.NoError(t, os.Remove(path+StampSuffix))
	file := readFile(t, path)
	page := file[bytes.Index(file, []byte(keyTerm))-4*headerSize:] // a header and three elements precede the first key
	binary.NativeEndian.PutUint16(page[10:], 1)
	overwrite(t, path, file)
	_, _, err := readAll(path, Options{})
	assert.ErrorIs(t, err, errDamaged)
}
