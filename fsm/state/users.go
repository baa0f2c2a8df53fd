package state

import "github.com/keyraft/keyraft/storage"

// MaxGroups limits the groups that a user is given here, and separately those from her directory. Active Directory's own limit is 1,015.
const MaxGroups = 1024

// GroupLimit returns MaxGroups, or the lower limit before feature level 2 for the groups that a user is given here.
func (v *View) GroupLimit() int {
	if v.Counters().Level < 2 {
		return 256
	}
	return MaxGroups
}

// CountOwnGroups returns the number of the user's groups that do not come from her directory.
func (u *User) CountOwnGroups() int { return len(u.GetGroups()) - len(u.GetStoreGroups()) }

// PutUser writes a user and updates the indexes. old is the previous record, or nil.
func (b *Batch) PutUser(old, u *User) {
	if old != nil && old.GetKey() != u.GetKey() {
		b.delete(storage.Key(tableUsersByName, old.GetTenant(), old.GetKey()))
	}
	b.set(storage.Key(tableUsers, u.GetTenant(), u.GetId()), encode(u), nil)
	if old == nil || old.GetKey() != u.GetKey() {
		b.set(storage.Key(tableUsersByName, u.GetTenant(), u.GetKey()), []byte(u.GetId()), nil)
	}
	b.indexAddress(old, u)
	b.indexStore(old, u)
	b.indexScimUser(old, u)
	b.noteOwner(u.GetTenant(), u.GetId(), old)
}

// indexAddress updates the address index when a user changes from old to next. Either may be nil.
func (b *Batch) indexAddress(old, next *User) {
	if old.GetEmailKey() == next.GetEmailKey() {
		return
	}
	if old.GetEmailKey() != "" {
		b.delete(storage.Key(tableUsersByAddress, old.GetTenant(), old.GetEmailKey(), old.GetId()))
	}
	if next.GetEmailKey() != "" {
		b.set(storage.Key(tableUsersByAddress, next.GetTenant(), next.GetEmailKey(), next.GetId()), nil, nil)
	}
}

// UsersByAddress returns the IDs of up to limit users whose email_key is key.
func (v *View) UsersByAddress(tenant, key string, limit int) ([]string, error) {
	return v.lastParts(tableUsersByAddress, "", limit, tenant, key)
}

// DeleteUser removes a user and their index rows. subjects lists the user's pairwise subjects, which are
// removed too.
func (b *Batch) DeleteUser(u *User, subjects []string) {
	for _, subject := range subjects {
		b.delete(storage.Key(tablePairwise, u.GetTenant(), subject))
	}
	b.delete(storage.Key(tableUsers, u.GetTenant(), u.GetId()))
	b.delete(storage.Key(tableUsersByName, u.GetTenant(), u.GetKey()))
	b.indexAddress(u, nil)
	b.indexStore(u, nil)
	b.indexScimUser(u, nil)
	b.noteOwner(u.GetTenant(), u.GetId(), u)
	prefix := storage.Key(tableSectors, u.GetTenant(), u.GetId())
	b.deleteRange(prefix, storage.PrefixEnd(prefix))
}

// ListUsers returns up to limit users of a tenant in ID order, starting after the given ID.
func (v *View) ListUsers(tenant, after string, limit int) ([]*User, error) {
	return rowsAfter[User](v, tableUsers, tenant, after, limit)
}

// User returns one user by id.
func (v *View) User(tenant, id string) (*User, error) {
	return rowAt(v, &User{}, tableUsers, tenant, id)
}

// UserByName returns the user whose case-folded name is key.
func (v *View) UserByName(tenant, key string) (*User, error) {
	id, err := v.valueAt(storage.Key(tableUsersByName, tenant, key))
	if id == nil {
		return nil, err
	}
	return v.User(tenant, string(id))
}

// User returns a user by ID, or nil if the user does not exist.
func (b *Batch) User(tenant, id string) *User {
	return readRecord[User](b, storage.Key(tableUsers, tenant, id))
}

// UserIDByName returns the ID of the user with this case-folded name, or "".
func (b *Batch) UserIDByName(tenant, key string) string {
	return b.readString(storage.Key(tableUsersByName, tenant, key))
}

// FindUsers runs q on a tenant's users.
func (v *View) FindUsers(tenant string, q UserQuery) (found []*User, next string, err error) {
	test := q.Search.inFields(&User{}, "id", "username", "name", "email").andField(&User{}, "password", q.Password)
	if q.InNameOrder {
		return findInNameOrder[User](v, nameOrder{tableUsers, tableUsersByName, fieldNumber(&User{}, "key")}, tenant, q.Query, test)
	}
	return findRows[User](v, tableUsers, tenant, q.Query, test)
}

// UserQuery is a Query for users. Its search covers the ID, username, name and mail address.
type UserQuery struct {
	Query
	InNameOrder bool                   // sorts by User.Key instead of the ID
	Password    func(hash []byte) bool // if set, it selects users by their password hash, which it must not keep
}
