package state

import (
	"strconv"

	"github.com/keyraft/keyraft/storage"
)

// KindSubscriber is the kind of the event that announces a Subscriber to gateways.
const KindSubscriber = "subscriber"

// ClientRef names a client at a key manager. KeyManager is 0 for the built-in one.
type ClientRef struct {
	Tenant     string
	KeyManager uint64
	ID         string
}

// SubscriberName returns the name of the client's Subscriber.
func (c ClientRef) SubscriberName() string { return strconv.FormatUint(c.KeyManager, 10) + "/" + c.ID }

// ApplicationSubscriber is the prefix that turns an application's ID into the name of its Subscriber.
const ApplicationSubscriber = "app/"

// NeedsSubscription reports whether the API admits only some applications or roles.
func (a *API) NeedsSubscription() bool {
	return a != nil && !a.GetAudienceAccess().GetAll()
}

// AssignedResources returns the client's resources if an administrator has chosen them. Developers can edit the
// list for their applications' clients, so it counts there only after an approval.
func (c *Client) AssignedResources() []string {
	if c.IsVetted() || c.GetApplication() == "" || c.GetSharedBy() != "" {
		return c.GetResources()
	}
	return nil
}

// MaySubscribe reports whether the client has a setting by which an API could admit it.
func (c *Client) MaySubscribe() bool {
	return c.GetApplication() != "" || c.GetDefaultAudience() != "" || len(c.GetResources()) > 0
}

// Subscriber returns one subscriber. The error is storage.ErrNotFound when there is none.
func (v *View) Subscriber(tenant, name string) (*Subscriber, error) {
	return rowAt(v, &Subscriber{}, tableSubscribers, tenant, name)
}

// IsSuspendedAt reports whether a client at another key manager belongs to a suspended application of the tenant. It reads
// from disk, and takes a failed read for a yes.
func (v *View) IsSuspendedAt(tenant string, manager uint64, client string) bool {
	if manager == 0 {
		return false
	}
	s, err := nilIfNotFound(v.Subscriber(tenant, ClientRef{KeyManager: manager, ID: client}.SubscriberName()))
	return err != nil || s.GetSuspended()
}

// Subscriber returns a subscriber from the database snapshot that l reads. It returns nil if there is none, or if
// the tenant is being deleted.
func (l *Log) Subscriber(tenant, name string) (*Subscriber, error) {
	t, err := rowIn(l, &Tenant{}, tableTenants, tenant)
	if t == nil || t.GetDeletion() != nil {
		return nil, err
	}
	return rowIn(l, &Subscriber{}, tableSubscribers, tenant, name)
}

// Subscriber returns a subscriber, or nil if it does not exist. It sees the batch's own writes.
func (b *Batch) Subscriber(tenant, name string) (*Subscriber, error) {
	s := &Subscriber{}
	return nilIfNotFound(s, b.read(storage.Key(tableSubscribers, tenant, name), s))
}

// PutSubscriber writes a subscriber. The caller must tell gateways.
func (b *Batch) PutSubscriber(s *Subscriber) {
	b.set(storage.Key(tableSubscribers, s.GetTenant(), s.GetName()), encode(s), nil)
}

// DeleteSubscriber removes a subscriber. The caller must tell gateways.
func (b *Batch) DeleteSubscriber(s *Subscriber) {
	b.delete(storage.Key(tableSubscribers, s.GetTenant(), s.GetName()))
}

// SubscriberFilter returns a tenant's filter, or nil if none of its APIs has ever needed a subscription.
func (b *Batch) SubscriberFilter(tenant string) (*SubscriberFilter, error) {
	f := &SubscriberFilter{}
	return nilIfNotFound(f, b.read(storage.Key(tableSubscriberFilters, tenant), f))
}

// PutSubscriberFilter writes a tenant's filter.
func (b *Batch) PutSubscriberFilter(f *SubscriberFilter) {
	b.set(storage.Key(tableSubscriberFilters, f.GetTenant()), encode(f), nil)
}

// SubscriberChanges lists the clients and applications whose Subscriber may be out of date.
type SubscriberChanges struct {
	Clients      []ClientRef
	Applications []*Application
}

// TakeSubscriberChanges returns what the batch has written or deleted since the last call.
func (b *Batch) TakeSubscriberChanges() SubscriberChanges {
	changes := b.subscriberChanges
	b.subscriberChanges = SubscriberChanges{}
	return changes
}

func (b *Batch) noteClient(c *Client) {
	if c.MaySubscribe() {
		b.subscriberChanges.Clients = append(b.subscriberChanges.Clients, ClientRef{c.GetTenant(), 0, c.GetId()})
	}
}

// NoteApplicationKey adds the client of k, which may be nil, to the SubscriberChanges if another server hosts it.
func (b *Batch) NoteApplicationKey(k *ApplicationKey) {
	if k.GetKeyManagerId() != 0 && k.GetConsumerKey() != "" {
		b.subscriberChanges.Clients = append(b.subscriberChanges.Clients, ClientRef{k.GetTenant(), k.GetKeyManagerId(), k.GetConsumerKey()})
	}
}

func (b *Batch) noteApplication(a *Application) {
	b.subscriberChanges.Applications = append(b.subscriberChanges.Applications, a)
}

// APINames returns the names of up to limit APIs of a tenant.
func (b *Batch) APINames(tenant string, limit int) ([]string, error) {
	return lastParts(b.w.Scan, tableAPIs, "", limit, tenant)
}

// ApplicationIDs returns the IDs of up to limit applications of a tenant.
func (b *Batch) ApplicationIDs(tenant string, limit int) ([]string, error) {
	return lastParts(b.w.Scan, tableApplications, "", limit, tenant)
}

// HasSubscribers reports whether the tenant has any subscriber. A failed read fails the batch.
func (b *Batch) HasSubscribers(tenant string) bool {
	names, err := lastParts(b.w.Scan, tableSubscribers, "", 1, tenant)
	b.Fail(err)
	return len(names) > 0
}
