package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
)

// installer lets the leader replace the state of the whole cluster.
type installer struct {
	*env
	space *space.Guard
	group *group
}

// installStore makes the closed store in dir the state of the whole cluster, and returns when a majority holds it. It calls begin
// right before it asks raft. Nothing has changed after an error, unless that wraps command.ErrOutcomeUnknown.
func (in *installer) installStore(_ context.Context, dir string, begin func() error) error {
	rows, err := fsm.OpenSnapshot(dir, in.cfg.Storage, in.cfg.Now().UnixMilli())
	if err != nil {
		return err
	}
	defer rows.Release()

	file, err := os.CreateTemp(in.cfg.DataDir, "rows-*")
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if err := os.Remove(file.Name()); err != nil {
		return err
	}
	size, err := rows.WriteTo(in.space.Writer(file))
	if _, seekErr := file.Seek(0, io.SeekStart); err != nil || seekErr != nil {
		return errors.Join(err, seekErr)
	}

	if err := begin(); err != nil {
		return err
	}
	if err := in.group.raft.Restore(&raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Size: size}, file, 0); err != nil {
		return fmt.Errorf("%w: %w", command.ErrOutcomeUnknown, err)
	}
	return nil
}

// sendAhead may copy the tables of the closed store in dir to the members, so that installStore has less to send. Portable rows
// cannot be sent ahead.
func (in *installer) sendAhead(_ context.Context, _ string, _ func(sent, total int64)) (release func()) {
	return func() {}
}
