package server

import (
	"context"
	"errors"
	"fmt"
	"runtime"

	"github.com/keyraft/keyraft/cluster"
)

// RunNode runs a node like New and Server.Run. If the node finds that its data differs from the cluster's,
// RunNode starts it again in this process, so that it rejoins without a supervisor (ADR 17). The API and the
// operations port keep their addresses.
func RunNode(ctx context.Context, cfg Config) error {
	if runtime.GOOS == "windows" { // Windows cannot sync a folder, so a power failure could lose a vote
		return errors.New("a node does not run on Windows; run it on Linux or macOS, or in WSL. The gateway and all other commands work here")
	}

	defer cfg.holdLog()()
	cfg.setDefaults()
	defer cfg.Reload.Watch(cfg.logLevel, cfg.log)()

	if err := cfg.chooseFirstStart(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // stopped while it waited for its peers
		}
		return err
	}

	for {
		s, err := cfg.newNode(ctx)
		if err != nil {
			return cluster.ExplainDiskError(cfg.Data, err)
		}
		cfg.APIAddr = s.api.Addr().String()
		if s.ops != nil {
			cfg.OpsAddr = s.ops.Addr().String()
		}

		if err := s.Run(ctx); !errors.Is(err, cluster.ErrRejoin) {
			return cluster.ExplainDiskError(cfg.Data, err)
		}
		if ctx.Err() != nil {
			return nil // the next start rejoins
		}
	}
}

// requestRejoin makes Run return if err asks for a rejoin, and reports whether err does. Unlike other fatal
// errors, a rejoin does not end the process.
func (s *Server) requestRejoin(err error) bool {
	if !errors.Is(err, cluster.ErrRejoin) {
		return false
	}
	s.log.Error(err.Error())
	select {
	case s.fatal <- err:
	default: // another fatal error is ending the process
	}
	return true
}

// closeForRejoin closes the node and returns cause. If the stores may still be open, the error does not wrap
// cause, because only a new process can then rejoin.
func (s *Server) closeForRejoin(cause error) error {
	if err := s.drainAndClose(); err != nil {
		return fmt.Errorf("%v; start the node again, because it could not stop cleanly: %w", cause, err)
	}
	return cause
}
