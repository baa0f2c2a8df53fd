package server

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/fsm/state"
)

// A copy is silent (ADR 18). Work that would act at other servers in the original's name gets no view of a copy's state, so it stops
// also if it began before the restore.

var errCopy = errors.New("this cluster is a copy of another, so it sends no webhooks, reads no signals, and leaves key managers alone; " +
	"if it replaces the original, run 'keyraft operator resume'")

type outwardKey struct{}

// outward marks a job that acts at other servers, although no request has asked for it.
func outward(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := run(context.WithValue(ctx, outwardKey{}, true)); !errors.Is(err, errCopy) {
			return err
		}
		return nil
	}
}

// isSilenced reports whether ctx is that of an outward job, and v, which may be nil, the state of a copy.
func isSilenced(ctx context.Context, v *state.View) bool {
	return v != nil && v.Cluster().GetIsCopy() && ctx.Value(outwardKey{}) != nil
}

func (s *Server) checkCopy() error {
	if s.node.LocalView().Cluster().GetIsCopy() {
		return errCopy
	}
	return nil
}

func (s *Server) newCopyCollector() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keyraft_silent_copy", Help: "1 while the cluster is a restored copy of another, and has not been resumed.",
	}, func() float64 {
		if s.checkCopy() != nil {
			return 1
		}
		return 0
	})
}
