package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// renamedGroup is the kind of the Deletion for a name that a group has given up.
const renamedGroup = "renamed group"

func (s step) putScimSource(c *command.PutScimSource) command.Result {
	next := c.GetSource()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription(), next.GetIdentityProvider()); r != command.Accepted {
		return reject(r)
	}
	old := s.ScimSource(next.GetTenant(), next.GetName())
	count := s.CountScimSources(next.GetTenant())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old != nil && old.GetJoinBy() != next.GetJoinBy() {
		return reject(command.Invalid)
	}
	if old == nil && count >= state.MaxScimSources {
		return reject(command.NotReady)
	}
	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old != nil)
	s.PutScimSource(next)
	if old == nil {
		s.dropFormerSource(next)
	}
	if old != nil && old.GetIdentityProvider() == next.GetIdentityProvider() {
		return command.Result{Generation: s.index}
	}
	s.joinUsersOf(next)
	return command.Result{Generation: s.index}
}

func (s step) deleteScimSource(c *command.DeleteScimSource) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.ScimSource(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	s.DeleteScimSource(c.GetTenant(), c.GetName())
	s.keepFormerSource(old)
	return command.Result{}
}

// checkScimUser returns Conflict if another user of the same source has u's userName.
func (s step) checkScimUser(u *state.User) command.Reject {
	scim := u.GetScim()
	if scim == nil {
		return command.Accepted
	}
	if !validIDs(scim.GetSource(), scim.GetKey()) || !fitsKey(u.GetGroups()...) {
		return command.Invalid
	}
	owners := s.ScimUserIDs(u.GetTenant(), scim.GetSource(), state.ScimNamed(scim.GetKey()))
	if len(owners) > 0 && !slices.Contains(owners, u.GetId()) {
		return command.Conflict
	}
	return command.Accepted
}

// markHeld keeps the names of a source's user marked while somebody else has disabled her, so that the source cannot give them
// to a new account. Otherwise it removes their marks: the source has this person again. old is her former record, or nil.
func (s step) markHeld(old, next *state.User) {
	if next.GetScim() == nil {
		return
	}
	var mark *state.ScimLeaver
	if next.IsHeld() {
		mark = &state.ScimLeaver{Held: true}
	}
	for _, term := range next.GetScim().KeyTerms() {
		s.SetScimLeaver(old, next, term, mark)
	}
}

// markDeleted keeps the person of a source's deleted account out, by her names and by the subjects that she has signed in with.
// The source must not get around a disabling that it cannot lift by deleting the account and letting her next login create it
// again, so such a mark counts as an administrator's. It reads her links, so call it before they are removed.
func (s step) markDeleted(old *state.User) {
	if old.GetScim() == nil {
		return
	}

	leaver := cloneOf(old)
	byOther := func(author string) bool { return author != state.ByScim+old.GetId() }
	if old.GetScim().GetAdopted() && (s.IsAdministrator(old) || slices.ContainsFunc(old.GetDisabledBy(), byOther)) {
		leaver.SetDisabledBy(state.ByAdministrator, true)
	}

	credentials := s.CredentialsOf(old.GetTenant(), old.GetId())
	subjects := []string{old.GetStoreUser()}
	for _, c := range credentials {
		subjects = append(subjects, c.LinkedAccount().Subject)
	}
	ofSubject := &state.ScimLeaver{Held: leaver.IsHeld(), NameTerm: state.ScimNamed(old.GetScim().GetKey())}
	for _, subject := range subjects {
		if subject != "" {
			s.SetScimLeaver(old, leaver, state.ScimExternalID(subject), ofSubject)
		}
	}

	for _, term := range old.GetScim().KeyTerms() {
		s.SetScimLeaver(old, leaver, term, &state.ScimLeaver{Held: leaver.IsHeld()})
	}
}

// putScimGroup returns Conflict if a name is taken, and NotReady if the tenant or a user would have too many groups. It returns
// Stale while an earlier change has yet to reach all members.
func (s step) putScimGroup(c *command.PutScimGroup) command.Result {
	tenant, source, name := c.GetTenant(), c.GetScim().GetSource(), cmp.Or(c.GetNewName(), c.GetName())
	if r := s.checkScimGroup(c); r != command.Accepted {
		return reject(r)
	}

	for _, id := range c.GetAdd() {
		u := s.User(tenant, id)
		if u.GetScim().GetSource() == source && u.CountOwnGroups() >= s.GroupLimit() {
			return reject(command.NotReady)
		}
	}

	leaving, joining := c.GetRemove(), c.GetAdd()
	var change *state.GroupChange
	if name != c.GetName() || c.GetRelease() {
		members := s.ScimUserIDsAfter(tenant, source, state.ScimMemberOf(c.GetName()), "", s.membersAtOnce())
		if len(members) == s.membersAtOnce() {
			change = &state.GroupChange{Tenant: tenant, Name: c.GetName(), Source: source, NewName: c.GetNewName()}
		}
		removed := slices.Sorted(slices.Values(leaving))
		leaves := func(id string) bool { _, found := slices.BinarySearch(removed, id); return found || c.GetRelease() }
		leaving = slices.Concat(members, leaving)
		joining = slices.DeleteFunc(slices.Concat(members, joining), leaves)
	}

	next := &state.Group{Tenant: tenant, CreatedAt: s.now}
	if old := s.Group(tenant, c.GetName()); old != nil {
		next = cloneOf(old)
		s.DeleteGroup(tenant, c.GetName())
	}
	next.Name = name
	next.Generation = s.index
	next.Scim = c.GetScim()
	next.Scim.UpdatedAt = s.now
	if c.GetRelease() {
		next.Roles = s.RolesGivenBy(next) // or the source could switch on the roles that administer
		next.Scim = nil
	}
	s.PutGroup(next)
	if name != c.GetName() && s.Counters().Level >= 2 {
		s.noteDeletion(tenant, renamedGroup, c.GetName(), &state.Deletion{})
	}

	s.setMembership(tenant, source, c.GetName(), leaving, false)
	s.setMembership(tenant, source, name, joining, true)
	if change != nil {
		s.PutGroupChange(change)
	}
	return command.Result{Generation: s.index}
}

func (s step) checkScimGroup(c *command.PutScimGroup) command.Reject {
	tenant, scim := c.GetTenant(), c.GetScim()
	if r := s.checkCommonFields(tenant, c.GetName(), scim.GetDisplayName(), scim.GetExternalId()); r != command.Accepted {
		return r
	}
	if !validIDs(scim.GetSource(), scim.GetId()) || !fitsKey(c.GetNewName()) || !fitsKey(slices.Concat(c.GetAdd(), c.GetRemove())...) {
		return command.Invalid
	}

	old := s.Group(tenant, c.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return r
	}
	switch {
	case s.isGroupChanging(tenant, c.GetName(), c.GetNewName()):
		return command.Stale
	case s.Group(tenant, c.GetNewName()) != nil, old.GetScim() != nil && old.GetScim().GetSource() != scim.GetSource():
		return command.Conflict
	case old == nil && len(s.Groups(tenant)) >= maxRegistered:
		return command.NotReady
	}
	return command.Accepted
}

// setMembership adds users of a source to a group, or removes them.
func (s step) setMembership(tenant, source, group string, ids []string, isMember bool) {
	for _, id := range ids {
		old := s.User(tenant, id)
		if old.GetScim().GetSource() != source || slices.Contains(old.GetGroups(), group) == isMember {
			continue
		}
		next := cloneOf(old)
		next.Groups = slices.DeleteFunc(next.Groups, func(name string) bool { return name == group })
		if isMember {
			next.Groups = append(next.Groups, group)
		}
		next.Generation = s.index
		next.UpdatedAt = s.now
		s.PutUser(old, next)
	}
}
