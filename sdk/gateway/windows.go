package gateway

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/sdk/gateway/wire"
	"github.com/keyraft/keyraft/sdk/verify"
)

// maxWindows limits the number of time ranges of revoked tokens that the gateway holds. Each restore from a
// backup adds one range per tenant. A range is kept for the longest token lifetime.
const maxWindows = 16384

var errWindows = errors.New("too many revocations from restores (limit 16384); syncing is stopped until some expire")

// windows maps each tenant to its time-window revocations. Restoring a backup creates these, to revoke the
// tokens issued between the backup and the restore. They are rare, so a linear search is enough. The
// map is immutable; a change creates a copy.
type windows map[string][]verify.Revocation

// revocationOf converts an event to a verify.Revocation.
func revocationOf(e *wire.Event) verify.Revocation {
	return verify.Revocation{
		Seq: e.Seq, Tenant: e.Tenant, Issuer: e.Issuer, Kind: e.Kind, Target: e.Target,
		IssuedBefore: e.IssuedBefore, ExpiresAt: e.ExpiresAt, DecidedAfter: e.DecidedAfter, IssuedAfter: e.IssuedAfter,
	}
}

// withAdded returns a copy of w with more revocations added. It omits revocations that another one fully
// covers.
func (w windows) withAdded(additions []verify.Revocation) (windows, error) {
	if len(additions) == 0 {
		return w, nil
	}
	next := maps.Clone(w)
	if next == nil {
		next = make(windows)
	}
	for _, r := range additions {
		old := next[r.Tenant]
		if slices.ContainsFunc(old, func(o verify.Revocation) bool { return isSuperset(&o, &r) }) {
			continue
		}
		kept := make([]verify.Revocation, 0, len(old)+1)
		for _, o := range old {
			if !isSuperset(&r, &o) {
				kept = append(kept, o)
			}
		}
		next[r.Tenant] = append(kept, r)
	}
	if next.len() > maxWindows {
		return nil, errWindows
	}
	return next, nil
}

// isSuperset reports whether r revokes every token that o revokes, for at least as long.
func isSuperset(r, o *verify.Revocation) bool {
	sameIssuer := r.Tenant == o.Tenant && r.Issuer == o.Issuer
	sameTarget := sameIssuer && r.Kind == o.Kind && r.Target == o.Target
	startsNoLater := r.DecidedAfter <= o.DecidedAfter && r.IssuedAfter <= o.IssuedAfter
	endsNoEarlier := r.Seq >= o.Seq && isNoEarlier(r.IssuedBefore, o.IssuedBefore) && isNoEarlier(r.ExpiresAt, o.ExpiresAt)
	return sameTarget && startsNoLater && endsNoEarlier
}

// isNoEarlier compares two Unix times, of which 0 means never.
func isNoEarlier(a, b int64) bool { return a == 0 || b != 0 && a >= b }

// coversToken reports whether the token was revoked because the cluster was restored to an earlier backup.
func (w windows) coversToken(tenant string, c *verify.Claims) bool {
	for _, r := range w[tenant] {
		if verify.CoversToken(r, c) {
			return true
		}
	}
	return false
}

// withoutExpired returns w without the revocations that have expired at the given Unix time.
func (w windows) withoutExpired(cutoff int64) windows {
	isExpired := func(r verify.Revocation) bool { return r.ExpiresAt != 0 && r.ExpiresAt <= cutoff }
	dropped := false
	for _, all := range w {
		dropped = dropped || slices.ContainsFunc(all, isExpired)
	}
	if !dropped {
		return w
	}
	next := make(windows)
	for tenant, all := range w {
		if kept := slices.DeleteFunc(slices.Clone(all), isExpired); len(kept) > 0 {
			next[tenant] = kept
		}
	}
	return next
}

// sortedBySeq returns all revocations in w, ordered by sequence number.
func (w windows) sortedBySeq() []verify.Revocation {
	list := make([]verify.Revocation, 0, w.len())
	for _, revocations := range w {
		list = append(list, revocations...)
	}
	slices.SortFunc(list, func(a, b verify.Revocation) int { return cmp.Compare(a.Seq, b.Seq) })
	return list
}

func (w windows) len() (n int) {
	for _, revocations := range w {
		n += len(revocations)
	}
	return n
}
