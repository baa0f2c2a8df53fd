// Command soak keeps one real cluster busy for a long time, to find what only age brings out. Machines and people get
// tokens, use them and lose them, while nodes and gateways restart and keys rotate. It checks every answer, and that the
// memory of a node and a gateway that never restart stays flat. "make soak" runs it, on Linux.
//
// The exit code is 0 if all was well, and otherwise 1.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"
)

// options holds the command's flags.
type options struct {
	bin, dir, plot  string
	duration, every time.Duration
	rate            int
}

func main() {
	var o options
	flag.StringVar(&o.bin, "bin", "bin/keyraft", "the keyraft program")
	flag.StringVar(&o.dir, "dir", "build/soak", "folder in which the run makes its own for data and logs; only a failed run keeps that")
	flag.StringVar(&o.plot, "plot", "", "SVG file for the plot of the memory")
	flag.DurationVar(&o.duration, "for", 90*time.Minute, "length of the run; the memory is judged from "+minJudged.String())
	flag.DurationVar(&o.every, "every", 30*time.Second, "time between two restarts or rotations")
	flag.IntVar(&o.rate, "rate", 20, "new tokens of machines per second; each takes about ten requests")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if o.rate < 1 || o.every <= 0 {
		return errors.New("-rate and -every must be positive")
	}
	if err := os.MkdirAll(o.dir, 0o700); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(o.dir, "run-")
	if err != nil {
		return err
	}
	c, err := newCluster(o.bin, dir)
	if err != nil {
		return err
	}
	if err := errors.Join(soak(ctx, o, c), c.stop()); err != nil {
		return fmt.Errorf("%w\nThe logs are in %s", err, dir)
	}
	return os.RemoveAll(dir)
}

// soak starts the cluster, and runs everything side by side until the time is over or one part fails.
func soak(ctx context.Context, o options, c *cluster) error {
	if err := c.start(ctx); err != nil {
		return err
	}
	w, err := newWorkload(ctx, c)
	if err != nil {
		return err
	}

	memory := newMemory(c)
	parts := append(w.parts(o.rate),
		func(ctx context.Context) error { return disturb(ctx, w, o.every) },
		memory.watch,
		c.watchForCrash,
	)
	err = runAll(ctx, o.duration, parts)
	w.counts.print()
	if o.plot != "" {
		err = errors.Join(err, os.WriteFile(o.plot, []byte(memory.plot().SVG()), 0o600))
	}
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if _, err := c.EqualChecksums(ctx); err != nil {
		return err
	}
	if o.duration < minJudged {
		return nil
	}
	return memory.judge()
}

// runAll runs the parts for the given time, and returns the first error that one has before the end.
func runAll(ctx context.Context, duration time.Duration, parts []func(context.Context) error) error {
	errOver := errors.New("the time is over")
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(duration, func() { cancel(errOver) }).Stop()
	var all sync.WaitGroup
	for _, part := range parts {
		all.Go(func() { cancel(part(ctx)) })
	}
	all.Wait()
	if err := context.Cause(ctx); !errors.Is(err, errOver) {
		return err
	}
	return nil
}

// repeat calls do at most once in each period, until it fails or ctx ends.
func repeat(ctx context.Context, period time.Duration, do func(round int) error) error {
	ticks := time.NewTicker(period)
	defer ticks.Stop()
	for round := 0; ; round++ {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticks.C:
		}
		if err := do(round); err != nil {
			return err
		}
	}
}

// counts says how often each thing has happened. It is safe for concurrent use.
type counts struct {
	mu sync.Mutex
	of map[string]int
}

func (c *counts) add(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.of[what]++
}

func (c *counts) print() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, what := range slices.Sorted(maps.Keys(c.of)) {
		fmt.Printf("%9d  %s\n", c.of[what], what)
	}
}
