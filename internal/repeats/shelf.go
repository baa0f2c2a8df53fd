package repeats

import (
	"container/list"
	"context"
	"sync"
	"time"
)

const (
	maxBytes  = 32 << 20    // of all answers that a node holds
	entrySize = 256         // bytes that an entry takes besides its answer
	maxWait   = time.Second // for a running request, after which the asker must ask again
)

// shelf holds turns and answers. When it is full it drops the oldest, since most repeats come within a second. A bounded.Map may drop
// the newest instead.
type shelf struct {
	now   func() time.Time
	limit int // bytes

	mu      sync.Mutex
	entries map[string]*list.Element
	order   list.List // of *entry, oldest first
	bytes   int
}

// entry is a turn, or the answer that has ended one. It never changes.
type entry struct {
	id      string
	answer  []byte // nil for a turn
	until   time.Time
	removed chan struct{}
}

func newShelf(now func() time.Time, limit int) *shelf {
	return &shelf{now: now, limit: limit, entries: map[string]*list.Element{}}
}

// claim returns the answer for id, or gives the turn for a while. If another has it, claim waits for up to maxWait.
func (s *shelf) claim(ctx context.Context, id string, lasts time.Duration) reply {
	var patience <-chan time.Time
	for {
		e := s.findOrClaim(id, lasts)
		if e == nil {
			return reply{}
		}
		if e.answer != nil {
			return reply{Answer: e.answer}
		}

		if patience == nil {
			patience = time.After(maxWait)
		}
		select {
		case <-e.removed:
		case <-patience:
			return reply{IsRunning: true}
		case <-ctx.Done():
			return reply{IsRunning: true}
		}
	}
}

// findOrClaim returns the entry for id. If there is none, it adds a turn and returns nil.
func (s *shelf) findOrClaim(id string, lasts time.Duration) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.entries[id]; found != nil && s.now().Before(found.Value.(*entry).until) {
		return found.Value.(*entry)
	}
	s.remove(id)
	s.add(id, nil, min(lasts, Lifetime))
	return nil
}

// put ends the turn for id, and keeps the answer unless that is nil.
func (s *shelf) put(id string, answer []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(id)
	if answer != nil {
		s.add(id, answer, Lifetime)
	}
}

func (s *shelf) add(id string, answer []byte, lasts time.Duration) {
	now := s.now()
	s.entries[id] = s.order.PushBack(&entry{id, answer, now.Add(lasts), make(chan struct{})})
	s.bytes += entrySize + len(answer)

	for s.order.Len() > 0 {
		oldest := s.order.Front().Value.(*entry)
		if s.bytes <= s.limit && now.Before(oldest.until) {
			return
		}
		s.remove(oldest.id)
	}
}

func (s *shelf) remove(id string) {
	if found := s.entries[id]; found != nil {
		e := s.order.Remove(found).(*entry)
		delete(s.entries, id)
		s.bytes -= entrySize + len(e.answer)
		close(e.removed)
	}
}
