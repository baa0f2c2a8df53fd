package fsm

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxKeyVersions limits how many versions of a cluster key are stored. Looking up a presented secret may
// require hashing it with every version.
const maxKeyVersions = 64

// rotateClusterKey adds the next version of an existing cluster key. If two rotations race, the second is
// rejected with Exists.
func (s step) rotateClusterKey(c *command.RotateClusterKey) command.Result {
	k := c.GetKey()
	if !validIDs(k.GetName()) || len(k.GetSealed()) == 0 || len(k.GetPublicPart()) != 0 {
		return reject(command.Invalid)
	}

	versions := s.ClusterKeys(k.GetName())
	if len(versions) == 0 {
		return reject(command.NotFound)
	}
	if k.GetVersion() != versions[len(versions)-1].GetVersion()+1 {
		return reject(command.Exists)
	}
	if len(versions) >= maxKeyVersions && !c.GetRetireOld() { // an intruder must not be able to block an emergency
		return reject(command.NotReady)
	}

	if c.GetRetireOld() {
		s.setStatus(versions, state.ClusterKeyRetired)
	}
	s.PutClusterKey(&state.ClusterKey{
		Name: k.GetName(), Version: k.GetVersion(), Sealed: k.GetSealed(), Status: state.ClusterKeyActive, CreatedAt: s.now,
	})

	// Nothing tells the tokens of a forged grant from others, and no logout would reach those of a retired cookie or refresh token.
	if c.GetRetireOld() && (k.GetName() == state.TagKey || k.GetName() == state.CodeKey) {
		for _, t := range s.Tenants() {
			s.revokeOwnTokens(t)
		}
	}
	return command.Result{Generation: s.index}
}

// revokeOwnTokens ends all sessions, tokens and API keys that Keyraft has issued in a tenant.
func (s step) revokeOwnTokens(t *state.Tenant) {
	if t.GetDeletion() != nil {
		return
	}
	s.revokeAll(&state.Event{
		Tenant: t.GetId(), Kind: "keymanager", Target: state.ResidentKeyManager,
		ExpiresAt: state.RevocationExpiry(s.now/1000, s.LongestTenantLifetime(t.GetId())),
	})
}

func (s step) setStatus(keys []*state.ClusterKey, status string) {
	for _, k := range keys {
		if k.GetStatus() != status {
			k = cloneOf(k)
			k.Status = status
			s.PutClusterKey(k)
		}
	}
}

// resealKeys replaces sealed values. It keeps generations and writes no event, because the keys stay the same. A key
// that was dropped or replaced since the caller read it is left alone.
func (s step) resealKeys(c *command.ResealKeys) command.Result {
	cluster := s.Cluster()
	invalid := func(k *command.ResealedKey) bool {
		return len(k.GetSealed()) == 0 || !fitsKey(k.GetName(), k.GetTenant(), k.GetId())
	}
	if cluster == nil || slices.ContainsFunc(c.GetKeys(), invalid) {
		return reject(command.Invalid)
	}

	for _, k := range c.GetKeys() {
		replaces := func(sealed []byte) bool {
			sum := sha256.Sum256(sealed)
			return bytes.Equal(sum[:], k.GetPrevious())
		}
		if old := s.SigningKey(k.GetTenant(), k.GetId()); old != nil && replaces(old.GetSealed()) {
			next := cloneOf(old)
			next.Sealed = k.GetSealed()
			s.PutSigningKey(next)
		}
		for _, old := range s.ClusterKeys(k.GetName()) {
			if old.GetVersion() == k.GetVersion() && replaces(old.GetSealed()) {
				next := cloneOf(old)
				next.Sealed = k.GetSealed()
				s.PutClusterKey(next)
			}
		}
	}

	if len(c.GetSealCheck()) > 0 {
		next := cloneOf(cluster)
		next.SealCheck = c.GetSealCheck()
		next.ResealedAt = s.now
		s.PutCluster(next)
	}
	return command.Result{}
}

// putClusterKey adds or updates one version of a cryptographic key that all nodes share.
func (s step) putClusterKey(c *command.PutClusterKey) command.Result {
	k := c.GetKey()
	if k.GetName() == "" || k.GetVersion() == 0 || !fitsKey(k.GetName()) {
		return reject(command.Invalid)
	}
	exists := false
	for _, old := range s.ClusterKeys(k.GetName()) {
		if old.GetVersion() != k.GetVersion() {
			continue
		}
		exists = true
		if !c.GetNewVersion() && !bytes.Equal(old.GetPublicPart(), k.GetPublicPart()) {
			return reject(command.Conflict) // the key of a version is fixed; only its status changes
		}
		k.Sealed = old.GetSealed() // it may have been resealed since the caller read it
	}
	if c.GetNewVersion() == exists {
		if exists {
			return reject(command.Exists)
		}
		return reject(command.NotFound)
	}
	s.PutClusterKey(k)
	return command.Result{Generation: s.index}
}
