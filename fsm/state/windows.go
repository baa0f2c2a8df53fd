package state

import "fmt"

// A restore revokes the tokens that were issued between the backup and the restore. That period is called a
// window. Each window has its own row in the revocation index. One merged row would
// also cover the good tokens between two windows.
const (
	classWindow = "w"          // followed by the start of the window
	windowKind  = "keymanager" // the only kind of revocation that has windows
)

func windowKey(e *Event) []byte {
	class := fmt.Sprintf("%s%d-%d", classWindow, e.GetDecidedAfter(), e.GetIssuedAfter())
	return appendRevocationKey(nil, e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), class)
}

// PutWindow appends the revocation of a restore, and returns its sequence number. The revocation replaces
// only an earlier revocation with the same start, which comes from a restore of the same backup.
func (b *Batch) PutWindow(e *Event) uint64 {
	key := windowKey(e)
	if old, ok := b.revocationAt(key); ok {
		b.DeleteEvent(old.Seq)
		e.ExpiresAt = max(e.GetExpiresAt(), old.ExpiresAt)
	}
	return b.putRevocationAt(key, e)
}

// HasRevocation reports whether the view holds the revocation e under the same sequence number.
func (v *View) HasRevocation(e *Event) bool {
	want := indexRowOf(e.GetSeq(), e)
	if r, ok := v.Revocation(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore()); ok && r == want {
		return true
	}
	r, ok := v.revocationAt(windowKey(e))
	return ok && r == want
}

// findCovering returns the sequence number of a revocation that covers the token. It looks at all index rows
// whose key starts with prefix.
func (v *View) findCovering(prefix []byte, head uint64, iat int64) (seq uint64, revoked bool) {
	v.largeTables.scanPrefix(prefix, func(row string) bool {
		if r := revocationOf(row); r.coversToken(head, iat) {
			seq = r.Seq
			revoked = true
		}
		return !revoked
	})
	return seq, revoked
}
