package fsm

import (
	"math"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// An application is suspended while it is disabled, or while nobody answers for it: its owner is disabled, suspended or
// deleted, and it has no group. One without an owner belongs to the tenant's administrators.

// updateSuspension suspends the stored application app with its API keys and ends its tokens, or lets it work again. The result
// reports whether the application is suspended now.
func (s step) updateSuspension(app *state.Application) bool {
	_, hasOwner := s.findOwner(app)
	if id, isClient := strings.CutPrefix(app.GetOwner(), state.ClientOwner); isClient && hasOwner {
		client := s.Client(app.GetTenant(), id)
		hasOwner = !s.isSuspendedWithOther(client, app)
	}
	suspended := app.GetDisabled() || !hasOwner && len(app.GetGroups()) == 0
	if suspended == app.GetSuspended() {
		return suspended
	}

	next := cloneOf(app)
	next.Suspended = suspended
	next.Generation = s.index
	s.PutApplication(app, next)
	keys := s.ApplicationKeys(app.GetTenant(), app.GetId())
	s.updateOwnedByClientsOf(app.GetTenant(), app.GetId())

	p, apiKeys := app.AsSuspended(keys), s.listLiveAPIKeys(app.GetTenant(), app.GetId())
	if !suspended { // other key managers have gone on issuing tokens
		p.ByAdmin = false // so the revocation lasts only as long as those tokens
		for i, k := range p.Keys {
			p.Keys[i] = cloneOf(k)
			p.Keys[i].Managed = true // a client that an administrator has mapped was stopped too
		}
		s.endElsewhere(p, 0, 0)
		s.renewAll(apiKeys)
		return false
	}

	// A developer can delete a client that owns an application, and can take its last group away.
	p.ByAdmin = app.GetDisabled() || !strings.HasPrefix(app.GetOwner(), state.ClientOwner) && app.GetGeneration() != s.index
	end := s.tokensEnd(app.GetTenant()) + state.RevocationGrace
	e := &state.Event{Tenant: app.GetTenant(), Kind: "application", Target: app.GetId(), ExpiresAt: end}
	s.revokeKeys(p, 0)
	s.recordRevocation(e)
	s.renewAll(apiKeys)
	return true
}

// renewAll calls renewAPIKey for stored keys.
func (s step) renewAll(keys []*state.APIKey) {
	for _, k := range keys {
		s.renewAPIKey(k, k)
	}
}

// findOwner returns the user who owns an application, or nil if no user does. active is false if the owner, a
// user or a client, is disabled or deleted, or if the user's provider is. It is also false for an agent, because a key would outlive the
// agent's stop and its end.
func (s step) findOwner(app *state.Application) (user *state.User, active bool) {
	if app.GetOwner() == "" {
		return nil, true
	}
	if id, isClient := strings.CutPrefix(app.GetOwner(), state.ClientOwner); isClient {
		client := s.Client(app.GetTenant(), id)
		return nil, client != nil && !client.GetDisabled() && client.GetAgent() == nil
	}
	user = s.User(app.GetTenant(), app.GetOwner())
	return user, s.IsActive(user)
}

// isSuspendedWithOther reports whether the client that owns app is suspended with another application.
func (s step) isSuspendedWithOther(owner *state.Client, app *state.Application) bool {
	if owner.GetApplication() == "" || owner.GetApplication() == app.GetId() {
		return false
	}
	other := s.Application(owner.GetTenant(), owner.GetApplication())
	_, key := s.findKeyOf(state.ClientRef{Tenant: owner.GetTenant(), ID: owner.GetId()}, owner)
	return other.GetSuspended() && (key == nil || key.EndsWithSuspension())
}

// updateOwnedByClientsOf calls updateSuspension for the applications that an application's clients own.
func (s step) updateOwnedByClientsOf(tenant, id string) {
	for _, client := range s.LookUp(tenant, state.ClientsByApplication, id) {
		s.eachApplication(tenant, state.HeldByOwner(state.ClientOwner+client), func(owned *state.Application) {
			s.updateSuspension(owned)
		})
	}
}

// followSuspension carries a tenant's suspension, or its end, to the tenants that take its ID-JAGs or the tokens of its clients.
// Those cannot pause with it, so they end.
func (s step) followSuspension(old, next *state.Tenant) {
	if old.GetDisabled() == next.GetDisabled() {
		return
	}
	if next.GetDisabled() {
		s.revokeAtReceivers(next.GetId(), "keymanager", state.ResidentKeyManager)
		s.revokeGlobalClients(next.GetId())
	}
	s.eachApplicationIn(next.GetId(), s.LookUp(next.GetId(), state.ApplicationsByShare, ""), func(app *state.Application) {
		s.NoteApplication(app)
		s.revokeWhereShared(app)
	})
}

// revokeGlobalClients ends the tokens of the clients that Keyraft has created for a tenant at global key managers.
func (s step) revokeGlobalClients(tenant string) {
	for _, m := range s.KeyManagers(tenant) {
		if !m.GetGlobal() {
			continue
		}
		for _, client := range s.ClientsAt(tenant, m.GetId()) {
			_, key := s.findKeyOf(client, nil)
			if key != nil && !key.GetMapped() {
				s.endElsewhere(&state.Principal{Tenant: tenant, Keys: []*state.ApplicationKey{key}}, 0, 0)
			}
		}
	}
}

// revokeWhereShared ends an application's tokens in all tenants but its own.
func (s step) revokeWhereShared(app *state.Application) {
	for _, k := range s.ApplicationKeys(app.GetTenant(), app.GetId()) {
		if client, ok := s.residentClient(k); ok {
			s.revokeCopies(client, 0)
		}
	}
}

// eachApplication calls fn for the applications of a holder, or for all of the tenant if holder is "".
func (s step) eachApplication(tenant, holder string, fn func(*state.Application)) {
	var ids []string
	if holder == "" {
		ids = s.ApplicationIDs(tenant, math.MaxInt)
	} else {
		ids = s.ApplicationsHeldBy(tenant, holder, math.MaxInt)
	}
	s.eachApplicationIn(tenant, ids, fn)
}

// eachApplicationIn calls fn for those of the applications that exist.
func (s step) eachApplicationIn(tenant string, ids []string, fn func(*state.Application)) {
	for _, id := range ids {
		app := s.Application(tenant, id)
		if app != nil {
			fn(app)
		}
	}
}

// updateSuspensions calls updateSuspension for all applications of a tenant.
func (s step) updateSuspensions(tenant string) {
	s.eachApplication(tenant, "", func(app *state.Application) {
		s.updateSuspension(app)
	})
}

// unshareWithGroup takes a deleted group off its applications.
func (s step) unshareWithGroup(tenant, group string) {
	s.eachApplication(tenant, state.HeldByGroup(group), func(app *state.Application) {
		next := cloneOf(app)
		next.Groups = slices.DeleteFunc(next.Groups, func(name string) bool { return name == group })
		next.Generation = s.index
		next.UpdatedAt = s.now
		s.PutApplication(app, next)
		s.noteTeamDeparturesFrom(app, next, nil)
		s.updateSuspension(next)
	})
}
