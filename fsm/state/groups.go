package state

import "github.com/keyraft/keyraft/storage"

// Group returns one group of a tenant.
func (v *View) Group(tenant, name string) *Group {
	var buf [192]byte
	return getRecord[*Group](v, appendKey(buf[:0], tableGroups, tenant, name))
}

// Groups returns a tenant's groups, shortest name first.
func (v *View) Groups(tenant string) []*Group {
	return allRecords[*Group](v, storage.Key(tableGroups, tenant))
}

// PutGroup writes one group.
func (b *Batch) PutGroup(g *Group) { b.put(storage.Key(tableGroups, g.GetTenant(), g.GetName()), g) }

// DeleteGroup removes one group.
func (b *Batch) DeleteGroup(tenant, name string) { b.delete(storage.Key(tableGroups, tenant, name)) }
