package state

import (
	"math"
	"slices"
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
