package fsm

import (
	"bytes"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	// maxHosts limits the host names of one tenant.
	maxHosts = 16
	// maxTenantTokens limits the admin tokens of a tenant, because all nodes hold them in memory.
	maxTenantTokens = 100
	// eraseLimit limits the rows that one EraseTenant command removes, so that it does not stall Apply.
	eraseLimit = 4096
)

// eventTenant is the event kind for a change to a tenant's enabled state or host names.
const eventTenant = "tenant"

// putTenant creates or updates a tenant. A host name may belong to only one tenant.
func (s step) putTenant(c *command.PutTenant) command.Result {
	t := c.GetTenant()
	set := t.GetSettings()
	validTimes := validLifetimes(t.GetLongestLifetime(), set.GetAccessTokenLifetime(), set.GetUserAccessTokenLifetime(),
		set.GetRefreshTokenLifetime(), set.GetRefreshIdleLifetime(), set.GetIdTokenLifetime(), set.GetRefreshGrace(),
		set.GetSessionLifetime(), set.GetSessionIdleLifetime())
	validBound := set.GetOutageBound() >= 0 && set.GetOutageBound() <= state.MaxOutageBound
	validFormer := validTime(set.GetFormerKeysUntil()) && len(set.GetFormerKeys()) <= maxFormerKeys
	if !validIDs(t.GetId()) || !validTimes || !validBound || !validFormer || len(t.GetHosts()) > maxHosts || t.GetDeletion() != nil {
		return reject(command.Invalid)
	}

	old := s.Tenant(t.GetId())
	switch {
	case c.GetExpect() == 0 && old != nil:
		return reject(command.Exists)
	case c.GetExpect() != 0 && old == nil:
		return reject(command.NotFound)
	case old != nil && old.GetGeneration() != c.GetExpect():
		return reject(command.Stale)
	case old.GetDeletion() != nil:
		return reject(command.Disabled)
	}

	for i, host := range t.GetHosts() {
		if host == "" || !fitsKey(host) || slices.Contains(t.GetHosts()[:i], host) {
			return reject(command.Invalid)
		}
		if owner := s.TenantByHost([]byte(host)); owner != "" && owner != t.GetId() {
			return reject(command.Conflict)
		}
	}

	t.Generation = s.index
	t.SessionsAfter = old.GetSessionsAfter()
	t.SessionsHead = old.GetSessionsHead()
	t.LongestLifetime = max(t.GetLongestLifetime(), set.GetAccessTokenLifetime(), set.GetUserAccessTokenLifetime(), old.GetLongestLifetime())
	// An ID token can be exchanged, so revocations must outlast it too.
	t.LongestLifetime = max(t.GetLongestLifetime(), set.GetIdTokenLifetime(), old.GetSettings().GetIdTokenLifetime())
	t.LongestSession = max(old.GetLongestSession(), old.GetSettings().GetSessionLifetime(), set.GetSessionLifetime())
	t.IdleBefore = old.GetIdleBefore()
	if old != nil && t.SessionIdle() > old.SessionIdle() {
		t.IdleBefore = max(old.GetIdleBefore(), s.now/1000-old.SessionIdle())
	}
	t.LinkVersion = old.GetLinkVersion()
	if set.GetDisableForgotPassword() && !old.GetSettings().GetDisableForgotPassword() {
		t.LinkVersion++
	}

	s.trackOutageBound(old, t)
	s.trackTenantAlg(old, t)
	s.trackSwitchOver(old, t)
	s.PutTenant(t)

	if old == nil { // an earlier tenant with this ID may have left some
		s.setStatus(s.ClusterKeys(state.SAMLKeyPrefix+t.GetId()), statusRevoked)
	}
	s.followSuspension(old, t)
	moved := !slices.Equal(old.GetHosts(), t.GetHosts())
	if moved {
		s.PutHosts(old, t)
		s.stopLeftAddresses(old, t)
	}

	r := command.Result{Generation: s.index}
	was := old.GetSettings()
	concernsGateways := set.GetDefaultAudience() != was.GetDefaultAudience() || set.GetOutageBound() != was.GetOutageBound() ||
		set.GetWso2Compatibility() != was.GetWso2Compatibility()
	concernsGateways = concernsGateways || t.WantedAlg() != old.WantedAlg() // it changes the order of the keys
	sameFormerKeys := bytes.Equal(set.GetFormerKeys(), was.GetFormerKeys()) && set.GetFormerKeysUntil() == was.GetFormerKeysUntil()
	if moved || t.GetDisabled() != old.GetDisabled() {
		r.Seq = s.tenantChanged(t.GetId())
	} else if old != nil && (concernsGateways || !sameFormerKeys) {
		r.Seq = s.keysChanged(t.GetId()) // gateways receive these settings together with the keys
	}

	if old.OperatesCluster() && !t.OperatesCluster() { // or they would come back with the setting
		for _, marker := range []string{state.ScopeMarker(oauth.ScopeCluster), state.ManyScopesMarker} {
			r.Seq = s.recordRevocation(&state.Event{
				Tenant: t.GetId(), Kind: state.MarkerKind, Target: marker,
				ExpiresAt: s.accessTokensEnd(t.GetId()),
			})
		}
	}
	revoked := s.revokeDisallowedDocuments(old, t)
	r.Seq = max(r.Seq, revoked)
	return r
}

// tenantChanged tells gateways that a tenant's enabled state or hosts changed. It returns the event number.
func (s step) tenantChanged(tenant string) uint64 {
	s.emitChanged(tenant, eventTenant, tenant)
	return s.keysChanged(tenant)
}

// deleteTenant starts deleting a tenant by disabling it and blocking writes to it. EraseTenant commands then
// remove its rows.
func (s step) deleteTenant(c *command.DeleteTenant) command.Result {
	if c.GetId() == state.GlobalTenant || !fitsKey(c.GetId()) || !validTime(c.GetTokensEnd()) {
		return reject(command.Invalid)
	}

	old := s.Tenant(c.GetId())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old.GetDeletion() != nil { // deletion is already in progress
		if c.GetAbandon() && !old.GetDeletion().GetAbandoned() {
			next := cloneOf(old)
			next.Deletion.Abandoned = true
			next.Generation = s.index
			s.PutTenant(next)
			return command.Result{Generation: s.index}
		}
		return command.Result{Generation: old.GetGeneration()}
	}

	if !c.GetForce() && s.HasResources(c.GetId()) {
		return command.Result{Reject: command.Conflict}
	}

	if s.UsesOutageMode() {
		s.noteRemovedTenant(old)
	}
	next := cloneOf(old)
	next.Disabled = true
	next.Generation = s.index
	next.Deletion = &state.TenantDeletion{
		BeganAt: s.now, TokensEnd: max(c.GetTokensEnd(), state.RevocationExpiry(s.now/1000, state.DefaultLifetime)), Abandoned: c.GetAbandon(),
	}
	s.PutTenant(next)

	s.stopLeftAddresses(old, nil)
	s.followSuspension(old, next)
	seq := s.tenantChanged(c.GetId())
	if s.HasEventsOf(c.GetId(), eventKeyManager, eventAPI, state.KindAPIKeyHash, state.KindSubscriber, state.KindSubscription) {
		s.RequireSnapshot() // these events are erased with the tenant, so only a snapshot makes every gateway drop its records
	}
	return command.Result{Generation: s.index, Seq: seq}
}

// eraseTenant removes some rows of a tenant that is being deleted, and the tenant itself
// when nothing is left.
func (s step) eraseTenant(c *command.EraseTenant) command.Result {
	t := s.Tenant(c.GetId())
	switch {
	case t == nil:
		return reject(command.NotFound)
	case t.GetDeletion() == nil:
		return reject(command.NotReady)
	case len(c.GetRows()) > eraseLimit:
		return reject(command.Invalid)
	}

	removed := s.endShares(c.GetId(), c.GetSettle())
	if removed == 0 {
		removed = s.EraseTenant(c.GetId(), int(min(c.GetLimit(), eraseLimit)), c.GetSettle())
	}
	for _, key := range c.GetRows() {
		if s.EraseSharedTableRow(c.GetId(), key) {
			removed++
		}
	}
	if removed == 0 && c.GetLast() {
		return command.Result{Seq: s.removeTenant(t)}
	}

	next := cloneOf(t)
	next.Deletion.Removed += uint64(removed)
	next.Deletion.Settling = next.GetDeletion().GetSettling() || c.GetSettle() && removed == 0
	s.PutTenant(next)
	return command.Result{Generation: uint64(removed)}
}

// sharesAtOnce limits how many applications one command stops sharing with other tenants. This keeps the
// command fast, as each application may need changes in a hundred tenants.
const sharesAtOnce = 20

// endShares is a step in deleting a tenant: it ends application sharing with other tenants and deletes the
// tenant's own applications. Each call handles one batch and returns the number of applications handled. If
// settle is true, it also queues the deletion of their OAuth clients at external servers, and stops early if
// that queue is full.
func (s step) endShares(tenant string, settle bool) (n int) {
	applications := s.SharedWith(tenant, sharesAtOnce)
	for _, id := range s.ApplicationsOf(tenant, sharesAtOnce) {
		applications = append(applications, state.SharedApplication{Owner: tenant, ID: id})
	}

	for _, application := range applications {
		old := s.Application(application.Owner, application.ID)
		if old == nil {
			return 0
		}
		var keys []*state.ApplicationKey
		if application.Owner == tenant {
			if keys = s.ApplicationKeys(tenant, application.ID); settle && !s.canQueueChanges(tenant, len(keys)) {
				return n
			}
		}

		next := cloneOf(old)
		next.Shares = slices.DeleteFunc(next.GetShares(), func(share *state.ApplicationShare) bool {
			return application.Owner == tenant || share.GetTenant() == tenant
		})
		s.storeApplication(old, next)
		if application.Owner == tenant {
			s.dropKeysOfTenant(keys, settle)
			s.DeleteApplication(next)
		}
		n++
	}
	return n
}

// dropKeysOfTenant ends the clients that a deleted tenant has created at global key managers, whose tokens the other
// tenants accept. If settle is true, it queues the deletion of its clients at all external servers.
func (s step) dropKeysOfTenant(keys []*state.ApplicationKey, settle bool) {
	for _, k := range keys {
		if settle {
			s.removeKeyRow(k)
		}
		if k.GetMapped() || s.ownKeyManager(k.GetTenant(), k.GetKeyManager()).GetId() == k.GetKeyManagerId() {
			continue
		}
		p := &state.Principal{Tenant: k.GetTenant(), Keys: []*state.ApplicationKey{k}, IsDeleted: true}
		s.endElsewhere(p, 0, 0)
	}
}

// removeTenant deletes the tenant record and removes the tenant from all gateway registrations. It writes an
// event that tells gateways about the deletion, and returns the event's sequence number.
func (s step) removeTenant(t *state.Tenant) uint64 {
	for _, g := range s.Gateways() {
		if !slices.Contains(g.GetTenants(), t.GetId()) {
			continue
		}
		next := cloneOf(g)
		next.Tenants = nil
		for _, id := range g.GetTenants() {
			if id != t.GetId() {
				next.Tenants = append(next.Tenants, id)
			}
		}
		if next.GetTenants() == nil { // an empty list would mean all tenants
			s.DeleteGateway(g)
			continue
		}
		next.Generation = s.index
		s.PutGateway(g, next)
	}
	s.DeleteTenant(t)
	return s.replaceEvent(&state.Event{
		Tenant: t.GetId(), Kind: state.KindKeys, Target: t.GetId(), ExpiresAt: max(t.GetDeletion().GetTokensEnd(), s.now/1000+1),
	})
}

// isTenantClosed reports whether a command would write to a tenant that is missing or being deleted. Such a
// write must be rejected, or a later tenant with the same name would inherit the rows.
func (s step) isTenantClosed(c command.Command) bool {
	id := tenantOf(c)
	if id == "" || !fitsKey(id) { // the command's own validation handles this
		return false
	}
	t := s.Tenant(id)
	switch c.(type) {
	case *command.PutPendingChange, *command.DeletePendingChange: // needed to finish the deletion
		return t == nil
	}
	return t == nil || t.GetDeletion() != nil
}

// tenantOf returns the tenant that a command writes to, or "" for a cluster-wide command.
func tenantOf(c command.Command) string {
	if _, ok := c.(*command.IssueOpaque); ok { // hot path; it checks its tenant itself
		return ""
	}
	return command.TenantOf(c)
}
