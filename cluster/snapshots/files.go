package snapshots

import (
	"bytes"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/keyraft/keyraft/storage"
)

const (
	// syncBytes is how much of a file is written between two syncs. One sync of gigabytes would look like a hung disk.
	syncBytes   = 16 << 20
	bufferBytes = 256 << 10
)

// newSum returns the checksum that raft's FileSnapshotStore has for dataFile.
func newSum() hash.Hash64 { return crc64.New(crc64.MakeTable(crc64.ECMA)) }

func (s *Store) readFile(path string) ([]byte, error) {
	file, err := s.fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // only read
	return io.ReadAll(file)
}

// writeFile creates and syncs a file with what fill writes. It fails before the disk is full.
func (s *Store) writeFile(path string, fill func(io.Writer) error) error {
	file, err := s.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if err := fill(&fileWriter{store: s, file: file}); err != nil {
		_ = file.Close() // it would repeat the cause
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

func (s *Store) writeBytes(path string, content []byte) error {
	return s.writeFile(path, func(w io.Writer) error {
		_, err := w.Write(bytes.Clone(content)) // a vfs.File may change what it writes
		return err
	})
}

// copyInto creates a file with the next size bytes of r.
func (s *Store) copyInto(path string, r io.Reader, size int64) error {
	return s.writeFile(path, func(w io.Writer) error { return copyExactly(w, r, size) })
}

// copyExactly is io.CopyN with large writes. TLS alone would give each only 16 KiB.
func copyExactly(w io.Writer, r io.Reader, size int64) error {
	buffer := make([]byte, min(size, bufferBytes))
	for left := size; left > 0; left -= int64(len(buffer)) {
		buffer = buffer[:min(left, bufferBytes)]
		if _, err := io.ReadFull(r, buffer); err != nil {
			return err
		}
		if _, err := w.Write(buffer); err != nil {
			return err
		}
	}
	return nil
}

type fileWriter struct {
	store    *Store
	file     vfs.File
	unsynced int
}

func (w *fileWriter) Write(p []byte) (int, error) {
	if err := w.store.cfg.Room(uint64(len(p))); err != nil {
		return 0, err
	}
	defer w.store.observe("snapshot_write", time.Now())
	n, err := w.file.Write(p)
	if w.unsynced += n; err == nil && w.unsynced >= syncBytes {
		w.unsynced = 0
		err = w.file.Sync()
	}
	return n, err
}

func (s *Store) observe(op string, begun time.Time) { s.cfg.Observe(op, time.Since(begun)) }

func (s *Store) syncDir(path string) error {
	dir, err := s.fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// openData opens the dataFile of a snapshot.
func (s *Store) openData(m *meta) (io.ReadCloser, error) {
	file, err := s.fs.Open(s.path(m.ID, dataFile))
	if err != nil {
		return nil, err
	}
	return &checkedReader{ReadCloser: file, meta: m, left: m.Size, sum: newSum()}, nil
}

// checkedReader holds back the last bytes of a dataFile with a wrong checksum, so that nobody takes it for complete.
type checkedReader struct {
	io.ReadCloser
	meta *meta
	left int64
	sum  hash.Hash
}

func (r *checkedReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	_, _ = r.sum.Write(p[:n]) // a hash never fails
	r.left -= int64(n)
	hasEnded := r.left <= 0 || err == io.EOF
	if hasEnded && (r.left != 0 || !bytes.Equal(r.sum.Sum(nil), r.meta.CRC)) {
		return 0, fmt.Errorf("%w: the checksum of %s is wrong", storage.ErrDamaged, dataFile)
	}
	return n, err
}
