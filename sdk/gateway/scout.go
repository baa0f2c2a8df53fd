package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/keyraft/keyraft/sdk/gateway/wire"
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

// startScout sends one short poll to the next of the other nodes, unless such a poll is running. The gateway
// stays with its node meanwhile, which may be the only one that answers.
func (p *polls) startScout(ctx context.Context) {
	if p.scouting {
		return
	}
	if other := p.s.g.nodes.nextOther(p.node); other != "" {
		p.scouting = true
		p.send(ctx, pollResult{scouted: other}, other, 0)
	}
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
	if d, err := parseDelta(r.response); err != nil || s.checkDelta(d, r) != nil {
		return nil
	}
	own := s.g.freshAt.Load()
	if own != nil && r.response.sent.boot-r.response.age < own.boot+s.g.oldDataAge()/2 {
		return nil
	}
	return &newerNodeError{r.scouted}
}
