// Command simulate builds the simulation with a seeded Go runtime, and runs it for many seeds. It also replays
// one seed, hunts mutants, and sums up recorded runs. See "Simulate faults" in docs/internals/testing.md.
package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/test/sim/seed"
)

// runner holds the flags and the built binary.
type runner struct {
	duration time.Duration
	count    int
	first    uint64
	perSeed  int
	jobs     int
	faults   []string
	record   string
	table    bool
	replay   bool
	twice    bool
	standard bool
	mutants  string
	binary   string

	printAtOnce bool // for the second replay of a seed that crashes
}

func main() {
	var r runner
	flag.DurationVar(&r.duration, "for", 0, "start no seed after this time (default 1m; 10m of CPU time for each mutant)")
	flag.IntVar(&r.count, "count", 0, "run this many histories, instead of running for a time")
	flag.Uint64Var(&r.first, "seed", 0, "the first seed (default: from the time; 1 for mutants)")
	flag.IntVar(&r.perSeed, "histories", 300, "the number of histories of each seed")
	flag.IntVar(&r.jobs, "jobs", runtime.NumCPU(), "the number of seeds that run at the same time")
	flag.Func("faults", "inject only these kinds of faults, separated by commas", func(list string) error {
		r.faults = strings.Split(list, ",")
		return nil
	})
	flag.StringVar(&r.record, "record", "", "append one line of JSON about the run to this file")
	flag.BoolVar(&r.table, "table", false, "run nothing, but print the sums of the -record file as Markdown")
	flag.BoolVar(&r.replay, "replay", false, "run only -seed, and print every request and the log of all nodes")
	flag.BoolVar(&r.twice, "twice", false, "run each seed twice, and count the seeds whose packets were the same")
	flag.BoolVar(&r.standard, "standard-runtime", false, "do not seed Go's runtime; seeds then repeat only their choice of faults")
	flag.StringVar(&r.mutants, "mutants", "", `check that these defects are found: "all", or names separated by commas`)
	flag.StringVar(&r.binary, "binary", "", "keep the built simulation in this file, and use the file if it exists")
	flag.Parse()
	if err := r.run(); err != nil {
		fmt.Fprintln(os.Stderr, "simulate:", err)
		os.Exit(1)
	}
}

func (r *runner) logf(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

func (r *runner) run() error {
	switch {
	case r.table:
		return r.printTables()
	case flag.NArg() > 0, r.perSeed < 1, r.jobs < 1, r.replay && r.first == 0:
		return errors.New("-histories and -jobs must be positive, and -replay needs -seed; see -help")
	}

	commit, err := readOutput("git", "describe", "--always", "--dirty")
	if err != nil {
		commit = "unknown"
	}

	dir, err := os.MkdirTemp("", "keyraft-simulate-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := r.build(dir); err != nil {
		return err
	}

	switch {
	case r.replay:
		return r.replaySeed()
	case r.mutants != "":
		r.first = cmp.Or(r.first, 1)
		r.duration = cmp.Or(r.duration, 10*time.Minute)
		return r.huntMutants(os.Stdout)
	}

	// A run would need more than a hundred seeds each second to reach the seeds of a later run.
	r.first = cmp.Or(r.first, uint64(time.Now().Unix())*100)
	r.duration = cmp.Or(r.duration, time.Minute)
	return r.runSeeds(commit)
}

func (r *runner) printTables() error {
	runs, err := os.Open(r.record)
	if err != nil {
		return fmt.Errorf("-table needs the file of runs as -record: %w", err)
	}
	defer func() { _ = runs.Close() }()
	text, err := formatTables(runs)
	fmt.Print(text)
	return err
}

// build compiles the simulation and sets r.binary.
func (r *runner) build(dir string) error {
	if _, err := os.Stat(r.binary); err == nil {
		return nil
	}

	root, err := findRoot()
	if err != nil {
		return err
	}

	o := overlay{}
	if !r.standard {
		if err := o.seedRuntime(); err != nil {
			return fmt.Errorf("seed the runtime of %s: %w; or use -standard-runtime", runtime.Version(), err)
		}
	}
	if r.mutants != "" {
		if err := o.addMutants(root); err != nil {
			return err
		}
	}

	r.binary, err = o.buildTest(root, dir, r.binary)
	return err
}

// runSeed runs one seed in a process. defect is the name of a mutant, or empty.
func (r *runner) runSeed(number uint64, histories int, defect string) (seed.Result, error) {
	var output bytes.Buffer
	var out io.Writer = &output
	if r.replay {
		out = os.Stdout
	}
	plan := seed.Plan{Seed: number, Histories: histories, Faults: r.faults, Exact: !r.standard, Verbose: r.replay, PrintAtOnce: r.printAtOnce}
	got, err := seed.Run(context.Background(), r.binary, plan, out, defectVariable+"="+defect)

	if v := got.Violation; v != nil && v.Invariant == "crash" && defect == "" { // its replay may not crash
		r.logf("%s", output.Bytes())
	}
	return got, err
}

func (r *runner) replaySeed() error {
	got, err := r.runSeed(r.first, r.perSeed, r.mutants)
	if err != nil {
		return err
	}
	if got.Violation != nil && got.Violation.Invariant == "crash" && !r.printAtOnce {
		r.logf("the crash has lost the log; the seed runs again and prints each line at once")
		r.printAtOnce = true
		return errors.Join(errors.New(got.Violation.String()), r.replaySeed())
	}
	r.logf("seed %d: %d histories passed, trace %s", r.first, got.Histories, got.Trace)
	if got.Violation != nil {
		return errors.New(got.Violation.String())
	}
	return nil
}

// runSeeds runs consecutive seeds until the time or the count is reached, and records the run.
func (r *runner) runSeeds(commit string) error {
	began := time.Now()
	sum := newRecord()
	var mu sync.Mutex // guards sum and the variables below
	var failed error
	started := 0
	repeated := 0

	takeSeed := func() (uint64, bool) {
		mu.Lock()
		defer mu.Unlock()
		reachedCount := r.count > 0 && started*r.perSeed >= r.count
		reachedTime := r.count == 0 && time.Since(began) >= r.duration
		if failed != nil || reachedCount || reachedTime {
			return 0, false
		}
		started++
		return r.first + uint64(started-1), true
	}

	var jobs sync.WaitGroup
	for range r.jobs {
		jobs.Go(func() {
			for number, ok := takeSeed(); ok; number, ok = takeSeed() {
				got, same, err := r.checkSeed(number)
				mu.Lock()
				failed = errors.Join(failed, err)
				sum.add(recordOf(got))
				if same {
					repeated++
				}
				mu.Unlock()
			}
		})
	}
	jobs.Wait()
	if failed != nil {
		return failed
	}

	if r.twice {
		r.logf("%d of %d seeds repeated exactly", repeated, sum.Seeds)
	}
	sum.Date = began.UTC().Format(time.RFC3339)
	sum.Commit = commit
	sum.Seconds = time.Since(began).Seconds()
	return r.finishRun(sum)
}

// checkSeed runs a seed and prints its violation. With -twice, it reports whether the seed repeats exactly.
func (r *runner) checkSeed(number uint64) (got seed.Result, same bool, err error) {
	got, err = r.runSeed(number, r.perSeed, "")
	if got.Violation != nil {
		flags := fmt.Sprintf("-replay -seed %d -histories %d", number, r.perSeed)
		if len(r.faults) > 0 {
			flags += " -faults " + strings.Join(r.faults, ",")
		}
		if r.standard {
			flags += " -standard-runtime"
		}
		r.logf("VIOLATION %s\n  make simulate SIM='%s'", got.Violation, flags)
	}
	if err != nil || !r.twice {
		return got, false, err
	}
	again, err := r.runSeed(number, r.perSeed, "")
	return got, again.Trace == got.Trace, err
}

// finishRun prints and records the sums. It returns an error if a seed had a violation.
func (r *runner) finishRun(sum record) error {
	sum.Go = runtime.Version()
	sum.FirstSeed = r.first
	sum.PerSeed = r.perSeed
	sum.OnlyFaults = r.faults
	r.logf("%d seeds from %d: %d histories, %d operations and %.0f simulated seconds in %.0f CPU seconds; %.0f histories a minute and core",
		sum.Seeds, sum.FirstSeed, sum.Histories, sum.Operations, sum.Simulated, sum.CPUSeconds, sum.rate())
	if r.record != "" {
		if err := sum.appendTo(r.record); err != nil {
			return err
		}
	}
	if len(sum.Violations) > 0 {
		return fmt.Errorf("%d of %d seeds had a violation", len(sum.Violations), sum.Seeds)
	}
	return nil
}
