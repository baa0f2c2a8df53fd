package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/minio/highwayhash"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/format0"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// snapshotBuffer is the size of the buffer for reading or writing a snapshot, in bytes.
const snapshotBuffer = 256 << 10

// The snapshot stream: a fixed header, every row of every table in key order,
// a trailer with the count and a checksum over all that came before.
//
//	"KRSNAP" | form (1 byte) | 0 | header length (4) | header (HeaderSize, then the cluster id)
//	row:     key length (4, never 0) | key | value length (4) | value
//	trailer: 0 (4) | count of rows (8) | HighwayHash-256 (32)
const (
	snapMagic = "KRSNAP\x02\x00"
	maxKey    = 4 << 10
	maxValue  = 1 << 20
)

var snapKey = []byte("keyraft snapshot stream checksum") // fixed and public; only detects corruption

// Header holds the metadata of a snapshot.
type Header struct {
	Cluster      string `json:"cluster_id"`
	Generation   uint64 `json:"generation"` // recovery generation
	Index        uint64 `json:"index"`      // the FSM's own applied index
	Term         uint64 `json:"term"`
	Epoch        uint64 `json:"epoch"`
	Head         uint64 `json:"head"`
	FeatureLevel uint64 `json:"feature_level"`
	Clock        int64  `json:"clock_ms"` // cluster time, milliseconds
	TakenAt      int64  `json:"taken_at_ms"`
}

const (
	headerNumbers = 8
	maxClusterID  = 256 // bytes
)

func headerOf(v *state.View) Header {
	c := v.Cluster()
	return newHeader(v.Applied(), v.Counters(), c)
}

func newHeader(at state.Applied, n state.Counters, c *state.Cluster) Header {
	return Header{
		Cluster: c.GetId(), Generation: c.GetGeneration(), Index: at.Index, Term: at.Term,
		Epoch: n.Epoch, Head: n.Head, FeatureLevel: n.Level, Clock: n.Clock,
	}
}

func (h Header) appendTo(dst []byte) []byte {
	dst = append(dst, snapMagic...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(headerNumbers*8+len(h.Cluster)))
	numbers := [headerNumbers]uint64{h.Generation, h.Index, h.Term, h.Epoch, h.Head, h.FeatureLevel, uint64(h.Clock), uint64(h.TakenAt)}
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return append(dst, h.Cluster...)
}

// Snapshot is a consistent copy of the state at one index. It can be streamed concurrently with Apply.
type Snapshot struct {
	Header  Header
	rows    *storage.Snapshot
	db      *storage.DB
	flushed <-chan struct{} // nil for a store that the snapshot has opened for itself
}

// Snapshot captures the state and starts a background flush. takenAt is in Unix milliseconds. It may run
// concurrently with Apply. It fails if the node has stopped applying log entries: after a snapshot, raft
// would delete entries that were never applied.
func (f *FSM) Snapshot(takenAt int64) (*Snapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.halted.Load() {
		return nil, errHalted
	}
	flushed, err := f.db.AsyncFlush()
	if err != nil {
		return nil, fmt.Errorf("start the flush: %w", err)
	}
	rows, err := f.db.Snapshot()
	if err != nil {
		return nil, err
	}
	header, err := headerIn(rows)
	if err != nil {
		return nil, errors.Join(err, rows.Close())
	}
	header.TakenAt = takenAt
	return &Snapshot{Header: header, rows: rows, db: f.db, flushed: flushed}, nil
}

// headerIn builds a snapshot's header from the snapshot's own rows. It does not use the live state, which may
// differ because log entries are applied concurrently.
func headerIn(rows *storage.Snapshot) (Header, error) {
	p, err := state.ReadPosition(rows)
	if err != nil {
		return Header{}, fmt.Errorf("read the position of the snapshot: %w", err)
	}
	return newHeader(p.Applied, p.Counters, p.Cluster), nil
}

// WriteTo streams the snapshot to w and waits until the state at its index is durable. Raft can then safely
// truncate the Raft log.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	out := newChecksumWriter(w)
	if _, err := out.Write(s.Header.appendTo(nil)); err != nil {
		return out.n, err
	}

	var count uint64
	var buf []byte
	err := s.rows.Scan([]byte{0}, []byte{0xff}, func(key, value []byte) error {
		count++
		buf = appendRow(buf[:0], key, value)
		_, err := out.Write(buf)
		return err
	})
	if err != nil {
		return out.n, fmt.Errorf("stream the snapshot: %w", err)
	}
	if err := out.writeTrailer(count); err != nil {
		return out.n, err
	}
	if s.flushed == nil {
		return out.n, nil
	}

	select {
	case <-s.flushed:
		return out.n, nil
	default:
		// Wait with a second flush. Unlike the channel, it also returns if the store fails or a restore
		// closes it.
		return out.n, s.db.Flush()
	}
}

// Release frees the snapshot's resources.
func (s *Snapshot) Release() {
	_ = s.rows.Close()
	if s.flushed == nil {
		_ = s.db.CloseDirty() // only read
	}
}

func appendRow(dst, key, value []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(key)))
	dst = append(dst, key...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(value)))
	return append(dst, value...)
}

// checksumWriter is a buffered writer that counts and hashes its output.
type checksumWriter struct {
	w   *bufio.Writer
	sum hash.Hash
	n   int64
}

func newChecksumWriter(w io.Writer) *checksumWriter {
	sum, err := highwayhash.New(snapKey)
	if err != nil {
		panic(err) // the key has 32 bytes
	}
	return &checksumWriter{w: bufio.NewWriterSize(w, snapshotBuffer), sum: sum}
}

func (s *checksumWriter) Write(p []byte) (int, error) {
	_, _ = s.sum.Write(p) // a hash never fails
	n, err := s.w.Write(p)
	s.n += int64(n)
	return n, err
}

func (s *checksumWriter) writeTrailer(count uint64) error {
	if _, err := s.Write(binary.BigEndian.AppendUint64(make([]byte, 4), count)); err != nil {
		return err
	}
	n, err := s.w.Write(s.sum.Sum(nil))
	s.n += int64(n)
	return errors.Join(err, s.w.Flush())
}

// ErrSnapshot means that a snapshot stream is incomplete or damaged.
var ErrSnapshot = errors.New("incomplete or damaged snapshot")

// reader parses and verifies a snapshot stream.
type reader struct {
	r      *bufio.Reader
	sum    hash.Hash
	Header Header
	key    []byte
	value  []byte
}

func newReader(r io.Reader) (*reader, error) {
	sum, err := highwayhash.New(snapKey)
	if err != nil {
		return nil, err
	}
	s := &reader{r: bufio.NewReaderSize(r, snapshotBuffer), sum: sum}

	head, err := s.readBytes(nil, len(snapMagic)+4)
	if err != nil {
		return nil, err
	}
	if string(head[:6]) != snapMagic[:6] {
		return nil, fmt.Errorf("%w: it does not start with a snapshot header", ErrSnapshot)
	}
	if head[6] < snapMagic[6] {
		return nil, fmt.Errorf("it was made by %w", command.ErrUnreleased)
	}
	if string(head[:8]) != snapMagic {
		return nil, fmt.Errorf("%w: form %d is unknown to this binary: start a newer one", ErrSnapshot, head[6])
	}

	size := binary.BigEndian.Uint32(head[8:])
	if size < headerNumbers*8 || size > headerNumbers*8+maxClusterID {
		return nil, fmt.Errorf("%w: a header of %d bytes", ErrSnapshot, size)
	}
	raw, err := s.readBytes(nil, int(size))
	if err != nil {
		return nil, err
	}

	n := func(i int) uint64 { return binary.BigEndian.Uint64(raw[8*i:]) }
	s.Header = Header{
		Generation: n(0), Index: n(1), Term: n(2), Epoch: n(3), Head: n(4), FeatureLevel: n(5), Clock: int64(n(6)), TakenAt: int64(n(7)),
		Cluster: string(raw[headerNumbers*8:]),
	}
	return s, nil
}

func (s *reader) readBytes(dst []byte, n int) ([]byte, error) {
	if cap(dst) < n {
		dst = make([]byte, n)
	}
	dst = dst[:n]
	if _, err := io.ReadFull(s.r, dst); err != nil {
		return nil, fmt.Errorf("%w: it ends early: %v", ErrSnapshot, err)
	}
	_, _ = s.sum.Write(dst)
	return dst, nil
}

// eachRow calls fn for every row, then verifies the row count, the checksum and the end of the stream. The
// slices are valid only during the call.
func (s *reader) eachRow(fn func(key, value []byte) error) error {
	var size [4]byte
	var count uint64
	for {
		head, err := s.readBytes(size[:0], 4)
		if err != nil {
			return err
		}
		n := binary.BigEndian.Uint32(head)
		if n == 0 {
			return s.verifyTrailer(count)
		}

		if n > maxKey {
			return fmt.Errorf("%w: a key of %d bytes", ErrSnapshot, n)
		}
		if s.key, err = s.readBytes(s.key, int(n)); err != nil {
			return err
		}

		if head, err = s.readBytes(size[:0], 4); err != nil {
			return err
		}
		if n = binary.BigEndian.Uint32(head); n > maxValue {
			return fmt.Errorf("%w: a value of %d bytes", ErrSnapshot, n)
		}
		if s.value, err = s.readBytes(s.value, int(n)); err != nil {
			return err
		}

		count++
		if err := fn(s.key, s.value); err != nil {
			return err
		}
	}
}

func (s *reader) verifyTrailer(count uint64) error {
	raw, err := s.readBytes(nil, 8)
	if err != nil {
		return err
	}
	if got := binary.BigEndian.Uint64(raw); got != count {
		return fmt.Errorf("%w: it counts %d rows and holds %d", ErrSnapshot, got, count)
	}
	want := s.sum.Sum(nil)
	got := make([]byte, 32)
	if _, err := io.ReadFull(s.r, got); err != nil {
		return fmt.Errorf("%w: its checksum is missing", ErrSnapshot)
	}
	if string(got) != string(want) {
		return fmt.Errorf("%w: its checksum differs", ErrSnapshot)
	}
	if _, err := s.r.ReadByte(); err != io.EOF {
		return fmt.Errorf("%w: it has data after its end", ErrSnapshot)
	}
	return nil
}

// InspectSnapshot verifies a whole snapshot stream and returns its header and row count.
func InspectSnapshot(r io.Reader) (h Header, rows int64, err error) {
	return inspect(r, func(_, _ []byte) {})
}

// InspectSealed is InspectSnapshot for a backup, and passes each value to fn that is encrypted with a sealing key. It refuses a backup
// that is too old to be restored.
func InspectSealed(r io.Reader, fn func(sealed []byte)) (h Header, rows int64, err error) {
	var survey format0.Survey
	h, rows, err = inspect(r, func(key, value []byte) {
		survey.Add(key, value)
		if sealed := state.SealedValueIn(key, value); len(sealed) > 0 {
			fn(sealed)
		}
	})
	if err == nil && h.FeatureLevel <= 1 && errors.Is(survey.Err(), command.ErrUnreleased) {
		err = fmt.Errorf("it was made by %w", command.ErrUnreleased)
	}
	return h, rows, err
}

func inspect(r io.Reader, fn func(key, value []byte)) (h Header, rows int64, err error) {
	s, err := newReader(r)
	if err != nil {
		return Header{}, 0, err
	}
	err = s.eachRow(func(key, value []byte) error {
		fn(key, value)
		rows++
		return nil
	})
	return s.Header, rows, err
}

// ReadHeader reads only the header of a snapshot stream.
func ReadHeader(r io.Reader) (Header, error) {
	s, err := newReader(r)
	if err != nil {
		return Header{}, err
	}
	return s.Header, nil
}

// Checksum returns the applied index and the HighwayHash-256 of all rows in key order. All nodes have the
// same checksum at the same index (I4).
func (f *FSM) Checksum() (index uint64, sum [32]byte, err error) {
	f.mu.Lock()
	rows, err := f.db.Snapshot()
	f.mu.Unlock()
	if err != nil {
		return 0, sum, err
	}
	defer func() { _ = rows.Close() }()
	h, err := highwayhash.New(snapKey)
	if err != nil {
		return 0, sum, err
	}
	var buf []byte
	p, err := state.ReadPosition(rows)
	if err != nil {
		return 0, sum, err
	}
	err = rows.Scan([]byte{0}, []byte{0xff}, func(key, value []byte) error {
		buf = appendRow(buf[:0], key, value)
		_, err := h.Write(buf)
		return err
	})
	h.Sum(sum[:0])
	return p.Applied.Index, sum, err
}
