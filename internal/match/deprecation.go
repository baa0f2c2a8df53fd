package match

import (
	"cmp"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/subscription"
)

// Deprecation says that an API is being retired. Times are Unix seconds. The zero value is for an API that is not.
type Deprecation struct {
	Since  int64  `json:"since"`
	Sunset int64  `json:"sunset,omitempty"` // from when it refuses every request; 0: no date is set
	Link   string `json:"link,omitempty"`   // the URL of a page that says more
}

// HasEnded reports whether the API's sunset has come. a may be nil.
func (a *API) HasEnded(now time.Time) bool {
	return a != nil && a.Deprecation.Sunset != 0 && now.Unix() >= a.Deprecation.Sunset
}

// successorIndex is built when the first API of a table reaches its sunset.
type successorIndex struct {
	once      sync.Once
	byEarlier map[key][]string
}

// SuccessorOf returns the newest later version of a that is enabled, has not ended and is not hidden, or nil. Do not modify the result.
func (t *Table) SuccessorOf(a *API, now time.Time) *API {
	if t.successors == nil {
		return nil
	}

	t.successors.once.Do(func() {
		found := map[key][]string{}
		for next := range t.EachAPI {
			if earlier := (key{next.Tenant, cmp.Or(next.Succeeds, next.HiddenSucceeds)}); earlier.name != "" {
				found[earlier] = append(found[earlier], next.Name)
			}
		}
		t.successors.byEarlier = found
	})

	successors := func(name string) []string { return t.successors.byEarlier[key{a.Tenant, name}] }
	isLive := func(name string) bool {
		next, _ := t.apis.get(key{a.Tenant, name})
		return next.Succeeds != "" && !next.Disabled && !next.HasEnded(now)
	}
	newest, _ := t.apis.get(key{a.Tenant, subscription.FindNewest(a.Name, successors, isLive)})
	return newest
}
