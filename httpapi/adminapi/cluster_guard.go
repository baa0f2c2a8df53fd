package adminapi

import (
	"context"
	"io"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// GuardCluster wraps the membership, key rotation, backup and restore operations of c. Each then first
// authorizes the caller and writes an audit row. Ordinary writes get both from propose, but these operations
// bypass it.
func GuardCluster(c Cluster, propose command.Propose) Cluster {
	begin := func(ctx context.Context, effect authz.Effect) error {
		if err := authz.CheckEffects(ctx, effect); err != nil {
			return err
		}
		return audit.RecordCall(ctx, propose)
	}

	out := c
	out.Remove = func(ctx context.Context, id string, force bool) error {
		if err := begin(ctx, authz.Members); err != nil {
			return err
		}
		return c.Remove(ctx, id, force)
	}
	out.Promote = func(ctx context.Context, id string) error {
		if err := begin(ctx, authz.Members); err != nil {
			return err
		}
		return c.Promote(ctx, id)
	}
	out.Transfer = func(ctx context.Context, id string) error {
		if err := begin(ctx, authz.Members); err != nil {
			return err
		}
		return c.Transfer(ctx, id)
	}
	out.ResetClock = func(ctx context.Context) error {
		if err := authz.CheckEffects(ctx, authz.Members); err != nil { // the command writes its own audit row
			return err
		}
		return c.ResetClock(ctx)
	}
	out.SetLogLevel = func(ctx context.Context, change LogLevelChange) (map[string]LogLevel, error) {
		if err := authz.CheckEffects(ctx, authz.Members); err != nil { // without a quorum, it needs no audit row
			return nil, err
		}
		return c.SetLogLevel(ctx, change)
	}

	out.JoinToken = func(ctx context.Context, ttl time.Duration, nonVoter bool) (string, time.Time, error) {
		if err := begin(ctx, authz.Members); err != nil {
			return "", time.Time{}, err
		}
		return c.JoinToken(ctx, ttl, nonVoter)
	}

	out.RotateGossipKey = func(ctx context.Context, pool string) error {
		if err := begin(ctx, authz.ClusterKeys); err != nil {
			return err
		}
		return c.RotateGossipKey(ctx, pool)
	}
	out.RotateCA = func(ctx context.Context) (*state.ClusterKey, error) {
		if err := begin(ctx, authz.ClusterKeys); err != nil {
			return nil, err
		}
		return c.RotateCA(ctx)
	}

	out.Backup = func(ctx context.Context, w io.Writer) error {
		if err := begin(ctx, authz.Backups); err != nil {
			return err
		}
		return c.Backup(ctx, w)
	}
	out.Restore = func(ctx context.Context, r io.Reader, how member.RestoreOptions) (member.RestoreResult, error) {
		if err := authz.CheckEffects(ctx, authz.Snapshots); err != nil {
			return member.RestoreResult{}, err
		}
		if !how.DryRun {
			if err := audit.RecordCall(ctx, propose); err != nil {
				return member.RestoreResult{}, err
			}
		}
		return c.Restore(ctx, r, how)
	}
	return out
}
