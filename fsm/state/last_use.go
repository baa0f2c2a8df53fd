package state

import "github.com/keyraft/keyraft/storage"

// The kinds of objects whose last use is stored.
const (
	UseOfClient = "client"
	UseOfAPIKey = "api key"
)

// LastUse returns the saved last use of a client or API key, or nil if there is none. It reads from disk.
func (v *View) LastUse(tenant, kind, id string) (*LastUse, error) {
	return rowAt(v, &LastUse{}, tableLastUses, tenant, kind, id)
}

// LastUse returns the saved last use of a client or API key, or nil if there is none.
func (b *Batch) LastUse(tenant, kind, id string) *LastUse {
	return readRecord[LastUse](b, storage.Key(tableLastUses, tenant, kind, id))
}

// PutLastUse writes the last use of a client or API key. The row is deleted with its object.
func (b *Batch) PutLastUse(tenant, kind, id string, u *LastUse) {
	b.set(storage.Key(tableLastUses, tenant, kind, id), encode(u), nil)
}

func (b *Batch) deleteLastUse(tenant, kind, id string) {
	b.delete(storage.Key(tableLastUses, tenant, kind, id))
}

// OfSecret returns when the secret with this ID was last used, in Unix milliseconds, or 0. u may be nil.
func (u *LastUse) OfSecret(id string) int64 {
	for _, s := range u.GetSecrets() {
		if s.GetId() == id {
			return s.GetUsedAt()
		}
	}
	return 0
}
