package fsm

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// A token names only its client. This file derives the rows by which nodes and gateways follow a client to its application,
// its key type and the scopes of its key (ADR 25).

// maxWithheld limits the scopes that a Subscriber lists as withheld. A key with more counts only for those of its subscriptions.
const maxWithheld = 256

// updateSubscribers publishes what the accepted command c has changed. before has the roles, groups and scopes from before c.
func (s step) updateSubscribers(c command.Command, before *state.View) {
	s.publishChanges()
	roles, scopes, isAll := s.findMoved(c, before)
	switch {
	case isAll:
		s.reviewSubscribers(tenantOf(c))
	case len(roles)+len(scopes) > 0:
		s.reviewSubscribersWith(tenantOf(c), roles, scopes)
		if slices.Contains(roles, oauth.RolePartner) {
			s.reviewPartners(tenantOf(c))
		}
	}
}

// findMoved returns the roles that c may give or take without writing a user, and the scopes whose restrictions it changes. isAll is
// true if these can be any.
func (s step) findMoved(c command.Command, before *state.View) (roles, scopes []string, isAll bool) {
	ofScope := func(name string) (_, scopes []string, isAll bool) {
		old := before.Scope(tenantOf(c), name)
		next := s.Scope(tenantOf(c), name)
		keepsLists := slices.Equal(old.GetRoles(), next.GetRoles()) && slices.Equal(old.GetIncludes(), next.GetIncludes())
		if keepsLists && old.GetAssignedOnly() == next.GetAssignedOnly() {
			return nil, nil, false
		}
		return nil, []string{name}, state.MakesAdminRoles(name)
	}

	ofGroup := func(name string) (roles, _ []string, _ bool) {
		old := before.Group(tenantOf(c), name)
		next := s.Group(tenantOf(c), name)
		had, has := before.RolesGivenBy(old), s.RolesGivenBy(next)
		return append(without(had, has), without(has, had)...), nil, false
	}

	switch c := c.(type) {
	case *command.PutScope:
		return ofScope(c.GetScope().GetName())
	case *command.DeleteScope:
		return ofScope(c.GetName())
	case *command.PutGroup:
		return ofGroup(c.GetGroup().GetName())
	case *command.PutScimGroup:
		return ofGroup(c.GetName())
	case *command.DeleteGroup:
		return ofGroup(c.GetName())
	case *command.PutAPI:
		for _, scope := range c.GetNewScopes() {
			_, moved, movesAll := ofScope(scope.GetName())
			scopes = append(scopes, moved...)
			isAll = isAll || movesAll
		}
		return c.GetNewRoles(), scopes, isAll
	case *command.PutRole:
		if c.GetExpect() == 0 {
			roles = []string{c.GetRole().GetName()}
		}
		return roles, nil, false
	case *command.DeleteRole:
		return []string{c.GetName()}, nil, false
	case *command.PutApplication:
		return nil, nil, false
	}
	return nil, nil, changesRules(c)
}

// reviewSubscribers brings everything up to date that depends on the roles of applications' owners.
func (s step) reviewSubscribers(tenant string) {
	s.reviewNamed(tenant, s.LookUpAll(tenant, state.SubscriptionsByRole), s.LookUpAll(tenant, state.ForeignKeysByScope))
	s.reviewPartners(tenant)
}

// reviewPartners brings up to date which of a tenant's applications belong to partners.
func (s step) reviewPartners(tenant string) {
	if s.Counters().Level < 2 {
		return
	}
	for _, id := range s.ApplicationIDs(tenant, math.MaxInt) {
		s.publishOwner(tenant, id)
	}
}

// reviewSubscribersWith is reviewSubscribers for what depends on these roles and scopes.
func (s step) reviewSubscribersWith(tenant string, roles, scopes []string) {
	scopes = s.withIncluding(tenant, append(s.LookUp(tenant, state.ScopesByRole, roles...), scopes...))
	var keys []string
	if slices.ContainsFunc(scopes, oauth.IsStandardScope) { // these come unasked
		keys = s.LookUpAll(tenant, state.ForeignKeysByScope)
	} else if len(scopes) > 0 { // a key that names no scopes lists all that it may not have
		keys = s.LookUp(tenant, state.ForeignKeysByScope, append(scopes, "")...)
	}
	s.reviewNamed(tenant, s.LookUp(tenant, state.SubscriptionsByRole, roles...), keys)
}

// reviewNamed reviews subscriptions that rest on a role, and then publishes keys at other servers. Both are results of lookups.
func (s step) reviewNamed(tenant string, subscriptions, keys []string) {
	if !s.isLive(tenant) {
		return
	}
	byRole := s.SubscriptionsNamed(tenant, subscriptions)
	s.reviewRoles(byRole)
	for _, name := range keys {
		application, id, _ := strings.Cut(name, "/")
		k := s.ApplicationKey(tenant, application, id)
		s.publishKeys(tenant, nil, k)
	}
}

func (s step) isLive(tenant string) bool {
	t := s.Tenant(tenant)
	return t != nil && t.GetDeletion() == nil
}

// publishChanges publishes the clients, keys and applications that were written or deleted. It must run after each
// command, because nodes group commands into batches differently.
func (s step) publishChanges() {
	s.publishFreedRoutes()
	changes := s.TakeSubscriberChanges()
	back := func(c *state.Client) bool { return s.isClient(c.GetTenant(), c.GetId()) } // a restore deletes what it rewrites
	s.detachClients(slices.DeleteFunc(changes.DeletedClients, back))
	s.publishHops(changes.Hops)

	for _, client := range slices.Compact(changes.Clients) {
		if s.isLive(client.Tenant) {
			s.publishClient(client, true)
			s.reviewSubscriptionsOf(client.Tenant, client.Holder())
		}
	}

	for _, app := range changes.Applications {
		keys := s.ApplicationKeys(app.GetTenant(), app.GetId())
		s.publishOwner(app.GetTenant(), app.GetId())
		for _, k := range changes.Keys { // those of a deleted application are gone
			if k.GetTenant() == app.GetTenant() && k.GetApplication() == app.GetId() {
				keys = append(keys, k)
			}
		}
		s.publishKeys(app.GetTenant(), app.ActiveShares(), keys...)
		for _, tenant := range append(app.ActiveShares(), app.GetTenant()) {
			if s.isLive(tenant) {
				s.reviewSubscriptionsOf(tenant, app.HolderIn(tenant))
			}
		}
	}

	for _, k := range changes.Keys {
		app := s.Application(k.GetTenant(), k.GetApplication())
		s.publishKeys(k.GetTenant(), app.ActiveShares(), k)
	}
}

// publishOwner tells gateways who owns an application, since her applications share their limits (ADR 66), and whether she is a partner.
func (s step) publishOwner(tenant, application string) {
	if !s.isLive(tenant) {
		return
	}

	holder := subscription.OfApplication("", application)
	app := s.Application(tenant, application)
	old := s.Subscriber(tenant, holder)
	isOfPartner := s.belongsToPartner(app, old)
	if isOfPartner != old.GetOfPartner() {
		s.MarkPartner(tenant, holder, isOfPartner)
	} else if old.GetOwner() == app.GetOwner() {
		return
	}

	if app.GetOwner() == "" {
		s.DeleteSubscriber(old)
		s.emitDeleted(tenant, state.KindSubscriber, holder)
		return
	}
	s.PutSubscriber(&state.Subscriber{Tenant: tenant, Name: holder, Holder: holder, Owner: app.GetOwner(), OfPartner: isOfPartner})
	s.emitChanged(tenant, state.KindSubscriber, holder)
}

// belongsToPartner reports whether the owner of an application is a partner. published is its row so far. Both may be nil.
func (s step) belongsToPartner(app *state.Application, published *state.Subscriber) bool {
	if s.Counters().Level < 2 {
		return false
	}

	owner, _ := s.findOwner(app)
	if owner == nil { // her team goes on with it, and must gain nothing by her deletion
		return published.GetOfPartner() && published.GetOwner() == app.GetOwner()
	}
	return s.IsPartner(owner)
}

// publishKeys publishes the clients of an application's keys, in its own tenant and in those that it is shared with.
func (s step) publishKeys(owner string, shares []string, keys ...*state.ApplicationKey) {
	for _, tenant := range append(shares, owner) {
		for _, k := range keys {
			if k.GetConsumerKey() == "" || !s.isLive(tenant) {
				continue
			}
			stored := s.ApplicationKey(k.GetTenant(), k.GetApplication(), k.GetId())
			livesOn := stored != nil || k.GetMapped() || k.GetKeyManagerId() == 0 // of our own, we can see it
			s.publishClient(k.ClientIn(tenant), livesOn)
		}
	}
}

// publishClient writes or deletes a client's Subscriber if that has changed, and tells gateways. livesOn is false for a client
// that is being deleted at its key manager.
func (s step) publishClient(ref state.ClientRef, livesOn bool) {
	old := s.Subscriber(ref.Tenant, ref.Holder())
	next := s.describeClient(ref)
	if proto.Equal(old, next) {
		return
	}

	left := old.GetHolder()
	if old == nil && next.GetHolder() == next.GetName() { // it begins in a suspended application, as when that is shared again
		own := s.Client(ref.Tenant, ref.ID)
		if ref.KeyManager != 0 {
			own = nil
		}
		app, _ := s.findKeyOf(ref, own)
		left = app.HolderIn(ref.Tenant)
	}
	if _, application := subscription.ApplicationIn(left); application != "" && livesOn && left != next.GetHolder() {
		all := s.SubscriptionsOf(ref.Tenant, left)
		s.endSubscribedTokens(all, ref)
		s.passBlocksOn(all, ref)
	}

	if next == nil {
		s.DeleteSubscriber(old)
		s.emitDeleted(ref.Tenant, state.KindSubscriber, old.GetName())
		return
	}
	s.PutSubscriber(next)
	s.emitChanged(ref.Tenant, state.KindSubscriber, next.GetName())
	s.endLostScopes(old, next)

	if _, joined := subscription.ApplicationIn(next.GetHolder()); joined != "" && next.GetHolder() != old.GetHolder() {
		all := s.SubscriptionsOf(ref.Tenant, next.GetHolder())
		s.endBlockedTokens(all, ref)
	}
	s.takeBlocksBack(ref)
}

// endLostScopes ends the tokens that were exchanged from those of another server's key, and have a scope that it has lost. Gateways
// apply the row only to the key's own tokens. old may be nil.
func (s step) endLostScopes(old, next *state.Subscriber) {
	lost := slices.Concat(
		without(next.GetWithheld(), old.GetWithheld()), without(next.GetForUsers(), slices.Concat(old.GetWithheld(), old.GetForUsers())))
	if next.GetLimited() {
		lost = append(lost, without(old.GetScopes(), next.GetScopes())...)
	}
	needs := needsOf(nil, lost)
	if next.GetLimited() && !old.GetLimited() {
		needs = []state.Need{state.NeedOfNoLimit}
	}
	if old == nil || len(needs) == 0 {
		return
	}
	end := s.accessTokensEnd(next.GetTenant())
	for _, marker := range appendMarkers(nil, next.GetName(), needs) {
		s.recordRevocation(&state.Event{Tenant: next.GetTenant(), Kind: state.MarkerKind, Target: marker, ExpiresAt: end})
	}
}

// describeClient returns nil for a client that stands for itself alone.
func (s step) describeClient(ref state.ClientRef) *state.Subscriber {
	row := &state.Subscriber{Tenant: ref.Tenant, Name: ref.Holder()}
	var client *state.Client
	if ref.KeyManager == 0 {
		if client = s.Client(ref.Tenant, ref.ID); !client.MayHaveSubscriber() {
			return nil
		}
	}
	if ancestors := client.GetAgent().GetAncestors(); len(ancestors) > 0 {
		row.Holder = subscription.OfClient(0, ancestors[0])
		return row
	}

	app, key := s.findKeyOf(ref, client)
	if key == nil && client.BelongsToApplication() && client.GetSharedBy() == "" { // assigned by an administrator, without a key
		row.Holder = subscription.OfApplication("", client.GetApplication())
		return row
	}
	if key == nil {
		return nil
	}

	if owner := s.Tenant(app.GetTenant()); owner.GetDisabled() && app.GetTenant() != ref.Tenant {
		app = cloneOf(app)
		app.Suspended = true
	}
	row.Holder = app.HolderIn(ref.Tenant)
	row.Sandbox = key.GetKeyType() == subscription.Sandbox
	if key.GoesOnWithout(app) { // with its limits, but without the application's subscriptions
		row.Holder = row.GetName()
	}

	if ref.KeyManager == 0 {
		return row
	}
	row.Suspended = app.GetSuspended() && key.EndsWithSuspension()
	s.limitScopes(row, app, key)
	return row
}

// findKeyOf returns the key that a client is, if its application belongs to the client's tenant or shares it with that tenant.
// Only Keyraft's clients are shared, and own is the record of such a client.
func (s step) findKeyOf(ref state.ClientRef, own *state.Client) (*state.Application, *state.ApplicationKey) {
	probe := &state.ApplicationKey{Tenant: cmp.Or(own.GetSharedBy(), ref.Tenant), KeyManagerId: ref.KeyManager, ConsumerKey: ref.ID}
	fullID := s.ConsumerKeyOf(probe)
	parts := strings.SplitN(fullID, "/", 3)
	if len(parts) < 3 || own != nil && own.GetApplication() != parts[1] {
		return nil, nil
	}

	app := s.Application(parts[0], parts[1])
	key := s.ApplicationKey(parts[0], parts[1], parts[2])
	shared := ref.KeyManager == 0 && slices.Contains(app.ActiveShares(), ref.Tenant)
	if app.GetTenant() != ref.Tenant && !shared {
		return nil, nil
	}
	return app, key
}

// limitScopes notes in row for which scopes the tokens of another key manager count: those of the key that it may still have.
// A key that names none may have whatever its developer could name. Its server decides about a scope that is unknown here.
func (s step) limitScopes(row *state.Subscriber, app *state.Application, key *state.ApplicationKey) {
	tenant := s.Tenant(row.GetTenant())
	owner, _ := s.findOwner(app)
	names := key.GetCheckedScopes()
	limited := state.NarrowsKey(names)
	// An administrator who creates a key for a developer approves only what it names. A mapped client had its scopes before.
	leftToDeveloper := !limited && !key.GetMapped() && app.GetOwner() != ""
	holder := policy.ForKey(&s.View, tenant, policy.Key{
		Application: app, Owner: owner, Scopes: names, IsSandbox: row.GetSandbox(),
		Manager:    key.GetKeyManagerId(),
		IsApproved: key.GetApprovedBy() != "" && !leftToDeveloper,
	})

	row.Limited = limited
	if limited {
		names = s.WithIncluded(row.GetTenant(), names)
	}
	checked := slices.Clone(names)

	for _, scope := range s.Scopes(row.GetTenant()) {
		comesUnasked := !limited || oauth.IsStandardScope(scope.GetName())
		if comesUnasked && !slices.Contains(names, scope.GetName()) {
			checked = append(checked, scope.GetName())
		}
	}

	// Its tokens for itself outlive a change of its grant types, so these do not tell that a token is a user's.
	forUsers := key.HasUsers()
	for _, name := range checked {
		switch denial := holder.CheckScope(name); {
		case errors.Is(denial, policy.ErrNeedsRole) && forUsers:

			row.ForUsers = append(row.ForUsers, name)
		case errors.Is(denial, policy.ErrNeedsRole), errors.Is(denial, policy.ErrNeedsApproval):
			row.Withheld = append(row.Withheld, name)
		}
	}

	nonStandard := func(name string) bool { return !oauth.IsStandardScope(name) }
	if row.GetLimited() {
		row.Scopes = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(row.GetWithheld(), name) })
		row.Withheld = slices.DeleteFunc(row.Withheld, nonStandard)
	} else if len(row.GetWithheld())+len(row.GetForUsers()) > maxWithheld {
		row.Limited = true
		row.Scopes = without(holder.AppendScopes(nil), row.GetWithheld())
		row.Scopes = row.Scopes[:min(len(row.GetScopes()), state.MaxSubscribedScopes)]
		row.Withheld = slices.DeleteFunc(row.Withheld, nonStandard)
		leftOut := func(name string) bool { return nonStandard(name) && !slices.Contains(row.GetScopes(), name) }
		row.ForUsers = slices.DeleteFunc(row.ForUsers, leftOut)
	}
}
