package state

import (
	"math"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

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

// FindApplications runs q on the IDs and names of a tenant's own applications.
func (v *View) FindApplications(tenant string, q Query) (found []*Application, next string, err error) {
	return findRows[Application](v, tableApplications, tenant, q, q.Search.inFields(&Application{}, "id", "name"))
}

// ApplicationsOf returns up to limit application IDs of a tenant, including the batch's own writes.
func (b *Batch) ApplicationsOf(tenant string, limit int) []string {
	return must(lastParts(b.w.Scan, tableApplications, "", limit, tenant))
}

// SharedWith returns up to limit applications that other tenants share with this tenant.
func (b *Batch) SharedWith(tenant string, limit int) []SharedApplication {
	names := must(lastParts(b.w.Scan, tableApplicationsByHolder, "", limit, tenant, heldByShare))
	return sharedApplications(names)
}

// ApplicationIDs returns the IDs of up to limit applications of a tenant.
func (b *Batch) ApplicationIDs(tenant string, limit int) []string {
	return must(lastParts(b.w.Scan, tableApplications, "", limit, tenant))
}
