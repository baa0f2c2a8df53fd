package counts

import (
	"maps"
	"sync"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
)

// API names an API.
type API struct{ Tenant, Name string }

// apiFigures sums what this node has logged, by API.
type apiFigures struct {
	mu    sync.Mutex
	byAPI map[API]plans.Figures
}

func (f *apiFigures) add(c *command.RecordCounts) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byAPI == nil {
		f.byAPI = map[API]plans.Figures{}
	}
	for _, at := range c.GetApis() {
		api := API{at.GetTenant(), at.GetApi()}
		for _, change := range at.GetChanges() {
			f.byAPI[api] = f.byAPI[api].Plus(change.GetHour().Figures())
		}
	}
}

// ListLogged returns what this node has logged as a leader since it started, for metrics. It forgets the APIs that v lacks.
func (s *Service) ListLogged(v *state.View) map[API]plans.Figures {
	s.logged.mu.Lock()
	defer s.logged.mu.Unlock()
	maps.DeleteFunc(s.logged.byAPI, func(api API, _ plans.Figures) bool {
		found, err := v.API(api.Tenant, api.Name)
		return found == nil && err == nil
	})
	return maps.Clone(s.logged.byAPI)
}
