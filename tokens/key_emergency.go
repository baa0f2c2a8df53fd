package tokens

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// devicePatience is how long an emergency rotation waits for a device's key that its caller has not asked for.
const devicePatience = 3 * time.Second

// Emergency describes an emergency rotation.
type Emergency struct {
	Tenant  string
	Alg     string            // the algorithm that must get a new key
	Signer  string            // of that algorithm's new key; "": the signer stays
	SAMLKey *state.ClusterKey // the new SAML key; nil if the tenant needs none
}

// ReplaceKeys revokes all signing keys and SAML keys of a tenant and activates fresh ones, in one write
// (ADR 22). Each algorithm but e.Alg keeps its signer. If such a signer is down, the old keys are revoked
// anyway, and EnsureKey or Run adds the new key later. The errors are those of RotateKeyTo.
// It is safe for concurrent use.
func (j *KeyJob) ReplaceKeys(ctx context.Context, e Emergency) (Revoked, error) {
	if err := j.checkRotation(ctx, e.Tenant, e.Alg, e.Signer); err != nil {
		return Revoked{}, err
	}

	v, err := j.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return Revoked{}, fmt.Errorf("read the signing keys: %w", err)
	}
	keys, err := j.generateReplacements(ctx, v, e)
	if err != nil {
		return Revoked{}, err
	}

	result, err := j.cfg.Propose(ctx, &command.ReplaceKeys{
		Tenant: e.Tenant, Keys: keys, SamlKey: e.SAMLKey, LongestLifetime: v.LongestTenantLifetime(e.Tenant), ReadIndex: v.Index(),
	})
	if err == nil {
		err = result.Err()
	}
	if errors.Is(err, command.Stale) {
		err = errConcurrentRotation()
	}
	return Revoked{Epoch: result.Epoch, Seq: result.Seq, Head: result.Head}, err
}

// generateReplacements generates a key for e.Alg, and for each other algorithm that has keys and is still in use.
func (j *KeyJob) generateReplacements(ctx context.Context, v *state.View, e Emergency) ([]*state.SigningKey, error) {
	stored := v.SigningKeys(e.Tenant)
	at, err := j.placeKey(e.Tenant, e.Alg, e.Signer, findPredecessor(stored, e.Alg))
	if err != nil {
		return nil, err
	}
	first, err := j.generateInShare(ctx, v, e.Tenant, e.Alg, at)
	if err != nil {
		return nil, err
	}
	first.KeptUntil = j.keepUntil(findNewestKey(stored, e.Alg))
	keys := []*state.SigningKey{first}

	t := v.Tenant(e.Tenant)
	plan := j.readPlan(v, t)
	plan.inForce = 0 // every fresh key signs at once, so no former algorithm has to go on
	for _, alg := range state.SigningAlgs() {
		old := findPredecessor(stored, alg)
		if alg == e.Alg || old == nil || !plan.keeps(alg) {
			continue
		}

		k, err := j.generateLike(ctx, v, old)
		if err != nil {
			if isInDevice(old) {
				continue
			}
			return nil, err
		}
		k.KeptUntil = old.GetKeptUntil()
		keys = append(keys, k)
	}
	return keys, nil
}

// generateLike generates a key with the algorithm and the signer of old.
func (j *KeyJob) generateLike(ctx context.Context, v *state.View, old *state.SigningKey) (*state.SigningKey, error) {
	if isInDevice(old) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, devicePatience)
		defer cancel()
	}
	return j.generateInShare(ctx, v, old.GetTenant(), old.GetAlg(), old.GetSigner())
}

// generateInShare is generateAt, after waiting for the tenant's turn.
func (j *KeyJob) generateInShare(ctx context.Context, v *state.View, tenant, alg, at string) (*state.SigningKey, error) {
	release, err := cmp.Or(j.queues[at], j.queues[""]).AcquireSlot(ctx, tenant, 1)
	if err != nil {
		return nil, err
	}
	defer release()
	return j.generateAt(ctx, v, tenant, alg, at)
}
