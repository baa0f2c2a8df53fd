package fsm

import "github.com/keyraft/keyraft/fsm/state"

// An application's secrets go on working when somebody leaves its team, so that the others are not locked out. This file notes who
// has left and when, by which the team learns which secrets to replace.

func (s step) noteTeamDeparture(d *state.TeamDeparture) {
	d.LeftAt = s.now
	d.ExpiresAt = s.now/1000 + state.TeamDepartureRetention
	d.Generation = s.index
	s.PutTeamDeparture(d)
}

// noteTeamDeparturesOf notes the teams that a user has left, by losing a group or by being disabled or deleted. Either record may be nil.
func (s step) noteTeamDeparturesOf(old, next *state.User) {
	if old == nil || old.GetDisabled() {
		return
	}
	tenant, left := old.GetTenant(), without(old.GetGroups(), next.GetGroups())
	if next == nil || next.GetDisabled() {
		left = old.GetGroups()
		s.eachApplication(tenant, state.HeldByOwner(old.GetId()), func(app *state.Application) {
			s.noteTeamDeparture(&state.TeamDeparture{Tenant: tenant, Application: app.GetId(), User: old.GetId()})
		})
	}
	for _, group := range left {
		if len(s.ApplicationsHeldBy(tenant, state.HeldByGroup(group), 1)) > 0 {
			s.noteTeamDeparture(&state.TeamDeparture{Tenant: tenant, Group: group, User: old.GetId()})
		}
	}
}

// noteTeamDeparturesFrom notes the groups that an application has lost, and its former owner. old and oldOwner may be nil.
func (s step) noteTeamDeparturesFrom(old, next *state.Application, oldOwner *state.User) {
	for _, group := range without(old.GetGroups(), next.GetGroups()) {
		s.noteTeamDeparture(&state.TeamDeparture{Tenant: next.GetTenant(), Application: next.GetId(), Group: group})
	}
	leftBefore := oldOwner == nil || oldOwner.GetDisabled()
	if !leftBefore && !next.BelongsTo(oldOwner.GetId(), oldOwner.GetGroups()) {
		s.noteTeamDeparture(&state.TeamDeparture{Tenant: next.GetTenant(), Application: next.GetId(), User: oldOwner.GetId()})
	}
}
