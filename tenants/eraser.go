package tenants

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// eraseBatchSize is the number of rows that one command deletes. It takes each node a few milliseconds.
	eraseBatchSize = 1000
	// scanBatchSize is the number of rows read at a time from tables that all tenants share.
	scanBatchSize = 20_000
	// keyManagerTimeout is how long a tenant's deletion waits for unreachable external key managers. It
	// equals the retry period of other pending changes.
	keyManagerTimeout = 7 * 24 * time.Hour
)

// Eraser deletes the rows of deleted tenants in batches. Its progress is in the replicated state, so a new
// leader continues the work.
type Eraser struct {
	View    state.ViewFunc
	Propose command.Propose
}

// Run erases the stored data of the tenants that are being deleted. The leader calls it periodically.
func (e *Eraser) Run(ctx context.Context) error {
	v, err := e.View(ctx, state.Linearizable)
	if err != nil {
		return fmt.Errorf("look for deleted tenants: %w", err)
	}
	for _, id := range v.DeletedTenants() {
		if err := e.eraseTenant(ctx, v, id); err != nil {
			return fmt.Errorf("remove the tenant %q: %w", id, err)
		}
	}
	return nil
}

// eraseTenant deletes one tenant's rows, starting with its users' data. If the tenant still has OAuth clients
// on external authorization servers, it keeps the rows needed to delete them, for a later call.
func (e *Eraser) eraseTenant(ctx context.Context, v *state.View, id string) error {
	if t := v.Tenant(id); !t.GetDeletion().GetSettling() || len(v.PendingChanges(id)) == 0 {
		if exists, err := e.eraseUntilEmpty(ctx, &command.EraseTenant{Id: id, Limit: eraseBatchSize, Settle: true}); err != nil || !exists {
			return err
		}
	}
	if settled, err := e.externalClientsDone(ctx, id); err != nil || !settled {
		return err
	}
	if exists, err := e.eraseUntilEmpty(ctx, &command.EraseTenant{Id: id, Limit: eraseBatchSize}); err != nil || !exists {
		return err
	}

	v, err := e.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	var rows [][]byte
	for after, hasMore := []byte(nil), true; hasMore; hasMore = after != nil {
		if err := ctx.Err(); err != nil {
			return err
		}
		var found [][]byte
		if found, after, err = v.SharedTableRows(id, after, scanBatchSize); err != nil {
			return err
		}
		for rows = append(rows, found...); len(rows) >= eraseBatchSize || after == nil && len(rows) > 0; {
			n := min(len(rows), eraseBatchSize)
			if _, err := e.proposeStep(ctx, &command.EraseTenant{Id: id, Rows: rows[:n]}); err != nil {
				return err
			}
			rows = rows[n:]
		}
	}

	// The tenant gets no new rows, so this step should be the last. Otherwise the next run finishes.
	_, err = e.proposeStep(ctx, &command.EraseTenant{Id: id, Limit: eraseBatchSize, Last: true})
	return err
}

// eraseUntilEmpty repeats the erase command c until it deletes no more rows. The result is false if the
// tenant is already gone.
func (e *Eraser) eraseUntilEmpty(ctx context.Context, c *command.EraseTenant) (exists bool, err error) {
	for {
		removed, err := e.proposeStep(ctx, c)
		if err != nil || removed <= 0 {
			return removed == 0, err
		}
	}
}

// externalClientsDone reports whether a deleted tenant's OAuth clients have been removed from external
// authorization servers. A background job works through a queue of these removals. If the job gives up or
// times out, or an operator cancels it, externalClientsDone empties the queue. The audit log records each
// client left behind.
func (e *Eraser) externalClientsDone(ctx context.Context, id string) (bool, error) {
	v, err := e.View(ctx, state.Linearizable)
	if err != nil {
		return false, err
	}

	pending := v.PendingChanges(id)
	if len(pending) == 0 { // all done, or the queue was full and applications remain
		applications, err := v.ListApplications(id, "", 1)
		return len(applications) == 0, err
	}

	t := v.Tenant(id)
	abandoned := t.GetDeletion().GetAbandoned() || v.Clock()-t.GetDeletion().GetBeganAt() > keyManagerTimeout.Milliseconds()
	if !abandoned && slices.ContainsFunc(pending, func(client *state.PendingChange) bool { return !client.GetGivenUp() }) {
		return false, nil
	}

	for _, client := range pending {
		_, err := e.Propose(ctx, &command.DeletePendingChange{Tenant: id, Application: client.GetApplication(), KeyId: client.GetKeyId()})
		if err != nil { // a change that completed in the meantime is not an error
			return false, err
		}
	}
	return false, nil // the next run looks for more
}

// proposeStep deletes one batch of a tenant's rows through Raft. It returns the number of deleted rows, or -1
// if the tenant is already gone.
func (e *Eraser) proposeStep(ctx context.Context, c *command.EraseTenant) (int, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	result, err := e.Propose(ctx, c)
	if err == nil {
		err = result.Err()
	}
	if errors.Is(err, command.NotFound) {
		return -1, nil
	}
	return int(result.Generation), err
}
