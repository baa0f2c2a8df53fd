package tokens

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// RotateShared creates and returns a new version of a symmetric key that all nodes share. Normally, values
// protected by older versions stay valid. An emergency rotation invalidates at once what the key alone vouches
// for, but not stored data. For KeyCode and KeyTag, it also ends the sessions, tokens and API keys of all tenants.
func (j *KeyJob) RotateShared(ctx context.Context, name string, emergency bool) (*state.ClusterKey, error) {
	switch {
	case name == KeyPairwise:
		return nil, oauth.InvalidRequest.With("pairwise never rotates: every user would get another subject at every client").WithField("name")
	case !slices.Contains(SharedKeys(), name):
		return nil, oauth.InvalidRequest.With("name must be hash, tag, code, nonce or ca").WithField("name")
	}

	v, err := j.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, fmt.Errorf("read the shared keys: %w", err)
	}
	versions := v.ClusterKeys(name)
	if len(versions) == 0 {
		return nil, oauth.TemporarilyUnavailable.With("the cluster is still creating this key; try again").WithRetryAfter(1)
	}

	k, err := NewClusterKey(j.cfg.Ring, name, versions[len(versions)-1].GetVersion()+1, j.cfg.Now())
	if err != nil {
		return nil, err
	}
	result, err := j.cfg.Propose(ctx, &command.RotateClusterKey{Key: k, RetireOld: emergency})
	if err == nil {
		err = result.Err()
	}
	switch {
	case errors.Is(err, command.Exists):
		return nil, oauth.TemporarilyUnavailable.With("the key was rotated by another call at the same time; look at the keys, then try again").WithRetryAfter(1)
	case errors.Is(err, command.NotReady):
		return nil, oauth.InvalidRequest.With("this key has reached the maximum number of versions").WithStatus(409)
	case err != nil:
		return nil, fmt.Errorf("rotate the shared key %q: %w", name, err)
	}

	if v, err = j.cfg.View(ctx, state.Stale); err != nil { // the proposal was applied on this node
		return nil, fmt.Errorf("read the shared key %q back: %w", name, err)
	}
	versions = v.ClusterKeys(name) // on a retry, this is the version from the first attempt
	return versions[len(versions)-1], nil
}
