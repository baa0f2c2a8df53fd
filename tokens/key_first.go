package tokens

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
)

// EnsureKey makes a key for alg sign at once if none does, and returns a view that contains it. An empty alg means
// the tenant's own. Concurrent calls share one creation. It returns ErrNoKey if the tenant is missing or suspended,
// or does not allow alg.
func (j *KeyJob) EnsureKey(ctx context.Context, tenant, alg string) (*state.View, error) {
	v, err := j.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, fmt.Errorf("read the signing keys: %w", err)
	}
	t := v.Tenant(tenant)
	return j.ensureKey(ctx, v, t, cmp.Or(alg, t.WantedAlg()), true)
}

// ensureKey publishes a key for alg if t has none, and returns a view that contains it. With atOnce, the key signs
// even if caches may lack it.
func (j *KeyJob) ensureKey(ctx context.Context, v *state.View, t *state.Tenant, alg string, atOnce bool) (*state.View, error) {
	tenant := t.GetId()
	if t == nil || t.GetDisabled() || state.AlgIndex(alg) < 0 {
		return nil, ErrNoKey
	}
	var err error
	if findNewestKey(v.SigningKeys(tenant), alg) == nil {
		if !t.AllowsAlg(alg) {
			return nil, ErrNoKey
		}
		order := keyOrder{tenant: tenant, alg: alg, atOnce: atOnce}
		if err := j.addFirst(ctx, order, j.addInShare); err != nil {
			return nil, fmt.Errorf("create the first signing key %s of tenant %q: %w", alg, tenant, err)
		}
		if v, err = j.cfg.View(ctx, state.Linearizable); err != nil {
			return nil, err
		}
	}
	waiting := findWaitingKey(v.SigningKeys(tenant), alg)
	if waiting == nil || !atOnce {
		return v, nil
	}
	if err := j.activate(ctx, waiting, true); err != nil {
		return nil, fmt.Errorf("activate the first signing key %s of tenant %q: %w", alg, tenant, err)
	}
	return j.cfg.View(ctx, state.Linearizable)
}

// addFirst calls add for the first key of an algorithm, unless Run or a request at this node is quicker. A second
// key would be refused, but stay in its device.
func (j *KeyJob) addFirst(ctx context.Context, o keyOrder, add func(context.Context, *state.View, keyOrder) error) error {
	return j.first.do(ctx, o.tenant+"/"+o.alg, func() error {
		v, err := j.cfg.View(ctx, state.Stale)
		if err != nil || findNewestKey(v.SigningKeys(o.tenant), o.alg) != nil {
			return err
		}
		return add(ctx, v, o)
	})
}

// findWaitingKey returns the next key for alg if no key of alg signs yet, and otherwise nil.
func findWaitingKey(keys []*state.SigningKey, alg string) *state.SigningKey {
	if keyWith(keys, alg, keyActive) != nil {
		return nil
	}
	return keyWith(keys, alg, keyNext)
}

// fetchTimeout limits how long a request for a JWK set waits for NoteFetch, and fetchPause is the time without
// another attempt after a failure.
const fetchTimeout, fetchPause = 2 * time.Second, 5 * time.Second

// NoteFetch records that the tenant's JWK set is about to be served, which takes one write in the tenant's life. It
// returns the view to serve, and false if nothing was recorded, in which case caches must not keep the set for long.
func (j *KeyJob) NoteFetch(v *state.View, tenant string) (*state.View, bool) {
	cluster := v.Cluster()
	if t := v.Tenant(tenant); state.KeysMayBeCached(cluster, t) {
		return v, true
	} else if t.GetDeletion() != nil || j.cfg.Now().UnixMilli() < j.noFetchUntil.Load() {
		return v, false
	}

	// The write is the server's own, so it carries nothing of the request.
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	err := j.first.do(ctx, tenant, func() error { return j.cfg.Propose.Commit(ctx, &command.NoteKeySetUse{Tenant: tenant, Fetched: true}) })
	if err == nil {
		if fresh, err := j.cfg.View(ctx, state.Stale); err == nil { // it has every key that began to sign before the note
			return fresh, true
		}
	}

	j.noFetchUntil.Store(j.cfg.Now().Add(fetchPause).UnixMilli())
	return v, false
}

// keyCreations tracks the signing keys that are being generated, so that concurrent requests for the same
// missing key wait for one result.
type keyCreations struct {
	mu      sync.Mutex
	running map[string]*keyCreation // by tenant and algorithm; NoteFetch uses the tenant alone
}

// maxKeyCreations limits the number of queued key generations.
const maxKeyCreations = 1024

type keyCreation struct {
	done chan struct{}
	err  error
}

func (f *keyCreations) do(ctx context.Context, key string, create func() error) error {
	f.mu.Lock()
	if other := f.running[key]; other != nil {
		f.mu.Unlock()
		select {
		case <-other.done:
			return other.err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	creation := &keyCreation{done: make(chan struct{}), err: context.Canceled}
	f.running[key] = creation
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		delete(f.running, key)
		f.mu.Unlock()
		close(creation.done)
	}()
	creation.err = create()
	return creation.err
}

// newGenerationQueues returns a queue for each device, and one under "" for the keys that the node generates. A
// slow device thus delays only its own keys. In a queue, each tenant generates one key at a time, so it cannot
// starve other tenants.
func newGenerationQueues(all signers.Set) map[string]*fairshare.Queue {
	queues := map[string]*fairshare.Queue{"": fairshare.New(1, maxKeyCreations)}
	for name := range all {
		queues[name] = fairshare.New(1, maxKeyCreations)
	}
	return queues
}

// addInShare creates a signing key for a request. It first waits for the tenant's turn in a key generation
// queue.
func (j *KeyJob) addInShare(ctx context.Context, v *state.View, o keyOrder) error {
	at, err := j.placeKey(o.tenant, o.alg, o.signer, findPredecessor(v.SigningKeys(o.tenant), o.alg))
	if err != nil {
		return err
	}
	release, err := cmp.Or(j.queues[at], j.queues[""]).AcquireSlot(ctx, o.tenant, 1)
	if err != nil {
		return err
	}
	defer release()
	return j.add(ctx, v, o)
}

// nextStep returns when the next maintenance step of any signing key is due, in Unix milliseconds.
func (j *KeyJob) nextStep(v *state.View, now int64) int64 {
	next := int64(math.MaxInt64)
	for _, t := range v.Tenants() {
		keys := v.SigningKeys(t.GetId())
		for _, k := range keys {
			switch k.GetStatus() {
			case keyActive:
				next = min(next, j.stepAt(k, keyWith(keys, k.GetAlg(), keyNext)))
				if k.GetKnownAt() != 0 {
					next = min(next, k.GetKnownAt())
				}
			case keyNext:
				if findWaitingKey(keys, k.GetAlg()) != nil {
					next = min(next, k.GetSignsFrom(), now+waitingInterval)
				}
			case keyRetired, keyRevoked:
				next = min(next, max(k.GetGoneAt(), now+waitingInterval))
			}
		}
	}
	return next
}
