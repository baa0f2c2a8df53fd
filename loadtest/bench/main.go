// Command bench is the benchmark suite behind `make bench`. It measures the cost of Keyraft's
// requests and compares it with limits measured in the same run on the same core.
//
// The servers run as separate processes on one core, and the load generator runs on another.
// All rows run in turn for several rounds, so a temporary disturbance affects them all. Each
// result is the median of the rounds, and its ratio is the quotient of that median and the
// limit's. CPU time is the server process's user and system time per request.
//
// The command prints a table and writes build/bench.json. It exits with 0 if it could measure,
// with 1 if it could not (or, with -strict, if a result is below its floor), and with 2 on a usage error.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"
)

func main() { os.Exit(run()) }

// options holds the command-line flags.
type options struct {
	bin, ceiling  string // programs
	base          string // another build of keyraft, to compare bin with
	isBase        bool   // bin is that other build
	tests         string // folder of test programs
	data, out     string
	rounds        int
	long, warmup  time.Duration
	turn          time.Duration // with base: how long one build is measured before the other
	connections   int
	applications  int // of the large tenant
	only          *regexp.Regexp
	strict, small bool
	peers         string        // none, some, all
	scale         string        // file for the scale curves
	regions       string        // file for the results with two regions
	outage        time.Duration // how long a region is cut off
	page          bool          // measure and write the performance page
	acts          bool          // measure only the page's plot of acts in a large tenant
	from          string        // results to write the page from
}

func run() int {
	var o options
	var only string
	flag.StringVar(&o.bin, "bin", filepath.Join("bin", "keyraft"), "the keyraft program")
	flag.StringVar(&o.base, "base", "", "another build of the keyraft program: measure both in turn and print only the ratios")
	flag.StringVar(&o.ceiling, "ceiling", filepath.Join("bin", "ceiling"), "the reference program, loadtest/ceiling")
	flag.StringVar(&o.tests, "tests", "bin", "folder of the packages' test binaries, for benchmarks without HTTP")
	flag.StringVar(&o.data, "data", "build", "parent folder for the servers' data, on the disk to be measured")
	flag.StringVar(&o.out, "out", filepath.Join("build", "bench.json"), "file for the results")
	flag.IntVar(&o.rounds, "rounds", 5, "rounds")
	flag.DurationVar(&o.long, "for", 2*time.Second, "duration of each benchmark in each round")
	flag.DurationVar(&o.turn, "turn", 200*time.Millisecond, "with -base: how long one build is measured before the other takes over")
	flag.DurationVar(&o.warmup, "warmup", 300*time.Millisecond, "duration of the unmeasured warm-up before each benchmark")
	flag.IntVar(&o.connections, "connections", 64, "default number of connections")
	flag.IntVar(&o.applications, "applications", 5000, "size of the tenant in the benchmarks large_tenant_*")
	flag.StringVar(&only, "only", "", "regular expression: run only the matching benchmarks and their reference limits")
	flag.BoolVar(&o.small, "small", false, "smoke test with short warm-ups and small data sets; the results are not meaningful")
	flag.StringVar(&o.peers, "peers", "some", "other servers to measure (docs/internals/benchmarks.md): none, some (all but Keycloak, which takes minutes) or all")
	flag.StringVar(&o.scale, "scale", "", "measure the scale curves (about ten minutes) into this file instead of the table")
	flag.StringVar(&o.regions, "regions", "", "measure a cluster in two regions into this file instead of the table; also with -base")
	flag.DurationVar(&o.outage, "outage", 10*time.Minute, "with -regions: how long a region is cut off, not counting its restarts")
	flag.BoolVar(&o.page, "page", false, "measure only what the performance page and the README show, and write both")
	flag.BoolVar(&o.acts, "acts", false, "measure only the performance page's plot of acts in a large tenant, and write the page")
	flag.StringVar(&o.from, "from", "", "write the page and the README from this file, such as "+resultsFile+", without measuring")
	flag.BoolVar(&o.strict, "strict", false, "exit with 1 if a result is below its floor")
	flag.Parse()

	var err error
	if o.only, err = regexp.Compile(only); err != nil || flag.NArg() > 0 || !o.isValid() {
		fmt.Fprintf(os.Stderr, "bench: %v; see -help\n", errors.Join(err, errors.New("invalid flags")))
		return 2
	}
	if o.from != "" {
		return exitCode(publishPage(o.from, "."))
	}

	for _, program := range o.neededPrograms() {
		if _, err := os.Stat(program); err != nil {
			fmt.Fprintf(os.Stderr, "bench: %v; run 'make bench', which builds it\n", err)
			return 2
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if o.page {
		return exitCode(measurePage(ctx, o))
	}
	if o.acts {
		return exitCode(updatePageActs(ctx, o))
	}
	if o.regions != "" {
		return exitCode(measureRegions(ctx, o))
	}
	if o.scale != "" {
		return exitCode(measureScale(ctx, o))
	}
	if o.base != "" {
		return exitCode(compareBuilds(ctx, o))
	}

	below, err := runBenchmarks(ctx, o)
	if err != nil {
		return exitCode(err)
	}
	if below > 0 && o.strict {
		return 1
	}
	return 0
}

func (o options) neededPrograms() []string {
	switch {
	case o.base != "":
		return []string{o.bin, o.base}
	case o.regions != "", o.acts:
		return []string{o.bin}
	case o.page:
		return []string{o.bin, o.testBinary("core")}
	}
	return []string{o.bin, o.ceiling, o.testBinary("core"), o.testBinary("logstore"), o.testBinary("fsm"), o.testBinary("server")}
}

func (o options) isValid() bool {
	validTimes := min(o.long, o.turn, o.outage) >= 50*time.Millisecond && o.warmup >= 0
	validCounts := o.rounds >= 1 && o.connections >= 1 && o.applications >= 1
	return validTimes && validCounts && slices.Contains([]string{"none", "some", "all"}, o.peers)
}

// exitCode returns 0 if err is nil. Otherwise it prints err and returns 1.
func exitCode(err error) int {
	if err != nil {
		fmt.Fprintf(os.Stderr, "bench: %v\n", err)
		return 1
	}
	return 0
}

// testBinary returns the path of a package's compiled test binary.
func (o options) testBinary(pkg string) string { return filepath.Join(o.tests, pkg+".test") }

// runBenchmarks runs the selected benchmarks, and prints and saves the results. It returns how many are
// below their floor.
func runBenchmarks(ctx context.Context, o options) (below int, err error) {
	s, err := newTestbed(o)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	table, err := s.runRounds(ctx)
	if table == nil || len(table.Rounds) == 0 {
		return 0, err
	}
	partial := ""
	if err != nil {
		partial = err.Error() // still report the completed rounds
	}
	d := s.buildDocument(table, partial)
	return d.countBelowFloor(), errors.Join(err, d.printTable(os.Stdout), d.save(o.out))
}
