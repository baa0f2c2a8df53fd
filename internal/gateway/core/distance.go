package core

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

const (
	// surveyEvery is how often a gateway at a far node looks for a nearer one.
	surveyEvery = 10 * time.Second
	// nearby is the difference in round trips that is worth no move. Gateways stay spread over such nodes.
	nearby = 20 * time.Millisecond
	// maxSamples limits the requests of one measurement. The first may have to open a connection.
	maxSamples = 3
)

// distance is what the gateway knows about the way to a node.
type distance struct {
	region string
	// roundTrip is the shorter of the last two measurements, so that one slow moment moves no gateway. 0: unknown.
	roundTrip, latest time.Duration
}

// measure fetches a node's member list, and records the node's distance. Unlike a poll, that request does not
// wait for the leader.
func (g *Gateway) measure(ctx context.Context, url string) (members *wire.Members, err error) {
	shortest := time.Duration(math.MaxInt64)
	for i := 0; i < maxSamples && shortest > nearby; i++ {
		sent := g.cfg.Clock.Boot()
		if members, err = g.fetchMembers(ctx, url); err != nil {
			return nil, err
		}
		shortest = min(shortest, max(g.cfg.Clock.Boot()-sent, 1))
	}
	g.nodes.update(url, func(x *node) {
		x.distance = distance{region: members.Region, roundTrip: min(shortest, cmp.Or(x.latest, shortest)), latest: shortest}
	})
	return members, nil
}

// survey measures all nodes, unless none could be nearer than the current one. It offers the nearer ones to the
// syncer, which checks the age of their data before it moves.
func (g *Gateway) survey(ctx context.Context) {
	urls := g.nodes.listForSurvey()
	answered := make([]string, len(urls))
	var measuring sync.WaitGroup
	for i, url := range urls {
		measuring.Go(func() {
			if _, err := g.measure(ctx, url); err == nil {
				answered[i] = url
			}
		})
	}
	measuring.Wait()
	g.nodes.offerNearer(answered)
}

func (n *nodes) listForSurvey() (urls []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	current := n.find(n.current)
	if current == nil || len(n.list) == 1 || !n.isNearer(distance{region: n.region}, current.distance) {
		return nil
	}
	for _, x := range n.list {
		urls = append(urls, x.url)
	}
	return urls
}

// offerNearer keeps those of the nodes for takeNearer that are nearer than the current one.
func (n *nodes) offerNearer(urls []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nearer = nil
	current := n.find(n.current)
	if current == nil || current.roundTrip == 0 {
		return
	}
	for _, x := range n.listByDistance() {
		if slices.Contains(urls, x.url) && n.isNearer(x.distance, current.distance) {
			n.nearer = append(n.nearer, x.url)
		}
	}
}

// takeNearer returns the nearest node of the last survey that has not been tried yet, or "".
func (n *nodes) takeNearer() (url string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.nearer) > 0 {
		url, n.nearer = n.nearer[0], n.nearer[1:]
	}
	return url
}

// isNearer reports whether a is so much nearer than b that a move is worth it.
func (n *nodes) isNearer(a, b distance) bool {
	if order := n.regionRank(a) - n.regionRank(b); order != 0 {
		return order < 0
	}
	return b.roundTrip-a.roundTrip > max(nearby, b.roundTrip/4)
}

func (n *nodes) regionRank(d distance) int {
	if n.region == "" || d.region == n.region {
		return 0
	}
	return 1
}

// listByDistance sorts the nodes by region and then roughly by round trip. The caller must hold n.mu.
func (n *nodes) listByDistance() []*node {
	steps := func(x *node) int64 { return int64(cmp.Or(x.roundTrip, requestTimeout) / nearby) }
	return slices.SortedStableFunc(slices.Values(n.list), func(a, b *node) int {
		return cmp.Or(n.regionRank(a.distance)-n.regionRank(b.distance), cmp.Compare(steps(a), steps(b)))
	})
}
