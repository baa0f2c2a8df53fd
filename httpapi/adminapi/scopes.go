package adminapi

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/storetag"
)

const (
	maxNameLength  = 255
	maxListed      = 100
	maxDescription = 2000
)

type scopeBody struct {
	DisplayName string   `json:"display_name,omitempty" store:"DisplayName"`
	Description string   `json:"description,omitempty" store:"Description"`
	Roles       []string `json:"roles,omitempty" store:"Roles"`
	Includes    []string `json:"includes,omitempty" store:"Includes"`
	Claims      []string `json:"claims,omitempty" store:"Claims"`

	AssignedOnly bool                `json:"assigned_only,omitempty" store:"AssignedOnly"`
	ClaimRules   []clients.ClaimRule `json:"claim_rules,omitempty" store:"ClaimRules"`
	Audiences    []string            `json:"audiences,omitempty" store:"Audiences"`
	API          string              `json:"api,omitempty" store:"Api"`

	// These are set during validation.
	apiOwner     string
	givesReading bool
}

var scopeFields = storetag.MustMap[scopeBody, state.Scope](clients.ConvertClaimRules)

type roleBody struct {
	Description  string `json:"description,omitempty"`
	KeycloakName string `json:"keycloak_name,omitempty"`

	givesReading bool // set during validation
}

type groupBody struct {
	Description string   `json:"description,omitempty"`
	Roles       []string `json:"roles,omitempty"`
}

// registryEndpoints returns the endpoints that manage a tenant's scopes, roles and groups.
func (a *api) registryEndpoints() []endpoint {
	scopes := scopeCollection().buildEndpoints(a)
	for i, e := range scopes {
		scopes[i].apiScope = !strings.HasSuffix(e.path, "/usage") // package authz keeps an API developer to her own
	}
	return slices.Concat(scopes, roleCollection().buildEndpoints(a), a.groupCollection().buildEndpoints(a))
}

func scopeCollection() *collection[scopeBody] {
	line := func(s *state.Scope) row[scopeBody] {
		return row[scopeBody]{s.GetName(), scopeFields.ToBody(s), toSeconds(s.GetCreatedAt()), s.GetGeneration(), ""}
	}
	return &collection[scopeBody]{
		path: "/admin/v1/scopes", list: "scopes", noun: "scope",
		uses: usesOfScope,
		rows: func(v *state.View, tenant string) access.Reader[row[scopeBody]] {
			return rowsOf(v.Scopes(tenant), line, (*state.Scope).GetName, (*state.Scope).GetDisplayName)
		},
		row: func(v *state.View, tenant, name string) (row[scopeBody], bool) {
			s := v.Scope(tenant, name)
			return line(s), s != nil
		},
		check: checkScope,
		put: func(tenant string, in *row[scopeBody], expect uint64) command.Command {
			scope := scopeFields.ToRecord(&in.Body, &state.Scope{Tenant: tenant, Name: in.Name, GivesReading: in.Body.givesReading})
			return &command.PutScope{Expect: expect, Scope: scope, ApiOwner: in.Body.apiOwner}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteScope{Tenant: r.tenant, Name: name, Expect: expect}, nil
		},
	}
}

func roleCollection() *collection[roleBody] {
	line := func(s *state.Role) row[roleBody] {
		body := roleBody{Description: s.GetDescription(), KeycloakName: s.GetKeycloakName()}
		return row[roleBody]{s.GetName(), body, toSeconds(s.GetCreatedAt()), s.GetGeneration(), ""}
	}

	return &collection[roleBody]{
		path: "/admin/v1/roles", list: "roles", noun: "role", heldKind: state.RefRole, apiScope: true, deleteQuery: []string{"force"},
		rows: func(v *state.View, tenant string) access.Reader[row[roleBody]] {
			return rowsOf(v.AllRoles(tenant), line, (*state.Role).GetName)
		},
		row: func(v *state.View, tenant, name string) (row[roleBody], bool) {
			s := v.Role(tenant, name)
			return line(s), s != nil
		},
		check: func(r *request, name string, in *roleBody) error {
			in.givesReading = name == oauth.RoleReader && r.view.Role(r.tenant, name).GetGivesReading()
			if checkTexts(in.KeycloakName, "", "") != nil {
				return invalidField("keycloak_name", "1 to 255 bytes without control characters")
			}
			return checkTexts(name, "", in.Description)
		},
		put: func(tenant string, in *row[roleBody], expect uint64) command.Command {
			role := &state.Role{
				Tenant: tenant, Name: in.Name, Description: in.Body.Description, KeycloakName: in.Body.KeycloakName,
				GivesReading: in.Body.givesReading,
			}
			return &command.PutRole{Expect: expect, Role: role}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			isTenantsOwn := name == oauth.RoleReader && !r.view.Role(r.tenant, name).GetGivesReading()
			if oauth.IsBuiltInRole(name) && !isTenantsOwn {
				return nil, conflictError("built_in", "", "the role %s is built in and cannot be deleted; take it away from users and groups instead", name)
			}
			force, err := r.boolParam("force")
			return &command.DeleteRole{Tenant: r.tenant, Name: name, Expect: expect, Force: force}, err
		},
	}
}

func (a *api) groupCollection() *collection[groupBody] {
	line := func(s *state.Group) row[groupBody] {
		return row[groupBody]{s.GetName(), groupBody{s.GetDescription(), s.GetRoles()}, toSeconds(s.GetCreatedAt()), s.GetGeneration(), ""}
	}

	return &collection[groupBody]{
		path: "/admin/v1/groups", list: "groups", noun: "group", heldKind: state.RefGroup,
		deleteQuery: []string{confirmLockout}, updateQuery: []string{confirmLockout},
		rows: func(v *state.View, tenant string) access.Reader[row[groupBody]] {
			return rowsOf(v.Groups(tenant), line, (*state.Group).GetName)
		},
		row: func(v *state.View, tenant, name string) (row[groupBody], bool) {
			s := v.Group(tenant, name)
			return line(s), s != nil
		},
		check: func(r *request, name string, in *groupBody) error {
			if err := checkTexts(name, "", in.Description); err != nil {
				return err
			}
			if err := checkList("roles", in.Roles); err != nil {
				return err
			}
			r.warnOfSCIMGroup(name, in.Roles)
			return a.checkGroupLockout(r, name, in.Roles)
		},
		put: func(tenant string, in *row[groupBody], expect uint64) command.Command {
			group := &state.Group{Tenant: tenant, Name: in.Name, Description: in.Body.Description, Roles: in.Body.Roles}
			return &command.PutGroup{Expect: expect, Group: group}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteGroup{Tenant: r.tenant, Name: name, Expect: expect}, a.checkGroupLockout(r, name, nil)
		},
	}
}

func checkScope(r *request, name string, in *scopeBody) error {
	if !oauth.ValidScope(name) {
		return invalidField("name", "a scope must be printable ASCII without spaces, quotes and backslashes")
	}
	if err := checkTexts(name, in.DisplayName, in.Description); err != nil {
		return err
	}

	old := r.view.Scope(r.tenant, name)
	in.givesReading = r.view.IsReadScope(r.tenant, name)
	if !r.caller.IsAdmin() {
		in.API = cmp.Or(in.API, old.GetApi())
		in.apiOwner = r.caller.AsOwner()
	}
	switch builtIn := oauth.IsStandardScope(name) || strings.HasPrefix(name, oauth.OwnScopes); {
	case checkTexts(in.API, "", "") != nil:
		return invalidField("api", "the name of an API, of 1 to 255 bytes without control characters")
	case in.API == "" && old == nil && !r.caller.IsAdmin():
		return invalidField("api", "name the API that the scope belongs to; only an administrator can create a shared scope")
	case in.API != "" && builtIn && r.caller.IsAdmin(): // package authz refuses a developer
		return invalidField("api", "the scopes of OpenID Connect and of Keyraft belong to no API; leave it out")
	}

	if err := checkList("roles", in.Roles); err != nil {
		return err
	}
	if err := checkList("claims", in.Claims); err != nil {
		return err
	}
	if err := checkList("includes", in.Includes); err != nil {
		return err
	}
	for _, other := range in.Includes {
		if r.view.ScopeImplies(r.tenant, other, name) {
			return invalidField("includes", "one of them is or includes this scope; a scope can't include itself")
		}
	}

	if err := clients.CheckClaims(in.ClaimRules); err != nil {
		return err
	}
	return clients.CheckAudiences("audiences", in.Audiences)
}

// checkTexts validates the name, display name and description of a resource.
func checkTexts(name, display, description string) error {
	isControl := func(c rune) bool { return c < ' ' || c == 0x7f }
	if len(name) > maxNameLength || !utf8.ValidString(name) || slices.ContainsFunc([]rune(name), isControl) {
		return invalidField("name", "1 to 255 bytes without control characters")
	}
	if len(display) > maxNameLength {
		return invalidField("display_name", "at most 255 bytes")
	}
	if len(description) > maxDescription {
		return invalidField("description", "at most 2000 bytes")
	}
	return nil
}

func checkList(field string, names []string) error {
	if len(names) > maxListed {
		return invalidField(field, "at most 100 names")
	}
	for i, name := range names {
		if name == "" || len(name) > maxNameLength || slices.Contains(names[:i], name) {
			return invalidField(field, "each name must have 1 to 255 bytes and appear only once")
		}
	}
	return nil
}
