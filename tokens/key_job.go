package tokens

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
)

// The statuses of a signing key, in lifecycle order.
const (
	keyNext    = "next"
	keyActive  = "active"
	keyRetired = "retired"
	keyRevoked = "revoked"
	keyExpired = "expired" // the row only names the signer of an algorithm that is out of use
)

// KeyJobConfig holds the dependencies and the schedule of a KeyJob, the background job that rotates signing
// keys.
type KeyJobConfig struct {
	View    state.ViewFunc
	Propose command.Propose
	Ring    *seal.Keyring
	Now     func() time.Time
	RSAKeys RSAKeySource // nil: GenerateRSAKey

	Rotation time.Duration // how long a key signs; 0: 90 days
	Lead     time.Duration // how long before rotation the successor is published; 0: 7 days
	CacheFor time.Duration // how long a JWKS may be cached; 0: 5 minutes
	// MinPublication is the shortest time for which a successor is published, also in a manual rotation. It is
	// meant for verifiers that ignore Cache-Control. 0: twice CacheFor.
	MinPublication time.Duration

	Signers       signers.Set // the node's external signers
	DefaultSigner string      // name of the signer for first keys; "": the built-in signer
}

func (c KeyJobConfig) withDefaults() (KeyJobConfig, error) {
	if c.View == nil || c.Propose == nil || c.Ring == nil || c.Now == nil {
		return c, errors.New("tokens: KeyJobConfig needs View, Propose, Ring and Now")
	}
	if c.Rotation < 0 || c.Lead < 0 || c.CacheFor < 0 {
		return c, errors.New("tokens: rotation, lead and cache time of signing keys must not be negative")
	}

	if c.RSAKeys == nil {
		c.RSAKeys = GenerateRSAKey
	}
	c.Rotation = cmp.Or(c.Rotation, 90*24*time.Hour)
	c.CacheFor = cmp.Or(c.CacheFor, DefaultJWKSCache)
	c.Lead = cmp.Or(c.Lead, min(7*24*time.Hour, c.Rotation/2))
	c.Lead = max(c.Lead, c.minPublication())
	if c.Lead >= c.Rotation {
		return c, fmt.Errorf("signing keys rotate every %s, but a successor must be published for %s first; rotate less often or shorten the JWKS cache time", c.Rotation, c.Lead)
	}
	return c, nil
}

// minPublication returns how long a key must be published before it signs. It is at least twice the JWKS cache
// time, so every verifier that follows Cache-Control has fetched the key.
func (c KeyJobConfig) minPublication() time.Duration { return max(2*c.CacheFor, c.MinPublication) }

// DefaultJWKSCache is how long a JWKS may be cached.
const DefaultJWKSCache = 5 * time.Minute

// KeyJob creates, rotates and removes the signing keys of all tenants, as a leader job and for the admin API.
// All its state is replicated, so any node can continue the work.
type KeyJob struct {
	cfg    KeyJobConfig
	first  keyCreations
	queues map[string]*fairshare.Queue // see newGenerationQueues

	noFetchUntil atomic.Int64 // Unix milliseconds; see NoteFetch

	// Run skips its scan until idleUntil (Unix milliseconds), unless the epoch changes or a key changes after the
	// event head. Only the goroutine that calls Run uses these fields.
	idleUntil   int64
	epoch, head uint64
	choices     map[string]*clientChoices // by tenant
}

// NewKeyJob validates the configuration and returns a KeyJob.
func NewKeyJob(cfg KeyJobConfig) (*KeyJob, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	return &KeyJob{cfg: cfg, first: keyCreations{running: make(map[string]*keyCreation)}, queues: newGenerationQueues(cfg.Signers)}, nil
}

// Run performs all key maintenance that is due and returns. It creates missing keys, publishes successors,
// rotates keys, retires those that nothing uses and removes those whose tokens have expired. The leader calls it
// repeatedly, which also recovers from races and leader changes. When idle, it scans all tenants once a minute.
func (j *KeyJob) Run(ctx context.Context) error {
	v, err := j.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return fmt.Errorf("read the signing keys: %w", err)
	}

	now := j.cfg.Now().UnixMilli()
	idle := j.epoch == v.Epoch() && now < j.idleUntil && now >= j.idleUntil-scanInterval
	if idle && !j.haveKeysChanged(v) {
		return nil
	}

	j.idleUntil = 0
	j.head = v.Head()
	before := v.Index()
	if err := j.run(ctx, v); err != nil {
		return err
	}

	if v, err = j.cfg.View(ctx, state.Stale); err != nil {
		return err
	}
	if v.Index() == before {
		j.idleUntil = min(now+scanInterval, max(j.nextStep(v, now), now))
		j.epoch = v.Epoch()
	}
	return nil
}

// scanInterval is the longest time between checks of all signing keys for due rotations, in milliseconds. New
// tenants do not wait for a check, because they get a key when created.
const scanInterval = 60_000

// waitingInterval takes the place of scanInterval while the first key of an algorithm waits, so that the key goes
// soon if the change is taken back.
const waitingInterval = 3_000

// haveKeysChanged reports whether a tenant's keys have changed since the last call.
func (j *KeyJob) haveKeysChanged(v *state.View) (found bool) {
	err := v.EachEvent(j.head, func(e *state.Event) bool {
		found = e.GetKind() == state.KindKeys
		return !found
	})
	j.head = v.Head()
	return found || err != nil
}

func (j *KeyJob) run(ctx context.Context, v *state.View) error {
	var postponed error // a signer that is down must not hold up the keys of other signers

	known := j.choices
	j.choices = make(map[string]*clientChoices, len(known))
	if j.epoch != v.Epoch() {
		known = nil
		j.epoch = v.Epoch()
	}
	tenants := v.Tenants()
	for _, t := range tenants {
		j.choices[t.GetId()] = cmp.Or(known[t.GetId()], new(clientChoices))
	}

	for _, t := range tenants {
		if t.GetDeletion() != nil {
			continue
		}
		choices := j.choices[t.GetId()]
		choices.update(v, t.GetId(), j.cfg.Now())
		plan := newKeyPlan(v, t, choices.list(), j.cfg.Now())
		for _, alg := range state.SigningAlgs() {
			if err := j.maintainAlg(ctx, plan, alg); err != nil {
				err = fmt.Errorf("signing key %s of tenant %q: %w", alg, t.GetId(), err)
				if !errors.Is(err, oauth.TemporarilyUnavailable) {
					return err
				}
				if postponed == nil {
					postponed = err
				}
			}
		}
	}
	return postponed
}

// maintainAlg performs the steps that are due for one tenant and algorithm.
func (j *KeyJob) maintainAlg(ctx context.Context, p *keyPlan, alg string) error {
	if err := j.dropExpiredKeys(ctx, p, alg); err != nil {
		return err
	}
	if !p.keeps(alg) {
		return j.dropUnusedKeys(ctx, p, alg)
	}
	if err := j.noteClientAlg(ctx, p, alg); err != nil {
		return err
	}
	return j.advanceRotation(ctx, p, alg)
}

// advanceRotation performs the next due rotation step for one tenant and algorithm.
func (j *KeyJob) advanceRotation(ctx context.Context, p *keyPlan, alg string) error {
	active, next := keyWith(p.keys, alg, keyActive), keyWith(p.keys, alg, keyNext)
	order := keyOrder{tenant: p.tenant.GetId(), alg: alg, atOnce: p.inForce.Has(alg)}
	now := j.cfg.Now().UnixMilli()
	switch {
	case active.GetKnownAt() != 0 && active.GetKnownAt() <= now:
		return j.activate(ctx, active, false)
	case active != nil && now < j.stepAt(active, next):
		return nil
	case active == nil && next == nil:
		return j.addFirst(ctx, order, j.add)
	case next == nil:
		return j.add(ctx, p.view, order)
	case active == nil && !order.atOnce && now < next.GetSignsFrom():
		return nil
	}

	usable, err := j.isUsable(ctx, next)
	switch {
	case err != nil:
		return err
	case !usable:
		return j.add(ctx, p.view, order)
	case active == nil:
		return j.activate(ctx, next, order.atOnce)
	}

	_, err = j.proposeRotation(ctx, p.view, next, false)
	if errors.Is(err, command.NotReady) {
		return nil // the cluster's clock is behind; retry on the next run
	}
	return err
}

// stepAt returns when the next step of key rotation is due, in Unix milliseconds. If next is nil, the step is
// to create a new key. Otherwise the step is to start signing with next.
func (j *KeyJob) stepAt(active, next *state.SigningKey) int64 {
	due := active.GetSignsFrom() + j.cfg.Rotation.Milliseconds()
	publishAt := due - j.cfg.Lead.Milliseconds()
	switch {
	case next == nil:
		return publishAt
	case next.GetCreatedAt() < publishAt:
		// An early successor comes from a manual rotation. It signs as soon as it has been published long
		// enough.
		return next.GetSignsFrom()
	default:
		return max(due, next.GetSignsFrom())
	}
}

// NextRotation returns when a new key for alg is scheduled to sign, in Unix milliseconds, or 0 if alg has neither an
// active nor a next key.
func (j *KeyJob) NextRotation(keys []*state.SigningKey, alg string) int64 {
	active, next := keyWith(keys, alg, keyActive), keyWith(keys, alg, keyNext)
	switch {
	case active == nil:
		return next.GetSignsFrom()
	case next == nil:
		return active.GetSignsFrom() + j.cfg.Rotation.Milliseconds()
	}
	return j.stepAt(active, next)
}

func keyWith(keys []*state.SigningKey, alg, status string) *state.SigningKey {
	for _, k := range keys {
		if k.GetAlg() == alg && k.GetStatus() == status {
			return k
		}
	}
	return nil
}

// findNewestKey returns the next key for alg, or else the active key, or nil.
func findNewestKey(keys []*state.SigningKey, alg string) *state.SigningKey {
	return cmp.Or(keyWith(keys, alg, keyNext), keyWith(keys, alg, keyActive))
}

// findPredecessor returns the key whose signer a new key for alg inherits, or nil. That is a revoked key if
// the device was down during an emergency rotation.
func findPredecessor(keys []*state.SigningKey, alg string) *state.SigningKey {
	last := findNewestKey(keys, alg)
	if last != nil {
		return last
	}
	for _, k := range keys {
		if k.GetAlg() == alg && cmp.Or(k.GetRetiredAt()-last.GetRetiredAt(), k.GetCreatedAt()-last.GetCreatedAt()) > 0 {
			last = k
		}
	}
	return last
}

// keyOrder describes a key to be made.
type keyOrder struct {
	tenant, alg string
	signer      string // as in RotateKeyTo
	atOnce      bool   // as a first key, it signs even if caches may lack it
	isManual    bool   // an administrator has asked for it
}

// add generates and stores a signing key. It becomes the next key, and replaces the next key that v has. Only the
// first key of an algorithm can be active at once. A concurrent addition is not an error.
func (j *KeyJob) add(ctx context.Context, v *state.View, o keyOrder) error {
	tenant, alg := o.tenant, o.alg
	if err := ctx.Err(); err != nil {
		return err
	}

	newest := findNewestKey(v.SigningKeys(tenant), alg)
	at, err := j.placeKey(tenant, alg, o.signer, findPredecessor(v.SigningKeys(tenant), alg))
	if err != nil {
		return err
	}
	k, err := j.generateAt(ctx, v, tenant, alg, at)
	if err != nil {
		return err
	}
	k.SignsFrom = j.cfg.Now().Add(j.cfg.minPublication()).UnixMilli()
	if o.isManual {
		k.KeptUntil = j.keepUntil(newest)
	}

	put := &command.PutSigningKey{Key: k, ReadIndex: v.Index(), First: newest == nil, AtOnce: o.atOnce}
	if len(j.cfg.Signers) > 0 || newest.GetSigner() != "" {
		put.Follows = newest.GetId()
	}
	result, err := j.cfg.Propose(ctx, put)
	if err != nil {
		return err
	}
	if result.Reject != command.Accepted && result.Reject != command.Exists {
		return result.Reject
	}
	return nil
}

// keepUntil returns the KeptUntil of a key that an administrator has asked for, and that follows newest. Who asks
// for a new algorithm gets time to choose it for a client.
func (j *KeyJob) keepUntil(newest *state.SigningKey) int64 {
	if newest != nil {
		return newest.GetKeptUntil()
	}
	return j.cfg.Now().Add(j.cfg.minPublication() + unusedAlgGrace).UnixMilli()
}

// unusedAlgGrace is how long such a key stays unused after all caches have it.
const unusedAlgGrace = 24 * time.Hour

// activate lets the first key of an algorithm sign, or records that all caches have it. It is no error if another
// node was quicker, or if the cluster's clock is behind.
func (j *KeyJob) activate(ctx context.Context, k *state.SigningKey, atOnce bool) error {
	err := j.cfg.Propose.Commit(ctx, &command.RotateSigningKey{Tenant: k.GetTenant(), Alg: k.GetAlg(), To: k.GetId(), AtOnce: atOnce})
	if errors.Is(err, command.NotFound) || errors.Is(err, command.NotReady) {
		return nil
	}
	return err
}

func (j *KeyJob) proposeRotation(ctx context.Context, v *state.View, next *state.SigningKey, revokeOld bool) (command.Result, error) {
	result, err := j.cfg.Propose(ctx, &command.RotateSigningKey{
		Tenant: next.GetTenant(), Alg: next.GetAlg(), To: next.GetId(),
		LongestLifetime: v.LongestTenantLifetime(next.GetTenant()), RevokeOld: revokeOld,
	})
	if err != nil {
		return result, err
	}
	return result, result.Err()
}

// Rotated is the result of a manual key rotation.
type Rotated struct {
	KeyID     string // of the new key
	SignsFrom int64  // Unix milliseconds; in the future if the key is only published
	Active    bool   // it signs now
	Seq       uint64 // sequence number of the event, if Active
}

// RotateKey manually rotates the key of one tenant and algorithm. Normally it publishes the successor, which
// starts signing once all caches have it. With revokeOld, the successor signs immediately and all tokens of
// the old key are revoked. ReplaceKeys revokes all keys.
func (j *KeyJob) RotateKey(ctx context.Context, tenant, alg string, revokeOld bool) (Rotated, error) {
	return j.RotateKeyTo(ctx, tenant, alg, "", revokeOld)
}

// RotateKeyTo is like RotateKey, but the named signer gets the new key. An empty name keeps the signer. It
// returns invalid_request if the tenant may not choose the signer, and temporarily_unavailable if the new key
// needs a device that is down.
func (j *KeyJob) RotateKeyTo(ctx context.Context, tenant, alg, signer string, revokeOld bool) (Rotated, error) {
	if err := j.checkRotation(ctx, tenant, alg, signer); err != nil {
		return Rotated{}, err
	}
	v, next, err := j.ensureSuccessor(ctx, tenant, alg, signer)
	if err != nil {
		return Rotated{}, err
	}
	if next == nil { // a first key that nobody can miss in a cache
		k := keyWith(v.SigningKeys(tenant), alg, keyActive)
		return Rotated{KeyID: k.GetId(), SignsFrom: k.GetSignsFrom(), Active: true, Seq: v.Head()}, nil
	}
	if !revokeOld && j.cfg.Now().UnixMilli() < next.GetSignsFrom() {
		return Rotated{KeyID: next.GetId(), SignsFrom: next.GetSignsFrom()}, nil
	}
	result, err := j.proposeRotation(ctx, v, next, revokeOld)
	switch {
	case errors.Is(err, command.NotReady):
		return Rotated{KeyID: next.GetId(), SignsFrom: next.GetSignsFrom()}, nil
	case errors.Is(err, command.NotFound):
		return Rotated{}, errConcurrentRotation()
	case err != nil:
		return Rotated{}, fmt.Errorf("rotate the signing key: %w", err)
	}
	return Rotated{KeyID: next.GetId(), SignsFrom: j.cfg.Now().UnixMilli(), Active: true, Seq: result.Seq}, nil
}

// checkRotation returns invalid_request unless the tenant may ask for a key of that algorithm and signer.
func (j *KeyJob) checkRotation(ctx context.Context, tenant, alg, signer string) error {
	v, err := j.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return fmt.Errorf("read the signing keys: %w", err)
	}
	t := v.Tenant(tenant)
	if state.AlgIndex(alg) < 0 {
		return oauth.InvalidRequest.Withf("alg must be one of %v", t.AllowedAlgs()).WithField("alg")
	}
	if !t.AllowsAlg(alg) && findNewestKey(v.SigningKeys(tenant), alg) == nil {
		return oauth.InvalidRequest.With(state.PostQuantumAdvice).WithField("alg")
	}
	if signer == "" {
		return nil
	}
	return j.checkChoice(tenant, alg, signer)
}

func errConcurrentRotation() error {
	return oauth.TemporarilyUnavailable.With("the key was rotated by another call at the same time; look at the keys, then try again").WithRetryAfter(1)
}

// ensureSuccessor returns the signing key that will replace the active key, creating it if needed. It also
// returns a view of the state that contains that key. If the new key is active at once, as a first one can
// be, the returned key is nil. It replaces a successor that has the wrong signer or cannot sign.
func (j *KeyJob) ensureSuccessor(ctx context.Context, tenant, alg, signer string) (*state.View, *state.SigningKey, error) {
	activeBefore := "" // this key is no successor, even if the new key was rejected
	for created := false; ; created = true {
		v, err := j.cfg.View(ctx, state.Linearizable)
		if err != nil {
			return nil, nil, fmt.Errorf("read the signing keys: %w", err)
		}
		if v.Tenant(tenant) == nil {
			return nil, nil, oauth.InvalidRequest.With("the tenant does not exist")
		}

		keys := v.SigningKeys(tenant)
		next := keyWith(keys, alg, keyNext)
		newest := findNewestKey(keys, alg)
		newKey := created && newest != nil && newest.GetId() != activeBefore
		fits := (next != nil || newKey) && (signer == "" || signer == SignerName(newest))
		if fits && next != nil {
			if fits, err = j.isUsable(ctx, next); err != nil {
				return nil, nil, err
			}
		}
		if fits {
			return v, next, nil
		}

		if created {
			return nil, nil, oauth.TemporarilyUnavailable.With("the new key is not there yet; try again").WithRetryAfter(1)
		}
		activeBefore = keyWith(keys, alg, keyActive).GetId()
		if err := j.addInShare(ctx, v, keyOrder{tenant: tenant, alg: alg, signer: signer, isManual: true}); err != nil {
			return nil, nil, fmt.Errorf("create the successor: %w", err)
		}
	}
}
