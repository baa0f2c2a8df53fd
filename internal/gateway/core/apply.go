package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// isRevocationKind reports whether events of this kind revoke tokens.
func isRevocationKind(kind string) bool { return wire.HasKind(wire.RevocationKinds, kind) }

// add inserts a revocation event into the set. It must not run concurrently with other writes.
func (s *revset) add(h *hasher, e *wire.Event) {
	if e.Issuer == "" {
		s.bare.Store(true)
	} else {
		s.named.Store(true)
	}
	s.insertRecord(newRecord(h.hashTarget(e.Tenant, e.Issuer, e.Kind, e.Target), e.Seq, e.IssuedBefore, e.ExpiresAt))
}

// apply atomically applies a batch of events from a node. *since is the number of the last applied event:
// apply skips events up to that number and then advances it.
func (g *Gateway) apply(d *wire.Delta, since *uint64) error {
	g.mu.Lock()
	moved, err := g.applyLocked(d, since)
	g.mu.Unlock()
	if moved {
		g.notifySync()
	}
	return err
}

func (g *Gateway) applyLocked(d *wire.Delta, since *uint64) (moved bool, err error) {
	v := g.view.Load()
	next, err := v.withDelta(d, *since, &g.cache.hash, &g.cfg)
	if err != nil {
		return false, err
	}
	g.counts.pages.Add(1)
	g.confirmed.Store(true)
	if next.head < *since || next.head == *since && next.hash == v.hash {
		return false, nil
	}
	if g.cfg.CacheFile != "" {
		g.unsaved.add(d, v.keys.at)
	}
	*since = next.head
	g.publishView(next, d.Items...)
	return true, nil
}

// withDelta returns the view that follows from the events in d after number since. It adds the revocations to
// the set that both views share. After an error, nothing has changed.
func (v *view) withDelta(d *wire.Delta, since uint64, hash *hasher, cfg *Config) (next view, err error) {
	next = *v
	next.epoch = d.Epoch
	next.head = d.Next()
	next.hash = d.Hash
	if next.keys, _, err = v.keys.withKeys(d, since); err != nil { // keys missing from the events were already fetched
		return next, err
	}

	var adds []*wire.Event
	var changed []*wire.Event
	for i := range d.Items {
		e := &d.Items[i]
		switch {
		case e.Seq <= since:
		case e.Kind == wire.KindKeys: // handled by withKeys
		case isRegistryKind(e.Kind):
			changed = append(changed, e)
		case !isRevocationKind(e.Kind):
		default:
			next.keys.normalizeIssuer(e)
			adds = append(adds, e)
			if e.Kind == verify.KindAPIKey && (e.Issuer == "" || e.Issuer == ownIssuer) {
				changed = append(changed, e)
			}
		}
	}

	if len(adds) > 0 && v.set.len()+len(adds) > cfg.MaxRevocations {
		return next, errFull
	}
	if next.keys, err = next.keys.withRegistry(changed, cfg.Logger); err != nil {
		return next, err
	}
	for _, e := range adds {
		v.set.add(hash, e)
	}
	return next, nil
}

// needsKeys looks in the event batch d, after event number `since`, for signing key changes that omit the
// keys themselves. It returns the number of the last one, or 0. Fetch the keys before acknowledging that
// event: nodes take an acknowledgment to mean that the gateway already uses them.
func (g *Gateway) needsKeys(d *wire.Delta, since uint64) (seq uint64) {
	_, seq, err := g.view.Load().keys.withKeys(d, since)
	if err != nil { // fall back to the full key document
		return d.Next()
	}
	return seq
}

// installSnapshot replaces the gateway's data with a snapshot from a node, but keeps known revocations that
// have not expired. `set` holds the snapshot's revocations, and `changed` its key managers and APIs.
func (g *Gateway) installSnapshot(at snapshotInfo, set *revset, changed []*wire.Event) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.view.Load()
	if g.confirmed.Load() && at.IsBefore(v.epoch, v.head) {
		return errBehind // the head never goes back
	}
	cutoff := g.sweepCutoff()
	keys, err := v.keys.replaceRegistry(changed, g.cfg.Logger)
	if err != nil {
		return err
	}
	v.set.eachRecord(func(r *record) {
		if !r.isExpired(cutoff) {
			set.insertRecord(*r)
		}
	})
	set.named.Store(set.named.Load() || v.set.named.Load())
	set.bare.Store(set.bare.Load() || v.set.bare.Load())
	g.confirmed.Store(true)
	g.unsaved = unsaved{whole: true}
	g.publishView(view{epoch: at.Epoch, head: at.Head, hash: at.hash, set: set, keys: keys, made: at.made})
	return nil
}

// sweepExpired drops revocations that expired before a cutoff: the current time minus the allowed clock skew.
// The gateway then rejects all tokens that expired before the cutoff, so setting the system clock back cannot
// make a revoked token valid.
func (g *Gateway) sweepExpired() {
	g.cache.sweep()
	if at := g.freshAt.Load(); at != nil && g.cfg.Clock.isWithin(*at, g.cfg.Clock.Now(), g.cfg.MaxStaleness) {
		g.early.sweep(g.view.Load(), g.sweepCutoff()-int64(g.cfg.MaxStaleness.Seconds()))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	cutoff := g.sweepCutoff()
	next := *g.view.Load()
	next.swept = max(next.swept, cutoff)
	next.keys = next.keys.withoutExpiredAPIKeys(cutoff)
	g.publishView(next)
	next.set.sweepExpired(cutoff)
}

// clockWentBack reports whether the system clock now shows a time before the last removal of expired
// revocations. If so, some revocations may have been removed too early.
func (g *Gateway) clockWentBack() bool {
	return g.sweepCutoff()+wire.RevocationRetention < g.view.Load().swept
}

// resetPosition forgets the position in the cluster's event log, but no revocation.
func (g *Gateway) resetPosition() {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.view.Load()
	next := *v
	next.epoch = 0
	next.head = 0
	next.hash = ""
	next.keys = v.keys.withoutPosition()
	g.publishView(next)
}

// sweepCutoff returns the Unix time up to which expired revocations may be dropped: the current time minus
// the allowed clock skew.
func (g *Gateway) sweepCutoff() int64 { return g.cfg.Clock.Now().Unix() - g.skew }

// resetView discards all data that was loaded from the cache file.
func (g *Gateway) resetView() {
	g.mu.Lock()
	defer g.mu.Unlock()
	keys, err := newKeyring(g.cfg.APIs)
	if err != nil { // New has validated these APIs
		panic("gateway: " + err.Error())
	}
	g.publishView(view{set: newRevset(), keys: keys})
	g.cached.Store(false)
}

// setKeys installs the public signing keys that a node sent. If the gateway already has newer keys, setKeys
// keeps those and returns errBehind to report that the node is out of date. It returns nil instead if the
// newer keys came from the gateway's cache file and no node has confirmed them yet.
func (g *Gateway) setKeys(doc *wire.Keys) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	next := *g.view.Load()
	if doc.Head < next.keys.at {
		if g.confirmed.Load() {
			return errBehind
		}
		return nil
	}

	keys, err := next.keys.withDocument(doc)
	if err != nil {
		g.counts.badAnswers.Add(1)
		return fmt.Errorf("keys: %w", err)
	}

	if coversMore(keys.covers, next.keys.covers) {
		// The gateway lacks the revocations of the new tenants, and their receipts do not wait for it yet.
		g.setAdmission(unrecorded)
		g.recordedAs.Store(nil)
		if err := g.process.suspend(); err != nil {
			return fmt.Errorf("write the process file: %w", err)
		}
	}

	if keys.covers != next.keys.covers || !maps.Equal(keys.verifiers, next.keys.verifiers) {
		g.unsaved = unsaved{whole: true}
	}
	next.keys = keys
	g.publishView(next)
	return nil
}

// coversMore reports whether next names a tenant that old lacks. Both are values of wire.Keys.Covers.
func coversMore(next, old string) bool {
	if old == "" || old == wire.AllTenants {
		return false
	}
	known := strings.Fields(old)
	return slices.ContainsFunc(strings.Fields(next), func(tenant string) bool { return !slices.Contains(known, tenant) })
}

// markFresh records an instant at which the gateway's data was up to date. A node answers a poll only after the
// cluster has recorded its sender, so this also admits the gateway, unless it was suspended since it sent the poll.
func (g *Gateway) markFresh(sender *processID, sent instant) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if sender != g.process.current.Load() {
		return
	}
	g.recordedAs.Store(sender)
	g.setAdmission(admitted)
	if old := g.freshAt.Load(); old == nil || sent.boot > old.boot {
		g.freshAt.Store(&sent)
	}
	g.renewLease()
	g.cutOffNode.Store(nil)
}

func (g *Gateway) notifySync() {
	if g.cfg.OnSync != nil {
		v := g.view.Load()
		g.cfg.OnSync(v.epoch, v.head)
	}
}

const (
	refreshPause = 5 * time.Second // minimum time between refreshes for unknown keys
	maxWaiting   = 64              // callers that may wait for a refresh
)

// refresher limits key fetches for unknown key IDs to one per refreshPause. Between fetches, tokens with an
// unknown ID are rejected. The IDs are not remembered, so an attacker cannot fill memory with them.
type refresher struct {
	mu      sync.Mutex
	began   bool
	last    time.Duration
	flight  chan struct{}
	waiting int
}

// refreshFor fetches the signing keys of p's issuer again, after none has verified a token with this kid. Third-party keys
// are fetched through a Keyraft node, because gateways never contact third parties.
func (g *Gateway) refreshFor(ctx context.Context, p *verifier, kid string) {
	if p.refresh == nil {
		g.refresh.fetchOnce(ctx, g.cfg.Clock, func(ctx context.Context) {
			g.counts.keyRefreshes.Add(1)
			if err := g.fetchKeys(ctx); err != nil {
				g.cfg.Logger.Warn("keys could not be refreshed for an unknown kid", "error", err)
			}
		})
		return
	}

	p.refresh.fetchOnce(ctx, g.cfg.Clock, func(ctx context.Context) {
		g.counts.keyRefreshes.Add(1)
		if err := g.fetchForeign(ctx, p.manager, kid); err != nil && !errors.Is(err, errBehind) {
			g.cfg.Logger.Warn("keys of a key manager could not be refreshed after a failed signature", "key_manager", p.manager.Name, "error", err)
		}
	})
}

// fetchOnce lets concurrent callers share one call of fetch. The first caller runs it, and the others wait for it
// until ctx ends. fetchOnce returns at once if fetch ran too recently, or too many callers are waiting.
func (r *refresher) fetchOnce(ctx context.Context, clock Clock, fetch func(context.Context)) {
	r.mu.Lock()
	now := clock.Boot()
	if flight := r.flight; flight != nil {
		if r.waiting >= maxWaiting {
			r.mu.Unlock()
			return
		}
		r.waiting++
		r.mu.Unlock()
		select {
		case <-flight:
		case <-ctx.Done():
		}
		return
	}

	if r.began && now-r.last < refreshPause {
		r.mu.Unlock()
		return
	}
	flight := make(chan struct{})
	r.began = true
	r.last = now
	r.flight = flight
	r.waiting = 0
	r.mu.Unlock()

	defer func() {
		r.mu.Lock()
		r.flight = nil
		r.mu.Unlock()
		close(flight)
	}()
	fetch(context.WithoutCancel(ctx))
}

// fetchForeign asks a node to refetch the signing keys of the third-party key manager m, to find the key ID
// kid. It installs the keys that the node returns. It returns errBehind if the node's data is older than the
// gateway's.
func (g *Gateway) fetchForeign(ctx context.Context, m *match.Manager, kid string) error {
	urls := g.nodes.preferredURLs(1)
	if len(urls) == 0 {
		return errors.New("no node is known")
	}
	body, err := g.client.postForm(ctx, urls[0]+"/gateway/v1/key-managers/refresh",
		url.Values{"tenant": {m.Tenant}, "key_manager": {m.Name}, "kid": {kid}}, wire.MaxDeltaBytes)
	if err != nil {
		return err
	}

	d, err := wire.ParseJSON(body)
	if err != nil {
		return err
	}
	if len(d.Items) != 1 || d.Items[0].Kind != wire.KindManager {
		return fmt.Errorf("%w: the answer is not one key manager", wire.ErrInvalid)
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	next := *g.view.Load()
	if d.Cluster != g.clusterID() || d.Epoch != next.epoch || d.Head < next.head {
		return errBehind
	}

	if next.keys, err = next.keys.withFetchedManager(&d.Items[0], g.cfg.Logger); err != nil {
		return err
	}
	g.publishView(next, d.Items...)
	return nil
}

func (g *Gateway) fetchKeys(ctx context.Context) error {
	urls := g.nodes.preferredURLs(1)
	if len(urls) == 0 {
		return errors.New("no node is known")
	}
	before := g.view.Load()
	doc, err := g.client.fetchKeys(ctx, g.cfg.Clock, urls[0])
	if err != nil {
		return err
	}
	if doc.Cluster != g.clusterID() {
		return errors.New("the node belongs to another cluster")
	}
	if doc.Epoch < before.epoch || doc.Epoch == before.epoch && doc.Head < before.head {
		return errBehind
	}
	return g.setKeys(doc)
}
