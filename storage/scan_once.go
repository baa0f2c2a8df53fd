package storage

// onceCacheBytes is what the block cache holds during ScanOnce. The index blocks of a table must fit.
const onceCacheBytes = 2 << 20

// ScanOnce is Scan for rows that the caller keeps in memory. It keeps the block cache almost empty, because
// their blocks would fill the cache and never be read again. That slows all other reads meanwhile, so use it
// only on a store that does not serve requests yet.
func (d *DB) ScanOnce(lower, upper []byte, fn func(key, value []byte) error) error {
	if err := d.beginCall(); err != nil {
		return err
	}
	defer d.guard.endCall()
	release := d.engine.shrinkCache(onceCacheBytes)
	defer release()
	return d.scan(d.engine, lower, upper, fn)
}
