package match

import (
	"sync"
	"time"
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
	byEarlier map[key]*API
}

// SuccessorOf returns the enabled API that succeeds a, or nil. Of several, it returns the last by name. Do not modify the result.
func (t *Table) SuccessorOf(a *API) *API {
	if t.successors == nil {
		return nil
	}

	t.successors.once.Do(func() {
		found := map[key]*API{}
		for next := range t.EachAPI {
			earlier := key{next.Tenant, next.Succeeds}
			if next.Succeeds == "" || next.Disabled {
				continue
			}
			if found[earlier] == nil || found[earlier].Name < next.Name {
				found[earlier] = next
			}
		}
		t.successors.byEarlier = found
	})
	return t.successors.byEarlier[key{a.Tenant, a.Name}]
}
