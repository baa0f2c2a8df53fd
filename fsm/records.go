package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
)

// This file holds the limits and checks that all named records share.

const (
	// maxRegistered limits the scopes, roles and groups of a tenant, each separately. All nodes hold them in
	// memory.
	maxRegistered = 5000
	// maxNames limits the entries in a list of names, such as a group's roles.
	maxNames = 100
	// maxText is the maximum size of a description or other free text in bytes.
	maxText = 2000
)

// checkGeneration rejects a write if the row's version has changed (optimistic locking). expect is the
// version that the caller read, or 0 to create a row. old is the stored version, or 0 if no row exists.
func checkGeneration(expect, old uint64) command.Reject {
	switch {
	case expect == 0 && old != 0:
		return command.Exists
	case expect != 0 && old == 0:
		return command.NotFound
	case expect != old:
		return command.Stale
	}
	return command.Accepted
}

// creationTime returns the creation time of a row that is being put: that of the old row if one exists, or else now.
func (s step) creationTime(old interface{ GetCreatedAt() int64 }, exists bool) int64 {
	if exists {
		return old.GetCreatedAt()
	}
	return s.now
}

// checkRemovable rejects the deletion of a row that is missing or has an unexpected version. old is the
// stored version, or 0 for a missing row. expect is the required version, or 0 for any.
func checkRemovable(expect, old uint64) command.Reject {
	switch {
	case old == 0:
		return command.NotFound
	case expect != 0 && expect != old:
		return command.Stale
	}
	return command.Accepted
}

// validNames reports whether a list is within the size limits and has no empty or duplicate names.
func validNames(names []string) bool {
	if len(names) > maxNames || !fitsKey(names...) {
		return false
	}
	for i, name := range names {
		if name == "" || slices.Contains(names[:i], name) {
			return false
		}
	}
	return true
}

// checkCommonFields validates a record's name and text lengths, and checks that its tenant exists.
func (s step) checkCommonFields(tenant, name string, texts ...string) command.Reject {
	if !validIDs(tenant, name) {
		return command.Invalid
	}
	for _, t := range texts {
		if len(t) > maxText {
			return command.Invalid
		}
	}
	if s.Tenant(tenant) == nil {
		return command.NotFound
	}
	return command.Accepted
}

// rolesExist reports whether all names are registered roles of the tenant.
func (s step) rolesExist(tenant string, names []string) bool {
	for _, name := range names {
		if s.Role(tenant, name) == nil {
			return false
		}
	}
	return true
}

// deleteRecord handles a command that deletes one record of a tenant and has no other effect. A nonzero
// expect must match the record's current version (its generation).
func deleteRecord[R interface{ GetGeneration() uint64 }](tenant, name string, expect uint64,
	get func(tenant, name string) R, remove func(tenant, name string)) command.Result {
	if !fitsKey(tenant, name) {
		return reject(command.Invalid)
	}
	old := get(tenant, name)
	if r := checkRemovable(expect, old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	remove(tenant, name)
	return command.Result{}
}
