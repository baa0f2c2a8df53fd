package core

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// confirmWait is how long a poll is held back, so that it can confirm the events before it. After that, the
	// gateway polls on and confirms them later. A slow disk or stream must not make its data stale.
	confirmWait = 250 * time.Millisecond
	// After a failed write of the cache file, the pause is retryPause plus retryFactor times the write's duration.
	retryPause  = time.Second
	retryFactor = 10
)

// confirmer decides which events the gateway may confirm to the cluster. Receipts rely on that, so an event
// must first have stopped the streams that it ends, and must be durable in the cache file.
type confirmer struct {
	g         *Gateway
	settled   atomic.Pointer[view]      // the newest view for which both are true
	settledAs atomic.Pointer[processID] // Gateway.recordedAs before that view
	work      chan struct{}
	progress  chan struct{} // settled has changed
	late      bool          // a wait has timed out, and the work is not done yet; only for the sync loop
	noted     time.Duration // when the outage lease was last due, on the boot clock; only for the sync loop
}

// startConfirmer starts the confirmer's goroutine. stop ends it, and writes what the cache file still lacks.
func (g *Gateway) startConfirmer(ctx context.Context) (c *confirmer, stop func() error) {
	c = &confirmer{g: g, work: make(chan struct{}, 1), progress: make(chan struct{}, 1)}
	file := &cacheWriter{g: g}
	var worker sync.WaitGroup
	worker.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-c.work:
				c.settle(ctx, file)
			}
		}
	})
	return c, func() error {
		worker.Wait()
		_, err := file.saveResumable(g.recordedAs.Load())
		return err
	}
}

func (c *confirmer) settle(ctx context.Context, file *cacheWriter) {
	g := c.g
	id := g.recordedAs.Load()
	v := g.view.Load()
	stopped := g.stopRefusedStreams()

	start := g.cfg.Clock.Boot()
	saved, err := file.saveResumable(id) // covers v or a later view
	if err != nil {
		text := "revocations are enforced but not confirmed: " + err.Error()
		if g.saveProblem.Swap(&text) == nil {
			g.cfg.Logger.Error("the cache file can't be written; receipts wait for this gateway until its disk or cache_file is repaired", "error", err)
		}
		sleepFor(ctx, retryPause+retryFactor*(g.cfg.Clock.Boot()-start))
		return
	}
	if g.saveProblem.Swap(nil) != nil {
		g.cfg.Logger.Info("the cache file is written again")
	}

	select {
	case <-ctx.Done():
	case <-stopped:
		if saved != nil {
			c.settledAs.Store(id)
			c.settled.Store(v)
			signal(c.progress)
		}
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// wake starts the work for the current view, if there is any.
func (c *confirmer) wake() {
	if len(c.g.lease.Load().allBounds()) > 0 && c.g.cfg.CacheFile != "" && c.g.cfg.Clock.Boot()-c.noted >= noteEvery {
		c.noted = c.g.cfg.Clock.Boot()
		signal(c.work)
	}
	if c.settled.Load() != c.g.view.Load() || c.settledAs.Load() != c.g.recordedAs.Load() {
		signal(c.work)
	}
}

// head returns the number of the last event that may be confirmed. A snapshot starts at 0 again, because
// its numbers may stand for other events than before.
func (c *confirmer) head() uint64 {
	if settled := c.settled.Load(); settled != nil && settled.set == c.g.view.Load().set {
		return settled.head
	}
	return 0
}

// await waits up to confirmWait until the events up to since may be confirmed. It returns the number of the
// last event that may be confirmed, which is at most since.
func (c *confirmer) await(ctx context.Context, since uint64) uint64 {
	if c.head() < since && !c.late && c.g.confirmed.Load() {
		c.wake()
		limit := time.NewTimer(confirmWait)
		defer limit.Stop()
		for c.head() < since && !c.late && ctx.Err() == nil {
			select {
			case <-c.progress:
			case <-ctx.Done():
			case <-limit.C:
				c.late = true
			}
		}
	}
	head := min(c.head(), since)
	c.late = c.late && head < since
	return head
}
