package applications

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
)

// ScopeStatus reports whether one of a tenant's scopes exists at a key manager.
type ScopeStatus struct {
	Name   string
	There  bool
	Detail string // why it could not be written
}

// SyncScopes reports which of a tenant's scopes exist at a key manager. If put is true, it also writes each
// scope there, with its roles where supported, but a developer's only if it is new there. Other scopes at the server
// are not changed. An unreachable server aborts the call; other failures are reported per scope.
func (s *Service) SyncScopes(ctx context.Context, v *state.View, tenant, manager string, put bool) ([]ScopeStatus, error) {
	m, ok := s.cfg.Registry.Get(v, tenant, manager)
	if !ok {
		return nil, command.NotFound
	}
	connector, err := s.cfg.Registry.ConnectorFor(v, m)
	if err != nil {
		return nil, err
	}
	registrar, ok := connector.(keymanagers.ScopeRegistrar)
	if !ok {
		return nil, s.unsupportedError(m, "register scopes; create them there by hand")
	}
	if put {
		if err := authz.CheckEffectsIn(ctx, tenant, authz.Roles); err != nil {
			return nil, err
		}
	}
	remoteScopes, err := registrar.ListScopes(ctx)
	if err != nil {
		return nil, &KeyError{m.GetName(), nil, err}
	}
	out := []ScopeStatus{}
	for _, scope := range v.Scopes(tenant) {
		status := ScopeStatus{Name: scope.GetName(), There: slices.Contains(remoteScopes, scope.GetName())}
		// A developer could lift the roles of any scope there by creating a namesake. Some servers' databases ignore case.
		isNamesake := func(remote string) bool { return strings.EqualFold(remote, scope.GetName()) }
		if put && scope.GetOwner() != "" && slices.ContainsFunc(remoteScopes, isNamesake) {
			status.Detail = "it exists there already and belongs to a developer here; check its roles there"
		} else if put {
			err := registrar.PutScope(ctx, scope.GetName(), scope.GetDescription(), scope.GetRoles())
			if ctx.Err() != nil || errors.Is(err, keymanagers.ErrUnreachable) || errors.Is(err, keymanagers.ErrBusy) {
				return nil, &KeyError{m.GetName(), nil, err}
			}
			if err != nil {
				status.Detail = truncateError(err.Error())
			}
			status.There = status.There || err == nil
		}
		out = append(out, status)
	}
	return out, nil
}
