package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
)

// formatVersion is the Pebble on-disk format, which includes checksums of table footers. It is pinned because
// upgrades are irreversible. Raise it only together with the cluster's feature level.
const formatVersion = pebble.FormatTableFormatV6

const (
	defaultCacheBytes    = 16 << 20
	defaultMemTableBytes = 16 << 20
	memTables            = 4                // maximum before writes stall
	defaultStall         = 10 * time.Second // storage.stall_limit
	slowDisk             = time.Second      // counted and logged, not yet a fault
	bitsPerKey           = 10               // bloom filter: about 1 % false positives
	manifestBytes        = 1 << 20          // from which Pebble may begin a new MANIFEST; each checkpoint copies it
	// Level 0 is compacted at half of level0Threshold in sublevels. With Pebble's two, the flush for a checkpoint would be one of them,
	// and double the compactions, each of which calls for the next checkpoint.
	level0Threshold = 8
	level0Stop      = 20 // sublevels before writes stall
	retryPause      = 50 * time.Millisecond
)

// faultReporter stops the store when Pebble reports a disk error. While the store is being opened or built,
// errors are returned to the caller instead. A hung write always stops the store.
type faultReporter struct {
	latch *Latch
	armed atomic.Bool
	start startWatch
	idle  <-chan struct{} // closed when no call keeps the store from closing; nil for a store that is being built
}

func newFaultReporter(latch *Latch) *faultReporter {
	return &faultReporter{latch: latch, start: startWatch{gaveUp: make(chan struct{})}}
}

// delayRetry keeps Pebble from repeating a failed flush in a busy loop. Only closing Pebble ends that loop, and
// a broken store does so once its running calls have returned. The delay must end then, because Pebble holds
// its main lock during it.
func (t *faultReporter) delayRetry() {
	if t.latch.Err() == nil {
		return
	}
	select {
	case <-t.idle:
	case <-time.After(retryPause):
	}
}

func (t *faultReporter) write(what string, limit time.Duration, op func() error) error {
	if t.armed.Load() {
		return t.latch.Write(what, limit, op)
	}
	var failed error
	err := t.latch.Write(what, limit, func() error { failed = op(); return nil })
	if failed != nil {
		t.start.noteFailedWrite(fmt.Errorf("%s: %w", what, failed))
		return failed
	}
	return err
}

// reportFault marks the disk as failed because of err, and returns the error for the caller to return. While
// the database is still being opened, it only returns err.
func (t *faultReporter) reportFault(err error) error {
	if !t.armed.Load() {
		return err
	}
	return t.latch.Trip(err)
}

// logger adapts slog to Pebble's logger. Its Fatalf marks the disk as failed and returns instead of exiting.
// This is safe because Pebble then returns the error and all later writes are rejected.
type logger struct {
	log    *slog.Logger
	faults *faultReporter
}

func (l logger) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("pebble: " + fmt.Sprintf(format, args...))
	}
}

func (l logger) Errorf(format string, args ...any) {
	l.log.Error("pebble: " + fmt.Sprintf(format, args...))
}

func (l logger) Fatalf(format string, args ...any) {
	_ = l.faults.reportFault(fmt.Errorf("pebble: "+format, args...))
}

// counters holds the event counts that Stats reports.
type counters struct {
	diskSlow, writeStalls, backgroundErrors atomic.Uint64
}

// newEventListener returns a listener that counts Pebble events and reports failures. Pebble holds locks
// during the callbacks, so they must not call Pebble.
func newEventListener(log *slog.Logger, t *faultReporter, c *counters) *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			if errors.Is(err, pebble.ErrCancelledCompaction) {
				return // normal: Pebble reschedules it
			}
			c.backgroundErrors.Add(1)
			if !IsDamaged(err) { // only a compaction reads tables, and a start does not wait for compactions
				t.start.giveUp(err)
			}
			_ = t.reportFault(fmt.Errorf("flush or compaction: %w", err))
			t.delayRetry()
		},
		DataCorruption: func(i pebble.DataCorruptionInfo) {
			_ = t.reportFault(fmt.Errorf("corrupt file %s: %w", i.Path, i.Details))
		},
		WriteStallBegin: func(i pebble.WriteStallBeginInfo) {
			c.writeStalls.Add(1)
			log.Warn("storage holds writes back until flushes or compactions catch up", "reason", i.Reason)
		},
		LowDiskSpace: func(i pebble.LowDiskSpaceInfo) {
			log.Warn("disk space runs low", "available_bytes", i.AvailBytes, "total_bytes", i.TotalBytes)
		},
	}
}

// compactionConcurrency lets Pebble run further compactions while it falls behind. With its default of one, a long compaction of the
// bottom level would keep level 0 from being emptied, and writes would stall.
func compactionConcurrency() (usual, most int) { return 1, min(max(runtime.GOMAXPROCS(0)/2, 1), 8) }

// pebbleOptions converts o to Pebble options. Call the returned function after closing the database, to
// release the cache.
func pebbleOptions(o Options, t *faultReporter, c *counters) (*pebble.Options, func()) {
	// Pebble charges memtables to the cache, so add capacity for them. Otherwise no block would stay cached.
	cache := pebble.NewCache(o.CacheBytes + memTables*o.MemTableBytes)
	opts := &pebble.Options{
		FS:                          &latchFS{FS: o.FS, faults: t, stall: o.Stall, log: o.Logger, slow: &c.diskSlow},
		Cache:                       cache,
		MemTableSize:                uint64(o.MemTableBytes),
		MemTableStopWritesThreshold: memTables,
		L0CompactionThreshold:       level0Threshold,
		L0StopWritesThreshold:       level0Stop,
		CompactionConcurrencyRange:  compactionConcurrency,
		DisableWAL:                  true, // the Raft log is the WAL
		ReadOnly:                    o.ReadOnly,
		DisableAutomaticCompactions: o.NoCompactions,
		MaxManifestFileSize:         manifestBytes,
		FormatMajorVersion:          formatVersion,
		Logger:                      logger{o.Logger, t},
		EventListener:               newEventListener(o.Logger, t, c),
	}
	if o.NoCompactions {
		opts.L0StopWritesThreshold = math.MaxInt32 // nothing would end the stall
	}
	for i := range opts.Levels {
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(bitsPerKey)
		opts.Levels[i].FilterType = pebble.TableFilter
	}
	opts.EnsureDefaults()
	return opts, cache.Unref
}
