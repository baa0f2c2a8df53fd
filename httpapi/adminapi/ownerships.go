package adminapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/tenants/authz"
)

const (
	ownershipsPath = "/admin/v1/ownerships"
	maxOwnerLength = 100
	maxMarks       = 200
	maxMarkLength  = 64
	maxObjectID    = 1400 // a subscription's ID holds the names of its API and its subscriber
)

// ownershipBody is the JSON form of the record that says which folder of "keyraft apply" manages an object
// (ADR 42).
type ownershipBody struct {
	Owner           string   `json:"owner"`
	ObjectCreatedAt int64    `json:"object_created_at,omitempty"`
	ObjectID        string   `json:"object_id,omitempty"`
	Marks           []string `json:"marks,omitempty"`
	Lapsed          bool     `json:"lapsed,omitempty"` // read-only; see authz.HasLapsed
	Generation      uint64   `json:"generation"`       // read-only; lets a caller send If-Match after reading the list
}

// ownershipEndpoints returns the endpoints that manage a tenant's ownership records.
//
// The rows are on disk. So each request gets its own collection, and a failed read replaces its result.
func (a *api) ownershipEndpoints() []endpoint {
	all := ownershipCollection(nil, nil).buildEndpoints(a)
	for i, e := range all {
		all[i].apiScope = true
		all[i].serve = func(r *request) error {
			if e.method == "GET" && e.path == ownershipsPath {
				return a.listOwnerships(r)
			}
			var readErr error
			err := ownershipCollection(r, &readErr).buildEndpoints(a)[i].serve(r)
			if readErr != nil {
				return readErr
			}
			return err
		}
	}
	return slices.DeleteFunc(all, func(e endpoint) bool { return e.method == "PUT" })
}

// maySeeOwnership reports whether the caller may read the ownership record of this name. An API developer must not
// learn the names of other objects, or who subscribes to another's API.
func (r *request) maySeeOwnership(record string) bool {
	kind, name, _ := strings.Cut(record, "/")
	if kind != "Subscription" || r.caller.IsAdmin() {
		return r.caller.IsAdmin() || kind == "API" || kind == "Scope"
	}
	api := authz.SubscribedAPI(name)
	found, err := r.view.API(r.tenant, api)
	return found == nil && err == nil || r.mayDecideFor(api) // a record outlives its API
}

// ownershipCollection returns the collection of the ownership records that the caller of r sees. It stores the error
// of a failed read in *readErr.
func ownershipCollection(r *request, readErr *error) *collection[ownershipBody] {
	return &collection[ownershipBody]{
		path: ownershipsPath, list: "ownerships", noun: "ownership record",
		itemCost: httpapi.Costly, joinsDryRun: true,
		row: func(v *state.View, tenant, name string) (row[ownershipBody], bool) {
			if len(name) > maxID || !r.maySeeOwnership(name) {
				return row[ownershipBody]{}, false
			}
			o, err := v.Ownership(tenant, name)
			*readErr = cmp.Or(*readErr, err)
			return ownershipRowOf(r.ctx, v, o), o != nil
		},
		check: checkOwnership,
		put: func(tenant string, in *row[ownershipBody], expect uint64) command.Command {
			o := &state.Ownership{
				Tenant: tenant, Name: in.Name, Owner: in.Body.Owner, Marks: in.Body.Marks,
				ObjectCreatedAt: in.Body.ObjectCreatedAt, ObjectId: in.Body.ObjectID,
			}
			authz.StampOwnership(r.ctx, o)
			return &command.PutOwnership{Expect: expect, Ownership: o}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteOwnership{Tenant: r.tenant, Name: name, Expect: expect}, nil
		},
	}
}

func (a *api) listOwnerships(r *request) error {
	return writeListPage(a, r, "ownerships", access.Listing[*state.Ownership]{
		Read:   func(q state.Query) ([]*state.Ownership, string, error) { return r.view.FindOwnerships(r.tenant, q) },
		Filter: func(o *state.Ownership) bool { return r.maySeeOwnership(o.GetName()) },
		Cursor: (*state.Ownership).GetName,
	}, func(o *state.Ownership) row[ownershipBody] { return ownershipRowOf(r.ctx, r.view, o) })
}

func checkOwnership(r *request, name string, in *ownershipBody) error {
	kind, object, _ := strings.Cut(name, "/")
	switch {
	case kind == "" || object == "" || len(name) > maxID || strings.ContainsFunc(name, unicode.IsControl):
		return invalidField("name", "the kind and the name of an object are needed, as in Client/shop")
	case in.Owner == "" || len(in.Owner) > maxOwnerLength || strings.ContainsFunc(in.Owner, unicode.IsControl):
		return invalidField("owner", "1 to %d bytes of UTF-8 without control characters are needed", maxOwnerLength)
	case in.ObjectCreatedAt > toSeconds(r.view.Clock())+1: // it would claim an object that somebody creates later
		return invalidField("object_created_at", "the object's created_at is needed, which is not in the future")
	case len(in.ObjectID) > maxObjectID:
		return invalidField("object_id", "at most %d bytes", maxObjectID)
	case len(in.Marks) > maxMarks || slices.ContainsFunc(in.Marks, func(mark string) bool { return len(mark) > maxMarkLength }):
		return invalidField("marks", "at most %d values of up to %d bytes each", maxMarks, maxMarkLength)
	}
	return nil
}

func ownershipRowOf(ctx context.Context, v *state.View, o *state.Ownership) row[ownershipBody] {
	body := ownershipBody{
		Owner: o.GetOwner(), ObjectCreatedAt: o.GetObjectCreatedAt(), ObjectID: o.GetObjectId(), Marks: o.GetMarks(),
		Lapsed: authz.HasLapsed(ctx, v, o), Generation: o.GetGeneration(),
	}
	return row[ownershipBody]{Name: o.GetName(), Body: body, Created: toSeconds(o.GetCreatedAt()), Generation: o.GetGeneration()}
}
