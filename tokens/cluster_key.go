package tokens

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/bounded"
)

// Names of the secret keys that all nodes share for hashing and encryption.
const (
	KeyHash     = "hash"        // hashes stored secrets and opaque tokens
	KeyTag      = state.TagKey  // the tag in opaque tokens and refresh tokens
	KeyCode     = state.CodeKey // seals codes, logins in progress and pushed requests
	KeyNonce    = "nonce"       // DPoP nonces
	KeyPairwise = "pairwise"    // pairwise subjects; it never rotates
)

// SharedKeys returns the names of the symmetric keys that all nodes share, such as the secret-hashing key.
// They are created at bootstrap.
func SharedKeys() []string { return []string{KeyHash, KeyTag, KeyCode, KeyNonce, KeyPairwise} }

// SealLabel returns the label (associated data) with which one version of a cluster key is encrypted.
func SealLabel(name string, version uint32) string {
	return fmt.Sprintf("cluster-key/%s/%d", name, version)
}

// NewClusterKey generates an active 256-bit key for all nodes to share, and returns it encrypted with ring.
func NewClusterKey(ring *seal.Keyring, name string, version uint32, now time.Time) (*state.ClusterKey, error) {
	k := seal.GenerateKey()
	sealed, err := ring.Seal(SealLabel(name, version), k[:])
	if err != nil {
		return nil, fmt.Errorf("seal cluster key %q: %w", name, err)
	}
	return &state.ClusterKey{Name: name, Version: version, Sealed: sealed, Status: state.ClusterKeyActive, CreatedAt: now.UnixMilli()}, nil
}

// ClusterKeys decrypts and caches the symmetric keys that all nodes share. Each key version is decrypted only
// once, and again after the cluster is restored from a backup.
type ClusterKeys struct {
	ring *seal.Keyring
	keys bounded.Map[clusterKeyName, *seal.Key]

	// recent holds the versions of each key in SharedKeys for one view, because every request needs them. The
	// map itself never changes.
	recent map[string]*atomic.Pointer[keyVersions]
}

// keyVersions holds the records of a cluster key in one view, oldest first.
type keyVersions struct {
	epoch, index uint64
	rows         []*state.ClusterKey
	opened       []atomic.Pointer[seal.Key] // filled on first use
}

type clusterKeyName struct {
	epoch   uint64 // a restore may bring another key of the same name and version
	name    string
	version uint32
}

// NewClusterKeys returns an empty cache for the keys that all nodes share. ring decrypts the stored keys.
func NewClusterKeys(ring *seal.Keyring) *ClusterKeys {
	k := &ClusterKeys{ring: ring, recent: map[string]*atomic.Pointer[keyVersions]{}}
	for _, name := range SharedKeys() {
		k.recent[name] = new(atomic.Pointer[keyVersions])
	}
	return k
}

// NewestKey returns the newest active version of the named key, which is used for new values. Repeated calls
// with the same view do not allocate.
func (k *ClusterKeys) NewestKey(v *state.View, name string) (*seal.Key, error) {
	key, _, err := k.NewestKeyAndVersion(v, name)
	return key, err
}

// NewestKeyAndVersion returns the newest version of the named key, and that version's number.
func (k *ClusterKeys) NewestKeyAndVersion(v *state.View, name string) (*seal.Key, uint32, error) {
	versions := k.versionsOf(v, name)
	for i, row := range slices.Backward(versions.rows) {
		if row.GetStatus() == state.ClusterKeyActive {
			key, err := k.openVersion(versions, i)
			return key, row.GetVersion(), err
		}
	}
	return nil, 0, fmt.Errorf("the cluster has no active key %q; it is created at bootstrap, so this state is incomplete", name)
}

// versionsOf returns the versions of the named key in v.
func (k *ClusterKeys) versionsOf(v *state.View, name string) *keyVersions {
	recent := k.recent[name]
	if recent != nil {
		if have := recent.Load(); have != nil && have.epoch == v.Epoch() && have.index == v.Index() {
			return have
		}
	}
	rows := v.ClusterKeys(name)
	versions := &keyVersions{epoch: v.Epoch(), index: v.Index(), rows: rows, opened: make([]atomic.Pointer[seal.Key], len(rows))}
	if recent != nil {
		recent.Store(versions)
	}
	return versions
}

// openVersion returns the decrypted key of versions.rows[i].
func (k *ClusterKeys) openVersion(versions *keyVersions, i int) (*seal.Key, error) {
	if key := versions.opened[i].Load(); key != nil {
		return key, nil
	}
	key, err := k.open(versions.epoch, versions.rows[i])
	versions.opened[i].Store(key)
	return key, err
}

// KeyByVersion returns the given version of a key, regardless of its status. It does not allocate after the
// first call.
func (k *ClusterKeys) KeyByVersion(v *state.View, name string, version uint32) (*seal.Key, error) {
	if key, ok := k.keys.Load(clusterKeyName{v.Epoch(), name, version}); ok {
		return key, nil
	}
	for _, row := range v.ClusterKeys(name) {
		if row.GetVersion() == version {
			return k.open(v.Epoch(), row)
		}
	}
	return nil, fmt.Errorf("the cluster has no version %d of key %q; what it hashed can't be checked any more", version, name)
}

// ForEachVersion calls fn for every version of the named key, newest first, until fn returns false. Use it only
// where a stored row must confirm the result, because a retired version may have leaked.
func (k *ClusterKeys) ForEachVersion(v *state.View, name string, fn func(version uint32, key *seal.Key) bool) error {
	return k.forEachVersion(v, name, true, fn)
}

// ForEachTrustedVersion is ForEachVersion without the retired versions. Use it where the key alone vouches for a caller's value.
func (k *ClusterKeys) ForEachTrustedVersion(v *state.View, name string, fn func(version uint32, key *seal.Key) bool) error {
	return k.forEachVersion(v, name, false, fn)
}

// forEachVersion calls fn with each decrypted version of the named key, newest first, until fn returns false.
// It skips retired versions unless retired is true.
func (k *ClusterKeys) forEachVersion(v *state.View, name string, retired bool, fn func(version uint32, key *seal.Key) bool) error {
	versions := k.versionsOf(v, name)
	for i, row := range slices.Backward(versions.rows) {
		if !retired && row.GetStatus() == state.ClusterKeyRetired {
			continue
		}
		key, err := k.openVersion(versions, i)
		if err != nil {
			return err
		}
		if !fn(row.GetVersion(), key) {
			return nil
		}
	}
	return nil
}

func (k *ClusterKeys) open(epoch uint64, row *state.ClusterKey) (*seal.Key, error) {
	at := clusterKeyName{epoch, row.GetName(), row.GetVersion()}
	if key, ok := k.keys.Load(at); ok {
		return key, nil
	}
	plain, err := k.ring.Open(SealLabel(at.name, at.version), row.GetSealed())
	if err != nil {
		return nil, fmt.Errorf("open version %d of cluster key %q: %w", at.version, at.name, err)
	}
	if len(plain) != len(seal.Key{}) {
		return nil, fmt.Errorf("version %d of cluster key %q has %d bytes, want %d: the state is damaged", at.version, at.name, len(plain), len(seal.Key{}))
	}
	key := seal.Key(plain)
	k.keys.Store(at, &key)
	k.keys.Sweep(func(name clusterKeyName) bool { return name.epoch+1 >= epoch })
	return &key, nil
}

// HashSecret hashes secret with each version of the cluster's hash key, newest first. This lets callers find
// a hash that was stored before the key was rotated.
func (k *ClusterKeys) HashSecret(v *state.View, secret []byte) (hashes [][32]byte, err error) {
	err = k.ForEachVersion(v, KeyHash, func(_ uint32, key *seal.Key) bool {
		hashes = append(hashes, seal.Hash(key, secret))
		return true
	})
	return hashes, err
}
