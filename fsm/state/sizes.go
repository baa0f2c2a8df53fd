package state

import "strings"

// Label returns the name of the table in metrics, such as "opaque_tokens" or "user_by_name".
func (t *Table) Label() string {
	if t.metric != "" {
		return t.metric
	}
	return strings.NewReplacer(" ", "_", "'", "").Replace(t.Name)
}

// TableBytes returns about how many bytes a table takes on disk. It reads no rows, and it omits the changes
// that are not flushed yet.
func (v *View) TableBytes(t *Table) (uint64, error) {
	return v.db.EstimateBytes([]byte{t.Number}, []byte{t.Number, 0xff})
}

// MeasureTable reads a whole table. It returns the number of rows, and the bytes of their keys and values
// before compression.
func (v *View) MeasureTable(t *Table) (rows, bytes int, err error) {
	err = v.db.Scan([]byte{t.Number}, []byte{t.Number + 1}, func(key, value []byte) error {
		rows++
		bytes += len(key) + len(value)
		return nil
	})
	return rows, bytes, err
}
