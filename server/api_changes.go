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
	isLeft := func(v *state.View) (bool, error) {
		change, err := v.APIChange(tenant, api)
		return change != nil, err
	}
	result, isDone := s.awaitBatches(ctx, result, &command.ContinueAPIChange{Tenant: tenant, Api: api}, isLeft)
	if !isDone {
		httpapi.NoteUnderWay(ctx, api)
	}
	return result
}

// awaitBatches proposes next until no work is left, or most of the request's time is up. It returns result with the batches' events.
func (s *Services) awaitBatches(
	ctx context.Context, result command.Result, next command.Command, isLeft func(*state.View) (bool, error),
) (_ command.Result, isDone bool) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}

	for {
		left, err := isLeft(s.node.LocalView())
		if err != nil || !left || ctx.Err() != nil {
			return result, err == nil && !left
		}
		batch, err := s.runBatch(ctx, next)
		if err != nil || batch.Reject != command.Accepted {
			return result, false
		}
		result.Seq = max(result.Seq, batch.Seq)
		result.Head = batch.Head
		result.Index = batch.Index
	}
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
			result, err := s.runBatch(ctx, &command.ContinueAPIChange{Tenant: change.GetTenant(), Api: change.GetApi()})
			if err != nil {
				return fmt.Errorf("continue the change of the API %q in tenant %q: %w", change.GetApi(), change.GetTenant(), err)
			}
			if result.Reject != command.Accepted { // a restore, or the tenant's deletion
				return nil
			}
		}
	}
}

// runBatch proposes one batch of a change. It needs neither a permission nor an audit row, since the change has had both.
func (s *Services) runBatch(ctx context.Context, batch command.Command) (command.Result, error) {
	return s.Outage.Propose(command.WithoutKey(ctx), batch)
}
