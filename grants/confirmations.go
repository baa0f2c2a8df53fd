package grants

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// gatherConfirmationsFor lets many confirmations share a log entry. It is well below the shortest grace period.
	gatherConfirmationsFor = 200 * time.Millisecond
	// maxUnconfirmed limits the confirmations that wait, and maxConfirming those in flight.
	maxUnconfirmed = 1 << 14
	maxConfirming  = 1 << 10
)

// confirmations holds the rotations that this node has answered, until the log has their confirmation (ADR 5). It is
// safe for concurrent use.
type confirmations struct {
	added chan struct{} // signals that byFamily is not empty

	mu       sync.Mutex
	byFamily map[familyName]*command.ConfirmRefresh
}

type familyName struct{ tenant, id string }

// add keeps c in place of the family's earlier confirmations, which the use of their tokens has made needless. It
// returns false if too many are waiting.
func (s *confirmations) add(c *command.ConfirmRefresh) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.byFamily) >= maxUnconfirmed {
		return false
	}
	if s.byFamily == nil {
		s.byFamily = map[familyName]*command.ConfirmRefresh{}
	}
	if name := (familyName{c.GetTenant(), c.GetFamily()}); c.GetNumber() > s.byFamily[name].GetNumber() {
		s.byFamily[name] = c
	}
	s.signal()
	return true
}

func (s *confirmations) signal() {
	select {
	case s.added <- struct{}{}:
	default:
	}
}

// has reports whether the confirmation of the family's current token is waiting.
func (s *confirmations) has(f *state.RefreshFamily) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byFamily[familyName{f.GetAuthorization().GetTenant(), f.GetId()}].GetNumber() == f.GetNumber()
}

func (s *confirmations) list() []*command.ConfirmRefresh {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.byFamily))
}

func (s *confirmations) remove(c *command.ConfirmRefresh) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if name := (familyName{c.GetTenant(), c.GetFamily()}); s.byFamily[name] == c {
		delete(s.byFamily, name)
	}
}

// SendConfirmations proposes the confirmations that their requests did not wait for, until they are committed. It
// returns when ctx ends.
func (p *Pipeline) SendConfirmations(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.unconfirmed.added:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(gatherConfirmationsFor):
		}
		p.FlushConfirmations(ctx)
	}
}

// FlushConfirmations proposes each waiting confirmation once, and waits for the outcomes. A node calls it before it stops.
func (p *Pipeline) FlushConfirmations(ctx context.Context) {
	for part := range slices.Chunk(p.unconfirmed.list(), maxConfirming) {
		var senders sync.WaitGroup
		for _, c := range part {
			senders.Go(func() {
				if _, err := p.cfg.Propose(ctx, c); err != nil {
					p.unconfirmed.signal()
					return
				}
				p.unconfirmed.remove(c)
			})
		}
		senders.Wait()
	}
}
