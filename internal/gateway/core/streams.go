package core

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/subscription"
)

// reviewPause is how often the gateway looks at the clock for its streams. One timer does that for all of them, by the wall clock
// that their tokens expire by.
const reviewPause = 500 * time.Millisecond

// streams lists the requests under Watch, so that an idle one costs nothing (ADR 37).
//
// A stream is awake or it rests. An awake one is checked after every event. A resting one has passed a check, and nothing that
// concerns it has happened since. It wakes at such an event, when it is due, or when the gateway's data is out of date. Most requests
// end before their first review, and so are never indexed.
type streams struct {
	mu        sync.Mutex // also held while the view is replaced
	awake     streamSet
	reviewed  streamSet // at least once; these rest unless they are awake too
	byConcern map[digest]streamSet
	nextDue   int64 // in Unix seconds; no resting stream is due earlier
	isTicking bool
}

type streamSet map[*stream]struct{}

func (l *streams) init() {
	l.awake = streamSet{}
	l.reviewed = streamSet{}
	l.byConcern = map[digest]streamSet{}
}

func (g *Gateway) addStream(s *stream) {
	l := &g.streams
	l.mu.Lock()
	defer l.mu.Unlock()

	l.awake[s] = struct{}{}
	if !l.isTicking {
		l.isTicking = true
		time.AfterFunc(reviewPause, g.reviewStreams)
	}
}

func (l *streams) remove(s *stream) {
	l.mu.Lock()
	defer l.mu.Unlock()

	delete(l.awake, s)
	delete(l.reviewed, s)
	l.index(s, nil)
}

// index lists a stream under these concerns, and under no others. The caller must hold l.mu.
func (l *streams) index(s *stream, concerns []digest) {
	for _, id := range s.concerns {
		delete(l.byConcern[id], s)
		if len(l.byConcern[id]) == 0 {
			delete(l.byConcern, id)
		}
	}

	s.concerns = concerns
	for _, id := range concerns {
		if l.byConcern[id] == nil {
			l.byConcern[id] = streamSet{}
		}
		l.byConcern[id][s] = struct{}{}
	}
}

func (l *streams) isEmpty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.awake)+len(l.reviewed) == 0
}

// listAwake returns the streams that are awake, after it has woken all if wakeAll is true.
func (l *streams) listAwake(wakeAll bool) []*stream {
	l.mu.Lock()
	defer l.mu.Unlock()

	if wakeAll {
		maps.Copy(l.awake, l.reviewed)
	}
	return slices.Collect(maps.Keys(l.awake))
}

// reviewStreams starts the review of each stream that is awake or due. It repeats itself for as long as there are streams.
func (g *Gateway) reviewStreams() {
	outdated, now := g.isOutdated(), g.cfg.Clock.Now().Unix()
	l := &g.streams
	l.mu.Lock()
	defer l.mu.Unlock()

	if outdated {
		maps.Copy(l.awake, l.reviewed)
	}
	if now >= l.nextDue {
		l.wakeDue(now)
	}
	for s := range l.awake {
		if !s.isChecking {
			s.isChecking = true
			go s.review(now >= s.due)
		}
	}

	l.isTicking = len(l.awake)+len(l.reviewed) > 0
	if l.isTicking {
		time.AfterFunc(reviewPause, g.reviewStreams)
	}
}

// wakeDue wakes the streams that are due at a Unix time. The caller must hold l.mu.
func (l *streams) wakeDue(now int64) {
	l.nextDue = math.MaxInt64
	for s := range l.reviewed {
		if now >= s.due {
			l.awake[s] = struct{}{}
		} else {
			l.nextDue = min(l.nextDue, s.due)
		}
	}
}

// restStream ends the review of a stream that has passed in the view v. The stream stays awake if v has been replaced meanwhile.
func (g *Gateway) restStream(s *stream, v *view, concerns []digest, due int64) {
	l := &g.streams
	l.mu.Lock()
	defer l.mu.Unlock()

	s.isChecking = false
	s.due = due
	if _, isOpen := l.awake[s]; !isOpen || g.view.Load() != v {
		return
	}

	delete(l.awake, s)
	l.reviewed[s] = struct{}{}
	l.nextDue = min(l.nextDue, due)
	if !slices.Equal(s.concerns, concerns) {
		l.index(s, concerns)
	}
}

// replaceView stores the next view, and wakes the streams that it may end. Those are all if more has changed than the events say.
// Both happen under one lock, so that whoever sees the view also finds these streams awake.
func (g *Gateway) replaceView(next *view, events []wire.Event, concernsAll bool) {
	l := &g.streams
	l.mu.Lock()
	defer l.mu.Unlock()

	g.view.Store(next)
	if concernsAll {
		maps.Copy(l.awake, l.reviewed)
		return
	}
	for i := 0; i < len(events) && len(l.reviewed) > 0; i++ {
		for _, id := range g.cache.hash.concernsOfEvent(&events[i]) {
			maps.Copy(l.awake, l.byConcern[id])
		}
	}
}

// The kinds of concerns beside the targets of revocations. Their names leave out the tenant, since waking too many streams does no harm.
const (
	concernAPI     = "api"
	concernAPIKey  = "api key"
	concernHolder  = "holder"
	concernUnnamed = "unnamed callers of an API" // whom anybody's block refuses
)

func (h *hasher) hashConcern(kind, name string) digest { return h.hashTarget("", "", kind, name) }

// concernsOfEvent returns what an event changes. A stream that it may end has one of these in listConcerns.
func (h *hasher) concernsOfEvent(e *wire.Event) []digest {
	revoked := h.hashTarget(e.Tenant, e.Issuer, e.Kind, e.Target)
	switch {
	case isAPIKeyKind(e.Kind):
		return []digest{h.hashConcern(concernAPIKey, e.Target), revoked}
	case e.Kind == wire.KindAPI:
		return []digest{h.hashConcern(concernAPI, e.Target)}
	case e.Kind == wire.KindSubscriber:
		return []digest{h.hashConcern(concernHolder, e.Target)}
	case e.Kind == wire.KindSubscription:
		api, holder := subscription.SplitName(e.Target)
		return []digest{h.hashConcern(concernHolder, holder), h.hashConcern(concernUnnamed, api)}
	}
	return []digest{revoked}
}

// listConcerns returns what a stream with the entry e depends on, beside the key managers and the time.
func (s *stream) listConcerns(e *entry) []digest {
	h := &s.g.cache.hash
	concerns := []digest{h.hashConcern(concernAPI, s.request.API)}
	for _, t := range e.claims.targets {
		concerns = append(concerns, t.named, t.bare)
	}

	for _, holder := range e.caller.Holders() {
		concerns = append(concerns, h.hashConcern(concernHolder, holder))
	}
	if e.caller.IsUnnamed() {
		concerns = append(concerns, h.hashConcern(concernUnnamed, s.request.API))
	}
	if s.request.APIKey != "" {
		concerns = append(concerns, h.hashConcern(concernAPIKey, e.identity.TokenID))
	}
	return concerns
}
