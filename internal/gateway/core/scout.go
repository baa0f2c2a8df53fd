package core

import (
	"context"
	"errors"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// oldData is the age of a node's data at which the gateway asks other nodes for newer data. An election takes
// less time.
const oldData = 3 * time.Second

// newerNodeError ends the sync from a node, because another node has newer data.
type newerNodeError struct{ node string }

func (e *newerNodeError) Error() string {
	return "the node has lost contact with its leader, and " + e.node + " has newer data"
}

func (g *Gateway) oldDataAge() time.Duration { return min(oldData, g.cfg.MaxStaleness/2) }

// nearerNodeError ends the sync from a node that works, because a nearer one is as good.
type nearerNodeError struct{ node string }

func (e *nearerNodeError) Error() string { return e.node + " is nearer" }

// startScout sends one short poll to another node, unless such a poll is running. It asks the nearer nodes that
// a survey has found, and all in turn while the current node's data is old. The gateway stays with its node
// meanwhile, which may be the only one that answers.
func (p *polls) startScout(ctx context.Context, age time.Duration) {
	if p.scouting {
		return
	}
	r := pollResult{scouted: p.s.g.nodes.takeNearer()}
	if r.isNearer = r.scouted != ""; !r.isNearer && age > p.s.g.oldDataAge() {
		r.scouted = p.s.g.nodes.nextOther(p.node)
	}
	if r.scouted != "" {
		p.scouting = true
		p.send(ctx, r, r.scouted, 0)
	}
}

// judgeNearer returns a *nearerNodeError if the nearer node's data is recent, or about as old as the gateway's.
// Its limits are half of those for leaving a node, so the gateway does not move back and forth.
func (s *syncer) judgeNearer(r pollResult) error {
	if r.err == nil && r.response.refused == nil && s.hasUsableDelta(r) {
		if old := s.g.oldDataAge(); r.response.age <= old/2 || s.isNewerBy(r, -old/4) {
			return &nearerNodeError{r.scouted}
		}
	}
	return nil
}

func (s *syncer) hasUsableDelta(r pollResult) bool {
	d, err := parseDelta(r.response)
	return err == nil && s.checkDelta(d, r) == nil
}

// isNewerBy reports whether the data behind a response is newer than the gateway's by at least margin.
func (s *syncer) isNewerBy(r pollResult, margin time.Duration) bool {
	own := s.g.freshAt.Load()
	return own == nil || r.response.sent.boot-r.response.age >= own.boot+margin
}

// judgeScout returns a *newerNodeError if the other node's data is clearly newer than the gateway's. Nodes
// that lost their leader together never are, so the gateway does not move back and forth among them.
func (s *syncer) judgeScout(r pollResult) error {
	if errors.Is(r.err, errCredential) { // the current node is too far behind to know
		return &newerNodeError{r.scouted}
	}
	if r.err != nil {
		return nil
	}
	if f := r.response.refused; f != nil {
		compacted := f.Code == wire.Compacted && f.Head > s.since
		restored := f.Code == wire.Epoch && f.Epoch > s.epoch
		if compacted || restored || f.Code == wire.Diverged {
			return &newerNodeError{r.scouted}
		}
		return nil
	}
	if !s.hasUsableDelta(r) || !s.isNewerBy(r, s.g.oldDataAge()/2) {
		return nil
	}
	return &newerNodeError{r.scouted}
}
