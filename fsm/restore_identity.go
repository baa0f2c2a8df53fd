package fsm

import (
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// addGroup adds a group, which no SCIM source manages any more. It must not give more than it did.
func (p *recordPlan) addGroup(g *state.Group) error {
	if err := p.checkUnchanged(deletedGroup, g.GetName(), g); err != nil {
		return err
	}
	p.c.Group = cloneOf(g)
	p.c.Group.Roles = p.running.RolesGivenBy(g)
	if p.running.IsAdministrator(&state.User{Tenant: p.tenant, Roles: p.c.Group.GetRoles()}) {
		return p.checkMembersUnchanged(g.GetName())
	}
	return nil
}

// checkMembersUnchanged refuses a group of administrators if a SCIM source may have given a member's account to somebody
// else. It could do that while the group was gone (ADR 32).
func (p *recordPlan) checkMembersUnchanged(group string) error {
	for after := ""; ; {
		page, err := p.running.ListUsers(p.tenant, after, 1000)
		if len(page) == 0 || err != nil {
			return err
		}
		for _, u := range page {
			if after = u.GetId(); u.GetScim() == nil || !slices.Contains(u.GetGroups(), group) {
				continue
			}
			before, err := p.backup.User(p.tenant, u.GetId())
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				return err
			}
			if signInOf(u) != signInOf(before) {
				return refuseRecord(RecordConflicts, "it would make an administrator of %q, whom the SCIM source %q has changed since the backup; "+
					"check who signs in as her, and create the group anew", u.GetUsername(), u.GetScim().GetSource())
			}
		}
	}
}

// signInOf returns the values with which a SCIM source decides who can sign in as a user, who may be nil.
func signInOf(u *state.User) [4]string {
	return [...]string{u.GetScim().GetSource(), u.GetScim().GetKey(), u.GetScim().GetExternalId(), u.GetEmail()}
}

// checkRealm refuses a realm whose user store is gone, because a namesake has other people under the same names.
func (p *recordPlan) checkRealm(realm *state.KerberosRealm) error {
	before, _ := p.backup.UserStore(p.tenant, realm.GetUserStore())
	if now, _ := p.running.UserStore(p.tenant, realm.GetUserStore()); now.GetId() != before.GetId() {
		return refuseRecord(RecordConflicts, "it needs the user store %q of the backup, which is deleted too; restore that first", before.GetName())
	}
	return nil
}
