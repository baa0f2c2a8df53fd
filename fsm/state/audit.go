package state

import (
	"cmp"

	"github.com/keyraft/keyraft/storage"
)

func auditKey(tenant string, seq uint64) []byte {
	return storage.AppendUint64(storage.Key(tableAudit, tenant), seq)
}

// AuditHead returns the last sequence number and hash of a tenant's audit log. Both are zero for an empty
// log.
func (v *View) AuditHead(tenant string) (*AuditHead, error) {
	h, err := rowAt(v, &AuditHead{}, tableAuditHeads, tenant)
	if err != nil {
		return nil, err
	}
	return cmp.Or(h, &AuditHead{}), nil
}

// AuditRows calls fn for each line of a tenant's audit log with from <= seq <= to, in order, until fn returns
// false. fn must not keep line.
func (v *View) AuditRows(tenant string, from, to uint64, fn func(seq uint64, line []byte) bool) error {
	return eachAuditRow(v.db.Scan, tenant, from, to, fn)
}

// AuditHead returns the last sequence number and hash of a tenant's audit log, including the batch's own
// writes.
func (b *Batch) AuditHead(tenant string) *AuditHead {
	h := &AuditHead{}
	b.read(storage.Key(tableAuditHeads, tenant), h)
	return h
}

// AuditLine returns one line of a tenant's audit log, or nil if it does not exist.
func (b *Batch) AuditLine(tenant string, seq uint64) []byte {
	return readRecord[AuditRow](b, auditKey(tenant, seq)).GetLine()
}

// PutAudit appends a line to a tenant's audit log. head holds the new line's sequence number and hash.
func (b *Batch) PutAudit(tenant string, head *AuditHead, line []byte) {
	b.set(auditKey(tenant, head.GetSeq()), encode(&AuditRow{Line: line}), nil)
	b.putAuditHead(tenant, head)
}

func (b *Batch) putAuditHead(tenant string, head *AuditHead) {
	b.set(storage.Key(tableAuditHeads, tenant), encode(head), nil)
}

// TrimAudit removes a tenant's audit rows with from <= seq <= to.
func (b *Batch) TrimAudit(tenant string, from, to uint64) {
	b.deleteRange(auditKey(tenant, from), append(auditKey(tenant, to), 0))
}
