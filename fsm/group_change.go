package fsm

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// If a source's group is deleted, released or renamed, its record changes at once, and its members follow in batches (ADR 48). The command
// runs the first. If members are left, it stores a state.GroupChange, and ReleaseHolders runs the others. Until the last, the source
// cannot change the group, and nobody can create one with its former name.

// isGroupChanging reports whether users are still on their way from or to one of the groups.
func (s step) isGroupChanging(tenant string, groups ...string) bool {
	return slices.ContainsFunc(s.GroupChangesIn(tenant), func(c *state.GroupChange) bool { return slices.ContainsFunc(groups, c.Concerns) })
}

// membersAtOnce returns the size of a batch. Before feature level 2, one batch has all members.
func (s step) membersAtOnce() int {
	if s.Counters().Level < 2 {
		return math.MaxInt
	}
	return holdersPerBatch
}

// moveMembers runs the next batch of a change.
func (s step) moveMembers(change *state.GroupChange) {
	tenant, source, name, limit := change.GetTenant(), change.GetSource(), change.GetName(), s.membersAtOnce()
	ids := s.ScimUserIDsAfter(tenant, source, state.ScimMemberOf(name), change.GetAfter(), limit)
	s.setMembership(tenant, source, name, ids, false)
	if s.Group(tenant, change.GetNewName()).GetScim().GetSource() == source { // an administrator may have deleted it meanwhile
		s.setMembership(tenant, source, change.GetNewName(), ids, true)
	}

	switch {
	case len(ids) == limit:
		change.After = ids[limit-1]
		s.PutGroupChange(change)
	case change.GetAfter() != "": // somebody may have joined behind the batches
		change.After = ""
		s.PutGroupChange(change)
	case s.GroupChange(tenant, name) != nil:
		s.DeleteGroupChange(change)
	}
}

// checkNoGroupChange refuses to restore over a state in which only some members have left a group.
func checkNoGroupChange(running *state.View) error {
	changes, err := running.GroupChanges()
	if err != nil || len(changes) == 0 {
		return err
	}
	return fmt.Errorf("a change of the group %q in the tenant %s has yet to reach all its members; try again in a few seconds",
		changes[0].GetName(), changes[0].GetTenant())
}

// finishGroupChanges returns the state of a backup as it was to be after the changes that were under way in it.
func finishGroupChanges(backup *state.View) (*state.View, error) {
	for {
		changes, err := backup.GroupChanges()
		if err != nil || len(changes) == 0 {
			return backup, err
		}

		next := &command.ReleaseHolders{Tenant: changes[0].GetTenant(), Name: changes[0].GetName(), IsGroup: true}
		var result command.Result
		backup, result, err = ApplyToFork(backup, next, command.Key{}, backup.Clock())
		if err := errors.Join(err, result.Err()); err != nil {
			return nil, fmt.Errorf("finish the change of the group %q: %w", next.GetName(), err)
		}
	}
}
