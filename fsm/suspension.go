package fsm

import (
	"math"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// An application is suspended while nobody answers for it: its owner is disabled or deleted, and it has no group. One
// without an owner belongs to the tenant's administrators.

// updateSuspension suspends the stored application app and ends its tokens and API keys, or lets it work again. tokensEnd
// returns the result of step.tokensEnd. The result reports whether the application is suspended now.
func (s step) updateSuspension(app *state.Application, tokensEnd func() int64) (bool, error) {
	_, hasOwner, err := s.findOwner(app)
	if id, isClient := strings.CutPrefix(app.GetOwner(), state.ClientOwner); isClient { // an agent counts here
		client, ok := s.Client(app.GetTenant(), id)
		hasOwner = ok && !client.GetDisabled()
	}
	isSuspended := !hasOwner && len(app.GetGroups()) == 0
	if err != nil || isSuspended == app.GetSuspended() {
		return isSuspended, err
	}
	next := cloneOf(app)
	next.Suspended, next.Generation = isSuspended, s.index
	s.PutApplication(app, next)
	keys, err := s.ApplicationKeys(app.GetTenant(), app.GetId())
	for _, k := range keys { // another key manager goes on issuing tokens, so gateways must know
		s.NoteApplicationKey(k)
	}
	if isSuspended && err == nil {
		// A developer can delete a client that owns an application, and can take its last group away.
		s.byDeveloper = strings.HasPrefix(app.GetOwner(), state.ClientOwner) || app.GetGeneration() == s.index
		_, err = s.revokeAll(&state.Event{
			Tenant: app.GetTenant(), Kind: "application", Target: app.GetId(), ExpiresAt: tokensEnd() + state.RevocationGrace,
		})
	}
	return isSuspended, err
}

// eachApplication calls fn for the applications of a holder, or for all of the tenant if holder is "".
func (s step) eachApplication(tenant, holder string, fn func(*state.Application) error) (err error) {
	var ids []string
	if holder == "" {
		ids, err = s.ApplicationIDs(tenant, math.MaxInt)
	} else {
		ids, err = s.ApplicationsHeldBy(tenant, holder, math.MaxInt)
	}
	for _, id := range ids {
		app, err := s.Application(tenant, id)
		if err == nil {
			err = fn(app)
		}
		if err != nil {
			return err
		}
	}
	return err
}

// updateSuspensions calls updateSuspension for all applications of a tenant.
func (s step) updateSuspensions(tenant string) error {
	r := &roleReview{step: s, tenant: tenant}
	return s.eachApplication(tenant, "", func(app *state.Application) error {
		_, err := s.updateSuspension(app, r.cachedTokensEnd)
		return err
	})
}

// unshareWithGroup takes a deleted group off its applications.
func (s step) unshareWithGroup(tenant, group string) error {
	r := &roleReview{step: s, tenant: tenant}
	return s.eachApplication(tenant, state.HeldByGroup(group), func(app *state.Application) error {
		next := cloneOf(app)
		next.Groups = slices.DeleteFunc(next.Groups, func(name string) bool { return name == group })
		next.Generation, next.UpdatedAt = s.index, s.now
		s.PutApplication(app, next)
		_, err := s.updateSuspension(next, r.cachedTokensEnd)
		return err
	})
}
