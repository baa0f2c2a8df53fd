package grants

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/bounded"
)

// sunsets implements policy.Sunsets. An API's sunset is only in its row on disk. Every write of the API replaces its rules in memory,
// so what was read for one of these stays true.
type sunsets struct {
	nowUnix func(*state.View) int64
	byRule  bounded.Map[*state.AudienceRule, int64] // 0: it has none
}

// HasEnded reports whether the sunset of a rule's API has come. After a failed read, it leaves that to the gateways.
func (s *sunsets) HasEnded(v *state.View, tenant string, rule *state.AudienceRule) bool {
	at, isKnown := s.byRule.Load(rule)
	if !isKnown {
		api, err := v.API(tenant, rule.GetApi())
		if err != nil {
			return false
		}
		at = api.GetSunsetAt()
		s.byRule.Store(rule, at)
	}
	return at != 0 && s.nowUnix(v) >= at
}
