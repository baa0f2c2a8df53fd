package wso2is

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// resource is the identifier of the WSO2 "API resource" (a named group of scopes) in which Keyraft creates
// its scopes. WSO2 API Manager uses the same identifier.
const resource = "User-defined-oauth2-resource"

type scope struct {
	Name        string `json:"name,omitempty"`
	DisplayName string `json:"displayName"`
	Description string `json:"description"`
}

// resourceURL returns the URL of the API resource that holds the scopes. If the resource is missing, it
// creates it when create is true, and otherwise returns "".
func (c *connector7) resourceURL(ctx context.Context, create bool) (string, error) {
	var found struct {
		Resources []struct{ ID, Identifier string } `json:"apiResources"`
	}
	if err := c.do(ctx, http.MethodGet, c.resources+"?filter="+url.QueryEscape("identifier eq "+resource), nil, &found); err != nil {
		return "", err
	}
	for _, r := range found.Resources {
		if r.Identifier == resource && r.ID != "" {
			return c.resources + "/" + url.PathEscape(r.ID), nil
		}
	}
	if !create {
		return "", nil
	}
	var resp struct{ ID string }
	body := map[string]any{
		"name": resource, "identifier": resource, "description": "Scopes that Keyraft keeps", "requiresAuthorization": true, "scopes": []scope{},
	}
	if err := c.do(ctx, http.MethodPost, c.resources, body, &resp); err != nil {
		return "", err
	}
	return c.resources + "/" + url.PathEscape(resp.ID), nil
}

// ListScopes returns the scope names in the API resource that Keyraft manages.
func (c *connector7) ListScopes(ctx context.Context) ([]string, error) {
	at, err := c.resourceURL(ctx, false)
	if err != nil || at == "" {
		return nil, err
	}
	var all []scope
	err = c.do(ctx, http.MethodGet, at+"/scopes", nil, &all)
	names := make([]string, 0, len(all))
	for _, s := range all {
		names = append(names, s.Name)
	}
	return names, err
}

// undoTime is the timeout for deleting a scope whose setup failed.
const undoTime = 10 * time.Second

// PutScope creates or updates a scope and grants it to exactly the given roles. It looks up the roles first,
// and removes a new scope if granting fails.
func (c *connector7) PutScope(ctx context.Context, name, description string, roles []string) error {
	c.binding.Lock()
	defer c.binding.Unlock()

	plan, err := c.planRoles(ctx, name, roles)
	if err != nil {
		return err
	}
	at, err := c.resourceURL(ctx, true)
	if err != nil {
		return err
	}
	all, err := c.ListScopes(ctx)
	if err != nil {
		return err
	}

	ok := slices.Contains(all, name)
	if ok {
		err = c.do(ctx, http.MethodPatch, at+"/scopes/"+url.PathEscape(name), scope{DisplayName: name, Description: description}, nil)
	} else {
		newScopes := []scope{{Name: name, DisplayName: name, Description: description}}
		err = c.do(ctx, http.MethodPatch, at, map[string]any{"addedScopes": newScopes}, nil)
	}
	if err != nil {
		return err
	}

	err = c.applyRoles(ctx, plan)
	if err != nil && !ok {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTime)
		defer cancel()
		_ = c.do(undo, http.MethodDelete, at+"/scopes/"+url.PathEscape(name), nil, nil) // the original error is returned anyway
	}
	return err
}

// DeleteScope deletes a scope, which also removes it from every role that has it.
func (c *connector7) DeleteScope(ctx context.Context, name string) error {
	at, err := c.resourceURL(ctx, false)
	if err != nil || at == "" {
		return err
	}
	c.binding.Lock()
	defer c.binding.Unlock()
	plan, err := c.planRoles(ctx, name, nil)
	if err != nil {
		return err
	}
	if err := c.applyRoles(ctx, plan); err != nil {
		return err
	}
	if err := c.do(ctx, http.MethodDelete, at+"/scopes/"+url.PathEscape(name), nil, nil); !errors.Is(err, keymanagers.ErrNoClient) {
		return err
	}
	return nil
}

// role is a SCIM role; its permissions are scopes.
type role struct {
	ID          string       `json:"id,omitempty"`
	DisplayName string       `json:"displayName"`
	Permissions []permission `json:"permissions"`
	Audience    struct {
		Type string `json:"type"` // organization or application
	} `json:"audience"`
}

type permission struct {
	Value string `json:"value"`
}

// planRoles returns the role updates needed so that only the roles in want have the scope. Roles that gain
// the scope come first. A returned role without an ID must be created. The caller must hold the lock
// c.binding until the updates are applied.
func (c *connector7) planRoles(ctx context.Context, scope string, want []string) ([]role, error) {
	missing := make([]string, 0, len(want))
	for _, name := range want {
		missing = append(missing, strings.TrimPrefix(name, "Internal/"))
	}
	want = slices.Clone(missing)

	all, err := c.allRoles(ctx)
	if err != nil {
		return nil, err
	}
	var gain, lose []role
	for _, r := range all {
		if strings.EqualFold(r.Audience.Type, "application") { // it may share its name with one of the organisation
			continue
		}
		if err := c.do(ctx, http.MethodGet, c.roles+"/"+url.PathEscape(r.ID), nil, &r); err != nil { // the list has no permissions
			return nil, err
		}

		missing = slices.DeleteFunc(missing, func(name string) bool { return name == r.DisplayName })
		has, wanted := slices.Contains(r.Permissions, permission{scope}), slices.Contains(want, r.DisplayName)
		switch {
		case has == wanted:
		case wanted:
			r.Permissions = append(r.Permissions, permission{scope})
			gain = append(gain, r)
		default:
			r.Permissions = slices.DeleteFunc(r.Permissions, func(p permission) bool { return p.Value == scope })
			lose = append(lose, r)
		}
	}

	for _, name := range missing {
		if !c.makeRoles {
			return nil, validation.Errorf("roles", "the server has no role %s; create it there, or set connection.enable_roles_creation", name)
		}
		gain = append(gain, role{DisplayName: name, Permissions: []permission{{scope}}})
	}
	return append(gain, lose...), nil
}

// applyRoles creates each role in plan at the server, or replaces its permissions if it already exists.
func (c *connector7) applyRoles(ctx context.Context, plan []role) error {
	for _, next := range plan {
		var err error
		if next.ID == "" {
			err = c.do(ctx, http.MethodPost, c.roles, map[string]any{
				"schemas": []string{"urn:ietf:params:scim:schemas:extension:2.0:Role"}, "displayName": next.DisplayName, "permissions": next.Permissions,
			}, nil)
		} else {
			err = c.do(ctx, http.MethodPatch, c.roles+"/"+url.PathEscape(next.ID), map[string]any{
				"schemas":    []string{"urn:ietf:params:scim:api:messages:2.0:PatchOp"},
				"Operations": []map[string]any{{"op": "replace", "path": "permissions", "value": next.Permissions}},
			}, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *connector7) allRoles(ctx context.Context) ([]role, error) {
	const size = 100
	var all []role
	for {
		var page struct {
			Total     int `json:"totalResults"`
			Resources []role
		}
		query := "?startIndex=" + strconv.Itoa(len(all)+1) + "&count=" + strconv.Itoa(size)
		if err := c.do(ctx, http.MethodGet, c.roles+query, nil, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Resources...)
		if len(page.Resources) == 0 || len(all) >= page.Total {
			return all, nil
		}
	}
}
