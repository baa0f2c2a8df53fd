package state

import (
	"slices"
	"strings"
)

// GroupOwner begins the owner of an API if that is a group.
const GroupOwner = "group "

// ActsAs reports whether a caller, in the form of Application.owner, is an API's owner or a member of the group that owns it.
// It reads a user only for a group, and says no if that fails.
func (v *View) ActsAs(tenant, caller, owner string) bool {
	group, isGroup := strings.CutPrefix(owner, GroupOwner)
	if !isGroup {
		return caller != "" && caller == owner
	}
	user, _ := v.User(tenant, caller) // a client has no groups
	return slices.Contains(user.GetGroups(), group)
}

// OwnerOfAPI returns the owner of the API with this name, which is "" for the administrators. For some time, one that
// is deleted, or that a scope awaits, has an owner too. exists is false if the name is free.
func (v *View) OwnerOfAPI(tenant, name string) (owner string, exists bool, err error) {
	api, err := v.API(tenant, name)
	if api != nil || err != nil {
		return api.GetOwner(), true, err
	}
	deletion, err := v.Deletion(tenant, RefAPI, name)
	return deletion.GetApi().GetOwner(), deletion != nil, err
}

// APIsOwnedBy returns the names of up to limit APIs with this owner, who must not be "". It reads from disk.
func (v *View) APIsOwnedBy(tenant, owner string, limit int) ([]string, error) {
	return lookUp(v.db.Scan, tenant, APIsByOwner, limit, owner)
}
