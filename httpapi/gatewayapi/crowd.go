package gatewayapi

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
)

// If this node fails, its gateways should reach the other nodes at a rate of one for each spreadPerGateway. Fewer
// than smallCrowd gateways may come at once.
const (
	spreadPerGateway = time.Millisecond
	smallCrowd       = 100
)

// reconnectSpread returns the time over which this node's gateways should spread their reconnects, or 0.
func (p *Pollers) reconnectSpread() time.Duration {
	crowd := p.crowd.Load()
	if crowd < smallCrowd {
		return 0
	}
	return min(time.Duration(crowd)*spreadPerGateway, wire.MaxSpread)
}

// countCrowd counts the gateway processes that poll this node at present. p.mu must be held.
func (p *Pollers) countCrowd(now time.Time) {
	var crowd int64
	for _, x := range p.known {
		if x.active > 0 || now.Sub(x.seen) < defaultBound {
			crowd++
		}
	}
	p.crowd.Store(crowd)
}

// Events often come in bursts. For example, revoking a delegation tree takes two commits. If burstCrowd or
// more long-polls are open, they wait burstWait after an event, so that each gateway polls once for the burst.
const (
	burstCrowd = 16
	burstWait  = 10 * time.Millisecond
)

// joinBurst returns a channel that is closed when the long-polls that an event has woken may answer. All of
// them share one timer. joinBurst returns nil if they may answer at once.
func (p *Pollers) joinBurst() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.burst == nil && p.open >= burstCrowd {
		p.burst = make(chan struct{})
		time.AfterFunc(burstWait, p.endBurst)
	}
	return p.burst
}

func (p *Pollers) endBurst() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.burst)
	p.burst = nil
}

// maxSnapshots limits concurrent snapshot streams, because each keeps old store files from being deleted.
const maxSnapshots = 32

// beginSnapshot reserves a slot for a snapshot stream, or returns 429. endSnapshot releases the slot. owner
// names the tenants of the stream. An owner gets a slot only while it holds fewer slots than are free, so one
// owner holds at most half.
func (p *Pollers) beginSnapshot(owner string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	free := maxSnapshots
	for _, count := range p.snapshots {
		free -= count
	}
	if p.snapshots[owner] >= free {
		return oauth.Code("too_many_requests").With("too many snapshots are being sent; try again shortly, or another node").
			WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(2)
	}
	p.snapshots[owner]++
	return nil
}

func (p *Pollers) endSnapshot(owner string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.snapshots[owner]--
	if p.snapshots[owner] == 0 {
		delete(p.snapshots, owner)
	}
}
