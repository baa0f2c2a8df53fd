package process

import (
	"context"
	"log/slog"
	"time"
)

// StartShutdownDelay begins the time in which a stopping program is not ready, but still serves. The returned context ends after
// delay, or once hurry is closed. The caller must call cancel.
func StartShutdownDelay(delay time.Duration, hurry <-chan struct{}, log *slog.Logger) (_ context.Context, cancel func()) {
	ctx, cancel := context.WithTimeout(context.Background(), delay)
	if delay == 0 {
		return ctx, cancel
	}

	log.Info("stopping, but serving until load balancers have noticed; a second signal skips that", "shutdown_delay", delay)
	go func() {
		select {
		case <-hurry:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
