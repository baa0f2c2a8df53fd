package gatewayapi

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// deltaKey is the cache key of a gateway poll response. Polls with the same key get the same response.
type deltaKey struct {
	epoch, since, head uint64
	tenants, kinds     string
	proto              bool
}

// maxCachedDeltas and maxCachedBytes limit the size of the delta cache.
const (
	maxCachedDeltas = 64
	maxCachedBytes  = 16 << 20
)

// deltaCache caches recent responses to gateways' event polls. The first request encodes a response, and
// concurrent identical requests wait for it.
type deltaCache struct {
	mu    sync.Mutex
	bytes int
	byKey map[deltaKey]*encodedDelta
	order []deltaKey // oldest first
}

type encodedDelta struct {
	done chan struct{}
	body []byte
	err  error
}

func newDeltaCache() *deltaCache { return &deltaCache{byKey: make(map[deltaKey]*encodedDelta)} }

// get returns the cached gateway poll response for key. On a cache miss it calls build.
func (d *deltaCache) get(ctx context.Context, key deltaKey, build func() ([]byte, error)) ([]byte, error) {
	d.mu.Lock()
	have := d.byKey[key]
	if have != nil {
		d.mu.Unlock()
		select {
		case <-have.done: // the usual case needs no ctx.Done, which starts a timer
			return have.body, have.err
		default:
		}
		select {
		case <-have.done:
			return have.body, have.err
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	entry := &encodedDelta{done: make(chan struct{}), err: errUnfinished}
	d.byKey[key] = entry
	d.mu.Unlock()
	defer func() { // release the waiters even if build panics
		d.storeDelta(key, entry)
		close(entry.done)
	}()
	entry.body, entry.err = build()
	return entry.body, entry.err
}

var errUnfinished = errors.New("the delta could not be encoded")

// storeDelta caches an encoded poll response and evicts the oldest entries. It does not keep a response that
// failed to encode or is very large.
func (d *deltaCache) storeDelta(key deltaKey, e *encodedDelta) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e.err != nil || len(e.body) > maxCachedBytes/4 {
		delete(d.byKey, key)
		return
	}
	d.order = append(d.order, key)
	d.bytes += len(e.body)
	for len(d.order) > maxCachedDeltas || d.bytes > maxCachedBytes {
		d.bytes -= len(d.byKey[d.order[0]].body)
		delete(d.byKey, d.order[0])
		d.order = d.order[1:]
	}
}

// encodeDelta returns the encoded events that answer the poll q, from the cache if possible.
func (a *api) encodeDelta(ctx context.Context, v *state.View, gw *caller, q *pollRequest) ([]byte, error) {
	key := deltaKey{v.Epoch(), q.since, v.Head(), strings.Join(gw.tenants, "\x00"), q.kinds, q.proto}
	return a.deltas.get(ctx, key, func() ([]byte, error) {
		d, err := a.collectEvents(v, gw, q)
		if err != nil {
			return nil, err
		}
		if q.proto {
			return d.AppendProto(nil), nil
		}
		return d.AppendJSON(nil), nil
	})
}

// collectEvents reads one page of the events after event number q.since that the caller may see. The page may
// include events newer than v, but none from after a later restore from backup.
func (a *api) collectEvents(v *state.View, gw *caller, q *pollRequest) (*wire.Delta, error) {
	cluster := v.Cluster()
	d := &wire.Delta{Cluster: cluster.GetId(), Epoch: v.Epoch(), Head: v.Head()}
	if v.Head() == q.since {
		var err error
		d.Hash, err = a.hashAt(v, v.SpanAt, gw, d.Head)
		return d, err
	}

	l, err := v.OpenLog()
	if err != nil {
		return nil, err
	}
	defer l.Close()
	// The log may be newer than v. A gateway that skipped this snapshot would keep a deleted tenant's API keys.
	if l.Epoch == v.Epoch() && q.since < l.Floor {
		return nil, compactedError(v)
	}

	size := 0
	lacksManagers := q.kinds != "" && !wire.HasKind(q.kinds, wire.KindManager)
	var unreadable error
	err = l.EachAfter(q.since, func(e *state.Event) bool {
		if lacksManagers && e.GetKind() == wire.KindManager && e.GetTarget() == state.ResidentKeyManager {
			e.Kind = keysKind // the issuer says whether it is disabled
			e.Target = e.GetTenant()
		}
		if !gw.canSeeEvent(e) || q.kinds != "" && !strings.Contains(","+q.kinds+",", ","+e.GetKind()+",") {
			return true
		}
		if len(d.Items) == a.PageItems || size > a.PageBytes {
			d.Truncated = true
			return false
		}

		item := gatewayform.Event(e)
		if item.Issuer == "" && !q.proto && !isRegistryKind(item.Kind) {
			item.Issuer = tokens.IssuerOf(cluster, item.Tenant)
		}
		switch {
		case isRegistryKind(item.Kind):
			unreadable = gatewayform.FillRegistryEvent(v, l, e, &item, a.Claims)
		case item.Kind == keysKind:
			unreadable = a.fillKeys(e, &item)
		}
		if unreadable != nil {
			return false
		}

		d.Items = append(d.Items, item)
		size += 160 + len(item.Tenant) + len(item.Issuer) + len(item.Target) + len(item.Data)
		return true
	})
	if err = errors.Join(err, unreadable); err != nil {
		return nil, err
	}

	d.Epoch = l.Epoch
	d.Head = l.Head
	if d.Hash, err = a.hashAt(v, l.SpanAt, gw, d.Next()); err != nil {
		return nil, err
	}
	return d, d.Check()
}
