package logstore

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/keyraft/keyraft/storage"
)

// growBytes is how many zeros a segment file holds ahead of its entries. A sync is fastest if the write only
// replaces written blocks, because the file system then needs no commit of its own journal. Space that
// fallocate has reserved does not count as written.
const growBytes = 128 << 10

// segmentFiles is the file system on which raft-wal runs. Unlike raft-wal's own, it reserves no whole
// segments, and only the owner can read its files. It is safe for concurrent use.
type segmentFiles struct {
	readOnly bool
	open     sync.Map    // of *segmentFile, as keys
	failed   firstError  // raft-wal only logs some errors
	sealSoon atomic.Bool // see sealableTail
}

// firstError keeps the first error that it is given. It is safe for concurrent use.
type firstError struct{ err atomic.Pointer[error] }

// keep records err, if it is not nil, and returns it.
func (e *firstError) keep(err error) error {
	if err != nil {
		e.err.CompareAndSwap(nil, &err)
	}
	return err
}

func (e *firstError) load() error {
	if err := e.err.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *segmentFiles) ListDir(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	names := make([]string, len(entries))
	for i, entry := range entries {
		names[i] = entry.Name()
	}
	return names, err
}

func (s *segmentFiles) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	if s.readOnly {
		return nil, os.ErrNotExist
	}
	f, err := s.openFile(dir, name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return nil, s.failed.keep(err)
	}
	if err := storage.SyncDir(dir); err != nil {
		return nil, s.failed.keep(errors.Join(err, f.Close()))
	}
	return f, nil
}

// Delete removes a segment that the record no longer lists. It needs no sync, because raft-wal deletes such
// a segment again at the next start.
func (s *segmentFiles) Delete(dir, name string) error {
	if s.readOnly {
		return nil
	}
	if err := os.Remove(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
		return s.failed.keep(err)
	}
	return nil
}

func (s *segmentFiles) OpenReader(dir, name string) (types.ReadableFile, error) {
	return s.openFile(dir, name, os.O_RDONLY)
}

// OpenWriter opens the newest segment, and syncs it. A killed process may have left entries that are only in
// the page cache, and raft takes all entries that it finds for durable.
func (s *segmentFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	if s.readOnly {
		return s.openFile(dir, name, os.O_RDONLY)
	}
	f, err := s.openFile(dir, name, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	return f, errors.Join(f.Sync(), storage.SyncDir(dir))
}

func (s *segmentFiles) openFile(dir, name string, flag int) (*segmentFile, error) {
	file, err := os.OpenFile(filepath.Join(dir, name), flag, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	f := &segmentFile{File: file, owner: s, info: info, size: info.Size(), recovered: info.Size() > 0}
	s.open.Store(f, nil)
	return f, nil
}

func (s *segmentFiles) closeAll() {
	for f := range s.open.Range {
		_ = f.(*segmentFile).Close() // nothing was written
	}
}

// isAnyGone reports whether an open segment was deleted or replaced.
func (s *segmentFiles) isAnyGone() bool {
	for key := range s.open.Range {
		if f := key.(*segmentFile); isGone(f.Name(), f.info) {
			if _, stillOpen := s.open.Load(f); stillOpen { // raft-wal closes a segment before it deletes it
				return true
			}
		}
	}
	return false
}

// segmentFile is an open segment. One goroutine at a time may write.
type segmentFile struct {
	*os.File
	owner     *segmentFiles
	info      os.FileInfo
	size      int64
	recovered bool // the file is from an earlier process, and this process has not written to it
}

// WriteAt appends p at the end of the entries, which is at offset.
func (f *segmentFile) WriteAt(p []byte, offset int64) (int, error) {
	if f.recovered {
		// An unfinished write may have left bytes here. After a shorter write, raft-wal would read them as entries.
		if err := errors.Join(f.Truncate(offset), f.File.Sync()); err != nil {
			return 0, err
		}
		f.size = offset
		f.recovered = false
	}
	n, err := f.File.WriteAt(p, offset)
	end := offset + int64(n)
	if err != nil || end <= f.size {
		return n, err
	}
	f.size = end
	if len(p) < growBytes/2 { // zeros would not spare large writes anything
		grown, _ := f.File.WriteAt(make([]byte, growBytes), end) // the entries may fit on a disk that the zeros do not
		f.size += int64(grown)
	}
	return n, nil
}

func (f *segmentFile) Sync() error { return syncData(f.File) }

func (f *segmentFile) Close() error {
	f.owner.open.Delete(f)
	return f.File.Close()
}

// replaceSegment atomically replaces a segment in dir with an unsealed one that holds the entries.
func replaceSegment(dir string, info types.SegmentInfo, entries []types.LogEntry) error {
	scratch := filepath.Join(dir, "unsealed.tmp")
	if err := errors.Join(os.RemoveAll(scratch), os.Mkdir(scratch, 0o700)); err != nil {
		return err
	}
	info.SizeLimit = math.MaxUint32 // the file does not store its limit
	copied, err := segment.NewFiler(scratch, &segmentFiles{}).Create(info)
	if err != nil {
		return err
	}
	if err := errors.Join(copied.Append(entries), copied.Close()); err != nil {
		return err
	}
	name := segment.FileName(info)
	if err := os.Rename(filepath.Join(scratch, name), filepath.Join(dir, name)); err != nil {
		return err
	}
	return errors.Join(os.Remove(scratch), storage.SyncDir(dir))
}

// folderBytes returns the size of the files in dir.
func folderBytes(dir string) (sum int64) {
	entries, _ := os.ReadDir(dir) // the scrub reports a missing folder
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum
}
