package state

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// ResidentKeyManager is the name of the built-in key manager, which every tenant has.
const ResidentKeyManager = "resident"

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

// HeldByOwner returns the index key to pass to ApplicationsHeldBy to list the applications of this owner.
func HeldByOwner(owner string) string { return "owner " + owner }

// HeldByGroup returns the index key to pass to ApplicationsHeldBy to list the applications of a user group.
func HeldByGroup(group string) string { return "group " + group }

const heldByShare = "share"

// HolderKeys returns the database index keys that list the application under its owner and under each of its
// groups.
func (a *Application) HolderKeys() []string {
	var out []string
	if a.GetOwner() != "" {
		out = append(out, HeldByOwner(a.GetOwner()))
	}
	for _, g := range a.GetGroups() {
		out = append(out, HeldByGroup(g))
	}
	return out
}

// BelongsTo reports whether somebody with this ID and these groups is the application's owner, or a member of one of its groups.
func (a *Application) BelongsTo(id string, groups []string) bool {
	member := slices.ContainsFunc(a.GetGroups(), func(group string) bool { return slices.Contains(groups, group) })
	return member || id != "" && id == a.GetOwner()
}

// ActiveShares returns the tenants that have accepted a share of the application.
func (a *Application) ActiveShares() []string {
	var out []string
	for _, s := range a.GetShares() {
		if s.GetState() == ShareActive {
			out = append(out, s.GetTenant())
		}
	}
	return out
}

// Application returns one application, or nil.
func (v *View) Application(tenant, id string) (*Application, error) {
	return rowAt(v, &Application{}, tableApplications, tenant, id)
}

// ApplicationAndOwner returns an application and the user who owns it. Each is nil if there is none.
func (v *View) ApplicationAndOwner(tenant, id string) (app *Application, owner *User, err error) {
	if app, err = v.Application(tenant, id); app.GetOwner() != "" {
		owner, err = v.User(tenant, app.GetOwner())
	}
	return app, owner, err
}

// HolderIn returns the application's name in the subscriptions of its own tenant, or of one that it is shared with.
func (a *Application) HolderIn(tenant string) string {
	if a.GetTenant() == tenant {
		return subscription.OfApplication("", a.GetId())
	}
	return subscription.OfApplication(a.GetTenant(), a.GetId())
}

// NeedsRolesForItself reports whether the roles of scopes limit the client's own tokens. An approved client without an
// application has what an administrator has given it.
func (c *Client) NeedsRolesForItself() bool {
	return c.GetSharedBy() != "" || c.GetApplication() != "" || !c.IsApproved()
}

// HasRolesOfOwner reports whether the client acts for itself with the roles of its application's owner.
func (c *Client) HasRolesOfOwner() bool {
	unreviewed := c.GetSelfRegistered() && !c.IsApproved()
	return c.GetSharedBy() == "" && c.GetApplication() != "" && !unreviewed
}

// IsSuspended reports whether the client belongs to a suspended application, in this tenant or in the one that shares it, or
// is shared by a suspended tenant. It reads from disk only for such an application, and takes a failed read for a yes.
func (v *View) IsSuspended(c *Client) bool {
	if c.GetSharedBy() != "" {
		if owner := v.Tenant(c.GetSharedBy()); owner.GetDisabled() {
			return true
		}
		c = v.Client(c.GetSharedBy(), c.GetId())
	}
	if !v.applicationRuleOf(c).GetSuspended() {
		return false
	}
	row, err := v.Subscriber(ClientRef{Tenant: c.GetTenant(), ID: c.GetId()})
	return err != nil || row.GetHolder() != row.GetName()
}

// ListApplications returns up to limit applications of a tenant, starting after the given ID.
func (v *View) ListApplications(tenant, after string, limit int) ([]*Application, error) {
	return rowsAfter[Application](v, tableApplications, tenant, after, limit)
}

// ApplicationsHeldBy returns up to limit IDs of an owner's or group's applications, starting after the given
// ID. Build holder with HeldByOwner or HeldByGroup.
func (v *View) ApplicationsHeldBy(tenant, holder, after string, limit int) ([]string, error) {
	return v.lastParts(tableApplicationsByHolder, after, limit, tenant, holder)
}

// SharedApplication identifies an application that another tenant owns.
type SharedApplication struct{ Owner, ID string }

// String joins the owning tenant's ID and the application ID with a slash, which no tenant ID contains.
func (s SharedApplication) String() string { return s.Owner + "/" + s.ID }

// SharedWith returns up to limit applications that other tenants share, or used to share, with this tenant.
// To get the next page, pass the last item's String() as the cursor.
func (v *View) SharedWith(tenant, after string, limit int) ([]SharedApplication, error) {
	names, err := v.lastParts(tableApplicationsByHolder, after, limit, tenant, heldByShare)
	return sharedApplications(names), err
}

func sharedApplications(names []string) []SharedApplication {
	out := make([]SharedApplication, 0, len(names))
	for _, name := range names {
		owner, id, _ := strings.Cut(name, "/")
		out = append(out, SharedApplication{owner, id})
	}
	return out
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

// ClientsAssignedTo returns the tenant's own clients that name an application, with or without a key. It reads from disk.
func (v *View) ClientsAssignedTo(tenant, application string) ([]string, error) {
	ids, err := lookUp(v.db.Scan, tenant, ClientsByApplication, math.MaxInt, application)
	return v.keepAssigned(tenant, application, ids), err
}

// ClientsAssignedTo is View.ClientsAssignedTo, and sees the batch's own writes. A failed read fails the batch.
func (b *Batch) ClientsAssignedTo(tenant, application string) []string {
	return b.keepAssigned(tenant, application, b.LookUp(tenant, ClientsByApplication, application))
}

func (v *View) keepAssigned(tenant, application string, ids []string) []string {
	return slices.DeleteFunc(ids, func(id string) bool {
		c := v.Client(tenant, id) // the lookup on disk may be newer than a view
		return c.GetApplication() != application || c.GetSharedBy() != "" || c.GetAgent().Parent() != ""
	})
}

// PendingChanges returns a tenant's client changes not yet sent to external key managers ("" = all tenants).
func (v *View) PendingChanges(tenant string) []*PendingChange {
	if tenant == "" {
		return allRecords[*PendingChange](v, []byte{tablePendingChanges})
	}
	return allRecords[*PendingChange](v, storage.Key(tablePendingChanges, tenant))
}

// PendingChange returns the change to an application's client not yet sent to its key manager, if any.
func (v *View) PendingChange(tenant, application, key string) *PendingChange {
	return getRecord[*PendingChange](v, storage.Key(tablePendingChanges, tenant, application, key))
}

// Application returns an application, or nil if it does not exist. It sees the batch's own writes.
func (b *Batch) Application(tenant, id string) *Application {
	return readRecord[Application](b, storage.Key(tableApplications, tenant, id))
}

// ApplicationsHeldBy returns the IDs of up to limit applications that belong to an owner or a group. Build
// holder with HeldByOwner or HeldByGroup.
func (b *Batch) ApplicationsHeldBy(tenant, holder string, limit int) []string {
	return must(lastParts(b.w.Scan, tableApplicationsByHolder, "", limit, tenant, holder))
}

// PutApplication writes an application and its index rows. old is the previous record, or nil.
func (b *Batch) PutApplication(old, a *Application) {
	b.unindexHolders(old)
	b.indexApplicationRule(old, a)
	b.NoteApplication(old)
	b.NoteApplication(a)
	b.set(storage.Key(tableApplications, a.GetTenant(), a.GetId()), encode(a), nil)
	for _, holder := range a.HolderKeys() {
		b.set(storage.Key(tableApplicationsByHolder, a.GetTenant(), holder, a.GetId()), nil, nil)
	}
	for _, s := range a.GetShares() {
		b.set(sharedKey(a, s), nil, nil)
	}
	for _, receiver := range old.ActiveShares() {
		if !slices.Contains(a.ActiveShares(), receiver) {
			b.endedShares = append(b.endedShares, EndedShare{a.GetTenant(), receiver})
		}
	}
}

// EndedShare names the two tenants of a share that has ended.
type EndedShare struct{ Owner, Receiver string }

// TakeEndedShares returns the shares that PutApplication has ended since the last call.
func (b *Batch) TakeEndedShares() []EndedShare {
	ended := b.endedShares
	b.endedShares = nil
	return ended
}

func sharedKey(a *Application, s *ApplicationShare) []byte {
	return storage.Key(tableApplicationsByHolder, s.GetTenant(), heldByShare, SharedApplication{a.GetTenant(), a.GetId()}.String())
}

func (b *Batch) unindexHolders(a *Application) {
	for _, holder := range a.HolderKeys() {
		b.delete(storage.Key(tableApplicationsByHolder, a.GetTenant(), holder, a.GetId()))
	}
	for _, s := range a.GetShares() {
		b.delete(sharedKey(a, s))
	}
}

// DeleteApplication removes an application. The caller must remove its keys.
func (b *Batch) DeleteApplication(a *Application) {
	b.unindexHolders(a)
	b.indexApplicationRule(a, nil)
	b.NoteApplication(a)
	b.delete(storage.Key(tableApplications, a.GetTenant(), a.GetId()))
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

// PutPendingChange queues a client change for an external key manager, replacing any for the same client.
func (b *Batch) PutPendingChange(e *PendingChange) {
	b.put(storage.Key(tablePendingChanges, e.GetTenant(), e.GetApplication(), e.GetKeyId()), e)
}

// DeletePendingChange removes a client change that was queued for an external key manager.
func (b *Batch) DeletePendingChange(tenant, application, key string) {
	b.delete(storage.Key(tablePendingChanges, tenant, application, key))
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

// Offer is what another tenant receives if it accepts an application.
type Offer struct {
	Clients    []*Client // at the built-in key manager
	Generation uint64    // increases when the application or one of these changes, or one is added
}

// OfferOf returns the present offer of the application a.
func (v *View) OfferOf(a *Application) (Offer, error) {
	keys, err := v.ApplicationKeys(a.GetTenant(), a.GetId())
	if err != nil {
		return Offer{}, err
	}
	return v.offerWith(a, keys), nil
}

// OfferOf returns the present offer of the application a.
func (b *Batch) OfferOf(a *Application) Offer {
	return b.offerWith(a, b.ApplicationKeys(a.GetTenant(), a.GetId()))
}

func (v *View) offerWith(a *Application, keys []*ApplicationKey) Offer {
	offer := Offer{Generation: a.GetGeneration()}
	for _, k := range keys {
		if c := v.Client(a.GetTenant(), k.GetConsumerKey()); c != nil && k.IsKeyOf(c) {
			offer.Clients = append(offer.Clients, c)
			offer.Generation = max(offer.Generation, k.GetGeneration(), c.GetGeneration())
		}
	}
	return offer
}
