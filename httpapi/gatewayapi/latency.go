package gatewayapi

import (
	"context"
	"slices"
	"sort"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// headMark records the time at which this node's event log reached a given event number.
type headMark struct {
	head uint64
	at   time.Time
}

// maxMarks limits the event arrival times kept for measuring delivery latency to gateways. A gateway that is
// further behind appears only in the lag metric.
const maxMarks = 4096

// watchHead records when new events for gateways, such as revocations, reach this node. The times are used
// for latency metrics. It runs until ctx is done.
func (p *Pollers) watchHead(ctx context.Context) {
	for {
		moved := p.cfg.HeadMoved()
		if v, err := p.cfg.View(ctx, state.Stale); err == nil {
			p.markHead(v.Head())
		}
		select {
		case <-ctx.Done():
			return
		case <-moved:
		}
	}
}

func (p *Pollers) markHead(head uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.marks); n > 0 && p.marks[n-1].head >= head {
		return
	}
	if len(p.marks) == maxMarks {
		p.marks = slices.Delete(p.marks, 0, maxMarks/2)
	}
	p.marks = append(p.marks, headMark{head, p.cfg.Clock()})
}

// eventTime returns the time at which this node received the oldest event that gateway x newly acknowledges.
// head is the highest event number that x acknowledges. The time is used to measure delivery latency. The
// bool is false if the time is unknown or another node may have delivered the event. The caller must hold mu.
func (p *Pollers) eventTime(x *poller, head uint64) (time.Time, bool) {
	at := sort.Search(len(p.marks), func(i int) bool { return p.marks[i].head > x.head })
	if at == 0 || at == len(p.marks) || p.marks[at].head > head || x.ended.Before(p.marks[at].at) {
		return time.Time{}, false
	}
	return p.marks[at].at, true
}
