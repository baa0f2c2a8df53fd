package state

import (
	"cmp"
	"math"
	"slices"

	"github.com/keyraft/keyraft/internal/subscription"
)

// apisByEarlier finds the APIs in force by the name of the one that they succeed.
const apisByEarlier Lookup = "api succeeds"

// IsDeprecated reports whether the API takes no new subscribers.
func (a *API) IsDeprecated() bool { return a.GetDeprecatedAt() != 0 }

// HasEnded reports whether the API's sunset has come. now is in Unix seconds.
func (a *API) HasEnded(now int64) bool { return a.GetSunsetAt() != 0 && now >= a.GetSunsetAt() }

// SuccessorOf returns the enabled API that succeeds this one, or nil. Of several, it returns the last by name. It reads from disk.
func (v *View) SuccessorOf(api *API) (*API, error) {
	names, err := lookUp(v.db.Scan, api.GetTenant(), apisByEarlier, math.MaxInt, api.GetName())
	if len(names) == 0 {
		return nil, err
	}
	return v.API(api.GetTenant(), slices.Max(names))
}

// NewestVersionOf returns where the callers of a deprecated API can go: its newest later version that is in force, has not ended at now
// (Unix seconds) and fits, or nil. fits may be nil. It scans the tenant's APIs, since no lookup has the disabled versions in between.
func (v *View) NewestVersionOf(api *API, now int64, fits func(*API) bool) (newest *API, err error) {
	all, err := listSuccessions(v.db.Scan, api.GetTenant())
	slices.SortFunc(all, func(a, b succession) int { return cmp.Compare(a.earlier, b.earlier) })

	successors := func(name string) (names []string) {
		i, _ := slices.BinarySearchFunc(all, name, func(s succession, name string) int { return cmp.Compare(s.earlier, name) })
		for ; i < len(all) && all[i].earlier == name; i++ {
			names = append(names, all[i].later)
		}
		return names
	}
	isLive := func(name string) bool {
		if err == nil {
			newest, err = v.API(api.GetTenant(), name)
		}
		return newest != nil && !newest.IsOffline() && !newest.HasEnded(now) && (fits == nil || fits(newest))
	}
	if subscription.FindNewest(api.GetName(), successors, isLive) == "" {
		return nil, err
	}
	return newest, err
}
