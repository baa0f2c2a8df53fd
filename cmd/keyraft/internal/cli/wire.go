package cli

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/storage"
)

// defaultDeps returns the real functions that the CLI commands call to run a server or gateway and to inspect
// or rescue a snapshot.
func defaultDeps(onStart func(context.Context), prepareNode func(*server.Config) error) deps {
	runServer := func(ctx context.Context, cfg config.Config, settings config.Settings, io console) error {
		node := server.Config{Config: cfg, Origins: settings, Process: newProcess(io, onStart)}
		if err := prepareApply(io, &node); err != nil {
			return err
		}
		if err := prepareNode(&node); err != nil {
			return err
		}
		return server.RunNode(ctx, node)
	}
	runGateway := func(ctx context.Context, cfg config.Gateway, _ config.Settings, io console) error {
		return gatewayserver.Run(ctx, cfg, newProcess(io, onStart))
	}
	return deps{
		RunServer: runServer, RunGateway: runGateway,
		InspectSnapshot: inspectSnapshot, RescueSnapshot: rescueSnapshot, RepairFolder: repairFolder,
	}
}

func newProcess(io console, onStart func(context.Context)) process.Process {
	return process.Process{
		Version: io.readVersion().Version, Stdout: io.Out, Stderr: io.Err, Environ: io.Environ, Terminal: io.Terminal, OnStart: onStart,
		Reload: io.Reload, Hurry: io.Hurry,
	}
}

// inspectSnapshot verifies a snapshot stream and returns its header, its row count and the IDs of the
// sealing keys that a new cluster needs for it.
func inspectSnapshot(r io.Reader) (any, error) {
	keys := map[string]bool{}
	h, rows, err := fsm.InspectSealed(r, func(sealed []byte) { keys[seal.KeyIDOf(sealed)] = true })
	if err != nil {
		return nil, err
	}
	return struct {
		fsm.Header
		Rows        int64    `json:"rows"`
		SealingKeys []string `json:"sealing_keys"`
	}{h, rows, slices.Sorted(maps.Keys(keys))}, nil
}

// rescueSnapshot writes a backup of dir, the data folder of a stopped node, and returns a
// cluster.RescueResult. scratch is an empty folder for a working copy, and before the first log entry to leave out,
// or 0. It fails if dir is in use.
func rescueSnapshot(dir, scratch string, before uint64, to io.Writer) (any, error) {
	if pid := storage.LockHolder(filepath.Join(dir, "raft.db")); pid != 0 {
		return nil, usage.Errorf("%s is in use by process %d; stop that node first, and don't start it again", dir, pid)
	}
	return cluster.RescueData(dir, to, cluster.RescueOptions{Scratch: scratch, Before: before, Logger: slog.New(slog.DiscardHandler)})
}

// repairFolder sets the damaged files in the data folder of a stopped node aside, and returns a
// cluster.RepairResult. It fails if dir is in use.
func repairFolder(dir string) (any, error) {
	if pid := storage.LockHolder(filepath.Join(dir, "raft.db")); pid != 0 {
		return nil, usage.Errorf("%s is in use by process %d; stop that node first", dir, pid)
	}
	return cluster.RepairFolder(dir)
}
