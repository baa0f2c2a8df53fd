package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// kinship says what a backup has in common with the running state.
type kinship struct {
	// isKnown is true if the backup is from this cluster, or from the one whose backup it continues.
	isKnown bool
	// isRelated is true if both states also have a common past, so that their records can be compared.
	isRelated bool
	// isOwnPast is true if the running state has grown out of the backup's, so that their differences are the
	// changes since.
	isOwnPast  bool
	continuing []string // tenants, sorted
}

func findKinship(header Header, backup state.Ancestry, running *state.View) kinship {
	older := backup.Cluster
	newer := running.Cluster()
	sameSource := older.GetSourceId() == newer.GetSourceId() && older.GetSourceIndex() == newer.GetSourceIndex()
	fromSource := header.Cluster == newer.GetSourceId() && header.Index <= newer.GetSourceIndex()
	k := kinship{
		isOwnPast: header.Cluster == newer.GetId() && sameSource || fromSource,
		isKnown:   header.Cluster == newer.GetId() || header.Cluster == newer.GetSourceId(),
	}

	hasOtherGlobal := false
	for _, t := range backup.Tenants {
		now := running.Tenant(t.GetId())
		isGlobal := t.GetId() == state.GlobalTenant
		isSame := t.GetCreatedAt() == now.GetCreatedAt()
		if now != nil && now.GetDeletion() == nil && (isGlobal || isSame) {
			k.continuing = append(k.continuing, t.GetId())
		}
		if now != nil && isGlobal && !isSame {
			hasOtherGlobal = true
		}
	}

	if k.isRelated = k.isOwnPast || k.isKnown && !hasOtherGlobal; !k.isRelated {
		k.continuing = nil
	}
	slices.Sort(k.continuing)
	return k
}

// continues reports whether a tenant of the backup lives on in the running cluster.
func (k kinship) continues(tenant string) bool {
	_, found := slices.BinarySearch(k.continuing, tenant)
	return found
}

// replacesLogRow reports whether the running cluster's audit log takes the place of the backup's at this key.
func (k kinship) replacesLogRow(key []byte) bool {
	tenant, isFeed := state.TenantOfLogRow(key, nil)
	return isFeed && k.isRelated || k.continues(tenant)
}

// keepsLogRow reports whether a row of the running cluster's audit log stays. The feed loses the logs that a restore removes or
// replaces, since their positions would lead to other rows with the same numbers.
func (k kinship) keepsLogRow(key, value []byte) bool {
	tenant, _ := state.TenantOfLogRow(key, value)
	return k.continues(tenant)
}

// keepsSameLogs reports whether both choose the same rows of the audit log.
func (k kinship) keepsSameLogs(other kinship) bool {
	return k.isRelated == other.isRelated && slices.Equal(k.continuing, other.continuing)
}
