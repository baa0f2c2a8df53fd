package state

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/subscription"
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

// Holder returns the client's name in subscriptions, which is also that of its Subscriber.
func (c ClientRef) Holder() string { return subscription.OfClient(c.KeyManager, c.ID) }

// MayHaveSubscriber reports whether others' subscriptions can count for the client.
func (c *Client) MayHaveSubscriber() bool {
	return c.GetApplication() != "" || c.GetAgent().Parent() != ""
}

// RootClientRef returns the client that a token's claim root_client names.
func RootClientRef(tenant, claim string) ClientRef {
	manager, id := subscription.ClientIn(subscription.OfRootClient(claim))
	return ClientRef{Tenant: tenant, KeyManager: manager, ID: id}
}

// Subscriber returns a client's Subscriber, or nil.
func (v *View) Subscriber(c ClientRef) (*Subscriber, error) {
	return rowAt(v, &Subscriber{}, tableSubscribers, c.Tenant, c.Holder())
}

// SubscriberNamed returns the Subscriber of a client or an application, given as a holder, or nil.
func (v *View) SubscriberNamed(tenant, holder string) (*Subscriber, error) {
	return rowAt(v, &Subscriber{}, tableSubscribers, tenant, holder)
}

// OwnerOf returns the owner of a holder that is one of the tenant's own applications, or "".
func (v *View) OwnerOf(tenant, holder string) (string, error) {
	s, err := v.SubscriberNamed(tenant, holder)
	return s.GetOwner(), err
}

// FindSubscribers returns up to limit of a tenant's subscribers, starting after the given name.
func (v *View) FindSubscribers(tenant, after string, limit int) ([]*Subscriber, error) {
	return rowsAfter[Subscriber](v, tableSubscribers, tenant, after, limit)
}

// IsSuspendedAt reports whether a client at another key manager belongs to a suspended application of the tenant. It reads
// from disk, and takes a failed read for a yes.
func (v *View) IsSuspendedAt(tenant string, manager uint64, client string) bool {
	if manager == 0 {
		return false
	}
	s, err := v.Subscriber(ClientRef{tenant, manager, client})
	return err != nil || s.GetSuspended()
}

// Subscriber returns a subscriber from the database snapshot that l reads. It returns nil if there is none, or if
// the tenant is being deleted.
func (l *Log) Subscriber(tenant, name string) (*Subscriber, error) {
	return liveRowIn(l, &Subscriber{}, tableSubscribers, tenant, name)
}

// Subscriber returns a subscriber, or nil if it does not exist. It sees the batch's own writes.
func (b *Batch) Subscriber(tenant, name string) *Subscriber {
	return readRecord[Subscriber](b, storage.Key(tableSubscribers, tenant, name))
}

// PutSubscriber writes a subscriber. The caller must tell gateways.
func (b *Batch) PutSubscriber(s *Subscriber) {
	b.set(storage.Key(tableSubscribers, s.GetTenant(), s.GetName()), encode(s), nil)
}

// DeleteSubscriber removes a subscriber. The caller must tell gateways.
func (b *Batch) DeleteSubscriber(s *Subscriber) {
	b.delete(storage.Key(tableSubscribers, s.GetTenant(), s.GetName()))
}

// SubscriberChanges lists the clients and applications whose Subscriber may be out of date.
type SubscriberChanges struct {
	Clients        []ClientRef
	DeletedClients []*Client // as they were; Clients has them too
	Keys           []*ApplicationKey
	Applications   []*Application // before and after a change
	Hops           []HopChange
}

// TakeSubscriberChanges returns what the batch has written or deleted since the last call.
func (b *Batch) TakeSubscriberChanges() SubscriberChanges {
	changes := b.subscriberChanges
	b.subscriberChanges = SubscriberChanges{}
	return changes
}

func (b *Batch) noteClient(c *Client) {
	if c.MayHaveSubscriber() {
		b.subscriberChanges.Clients = append(b.subscriberChanges.Clients, ClientRef{c.GetTenant(), 0, c.GetId()})
	}
}

// NoteApplicationKey adds k, which may be nil, to the SubscriberChanges.
func (b *Batch) NoteApplicationKey(k *ApplicationKey) {
	if k.GetConsumerKey() != "" {
		b.subscriberChanges.Keys = append(b.subscriberChanges.Keys, k)
	}
}

// NoteApplication adds a, which may be nil, to the SubscriberChanges.
func (b *Batch) NoteApplication(a *Application) {
	if a != nil {
		b.subscriberChanges.Applications = append(b.subscriberChanges.Applications, a)
	}
}

// ClientsAt returns the clients that the tenant's applications, and those shared with it, have at another key manager.
func (b *Batch) ClientsAt(tenant string, manager uint64) (clients []ClientRef) {
	owners := []string{tenant}
	shared := must(lastParts(b.w.Scan, tableApplicationsByHolder, "", math.MaxInt, tenant, heldByShare))
	for _, share := range sharedApplications(shared) {
		if !slices.Contains(owners, share.Owner) {
			owners = append(owners, share.Owner)
		}
	}
	for _, owner := range owners {
		uses := must(lastParts(b.w.Scan, tableKeyManagerUses, "", math.MaxInt, strconv.FormatUint(manager, 10), UseKey, owner))
		for _, use := range uses {
			application, id, _ := strings.Cut(use, "/")
			k := b.ApplicationKey(owner, application, id)
			if k.GetConsumerKey() != "" {
				clients = append(clients, ClientRef{tenant, manager, k.GetConsumerKey()})
			}
		}
	}
	return clients
}
