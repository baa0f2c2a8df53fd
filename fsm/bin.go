package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// A deletion keeps the record itself, with its parts, in the bin. For every decision the record is gone, but gateways keep a
// deleted API as a disabled one. This file fills the bin, and undelete.go brings records back.

// deletion is a command that deletes a record of a kind that the bin holds.
type deletion interface {
	GetTenant() string
	GetDeletedBy() string
	GetPurge() bool
}

// putInBin keeps a record that c deletes, unless c purges it. e must have its kind, ID, name, owner and record.
func (s step) putInBin(c deletion, e *state.BinEntry, parts ...*state.BinPart) {
	if c.GetPurge() {
		return
	}
	e.Tenant = c.GetTenant()
	e.DeletedAt = s.now
	e.Head = s.Head()
	e.Generation = s.index
	if fitsKey(c.GetDeletedBy()) {
		e.DeletedBy = c.GetDeletedBy()
	}
	if e.GetKind() != state.BinKeyManager && e.GetKind() != state.BinIdentityProvider {
		e.ExpiresAt = s.now/1000 + state.BinRetention
	}
	e.HoldsRoute = s.keepsEveryDeletion() && e.GetApi().HasRoute()
	s.addToBin(e, parts)
}

// keepsEveryDeletion is false at feature level 1, where the bin has one entry for each ID.
func (s step) keepsEveryDeletion() bool { return s.Counters().Level >= 2 }

// addToBin stores an entry beside the others with its ID.
func (s step) addToBin(e *state.BinEntry, parts []*state.BinPart) {
	e.Slot = 0
	if s.keepsEveryDeletion() {
		for _, other := range s.BinEntries(e.GetTenant(), e.GetKind(), e.GetId()) {
			e.Slot = max(e.GetSlot(), other.GetSlot()+1)
		}
	}
	s.PutInBin(e, parts)
}

// publishDeletedAPI tells gateways what is left of an API that is not in use.
func (s step) publishDeletedAPI(tenant, name string) {
	if s.BinEntry(tenant, state.BinAPI, name).GetHoldsRoute() {
		s.emitChanged(tenant, eventAPI, name)
		return
	}
	s.emitDeleted(tenant, eventAPI, name)
}

// publishFreedRoutes tells gateways of the APIs that were purged or have expired, unless a newer one has the name.
func (s step) publishFreedRoutes() {
	for _, e := range s.TakeFreedRoutes() {
		if api := s.API(e.GetTenant(), e.GetId()); s.isLive(e.GetTenant()) && (api == nil || api.GetDeleting()) {
			s.publishDeletedAPI(e.GetTenant(), e.GetId())
		}
	}
}

// findInBin returns the entry that a command names, or the reason to reject that command.
func (s step) findInBin(tenant, kind, id string, expect uint64) (*state.BinEntry, command.Reject) {
	if !fitsKey(tenant, id) || !slices.Contains(state.BinKinds(), kind) {
		return nil, command.Invalid
	}
	e := s.BinEntryOf(tenant, kind, id, expect)
	if e != nil && kind == state.BinAPI && s.isAPIBusy(tenant, id) {
		return nil, command.Busy
	}
	return e, checkGeneration(max(expect, 1), e.GetGeneration()) // its caller was authorized for this very entry
}

func (s step) purge(c *command.Purge) command.Result {
	e, verdict := s.findInBin(c.GetTenant(), c.GetRecordKind(), c.GetId(), c.GetExpect())
	if verdict != command.Accepted {
		return reject(verdict)
	}
	isLast := s.BinEntry(e.GetTenant(), e.GetKind(), e.GetId()).GetSlot() == e.GetSlot()

	s.forgetKeyManager(e.GetKeyManager())
	s.RemoveFromBin(e)
	if e.GetKind() == state.BinAPI && isLast && s.API(c.GetTenant(), c.GetId()) == nil { // or else they are a later one's
		s.dropCounts(c.GetTenant(), c.GetId())
	}
	return command.Result{}
}

// makeRoomFor purges the owner's oldest deleted applications, until at most room of them are left beside the new app.
func (s step) makeRoomFor(app *state.Application, room int) {
	ids := s.BinnedApplicationsOf(app.GetTenant(), app.GetOwner())
	ids = without(ids, []string{app.GetId()})
	for _, id := range ids[:max(len(ids)-room, 0)] {
		s.RemoveFromBin(pickOldest(s.BinEntries(app.GetTenant(), state.BinApplication, id)))
	}
}

func pickOldest(entries []*state.BinEntry) *state.BinEntry {
	if len(entries) == 0 {
		return nil
	}
	return entries[0]
}

// binApplication keeps an application with its subscriptions, its API keys, and the clients that were created for it at the
// built-in key manager. A mapped client lives on, and one at another server is deleted there; of their keys it keeps only the names,
// so that an undeletion can say what is gone.
func (s step) binApplication(c deletion, app *state.Application, keys []*state.ApplicationKey) {
	tenant := app.GetTenant()
	parts := s.subscriptionParts(tenant, app.HolderIn(tenant))
	for _, k := range keys {
		if client, ok := s.residentClient(k); ok && !k.GetMapped() && isKeptInBin(client) {
			parts = append(parts, &state.BinPart{Key: k, Client: client})
			parts = append(parts, s.partsOfClient(client)...)
		} else if k.HasClient() {
			parts = append(parts, &state.BinPart{Key: &state.ApplicationKey{
				KeyManager: k.GetKeyManager(), KeyType: k.GetKeyType(), Mapped: k.GetMapped(),
			}})
		}
	}
	for _, k := range s.listLiveAPIKeys(tenant, app.GetId()) {
		parts = append(parts, &state.BinPart{ApiKey: k})
	}
	e := &state.BinEntry{Kind: state.BinApplication, Id: app.GetId(), Name: app.GetName(), Owner: app.GetOwner(), Application: app}
	s.putInBin(c, e, parts...)
}

// isKeptInBin is false for the clients that come and go in numbers, without an administrator.
func isKeptInBin(c *state.Client) bool {
	return !c.GetSelfRegistered() && !c.HasDocument() && c.GetAgent() == nil
}

// binClient keeps a client with its parts. If it is an application's key, that stays, and the bin has a copy.
func (s step) binClient(c deletion, client *state.Client) {
	if !isKeptInBin(client) {
		return
	}
	parts := s.partsOfClient(client)
	_, key := s.findKeyOf(state.ClientRef{Tenant: client.GetTenant(), ID: client.GetId()}, client)
	if key != nil {
		parts = append(parts, &state.BinPart{Key: key})
	}
	s.putInBin(c, &state.BinEntry{Kind: state.BinClient, Id: client.GetId(), Name: client.GetName(), Client: client}, parts...)
}

func (s step) partsOfClient(c *state.Client) []*state.BinPart {
	parts := s.subscriptionParts(c.GetTenant(), subscription.OfClient(0, c.GetId()))
	for _, issuer := range s.TrustedIssuers(c.GetTenant()) {
		if namesClient(issuer, c.GetId()) {
			parts = append(parts, &state.BinPart{TrustedIssuer: issuer.RecordName()})
		}
	}
	return append(parts, s.assertionParts(c)...)
}

// binUser keeps a user with her factors and linked accounts. Her sessions and consents end.
func (s step) binUser(c deletion, u *state.User, credentials []*state.Credential) {
	// A user of a directory or a provider gets the same ID with each new account, and an erasure must leave none of them.
	if c.GetPurge() || !s.keepsEveryDeletion() {
		for _, earlier := range s.BinEntries(u.GetTenant(), state.BinUser, u.GetId()) {
			s.RemoveFromBin(earlier)
		}
	}

	var parts []*state.BinPart
	for _, credential := range credentials {
		parts = append(parts, &state.BinPart{Credential: credential})
	}
	for _, account := range s.AllProviderAccounts(u.GetTenant(), u.GetId()) {
		parts = append(parts, &state.BinPart{ProviderAccount: account})
	}
	s.putInBin(c, &state.BinEntry{Kind: state.BinUser, Id: u.GetId(), Name: u.GetUsername(), User: u}, parts...)
}

// binAPI keeps an API with its documentation. Its subscriptions and blocks follow by binSubscription.
func (s step) binAPI(c deletion, api *state.API) {
	var parts []*state.BinPart
	documentation := s.APIDocumentation(api.GetTenant(), api.GetName())
	if documentation != nil {
		parts = append(parts, &state.BinPart{Documentation: documentation})
	}
	s.putInBin(c, &state.BinEntry{Kind: state.BinAPI, Id: api.GetName(), Name: api.GetName(), Owner: api.GetOwner(), Api: api}, parts...)
}

// binSubscription adds a subscription or a block to its API in the bin.
func (s step) binSubscription(api *state.API, found *state.Subscription) {
	last := s.BinEntry(api.GetTenant(), state.BinAPI, api.GetName())
	e := &state.BinEntry{Tenant: api.GetTenant(), Kind: state.BinAPI, Id: api.GetName(), Slot: last.GetSlot()}
	s.PutBinPart(e, s.subscriptionPart(found, api))
	if !found.IsBlock() {
		return
	}

	if !s.hasHolder(api.GetTenant(), found.GetHolder()) {
		return
	}
	for _, client := range s.mappedClients(api.GetTenant(), found.GetHolder()) { // they may leave their application before the API comes back
		for _, block := range copyBlocks([]*state.Subscription{found}, client) {
			s.PutBinPart(e, s.subscriptionPart(block, api))
		}
	}
}

func (s step) subscriptionParts(tenant, holder string) (parts []*state.BinPart) {
	for _, found := range s.SubscriptionsOf(tenant, holder) {
		api := s.API(tenant, found.GetApi())
		parts = append(parts, s.subscriptionPart(found, api))
	}
	return parts
}

func (s step) subscriptionPart(found *state.Subscription, api *state.API) *state.BinPart {
	return &state.BinPart{Subscription: found, ApiCreatedAt: api.GetCreatedAt(), HolderCreatedAt: s.holderCreatedAt(found)}
}

// holderCreatedAt returns when the built-in client that holds a subscription was created. It returns 0 for other holders,
// whose names never pass to somebody else.
func (s step) holderCreatedAt(of *state.Subscription) int64 {
	manager, id := subscription.ClientIn(of.GetHolder())
	if client := s.Client(of.GetTenant(), id); manager == 0 && !client.HasDocument() {
		return client.GetCreatedAt()
	}
	return 0
}

// dropBinnedAPIKeys keeps the API keys of a deleted application from coming back with it.
func (s step) dropBinnedAPIKeys(tenant, application string) {
	for _, e := range s.BinEntries(tenant, state.BinApplication, application) {
		for _, part := range s.BinParts(e) {
			if part.GetApiKey() != nil {
				s.DeleteBinPart(e, part)
			}
		}
	}
}
