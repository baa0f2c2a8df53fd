package applications

import (
	"context"
	"errors"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tenants/authz"
)

// DeleteKey deletes an application key and its OAuth client, unless the client was imported. The key's tokens
// are rejected at once. pending is set if the key manager has not deleted the client yet.
func (s *Service) DeleteKey(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) (pending *state.PendingChange, err error) {
	if _, err := s.getForUpdate(v, dev, application); err != nil {
		return nil, err
	}

	k, err := s.Key(v, dev, application, id)
	propose := s.proposeWithNewKey
	if command.HasKey(ctx) { // the state machine detects a retry
		propose = s.persist
		if errors.Is(err, command.NotFound) {
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}

	if err := checkKeyDeletion(v, dev, k); err != nil {
		return nil, err
	}
	if k.GetState() == state.KeyPending && k.GetStep() == state.KeyStepRegister {
		return nil, &Refused{CodeInProgress, "the key is being created; wait until that succeeds or fails"}
	}

	shortCtx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	_, err = propose(shortCtx, &command.DeleteApplicationKey{
		Tenant: dev.Tenant, Application: application, Id: id, Expect: k.GetGeneration(), ByDeveloper: !dev.Admin,
	})
	switch {
	case errors.Is(err, command.Stale):
		return nil, ErrKeyBusy
	case err != nil:
		return nil, err
	}
	return s.tryPendingNow(ctx, dev.Tenant, application, id)
}

// CleanUp removes an application key (OAuth client) whose creation did not finish. It is safe to repeat. If
// the deletion at the key manager is still queued, CleanUp returns that queue entry.
func (s *Service) CleanUp(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) (pending *state.PendingChange, err error) {
	k, err := s.Key(v, dev, application, id)
	if err != nil {
		if e := v.PendingChange(dev.Tenant, application, id); e != nil && errors.Is(err, command.NotFound) {
			if _, err := s.getForUpdate(v, dev, application); err == nil { // already cleaned up locally, but the remote deletion is pending
				return s.tryPendingNow(ctx, e.GetTenant(), e.GetApplication(), e.GetKeyId())
			}
		}
		return nil, err
	}

	if k.HasClient() {
		return nil, &Refused{CodeConflict, "the key has its client, so there is nothing to clean up; change it again, or delete it"}
	}
	return s.DeleteKey(ctx, v, dev, application, id)
}

// tryPendingNow immediately tries to send an application key's queued change to its key manager. It returns
// the change if it is still queued, and nil otherwise.
func (s *Service) tryPendingNow(ctx context.Context, tenant, application, key string) (*state.PendingChange, error) {
	v, err := s.cfg.View(ctx, state.Local)
	if err != nil {
		return nil, err
	}
	e := v.PendingChange(tenant, application, key)
	if e == nil {
		return nil, nil
	}
	const wait = 5 * time.Second
	// The original request was authorized, so the rest runs with the server's authority.
	try := func(ctx context.Context) { s.tryPending(ctx, v, e) }
	if _, err := s.runInBackground(authz.AsServer(ctx), tenant, wait, workTimeout, try); err != nil {
		return e, nil // the leader's job retries
	}
	after, err := s.cfg.View(ctx, state.Stale)
	if err != nil {
		return nil, err
	}
	remaining := after.PendingChange(tenant, application, key)
	return remaining, nil
}
