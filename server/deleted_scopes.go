package server

import (
	"context"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// releaseScopesBefore takes from their former holders the deleted scopes that c creates again, in case the deletion has left some.
func (s *Services) releaseScopesBefore(ctx context.Context, c command.Command) error {
	var tenant string
	var created []*state.Scope
	switch c := c.(type) {
	case *command.PutScope:
		tenant, created = c.GetScope().GetTenant(), []*state.Scope{c.GetScope()}
	case *command.PutAPI:
		tenant, created = c.GetApi().GetTenant(), c.GetNewScopes()
	}

	for _, scope := range created {
		if _, isDone := s.releaseScope(ctx, tenant, scope.GetName(), command.Result{}); !isDone {
			return command.ErrUnavailable
		}
	}
	return nil
}

// releaseDeletedScope is awaitAPIChange for the clients and API keys that name a scope which the accepted command c has deleted.
func (s *Services) releaseDeletedScope(ctx context.Context, c command.Command, result command.Result) command.Result {
	if deletion, ok := c.(*command.DeleteScope); ok {
		result, _ = s.releaseScope(ctx, deletion.GetTenant(), deletion.GetName(), result) // the next creation does what is left
	}
	return result
}

// releaseScope does nothing below feature level 3, where the holders keep the name.
func (s *Services) releaseScope(ctx context.Context, tenant, name string, result command.Result) (_ command.Result, isDone bool) {
	batch := &command.ReleaseScope{Tenant: tenant, Name: name}
	isLeft := func(v *state.View) (bool, error) {
		if !command.FitsLevel(batch, v.Counters().Level) {
			return false, nil
		}
		return v.Rules(tenant).IsScopeStillHeld(name)
	}
	return s.awaitBatches(ctx, result, batch, isLeft)
}
