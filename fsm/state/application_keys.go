package state

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// KeyStepRegister is the step of a key whose client is being created, or could not be.
const KeyStepRegister = "register"

// HasClient reports whether the key's OAuth client has been created at the key manager.
func (k *ApplicationKey) HasClient() bool { return k.GetState() == KeyCreated }

// IsKeyOf reports whether c is the key's client at the built-in key manager, and names its application in turn. A client that only
// has the same ID, because it was created after the key's was deleted, is not.
func (k *ApplicationKey) IsKeyOf(c *Client) bool {
	return c != nil && k.GetKeyManagerId() == 0 && c.GetId() == k.GetConsumerKey() && c.GetApplication() == k.GetApplication()
}

// LateWriteMargin is how long a key stays locked after a write without an answer, which the key manager may still apply.
const LateWriteMargin = 20 * time.Second

// LockedUntil returns the end of the key's lock, in Unix milliseconds. During a creation, Until is only the deadline of the work.
func (k *ApplicationKey) LockedUntil() int64 {
	if k.GetState() == KeyPending && k.GetStep() == KeyStepRegister {
		return k.GetUntil() + LateWriteMargin.Milliseconds()
	}
	return k.GetUntil()
}

// ApplicationKey returns one key of an application, or nil.
func (v *View) ApplicationKey(tenant, application, id string) (*ApplicationKey, error) {
	return rowAt(v, &ApplicationKey{}, tableApplicationKeys, tenant, application, id)
}

// ApplicationKeys returns the records of an application's OAuth clients, ordered by record ID.
func (v *View) ApplicationKeys(tenant, application string) ([]*ApplicationKey, error) {
	return applicationKeys(v.db.Scan, tenant, application)
}

func applicationKeys(scan scanner, tenant, application string) ([]*ApplicationKey, error) {
	prefix := storage.Key(tableApplicationKeys, tenant, application)
	var out []*ApplicationKey
	err := scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		k := &ApplicationKey{}
		if err := decode(tableApplicationKeys, value, k); err != nil {
			return err
		}
		out = append(out, k)
		return nil
	})
	return out, err
}

func consumerKeyKey(manager uint64, tenant, consumerKey string) []byte {
	if manager != 0 {
		tenant = ""
	}
	return storage.Key(tableConsumerKeys, strconv.FormatUint(manager, 10), tenant, consumerKey)
}

// FullID returns the cluster-wide identifier of an application key: "tenant/application/key".
func (k *ApplicationKey) FullID() string {
	return k.GetTenant() + "/" + k.GetApplication() + "/" + k.GetId()
}

// HasPlaceOf reports whether two keys have the same key manager and type. An application has only one such key.
func (k *ApplicationKey) HasPlaceOf(other *ApplicationKey) bool {
	return k.GetKeyManagerId() == other.GetKeyManagerId() && k.GetKeyType() == other.GetKeyType()
}

// IsOwnClient reports whether the key is the client with this ID at Keyraft itself.
func (k *ApplicationKey) IsOwnClient(id string) bool {
	return k.GetKeyManagerId() == 0 && k.GetConsumerKey() == id
}

// EndsWithSuspension reports whether the key's client stops while its application is suspended. One that a developer has
// only mapped may be anybody's, so it goes on by itself.
func (k *ApplicationKey) EndsWithSuspension() bool {
	return !k.GetMapped() || k.GetManaged() || k.GetApprovedBy() != ""
}

// GoesOnWithout reports whether the key's client works by itself at present, because its application app is suspended.
func (k *ApplicationKey) GoesOnWithout(app *Application) bool {
	return app.GetSuspended() && !k.EndsWithSuspension()
}

// ClientIn returns the key's client, as its own tenant or one that the application is shared with knows it.
func (k *ApplicationKey) ClientIn(tenant string) ClientRef {
	return ClientRef{Tenant: tenant, KeyManager: k.GetKeyManagerId(), ID: k.GetConsumerKey()}
}

// ApplicationKeys returns the records of an application's OAuth clients, including those written in this
// batch.
func (b *Batch) ApplicationKeys(tenant, application string) []*ApplicationKey {
	return must(applicationKeys(b.w.Scan, tenant, application))
}

// ApplicationKey returns one key of an application, or nil. It sees the batch's own writes.
func (b *Batch) ApplicationKey(tenant, application, id string) *ApplicationKey {
	return readRecord[ApplicationKey](b, storage.Key(tableApplicationKeys, tenant, application, id))
}

// ConsumerKeyOf looks up which application already uses k's OAuth client ID (consumer key) at k's key
// manager. It returns the IDs of the record that holds the client as "tenant/application/key", or "" if there
// is none.
func (b *Batch) ConsumerKeyOf(k *ApplicationKey) string {
	return b.readString(consumerKeyKey(k.GetKeyManagerId(), k.GetTenant(), k.GetConsumerKey()))
}

// IsKey reports whether a client of the key manager is some application's key. The tenant counts only at the built-in one, 0.
func (v *View) IsKey(manager uint64, tenant, client string) (bool, error) {
	row, err := v.valueAt(consumerKeyKey(manager, tenant, client))
	return row != nil, err
}

func (k *ApplicationKey) useTarget() string { return k.GetApplication() + "/" + k.GetId() }

// PutApplicationKey writes an application key and its index rows. old is the previous record, or nil.
func (b *Batch) PutApplicationKey(old, k *ApplicationKey) {
	b.NoteApplicationKey(old)
	b.NoteApplicationKey(k)
	if old.GetConsumerKey() != "" && old.GetConsumerKey() != k.GetConsumerKey() {
		b.delete(consumerKeyKey(old.GetKeyManagerId(), old.GetTenant(), old.GetConsumerKey()))
	}
	b.set(storage.Key(tableApplicationKeys, k.GetTenant(), k.GetApplication(), k.GetId()), encode(k), nil)
	if k.GetConsumerKey() != "" {
		b.set(consumerKeyKey(k.GetKeyManagerId(), k.GetTenant(), k.GetConsumerKey()), []byte(k.FullID()), nil)
	}
	if old == nil {
		b.UseKeyManager(k.GetKeyManagerId(), UseKey, k.GetTenant(), k.useTarget())
	}
}

// DeleteApplicationKey removes an application key (the record of one of its OAuth clients) and its index
// rows.
func (b *Batch) DeleteApplicationKey(k *ApplicationKey) {
	b.NoteApplicationKey(k)
	if k.GetConsumerKey() != "" {
		b.delete(consumerKeyKey(k.GetKeyManagerId(), k.GetTenant(), k.GetConsumerKey()))
	}
	b.delete(storage.Key(tableApplicationKeys, k.GetTenant(), k.GetApplication(), k.GetId()))
	b.ReleaseKeyManager(k.GetKeyManagerId(), UseKey, k.GetTenant(), k.useTarget())
}

// KeyRef identifies an application key, the record of one of an application's OAuth clients.
type KeyRef struct{ Application, Key string }

// KeysAt returns up to limit of a tenant's application keys (OAuth client registrations) at a key manager.
// Manager 0 is the built-in key manager. For other managers, the result includes keys whose client has not
// been created yet, and an empty tenant means all tenants.
func (v *View) KeysAt(manager uint64, tenant string, limit int) ([]KeyRef, error) {
	var out []KeyRef
	add := func(name string) {
		application, key, _ := strings.Cut(name, "/")
		out = append(out, KeyRef{application, key})
	}
	if manager != 0 {
		uses, err := v.KeyManagerUses(manager, UseKey, tenant, limit)
		for _, use := range uses {
			add(use.Target)
		}
		return out, err
	}
	prefix := storage.Key(tableConsumerKeys, "0", tenant)
	err := v.db.Scan(prefix, storage.PrefixEnd(prefix), func(_, owner []byte) error {
		if len(out) == limit {
			return storage.ErrStop
		}
		_, name, _ := strings.Cut(string(owner), "/")
		add(name)
		return nil
	})
	return out, err
}

// IsAtGlobalManager reports whether k is a client at a key manager that all tenants have.
func (v *View) IsAtGlobalManager(k *ApplicationKey) bool {
	m := v.KeyManager(GlobalTenant, k.GetKeyManager())
	return m.GetGlobal() && m.GetId() == k.GetKeyManagerId() && k.GetConsumerKey() != ""
}

// HasUsers reports whether the key can get tokens for users.
func (k *ApplicationKey) HasUsers() bool {
	return slices.ContainsFunc(k.GetGrantTypes(), func(grant string) bool { return grant != string(oauth.GrantClientCredentials) })
}

// States of an application key (an application's OAuth client at a key manager), and of an offer to share an
// application with another tenant.
const (
	KeyPending = "pending"
	KeyCreated = "created"
	KeyFailed  = "failed"

	ShareOffered = "offered"
	ShareActive  = "active"
	ShareEnded   = "ended"
)
