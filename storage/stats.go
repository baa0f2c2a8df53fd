package storage

// Stats holds a store's metrics. Counters are totals since Open, and the other fields are current values.
type Stats struct {
	DiskBytes        uint64 // all files of the store
	MemTableBytes    uint64
	CacheBytes       int64
	CacheHits        int64
	CacheMisses      int64
	Level0Files      int64
	ReadAmp          int
	CompactionDebt   uint64 // bytes that compactions still have to move
	OpenSnapshots    int
	WriteStalls      uint64
	SlowDiskOps      uint64 // writes and syncs that took over a second
	BackgroundErrors uint64
}

// Stats returns the current metrics, or zero values if the store is closed or broken.
func (d *DB) Stats() Stats {
	if err := d.beginCall(); err != nil {
		return Stats{}
	}
	defer d.guard.endCall()
	stats := d.engine.stats()
	stats.WriteStalls = d.counters.writeStalls.Load()
	stats.SlowDiskOps = d.counters.diskSlow.Load()
	stats.BackgroundErrors = d.counters.backgroundErrors.Load()
	return stats
}
