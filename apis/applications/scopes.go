package applications

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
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
		// A developer could lift the roles of any scope there by creating one of the same name.
		if put && (!isDevelopers(v, scope) || !containsName(remoteScopes, scope.GetName())) {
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

// isDevelopers reports whether an API developer may have chosen a scope's name and roles. A failed read counts as a yes.
func isDevelopers(v *state.View, scope *state.Scope) bool {
	if scope.GetApi() == "" {
		return false
	}
	owner, exists, err := v.OwnerOfAPI(scope.GetTenant(), scope.GetApi())
	return owner != "" || !exists || err != nil
}

// containsName reports whether a server may take name for one of its scopes. Some servers' databases ignore case.
func containsName(remote []string, name string) bool {
	return slices.ContainsFunc(remote, func(other string) bool { return strings.EqualFold(other, name) })
}

// createScopes creates those of a tenant's scopes that a key manager lacks, and leaves the others as they are. It returns the
// names that exist there now, which are all if the connector cannot tell. byAdmin allows the roles of a developer's scope: they
// are bound there, and she may have changed them since her API was confirmed.
func createScopes(
	ctx context.Context, v *state.View, tenant string, connector keymanagers.Connector, names []string, byAdmin bool,
) (there []string, err error) {
	registrar, ok := connector.(keymanagers.ScopeRegistrar)
	if !ok || len(names) == 0 {
		return names, nil
	}

	remote, err := registrar.ListScopes(ctx)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		var failure error
		switch scope := v.Scope(tenant, name); {
		case slices.Contains(remote, name), oauth.IsStandardScope(name):
		case containsName(remote, name):
			failure = errors.New("the key manager has it in another spelling; rename one of the two")
		case !byAdmin && len(scope.GetRoles()) > 0 && isDevelopers(v, scope):
			failure = errors.New("it has roles that a developer has chosen; ask an administrator to confirm its API")
		default:
			failure = registrar.PutScope(ctx, name, scope.GetDescription(), scope.GetRoles())
		}

		switch {
		case failure == nil:
			there = append(there, name)
		case isOutcomeUnknown(ctx, failure):
			return there, failure
		case err == nil:
			err = fmt.Errorf("the scope %s could not be created there: %w", name, failure)
		}
	}
	return there, err
}

// createNamedScopes creates the scopes that the key k names and its key manager lacks, if they are confirmed for it. That is so
// for those of a confirmed API, and for the administrators' own.
func (s *Service) createNamedScopes(
	ctx context.Context, v *state.View, m *state.KeyManager, connector keymanagers.Connector, k *state.ApplicationKey,
) error {
	if k.GetKeyManagerId() == 0 || k.GetMapped() {
		return nil
	}

	n, err := s.findNeeds(v, m, k)
	if err != nil {
		return err
	}

	names := slices.DeleteFunc(slices.Clone(k.GetCheckedScopes()), func(name string) bool {
		scope := v.Scope(k.GetTenant(), name)
		byAdmin := scope != nil && !isDevelopers(v, scope) && !m.GetGlobal()
		return oauth.IsStandardScope(name) || !byAdmin && !slices.Contains(n.offered, name)
	})
	_, err = createScopes(ctx, v, k.GetTenant(), connector, names, false)
	return err
}

// CreateConfirmedScopes creates those of the named scopes that the key manager m lacks, if they are confirmed for it. That is so
// for the administrators' own unless m is global, and for those of a confirmed API.
func CreateConfirmedScopes(
	ctx context.Context, v *state.View, tenant string, m *state.KeyManager, connector keymanagers.Connector, names []string,
) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		scope := v.Scope(tenant, name)
		confirmed := scope != nil && !isDevelopers(v, scope) && !m.GetGlobal()
		v.EachAPIWithScope(tenant, name, func(rule *state.AudienceRule) bool { // an API for other servers needs no record of it
			api, _ := v.API(tenant, rule.GetApi()) // one that cannot be read confirms nothing
			if api != nil && api.Accepts(m.GetId()) && api.IsConfirmedFor(m) {
				confirmed = true
			}
			return !confirmed
		})
		return !confirmed
	})
	_, err := createScopes(ctx, v, tenant, connector, names, false)
	return err
}

// explainRefusedScope returns the error of a write to a client. If the server lacks a scope, it is why that could not be created.
func explainRefusedScope(failure, errScopes error) error {
	if field, ok := errors.AsType[*validation.FieldError](failure); ok && field.Field == "scopes" && errScopes != nil {
		return validation.Errorf("scopes", "%s", truncateError(errScopes.Error()))
	}
	return failure
}
