package state

import (
	"cmp"
	"errors"

	"github.com/keyraft/keyraft/storage"
)

// PairwiseSubjects returns a user's pairwise subject identifiers, one per sector.
func (v *View) PairwiseSubjects(tenant, user string) ([]string, error) {
	prefix := storage.Key(tableSectors, tenant, user)
	var out []string
	err := v.db.Scan(prefix, storage.PrefixEnd(prefix), func(_, subject []byte) error {
		out = append(out, string(subject))
		return nil
	})
	return out, err
}

// UserBySubject returns the user for a sub value, which is a user ID or a pairwise subject.
func (v *View) UserBySubject(tenant, subject string) (*User, error) {
	id, err := v.valueAt(storage.Key(tablePairwise, tenant, subject))
	if err != nil {
		return nil, err
	}
	if id == nil {
		return v.User(tenant, subject)
	}
	return v.User(tenant, string(id))
}

// IsSubject reports whether subject is a user ID or a pairwise subject in the tenant.
func (v *View) IsSubject(tenant, subject string) (bool, error) {
	return isSubject(v.db.Get, tenant, subject)
}

func isSubject(get func(key []byte) ([]byte, error), tenant, subject string) (bool, error) {
	for _, table := range [...]byte{tableUsers, tablePairwise} {
		switch _, err := get(storage.Key(table, tenant, subject)); {
		case err == nil:
			return true, nil
		case !errors.Is(err, storage.ErrNotFound):
			return false, err
		}
	}
	return false, nil
}

// IsSubject reports whether subject is a user ID or a pairwise subject in the tenant.
func (b *Batch) IsSubject(tenant, subject string) bool {
	return must(isSubject(b.w.Get, tenant, subject))
}

// PutSector stores a user's pairwise subject for a sector, and the reverse mapping. Revocations use both to
// find all subjects of a user.
func (b *Batch) PutSector(tenant, user, sector, subject string) {
	key := storage.Key(tableSectors, tenant, user, sector)
	if b.readString(key) != subject {
		b.set(key, []byte(subject), nil)
		b.set(storage.Key(tablePairwise, tenant, subject), []byte(user), nil)
	}
}

// SubjectsOf returns a user's pairwise subjects, including the batch's own writes.
func (b *Batch) SubjectsOf(tenant, user string) []string {
	prefix := storage.Key(tableSectors, tenant, user)
	var out []string
	abortOn(b.w.Scan(prefix, storage.PrefixEnd(prefix), func(_, subject []byte) error {
		out = append(out, string(subject))
		return nil
	}))
	return out
}

// UserBySubject returns the user for a user ID or pairwise subject, or nil.
func (b *Batch) UserBySubject(tenant, subject string) *User {
	id := b.readString(storage.Key(tablePairwise, tenant, subject))
	id = cmp.Or(id, subject)
	return b.User(tenant, id)
}
