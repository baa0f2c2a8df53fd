package adminapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

const (
	// onceParam holds the caller's name for a record that it must not create a second time.
	onceParam = "once"
	// createdKind marks the one-time values that stand for these names.
	createdKind = "created"
)

// importedPaths lists the collections in which imports create records.
var importedPaths = []string{
	clientsPath, usersPath, "/admin/v1/roles", "/admin/v1/groups", "/admin/v1/scopes", "/admin/v1/identity-providers",
}

// withOnce adds onceParam to an endpoint by which imports create records. The name outlasts the record, so that an old export
// undoes no deletion (ADR 43).
func (a *api) withOnce(e endpoint) endpoint {
	if e.method != "POST" || !slices.Contains(importedPaths, e.path) {
		return e
	}
	create := e.serve
	e.query = append(slices.Clip(e.query), onceParam)
	e.serve = func(r *request) error {
		name := r.query.Get(onceParam)
		if name == "" {
			return create(r)
		}
		if !r.caller.IsAdmin() {
			return invalidField(onceParam, "only an administrator can import records")
		}
		id := state.SourceLink("", e.path, name)
		switch wasCreated, err := r.view.IsConsumed(r.tenant, createdKind, id); {
		case err != nil:
			return err
		case wasCreated:
			return conflictError("exists", onceParam, "this record has been created before")
		}
		if isLeftOver, err := r.namesDeletedRecord(e.path); err != nil || isLeftOver {
			return cmp.Or(err, conflictError("exists", onceParam, "a record of this name has been deleted, and those who had it would get this one"))
		}
		// A record that exists gets its mark too: it may have been made by hand, or just before a crash.
		refusal := create(r)
		if problem, _ := httpapi.AsProblem(refusal); refusal != nil && problem.Code != "exists" {
			return refusal
		}
		note := &command.Consume{Tenant: r.tenant, ValueKind: createdKind, Id: id, ExpiresAt: toSeconds(r.view.Clock()) + state.Never}
		if err := a.Propose.Commit(command.WithoutKey(r.ctx), note); err != nil && !errors.Is(err, command.AlreadyUsed) {
			return err
		}
		return refusal
	}
	return e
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
