package adminapi

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/plans"
)

// planBody is the JSON form of a plan. A missing limit is none.
type planBody struct {
	Description string       `json:"description,omitempty"`
	Rate        *plans.Limit `json:"rate,omitempty"`
	Quota       *plans.Limit `json:"quota,omitempty"`
	ModelTokens *plans.Limit `json:"model_tokens,omitempty"`
	PerUser     bool         `json:"per_user,omitempty"`

	ModelTokenRate *plans.Limit `json:"model_token_rate,omitempty"`
	Models         []string     `json:"models,omitempty"`
}

// planEndpoints returns the endpoints for plans, counts and usage. An API developer reads plans, and the usage of her own APIs.
func (a *api) planEndpoints() []endpoint {
	all := diskEndpoints(a, planCollection)
	for i, e := range all {
		all[i].apiScope = e.method == "GET"
	}
	const one = subscriptionsPath + "/{id}"
	return append(all,
		endpoint{method: "POST", path: one + "/reset", tenanted: true, apiScope: true, idempotent: true, serve: a.resetCount,
			timeout: a.WriteTimeout + resetDeliveryTime},
		endpoint{method: "GET", path: one + "/usage", tenanted: true, apiScope: true, query: []string{"by", "key_type"},
			cost: httpapi.Lengthy, serve: a.getSubscriptionUsage},
		endpoint{method: "GET", path: apisPath + "/{id}/usage", tenanted: true, apiScope: true,
			query: []string{"by", "key_type", "limit", "created_at_ms"}, cost: httpapi.Lengthy, serve: a.getAPIUsage},
		endpoint{method: "GET", path: "/admin/v1/usage", tenanted: true, apiScope: true, offersStale: true, query: []string{"limit", "cursor"},
			cost: httpapi.Lengthy, serve: a.listRecentUsage},
		endpoint{method: "GET", path: apisPath + "/{id}/statement", tenanted: true, apiScope: true,
			query: []string{"month", "created_at_ms"}, cost: httpapi.Lengthy, serve: a.getStatement},
		endpoint{method: "GET", path: "/admin/v1/usage/deleted-apis", tenanted: true, apiScope: true, query: []string{"limit", "cursor"},
			cost: httpapi.Lengthy, serve: a.listDeletedAPIs})
}

// planCollection returns the collection of plans. It stores the error of a failed read in *readErr.
func planCollection(readErr *error) *collection[planBody] {
	return &collection[planBody]{
		path: "/admin/v1/plans", list: "plans", noun: "plan",
		joinsDryRun: true, imported: true, changesAccess: []string{"PUT", "PATCH"},
		rows: func(v *state.View, tenant string) access.Reader[row[planBody]] {
			all, err := v.Plans(tenant)
			*readErr = cmp.Or(*readErr, err)
			return rowsOf(all, planRow, (*state.Plan).GetName, (*state.Plan).GetDescription)
		},
		row: func(v *state.View, tenant, name string) (row[planBody], bool) {
			p, err := v.Plan(tenant, name[:min(len(name), maxNameLength+1)])
			*readErr = cmp.Or(*readErr, err)
			return planRow(p), p != nil
		},
		check: checkPlan,
		put: func(tenant string, in *row[planBody], expect uint64) command.Command {
			return &command.PutPlan{Expect: expect, Plan: &state.Plan{
				Tenant: tenant, Name: in.Name, Description: in.Body.Description, PerUser: in.Body.PerUser,
				Rate: storeLimit(in.Body.Rate), Quota: storeLimit(in.Body.Quota), ModelTokens: storeLimit(in.Body.ModelTokens),
				ModelTokenRate: storeLimit(in.Body.ModelTokenRate), Models: in.Body.Models,
			}}
		},
		remove: removePlan,
		inUse:  "an API offers this plan; take it out of that API's plans first",
	}
}

func removePlan(r *request, name string, expect uint64) (command.Command, error) {
	apis, err := r.view.APIsOffering(r.tenant, name)
	if len(apis) > 0 {
		named := strings.Join(apis[:min(len(apis), 10)], ", ")
		return nil, conflictError("in_use", "", "APIs offer this plan, such as %s; take it out of their plans first", named)
	}
	return &command.DeletePlan{Tenant: r.tenant, Name: name, Expect: expect}, err
}

func storeLimit(l *plans.Limit) *state.Limit {
	if l == nil {
		return nil
	}
	return &state.Limit{Limit: l.Limit, Per: string(l.Per)}
}

func showLimit(l *state.Limit) *plans.Limit {
	if l == nil {
		return nil
	}
	return new(l.Rule())
}

func planRow(p *state.Plan) row[planBody] {
	body := planBody{
		Description:    p.GetDescription(),
		Rate:           showLimit(p.GetRate()),
		Quota:          showLimit(p.GetQuota()),
		ModelTokens:    showLimit(p.GetModelTokens()),
		PerUser:        p.GetPerUser(),
		ModelTokenRate: showLimit(p.GetModelTokenRate()),
		Models:         p.GetModels(),
	}
	return row[planBody]{Name: p.GetName(), Body: body, Created: toSeconds(p.GetCreatedAt()), Generation: p.GetGeneration()}
}

const rateRule = "a limit from 1 to %d, per second, minute or hour; leave it out for none"

func checkPlan(r *request, name string, in *planBody) error {
	const amount = "a limit from 1 to %d, per day or month; leave it out for none"
	switch {
	case in.Rate != nil && !in.Rate.IsRate():
		return invalidField("rate", rateRule, plans.MaxRate)
	case in.Quota != nil && !in.Quota.IsQuota():
		return invalidField("quota", amount, int64(plans.MaxAmount))
	case in.ModelTokens != nil && !in.ModelTokens.IsQuota():
		return invalidField("model_tokens", amount, int64(plans.MaxAmount))
	case in.ModelTokenRate != nil && !in.ModelTokenRate.IsTokenRate():
		return invalidField("model_token_rate", "a limit from 1 to %d, per minute; leave it out for none", plans.MaxTokenRate)
	case !plans.AreModels(in.Models):
		return invalidField("models", "up to %d different names of at most %d bytes, each exactly as callers send it and without *; "+
			"leave it out to allow any model", plans.MaxModels, plans.MaxModelName)
	}

	all, err := r.view.Plans(r.tenant)
	if len(all) >= state.MaxPlans && !slices.ContainsFunc(all, func(p *state.Plan) bool { return p.GetName() == name }) {
		return conflictError("limit_reached", "", "a tenant can have %d plans; delete one first", state.MaxPlans)
	}
	if err != nil {
		return err
	}
	return checkTexts(name, "", in.Description)
}

// planSettings holds the members of an API that say how much callers may use it.
type planSettings struct {
	Plans       []string `json:"plans,omitempty"`
	DefaultPlan string   `json:"default_plan,omitempty"`
}

// checkPlanSettings makes the first plan the default, unless another is named. A default that leaves the plans goes with them.
func (r *request) checkPlanSettings(old *state.API, in *planSettings) error {
	if len(in.Plans) > state.MaxOfferedPlans {
		return invalidField("plans", "at most %d", state.MaxOfferedPlans)
	}
	for i, name := range in.Plans {
		found, err := r.view.Plan(r.tenant, name[:min(len(name), maxNameLength+1)])
		switch {
		case err != nil:
			return err
		case found == nil:
			return invalidField("plans", "there is no plan %.100q; an administrator must create it first", name)
		case slices.Contains(in.Plans[:i], name):
			return invalidField("plans", "%s is named twice", name)
		}
	}
	if slices.Contains(in.Plans, in.DefaultPlan) {
		return nil
	}
	if in.DefaultPlan != "" && in.DefaultPlan != old.GetDefaultPlan() {
		return invalidField("default_plan", "one of the API's plans; add it to plans too")
	}
	in.DefaultPlan = cmp.Or(in.Plans...)
	return nil
}

// resetDeliveryTime is how long a reset waits for gateways, so that the subscriber's next call passes.
const resetDeliveryTime = 2 * time.Second

func (a *api) resetCount(r *request) error {
	s, err := r.pathSubscription()
	if err != nil {
		return err
	}
	if !s.IsActive() {
		return conflictError("conflict", "", "only an active subscription has a count to reset")
	}

	start := time.Now()
	done, err := a.commitStop(r.ctx, &command.ResetCount{Tenant: r.tenant, Api: s.GetApi(), Holder: s.GetHolder()})
	if err != nil {
		return err
	}

	a.Gateways.Receipt(r.ctx, Revocation{Tenant: r.tenant, Epoch: done.Epoch, Seq: done.Seq, At: start}, resetDeliveryTime, nil)
	r.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}
