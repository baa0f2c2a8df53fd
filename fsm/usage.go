package fsm

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
)

// lastCallsWithin is for how many seconds the name of a deleted application waits for gateways to report its last calls.
const lastCallsWithin = 7 * 86_400

// keepsUsageBooks is false at feature level 1, where usage goes with its API.
func (s step) keepsUsageBooks() bool { return s.Counters().Level >= 2 }

// openUsageBooks converts the usage of feature level 1.
func (s step) openUsageBooks() {
	if !s.keepsUsageBooks() {
		return
	}
	for _, t := range s.Tenants() {
		s.OpenUsageBooks(t.GetId(), s.now/1000)
	}
}

// beginUsage keeps a new API apart from the earlier ones of its name, also if one was created in the same millisecond.
func (s step) beginUsage(api *state.API) {
	s.dropCounts(api.GetTenant(), api.GetName())
	for s.keepsUsageBooks() && s.UsageBook(api.GetTenant(), api.GetName(), api.GetCreatedAt()).IsStored() {
		api.CreatedAt++
	}
}

// dropCounts removes the counts of an API that is gone. Its usage stays if it can have a book.
func (s step) dropCounts(tenant, api string) {
	s.DeleteCounts(tenant, api)
	if !s.keepsUsageBooks() {
		s.DeleteUsage(tenant, api)
	}
}

// resumeCounts lets an undeleted API go on with the counts of its name, unless they are those of another.
func (s step) resumeCounts(api *state.API) {
	last := state.LastDeleted(s.UsageBooks(api.GetTenant(), api.GetName()))
	if last != nil && last.GetApiCreatedAt() != api.GetCreatedAt() {
		s.DeleteCounts(api.GetTenant(), api.GetName())
	}
}

// closeUsageBook notes the deletion of an API. One without usage gets a book too, since gateways may yet report its calls.
func (s step) closeUsageBook(api *state.API) {
	if !s.keepsUsageBooks() {
		return
	}
	book := s.UsageBook(api.GetTenant(), api.GetName(), api.GetCreatedAt())
	book.DeletedAt = s.now
	book.WasOpen = api.IsOpen()
	s.KeepUsageBook(api.GetTenant(), api.GetName(), book, s.now/1000+state.BinRetention)
}

// extendUsageBook makes a book last as long as the usage in at, and returns the API's name in the keys of that usage. It returns "" if
// the API is gone, and has no book.
func (s step) extendUsageBook(at *command.APICounts, createdAt int64, isInUse bool) (rowName string) {
	book := s.UsageBook(at.GetTenant(), at.GetApi(), createdAt)
	if !isInUse && !book.IsStored() {
		return ""
	}

	latest := s.now / 1000
	for _, change := range at.GetChanges() {
		latest = max(latest, change.GetHour().GetStart())
	}
	if until := state.UsageExpiry(latest); s.keepsUsageBooks() && until > book.GetExpiresAt() {
		s.KeepUsageBook(at.GetTenant(), at.GetApi(), book, until)
	}
	return book.RowName(at.GetApi())
}

// recordUsage adds a change to the usage of its caller.
func (s step) recordUsage(tenant, rowName string, change *state.CountChange) {
	hour := change.GetHour()
	if hour.Figures() == (plans.Figures{}) {
		return
	}

	key := plans.Key{Tenant: tenant, API: rowName, Caller: change.GetCaller(), Sandbox: change.GetSandbox()}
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
