package refusals

import (
	"cmp"
	"container/list"
	"slices"
	"sync"
)

const (
	keptPerSource = 100
	maxKept       = 5000 // of registered clients, and as many of other callers
)

// Recent remembers the latest refusals in a few megabytes. The zero value is ready to use. It is safe for
// concurrent use.
type Recent struct {
	mu                    sync.Mutex
	registered, strangers pool
}

// pool makes room at the cost of the source that has the most records.
type pool struct {
	sources map[source]*list.Element
	bySize  [keptPerSource + 1]list.List // of *history, by number of records; the longest unchanged is first
	count   int
}

type history struct {
	source  source
	records []*Record // oldest first
}

// Add keeps a cleaned record, which the caller must not change afterwards.
func (k *Recent) Add(r *Record) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := &k.strangers
	if r.IsRegistered {
		p = &k.registered
	}
	h := p.take(r.source())
	if len(h.records) == keptPerSource {
		// A repeated cause replaces itself, so that a rare one stays.
		i := max(0, slices.IndexFunc(h.records[:keptPerSource/2], func(old *Record) bool { return old.Cause == r.Cause }))
		h.records = slices.Delete(h.records, i, i+1)
	}
	h.records = append(h.records, r)
	p.put(h)
	for size := keptPerSource; p.count > maxKept; size-- {
		if largest := p.bySize[size].Front(); largest != nil {
			h = p.take(largest.Value.(*history).source)
			h.records = slices.Delete(h.records, 0, 1)
			p.put(h)
		}
	}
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

func (p *pool) put(h *history) {
	if p.sources == nil {
		p.sources = map[source]*list.Element{}
	}
	if len(h.records) > 0 {
		p.sources[h.source] = p.bySize[len(h.records)].PushBack(h)
		p.count += len(h.records)
	}
}

// Filter selects records. Empty fields match all of them.
type Filter struct {
	Owner                     Tenant // selects what this tenant's administrators may see
	Tenant, Client, RequestID string
	Limit                     int
}

func (f *Filter) matches(r *Record) bool {
	fits := func(want, have string) bool { return want == "" || want == have }
	isVisible := f.Owner == Tenant{} || f.Owner == r.Owner
	return isVisible && fits(f.Tenant, r.Tenant) &&
		fits(f.Client, r.Client) && fits(f.RequestID, r.RequestID)
}

// Find returns up to f.Limit matching records, newest first. The caller must not change them.
func (k *Recent) Find(f Filter) []*Record {
	found := []*Record{}
	k.mu.Lock()
	for _, p := range [...]*pool{&k.registered, &k.strangers} {
		for _, element := range p.sources {
			for _, r := range element.Value.(*history).records {
				if f.matches(r) {
					found = append(found, r)
				}
			}
		}
	}
	k.mu.Unlock()
	found = KeepNewest(found, f.Limit)
	if f.Owner != (Tenant{}) {
		for i, r := range found {
			found[i] = new(*r)
			found[i].Detail = ""
		}
	}
	return found
}

// KeepNewest sorts records, newest first, and returns the first limit of them.
func KeepNewest(records []*Record, limit int) []*Record {
	slices.SortFunc(records, func(a, b *Record) int { return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(b.RequestID, a.RequestID)) })
	return records[:min(len(records), limit)]
}
