package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
)

// putPlan creates or replaces a plan. Gateways get it with the APIs that offer it.
func (s step) putPlan(c *command.PutPlan) command.Result {
	next := c.GetPlan()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription()); r != command.Accepted {
		return reject(r)
	}
	validQuota := func(l *state.Limit) bool { return l == nil || l.Rule().IsQuota() }
	validRate := next.GetRate() == nil || next.GetRate().Rule().IsRate()
	if !validRate || !validQuota(next.GetQuota()) || !validQuota(next.GetModelTokens()) {
		return reject(command.Invalid)
	}
	validTokenRate := next.GetModelTokenRate() == nil || next.GetModelTokenRate().Rule().IsTokenRate()
	if !validTokenRate || !plans.AreModels(next.GetModels()) {
		return reject(command.Invalid)
	}

	old := s.Plan(next.GetTenant(), next.GetName())
	count := s.CountPlans(next.GetTenant())
	apis := s.APIsOffering(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && count >= state.MaxPlans {
		return reject(command.NotReady)
	}

	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old != nil)
	s.PutPlan(next)

	result := command.Result{Generation: s.index}
	for _, api := range apis {
		result.Seq = s.emitChanged(next.GetTenant(), eventAPI, api)
	}
	return result
}

// deletePlan removes a plan that no API offers.
func (s step) deletePlan(c *command.DeletePlan) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.Plan(c.GetTenant(), c.GetName())
	apis := s.APIsOffering(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if len(apis) > 0 {
		return reject(command.Conflict)
	}
	s.DeletePlan(c.GetTenant(), c.GetName())
	return command.Result{}
}

// checkOfferedPlans rejects an API unless its plans exist, and one of them is its default.
func (s step) checkOfferedPlans(api *state.API) command.Reject {
	offered := api.GetPlans()
	validDefault := slices.Contains(offered, api.GetDefaultPlan()) || len(offered)+len(api.GetDefaultPlan()) == 0
	if len(offered) > state.MaxOfferedPlans || !validNames(offered) || !validDefault {
		return command.Invalid
	}
	if slices.ContainsFunc(offered, s.lacksPlan(api.GetTenant())) {
		return command.Stale
	}
	return command.Accepted
}

func (s step) lacksPlan(tenant string) func(name string) bool {
	return func(name string) bool {
		return s.Plan(tenant, name) == nil
	}
}

// dropMissingPlans takes the plans that no longer exist out of an API that returns from the bin or stays in a restore.
func (s step) dropMissingPlans(api *state.API) {
	api.Plans = slices.DeleteFunc(api.Plans, s.lacksPlan(api.GetTenant()))
	if len(api.GetPlans()) == 0 {
		api.DefaultPlan = ""
	} else if !slices.Contains(api.GetPlans(), api.GetDefaultPlan()) {
		api.DefaultPlan = api.GetPlans()[0]
	}
}
