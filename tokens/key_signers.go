package tokens

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// This file decides which signer gets a new key, and removes unused keys from devices (ADR 21).

// SignerName returns the name of the key's signer, which is signers.BuiltIn if the node itself signs.
func SignerName(row *state.SigningKey) string { return cmp.Or(row.GetSigner(), signers.BuiltIn) }

// ListSigners returns the signers of this node that the tenant may choose, ordered by name.
func (j *KeyJob) ListSigners(tenant string) []signers.Info {
	list := []signers.Info{{Name: signers.BuiltIn, Kind: signers.BuiltIn, Algs: state.SigningAlgs()}}
	for _, s := range j.cfg.Signers {
		if info := s.Describe(); info.Allows(tenant) {
			list = append(list, info)
		}
	}
	slices.SortFunc(list, func(a, b signers.Info) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// checkChoice returns an error unless the tenant may choose the named signer for alg. Another tenant's signer
// looks like one that does not exist.
func (j *KeyJob) checkChoice(tenant, alg, name string) error {
	for _, info := range j.ListSigners(tenant) {
		switch {
		case info.Name != name:
			continue
		case len(info.Algs) > 0 && !slices.Contains(info.Algs, alg):
			return oauth.InvalidRequest.Withf("this signer supports only %v", info.Algs).WithField("signer")
		}
		return nil
	}
	return oauth.InvalidRequest.With("this node has no such signer for the tenant; an operator adds signers with the setting keys.signers").WithField("signer")
}

func errSignerUnusable(name string) error {
	return oauth.TemporarilyUnavailable.Withf("the signer %s is not available on this node, or has refused the key; the node's log says why. Try again later, or rotate with another signer", name).WithRetryAfter(5)
}

// placeKey returns the signer of a new key, or "" for the node itself. `chosen` is a signer's name, or "" for the
// signer of `newest`. That is the key that the new key follows or replaces, and is nil for a first key.
func (j *KeyJob) placeKey(tenant, alg, chosen string, newest *state.SigningKey) (string, error) {
	if chosen == "" && newest != nil {
		return newest.GetSigner(), nil
	}
	s := j.cfg.Signers[cmp.Or(chosen, j.cfg.DefaultSigner)]
	if s == nil || chosen == "" && state.IsPostQuantum(alg) { // no signer has ML-DSA, and a tenant gets it only by choice
		return "", nil
	}
	switch info := s.Describe(); {
	case !info.Allows(tenant):
	case len(info.Algs) == 0 && info.Err != nil:
		return "", errSignerUnusable(info.Name)
	case slices.Contains(info.Algs, alg):
		return info.Name, nil
	}
	if chosen != "" {
		return "", errSignerUnusable(chosen)
	}
	// As with a signer that is down, the keys of other tenants and algorithms go on. This tenant must not learn the signer's name.
	return "", oauth.TemporarilyUnavailable.Withf("the default signer is not for this tenant, or lacks %s; change its entry in "+
		"keys.signers, or rotate this algorithm with another signer, such as builtin", alg)
}

// generateAt generates a signing key in the device of the signer `at`, or in the node if that is "".
func (j *KeyJob) generateAt(ctx context.Context, v *state.View, tenant, alg, at string) (*state.SigningKey, error) {
	if at == "" {
		return newSigningKey(j.cfg.Ring, tenant, alg, j.cfg.RSAKeys)
	}
	key := signers.Key{Tenant: tenant, Alg: alg, Label: deviceLabelPrefix(v) + tenant}
	s := j.cfg.Signers[at]
	if s == nil || s.GenerateKey(ctx, &key) != nil {
		return nil, errSignerUnusable(at)
	}
	row := &state.SigningKey{Tenant: tenant, Alg: alg, Signer: at, DeviceId: key.ID}
	var errs [4]error
	row.Id, errs[0] = verify.Thumbprint(key.Public)
	row.PublicKey, errs[1] = x509.MarshalPKIXPublicKey(key.Public)
	row.Sealed, errs[2] = j.cfg.Ring.Seal(deviceKeyLabel(row), slices.Concat(key.ID, []byte(key.Label)))
	_, errs[3] = publicKey(row) // an invalid public key would break the tenant's whole key set
	if err := errors.Join(errs[:]...); err != nil {
		return nil, fmt.Errorf("use the new key of signer %s: %w", at, err)
	}
	return row, nil
}

// deviceLabelPrefix returns the start of the CKA_LABEL of this cluster's keys. The tenant follows it.
func deviceLabelPrefix(v *state.View) string {
	cluster := v.Cluster()
	return "keyraft/" + cluster.GetId() + "/"
}

// isUsable reports whether a key can sign, so that no rotation activates a key that its device has lost. It
// returns an error if the device is too busy to tell.
func (j *KeyJob) isUsable(ctx context.Context, row *state.SigningKey) (bool, error) {
	if !isInDevice(row) {
		return true, nil
	}

	key, err := openDeviceKey(j.cfg.Ring, row)
	s := j.cfg.Signers[row.GetSigner()]
	if err != nil || s == nil {
		return false, nil
	}

	err = signers.CheckKey(ctx, s, &key)
	if errors.Is(err, signers.ErrBusy) {
		return false, errSignerBusy
	}
	return err == nil, nil
}

// unusedKeyGrace is how long a key stays in its device after it was first seen unused. The time covers a key
// that is generated but not yet committed, and nodes that have not yet seen a rotation.
const unusedKeyGrace = time.Hour

// DeviceSweeper destroys this cluster's keys in devices once they can never sign again: retired, revoked and
// replaced keys, keys of deleted tenants, and keys whose commit failed. Verifiers need only the public key,
// which the cluster keeps. It is safe for concurrent use.
type DeviceSweeper struct {
	View    state.ViewFunc
	Signers signers.Set

	mu          sync.Mutex                      // held during a run
	unusedSince map[string]map[string]time.Time // by signer and CKA_ID
	term, epoch uint64                          // in which unusedSince was filled
}

// Run destroys the keys that have been unused in all runs for an hour up to now. The hour starts again after an
// election or a restore. A device that fails does not stop the work on the others.
func (d *DeviceSweeper) Run(ctx context.Context, now time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var errs []error
	for name, s := range d.Signers {
		if err := d.sweepDevice(ctx, name, s, now); err != nil {
			errs = append(errs, fmt.Errorf("remove unused keys of signer %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

func (d *DeviceSweeper) sweepDevice(ctx context.Context, name string, s signers.Signer, now time.Time) error {
	v, err := d.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	present, err := s.ListKeys(ctx, deviceLabelPrefix(v))
	if err != nil {
		return err
	}

	// A slow device lists for a long time, and a restore may bring keys back meanwhile.
	if v, err = d.View(ctx, state.Linearizable); err != nil {
		return err
	}
	// A key may have been in use while another node was the leader, so its hour starts again.
	if term := v.Applied().Term; d.unusedSince == nil || d.term != term || d.epoch != v.Epoch() {
		d.unusedSince = map[string]map[string]time.Time{}
		d.term = term
		d.epoch = v.Epoch()
	}

	needed := map[string]bool{} // of all signers, because two names may stand for one device
	for _, row := range v.SigningKeys("") {
		if maySign(row) {
			needed[string(row.GetDeviceId())] = true
		}
	}
	unused := map[string]time.Time{}
	for _, key := range present {
		if id := string(key.ID); !needed[id] {
			unused[id] = cmp.Or(d.unusedSince[name][id], now)
		}
	}
	d.unusedSince[name] = unused

	for _, key := range present {
		if since, ok := unused[string(key.ID)]; ok && now.Sub(since) >= unusedKeyGrace {
			if err := s.DestroyKey(ctx, &key); err != nil {
				return err
			}
		}
	}
	return nil
}
