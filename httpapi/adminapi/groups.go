package adminapi

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
)

type groupBody struct {
	Description string   `json:"description,omitempty"`
	Roles       []string `json:"roles,omitempty"`
}

func (a *api) groupCollection() *collection[groupBody] {
	line := func(s *state.Group) row[groupBody] {
		return row[groupBody]{s.GetName(), groupBody{s.GetDescription(), s.GetRoles()}, toSeconds(s.GetCreatedAt()), s.GetGeneration(), ""}
	}

	return &collection[groupBody]{
		path: "/admin/v1/groups", list: "groups", noun: "group", heldKind: state.RefGroup,
		joinsDryRun: true, imported: true, changesAccess: []string{"PUT", "PATCH", "DELETE"},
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
