package fsm

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
)

// lastCallsWithin is for how many seconds the name of a deleted application waits for gateways to report its last calls.
const lastCallsWithin = 7 * 86_400

// recordUsage adds a change to the usage of its caller.
func (s step) recordUsage(api *state.API, change *state.CountChange) {
	hour := change.GetHour()
	if hour.Figures() == (plans.Figures{}) {
		return
	}

	key := plans.Key{Tenant: api.GetTenant(), API: api.GetName(), Caller: change.GetCaller(), Sandbox: change.GetSandbox()}
	usage := s.RunningUsage(key)

	if plans.Day.Start(hour.GetStart()) > usage.GetDay().GetStart() {
		s.copyApplicationName(key, usage)
	}
	usage.Refusals = state.MergeRefusals(usage.GetRefusals(), change.GetRefusals())
	s.AddUsage(key, usage, hour, s.now/1000)
}

// copyApplicationName puts the name and the owner of an application into its usage. Another tenant's people are its own business.
func (s step) copyApplicationName(key plans.Key, usage *state.RunningUsage) {
	sharedBy, id := subscription.ApplicationIn(key.Caller)
	if id == "" {
		return
	}

	tenant := cmp.Or(sharedBy, key.Tenant)
	app := s.Application(tenant, id)
	if app == nil {
		deleted := s.Deletion(tenant, state.DeletedApplication, id)
		if deleted == nil {
			return
		}
		app = &state.Application{Name: deleted.GetName(), Owner: deleted.GetOwner()}
	}

	usage.Name = app.GetName()
	if sharedBy == "" {
		usage.Owner = app.GetOwner()
	}
}

// keepNameForUsage remembers whose a deleted application was, since its calls may not be logged yet.
func (s step) keepNameForUsage(app *state.Application) {
	left := &state.Deletion{Name: app.GetName(), Owner: app.GetOwner(), ExpiresAt: s.now/1000 + lastCallsWithin}
	s.PutDeletion(app.GetTenant(), state.DeletedApplication, app.GetId(), left)
}
