package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// copyTables applies the restore rules that need not look into a record.
func (r *restore) copyTables() {
	for _, table := range state.Tables() {
		switch table.Restore {
		case state.RestoreRunning, state.RestoreLocal, state.RestoreBoth, state.RestoreNone:
			r.eachPair(r.staged.spansToCompare(&table), func(pair state.RowPair) { r.copyRow(&table, pair) })
		case state.RestoreLog:
			r.eachPair(r.staged.spansToCompare(&table), func(pair state.RowPair) { r.copyLogRow(&table, pair) })
		}
	}
}

// copyLogRow brings the audit log, which the staging has copied, up to date in one row.
func (r *restore) copyLogRow(table *state.Table, pair state.RowPair) {
	if !r.replacesLogRow(pair.Key) {
		return
	}
	if pair.Running != nil && !r.keepsLogRow(pair.Key, pair.Running) {
		pair.Running = nil
	}
	if pair.Differs() {
		r.CopyRow(table, pair.Key, pair.Running)
	}
}

func (r *restore) copyRow(table *state.Table, pair state.RowPair) {
	tenant := table.TenantOf(pair.Key)
	newer := tenant == "" && r.isRelated || r.continues(tenant)
	switch {
	case table.Restore == state.RestoreNone:
		r.CopyRow(table, pair.Key, nil)
		return
	case !pair.Differs(), tenant != "" && !r.HasTenant(tenant), table.Restore == state.RestoreRunning && !newer:
		return
	case table.Restore == state.RestoreBoth:
		if pair.Running == nil || pair.Backup != nil && !newer {
			return
		}
	}
	r.CopyRow(table, pair.Key, pair.Running)
}

// keepCluster copies the running cluster's identity into a backup that is being restored: its cluster record,
// CA, gossip keys and admin tokens. It also copies the other cluster-wide keys, so that hashes made
// with them, such as those of admin tokens, stay valid.
func (r *restore) keepCluster() error {
	now := r.running
	c := now.Cluster()
	backed := r.Cluster()
	if backed.GetIssuer() != c.GetIssuer() {
		r.warn("the backup has the issuer %s, but this cluster keeps its issuer %s; clients and APIs must use the issuer of this cluster", backed.GetIssuer(), c.GetIssuer())
	}

	c = cloneOf(c)
	c.RestoredAt = r.now
	if !r.isOwnPast {
		c.Ancestors = slices.Compact(slices.Sorted(slices.Values(append(c.Ancestors, lineageOf(backed)...))))
		c.SourceId = r.header.Cluster
		c.SourceIndex = r.header.Index
		if r.header.Cluster == c.GetId() { // it returns to an earlier history of its own
			c.SourceId = backed.GetSourceId()
			c.SourceIndex = backed.GetSourceIndex()
		}
	}
	c.Departures = append(c.Departures, r.departuresOfBackup()...)
	r.PutCluster(c)
	r.keepRemovedTenants()

	ofMembers := []string{"ca", "gossip", "gateway-gossip"}
	for _, name := range ofMembers {
		for _, k := range r.ClusterKeys(name) {
			r.DeleteClusterKey(name, k.GetVersion())
		}
		for _, k := range now.ClusterKeys(name) {
			r.PutClusterKey(k)
		}
	}

	for _, k := range now.AllClusterKeys() {
		ofAnotherTenant := strings.HasPrefix(k.GetName(), state.SAMLKeyPrefix) && !r.isKnown // although it has the same ID
		if ofAnotherTenant || slices.Contains(ofMembers, k.GetName()) {
			continue
		}

		leaked := k.GetStatus() == state.ClusterKeyRetired || k.GetStatus() == statusRevoked
		if leaked && r.isKnown && !r.isOwnPast { // the other history has not seen the emergency
			r.setStatus(r.backup.ClusterKeys(k.GetName()), k.GetStatus())
		}

		if !r.isOwnPast {
			// Version numbers of two clusters collide. Renumber this cluster's keys as the newest, because
			// admin tokens are hashed with them.
			version := uint32(1)
			for _, backupKey := range r.ClusterKeys(k.GetName()) {
				version = max(version, backupKey.GetVersion()+1)
			}
			var err error
			if k, err = r.plan.Reseal(k, version); err != nil {
				return fmt.Errorf("keep this cluster's key %q: %w", k.GetName(), err)
			}
		}
		r.PutClusterKey(k)
	}

	r.DeleteAdminTokens()
	now.AdminTokens(func(hash [32]byte, t *state.AdminToken) {
		if t.GetTenant() == "" {
			r.PutAdminToken(hash, t)
		} else if r.Tenant(t.GetTenant()) != nil && !r.isEarlierTenant(now, t.GetTenant()) {
			r.PutTenantToken(hash, t)
		}
	})
	return nil
}

// keepGateways gives the backup the running cluster's gateway processes, which a restore does not stop. On new
// machines, those of the backup may still run too, beside others that started after it.
func (r *restore) keepGateways() {
	if r.isRelated {
		r.confineGateways()
	}
	older := r.GatewayInstances()
	running := must(r.running.GatewayInstances())
	for _, instance := range older {
		if r.isOwnPast {
			r.DeleteGatewayInstance(instance.GetId())
			continue
		}
		instance.Generation = r.index // it was an index of another log
		r.PutGatewayInstance(instance)
	}
	for _, instance := range running {
		r.PutGatewayInstance(instance)
	}
	if r.isOwnPast {
		return
	}
	r.assumeUnknownInstances()
}

// confineGateways takes from gateways the tenants that the restore removes, so that they cannot read another tenant
// with the same ID.
func (r *restore) confineGateways() {
	for _, g := range r.Gateways() {
		kept := cloneOf(g)
		kept.Tenants = slices.DeleteFunc(kept.GetTenants(), func(id string) bool {
			return r.running.HasTenant(id) && !r.HasTenant(id) || r.isEarlierTenant(r.running, id)
		})
		switch len(kept.GetTenants()) {
		case len(g.GetTenants()):
		case 0: // an empty list would mean all tenants
			r.DeleteGateway(g)
		default:
			kept.Generation = r.index
			r.PutGateway(g, kept)
		}
	}
}

// isEarlierTenant reports whether the backup's tenant was deleted, and another in the state now has its ID. That one's credentials
// must not give access to the restored tenant.
func (s step) isEarlierTenant(now *state.View, id string) bool {
	restored := s.Tenant(id)
	running := now.Tenant(id)
	return restored != nil && running != nil && restored.GetCreatedAt() != running.GetCreatedAt()
}

// suspectSources disables, in an exact restore, the SCIM sources that were created or changed after the backup. They keep
// their newer tokens and settings, which may be an intruder's.
func (r *restore) suspectSources() {
	eachChanged(r, func(tenant string, _, source *state.ScimSource) {
		if r.plan.Exact && r.continues(tenant) && source != nil && !source.GetDisabled() {
			source.Disabled = true
			source.Generation = r.index
			r.PutScimSource(source)
			r.warn("the SCIM source %q of the tenant %q is newer than the backup, and now disabled; "+
				"check its settings and replace its token before you enable it", source.GetName(), tenant)
		}
	})
}
