package logstore

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// keyWAL is the key of the walRecord in the bbolt file. An empty value means that there is no record.
const keyWAL = "KeyraftWAL"

// walRecord describes the WAL folder. The bbolt file stores it beside the vote, as JSON with a checksum.
type walRecord struct {
	LogID   uint64                `json:"log_id"`  // random; ties the folder to the bbolt file
	Version uint64                `json:"version"` // grows with each change of the record
	Moving  bool                  `json:"moving"`  // a move is unfinished; see Store.MoveLog
	State   types.PersistentState `json:"state"`   // raft-wal's list of segments
}

func appendChecksum(data []byte) []byte {
	return binary.BigEndian.AppendUint32(data, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
}

// cutChecksum returns what appendChecksum was given, or false if raw is damaged.
func cutChecksum(raw []byte) ([]byte, bool) {
	end := len(raw) - crc32.Size
	if end < 0 {
		return nil, false
	}
	return raw[:end], binary.BigEndian.Uint32(raw[end:]) == crc32.Checksum(raw[:end], crc32.MakeTable(crc32.Castagnoli))
}

// loadWALMeta reads the record. It returns nil if there is none.
func loadWALMeta(from raft.StableStore) (*walMeta, error) {
	raw, err := from.Get([]byte(keyWAL))
	if errors.Is(err, raftboltdb.ErrKeyNotFound) || err == nil && len(raw) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	m := &walMeta{store: from}
	if data, ok := cutChecksum(raw); !ok || json.Unmarshal(data, &m.record) != nil {
		return nil, fmt.Errorf("%w: its list of segments does not match its checksum", errDamaged)
	}
	return m, nil
}

func (r walRecord) newestSegment() types.SegmentInfo {
	if len(r.State.Segments) == 0 {
		return types.SegmentInfo{}
	}
	return r.State.Segments[len(r.State.Segments)-1]
}

// checkFolder returns an error if the WAL folder dir is another log's, or is newer than the record. raft-wal
// would delete the segments that the record does not list.
func (r walRecord) checkFolder(dir string, end logEnd) error {
	if end.isKnown() && end.LogID != r.LogID {
		return fmt.Errorf("%w: the folder belongs to another log", errDamaged)
	}
	found, err := segment.NewFiler(dir, &segmentFiles{}).List()
	if err != nil {
		return asDamage(err)
	}
	newer := end.Version > r.Version
	for id := range found {
		newer = newer || id >= r.State.NextSegmentID
	}
	if newer {
		return errOlderBolt
	}
	return nil
}

var errOlderBolt = fmt.Errorf("%w: the file with the vote is an older copy", errDamaged)

// walMeta is raft-wal's store of metadata. raft-wal's own store would be a second bbolt file without
// checksums. It is safe for concurrent use, but one goroutine at a time may change the record.
type walMeta struct {
	store  raft.StableStore // nil: the record cannot be changed
	failed firstError

	mu     sync.Mutex // guards record
	record walRecord
}

func (m *walMeta) current() walRecord {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.record
}

// update changes the record durably.
func (m *walMeta) update(change func(*walRecord)) error {
	if m.store == nil {
		return errors.ErrUnsupported
	}
	record := m.current()
	record.Version++
	change(&record)
	data, err := json.Marshal(record)
	if err == nil {
		err = catchPanics(func() error { return m.store.Set([]byte(keyWAL), appendChecksum(data)) })
	}
	if err != nil {
		return m.failed.keep(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.record = record
	return nil
}

func (m *walMeta) Load(string) (types.PersistentState, error) { return m.current().State, nil }

func (m *walMeta) CommitState(state types.PersistentState) error {
	return m.update(func(r *walRecord) { r.State = state })
}

// GetStable is never called, because raft-boltdb keeps the vote.
func (m *walMeta) GetStable([]byte) ([]byte, error) { return nil, errors.ErrUnsupported }

// SetStable is never called, because raft-boltdb keeps the vote.
func (m *walMeta) SetStable(_, _ []byte) error { return errors.ErrUnsupported }

func (m *walMeta) Close() error { return nil }

// endFile is the name of the end mark in the WAL folder.
const endFile = "end"

// logEnd is the content of the end mark. The mark is written after each sync of the log, but is not synced
// itself. It may therefore lag behind after a power loss, but it never runs ahead.
type logEnd struct {
	LogID   uint64 // of the walRecord
	Version uint64 // of the walRecord
	Segment uint64 // the ID of the newest segment; deleting the end of the log begins a new segment
	Index   uint64 // the last entry
	Term    uint64 // raft's current term, which the bbolt file stores
}

func (e logEnd) isKnown() bool { return e != logEnd{} }

// readEnd reads the end mark in dir. A missing or damaged mark gives the zero value, because the entries
// can be intact without it.
func readEnd(dir string) (logEnd, error) {
	var end logEnd
	raw, err := os.ReadFile(filepath.Join(dir, endFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return end, err
	}
	if data, ok := cutChecksum(raw); ok && len(data) == binary.Size(end) {
		_, err = binary.Decode(data, binary.BigEndian, &end)
		return end, err
	}
	return end, nil
}

// endMark is the open file of the end mark. It is safe for concurrent use.
type endMark struct {
	mu   sync.Mutex
	file *os.File
	end  logEnd
	buf  []byte
}

// openEndMark opens the mark in dir. end is what readEnd has returned.
func openEndMark(dir string, end logEnd) (*endMark, error) {
	flag := os.O_WRONLY | os.O_CREATE
	if !end.isKnown() {
		flag |= os.O_TRUNC
	}
	file, err := os.OpenFile(filepath.Join(dir, endFile), flag, 0o600)
	return &endMark{file: file, end: end}, err
}

func (m *endMark) current() logEnd {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.end
}

func (m *endMark) update(change func(*logEnd)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.end)
	data, err := binary.Append(m.buf[:0], binary.BigEndian, &m.end)
	if err != nil {
		return err
	}
	m.buf = appendChecksum(data)
	_, err = m.file.WriteAt(m.buf, 0)
	return err
}

func (m *endMark) sync() error { return syncData(m.file) }

func (m *endMark) close() error { return errors.Join(m.sync(), m.file.Close()) }
