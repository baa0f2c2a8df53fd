package state

import (
	"strconv"
)

// earlierRefreshKind marks, among the used one-time values, the refresh tokens before a family's previous one.
const earlierRefreshKind = "refresh token"

func earlierRefreshID(f *RefreshFamily, number uint64) string {
	return f.GetId() + " " + strconv.FormatUint(number, 10)
}

// KeepPreviousToken copies what f knows of its previous token to a row that expires with the token's grace period.
// The family's own row thus keeps its size, however fast a client rotates.
func (b *Batch) KeepPreviousToken(f *RefreshFamily) {
	b.PutConsumed(f.GetAuthorization().GetTenant(), earlierRefreshKind, earlierRefreshID(f, f.GetNumber()-1), &Consumed{
		ExpiresAt: wholeSeconds(f.GetGraceUntil()), Successor: f.GetSuccessor(), GraceUntil: f.GetGraceUntil(),
	})
}

// RefreshSuccessor returns the sealed successor of the token of f with this number, and the end of that token's
// grace period in Unix milliseconds. Both are zero if they are no longer stored.
func (v *View) RefreshSuccessor(f *RefreshFamily, number uint64) (sealed []byte, graceUntil int64, err error) {
	if number+1 == f.GetNumber() {
		return f.GetSuccessor(), f.GetGraceUntil(), nil
	}
	row, err := v.ConsumedValue(f.GetAuthorization().GetTenant(), earlierRefreshKind, earlierRefreshID(f, number))
	return row.GetSuccessor(), row.GetGraceUntil(), err
}
