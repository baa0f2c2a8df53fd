package applications

import (
	"context"
	"log/slog"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

const (
	compareEvery = 24 * time.Hour
	// compareFirst delays the first comparison, so that an election does not trigger calls to all key
	// managers.
	compareFirst = time.Hour
	compareTime  = 10 * time.Minute // timeout per key manager
)

// Metrics holds the counts that operators monitor for third-party key managers.
type Metrics struct {
	Pending, GivenUp int // pending changes
	// Clients that exist on only one side, from the leader's last comparison. They are 0 on other nodes.
	OnlyHere, OnlyThere int
}

// comparison is the result of the last comparison of Keyraft's client records with the external key managers.
// It counts the OAuth clients that exist only in Keyraft (here) or only at a key manager (there).
type comparison struct {
	at                  time.Time
	onlyHere, onlyThere int
}

// CollectMetrics counts the changes queued for key managers. It also reports how many OAuth clients existed
// only in Keyraft or only at a key manager at the last comparison.
func (s *Service) CollectMetrics(v *state.View) (f Metrics) {
	for _, e := range v.PendingChanges("") {
		if e.GetGivenUp() {
			f.GivenUp++
		} else {
			f.Pending++
		}
	}
	if c := s.compared.Load(); c != nil {
		f.OnlyHere = c.onlyHere
		f.OnlyThere = c.onlyThere
	}
	return f
}

// RunCompare checks once a day that Keyraft and each external key manager list the same OAuth clients for
// applications. It logs the differences and repairs nothing. The Raft leader calls it periodically.
func (s *Service) RunCompare(ctx context.Context) error {
	now := s.cfg.Now()
	last := s.compared.Load()
	if last == nil {
		s.compared.Store(&comparison{at: now.Add(compareFirst - compareEvery)})
		return nil
	}
	if now.Sub(last.at) < compareEvery {
		return nil
	}

	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}

	next := &comparison{at: now}
	v.EachKeyManager(func(m *state.KeyManager) bool {
		if m.GetDisabled() || !m.GetRegistration() || m.GetName() == match.Resident {
			return true
		}

		callCtx, cancel := context.WithTimeout(ctx, compareTime)
		defer cancel()
		found, _, err := s.ReconcileKeys(callCtx, v, m.GetTenant(), m.GetName(), false)
		onlyHere, onlyThere := 0, 0
		for _, d := range found {
			if d.Only == OnlyHere {
				onlyHere++
			} else {
				onlyThere++
			}
		}
		next.onlyHere = next.onlyHere + onlyHere
		next.onlyThere = next.onlyThere + onlyThere

		if err != nil || len(found) > 0 {
			s.cfg.Log.Warn("a key manager and the keys here differ; see keyraft application reconcile",
				slog.String("tenant", m.GetTenant()), slog.String("key_manager", m.GetName()), slog.Int("only_here",
					onlyHere), slog.Int("only_there", onlyThere), slog.Any("error", err))
		}
		return ctx.Err() == nil
	})

	if ctx.Err() == nil {
		s.compared.Store(next)
	}
	return ctx.Err()
}
