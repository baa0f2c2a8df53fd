package logstore

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// log implements raft.LogStore with entry checksums and chunked deletes. It stops working after the first
// disk failure.
type log struct{ s *Store }

var (
	_ raft.MonotonicLogStore = (*cachedLog)(nil)
	_ raft.MonotonicLogStore = (*log)(nil)
)

// LogStore returns the raft log with a cache of verified entries. Errors are ErrClosed or wrap
// storage.ErrBroken. A missing entry returns raft.ErrLogNotFound.
func (s *Store) LogStore() raft.LogStore {
	cache, err := raft.NewLogCache(s.opts.CacheEntries, s.log)
	if err != nil {
		return s.log // unreachable: withDefaults sets a valid size
	}
	return &cachedLog{LogCache: cache, s: s}
}

// cachedLog wraps raft's log cache. It stops serving cached entries after a disk failure, and preserves the
// error types that the cache would convert to text.
type cachedLog struct {
	*raft.LogCache
	s *Store
}

func (c *cachedLog) GetLog(index uint64, into *raft.Log) error {
	if err := c.s.checkUsable(); err != nil {
		return err
	}
	return c.LogCache.GetLog(index, into)
}

func (c *cachedLog) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

func (c *cachedLog) StoreLogs(logs []*raft.Log) error {
	err := c.LogCache.StoreLogs(logs)
	if err == nil {
		return nil
	}
	if cause := c.s.checkUsable(); cause != nil {
		return cause
	}
	return err
}

// IsMonotonic tells raft that this log does not allow gaps between indexes.
func (l *log) IsMonotonic() bool { return true }

func (l *log) FirstIndex() (index uint64, err error) {
	err = l.s.read("first_index", func() (err error) {
		index, err = l.s.engine.FirstIndex()
		return err
	})
	return index, err
}

func (l *log) LastIndex() (index uint64, err error) {
	err = l.s.read("last_index", func() (err error) {
		index, err = l.s.engine.LastIndex()
		return err
	})
	return index, err
}

// GetLog reads one entry and verifies its checksum. On error, the destination is left unchanged.
func (l *log) GetLog(index uint64, into *raft.Log) error {
	var entry raft.Log
	err := l.s.read("get_log", func() error {
		if err := l.s.engine.GetLog(index, &entry); err != nil {
			if errors.Is(err, raft.ErrLogNotFound) {
				return err
			}
			return fmt.Errorf("entry %d: %w", index, err)
		}
		if entry.Index != index {
			return fmt.Errorf("entry %d contains index %d: %w", index, entry.Index, errSealSum)
		}
		if err := check(&entry); err != nil {
			return fmt.Errorf("entry %d of term %d: %w", index, entry.Term, err)
		}
		return nil
	}, raft.ErrLogNotFound)
	if err != nil {
		return err
	}
	*into = entry
	return nil
}

func (l *log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs adds checksums to the entries and writes them in one synced transaction. Non-consecutive entries,
// overwrites and checksum mismatches disable the store permanently. Returning an error would not be enough,
// because raft would keep running with an inconsistent log.
func (l *log) StoreLogs(logs []*raft.Log) error {
	if err := l.s.checkUsable(); err != nil || len(logs) == 0 {
		return err
	}
	for i, entry := range logs {
		if want := logs[0].Index + uint64(i); entry.Index != want {
			return l.failAppend(fmt.Errorf("entry %d where %d must follow", entry.Index, want))
		}
		if err := seal(entry); err != nil {
			return l.failAppend(fmt.Errorf("entry %d of term %d: %w", entry.Index, entry.Term, err))
		}
	}
	if err := l.ensureContiguous(logs[0].Index); err != nil {
		return err
	}
	return l.s.write("store_logs", func() error { return l.s.engine.StoreLogs(logs) })
}

func (l *log) failAppend(err error) error {
	return l.s.opts.Latch.Trip(fmt.Errorf("raft log: append: %w", err))
}

// ensureContiguous prepares the Raft log for an append at the given index. If that would leave a gap, it
// deletes all stored entries. This is safe because raft skips indexes only if a snapshot covers them.
func (l *log) ensureContiguous(next uint64) error {
	last, err := l.LastIndex()
	if err != nil || last == 0 || next == last+1 {
		return err
	}
	if next <= last {
		return l.failAppend(fmt.Errorf("entry %d would overwrite a log that ends at %d", next, last))
	}
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	return l.DeleteRange(first, last)
}

// DeleteRange deletes low to high, both included, in chunks. The range must reach the beginning or the end of
// the Raft log.
func (l *log) DeleteRange(low, high uint64) error {
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	overlaps := low <= high && high >= first && low <= last
	if first == 0 || !overlaps {
		return nil
	}
	if low > first && high < last {
		return fmt.Errorf("raft log: delete %d to %d of %d to %d: it would leave a hole", low, high, first, last)
	}
	low, high = max(low, first), min(high, last)
	if low == first {
		return l.deletePrefix(low, high)
	}
	return l.deleteSuffix(low, high)
}

func (l *log) deletePrefix(low, high uint64) error {
	for {
		end := high
		if high-low >= chunk {
			end = low + chunk - 1
		}
		if err := l.deleteChunk(low, end); err != nil || end == high {
			return err
		}
		low = end + 1
	}
}

func (l *log) deleteSuffix(low, high uint64) error {
	for {
		begin := low
		if high-low >= chunk {
			begin = high - chunk + 1
		}
		if err := l.deleteChunk(begin, high); err != nil || begin == low {
			return err
		}
		high = begin - 1
	}
}

func (l *log) deleteChunk(low, high uint64) error {
	return l.s.write("delete_range", func() error { return l.s.engine.DeleteRange(low, high) })
}
