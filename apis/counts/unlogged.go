package counts

import (
	"context"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
)

// unlogged is a copy of the usage that was only in the leader's memory. Some of it may have been logged since.
type unlogged struct{ Batches []unloggedBatch }

type unloggedBatch struct {
	Last  map[string]uint64 // the number of each reporter's last report
	Hours []unloggedHour
}

type unloggedHour struct {
	Lane     int
	Caller   string
	Sandbox  bool
	Hour     *state.UsageInterval
	Refusals []*state.LatestRefusal `json:"-"` // only the leader's own queries need them
}

// readUnlogged returns the leader's copy for q, and a view with all that the leader has logged before its answer.
func (s *Service) readUnlogged(ctx context.Context, q *Query) (*state.View, *unlogged, error) {
	recent, err := askLeader(ctx, s, question{Unlogged: q}, func() (*unlogged, error) { return s.listUnloggedHere(ctx, q) })
	if err != nil {
		return nil, nil, err
	}
	v, err := s.cfg.View(ctx, state.Linearizable)
	return v, recent, err
}

func (s *Service) listUnloggedHere(ctx context.Context, q *Query) (*unlogged, error) {
	t, v, err := s.findTally(ctx)
	if err != nil {
		return nil, err
	}
	if err := q.findAPI(v); err != nil {
		return nil, err
	}
	return t.listUnlogged(q), nil
}

// listUnlogged returns what the batches hold for a query. They replace an hour or a refusal, and never change one.
func (t *tally) listUnlogged(q *Query) *unlogged {
	t.mu.Lock()
	defer t.mu.Unlock()

	out := &unlogged{}
	for _, b := range t.batches {
		copied := unloggedBatch{Last: maps.Clone(b.last)}
		for i, l := range b.lanes {
			if l == nil || i < b.logged {
				continue
			}
			for _, c := range l.byAPI[datedAPI{API{q.Tenant, q.API}, q.CreatedAt}].GetChanges() {
				if q.covers(c.GetCaller(), c.GetSandbox()) {
					copied.Hours = append(copied.Hours, unloggedHour{i, c.GetCaller(), c.GetSandbox(), c.GetHour(), slices.Clone(c.GetRefusals())})
				}
			}
		}
		out.Batches = append(out.Batches, copied)
	}
	return out
}

// collector takes the usage that a query has found. It may get several intervals of one caller with the same start.
type collector interface {
	// addIntervals takes hours, or intervals of the query's kind. The slice is valid only during the call.
	addIntervals(key plans.Key, intervals []state.Interval)
	// addLatest takes the application's name and the latest refusals.
	addLatest(key plans.Key, latest *state.RunningUsage)
}

// collect passes the stored usage and u to a collector, each call once. The state of v must be at least as new as u. If holders
// are named, it reads only their stored usage.
func (u *unlogged) collect(v *state.View, q *Query, to collector, holders ...string) error {
	book, err := v.UsageBook(q.Tenant, q.API, q.CreatedAt)
	if err != nil {
		return err
	}
	rowName := book.RowName(q.API)

	stored, err := v.OpenUsage()
	if err != nil {
		return err
	}
	defer stored.Close()

	if len(holders) == 0 {
		holders = []string{q.Holder}
	}
	for _, holder := range holders {
		if err := q.collectStored(stored, rowName, holder, to); err != nil {
			return err
		}
	}

	for _, b := range u.Batches {
		logged, err := b.countLoggedLanes(stored)
		if err != nil {
			return err
		}
		for _, h := range b.Hours {
			if key := (plans.Key{Tenant: q.Tenant, API: q.API, Caller: h.Caller, Sandbox: h.Sandbox}); h.Lane >= logged {
				to.addIntervals(key, []state.Interval{*h.Hour.Interval()})
				to.addLatest(key, &state.RunningUsage{Refusals: h.Refusals})
			}
		}
	}
	return nil
}

// collectStored passes on the logged usage of one holder, or of all if that is "".
func (q *Query) collectStored(stored *state.UsageReader, rowName, holder string, to collector) error {
	err := stored.EachFinished(q.Tenant, rowName, holder, q.By, func(key plans.Key, intervals []state.Interval) {
		if key.API = q.API; q.covers(key.Caller, key.Sandbox) {
			to.addIntervals(key, intervals)
		}
	})
	if err != nil {
		return err
	}

	return stored.EachRunning(q.Tenant, rowName, holder, func(key plans.Key, running *state.RunningUsage) {
		if key.API = q.API; q.covers(key.Caller, key.Sandbox) {
			to.addIntervals(key, []state.Interval{*running.By(q.By).Interval()})
			to.addLatest(key, running)
		}
	})
}

// countLoggedLanes returns how many of the batch's first lanes the stored usage includes.
func (b *unloggedBatch) countLoggedLanes(stored *state.UsageReader) (int, error) {
	lanes := state.CountLanes
	for id, last := range b.Last {
		reporter, err := stored.CountReporter(id)
		if err != nil {
			return 0, err
		}
		for lanes > 0 && reporter.LoggedIn(lanes-1) < last {
			lanes--
		}
		if lanes == 0 {
			break
		}
	}
	return lanes, nil
}
