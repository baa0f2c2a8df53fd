package cluster

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/storage"
)

// PlanRecordRestore returns the command that brings one deleted record back from the backup in r, and what it would
// do. It changes nothing, works at any node and does not hold up writes.
func (n *Node) PlanRecordRestore(
	ctx context.Context, r io.Reader, name member.RecordName,
) (c *command.RestoreRecord, result member.RestoreResult, err error) {
	if kinds := fsm.RestorableKinds(); !slices.Contains(kinds, name.Kind) {
		return nil, result, member.Refuse(member.Invalid, "invalid", "the kind must be one of %s", strings.Join(kinds, ", "))
	}
	if err := n.space.AdmitRestore(); err != nil {
		return nil, result, err
	}
	b := n.backups
	err = b.receive(ctx, r, func(backup io.Reader, dir string) error {
		v, rows, err := b.forkFreshState(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = rows.Close() }() // only read
		scratch := filepath.Join(dir, "scratch")
		var report fsm.RestoreReport
		c, report, err = fsm.PlanRecordRestore(backup, scratch, b.scratchOptions(), fsm.RecordQuery{
			Tenant: name.Tenant, Kind: name.Kind, Name: name.Name, Now: v, Clock: b.cfg.Now().UnixMilli(),
		})
		result = b.resultOf(report)
		switch refused, isRefused := errors.AsType[*fsm.RecordError](err); {
		case isRefused && refused.Code == fsm.RecordNotFound:
			return member.Refuse(member.NotFound, refused.Code, "%s", refused.Reason)
		case isRefused:
			return member.Refuse(member.Conflict, refused.Code, "%s", refused.Reason)
		case err != nil:
			return b.refuseBackup(err, scratch)
		}
		return nil
	})
	return c, result, err
}

// forkFreshState returns a view with all acknowledged writes that no later write changes. The caller must close rows.
func (b *backups) forkFreshState(ctx context.Context) (v *state.View, rows *storage.Snapshot, err error) {
	if err := b.reader.confirmFresh(ctx); err != nil {
		return nil, nil, err
	}
	for {
		if v, rows, err = b.fsm.View().Fork(); v != nil {
			return v, rows, nil
		}
		if err != nil || !restFor(ctx, time.Millisecond) { // a restore is replacing the store
			return nil, nil, command.ErrUnavailable
		}
	}
}
