package storage

import (
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// RowBytes returns at least the size of all keys and values without compression, with eight bytes more for each row. Rows that were
// overwritten or deleted count until a compaction has dropped them. It reads no rows.
func (d *DB) RowBytes() (uint64, error) {
	if err := d.beginCall(); err != nil {
		return 0, err
	}
	defer d.guard.endCall()
	return d.engine.rowBytes()
}

func (e *pebbleEngine) rowBytes() (uint64, error) {
	sum := e.db.Metrics().MemTable.Size // first, since a flush may move its rows to a table
	levels, err := e.db.SSTables(pebble.WithProperties())
	if err != nil {
		return 0, err
	}
	for _, table := range slices.Concat(levels...) {
		sum += table.Properties.RawKeySize + table.Properties.RawValueSize // Pebble's keys end with eight bytes of its own
	}
	return sum, nil
}
