package state

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// Limits of SCIM provisioning.
const (
	MaxScimSources = 100 // of a tenant
	MaxScimGroups  = 256 // of a user
)

// ScimEverybody is the term under which the index lists all users of a source. The other terms are ScimNamed,
// ScimMemberOf and the hashes in ScimUser.KnownAs.
const ScimEverybody = "*"

// ScimTie begins an entry of ScimUser.KnownAs that ties a provider's subject to the user. Several users may have the same.
const ScimTie = "tie "

// ScimNamed returns the index term of the user with this ScimUser.Key.
func ScimNamed(key string) string { return "name " + key }

// ScimMemberOf returns the index term of a group's members.
func ScimMemberOf(group string) string { return "group " + group }

func scimTermsOf(u *User) []string {
	if u.GetScim() == nil {
		return nil
	}
	terms := append([]string{ScimEverybody, ScimNamed(u.GetScim().GetKey())}, u.GetScim().GetKnownAs()...)
	for _, group := range u.GetGroups() {
		terms = append(terms, ScimMemberOf(group))
	}
	return terms
}

// indexScimUser updates the index when a user changes from old to next. Either may be nil.
func (b *Batch) indexScimUser(old, next *User) {
	before, after := scimTermsOf(old), scimTermsOf(next)
	moves := old.GetScim().GetSource() != next.GetScim().GetSource()
	for _, term := range before {
		if moves || !slices.Contains(after, term) {
			b.delete(storage.Key(tableScimUsers, old.GetTenant(), old.GetScim().GetSource(), term, old.GetId()))
		}
	}
	for _, term := range after {
		if moves || !slices.Contains(before, term) {
			b.set(storage.Key(tableScimUsers, next.GetTenant(), next.GetScim().GetSource(), term, next.GetId()), nil, nil)
		}
	}
}

// ScimUserIDs returns the IDs of a source's users with an index term, in a stable order. It reads only keys.
func (v *View) ScimUserIDs(tenant, source, term string) ([]string, error) {
	return v.lastParts(tableScimUsers, "", math.MaxInt, tenant, source, term)
}

// ScimUserIDs is View.ScimUserIDs with the batch's own writes.
func (b *Batch) ScimUserIDs(tenant, source, term string) ([]string, error) {
	return lastParts(b.w.Scan, tableScimUsers, "", math.MaxInt, tenant, source, term)
}

// EachUserOfStore calls fn for the users whose account comes from a provider or directory, until fn returns an error.
// It reads all users of the tenant.
func (v *View) EachUserOfStore(tenant, store string, fn func(*User) error) error {
	prefix, id := storage.Key(tableUsers, tenant), []byte(store)
	return v.db.Scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		if !bytes.Contains(value, id) { // much cheaper than decoding
			return nil
		}
		u := &User{}
		if err := proto.Unmarshal(value, u); err != nil {
			return fmt.Errorf("user: %w: the store is damaged", err)
		}
		if u.GetStore() != store {
			return nil
		}
		return fn(u)
	})
}

// ScimSource returns one source, or ErrNotFound. It reads from disk.
func (v *View) ScimSource(tenant, name string) (*ScimSource, error) {
	return rowAt(v, &ScimSource{}, tableScimSources, tenant, name)
}

// ScimSources returns all sources of a tenant. It reads from disk.
func (v *View) ScimSources(tenant string) ([]*ScimSource, error) {
	return rowsAfter[ScimSource](v, tableScimSources, tenant, "", MaxScimSources)
}

// ScimSource returns one source, or nil if there is none.
func (b *Batch) ScimSource(tenant, name string) (*ScimSource, error) {
	s := &ScimSource{}
	return nilIfNotFound(s, b.read(storage.Key(tableScimSources, tenant, name), s))
}

// CountScimSources returns the number of a tenant's sources.
func (b *Batch) CountScimSources(tenant string) (int, error) {
	names, err := lastParts(b.w.Scan, tableScimSources, "", MaxScimSources, tenant)
	return len(names), err
}

// PutScimSource writes a source.
func (b *Batch) PutScimSource(s *ScimSource) {
	b.set(storage.Key(tableScimSources, s.GetTenant(), s.GetName()), encode(s), nil)
}

// DeleteScimSource removes a source.
func (b *Batch) DeleteScimSource(tenant, name string) {
	b.delete(storage.Key(tableScimSources, tenant, name))
}

// ScimLeaver returns the mark on a hash of ScimUser.KnownAs, or nil. It reads from disk.
func (v *View) ScimLeaver(tenant, source, hash string) (*ScimLeaver, error) {
	return nilIfNotFound(rowAt(v, &ScimLeaver{}, tableScimLeavers, tenant, source, hash))
}

// IsHeld reports whether somebody other than a SCIM source has disabled a user, who may be nil.
func (u *User) IsHeld() bool {
	return slices.ContainsFunc(u.GetDisabledBy(), func(author string) bool { return !strings.HasPrefix(author, ByScim) })
}

// UpdateScimLeaver marks all that a source's user is known as if she has left, and otherwise removes the marks. It does nothing
// for other users. old is her former record, or nil. A hold that is another record's stays, and so does another's
// mark on a name that was once hers, or on a tie.
func (b *Batch) UpdateScimLeaver(old, u *User, hasLeft bool) {
	all := u.GetScim().GetKnownAs()
	hers := slices.Concat(all, old.GetScim().GetKnownAs())
	for i, hash := range all {
		isShared := i >= len(all)-int(u.GetScim().GetFormerNames()) || strings.HasPrefix(hash, ScimTie)
		key, mark := storage.Key(tableScimLeavers, u.GetTenant(), u.GetScim().GetSource(), hash), &ScimLeaver{}
		_, err := nilIfNotFound(mark, b.read(key, mark))
		b.Fail(err)
		switch {
		case mark.GetHeld() && !old.IsHeld() && !u.IsHeld():
		case isShared && mark.GetPerson() != "" && !slices.Contains(hers, mark.GetPerson()):
		case hasLeft:
			b.set(key, encode(&ScimLeaver{Held: u.IsHeld(), Person: all[0]}), nil)
		default:
			b.delete(key)
		}
	}
}

// IsAdminRole reports whether a role lets its holders administer the tenant or its APIs.
func (v *View) IsAdminRole(tenant, role string) bool {
	gives := func(scope string) bool { return slices.Contains(v.RolesForScope(tenant, scope), role) }
	return role == oauth.RoleAdmin || gives(oauth.ScopeAdmin) || gives(oauth.ScopeAPIs)
}

// IsAdministrator reports whether a user, who may be nil or disabled, has a role for which IsAdminRole is true.
func (v *View) IsAdministrator(u *User) bool {
	return slices.ContainsFunc(v.RolesOf(u), func(role string) bool { return v.IsAdminRole(u.GetTenant(), role) })
}

// HasPasswordOfSource reports whether a SCIM source can set the user's password. She then never administers, because the
// source could sign in as her (ADR 32).
func (u *User) HasPasswordOfSource() bool {
	return u.GetScim() != nil && !u.GetScim().GetAdopted() && !u.HasMaster()
}

func (v *View) isRoleWithheld(u *User, role string) bool {
	return u.HasPasswordOfSource() && v.IsAdminRole(u.GetTenant(), role)
}

// RolesGivenBy returns the roles that the members of a group have. A SCIM source chooses the members of its groups, so
// those give no role that administers. The caller must not modify the result.
func (v *View) RolesGivenBy(g *Group) []string {
	if g.GetScim() == nil {
		return g.GetRoles()
	}
	return slices.DeleteFunc(slices.Clone(g.GetRoles()), func(role string) bool { return v.IsAdminRole(g.GetTenant(), role) })
}
