package tokens

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
)

// A new tenant gets only the key for its access token algorithm. Other keys are created when a client needs
// them, because most tenants never do and an RSA key takes about 0.1 s of CPU. The default tenant has all keys.

// EnsureKey creates a tenant's first signing key for alg if there is none, and returns a view that contains
// it. An empty alg means the tenant's default. Concurrent calls share one creation. It returns ErrNoKey if
// the tenant is missing or suspended.
func (j *KeyJob) EnsureKey(ctx context.Context, tenant, alg string) (*state.View, error) {
	v, err := j.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, fmt.Errorf("read the signing keys: %w", err)
	}
	t, ok := v.Tenant(tenant)
	alg = cmp.Or(alg, tenantAlg(t))
	if !ok || t.GetDisabled() || algIndex(alg) < 0 {
		return nil, ErrNoKey
	}
	if keyWith(v.SigningKeys(tenant), alg, keyActive) != nil {
		return v, nil
	}
	if err := j.first.do(ctx, tenant, alg, func() error { return j.addInShare(ctx, v, tenant, alg, "") }); err != nil {
		return nil, fmt.Errorf("create the first signing key %s of tenant %q: %w", alg, tenant, err)
	}
	return j.cfg.View(ctx, state.Linearizable)
}

// keyCreations tracks the signing keys that are being generated, so that concurrent requests for the same
// missing key wait for one result.
type keyCreations struct {
	mu      sync.Mutex
	running map[string]*keyCreation // by tenant and algorithm
}

// maxKeyCreations limits the number of queued key generations.
const maxKeyCreations = 1024

type keyCreation struct {
	done chan struct{}
	err  error
}

func (f *keyCreations) do(ctx context.Context, tenant, alg string, create func() error) error {
	key := tenant + "/" + alg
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
	for name, s := range all {
		if s.Describe().HoldsKeys() {
			queues[name] = fairshare.New(1, maxKeyCreations)
		}
	}
	return queues
}

// addInShare creates a signing key for a request. It first waits for the tenant's turn in a key generation
// queue.
func (j *KeyJob) addInShare(ctx context.Context, v *state.View, tenant, alg, signer string) error {
	at, err := j.placeKey(tenant, alg, signer, findPredecessor(v.SigningKeys(tenant), alg))
	if err != nil {
		return err
	}
	release, err := cmp.Or(j.queues[at.signer], j.queues[""]).AcquireSlot(ctx, tenant, 1)
	if err != nil {
		return err
	}
	defer release()
	return j.add(ctx, v, tenant, alg, signer)
}

// tenantAlg returns the tenant's default signing algorithm for access tokens.
func tenantAlg(t *state.Tenant) string {
	return cmp.Or(t.GetSettings().GetSigningAlg(), DefaultAlg)
}

// needsKey reports whether the tenant should have a signing key for alg.
func needsKey(t *state.Tenant, keys []*state.SigningKey, alg string) bool {
	if t.GetDeletion() != nil {
		return false
	}
	return t.GetId() == DefaultTenant || alg == tenantAlg(t) || findPredecessor(keys, alg) != nil
}

// nextStep returns when the next maintenance step of any signing key is due, in Unix milliseconds.
func (j *KeyJob) nextStep(v *state.View) int64 {
	next := int64(math.MaxInt64)
	for _, t := range v.Tenants() {
		keys := v.SigningKeys(t.GetId())
		for _, k := range keys {
			switch k.GetStatus() {
			case keyActive:
				next = min(next, j.stepAt(k, keyWith(keys, k.GetAlg(), keyNext)))
			case keyRetired, keyRevoked:
				next = min(next, k.GetGoneAt())
			}
		}
	}
	return next
}
