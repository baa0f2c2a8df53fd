//go:build linux

// Command chaos runs real clusters under random faults and checks the invariants I1 to I9 of
// docs/internals/architecture.md. "make chaos" builds and runs it. ADR 45 explains the design.
//
// A run is a series of rounds. Each round has its own seed, from which it derives a schedule of faults. A
// round starts a new cluster, injects the faults under load, heals the cluster and checks the history.
//
// The exit code is 0 if all invariants held, and 1 after a violation. It is 2 if the run could not be carried
// out.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// commit names the sources of the programs under test. The Makefile sets it.
var commit = "unknown"

// options holds the command-line flags.
type options struct {
	bin, old, dir, keep, record, sums, replay, only string

	seed             uint64
	duration, shrink time.Duration
	rate             int
	keepGoing        bool
	verbose          bool
	mounts           bool // this process has its own mounts, and can mount disk images
	out              io.Writer
}

func (o *options) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(o.out, format+"\n", args...) // nowhere to report a failing output
}

var errViolated = errors.New("an invariant was violated")

func main() {
	o := parseFlags()
	if code, ran := runWithOwnMounts(); ran {
		os.Exit(code)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		if errors.Is(err, errViolated) {
			os.Exit(1)
		}
		os.Exit(2)
	}
}

func parseFlags() *options {
	o := &options{out: os.Stdout}
	flag.StringVar(&o.bin, "bin", "bin/keyraft-faults", "the keyraft program, built with the tag faults")
	flag.StringVar(&o.old, "old", "", "an older keyraft program; a round with upgrades starts with it and restarts nodes with -bin")
	flag.StringVar(&o.dir, "dir", "build/chaos", "folder for data and logs; only the files of failed rounds stay")
	flag.StringVar(&o.keep, "keep", "test/chaos/testdata/regressions", "folder for the shrunk schedules of failed rounds")
	flag.StringVar(&o.record, "record", "", "append the run's figures to this file as one line of JSON")
	flag.StringVar(&o.sums, "sums", "", "print the sums of this file of records as Markdown, and exit")
	flag.StringVar(&o.replay, "replay", "", "run the schedule in this file: once, or again and again if -for is given")
	flag.StringVar(&o.only, "only", "", "inject only these comma-separated kinds or groups of faults")
	flag.Uint64Var(&o.seed, "seed", 0, "seed of the first round; each further round adds 1 (default: random)")
	flag.DurationVar(&o.duration, "for", 0, "start no round after this time (default: 5m)")
	flag.DurationVar(&o.shrink, "shrink", 10*time.Minute, "longest time for shrinking a failed schedule")
	flag.IntVar(&o.rate, "rate", 30, "actions of the workload per second; an action is one to four requests")
	flag.BoolVar(&o.keepGoing, "keep-going", false, "go on with the next round after a violation")
	flag.BoolVar(&o.verbose, "v", false, "print each fault, and each exit of a node")
	flag.Parse()
	return o
}

// run carries out what the options ask for. The error is errViolated if a round failed.
func run(ctx context.Context, o *options) error {
	if o.sums != "" {
		return printSums(o.out, o.sums)
	}
	if o.rate < 1 {
		return errors.New("-rate must be at least 1")
	}

	if err := os.MkdirAll(o.dir, 0o700); err != nil {
		return err
	}
	o.mounts = canMountDisks(o.dir)
	if !o.mounts {
		o.printf("no full disks, hanging disks or power failures: they need root, loop devices and mkfs.ext4")
	}

	next, err := chooseSchedules(o)
	if err != nil {
		return err
	}
	total := record{Commit: commit, Seed: next(0).Seed, Faults: map[string]int{}, Violations: []violation{}}
	o.printf("seed %d", total.Seed)
	err = runRounds(ctx, o, next, &total)
	o.printf("seed %d: %d rounds in %d s, %d operations, %d faults, %d violations",
		total.Seed, total.Rounds, total.Seconds, total.Operations, sumCounts(total.Faults), len(total.Violations))

	if o.record != "" && total.Rounds > 0 {
		err = errors.Join(err, appendRecord(o.record, total))
	}
	if len(total.Violations) > 0 {
		return errors.Join(errViolated, err)
	}
	return err
}

// chooseSchedules returns a function that gives the schedule of each round.
func chooseSchedules(o *options) (func(round int) schedule, error) {
	if o.replay != "" {
		s, err := loadSchedule(o.replay)
		return func(int) schedule { return s }, err
	}
	if o.seed == 0 {
		o.seed = 1000 * (1 + rand.Uint64N(1e9))
	}
	o.duration = cmp.Or(o.duration, 5*time.Minute)
	chosen, err := chooseKinds(strings.FieldsFunc(o.only, func(r rune) bool { return r == ',' }), o.old != "")
	return func(round int) schedule { return generateSchedule(o.seed+uint64(round), chosen) }, err
}

func runRounds(ctx context.Context, o *options, next func(int) schedule, total *record) error {
	began := time.Now()
	for i := 0; i == 0 || time.Since(began) < o.duration; i++ {
		s := next(i)
		got, err := runRound(ctx, o, s)
		if ctx.Err() != nil {
			return nil // an interrupted round counts for nothing
		}
		if err != nil {
			return fmt.Errorf("seed %d: %w", s.Seed, err)
		}
		total.add(got)
		o.printf("round with seed %d: %d nodes, %d s, %d operations (%d of unknown outcome), %d complete receipts checked, faults: %s",
			s.Seed, s.Nodes, got.seconds, got.operations, got.unknown, got.receipts, formatCounts(got.faults))
		if len(got.violations) == 0 {
			continue
		}
		for _, v := range got.violations {
			o.printf("VIOLATION of %s with seed %d: %s", v.Invariant, v.Seed, v.Detail)
		}
		o.printf("logs, data and history: %s", got.dir)
		if err := keepFailure(ctx, o, s, got.violations[0]); err != nil || !o.keepGoing {
			return err
		}
	}
	return nil
}

// keepFailure saves a failed schedule as a regression test. It saves each smaller schedule that breaks the
// same invariant, so an interruption loses nothing.
func keepFailure(ctx context.Context, o *options, s schedule, first violation) error {
	if o.replay != "" && o.duration == 0 {
		return nil
	}

	path := filepath.Join(o.keep, fmt.Sprintf("seed-%d.json", s.Seed))
	s.Found = first.Invariant + ": " + first.Detail
	if err := s.save(path); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, o.shrink)
	defer cancel()
	var saveErr error
	small := shrinkSchedule(s, func(candidate schedule) bool {
		for try := 0; try < shrinkTries && ctx.Err() == nil; try++ {
			got, err := runRound(ctx, o, candidate)
			_ = os.RemoveAll(got.dir) // the files of the first failure are enough
			if err == nil && ctx.Err() == nil && got.violates(first.Invariant) {
				o.printf("the round also fails with %d faults", len(candidate.Faults))
				saveErr = candidate.save(path)
				return true
			}
		}
		return false
	})

	o.printf("kept %d of %d faults; replay them with: bin/chaos -v -replay %s", len(small.Faults), len(s.Faults), path)
	return saveErr
}
