package logstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// StampSuffix turns the name of the log into that of the file with its stamp.
const StampSuffix = ".stamp"

// stamp says what the log held after one transaction. bbolt's data pages have no checksums, so without it, a damaged
// pointer could lead to an earlier version of a page, and pass for a shorter log or a missing vote.
//
// The stamp's file is not synced. After a power cut it may name an earlier transaction, and is then ignored.
type stamp struct {
	transaction uint64
	sum         uint32 // of the vote and of the log's ends
}

func (s stamp) encode() []byte {
	content := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, s.transaction), s.sum)
	return binary.BigEndian.AppendUint32(content, crc32.ChecksumIEEE(content))
}

// readStamp returns the stamp beside the log at path. ok is false if there is no intact one.
func readStamp(path string) (s stamp, ok bool) {
	content, err := os.ReadFile(path + StampSuffix)
	if err != nil || len(content) < 12 {
		return s, false
	}
	s = stamp{binary.BigEndian.Uint64(content), binary.BigEndian.Uint32(content[8:])}
	return s, bytes.Equal(content, s.encode())
}

// check fails if the store's content is not what the stamp says.
func (s stamp) check(store *raftboltdb.BoltStore) error {
	if _, err := store.FirstIndex(); err != nil { // it is closed
		return err
	}
	if sumEnds(store) != s.sum {
		return fmt.Errorf("%w: it has lost entries or the vote", errDamaged)
	}
	return nil
}

// sumEnds returns a checksum of the vote, the first and last index, and the last term. What cannot be read counts as
// missing, which changes the sum.
func sumEnds(store *raftboltdb.BoltStore) uint32 {
	first, _ := store.FirstIndex()
	last, _ := store.LastIndex()
	var entry raft.Log
	_ = store.GetLog(last, &entry)
	content := fmt.Append(nil, first, last, entry.Term)
	for _, key := range []string{keyTerm, keyVoteTerm, keyCandidate} {
		value, _ := store.Get([]byte(key))
		content = append(content, value...)
	}
	return crc32.ChecksumIEEE(content)
}
