package state

import "github.com/keyraft/keyraft/storage"

// TesterLink returns the link of the test tokens that Keyraft has issued to a user for a client.
func TesterLink(user, client string) string { return SourceLink("", "test of "+user, client) }

func (t *TestToken) key() []byte {
	return storage.Key(tableTestTokens, t.GetTenant(), t.GetUser(), t.GetTarget())
}

// PutTestToken stores a test token until it expires.
func (b *Batch) PutTestToken(t *TestToken) {
	b.set(t.key(), encode(t), nil)
	b.queueExpiry(t.GetExpiresAt(), t.key())
}

// DeleteTestToken removes a test token.
func (b *Batch) DeleteTestToken(t *TestToken) { b.delete(t.key()) }

// TestTokens returns the test tokens of a user, or of the whole tenant if user is "".
func (b *Batch) TestTokens(tenant, user string) (all []*TestToken, err error) {
	prefix := storage.Key(tableTestTokens, tenant)
	if user != "" {
		prefix = storage.AppendString(prefix, user)
	}
	err = b.w.Scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		t, err := decodeRow[TestToken](tableTestTokens, value)
		all = append(all, t)
		return err
	})
	return all, err
}

// AllTestTokens returns the test tokens of a tenant.
func (v *View) AllTestTokens(tenant string) ([]*TestToken, error) {
	return scanRecords[TestToken](v.db.Scan, tableTestTokens, tenant)
}
