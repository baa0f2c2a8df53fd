package refusals

import (
	"cmp"
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	keptPerSource = 100
	maxKept       = 5000 // of registered clients, and as many of other callers

	maxOfGateways        = 10_000 // of all gateways together
	keptPerGatewaySource = 1000   // a source may be a proxy, with all its callers
	// maxSameID limits what one gateway adds to the search for a request ID, so that it cannot bury the true answer.
	maxSameID = 3
)

// Recent remembers the latest refusals in a few megabytes. Those that gateways report have room of their own, which
// the gateways share evenly. The zero value is ready to use. It is safe for concurrent use.
type Recent struct {
	mu  sync.Mutex
	own pools

	gatewaysMu sync.Mutex
	gateways   map[string]*pools // by GatewayID
	ofGateways int

	arrivals atomic.Uint64
}

// pools keeps registered clients apart from other callers, who can invent any number of sources.
type pools struct{ registered, unregistered pool }

func (p *pools) of(r *Record) *pool {
	if r.IsRegistered {
		return &p.registered
	}
	return &p.unregistered
}

func (p *pools) count() int { return p.registered.count + p.unregistered.count }

// evict drops one record of the larger pool.
func (p *pools) evict() {
	if p.registered.count > p.unregistered.count {
		p.registered.evict()
	} else {
		p.unregistered.evict()
	}
}

// pool makes room at the cost of the source that has the most records.
type pool struct {
	sources map[source]*list.Element
	bySize  []*list.List // of *history, by number of records; the longest unchanged is first, and the last list is not empty
	count   int
}

type history struct {
	source  source
	records []*Record // oldest first
}

// Add keeps a cleaned record of this node, which the caller must not change afterwards.
func (k *Recent) Add(r *Record) {
	k.mu.Lock()
	defer k.mu.Unlock()
	r.arrival = k.arrivals.Add(1)
	p := k.own.of(r)
	if p.add(r, keptPerSource); p.count > maxKept {
		p.evict()
	}
}

// AddReported is Add for a record that a gateway has reported. It makes room at the cost of the gateway that has
// the most records.
func (k *Recent) AddReported(r *Record) {
	k.gatewaysMu.Lock()
	defer k.gatewaysMu.Unlock()
	if k.gateways == nil {
		k.gateways = map[string]*pools{}
	}
	r.arrival = k.arrivals.Add(1)
	p := cmp.Or(k.gateways[r.GatewayID], new(pools))
	k.gateways[r.GatewayID] = p
	k.ofGateways += p.of(r).add(r, keptPerGatewaySource)
	if k.ofGateways <= maxOfGateways {
		return
	}
	largest := r.GatewayID
	for id, other := range k.gateways {
		if other.count() > p.count() {
			largest, p = id, other
		}
	}
	k.ofGateways--
	if p.evict(); p.count() == 0 {
		delete(k.gateways, largest)
	}
}

// add keeps at most limit records of r's source. It returns by how many the pool has grown.
func (p *pool) add(r *Record, limit int) (grown int) {
	before := p.count
	h := p.take(r.narrowSource())
	if len(h.records) == limit {
		// A repeated cause replaces itself, so that a rare one stays.
		i := max(0, slices.IndexFunc(h.records[:limit/2], func(old *Record) bool { return old.Cause == r.Cause }))
		h.records = slices.Delete(h.records, i, i+1)
	}
	h.records = append(h.records, r)
	p.put(h)
	return p.count - before
}

// evict drops the oldest record of the largest source. The pool must not be empty.
func (p *pool) evict() {
	h := p.take(p.bySize[len(p.bySize)-1].Front().Value.(*history).source)
	h.records = slices.Delete(h.records, 0, 1)
	if len(h.records) < cap(h.records)/4 { // or many sources that were once large would each hold on to that room
		h.records = slices.Clone(h.records)
	}
	p.put(h)
}

// take removes the history of a source from the pool, or makes an empty one.
func (p *pool) take(s source) *history {
	element := p.sources[s]
	if element == nil {
		return &history{source: s}
	}
	h := element.Value.(*history)
	p.bySize[len(h.records)].Remove(element)
	p.count -= len(h.records)
	delete(p.sources, s)
	return h
}

// put undoes take.
func (p *pool) put(h *history) {
	if p.sources == nil {
		p.sources = map[source]*list.Element{}
	}
	if size := len(h.records); size > 0 {
		for len(p.bySize) <= size {
			p.bySize = append(p.bySize, list.New())
		}
		p.sources[h.source] = p.bySize[size].PushBack(h)
		p.count += size
	}
	for len(p.bySize) > 0 && p.bySize[len(p.bySize)-1].Len() == 0 {
		p.bySize = slices.Delete(p.bySize, len(p.bySize)-1, len(p.bySize))
	}
}

// Filter selects records. Empty fields match all of them.
type Filter struct {
	Owner                     Tenant // selects what this tenant's administrators may see
	Tenant, Client, RequestID string
	SkipsMistakes             bool // see Record.IsMistake
	Limit                     int
}

func (f *Filter) matches(r *Record) bool {
	fits := func(want, have string) bool { return want == "" || want == have }
	visible := f.Owner == Tenant{} || f.Owner == r.Owner
	skipped := f.SkipsMistakes && r.IsMistake
	return visible && !skipped && fits(f.Tenant, r.Tenant) && fits(f.Client, r.Client) && fits(f.RequestID, r.RequestID)
}

func (p *pools) find(f *Filter) (found []*Record) {
	for _, one := range [...]*pool{&p.registered, &p.unregistered} {
		for _, element := range one.sources {
			for _, r := range element.Value.(*history).records {
				if f.matches(r) {
					found = append(found, r)
				}
			}
		}
	}
	return found
}

// Find returns up to f.Limit matching records, newest first. The caller must not change them.
func (k *Recent) Find(f Filter) []*Record {
	k.mu.Lock()
	found := append([]*Record{}, k.own.find(&f)...)
	k.mu.Unlock()
	k.gatewaysMu.Lock()
	for _, p := range k.gateways {
		reported := p.find(&f)
		if f.RequestID != "" {
			reported = KeepNewest(reported, maxSameID)
		}
		found = append(found, reported...)
	}
	k.gatewaysMu.Unlock()
	found = KeepNewest(found, f.Limit)
	if f.Owner != (Tenant{}) {
		for i, r := range found {
			found[i] = new(*r)
			found[i].Detail = ""
		}
	}
	return found
}

// KeepNewest sorts records, newest first, and returns the first limit of them. Another node's records come without their
// arrival, and keep the order in which it has sent them.
func KeepNewest(records []*Record, limit int) []*Record {
	slices.SortStableFunc(records, func(a, b *Record) int {
		return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(a.Node, b.Node), cmp.Compare(b.arrival, a.arrival))
	})
	return records[:min(len(records), limit)]
}
