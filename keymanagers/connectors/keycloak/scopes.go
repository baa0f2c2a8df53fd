package keycloak

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// scope is the JSON form of a client scope in Keycloak's admin API.
type scope struct {
	ID          string            `json:"id,omitempty"`
	Name        string            `json:"name"`
	Description string            `json:"description"`
	Protocol    string            `json:"protocol"`
	Attributes  map[string]string `json:"attributes,omitempty"`
}

// role is a role of the realm.
type role struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

func (c *Connector) fetchScopes(ctx context.Context) (all []scope, err error) {
	err = c.do(ctx, http.MethodGet, "/client-scopes", nil, &all)
	return all, err
}

// findScope returns the named scope, or nil if there is none.
func (c *Connector) findScope(ctx context.Context, name string) (*scope, error) {
	all, err := c.fetchScopes(ctx)
	i := slices.IndexFunc(all, func(s scope) bool { return s.Name == name })
	if err != nil || i < 0 {
		return nil, err
	}
	return &all[i], nil
}

// planOptionalScopes returns the optional scopes to remove from and add to a client that has current and should have want. It
// changes nothing. The realm's default optional scopes are never surplus.
func (c *Connector) planOptionalScopes(ctx context.Context, current, want []string) (surplus, missing []scope, err error) {
	remove, add := subtract(current, want), subtract(want, current)
	if len(remove) > 0 {
		var everybody []scope
		if err := c.do(ctx, http.MethodGet, "/default-optional-client-scopes", nil, &everybody); err != nil {
			return nil, nil, err
		}
		remove = slices.DeleteFunc(remove, func(name string) bool {
			return slices.ContainsFunc(everybody, func(s scope) bool { return s.Name == name })
		})
	}
	if len(remove)+len(add) == 0 {
		return nil, nil, nil
	}

	all, err := c.fetchScopes(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, s := range all {
		switch {
		case slices.Contains(remove, s.Name):
			surplus = append(surplus, s)
		case slices.Contains(add, s.Name):
			missing = append(missing, s)
		}
	}
	return surplus, missing, requireScopes(all, add)
}

// changeOptionalScopes adds (PUT) or removes (DELETE) optional scopes of the client at the given API path.
func (c *Connector) changeOptionalScopes(ctx context.Context, method, at string, scopes []scope) error {
	for _, s := range scopes {
		if err := c.do(ctx, method, at+"/optional-client-scopes/"+url.PathEscape(s.ID), nil, nil); err != nil {
			return err
		}
	}
	return nil
}

// checkScopesExist returns an error if the realm lacks one of the scopes. Create calls it first to avoid
// leaving a partial client.
func (c *Connector) checkScopesExist(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	all, err := c.fetchScopes(ctx)
	if err != nil {
		return err
	}
	return requireScopes(all, names)
}

// requireScopes returns a *validation.FieldError for the first name that no scope has.
func requireScopes(all []scope, names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(all, func(s scope) bool { return s.Name == name }) {
			return validation.Errorf("scopes", "the realm has no client scope %s; create it there, or register the scope at this key manager", name)
		}
	}
	return nil
}

// ListScopes returns the names of the realm's client scopes.
func (c *Connector) ListScopes(ctx context.Context) ([]string, error) {
	all, err := c.fetchScopes(ctx)
	names := make([]string, 0, len(all))
	for _, s := range all {
		names = append(names, s.Name)
	}
	return names, err
}

// unfinished names the attribute that marks a Keycloak client scope whose roles are not assigned yet. Keyraft
// configures such a scope to stay out of tokens until they are.
const unfinished = "keyraft.unfinished"

// undoTime is the timeout for deleting a scope whose setup failed.
const undoTime = 10 * time.Second

// PutScope creates or updates a client scope for users with one of the roles, or for all users if roles is
// empty. A restricted scope is never open to all users, even briefly. A new scope enters tokens
// only after its roles are bound, and updates add roles before removing any.
func (c *Connector) PutScope(ctx context.Context, name, description string, roles []string) error {
	all, err := c.fetchScopes(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(s scope) bool { return s.Name == name })
	if len(all) > 0 { // any scope shows which roles the realm has and may be bound
		if _, err := c.planRoles(ctx, all[max(i, 0)], roles); err != nil {
			return err
		}
	}
	if i >= 0 {
		return c.finishScope(ctx, all[i], description, roles)
	}
	s, err := c.createScope(ctx, name, description, len(roles) > 0)
	if err != nil {
		return err
	}
	err = c.finishScope(ctx, s, description, roles)
	if err != nil && len(roles) > 0 {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTime)
		defer cancel()
		// if this fails, the scope is still excluded from tokens
		_ = c.do(undo, http.MethodDelete, "/client-scopes/"+url.PathEscape(s.ID), nil, nil)
	}
	return err
}

// createScope creates a Keycloak client scope. If guarded is true, the new scope is left out of tokens,
// so that the caller can first restrict it to certain roles.
func (c *Connector) createScope(ctx context.Context, name, description string, guarded bool) (scope, error) {
	s := scope{
		Name: name, Description: description, Protocol: "openid-connect",
		Attributes: map[string]string{"include.in.token.scope": "true", "display.on.consent.screen": "true"},
	}
	if guarded {
		s.Attributes["include.in.token.scope"], s.Attributes[unfinished] = "false", "true"
	}
	if err := c.do(ctx, http.MethodPost, "/client-scopes", s, nil); err != nil && !isConflict(err) {
		return scope{}, err
	}
	created, err := c.findScope(ctx, name)
	if err != nil {
		return scope{}, err
	}
	if created == nil {
		return scope{}, c.Server.HTTP.BadResponse("it created a scope but does not list it")
	}
	return *created, nil
}

// finishScope sets a scope's roles and description, and then includes it in tokens.
func (c *Connector) finishScope(ctx context.Context, s scope, description string, roles []string) error {
	if err := c.bindRoles(ctx, s, roles); err != nil {
		return err
	}
	if s.Description == description && s.Attributes[unfinished] != "true" {
		return nil
	}
	s.Description = description
	if s.Attributes[unfinished] == "true" {
		s.Attributes["include.in.token.scope"], s.Attributes[unfinished] = "true", "false"
	}
	return c.do(ctx, http.MethodPut, "/client-scopes/"+url.PathEscape(s.ID), s, nil)
}

// binding lists the roles to add to and remove from a scope.
type binding struct{ add, remove []role }

func rolesAt(s scope) string {
	return "/client-scopes/" + url.PathEscape(s.ID) + "/scope-mappings/realm"
}

// planRoles computes which realm roles to add to and remove from the Keycloak client scope s so that it has
// the roles in want. It changes nothing. It returns a *validation.FieldError if a role does not exist or the
// connector's Keycloak account may not assign it.
func (c *Connector) planRoles(ctx context.Context, s scope, want []string) (binding, error) {
	var b binding
	var bound, free []role
	if err := c.do(ctx, http.MethodGet, rolesAt(s), nil, &bound); err != nil {
		return b, err
	}
	b.remove = slices.DeleteFunc(slices.Clone(bound), func(r role) bool { return slices.Contains(want, r.Name) })
	missing := slices.DeleteFunc(slices.Clone(want), func(name string) bool {
		return slices.ContainsFunc(bound, func(r role) bool { return r.Name == name })
	})
	if len(missing) == 0 {
		return b, nil
	}
	if err := c.do(ctx, http.MethodGet, rolesAt(s)+"/available", nil, &free); err != nil {
		return b, err
	}
	for _, name := range missing {
		i := slices.IndexFunc(free, func(r role) bool { return r.Name == name })
		if i < 0 {
			return b, validation.Errorf("roles", "the realm has no role %s that this connection may bind; make the role there first, or let the connection's client manage it", name)
		}
		b.add = append(b.add, free[i])
	}
	return b, nil
}

// bindRoles replaces a scope's realm roles with the given roles. It adds roles before removing any, because a
// scope without roles is open to all users.
func (c *Connector) bindRoles(ctx context.Context, s scope, want []string) error {
	b, err := c.planRoles(ctx, s, want)
	if err != nil {
		return err
	}
	if len(b.add) > 0 {
		if err := c.do(ctx, http.MethodPost, rolesAt(s), b.add, nil); err != nil {
			return err
		}
	}
	if len(b.remove) > 0 {
		return c.do(ctx, http.MethodDelete, rolesAt(s), b.remove, nil)
	}
	return nil
}

// DeleteScope removes a client scope.
func (c *Connector) DeleteScope(ctx context.Context, name string) error {
	s, err := c.findScope(ctx, name)
	if err != nil || s == nil {
		return err
	}
	if err := c.do(ctx, http.MethodDelete, "/client-scopes/"+url.PathEscape(s.ID), nil, nil); !errors.Is(err, keymanagers.ErrNoClient) {
		return err
	}
	return nil
}
