// Command k6run starts three local nodes and runs the k6 scripts of the folder loadtest against them: all of
// them, or those named as arguments. `make loadtest` builds Keyraft and runs it from the repository's root.
// k6 must be on the PATH.
//
// Each script runs briefly unless RATE, DURATION and similar variables are set. k6 writes an HTML report and a
// JSON summary for each into build/loadtest. The exit code is 1 if a threshold, a check or a run fails.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// script is a k6 script with the parameters for a short run. Environment variables override them.
type script struct{ name, short string }

// allScripts take about a minute together.
var allScripts = []script{
	{"client-credentials-jwt", "DURATION=6s RATE=100 VUS=10"},
	{"client-credentials-opaque", "DURATION=6s RATE=50 VUS=10"},
	{"login", "DURATION=6s RATE=4 VUS=10 USERS=4"},
	{"refresh", "DURATION=6s RATE=50 VUS=4 USERS=4 LOGINS=80"},
	{"introspection", "DURATION=6s RATE=100 VUS=10 TOKENS=5"},
	{"gateways", "DURATION=6s RATE=3 VUS=5 GATEWAYS=30 WAIT=5s"},
	{"mixed-day", "DURATION=12s RATE=60 VUS=5 GATEWAYS=5 TOKENS=5"},
	{"spike", "DURATION=9s RATE=20 SPIKE=5 VUS=10 TOKENS=5"},
	{"soak", "DURATION=6s RATE=40 VUS=10 GATEWAYS=5 TOKENS=5"},
}

// runner knows where Keyraft and the scripts are, and where the results go.
type runner struct {
	keyraft string
	scripts string
	results string // emptied by each run
	out     io.Writer
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	r := runner{keyraft: "bin/keyraft", scripts: "loadtest", results: "build/loadtest", out: os.Stdout}
	err := r.run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "loadtest: %v\n", err)
		os.Exit(1)
	}
}

// run starts the nodes and runs the named scripts, or all if there are no names. After a failure, it keeps the
// nodes' data and logs.
func (r runner) run(ctx context.Context, names []string) error {
	scripts, err := chooseScripts(names)
	if err != nil {
		return err
	}
	if err := checkK6(); err != nil {
		return err
	}

	if err := os.RemoveAll(r.results); err != nil {
		return err
	}
	nodes, err := proc.NewCluster(r.keyraft, filepath.Join(r.results, "nodes"), 0, 0, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(r.load(ctx, nodes, scripts), nodes.Stop()); err != nil {
		return fmt.Errorf("%w\nThe reports and the nodes' logs are in %s", err, r.results)
	}
	_, _ = fmt.Fprintf(r.out, "The reports are in %s.\n", r.results)
	return os.RemoveAll(nodes.Dir)
}

func checkK6() error {
	if _, err := exec.LookPath("k6"); err != nil {
		return fmt.Errorf("install k6 and put it on the PATH, see https://grafana.com/docs/k6/latest/set-up/install-k6/: %w", err)
	}
	return nil
}

func chooseScripts(names []string) ([]script, error) {
	if len(names) == 0 {
		return allScripts, nil
	}
	var chosen []script
	for _, name := range names {
		at := slices.IndexFunc(allScripts, func(s script) bool { return s.name == name })
		if at < 0 {
			return nil, fmt.Errorf("there is no script %q; loadtest/README.md lists them", name)
		}
		chosen = append(chosen, allScripts[at])
	}
	return chosen, nil
}

// load starts the nodes, runs the scripts, and checks that the nodes still have the same state. It goes on after
// a script has failed, but not after an interrupt or the death of a node.
func (r runner) load(ctx context.Context, nodes *proc.Cluster, scripts []script) error {
	startCtx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := nodes.Run(startCtx); err != nil {
		return fmt.Errorf("start the nodes: %w", err)
	}

	var urls []string
	for _, n := range nodes.Nodes {
		urls = append(urls, n.Base)
	}
	var failed error
	for _, s := range scripts {
		failed = errors.Join(failed, r.runK6(ctx, s, "KEYRAFT_ADDR="+strings.Join(urls, ","), "KEYRAFT_TOKEN="+nodes.Admin))
		select {
		case <-ctx.Done():
			return errors.Join(failed, errors.New("interrupted"))
		case name := <-nodes.Died:
			return errors.Join(failed, fmt.Errorf("the node %s has died", name))
		default:
		}
	}

	compareCtx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	sum, err := nodes.EqualChecksums(compareCtx)
	if err != nil {
		return errors.Join(failed, fmt.Errorf("after the load the nodes differ: %w", err))
	}
	_, _ = fmt.Fprintf(r.out, "\nAfter the load all nodes have checksum %.12s… at entry %d.\n", sum.Checksum, sum.AppliedIndex)
	return failed
}

// teardownTimeout limits the time that k6 has for teardown and summary after a signal.
const teardownTimeout = 30 * time.Second

// runK6 runs one script and prints k6's output. Credentials go into env, because command lines are public.
func (r runner) runK6(ctx context.Context, s script, env ...string) error {
	files := filepath.Join(r.results, s.name)
	env = append(env,
		"K6_NO_USAGE_REPORT=true", "K6_AUTO_EXTENSION_RESOLUTION=false", "SUMMARY="+files+".json",
		"K6_WEB_DASHBOARD=true", "K6_WEB_DASHBOARD_PORT=-1", "K6_WEB_DASHBOARD_EXPORT="+files+".html",
		"K6_WEB_DASHBOARD_PERIOD=1s", // k6 writes no report of a run that is shorter than two periods
	)
	for parameter := range strings.FieldsSeq(s.short) {
		if name, _, _ := strings.Cut(parameter, "="); os.Getenv(name) == "" {
			env = append(env, parameter)
		}
	}

	args := []string{"run", "--quiet", "--no-color", "--log-format", "raw", "--address", "", filepath.Join(r.scripts, s.name+".js")}
	k6, err := proc.Start(proc.Spec{Bin: "k6", Args: args, Env: env, Log: files + ".log"})
	if err != nil {
		return err
	}

	select {
	case <-k6.Done():
	case <-ctx.Done():
		_ = k6.Signal(syscall.SIGINT) // it may have ended just now
	}
	code, err := k6.Wait(teardownTimeout)
	if err != nil {
		k6.Kill()
		return fmt.Errorf("%s: %w", s.name, err)
	}

	for _, path := range []string{files + ".log.out", files + ".log"} {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		_, _ = r.out.Write(text)
	}
	if code != 0 {
		return fmt.Errorf("%s: k6 ended with exit code %d", s.name, code)
	}
	return nil
}
