package server

import (
	"context"
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// leftGroup returns the group whose members c may all take away, or "".
func leftGroup(c command.Command) (tenant, group string) {
	switch c := c.(type) {
	case *command.DeleteGroup:
		return c.GetTenant(), c.GetName()
	case *command.PutScimGroup:
		if c.GetRelease() || c.GetNewName() != "" {
			return c.GetTenant(), c.GetName()
		}
	}
	return "", ""
}

// awaitGroupChange is awaitAPIChange for the members of a group.
func (s *Services) awaitGroupChange(ctx context.Context, c command.Command, result command.Result) command.Result {
	tenant, group := leftGroup(c)
	if group == "" {
		return result
	}
	isLeft := func(v *state.View) (bool, error) {
		change, err := v.GroupChange(tenant, group)
		return change != nil, err
	}
	result, _ = s.awaitBatches(ctx, result, &command.ReleaseHolders{Tenant: tenant, Name: group, IsGroup: true}, isLeft)
	return result
}

// ResumeGroupChanges finishes the changes of groups that have yet to reach some members, such as those of a leader that has crashed.
// The leader calls it periodically.
func (s *Services) ResumeGroupChanges(ctx context.Context) error {
	for {
		changes, err := s.node.LocalView().GroupChanges()
		if err != nil || len(changes) == 0 {
			return err
		}

		for _, change := range changes {
			result, err := s.runBatch(ctx, &command.ReleaseHolders{Tenant: change.GetTenant(), Name: change.GetName(), IsGroup: true})
			if err != nil {
				return fmt.Errorf("continue the change of the group %q in tenant %q: %w", change.GetName(), change.GetTenant(), err)
			}
			if result.Reject != command.Accepted { // a restore, or the request has finished it
				return nil
			}
		}
	}
}
