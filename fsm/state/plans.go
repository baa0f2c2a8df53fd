package state

import (
	"cmp"
	"math"
	"slices"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// The limits of plans.
const (
	MaxPlans        = 200 // of a tenant
	MaxOfferedPlans = 20  // of an API
)

// Rule returns the limit in the form by which it is counted. l may be nil.
func (l *Limit) Rule() plans.Limit {
	return plans.Limit{Limit: l.GetLimit(), Per: plans.Period(l.GetPer())}
}

// Rule returns the plan in the form by which it is counted. It returns nil for nil.
func (p *Plan) Rule() *plans.Plan {
	if p == nil {
		return nil
	}
	return &plans.Plan{
		Name:           p.GetName(),
		Rate:           p.GetRate().Rule(),
		Quota:          p.GetQuota().Rule(),
		ModelTokens:    p.GetModelTokens().Rule(),
		ModelTokenRate: p.GetModelTokenRate().Rule(),
		Models:         p.GetModels(),
		PerUser:        p.GetPerUser(),
	}
}

// PlanNameOf returns the name of the plan that counts for a subscription, which may be nil. It is "" if the API offers none.
func (a *API) PlanNameOf(s *Subscription) string {
	if slices.Contains(a.GetPlans(), s.GetPlan()) {
		return s.GetPlan()
	}
	return a.GetDefaultPlan()
}

// HasOwnCount reports whether an approver has granted s or picked its plan. Otherwise the limits are those of its application's
// owner. s may be nil.
func (s *Subscription) HasOwnCount() bool {
	return s.Access() != subscription.None && (s.GetByApprover() || s.GetPlan() != "")
}

// CountRound returns when a count last began at zero, in milliseconds. A count keeps the latest round that it has met. s may be nil.
func CountRound(api *API, s *Subscription) int64 {
	if s.Access() == subscription.None { // gateways do not know it
		return api.GetCreatedAt()
	}
	return max(api.GetCreatedAt(), s.GetResetAt())
}

// Plan returns a plan, or nil. It reads from disk.
func (v *View) Plan(tenant, name string) (*Plan, error) {
	return rowAt(v, &Plan{}, tablePlans, tenant, name)
}

// PlanOf returns the plan that counts for a subscription, or nil if there is no limit. Both arguments may be nil.
func (v *View) PlanOf(api *API, s *Subscription) (*Plan, error) {
	return v.Plan(api.GetTenant(), api.PlanNameOf(s))
}

// Plans returns all plans of a tenant, sorted by name.
func (v *View) Plans(tenant string) ([]*Plan, error) {
	all, err := scanRecords[Plan](v.db.Scan, tablePlans, tenant)
	slices.SortFunc(all, func(a, b *Plan) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return all, err
}

// APIsOffering returns the names of the APIs that offer a plan.
func (v *View) APIsOffering(tenant, plan string) ([]string, error) {
	return lookUp(v.db.Scan, tenant, apisByPlan, math.MaxInt, plan)
}

// APIsOffering returns the names of the APIs that offer a plan. It sees the batch's own writes.
func (b *Batch) APIsOffering(tenant, plan string) []string {
	return must(lookUp(b.w.Scan, tenant, apisByPlan, math.MaxInt, plan))
}

// Plan returns a plan from the database snapshot that l reads, or nil.
func (l *Log) Plan(tenant, name string) (*Plan, error) {
	return rowIn(l, &Plan{}, tablePlans, tenant, name)
}

// Plan returns a plan, or nil. It sees the batch's own writes.
func (b *Batch) Plan(tenant, name string) *Plan {
	return readRecord[Plan](b, storage.Key(tablePlans, tenant, name))
}

// CountPlans returns the number of a tenant's plans.
func (b *Batch) CountPlans(tenant string) int {
	return len(must(lastParts(b.w.Scan, tablePlans, "", MaxPlans, tenant)))
}

// PutPlan writes a plan. The caller must tell gateways of the APIs that offer it.
func (b *Batch) PutPlan(p *Plan) {
	b.set(storage.Key(tablePlans, p.GetTenant(), p.GetName()), encode(p), nil)
}

// DeletePlan removes a plan.
func (b *Batch) DeletePlan(tenant, name string) { b.delete(storage.Key(tablePlans, tenant, name)) }
