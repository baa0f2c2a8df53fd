package counts

import (
	"context"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
)

// OpenAPIUsage is the JSON form of what an application has used of an API that needs no subscription.
type OpenAPIUsage struct {
	API        string `json:"api"`
	Title      string `json:"api_title,omitempty"`
	Deprecated bool   `json:"api_deprecated,omitempty"`
	SunsetAt   int64  `json:"api_sunset_at,omitempty"`
	SubscriptionUsage
}

// ReadAtOpenAPIs returns the usage of q.Holder at the open APIs that it has called without a subscription, by name, if they have plans
// or are deprecated. q.API may select one.
func (s *Service) ReadAtOpenAPIs(ctx context.Context, v *state.View, q *Query) ([]OpenAPIUsage, error) {
	names, err := listAPIsWithPlans(v, q.Tenant)
	if names = state.SortedIDs(append(names, v.OpenAPINames(q.Tenant)...)); err != nil || len(names) == 0 {
		return []OpenAPIUsage{}, err
	}
	called, err := askLeader(ctx, s, question{Called: q}, func() (*[]string, error) { return s.listCalledHere(ctx, q) })
	if err != nil {
		return nil, err
	}
	if v, err = s.cfg.View(ctx, state.Linearizable); err != nil { // with all that the leader has logged before its answer
		return nil, err
	}

	all := []OpenAPIUsage{}
	for _, name := range names {
		if q.API != "" && q.API != name {
			continue
		}

		api, err := v.API(q.Tenant, name)
		if err != nil {
			return nil, err
		}
		if !api.IsOpen() || len(api.GetPlans()) == 0 && !api.IsDeprecated() {
			continue
		}

		one := *q
		one.API = name
		isListed, err := callsWithoutSubscription(v, api, &one, slices.Contains(*called, name))
		if err != nil {
			return nil, err
		}
		if !isListed {
			continue
		}

		usage, err := s.Read(ctx, &one)
		if err != nil {
			return nil, err
		}
		all = append(all, OpenAPIUsage{name, api.VersionedTitle(), api.IsDeprecated(), api.GetSunsetAt(), usage.SubscriptionUsage})
	}
	return all, nil
}

func listAPIsWithPlans(v *state.View, tenant string) (names []string, err error) {
	all, err := v.Plans(tenant)
	if err != nil {
		return nil, err
	}
	for _, plan := range all {
		offering, err := v.APIsOffering(tenant, plan.GetName())
		if err != nil {
			return nil, err
		}
		names = append(names, offering...)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// callsWithoutSubscription reports whether q.Holder has usage at an open API, and no subscription that would show it.
func callsWithoutSubscription(v *state.View, api *state.API, q *Query, hasUnlogged bool) (bool, error) {
	found, err := v.Subscription(q.Tenant, q.API, q.Holder)
	if err != nil || found.IsActive() || found.IsBlock() {
		return false, err
	}
	if hasUnlogged {
		return true, nil
	}

	book, err := v.UsageBook(q.Tenant, q.API, api.GetCreatedAt())
	if err != nil {
		return false, err
	}
	for _, isSandbox := range [...]bool{false, true} {
		used, err := v.RunningUsage(plans.Key{Tenant: q.Tenant, API: book.RowName(q.API), Caller: q.Holder, Sandbox: isSandbox})
		if used != nil || err != nil {
			return used != nil, err
		}
	}
	return false, nil
}

// listCalledHere returns the names of the APIs at which q.Holder has counts that are not logged yet.
func (s *Service) listCalledHere(ctx context.Context, q *Query) (*[]string, error) {
	t, _, err := s.findTally(ctx)
	if err != nil {
		return nil, err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	names := map[string]bool{}
	for _, b := range t.batches {
		for key := range b.keys {
			if key.Tenant == q.Tenant && key.Caller == q.Holder {
				names[key.API] = true
			}
		}
	}
	return new(slices.Collect(maps.Keys(names))), nil
}
