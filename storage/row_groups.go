package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// A group is the rows of a table in Options.GroupedTables whose keys begin with the same two parts, such as the clients of one session.
// The cache keeps a group as one value, so that a scan of it needs no Pebble iterator, which has to seek in every level.

// maxGroupBytes limits the keys and values of a cached group.
const maxGroupBytes = 16 << 10

// groupOf returns the prefix of the group that key belongs to, or nil.
func (c *rowCache) groupOf(key []byte) []byte {
	if len(key) == 0 || !c.hasGroups[key[0]] {
		return nil
	}
	end := 1
	for range 2 {
		if len(key) < end+2 {
			return nil
		}
		end += 2 + int(binary.BigEndian.Uint16(key[end:]))
	}
	if end > min(len(key), maxCachedKey) {
		return nil
	}
	return key[:end]
}

// groupOfRange returns the prefix of a group if the range begins within it and ends with it, or else nil.
func (c *rowCache) groupOfRange(lower, upper []byte) []byte {
	if prefix := c.groupOf(lower); prefix != nil && bytes.Equal(upper, PrefixEnd(prefix)) {
		return prefix
	}
	return nil
}

// scanCommitted is Scan within a call. holder may be nil.
func (d *DB) scanCommitted(holder *Holder, lower, upper []byte, fn func(key, value []byte) error) error {
	prefix := d.cache.groupOfRange(lower, upper)
	if prefix == nil {
		return d.scan(d.engine, lower, upper, fn)
	}
	group, err := d.readCached(holder, prefix, true)
	if err != nil {
		return err
	}
	if !group.hasValue {
		return d.scan(d.engine, lower, upper, fn)
	}

	for rest := group.value; len(rest) > 0 && err == nil; {
		var key, value []byte
		key, rest = cutBytes(rest)
		value, rest = cutBytes(rest)
		if bytes.Compare(key, lower) >= 0 {
			d.noteRead(key)
			err = fn(key, value)
		}
	}
	if errors.Is(err, ErrStop) {
		return nil
	}
	return err
}

// fetchGroup reads the rows of a group from Pebble, and joins them as parts of a key are.
func (d *DB) fetchGroup(prefix []byte) (rows []byte, fits bool, err error) {
	d.notePebbleRead(prefix)
	fits = true
	err = d.engine.scan(prefix, PrefixEnd(prefix), func(key, value []byte) bool {
		if fits = len(rows)+len(key)+len(value) <= maxGroupBytes; fits {
			rows = AppendString(AppendString(rows, string(key)), string(value))
		}
		return fits
	})
	if !fits {
		rows = nil
	}
	return rows, fits, d.checkResult("scan", err)
}

// cutBytes is CutString for a well-formed b, without a copy.
func cutBytes(b []byte) (part, rest []byte) {
	end := 2 + int(binary.BigEndian.Uint16(b))
	return b[2:end:end], b[end:]
}
