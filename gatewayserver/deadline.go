package gatewayserver

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// lazyDeadline is a context with a deadline. It starts its timer only when somebody waits for it. Most
// validations never wait, and a timer for each of them was a large part of the handler's cost.
type lazyDeadline struct {
	parent   context.Context // may be nil
	deadline time.Time
	once     sync.Once
	started  context.Context
	cancel   context.CancelFunc
}

func (d *lazyDeadline) start() context.Context {
	d.once.Do(func() { d.started, d.cancel = context.WithDeadline(cmp.Or(d.parent, context.Background()), d.deadline) })
	return d.started
}

// release frees the context's timer, if one was started. Call release when the request is finished, and do
// not use the context afterwards.
func (d *lazyDeadline) release() {
	d.once.Do(func() { d.started = context.Background() })
	if d.cancel != nil {
		d.cancel()
	}
}

func (d *lazyDeadline) Deadline() (time.Time, bool) { return d.deadline, true }
func (d *lazyDeadline) Done() <-chan struct{}       { return d.start().Done() }
func (d *lazyDeadline) Err() error                  { return d.start().Err() }
func (d *lazyDeadline) Value(key any) any           { return d.start().Value(key) }
