package adminapi

import (
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity"
)

// withOnce adds access.OnceParam to an endpoint by which imports create records.
func (a *api) withOnce(e endpoint) endpoint {
	if !e.imported {
		return e
	}

	create := e.serve
	e.query = append(slices.Clip(e.query), access.OnceParam)
	e.serve = func(r *request) error {
		name := r.query.Get(access.OnceParam)
		if name == "" {
			return create(r)
		}

		once := access.Once{View: r.view, Propose: a.Propose, Tenant: r.tenant, Collection: e.path, Name: name, ByAdmin: r.caller.IsAdmin()}
		return once.Create(r.ctx, func() error {
			deleted, err := r.namesDeletedRecord(e.path)
			if err != nil {
				return err
			}
			if deleted {
				const text = "a record of this name has been deleted, and those who had it would get this one"
				return conflictError("exists", access.OnceParam, text)
			}
			return create(r)
		})
	}
	return e
}

// wasImported reports whether an import has created or found the user. If that cannot be read, the next import asks for her alone.
func (r *request) wasImported(u *state.User) bool {
	mark := identity.ImportMark(identity.ImportKey(u.GetId(), u.GetUsername()))
	was, err := access.Once{View: r.view, Tenant: r.tenant, Collection: usersPath, Name: mark}.WasCreated()
	return was && err == nil
}

// namesDeletedRecord reports whether the request would give a deleted role, group or scope back. path is its collection.
func (r *request) namesDeletedRecord(path string) (bool, error) {
	kind := map[string]string{"/admin/v1/roles": state.RefRole, "/admin/v1/groups": state.RefGroup, "/admin/v1/scopes": state.RefScope}[path]
	var in struct{ Name string }
	if kind == "" || json.Unmarshal(r.PostBody(), &in) != nil || len(in.Name) > maxNameLength { // the creation refuses a bad body
		return false, nil
	}
	return r.view.Rules(r.tenant).IsLeftOver(state.Ref{Kind: kind, Name: in.Name})
}
