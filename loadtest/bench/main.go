// Command bench measures Keyraft. For `make bench` it compares two builds, and for `make performance` it writes
// the performance page. docs/internals/benchmarks.md describes both.
//
// The servers run as separate processes on one core, and the load generator runs on another. The benchmarks take
// turns for several rounds, so a temporary disturbance affects them all. CPU time is the server process's user and
// system time per request.
//
// It exits with 0 if it could measure, with 1 if it could not, and with 2 on a usage error.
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
	"syscall"
	"time"
)

func main() { os.Exit(run()) }

// options holds the command-line flags.
type options struct {
	bin          string // the keyraft program
	base         string // another build of keyraft, to compare bin with
	isBase       bool   // bin is that other build
	sdk, baseSDK string // the folders with the libraries of both builds
	gatewayTests string // the test program of internal/gateway/core
	data, out    string
	rounds       int
	long, warmup time.Duration
	turn         time.Duration // how long one build is measured before the other
	connections  int
	applications int // of the large tenant
	users        int // of the benchmarks users_*
	only         *regexp.Regexp
	small        bool
	peers        string // some or all
	page         bool   // measure and write the performance page
	acts         bool   // measure only the page's plot of acts in a large tenant
	from         string // results to write the page from
}

func run() int {
	o := options{sdk: "sdk"}
	var only string
	flag.StringVar(&o.bin, "bin", filepath.Join("bin", "keyraft"), "the keyraft program")
	flag.StringVar(&o.base, "base", filepath.Join("bin", "keyraft"), "the build to compare it with")
	flag.StringVar(&o.baseSDK, "base-sdk", "", "the folder sdk of that build's commit, for the benchmarks service_*")
	flag.StringVar(&o.gatewayTests, "gateway-tests", filepath.Join("bin", "core.test"), "with -page: the test program of internal/gateway/core")
	flag.StringVar(&o.data, "data", "build", "parent folder for the servers' data, on the disk to be measured")
	flag.StringVar(&o.out, "out", filepath.Join("build", "compare.json"), "file for the results of a comparison")
	flag.IntVar(&o.rounds, "rounds", 5, "rounds")
	flag.DurationVar(&o.long, "for", 2*time.Second, "duration of each benchmark in each round")
	flag.DurationVar(&o.turn, "turn", 200*time.Millisecond, "how long one build is measured before the other takes over")
	flag.DurationVar(&o.warmup, "warmup", 300*time.Millisecond, "duration of the unmeasured warm-up before each benchmark")
	flag.IntVar(&o.connections, "connections", 64, "default number of connections")
	flag.IntVar(&o.applications, "applications", 5000, "size of the tenant in the benchmarks large_tenant_*")
	flag.IntVar(&o.users, "users", 200_000, "number of signed-in users in the benchmarks users_*")
	flag.StringVar(&only, "only", "", "regular expression: compare only the matching figures")
	flag.BoolVar(&o.small, "small", false, "smoke test with short warm-ups and small data sets; the results are not meaningful")
	flag.StringVar(&o.peers, "peers", "all", "with -page: the other servers to measure, all or some (all but Keycloak, which takes minutes)")
	flag.BoolVar(&o.page, "page", false, "instead of comparing, measure what the performance page and the README show, and write both")
	flag.BoolVar(&o.acts, "acts", false, "measure only the performance page's plot of acts in a large tenant, and write the page")
	flag.StringVar(&o.from, "from", "", "write the page and the README from this file, such as "+resultsFile+", without measuring")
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
			fmt.Fprintf(os.Stderr, "bench: %v; 'make bench' and 'make performance' build what they need, except a base\n", err)
			return 2
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	switch {
	case o.acts:
		return exitCode(updatePageActs(ctx, o))
	case o.page:
		return exitCode(measurePage(ctx, o))
	}
	return exitCode(compareBuilds(ctx, o))
}

func (o options) neededPrograms() []string {
	switch {
	case o.acts:
		return []string{o.bin}
	case o.page:
		return []string{o.bin, o.gatewayTests}
	}
	return []string{o.bin, o.base}
}

func (o options) isValid() bool {
	validTimes := min(o.long, o.turn) >= 50*time.Millisecond && o.warmup >= 0
	validCounts := o.rounds >= 1 && o.connections >= 1 && o.applications >= 1 && o.users >= 100*o.connections
	return validTimes && validCounts && (o.peers == "some" || o.peers == "all")
}

// exitCode returns 0 if err is nil. Otherwise it prints err and returns 1.
func exitCode(err error) int {
	if err != nil {
		fmt.Fprintf(os.Stderr, "bench: %v\n", err)
		return 1
	}
	return 0
}
