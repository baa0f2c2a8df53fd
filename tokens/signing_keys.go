package tokens

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// SigningKeys caches each tenant's public keys, JWKS and decrypted private keys. A private key stays in
// memory while it is active.
type SigningKeys struct {
	ring     *seal.Keyring
	rsaQueue *fairshare.Queue
	issued   *issuedTokens
	// EnsureKey, if set, gives a tenant an active key for an algorithm on demand and returns a view that
	// contains it. Set it before first use.
	EnsureKey func(ctx context.Context, tenant, alg string) (*state.View, error)
	// Signers holds the node's devices. OpenSSL, if set, makes RSA signatures while it is up. Set both before first use.
	Signers signers.Set
	OpenSSL *signers.Helper

	mu   sync.Mutex                   // held while replacing an entry
	sets bounded.Map[string, *keySet] // by tenant
}

// NewSigningKeys returns an empty signing key cache. ring decrypts the stored private keys.
func NewSigningKeys(ring *seal.Keyring) *SigningKeys {
	return &SigningKeys{ring: ring, rsaQueue: newRSAQueue(), issued: &issuedByProcess}
}

// RSALoad returns the number of RSA signatures in progress or queued on this node, and the total number
// refused.
func (s *SigningKeys) RSALoad() (queued int, refusals uint64) {
	queued, refusals = s.rsaQueue.Load()
	if s.OpenSSL == nil {
		return queued, refusals
	}
	counts := s.OpenSSL.ReadCounts()
	return queued + counts.Queued, refusals + counts.Busy
}

// keySet is a snapshot of a tenant's signing keys. It is immutable, except that private keys are decrypted on
// first use.
type keySet struct {
	epoch, generation uint64
	cluster           *state.Cluster
	currentAt         atomic.Uint64 // applied index of the last view that had these keys

	issuer     string
	public     *verify.KeySet // next, active and retired
	jwks       []byte
	former     verify.FormerKeys
	withFormer []byte          // jwks and the former keys
	states     state.AlgStates // use statesOf
	active     [state.AlgCount]*state.SigningKey
	signers    [state.AlgCount]atomic.Pointer[signer]
}

// keySetOf returns the tenant's signing keys as they are in v, even if newer keys are cached. A request thus
// signs with a key from the same state that authorized it.
func (s *SigningKeys) keySetOf(v *state.View, tenant string) (*keySet, error) {
	cluster := v.Cluster()
	if cluster == nil {
		return nil, oauth.TemporarilyUnavailable.With("the cluster is not bootstrapped yet; try again shortly").WithRetryAfter(1)
	}
	have, _ := s.sets.Load(tenant)
	fits := have != nil && have.epoch == v.Epoch() && have.cluster.GetIssuer() == cluster.GetIssuer()
	if fits && have.currentAt.Load() == v.Index() {
		return have, nil
	}
	// Each key change emits a "keys" event, and the latest is stored like a revocation. Its sequence number
	// serves as the generation of the keys.
	generation, _ := v.IsRevoked(tenant, "", "keys", tenant, 0, 0)
	if fits && have.generation == generation {
		have.currentAt.Store(v.Index())
		return have, nil
	}
	newSet, err := newKeySet(v, tenant, cluster, generation)
	if err != nil {
		return nil, err
	}
	if v.Tenant(tenant) == nil {
		return newSet, nil // do not cache unknown tenants, which could exhaust memory
	}
	return s.cacheKeySet(tenant, newSet), nil
}

func newKeySet(v *state.View, tenant string, cluster *state.Cluster, generation uint64) (*keySet, error) {
	set := &keySet{epoch: v.Epoch(), generation: generation, cluster: cluster, issuer: IssuerOf(cluster, tenant)}
	t := v.Tenant(tenant)
	// An empty tenant name returns the keys of all tenants.
	rows := slices.DeleteFunc(v.SigningKeys(tenant), func(row *state.SigningKey) bool { return row.GetTenant() != tenant })
	set.states = state.NewAlgStates(rows, true)
	sortForPublication(rows, t, set.states)

	var keys []verify.Key
	for _, row := range rows {
		switch row.GetStatus() {
		case keyActive:
			if i := state.AlgIndex(row.GetAlg()); i >= 0 {
				set.active[i] = row
			}
		case keyNext, keyRetired:
		default:
			continue // revoked and expired keys are not published
		}
		key, err := publicKey(row)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}

	var err error
	if set.public, err = verify.NewKeySet(keys); err != nil {
		return nil, fmt.Errorf("signing keys of tenant %q: %w", tenant, err)
	}
	set.jwks = verify.AppendJWKS(nil, keys)

	if len(t.GetSettings().GetFormerKeys()) > 0 {
		set.former.Until = t.GetSettings().GetFormerKeysUntil()
		set.former.Keys, _ = verify.ParseJWKS(t.GetSettings().GetFormerKeys()) // they were checked when they were saved
		// Some libraries refuse a whole set in which a key has no kid.
		set.withFormer = verify.AppendJWKS(nil, append(keys, slices.DeleteFunc(slices.Clone(set.former.Keys), func(k verify.Key) bool {
			_, isTaken := set.public.Lookup(k.ID)
			return k.ID == "" || isTaken || !t.AllowsAlg(k.Alg)
		})...))
	}
	return set, nil
}

// sortForPublication puts the keys for access tokens first, because some libraries give up at the first key of
// another type. The keys of one algorithm stay together: the active one, and then the newest.
func sortForPublication(rows []*state.SigningKey, t *state.Tenant, states state.AlgStates) {
	use := t.GetKeySet()
	algs := slices.Concat([]string{state.AlgChoice{}.InForce(t, states), t.WantedAlg()}, use.GetClientAlgs(),
		[]string{use.GetFormerAlg()}, state.SigningAlgs())
	rank := func(row *state.SigningKey) int {
		place := 2 * slices.Index(algs, row.GetAlg())
		if row.GetStatus() != keyActive {
			place++
		}
		return place
	}
	slices.SortStableFunc(rows, func(a, b *state.SigningKey) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(b.GetCreatedAt(), a.GetCreatedAt()))
	})
}

// statesOf returns the states of the algorithms of t, whose set this is. The first fetch changes no key, and thus
// makes no new set.
func (s *keySet) statesOf(t *state.Tenant) state.AlgStates {
	states := s.states
	states.MayBeCached = state.KeysMayBeCached(s.cluster, t)
	return states
}

// cacheKeySet caches newSet as the tenant's signing keys, unless a newer set is cached. It always returns
// newSet. It first copies the private keys that are still active from the cached set, to avoid decrypting
// them again.
func (s *SigningKeys) cacheKeySet(tenant string, newSet *keySet) *keySet {
	s.mu.Lock()
	defer s.mu.Unlock()
	if have, ok := s.sets.Load(tenant); ok {
		for i := range newSet.active {
			if newSet.active[i] == nil || have.active[i] == nil || newSet.active[i].GetId() != have.active[i].GetId() {
				continue
			}
			if opened := have.signers[i].Load(); opened != nil {
				newSet.signers[i].Store(opened)
			}
		}
		if have.epoch > newSet.epoch || have.epoch == newSet.epoch && have.generation > newSet.generation {
			return newSet // older than the cached set; use it for this request only
		}
	}
	s.sets.Store(tenant, newSet)
	return newSet
}

// activeSigner returns the set's active private key for alg, decrypting it on first use.
func (s *SigningKeys) activeSigner(set *keySet, alg string) (*signer, error) {
	i := state.AlgIndex(alg)
	if i < 0 || set.active[i] == nil {
		return nil, fmt.Errorf("%w: %s", ErrNoKey, alg)
	}
	if opened := set.signers[i].Load(); opened != nil {
		return opened, nil
	}
	opened, err := s.openSigner(set.active[i])
	if err != nil {
		return nil, err
	}
	set.signers[i].Store(opened)
	return opened, nil
}

// ensureSigner returns the tenant's active key for alg, and creates the key if the tenant has none yet.
func (s *SigningKeys) ensureSigner(ctx context.Context, set *keySet, tenant, alg string) (*signer, error) {
	key, err := s.activeSigner(set, alg)
	if !errors.Is(err, ErrNoKey) || s.EnsureKey == nil || state.AlgIndex(alg) < 0 {
		return key, translateNoKey(err)
	}

	newView, err := s.EnsureKey(ctx, tenant, alg)
	if err != nil {
		return nil, translateNoKey(err)
	}
	if set, err = s.keySetOf(newView, tenant); err != nil {
		return nil, translateNoKey(err)
	}
	key, err = s.activeSigner(set, alg)
	return key, translateNoKey(err)
}

// JWKS returns the tenant's published key set (RFC 7517 §5) with its next, active and retired keys. The
// caller must not modify it.
func (s *SigningKeys) JWKS(v *state.View, tenant string) ([]byte, error) {
	set, err := s.keySetOf(v, tenant)
	if err != nil {
		return nil, err
	}
	return set.jwks, nil
}

// PublishedJWKS is JWKS with the keys of the tenant's former server, while they count. now is in Unix seconds.
func (s *SigningKeys) PublishedJWKS(v *state.View, tenant string, now int64) ([]byte, error) {
	set, err := s.keySetOf(v, tenant)
	if err != nil {
		return nil, err
	}
	if now < set.former.Until {
		return set.withFormer, nil
	}
	return set.jwks, nil
}

// Issuer returns the tenant's current issuer identifier. It does not allocate once the tenant is cached.
func (s *SigningKeys) Issuer(v *state.View, tenant string) (string, error) {
	set, err := s.keySetOf(v, tenant)
	if err != nil {
		return "", err
	}
	return set.issuerFor(v, tenant), nil
}

// issuerFor returns the tenant's issuer URL for the current request. A request to a tenant's custom host
// name, which v records, gets that host's issuer. Other requests get the tenant's standard issuer.
func (s *keySet) issuerFor(v *state.View, tenant string) string {
	return cmp.Or(v.HostIssuer(tenant), s.issuer)
}

// CheckReady returns an error unless this node can sign with the tenant's default algorithm. It is part of
// the node's readiness check. A device that is down does not count, because the node still serves all other keys.
func (s *SigningKeys) CheckReady(v *state.View, tenant string) error {
	set, err := s.keySetOf(v, tenant)
	if err != nil {
		return err
	}
	t := v.Tenant(tenant)
	_, err = s.activeSigner(set, state.AlgChoice{}.InForce(t, set.statesOf(t)))
	return err
}

// translateNoKey converts ErrNoKey to temporarily_unavailable and returns other errors unchanged.
func translateNoKey(err error) error {
	if errors.Is(err, ErrNoKey) {
		return oauth.TemporarilyUnavailable.With("the signing key for this algorithm is being created; try again shortly").WithRetryAfter(1)
	}
	return err
}
