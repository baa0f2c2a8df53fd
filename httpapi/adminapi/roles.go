package adminapi

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
)

type roleBody struct {
	Description  string `json:"description,omitempty"`
	KeycloakName string `json:"keycloak_name,omitempty"`

	givesReading bool // set during validation
}

func roleCollection() *collection[roleBody] {
	line := func(s *state.Role) row[roleBody] {
		body := roleBody{Description: s.GetDescription(), KeycloakName: s.GetKeycloakName()}
		return row[roleBody]{s.GetName(), body, toSeconds(s.GetCreatedAt()), s.GetGeneration(), ""}
	}

	return &collection[roleBody]{
		path: "/admin/v1/roles", list: "roles", noun: "role", heldKind: state.RefRole, apiScope: true, deleteQuery: []string{"force"},
		joinsDryRun: true, imported: true, changesAccess: []string{"DELETE"},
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
