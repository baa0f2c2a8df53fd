package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxApplication is the maximum encoded size of an application or application key in bytes.
	maxApplication = 64 << 10
	// maxKeys limits the keys of one application, which has one key per key manager and key type.
	maxKeys = 200
	// maxShares limits the tenants that an application is shared with, because one log entry updates all
	// their copies.
	maxShares = 100
	// maxPendingChanges limits a tenant's pending changes for key managers, because all nodes hold them in memory.
	// It stops only new keys, so that nobody can keep access from ending by filling the queue.
	maxPendingChanges = 5000
	// maxID limits the length of application and key IDs, which are combined in storage keys.
	maxID = 64
)

// putApplication creates or replaces an application. If the application is shared with other tenants, it also
// updates their copies of its OAuth clients.
func (s step) putApplication(c *command.PutApplication) command.Result {
	next := c.GetApplication()
	texts := []string{next.GetName(), next.GetDescription(), next.GetOwner()}
	if r := s.checkCommonFields(next.GetTenant(), next.GetId(), texts...); r != command.Accepted {
		return reject(r)
	}
	tooLarge := len(next.GetId()) > maxID || proto.Size(next) > maxApplication
	if tooLarge || !validNames(next.GetGroups()) || !s.hasValidShares(next) {
		return reject(command.Invalid)
	}

	old := s.Application(next.GetTenant(), next.GetId())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}

	next.CreatedAt = s.now
	next.Suspended = old.GetSuspended()
	next.Undeleted = next.GetUndeleted() && next.GetDisabled()
	if old != nil {
		next.CreatedAt = old.GetCreatedAt()
	} else if limit := int(c.GetLimit()); limit > 0 {
		have := s.ApplicationsHeldBy(next.GetTenant(), state.HeldByOwner(next.GetOwner()), limit)
		if len(have) >= limit {
			return command.Result{Reject: command.NotReady}
		}
		s.makeRoomFor(next, limit-len(have)-1)
	}
	return s.storeApplication(old, next)
}

// hasValidShares reports whether an application is shared only with other existing tenants, each listed once
// and with a valid sharing state.
func (s step) hasValidShares(a *state.Application) bool {
	if len(a.GetShares()) > maxShares {
		return false
	}

	for i, share := range a.GetShares() {
		if s.Tenant(share.GetTenant()) == nil || share.GetTenant() == a.GetTenant() {
			return false
		}
		known := share.GetState() == state.ShareOffered || share.GetState() == state.ShareActive || share.GetState() == state.ShareEnded
		sameTenant := func(o *state.ApplicationShare) bool { return o.GetTenant() == share.GetTenant() }
		if !known || slices.ContainsFunc(a.GetShares()[:i], sameTenant) {
			return false
		}
	}
	return true
}

// storeApplication replaces the application record old with next. An application can be shared with other
// tenants, which get copies of its Keyraft-hosted OAuth clients. If that set of tenants has changed,
// storeApplication updates the copies.
func (s step) storeApplication(old, next *state.Application) command.Result {
	var shared []*state.Client
	var among [][]string
	tenants, before := next.ActiveShares(), old.ActiveShares()
	if !slices.Equal(tenants, before) {
		for _, k := range s.ApplicationKeys(next.GetTenant(), next.GetId()) {
			client, ok := s.residentClient(k)
			if !ok {
				continue
			}

			// The ID of a recreated client may be taken in a tenant with an existing share. That must not
			// block ending a share or deleting a tenant.
			recipients := s.copyableTo(client, tenants)
			if slices.ContainsFunc(tenants, func(tenant string) bool {
				return !slices.Contains(recipients, tenant) && !slices.Contains(before, tenant)
			}) {
				return reject(command.Conflict)
			}
			shared = append(shared, client)
			among = append(among, recipients)
		}
	}

	next.Generation = s.index
	next.UpdatedAt = s.now
	s.PutApplication(old, next)

	var seq uint64
	// Only new shares count as accepted. Existing tenants have not seen a client that was recreated since.
	accepted := slices.DeleteFunc(tenants, func(tenant string) bool { return slices.Contains(before, tenant) })
	for i, client := range shared {
		seq = max(seq, s.shareClient(client, among[i], accepted))
	}
	return command.Result{Generation: s.index, Seq: seq}
}

// residentClient returns the client of the built-in key manager that k is mapped to, if any.
func (s step) residentClient(k *state.ApplicationKey) (*state.Client, bool) {
	if client := s.Client(k.GetTenant(), k.GetConsumerKey()); k.IsKeyOf(client) {
		return client, true
	}
	return nil, false
}

// deleteApplication removes an application with all of its keys. Its team cannot while it is blocked at an API, since the block
// also holds for the other applications of its owner.
func (s step) deleteApplication(c *command.DeleteApplication) command.Result {
	if !fitsKey(c.GetTenant(), c.GetId()) {
		return reject(command.Invalid)
	}
	old := s.Application(c.GetTenant(), c.GetId())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}

	subscriptions := s.SubscriptionsOf(c.GetTenant(), old.HolderIn(c.GetTenant()))
	if c.GetByDeveloper() && slices.ContainsFunc(subscriptions, (*state.Subscription).IsBlock) {
		return reject(command.Disabled)
	}

	keys := s.ApplicationKeys(c.GetTenant(), c.GetId())
	s.binApplication(c, old, keys)
	p := state.PrincipalOf(c.GetTenant(), keys)
	p.IsDeleted = true
	p.ByAdmin = !c.GetByDeveloper()
	seq := s.endElsewhere(p, 0, 0)
	if p.ByAdmin { // anybody who knows a client's secret can map it
		seq = max(seq, s.revokeDeletedApplication(old, keys))
	}
	for _, k := range keys {
		seq = max(seq, s.dropKey(k))
	}
	s.DeleteApplication(old)
	s.keepNameForUsage(old)
	for _, k := range s.listAPIKeys(c.GetTenant(), c.GetId()) {
		s.revokeAPIKey(k)
	}
	if old.GetSuspended() { // the clients that only name it work again
		s.updateOwnedByClientsOf(c.GetTenant(), c.GetId())
	}
	return command.Result{Seq: seq}
}

// canQueueChanges reports whether a tenant's queue has room for the given number of new entries. The queue
// holds changes that are waiting to be sent to external key managers.
func (s step) canQueueChanges(tenant string, more int) bool {
	return more == 0 || len(s.PendingChanges(tenant))+more <= maxPendingChanges
}

// decideShare records that a tenant accepts, or stops using, an application that another tenant shares.
func (s step) decideShare(c *command.DecideShare) command.Result {
	if !fitsKey(c.GetOwner(), c.GetApplication()) || c.GetState() != state.ShareActive && c.GetState() != state.ShareEnded {
		return reject(command.Invalid)
	}

	old := s.Application(c.GetOwner(), c.GetApplication())
	i := slices.IndexFunc(old.GetShares(), func(share *state.ApplicationShare) bool { return share.GetTenant() == c.GetTenant() })
	if i < 0 {
		return reject(command.NotFound)
	}
	if old.GetShares()[i].GetState() == state.ShareEnded && c.GetState() == state.ShareActive {
		return reject(command.NotReady) // the owner must offer an ended share again
	}
	if c.GetExpect() != 0 && old.GetShares()[i].GetState() != state.ShareEnded {
		if s.OfferOf(old).Generation != c.GetExpect() {
			return command.Result{Reject: command.Stale}
		}
	}

	next := cloneOf(old)
	next.Shares[i].State = c.GetState()
	r := s.storeApplication(old, next)
	if r.Reject != command.Accepted || c.GetState() != state.ShareActive {
		return r
	}
	s.acceptChanges(next, c.GetTenant())
	return r
}

// putPendingChange records the result of an attempt to send a queued client change to an external server.
func (s step) putPendingChange(c *command.PutPendingChange) command.Result {
	in := c.GetChange()
	if !fitsKey(in.GetTenant(), in.GetApplication(), in.GetKeyId()) || len(in.GetError()) > maxText {
		return reject(command.Invalid)
	}

	old := s.PendingChange(in.GetTenant(), in.GetApplication(), in.GetKeyId())
	if r := checkGeneration(max(c.GetExpect(), 1), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}

	next := cloneOf(old)
	next.Attempts = in.GetAttempts()
	next.NextAt = in.GetNextAt()
	next.Error = in.GetError()
	next.GivenUp = in.GetGivenUp()
	next.Generation = s.index
	if late := in.GetKey(); late != nil {
		if !wellFormed(late) {
			return reject(command.Invalid)
		}
		next.Key.ConsumerKey = late.GetConsumerKey()
		next.Key.Sealed = late.GetSealed()
		next.Key.State = late.GetState()
		next.Key.Step = late.GetStep()
	}

	s.PutPendingChange(next)
	if next.GetKey().GetConsumerKey() != old.GetKey().GetConsumerKey() || next.GetGivenUp() && !old.GetGivenUp() {
		s.endUndeletedClient(next.GetKey(), next.GetGivenUp())
	}
	return command.Result{Generation: s.index}
}

// endUndeletedClient ends the tokens of the client of a deleted key. remains means that Keyraft no longer
// tries to delete it, so the client may get tokens for ever.
func (s step) endUndeletedClient(k *state.ApplicationKey, remains bool) {
	if !s.isLive(k.GetTenant()) && !s.IsAtGlobalManager(k) {
		return
	}
	client := &state.Principal{Tenant: k.GetTenant(), Keys: []*state.ApplicationKey{k}, IsDeleted: true, Remains: remains}
	s.endElsewhere(client, 0, 0)
}

// deletePendingChange removes a queued change for an external key manager once it is sent or discarded.
func (s step) deletePendingChange(c *command.DeletePendingChange) command.Result {
	if !fitsKey(c.GetTenant(), c.GetApplication(), c.GetKeyId()) {
		return reject(command.Invalid)
	}
	old := s.PendingChange(c.GetTenant(), c.GetApplication(), c.GetKeyId())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	s.DeletePendingChange(c.GetTenant(), c.GetApplication(), c.GetKeyId())
	if c.GetConfirmed() {
		return command.Result{}
	}
	s.endUndeletedClient(old.GetKey(), true)
	return command.Result{}
}
