package state

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"github.com/minio/highwayhash"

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
	// RestoreDropped leaves the backup's rows out, because the restore would end them all, and they are many.
	RestoreDropped
	// RestoreDerived is for an index or a count, which changes with the records that it describes.
	RestoreDerived
	// RestoreMerged is RestoreListed for records with something that never goes back, such as a secret.
	RestoreMerged
	// RestoreRunning takes the running cluster's rows. It takes the backup's where the cluster knows nothing
	// newer: on new machines, and for a deleted tenant.
	RestoreRunning
	// RestoreLog is RestoreRunning for the audit log, which is too large to be compared. Its rows must not expire.
	RestoreLog
	// RestoreLocal takes the running cluster's rows, also on new machines.
	RestoreLocal
	// RestoreBoth keeps the rows of both sides.
	RestoreBoth
	// RestoreNone empties the table.
	RestoreNone
	// RestoreCustom is for a table that has its own step in the restore.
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

// TablesRestored returns the numbers of the tables with any of these rules, in ascending order.
func TablesRestored(rules ...RestoreRule) (numbers []byte) {
	for _, t := range tables {
		if slices.Contains(rules, t.Restore) {
			numbers = append(numbers, t.Number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

var droppedTables = TablesRestored(RestoreDropped)

// IsDroppedInRestore reports whether a row is in a table with the rule RestoreDropped, or schedules the expiry of such a row.
func IsDroppedInRestore(key []byte) bool {
	const expiryPrefix = 9 // the table and the minute
	if key[0] == tableExpiry && len(key) > expiryPrefix {
		key = key[expiryPrefix:]
	}
	return slices.Contains(droppedTables, key[0])
}

// TenantOfLogRow returns the tenant whose audit log a row of a table with the rule RestoreLog belongs to. isFeed is true for the rows
// that number the logs of all tenants.
func TenantOfLogRow(key, value []byte) (tenant string, isFeed bool) {
	if key[0] == tableAuditFeed {
		return decodeOrEmpty(value, &AuditSpan{}).GetTenant(), true
	}
	return keyPart(key, 0), false
}

// Ancestry holds the records of a state that show what it has in common with another.
type Ancestry struct {
	Cluster *Cluster
	Tenants []*Tenant
}

// Ancestry returns that of v.
func (v *View) Ancestry() Ancestry { return Ancestry{v.Cluster(), v.Tenants()} }

// AddRow takes what it needs from an encoded row. Those rows sort before all of the audit log.
func (a *Ancestry) AddRow(key, value []byte) {
	switch key[0] {
	case tableCluster:
		a.Cluster = decodeOrEmpty(value, &Cluster{})
	case tableTenants:
		a.Tenants = append(a.Tenants, decodeOrEmpty(value, &Tenant{}))
	}
}

// Rows is a store or a snapshot of one.
type Rows interface {
	ScanSpans(spans []storage.Span, fn func(key, value []byte) error) error
}

// Store returns the store behind v, which is at least as new as v. It is for a restore, which works on whole tables.
func (v *View) Store() *storage.DB { return v.db.DB }

// EachPair calls fn for each key within spans that either side has, in key order, and returns the first error. The spans must be in
// order and apart from each other. fn may keep the pair.
func EachPair(backup, running Rows, spans []storage.Span, fn func(RowPair) error) error {
	older := rowCursor{rows: backup, left: slices.Clone(spans)}
	newer := rowCursor{rows: running, left: slices.Clone(spans)}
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

// rowCursor reads some spans page by page.
type rowCursor struct {
	rows         Rows
	left         []storage.Span // what lies behind this page
	keys, values [][]byte
}

func (c *rowCursor) fill() error {
	if len(c.keys) > 0 || len(c.left) == 0 {
		return nil
	}
	var next []byte
	err := c.rows.ScanSpans(c.left, func(key, value []byte) error {
		if len(c.keys) == cursorPage {
			next = bytes.Clone(key)
			return storage.ErrStop
		}
		row := slices.Concat(key, value)
		c.keys = append(c.keys, row[:len(key):len(key)])
		c.values = append(c.values, row[len(key):]) // an empty value does not become nil
		return nil
	})
	if next == nil {
		c.left = nil
		return err
	}

	for bytes.Compare(c.left[0].Upper, next) <= 0 {
		c.left = c.left[1:]
	}
	c.left[0].Lower = next
	return err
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

// LargeBatch is a batch on a scratch store that need not fit into memory. It is not atomic.
type LargeBatch struct {
	*Batch
	store *storage.DB
}

// NewLargeBatch starts a batch on top of v. frozen is the result of v.Fork, and answers the reads that do not see a batch's own writes.
func NewLargeBatch(v, frozen *View) LargeBatch {
	b := NewBatch(v)
	b.db = frozen.db
	return LargeBatch{b, v.db.DB}
}

// Spill moves the writes so far to the store, if they have more than limit bytes. It must not run within a scan of the batch.
func (b LargeBatch) Spill(limit int) {
	if len(b.changes) <= limit {
		return
	}
	abortOn(b.w.Commit())
	b.w.Close()
	b.w = b.store.NewBatch()

	sum := highwayhash.Sum(b.changes, chainKey)
	b.changes = append(b.changes[:0], sum[:]...)
}
