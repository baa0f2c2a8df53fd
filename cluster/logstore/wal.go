package logstore

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// walLog is the Raft log in the segment files of raft-wal (ADR 84). It adds the checks that raft-wal leaves
// out. One goroutine at a time may append.
type walLog struct {
	*wal.WAL
	files *segmentFiles
	meta  *walMeta
	mark  *endMark

	// raft-wal can close a file under a reader, and can hang if it is closed during an append. So deletes and
	// Close exclude all other calls.
	mu sync.RWMutex
}

// openWAL opens the log that meta describes. It changes no file if it finds that entries are missing.
func openWAL(dir string, meta *walMeta, segmentBytes int) (*walLog, error) {
	l := &walLog{files: &segmentFiles{}, meta: meta}
	record := meta.current()
	end, err := readEnd(dir)
	if err == nil {
		err = record.checkFolder(dir, end)
	}
	if err == nil {
		l.WAL, err = openSegments(dir, l.files, meta, end, segmentBytes)
	}
	if err != nil {
		return nil, fmt.Errorf("open the raft log %s: %w", dir, err)
	}
	if l.mark, err = openEndMark(dir, end); err == nil {
		if err = l.markEnd(); err == nil {
			return l, nil
		}
		_ = l.mark.close()
	}
	return nil, errors.Join(fmt.Errorf("open the raft log %s: %w", dir, err), l.WAL.Close())
}

func openSegments(dir string, files *segmentFiles, meta types.MetaStore, end logEnd, segmentBytes int) (*wal.WAL, error) {
	filer := &checkedFiler{Filer: segment.NewFiler(dir, files), dir: dir, files: files, end: end}
	var opened *wal.WAL
	err := catchPanics(func() (err error) {
		opened, err = wal.Open(dir, wal.WithMetaStore(meta), wal.WithSegmentFiler(filer),
			wal.WithSegmentSize(segmentBytes), wal.WithLogger(hclog.NewNullLogger()))
		return err
	})
	if err != nil {
		files.closeAll() // raft-wal leaves them open
	}
	return opened, asDamage(err)
}

// asDamage marks an error of raft-wal as damage, unless the error comes from the machine.
func asDamage(err error) error {
	var errno syscall.Errno
	if err == nil || errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, errDamaged) || errors.As(err, &errno) && errno != syscall.ENOENT {
		return err
	}
	return fmt.Errorf("%w: %w", errDamaged, err)
}

func (l *walLog) GetLog(index uint64, into *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	if index < first { // raft-wal would still return a deleted entry of its newest segment
		return raft.ErrLogNotFound
	}
	return asDamage(l.WAL.GetLog(index, into))
}

func (l *walLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *walLog) StoreLogs(entries []*raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if err := l.WAL.StoreLogs(entries); err != nil {
		return err
	}
	// raft-wal begins the next segment on another goroutine, and only logs an error there. This delete of
	// nothing waits for that goroutine, so that the latch sees a failed or hanging disk.
	if err := errors.Join(l.WAL.DeleteRange(0, 0), l.meta.failed.load(), l.files.failed.load()); err != nil {
		return err
	}
	return l.markEnd()
}

func (l *walLog) DeleteRange(low, high uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := errors.Join(l.WAL.DeleteRange(low, high), l.files.failed.load()); err != nil {
		return err
	}
	return l.markEnd()
}

// markEnd records how far the synced log reaches.
func (l *walLog) markEnd() error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	record := l.meta.current()
	return l.mark.update(func(end *logEnd) {
		end.LogID = record.LogID
		end.Version = record.Version
		end.Segment = record.newestSegment().ID
		end.Index = last
	})
}

func (l *walLog) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(l.WAL.Close(), l.mark.close())
}

// openForScrub opens the files a second time, for reading only. The result shows what the next start would
// find. The running log does not, because it remembers where the entries of its own segments are.
func (l *walLog) openForScrub(dir string) (*wal.WAL, error) {
	open := func() (*wal.WAL, error) {
		end := l.mark.current()
		return openSegments(dir, &segmentFiles{readOnly: true}, &walMeta{record: l.meta.current()}, end, 0)
	}
	if opened, err := open(); err == nil {
		return opened, nil
	}
	// A write at the same time can look like damage. Only this second attempt makes writes wait.
	l.mu.Lock()
	defer l.mu.Unlock()
	return open()
}

// checkedFiler opens the segment files for raft-wal, and checks the newest one.
type checkedFiler struct {
	*segment.Filer
	dir   string
	files *segmentFiles
	end   logEnd
}

// RecoverTail opens the newest segment. raft-wal takes any damage in that segment for an unfinished write,
// and drops all entries from there on. The end mark tells the two cases apart.
func (f *checkedFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	name := segment.FileName(info)
	wasOpened := f.end.isKnown() && f.end.Segment == info.ID
	tail, err := f.Filer.RecoverTail(info)
	if errors.Is(err, os.ErrNotExist) && (wasOpened || !f.end.isKnown()) {
		return nil, fmt.Errorf("%w: its segment %s is missing", errDamaged, name) // raft-wal would create an empty one
	}
	if err != nil {
		return nil, err
	}
	if last := max(tail.LastIndex(), info.BaseIndex-1); wasOpened && last < f.end.Index {
		return nil, fmt.Errorf("%w: its segment %s ends at entry %d, but entry %d was stored", errDamaged, name, last, f.end.Index)
	}
	if sealed, _, _ := tail.Sealed(); sealed && !f.files.readOnly { // Sealed never fails
		if err := f.unseal(info, tail); err != nil {
			return nil, err
		}
		tail, err = f.Filer.RecoverTail(info)
	}
	return sealableTail{tail, f.files}, err
}

func (f *checkedFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	tail, err := f.Filer.Create(info)
	return sealableTail{tail, f.files}, err
}

// unseal replaces the newest segment with a copy that accepts entries, and closes tail. A crash can leave a
// segment that is sealed, or partly sealed, but has no successor. raft-wal v0.4.1 then refuses all appends.
func (f *checkedFiler) unseal(info types.SegmentInfo, tail types.SegmentWriter) error {
	var entries []types.LogEntry
	for index := info.BaseIndex; index <= tail.LastIndex(); index++ {
		entry := types.LogEntry{Index: index, Data: []byte{0}} // a deleted entry only keeps its place
		if index >= info.MinIndex {
			raw, err := tail.GetLog(index)
			if err != nil {
				return err
			}
			entry.Data = slices.Clone(raw.Bs)
			_ = raw.Close() // returns the buffer to its pool
		}
		entries = append(entries, entry)
	}
	return errors.Join(tail.Close(), replaceSegment(f.dir, info, entries))
}

// sealableTail is the newest segment. It ends early if the scrub has found damage. A start reads through the
// whole newest segment, including its deleted entries. In a sealed segment, a start skips them.
type sealableTail struct {
	types.SegmentWriter
	files *segmentFiles
}

// Sealed reports whether the segment is complete. raft-wal calls it after each append.
func (t sealableTail) Sealed() (sealed bool, indexStart uint64, err error) {
	if t.files.sealSoon.CompareAndSwap(true, false) {
		if _, err := t.ForceSeal(); err != nil {
			return false, 0, err
		}
	}
	return t.SegmentWriter.Sealed()
}
