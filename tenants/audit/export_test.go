package audit

// SetBatch sets the number of rows that one command deletes.
func (t *Trimmer) SetBatch(rows uint64) { t.batch = rows }
