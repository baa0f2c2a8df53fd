package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/internal/subscription"
)

// outlastsHolder reports whether s blocks another tenant's application, which that tenant could restore and share again.
func outlastsHolder(s *state.Subscription) bool {
	owner, _ := subscription.ApplicationIn(s.GetHolder())
	return owner != "" && s.IsBlock()
}

// hasHolder reports whether an application or client can have subscriptions in the tenant. Nothing tells whether another
// key manager has a client, and one that is known by its document comes and goes under the same ID.
func (s step) hasHolder(tenant, holder string) bool {
	if owner, id := subscription.ApplicationIn(holder); id != "" {
		if owner == "" {
			return s.Application(tenant, id) != nil
		}
		app := s.Application(owner, id)
		return slices.Contains(app.ActiveShares(), tenant)
	}
	manager, id := subscription.ClientIn(holder)
	exists := s.Client(tenant, id) != nil
	mayExist := manager != 0 || strings.HasPrefix(id, "https://")
	return id != "" && (exists || mayExist)
}

// storeSubscription writes next, and ends the tokens that it no longer covers. old may be nil. It returns the number of the
// event that tells gateways.
func (s step) storeSubscription(old, next *state.Subscription) uint64 {
	s.listGrant(s.API(next.GetTenant(), next.GetApi()), next)
	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old != nil)
	next.UpdatedAt = s.now
	next.ResetAt = old.GetResetAt()
	s.PutSubscription(old, next)
	s.revokeUncovered(old, next)
	s.catchUpWithAPIChange(old, next)
	s.updateMappedClients(old, next)
	s.followSubscription(next)
	return s.emitChanged(next.GetTenant(), state.KindSubscription, next.Name())
}

func (s step) dropSubscription(old *state.Subscription) uint64 {
	s.DeleteSubscription(old)
	s.catchUpWithAPIChange(old, nil)
	s.followSubscription(old)
	return s.emitDeleted(old.GetTenant(), state.KindSubscription, old.Name())
}

// followAudiences makes a block reach the tokens for the audiences that its API gains. A subscriber loses her tokens for those that
// it gives up, since no later block would reach them. next is stored already.
func (s step) followAudiences(old, next *state.API, found *state.Subscription) {
	s.revokeGivenUp(old, old.AudiencesBeyond(next), found)
	if !found.IsBlock() || len(next.AudiencesBeyond(old)) == 0 {
		return
	}

	s.revokeUncovered(nil, found)
	for _, client := range s.mappedClients(found.GetTenant(), found.GetHolder()) {
		s.endBlockedTokens([]*state.Subscription{found}, client)
	}
}

// asksForNewRole reports whether the subscriptions that nobody has approved may rest on another role than next asks for.
func asksForNewRole(old, next *state.API) bool {
	keepsRule := old.GetSubscription() == state.SelfService && old.GetSubscriptionRole() == next.GetSubscriptionRole()
	return next.GetSubscription() == state.SelfService && !keepsRule
}

// applySubscriptionRole makes a subscription that nobody has approved rest on the role that the API asks for now.
func (s step) applySubscriptionRole(api *state.API, old *state.Subscription) {
	if !old.RestsOnRule() || old.GetRole() == api.GetSubscriptionRole() {
		return
	}

	next := cloneOf(old)
	next.Role = api.GetSubscriptionRole()
	next.Generation = s.index
	s.PutSubscription(old, next)
	s.reviewRoles([]*state.Subscription{next})
}

// copyBlocks returns the blocks among an application's subscriptions as blocks of one of its clients.
func copyBlocks(all []*state.Subscription, client state.ClientRef) (blocks []*state.Subscription) {
	for _, s := range all {
		block := &state.Subscription{
			Tenant: client.Tenant, Api: s.GetApi(), Holder: client.Holder(), Blocked: true, PassedFrom: s.GetHolder(),
		}
		if s.IsBlock() && validIDs(block.Name()) {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// passBlocksOn gives a client the blocks among the subscriptions of an application that it leaves. Otherwise, unmapping,
// unsharing, suspending or deleting the application would lift them.
func (s step) passBlocksOn(all []*state.Subscription, client state.ClientRef) {
	for _, block := range copyBlocks(all, client) {
		s.addBlock(block)
	}
}

// endSubscribedTokens revokes the tokens that a client has only by the subscriptions of an application that it leaves.
func (s step) endSubscribedTokens(all []*state.Subscription, client state.ClientRef) {
	for _, lost := range all {
		lost = cloneOf(lost)
		if lost.Holder = client.Holder(); lost.IsActive() {
			own := s.Subscription(client.Tenant, lost.GetApi(), client.Holder())
			s.revokeUncovered(lost, own)
		}
	}
}

// addBlock blocks the holder of block, and leaves it the terms that it has here. It does nothing if the API or the holder is missing,
// or the holder is blocked anyway.
func (s step) addBlock(block *state.Subscription) {
	old := s.Subscription(block.GetTenant(), block.GetApi(), block.GetHolder())
	api := s.API(block.GetTenant(), block.GetApi())
	exists := s.hasHolder(block.GetTenant(), block.GetHolder())
	if api == nil || old.IsBlock() {
		return
	}
	if !exists && !outlastsHolder(block) {
		return
	}

	next := &state.Subscription{Tenant: block.GetTenant(), Api: block.GetApi(), Holder: block.GetHolder()}
	if old != nil {
		next = cloneOf(old)
	}
	next.Blocked = true
	next.PassedFrom = block.GetPassedFrom()
	s.storeSubscription(old, next)
}

// removePassedBlock leaves a client with the subscription that it had before its application's block, if any.
func (s step) removePassedBlock(block *state.Subscription) {
	if block.Terms() == nil {
		s.dropSubscription(block)
		return
	}

	own := cloneOf(block)
	own.Blocked = false
	own.PassedFrom = ""
	s.storeSubscription(block, own)
}

// takeBlocksBack lifts the blocks that a client has from its application, where that is blocked itself, so that lifting
// one block is enough.
func (s step) takeBlocksBack(client state.ClientRef) {
	row := s.Subscriber(client.Tenant, client.Holder())
	for _, block := range s.SubscriptionsOf(client.Tenant, client.Holder()) {
		if block.GetPassedFrom() == "" || block.GetPassedFrom() != row.GetHolder() {
			continue
		}
		source := s.Subscription(client.Tenant, block.GetApi(), row.GetHolder())
		if source.IsBlock() {
			s.removePassedBlock(block)
		}
	}
}

// mappedClients returns the clients of a holder that can be in the tenant without it: those that were mapped or assigned to an
// application.
func (s step) mappedClients(tenant, holder string) (clients []state.ClientRef) {
	owner, id := subscription.ApplicationIn(holder)
	if id == "" {
		return nil
	}

	keys := s.ApplicationKeys(cmp.Or(owner, tenant), id)
	for _, k := range keys {
		if k.GetMapped() && k.GetConsumerKey() != "" && (owner == "" || k.GetKeyManagerId() == 0) {
			clients = append(clients, k.ClientIn(tenant))
		}
	}
	if owner != "" {
		return clients
	}

	for _, client := range s.ClientsAssignedTo(tenant, id) {
		if !slices.ContainsFunc(keys, func(k *state.ApplicationKey) bool { return k.IsOwnClient(client) }) {
			clients = append(clients, state.ClientRef{Tenant: tenant, ID: client})
		}
	}
	return clients
}

// updateMappedClients makes an application's block, or its end, reach what mapped clients have by themselves: their tokens from
// before they were mapped, and their access while they do not count as the application's. One of old and next may be nil.
func (s step) updateMappedClients(old, next *state.Subscription) {
	if !old.IsBlock() && !next.IsBlock() {
		return
	}

	changed := cmp.Or(next, old)
	if !s.hasHolder(changed.GetTenant(), changed.GetHolder()) && next.IsBlock() {
		// A share has ended, so the application's keys are no longer this tenant's business.
		return
	}

	for _, client := range s.mappedClients(changed.GetTenant(), changed.GetHolder()) {
		row := s.Subscriber(client.Tenant, client.Holder())
		own := s.Subscription(client.Tenant, changed.GetApi(), client.Holder())
		switch {
		case !next.IsBlock():
			if own.GetPassedFrom() == changed.GetHolder() {
				s.removePassedBlock(own)
			}
		case row.GetHolder() == changed.GetHolder():
			s.endBlockedTokens([]*state.Subscription{next}, client)
		default:
			s.passBlocksOn([]*state.Subscription{next}, client)
		}
	}
}

// endBlockedTokens ends the tokens that a client has got by itself for the APIs at which its application is blocked. all has the
// application's subscriptions.
func (s step) endBlockedTokens(all []*state.Subscription, client state.ClientRef) {
	for _, block := range copyBlocks(all, client) {
		s.revokeUncovered(nil, block)
	}
}

// reviewSubscriptionsOf deletes the subscriptions of a holder that is gone, and reviews the others.
func (s step) reviewSubscriptionsOf(tenant, holder string) {
	all := s.SubscriptionsOf(tenant, holder)
	if len(all) == 0 {
		return
	}
	if s.hasHolder(tenant, holder) {
		s.reviewRoles(all)
		return
	}
	owner, application := subscription.ApplicationIn(holder)
	if application != "" && owner == "" && slices.ContainsFunc(all, (*state.Subscription).IsBlock) {
		for _, id := range s.ClientsAssignedTo(tenant, application) { // without a key, so they go on naming it
			s.passBlocksOn(all, state.ClientRef{Tenant: tenant, ID: id})
		}
	}
	all = slices.DeleteFunc(all, outlastsHolder)
	for _, old := range all {
		if application != "" { // its mapped clients live on
			s.revokeUncovered(old, nil)
		}
		s.dropSubscription(old)
	}
}

// reviewRoles turns the subscriptions that rest on a lost role into requests.
func (s step) reviewRoles(all []*state.Subscription) {
	for _, old := range all {
		if old.GetRole() == "" {
			continue
		}
		_, id := subscription.ApplicationIn(old.GetHolder())
		app := s.Application(old.GetTenant(), id)
		api := s.API(old.GetTenant(), old.GetApi())
		if !s.ownerHasRole(app, old.GetRole()) {
			next := cloneOf(old)
			subscriptions.TurnIntoRequest(api, next)
			s.storeSubscription(old, next)
		}
	}
}
