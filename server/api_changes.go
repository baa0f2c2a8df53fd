package server

import (
	"context"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// changedAPI returns the API whose subscribers c may concern, or "".
func changedAPI(c command.Command) (tenant, api string) {
	switch c := c.(type) {
	case *command.PutAPI:
		return c.GetApi().GetTenant(), c.GetApi().GetName()
	case *command.DeleteAPI:
		return c.GetTenant(), c.GetName()
	case *command.Undelete:
		if c.GetRecordKind() == state.BinAPI {
			return c.GetTenant(), c.GetId()
		}
	}
	return "", ""
}

// awaitAPIChange runs the batches that the accepted command c has left, and returns its result with their events. The change is made
// in any case, so after an error, or when the request needs the rest of its time to answer, it leaves them to ResumeAPIChanges,
// and tells the caller.
func (s *Services) awaitAPIChange(ctx context.Context, c command.Command, result command.Result) command.Result {
	tenant, api := changedAPI(c)
	if api == "" {
		return result
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}

	for {
		change, err := s.node.LocalView().APIChange(tenant, api)
		if err == nil && change == nil {
			return result
		}
		if err != nil || ctx.Err() != nil {
			break
		}
		batch, err := s.continueAPIChange(ctx, change)
		if err != nil || batch.Reject != command.Accepted {
			break
		}
		result.Seq = batch.Seq
		result.Head = batch.Head
		result.Index = batch.Index
	}
	httpapi.NoteUnderWay(ctx, api)
	return result
}

// ResumeAPIChanges finishes the changes of APIs that have yet to reach some subscribers, such as those of a leader that has crashed.
// The leader calls it periodically.
func (s *Services) ResumeAPIChanges(ctx context.Context) error {
	for {
		changes, err := s.node.LocalView().APIChanges()
		if err != nil || len(changes) == 0 {
			return err
		}

		for _, change := range changes {
			result, err := s.continueAPIChange(ctx, change)
			if err != nil {
				return fmt.Errorf("continue the change of the API %q in tenant %q: %w", change.GetApi(), change.GetTenant(), err)
			}
			if result.Reject != command.Accepted { // a restore, or the tenant's deletion
				return nil
			}
		}
	}
}

// continueAPIChange runs one batch. It needs neither a permission nor an audit row, since the change has had both.
func (s *Services) continueAPIChange(ctx context.Context, change *state.APIChange) (command.Result, error) {
	return s.Outage.Propose(command.WithoutKey(ctx), &command.ContinueAPIChange{Tenant: change.GetTenant(), Api: change.GetApi()})
}
