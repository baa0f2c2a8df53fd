package state

import (
	"bytes"
	"errors"
	"math"

	"github.com/keyraft/keyraft/storage"
)

// RestoreRule says what becomes of a table's rows when a backup replaces the running state (ADR 18).
type RestoreRule uint8

// The restore rules.
const (
	// RestoreBackup takes the backup's rows. They must give no access.
	RestoreBackup RestoreRule = iota + 1
	// RestoreListed takes the backup's rows, and the report lists the differences.
	RestoreListed
	// RestoreChecked takes the backup's rows, because each use checks them against the revocations, the epoch or
	// the time of the last restore.
	RestoreChecked
	// RestoreDerived is for an index or a count, which changes with the records that it describes.
	RestoreDerived
	// RestoreMerged is RestoreListed for records with something that never goes back, such as a secret.
	RestoreMerged
	// RestoreRunning takes the running cluster's rows. It takes the backup's where the cluster knows nothing
	// newer: on new machines, and for a deleted tenant.
	RestoreRunning
	// RestoreLocal takes the running cluster's rows, also on new machines.
	RestoreLocal
	// RestoreBoth keeps the rows of both sides.
	RestoreBoth
	// RestoreNone empties the table.
	RestoreNone
	// RestoreCustom is for a table that has its own step in fsm.PrepareRestore.
	RestoreCustom
)

// RowPair holds the encoded values of one key in a backup and in the running state. A missing row is nil.
type RowPair struct{ Key, Backup, Running []byte }

// Differs reports whether the row has changed since the backup.
func (p RowPair) Differs() bool {
	return (p.Backup == nil) != (p.Running == nil) || !bytes.Equal(p.Backup, p.Running)
}

// TenantOf returns the tenant with which a key of this table starts, or "" if its keys start otherwise.
func (t *Table) TenantOf(key []byte) string {
	if t.owner == perTenant || t.owner == perTenantLate || t.Number == tableTenants {
		return keyPart(key, 0)
	}
	return ""
}

// EachPair calls fn for each key of the table that either view has, in key order, and returns the first error.
// It reads from disk, and does not see uncommitted writes. fn may keep the pair.
func (t *Table) EachPair(backup, running *View, fn func(RowPair) error) error {
	older := rowCursor{db: backup.db.DB, from: []byte{t.Number}}
	newer := rowCursor{db: running.db.DB, from: []byte{t.Number}}
	for {
		if err := errors.Join(older.fill(), newer.fill()); err != nil {
			return err
		}
		key := older.nextKey()
		if other := newer.nextKey(); key == nil || other != nil && bytes.Compare(other, key) < 0 {
			key = other
		}
		if key == nil {
			return nil
		}
		if err := fn(RowPair{Key: key, Backup: older.take(key), Running: newer.take(key)}); err != nil {
			return err
		}
	}
}

// cursorPage is how many rows a rowCursor holds in memory.
const cursorPage = 256

// rowCursor reads one table page by page.
type rowCursor struct {
	db           *storage.DB
	from         []byte // the first key of the next page; nil at the end
	keys, values [][]byte
}

func (c *rowCursor) fill() error {
	if len(c.keys) > 0 || c.from == nil {
		return nil
	}
	lower := c.from
	c.from = nil
	return c.db.Scan(lower, []byte{lower[0] + 1}, func(key, value []byte) error {
		if len(c.keys) == cursorPage {
			c.from = bytes.Clone(key)
			return storage.ErrStop
		}
		c.keys = append(c.keys, bytes.Clone(key))
		c.values = append(c.values, append([]byte{}, value...)) // an empty value must not become nil
		return nil
	})
}

func (c *rowCursor) nextKey() []byte {
	if len(c.keys) == 0 {
		return nil
	}
	return c.keys[0]
}

// take consumes the next row and returns its value, if the row has this key.
func (c *rowCursor) take(key []byte) []byte {
	if !bytes.Equal(c.nextKey(), key) {
		return nil
	}
	value := c.values[0]
	c.keys = c.keys[1:]
	c.values = c.values[1:]
	return value
}

// Row returns the encoded value of a row, or nil. It reads from disk.
func (v *View) Row(key []byte) ([]byte, error) { return v.valueAt(key) }

// Row returns the encoded value of a row, or nil. It sees the batch's own writes.
func (b *Batch) Row(key []byte) []byte {
	value, _ := b.get(key)
	return value
}

// CopyRow writes an encoded row of table t and schedules its expiry, but updates no index. A nil value deletes
// the row.
func (b *Batch) CopyRow(t *Table, key, value []byte) {
	if value == nil {
		b.delete(key)
		return
	}
	var decoded any
	if t.memory == asRecords {
		decoded = must(decodeInMemory(key, value))
	}
	b.set(key, value, decoded)
	if t.expiry == nil {
		return
	}
	_, end, err := decodeExpiring(t.Number, value, nil)
	abortOn(err)
	if end != 0 && end != math.MaxInt64 {
		b.queueExpiry(end, key)
	}
}

// UnindexUser frees a user's name and address. The caller must then write the user as a new one.
func (b *Batch) UnindexUser(u *User) {
	b.delete(storage.Key(tableUsersByName, u.GetTenant(), u.GetKey()))
	b.indexAddress(u, nil)
	b.indexStore(u, nil)
	b.indexScimUser(u, nil)
}
