package counts

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
)

// LastUse is the latest hour in which a gateway has admitted a caller, or the day or month if that hour is no longer kept.
type LastUse struct {
	Start  int64
	Within plans.Period
}

// LastUses holds those of an API's callers.
type LastUses map[plans.Key]LastUse

// ReadLastUses returns when an API's callers have last used it, up to the gateways' latest reports. If holders are named, it may
// leave out the others. The error is ErrNoLeader if the leader does not answer.
func (s *Service) ReadLastUses(ctx context.Context, of API, createdAt int64, holders ...string) (LastUses, error) {
	q := &Query{Tenant: of.Tenant, API: of.Name, By: plans.Hour, CreatedAt: createdAt}
	v, recent, err := s.readUnlogged(ctx, q)
	if err != nil {
		return nil, err
	}

	uses := LastUses{}
	for _, q.By = range []plans.Period{plans.Hour, plans.Day, plans.Month} {
		if err := recent.collect(v, q, lastUseCollector{uses, q.By}, holders...); err != nil {
			return nil, err
		}
	}
	return uses, nil
}

// lastUseCollector replaces a finer interval only by one that begins later.
type lastUseCollector struct {
	uses LastUses
	by   plans.Period
}

func (c lastUseCollector) addIntervals(key plans.Key, intervals []state.Interval) {
	for i := range intervals {
		if in := &intervals[i]; in.Figures.Accepted > 0 && in.Start > c.uses[key].Start {
			c.uses[key] = LastUse{in.Start, c.by}
		}
	}
}

func (lastUseCollector) addLatest(plans.Key, *state.RunningUsage) {}
