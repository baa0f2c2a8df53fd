package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// A copy of a shared client inherits only unprivileged fields. Later
// additions to the original's access wait until the other tenant accepts them. Only that tenant
// sets the copy's privileges. The option (sharing) in clients.proto classifies each field.

// newCopyOf returns a copy of client c to store in another tenant, with which c is shared. The copy gets c's
// scopes, redirect URIs and similar lists only if that tenant has accepted the sharing.
//
// The copy's creation time is now (Unix milliseconds), not c's. Consents older than a client are ignored, so
// the copy does not inherit the consents that users gave to a deleted client with the same ID.
func newCopyOf(c *state.Client, tenant string, accepted bool, now int64) *state.Client {
	next := &state.Client{
		Tenant: tenant, Id: c.GetId(), SharedBy: c.GetTenant(), CreatedAt: now, UpdatedAt: c.GetUpdatedAt(), Approval: &state.Approval{},
		StaysNarrow: c.GetStaysNarrow(),
	}
	next.CopyFields(c, state.FieldOfOwner, state.FieldAccess)
	eachAccessList(func(f protoreflect.FieldDescriptor) {
		setStrings(next, f, slices.DeleteFunc(c.StringList(f), func(item string) bool { return !accepted || neverShared(f, item) }))
	})
	return next
}

// neverShared reports whether item, a value of the client field f, is a scope of Keyraft's own APIs. Such
// scopes are left out when a client is shared with another tenant.
func neverShared(f protoreflect.FieldDescriptor, item string) bool {
	return f.Name() == "scopes" && isOwnScope(item)
}

// updatedCopyOf returns a tenant's copy of a shared client, updated after the owning tenant changed the
// original from `before` to c. old is the current copy. Scopes, redirect URIs and similar values that were
// removed from the original are removed from the copy. Added values are not copied.
func (s step) updatedCopyOf(before, c, old *state.Client) *state.Client {
	next := cloneOf(old)
	next.CopyFields(c, state.FieldOfOwner)
	eachAccessList(func(f protoreflect.FieldDescriptor) {
		oldItems, newItems := before.StringList(f), c.StringList(f)
		setStrings(next, f, slices.DeleteFunc(next.StringList(f), func(item string) bool {
			return slices.Contains(oldItems, item) && !slices.Contains(newItems, item)
		}))
	})

	if next.IsWiderThan(old) || !next.LooksLike(old) {
		next.Approval = &state.Approval{}
	}
	if next.LostAllScopes(old) { // grants with a user would gain the standard scopes, so they need a new acceptance
		next.GrantTypes = slices.DeleteFunc(next.GrantTypes, func(grant string) bool { return grant != "client_credentials" })
		next.ResponseTypes = nil
	}

	// Clear URIs that the owner no longer uses, because someone else may control them now.
	for _, m := range [...]struct {
		theirs   *string
		was, now string
	}{
		{&next.InitiateLoginUri, before.GetInitiateLoginUri(), c.GetInitiateLoginUri()},
		{&next.FrontchannelLogoutUri, before.GetFrontchannelLogoutUri(), c.GetFrontchannelLogoutUri()},
		{&next.BackchannelLogoutUri, before.GetBackchannelLogoutUri(), c.GetBackchannelLogoutUri()},
	} {
		if *m.theirs == m.was && m.was != m.now {
			*m.theirs = ""
		}
	}

	next.UpdatedAt = c.GetUpdatedAt()
	return next
}

// eachCopy calls fn for each OAuth client of an application that the tenant `owner` shares with `tenant`. fn
// receives the original client as c, and the receiving tenant's stored copy as old.
func (s step) eachCopy(owner, application, tenant string, fn func(c, old *state.Client)) {
	for _, k := range s.ApplicationKeys(owner, application) {
		c, ok := s.residentClient(k)
		if !ok {
			continue
		}
		if old := s.Client(tenant, c.GetId()); old != nil && old.GetSharedBy() == owner {
			fn(c, old)
		}
	}
}

// acceptChanges runs when a tenant accepts an application that another tenant shares with it. The accepting
// tenant has its own copy of each of the application's OAuth clients. Each copy gains the original's current
// scopes and other access settings.
func (s step) acceptChanges(a *state.Application, tenant string) {
	s.eachCopy(a.GetTenant(), a.GetId(), tenant, func(c, old *state.Client) {
		next := cloneOf(old)
		next.CopyFields(c, state.FieldAccess)
		next.SubjectType = old.GetSubjectType() // these two keep the users' sub values stable
		next.SectorIdentifierUri = old.GetSectorIdentifierUri()
		eachAccessList(func(f protoreflect.FieldDescriptor) {
			all := old.StringList(f)
			for _, item := range c.StringList(f) {
				if !slices.Contains(all, item) && !neverShared(f, item) {
					all = append(all, item)
				}
			}
			setStrings(next, f, all)
		})

		if !proto.Equal(next, old) {
			next.Generation = s.index
			s.PutClient(next)
		}
	})
}

// putCopy updates old, a tenant's copy of a client that another tenant shares with it. It takes the scopes,
// redirect URIs and other permissions from want. It rejects changes to fields that the owning tenant
// controls.
func (s step) putCopy(tenant *state.Tenant, old, want *state.Client) command.Result {
	next, owners := cloneOf(old), cloneOf(old)
	owners.CopyFields(want, state.FieldOfOwner)
	if !proto.Equal(owners, old) {
		return reject(command.Conflict)
	}
	next.CopyFields(want, state.FieldAccess, state.FieldPrivilege)
	next.Approval = want.GetApproval()
	s.stampApproval(next)
	next.Generation = s.index
	next.UpdatedAt = s.now
	s.updateLifetimes(tenant, old, next)
	s.trackClientAlgs(tenant, old, next)
	s.PutClient(next)
	return command.Result{Generation: s.index}
}

// stampApproval records the time of approval in a client that an administrator has just approved.
func (s step) stampApproval(c *state.Client) {
	if v := c.GetApproval(); v.GetBy() != "" && v.GetAt() == 0 {
		c.Approval = &state.Approval{By: v.GetBy(), At: s.now, Registrant: v.GetRegistrant()}
	}
}

// eachAccessList calls fn for each list field that defines a client's access, such as scopes and redirect
// URIs.
func eachAccessList(fn func(f protoreflect.FieldDescriptor)) {
	state.EachClientField(func(f protoreflect.FieldDescriptor, kind state.FieldKind) {
		if kind == state.FieldAccess && f.IsList() {
			fn(f)
		}
	})
}

func setStrings(c *state.Client, f protoreflect.FieldDescriptor, items []string) {
	m := c.ProtoReflect()
	m.Clear(f)
	if len(items) == 0 {
		return
	}
	list := m.NewField(f).List()
	for _, item := range items {
		list.Append(protoreflect.ValueOfString(item))
	}
	m.Set(f, protoreflect.ValueOfList(list))
}
