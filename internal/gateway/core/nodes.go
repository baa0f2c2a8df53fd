package core

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// nodes selects the node to contact. It prefers nodes with few failures, then near ones, and backs off from failed
// nodes. The initial order is random, to spread the load.
type nodes struct {
	mu      sync.Mutex
	clock   Clock
	list    []*node
	current string
	turn    int      // of nextOther
	region  string   // of the gateway
	next    string   // see prefer
	nearer  []string // see takeNearer
}

type node struct {
	distance
	url     string
	sources source // discovery sources that list this node
	listed  bool   // in the configuration
	fails   int
	until   time.Duration // end of the backoff, on the boot clock
	why     string
}

// source is a bit mask of the ways in which a node was discovered.
type source uint8

const (
	byGossip source = 1 << iota
	byMembers
)

const (
	firstPause = 50 * time.Millisecond
	maxPause   = 5 * time.Second
	maxNodes   = 64
)

func newNodes(urls []string, region string, clock Clock) *nodes {
	n := &nodes{clock: clock, region: region}
	for _, u := range urls {
		n.list = append(n.list, &node{url: strings.TrimRight(u, "/"), listed: true})
	}
	rand.Shuffle(len(n.list), func(i, j int) { n.list[i], n.list[j] = n.list[j], n.list[i] })
	return n
}

// pickNode returns the next node to sync from. If all nodes are in backoff, it returns "" and the time to
// wait.
func (n *nodes) pickNode() (url string, wait time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if url, n.next = n.next, ""; n.find(url) != nil {
		return url, 0
	}
	now := n.clock.Boot()
	wait = maxPause
	var best *node
	for _, x := range n.listByDistance() {
		if x.until > now {
			wait = min(wait, x.until-now)
			continue
		}
		if best == nil || x.fails < best.fails {
			best = x
		}
	}
	if best == nil {
		return "", wait
	}
	return best.url, 0
}

// nextOther returns the nodes other than url in turn, or "" if there is none.
func (n *nodes) nextOther(url string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	for range n.list {
		n.turn++
		if x := n.list[n.turn%len(n.list)]; x.url != url {
			return x.url
		}
	}
	return ""
}

// prefer makes a node the next one that pickNode returns.
func (n *nodes) prefer(url string) {
	n.markHealthy(url)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.next = url
}

// find returns the node with a URL, or nil. The caller must hold n.mu.
func (n *nodes) find(url string) *node {
	if i := slices.IndexFunc(n.list, func(x *node) bool { return x.url == url }); i >= 0 {
		return n.list[i]
	}
	return nil
}

// update changes the node with a URL, if it is still known.
func (n *nodes) update(url string, change func(*node)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, x := range n.list {
		if x.url == url {
			change(x)
		}
	}
}

// setCurrent records the node that the gateway syncs from, or none if url is empty. It reports whether this
// is a switch to another node.
func (n *nodes) setCurrent(url string) (changed bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	changed = url != "" && url != n.current
	n.current = url
	n.nearer = nil
	return changed
}

// markHealthy clears a node's failure count and backoff.
func (n *nodes) markHealthy(url string) {
	n.update(url, func(x *node) {
		x.fails = 0
		x.until = 0
		x.why = ""
	})
}

// markFailed records a node's failure and starts an exponential backoff from 50 ms to 5 s. Jitter shortens it
// by up to half.
func (n *nodes) markFailed(url, problem string) {
	n.update(url, func(x *node) {
		pause := min(firstPause<<min(x.fails, 10), maxPause)
		x.fails++
		x.until = n.clock.Boot() + pause - rand.N(pause/2)
		x.why = problem
	})
}

// extendBackoff makes a node's backoff last for at least the given time from now.
func (n *nodes) extendBackoff(url string, pause time.Duration) {
	n.update(url, func(x *node) {
		x.until = max(x.until, n.clock.Boot()+pause)
	})
}

// preferredURLs returns up to limit nodes to try for one request, starting with the current node.
func (n *nodes) preferredURLs(limit int) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	urls := make([]string, 0, limit)
	if n.current != "" {
		urls = append(urls, n.current)
	}
	sorted := n.listByDistance()
	for fails := 0; fails < 2 && len(urls) < limit; fails++ { // healthy ones first
		for _, x := range sorted {
			if len(urls) < limit && x.url != n.current && (x.fails > 0) == (fails > 0) {
				urls = append(urls, x.url)
			}
		}
	}
	return urls
}

// setDiscovered replaces the node URLs from one discovery source. It drops nodes that no source lists, except
// configured nodes and the current node.
func (n *nodes) setDiscovered(origin source, urls []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	named := make(map[string]bool, len(urls))
	for _, u := range urls {
		named[strings.TrimRight(u, "/")] = true
	}
	kept := n.list[:0]
	for _, x := range n.list {
		x.sources &^= origin
		if named[x.url] {
			x.sources |= origin
		}
		if x.listed || x.sources != 0 || x.url == n.current {
			kept = append(kept, x)
		}
		delete(named, x.url)
	}
	clear(n.list[len(kept):])
	n.list = kept
	for u := range named {
		if len(n.list) < maxNodes {
			n.list = append(n.list, &node{url: u, sources: origin})
		}
	}
}

func (n *nodes) listStatus() (current string, all []NodeStatus) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, x := range n.list {
		all = append(all, NodeStatus{
			URL: x.url, Following: x.url == n.current, Failures: x.fails, Problem: x.why,
			Region: x.region, RoundTripMS: float64(x.roundTrip.Microseconds()) / 1000,
			FromGossip: !x.listed && x.sources&byGossip != 0, FromMembers: !x.listed && x.sources&byMembers != 0,
		})
	}
	return n.current, all
}
