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
	apiOwner      string
	givesReading  bool
	givesRevoking bool
}

var scopeFields = storetag.MustMap[scopeBody, state.Scope](clients.ConvertClaimRules)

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
		joinsDryRun: true, imported: true, changesAccess: []string{"POST", "PUT", "PATCH", "DELETE"},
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
			scope.GivesRevoking = in.Body.givesRevoking
			return &command.PutScope{Expect: expect, Scope: scope, ApiOwner: in.Body.apiOwner}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteScope{Tenant: r.tenant, Name: name, Expect: expect}, nil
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
	in.givesRevoking = r.view.IsRevokeScope(r.tenant, name)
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
