package core

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// The cache file starts with a complete copy of the gateway's data; see cacheMagic. The events that arrived
// later follow as the tail, so that saving a revocation takes one small write:
//
//	repeated: uint32 length, wire.Delta, SHA-256 of the previous checksum and these two
//
// The mark in the file's header says how many bytes of the tail are known to be on the disk. Damage below the
// mark may have lost a confirmed event, so the file is dropped. Damage above the mark is a write that a crash
// interrupted, which the gateway had not confirmed, and only that write is ignored.
const (
	markSize     = 16        // the length of the tail, and its complement
	minTail      = 256 << 10 // bytes; the file is written anew when its tail exceeds both this and a quarter of the copy
	maxUnsaved   = 4 << 20   // bytes of events that wait for the disk
	rewriteEvery = time.Hour // keeps the file of a running gateway far from maxCacheAge
)

type checksum = [sha256.Size]byte

// unsaved holds the changes that the cache file lacks. Gateway.mu guards it.
type unsaved struct {
	deltas [][]byte
	size   int
	whole  bool // the tail cannot express a change, so the file must be written anew
}

// add records an applied delta. keysAt is the event number up to which the gateway already had the signing
// keys. Such events were skipped, and must not bring older keys back when the file is read.
func (u *unsaved) add(d *wire.Delta, keysAt uint64) {
	if u.whole {
		return
	}
	kept := *d
	kept.Head = d.Next()
	kept.Truncated = false
	kept.Items = slices.DeleteFunc(slices.Clone(d.Items), func(e wire.Event) bool { return e.Kind == wire.KindKeys && e.Seq <= keysAt })
	encoded := kept.AppendProto(nil)
	u.deltas = append(u.deltas, encoded)
	if u.size += len(encoded); u.size > maxUnsaved {
		*u = unsaved{whole: true}
	}
}

// cacheWriter keeps the cache file up to date. It is not safe for concurrent use.
type cacheWriter struct {
	g          *Gateway
	file       os.FileInfo // as this writer left it; nil if the file must be written anew
	copy, tail int64       // bytes
	sum        checksum    // the last one in the file
	written    time.Duration
}

// save makes the gateway's current data durable, and returns the view that the file now covers. It returns
// nil while no node has confirmed the data: a restart alone must not renew the age of the file.
func (w *cacheWriter) save() (*view, error) {
	g := w.g
	if g.cfg.CacheFile == "" {
		return g.view.Load(), nil
	}
	if !g.confirmed.Load() {
		return nil, nil
	}

	now := g.cfg.Clock.Boot()
	needsRewrite := !w.ownsFile() || w.tail > max(minTail, w.copy/4) || now-w.written > rewriteEvery
	var content []byte
	g.mu.Lock() // a newer revocation may replace an older one in the set, so the set must not change meanwhile
	v, changes := g.view.Load(), g.unsaved
	g.unsaved = unsaved{}
	if needsRewrite = needsRewrite || changes.whole; needsRewrite {
		content = g.encodeCache(v)
	}
	g.mu.Unlock()

	var err error
	if needsRewrite {
		w.written = now
		err = w.replaceFile(content)
	} else if len(changes.deltas) > 0 {
		err = w.appendDeltas(changes.deltas)
	}
	if err != nil {
		w.file = nil // after a failed fsync, nothing is known about the file's content
		return nil, fmt.Errorf("write the cache file: %w", err)
	}
	return v, nil
}

// saveResumable is like save, and then lets a restart continue from the file. id is Gateway.recordedAs.
func (w *cacheWriter) saveResumable(id *processID) (*view, error) {
	start, lease := w.g.process.current.Load(), w.g.lease.Load() // first, so that the file is at least as recent
	v, err := w.save()
	if err != nil {
		return nil, err
	}

	if w.g.cfg.FailMode == FailClosed {
		var head uint64
		if v != nil {
			head = v.head
		}
		err = w.g.process.noteLease(start, head, w.g.timesOf(lease))
	}
	if v != nil && id != nil && w.g.cfg.FailMode == FailOpen {
		err = w.g.process.allowResume(id, v.head)
	}
	return v, err
}

// ownsFile reports whether the cache file is still the one that this writer wrote last.
func (w *cacheWriter) ownsFile() bool {
	if w.file == nil {
		return false
	}
	now, err := os.Stat(w.g.cfg.CacheFile)
	return err == nil && os.SameFile(now, w.file) && now.Size() == w.copy+w.tail
}

// resolveCacheFile follows links, and refuses a device or a pipe, because replaceFile would replace those too.
func resolveCacheFile(path string) (string, error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return "", errors.New(path + " is a device or a pipe; name a plain file, or none")
	}
	return path, nil
}

// replaceFile atomically replaces the cache file with one that has the given result of encodeCache and no tail.
func (w *cacheWriter) replaceFile(content []byte) error {
	path := w.g.cfg.CacheFile
	// The temporary file must be in the same folder, because a rename works only within one file system.
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return err
	}

	content = appendCacheSum(content)
	if err := errors.Join(w.fillFile(f, content), f.Close()); err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		_ = os.Remove(f.Name())
		return err
	}

	w.copy = int64(len(content))
	w.tail = 0
	w.sum = checksum(content[len(content)-sha256.Size:])
	return syncFolder(filepath.Dir(path))
}

// fillFile writes and syncs the content of a new file, and makes it the writer's own.
func (w *cacheWriter) fillFile(f *os.File, content []byte) (err error) {
	if _, err := f.Write(content); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	w.file, err = f.Stat()
	return err
}

// syncFolder makes a rename in the folder durable. Windows has no call for that.
func syncFolder(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (w *cacheWriter) appendDeltas(deltas [][]byte) error {
	f, err := os.OpenFile(w.g.cfg.CacheFile, os.O_WRONLY, 0)
	if err != nil {
		return err
	}

	var b []byte
	for _, d := range deltas {
		start := len(b)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(d))), d...)
		w.sum = chainSum(w.sum, b[start:])
		b = append(b, w.sum[:]...)
	}

	if _, err := f.WriteAt(b, w.copy+w.tail); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := f.Sync(); err != nil {
		return errors.Join(err, f.Close())
	}

	// The mark must never reach the disk before the events. It may be late, so it needs no fsync.
	w.tail += int64(len(b))
	_, err = f.WriteAt(appendMark(nil, uint64(w.tail)), int64(len(cacheMagic)))
	return errors.Join(err, f.Close())
}

func appendMark(b []byte, tail uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, tail), ^tail)
}

func chainSum(previous checksum, part []byte) checksum {
	return sha256.Sum256(append(previous[:], part...))
}

// readTail reads the events that follow the checksum `sum`. mark is from the file's header.
func (c *cacheFile) readTail(r io.Reader, sum checksum, mark []byte) error {
	durable := binary.BigEndian.Uint64(mark)
	if binary.BigEndian.Uint64(mark[8:]) != ^durable {
		return fmt.Errorf("%w: its header is damaged", errCache)
	}

	rest, err := io.ReadAll(r)
	if err != nil {
		return fmt.Errorf("%w: %w", errCache, err)
	}
	total := len(rest)
	for len(rest) >= 4 {
		end := 4 + uint64(binary.BigEndian.Uint32(rest))
		if end+sha256.Size > uint64(len(rest)) {
			break
		}
		if sum = chainSum(sum, rest[:end]); sum != checksum(rest[end:]) {
			break
		}
		d, err := wire.ParseProto(rest[4:end])
		if err != nil {
			return fmt.Errorf("%w: %w", errCache, err)
		}
		c.tail = append(c.tail, d)
		rest = rest[end+sha256.Size:]
	}

	if uint64(total-len(rest)) < durable {
		return fmt.Errorf("%w: events at its end are damaged or missing", errCache)
	}
	return nil
}
