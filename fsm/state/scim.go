package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// MaxScimSources limits the sources of a tenant.
const MaxScimSources = 100

// The values of ScimSource.JoinBy, which are names of SCIM attributes.
const (
	JoinByExternalID = "externalId" // it is compared with a login's subject
	JoinByUserName   = "userName"   // it is compared with a login's user name
)

// JoinsByUserName reports whether the source's key is userName, and not externalId.
func (s *ScimSource) JoinsByUserName() bool { return s.GetJoinBy() == JoinByUserName }

// ScimEverybody is the term under which the index lists all users of a source. The functions below return the other terms.
const ScimEverybody = "*"

// ScimNamed returns the index term of the user with this ScimUser.Key.
func ScimNamed(key string) string { return hashTerm("name " + key) }

// ScimExternalID returns the index term of the users with this externalId.
func ScimExternalID(id string) string { return hashTerm("id " + id) }

// ScimAddress returns the index term of the users with this email address.
func ScimAddress(address string) string { return hashTerm("address " + strings.ToLower(address)) }

// hashTerm hides a person's name, because the marks of leavers outlast her record.
func hashTerm(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

// KeyTerms returns the index terms of the user's userName and, if she has one, of her externalId.
func (u *ScimUser) KeyTerms() []string {
	if u.GetExternalId() == "" {
		return []string{ScimNamed(u.GetKey())}
	}
	return []string{ScimNamed(u.GetKey()), ScimExternalID(u.GetExternalId())}
}

// ScimMemberOf returns the index term of a group's members.
func ScimMemberOf(group string) string { return "group " + group }

func scimTermsOf(u *User) []string {
	if u.GetScim() == nil {
		return nil
	}
	terms := append(u.GetScim().KeyTerms(), ScimEverybody)
	for _, address := range u.GetScim().GetEmailKeys() {
		terms = append(terms, ScimAddress(address))
	}
	for _, group := range u.GetGroups() {
		terms = append(terms, ScimMemberOf(group))
	}
	return terms
}

// indexScimUser updates the index when a user changes from old to next. Either may be nil.
func (b *Batch) indexScimUser(old, next *User) {
	before, after := scimTermsOf(old), scimTermsOf(next)
	moves := old.GetScim().GetSource() != next.GetScim().GetSource()
	for _, u := range []*User{old, next} {
		if moves && u.GetScim() != nil {
			b.scimPages = b.scimPages.without(u.GetTenant(), u.GetScim().GetSource())
		}
	}

	had, has := slices.Sorted(slices.Values(before)), slices.Sorted(slices.Values(after))
	for _, term := range before {
		if _, stays := slices.BinarySearch(has, term); moves || !stays {
			b.delete(storage.Key(tableScimUsers, old.GetTenant(), old.GetScim().GetSource(), term, old.GetId()))
		}
	}
	for _, term := range after {
		if _, exists := slices.BinarySearch(had, term); moves || !exists {
			b.set(storage.Key(tableScimUsers, next.GetTenant(), next.GetScim().GetSource(), term, next.GetId()), nil, nil)
		}
	}
}

// ScimUserIDs returns the IDs of a source's users with an index term, in a stable order. It reads only keys.
func (v *View) ScimUserIDs(tenant, source, term string) ([]string, error) {
	return v.lastParts(tableScimUsers, "", math.MaxInt, tenant, source, term)
}

// ScimUserIDs is View.ScimUserIDs with the batch's own writes.
func (b *Batch) ScimUserIDs(tenant, source, term string) []string {
	return must(lastParts(b.w.Scan, tableScimUsers, "", math.MaxInt, tenant, source, term))
}

// FirstScimUserIDs is ScimUserIDs for at most limit users.
func (v *View) FirstScimUserIDs(tenant, source, term string, limit int) ([]string, error) {
	return v.lastParts(tableScimUsers, "", limit, tenant, source, term)
}

// ScimUserIDsAfter is ScimUserIDs for at most limit users who follow the one with the ID after.
func (b *Batch) ScimUserIDsAfter(tenant, source, term, after string, limit int) []string {
	return must(lastParts(b.w.Scan, tableScimUsers, after, limit, tenant, source, term))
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
		if err := decode(tableUsers, value, u); err != nil {
			return err
		}
		if u.GetStore() != store {
			return nil
		}
		return fn(u)
	})
}

// ScimSource returns one source, or nil. It reads from disk.
func (v *View) ScimSource(tenant, name string) (*ScimSource, error) {
	return rowAt(v, &ScimSource{}, tableScimSources, tenant, name)
}

// ScimSources returns all sources of a tenant. It reads from disk.
func (v *View) ScimSources(tenant string) ([]*ScimSource, error) {
	return rowsAfter[ScimSource](v, tableScimSources, tenant, "", MaxScimSources)
}

// ScimSource returns one source, or nil if there is none.
func (b *Batch) ScimSource(tenant, name string) *ScimSource {
	return readRecord[ScimSource](b, storage.Key(tableScimSources, tenant, name))
}

// CountScimSources returns the number of a tenant's sources.
func (b *Batch) CountScimSources(tenant string) int {
	return len(must(lastParts(b.w.Scan, tableScimSources, "", MaxScimSources, tenant)))
}

// PutScimSource writes a source.
func (b *Batch) PutScimSource(s *ScimSource) {
	b.set(storage.Key(tableScimSources, s.GetTenant(), s.GetName()), encode(s), nil)
}

// DeleteScimSource removes a source.
func (b *Batch) DeleteScimSource(tenant, name string) {
	b.delete(storage.Key(tableScimSources, tenant, name))
}

// ScimLeaver returns the mark on a term of ScimUser.KeyTerms, or nil. It reads from disk.
func (v *View) ScimLeaver(tenant, source, term string) (*ScimLeaver, error) {
	return rowAt(v, &ScimLeaver{}, tableScimLeavers, tenant, source, term)
}

// IsHeld reports whether somebody other than a SCIM source has disabled a user, who may be nil.
func (u *User) IsHeld() bool {
	return slices.ContainsFunc(u.GetDisabledBy(), func(author string) bool { return !strings.HasPrefix(author, ByScim) })
}

// SetScimLeaver writes the mark on a term for the user u of a source, or removes it if mark is nil. old is her former record, or
// nil. Only a user who is or was held changes a held mark, or the source could lift it with another record.
func (b *Batch) SetScimLeaver(old, u *User, term string, mark *ScimLeaver) {
	key := storage.Key(tableScimLeavers, u.GetTenant(), u.GetScim().GetSource(), term)
	stored := readRecord[ScimLeaver](b, key)
	switch {
	case stored.GetHeld() && !old.IsHeld() && !u.IsHeld():
	case mark != nil:
		b.set(key, encode(mark), nil)
	case stored != nil:
		b.delete(key)
	}
}

// HasPasswordOfSource reports whether a SCIM source can set the user's password. She then never administers, because the
// source could sign in as her (ADR 32).
func (u *User) HasPasswordOfSource() bool {
	return u.GetScim() != nil && !u.GetScim().GetAdopted() && !u.HasIdentitySource()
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

// HasOutsiders reports whether a source's group has members that a rename would leave behind: clients, or other users than the source's.
func (v *View) HasOutsiders(g *Group) (bool, error) {
	tenant, name := g.GetTenant(), g.GetName()
	own, errOwn := v.ScimUserIDs(tenant, g.GetScim().GetSource(), ScimMemberOf(name))
	users, errUsers := lookUp(v.db.Scan, tenant, UsersByGroup, len(own)+1, name)
	clients, errClients := lookUp(v.db.Scan, tenant, ClientsByGroup, 1, name)
	return len(users)+len(clients) > len(own), errors.Join(errOwn, errUsers, errClients)
}
