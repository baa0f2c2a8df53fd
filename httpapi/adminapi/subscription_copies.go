package adminapi

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// copyReport says what an API has taken over from another.
type copyReport struct {
	Copied   int      `json:"copied"`
	Kept     int      `json:"kept"` // subscribers that had a subscription to it already
	Warnings []string `json:"warnings,omitempty"`
}

// copySubscriptions gives an API the active and blocked subscriptions of another, such as its earlier version. Each is a command of
// its own, so that no other write waits for all of them. After a failure, the call can be repeated.
func (a *api) copySubscriptions(r *request) error {
	var in struct {
		From string `json:"from"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	to, err := r.pathAPI()
	if err != nil {
		return err
	}
	from, err := r.view.API(r.tenant, in.From[:min(len(in.From), maxNameLength+1)])
	switch {
	case errors.Is(err, state.ErrNotFound), in.From == to.GetName():
		return invalidField("from", "name the other API, whose subscribers this one takes over")
	case err != nil:
		return err
	case !r.mayDecideFor(from.GetName()) || !r.mayDecideFor(to.GetName()):
		return httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "from", "both APIs must be yours")
	}
	isDecided := func(s *state.Subscription) bool {
		isOfApplication := s.GetPassedFrom() != "" && r.checkStandsAlone(s.GetHolder()) != nil
		return s.IsActive() || s.IsBlock() && !isOfApplication
	}
	all, _, err := r.view.FindSubscriptions(r.tenant, from.GetName(), "", state.Query{Limit: math.MaxInt}, isDecided)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(preparationTime))
	defer cancel()
	var report copyReport
	for _, s := range all {
		if ctx.Err() != nil {
			report.Warnings = append(report.Warnings, "not all subscribers were reached; copy again to go on")
			break
		}
		if err := a.copySubscription(ctx, r, copyFor(to, s), &report); err != nil {
			return err
		}
	}
	return r.writeJSON(fasthttp.StatusOK, report)
}

// copyFor returns a subscription to the API to that gives no more than s does.
func copyFor(to *state.API, s *state.Subscription) *state.Subscription {
	next := &state.Subscription{
		Tenant: s.GetTenant(), Api: to.GetName(), Holder: s.GetHolder(), Granted: s.GetGranted(), Blocked: s.GetBlocked(),
		Requester: s.GetRequester(),
	}
	if slices.Contains(to.GetPlans(), s.GetPlan()) {
		next.Plan = s.GetPlan()
	}
	if next.GetGranted().GetLimited() {
		next.Granted.Scopes = next.GetGranted().ScopesAt(to)
	}
	return next
}

func (a *api) copySubscription(ctx context.Context, r *request, next *state.Subscription, report *copyReport) error {
	present, err := r.view.Subscription(r.tenant, next.GetApi(), next.GetHolder())
	if present != nil || err != nil {
		report.Kept++
		return err
	}
	switch err := a.Propose.Commit(r.ctx, &command.PutSubscription{Subscription: next}); {
	case errors.Is(err, command.Exists):
		report.Kept++
		return nil
	case errors.Is(err, command.NotFound): // its holder has gone
		return nil
	case err != nil:
		return err
	}
	report.Copied++
	if err := a.refreshView(r); err != nil {
		return err
	}
	report.Warnings = append(report.Warnings, a.Applications.PrepareSubscriber(ctx, r.view, next)...)
	return nil
}
