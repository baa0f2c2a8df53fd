// Command k6run runs the k6 scripts in the folder loadtest and writes an HTML page and a JSON
// file. It starts three local nodes, or uses a running cluster (-addr). `make loadtest` builds
// it as bin/loadtest and runs it.
//
// Each script runs briefly unless RATE, DURATION and similar variables are set. Credentials are
// passed in the environment, never on a command line.
//
// The exit code is 0 if all thresholds are met, and 1 if a threshold or a run fails. It is 2 for
// a usage error, an unreachable server, or a wrong or expired credential. A run that ends early
// still writes its results, marked as partial.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// options holds the command-line flags.
type options struct {
	bin, k6, scripts, data, html, json, addr, only string
	keep                                           bool
}

// The exit codes.
const (
	exitOK     = 0
	exitBroken = 1
	exitUsage  = 2
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

func run(ctx context.Context, args []string, out, errs io.Writer) int {
	var o options
	flags := flag.NewFlagSet("loadtest", flag.ContinueOnError)
	flags.SetOutput(errs)
	flags.StringVar(&o.bin, "bin", "bin/keyraft", "the keyraft program")
	flags.StringVar(&o.k6, "k6", "bin/k6", "the k6 program")
	flags.StringVar(&o.scripts, "scripts", "loadtest", "folder of the k6 scripts")
	flags.StringVar(&o.data, "data", filepath.Join("build", "loadtest"), "folder for the cluster's data and logs and for k6 output")
	flags.StringVar(&o.html, "html", filepath.Join("build", "loadtest.html"), "path of the HTML report")
	flags.StringVar(&o.json, "json", filepath.Join("build", "loadtest.json"), "path of the JSON results")
	flags.StringVar(&o.addr, "addr", "", "comma-separated node URLs of a running cluster; authenticate with KEYRAFT_TOKEN, or KEYRAFT_CLIENT_ID and KEYRAFT_CLIENT_SECRET")
	flags.StringVar(&o.only, "only", "", "run only these comma-separated scripts: "+strings.Join(scriptNames(), ","))
	flags.BoolVar(&o.keep, "keep", false, "keep the cluster's folder")
	if err := flags.Parse(args); err != nil {
		return exitUsage
	}
	chosen, err := o.check(flags.Args())
	if err != nil {
		_, _ = fmt.Fprintf(errs, "loadtest: %v\n", err)
		return exitUsage
	}
	code, err := o.runAndReport(ctx, chosen, out)
	if err != nil {
		_, _ = fmt.Fprintf(errs, "loadtest: %v\n", err)
	}
	return code
}

// check validates the options and returns the scripts to run.
func (o *options) check(args []string) ([]script, error) {
	if len(args) > 0 {
		return nil, fmt.Errorf("it takes no argument, but got %q; see -help", args[0])
	}
	chosen := allScripts()
	if o.only != "" {
		chosen = nil
		for name := range strings.SplitSeq(o.only, ",") {
			at := slices.IndexFunc(allScripts(), func(s script) bool { return s.name == name })
			if at < 0 {
				return nil, fmt.Errorf("there is no script %q; choose from %s", name, strings.Join(scriptNames(), ", "))
			}
			chosen = append(chosen, allScripts()[at])
		}
	}
	programs := map[string]string{o.k6: "make bin/k6"}
	if o.addr == "" {
		programs[o.bin] = "make build"
	}
	for path, command := range programs {
		if _, err := os.Stat(path); err != nil {
			return nil, fmt.Errorf("%w; build it with '%s'", err, command)
		}
	}
	for _, s := range chosen {
		if _, err := os.Stat(o.scriptPath(s)); err != nil {
			return nil, fmt.Errorf("%w; name the folder with -scripts", err)
		}
	}
	return chosen, nil
}

func (o *options) scriptPath(s script) string { return filepath.Join(o.scripts, s.name+".js") }

// runAndReport runs the chosen k6 scripts in order and writes the report, even after a failure. code is the
// exit code for the process.
func (o *options) runAndReport(ctx context.Context, chosen []script, out io.Writer) (code int, err error) {
	if err := o.clearDataDir(); err != nil {
		return exitUsage, err
	}
	nodes, err := proc.NewCluster(o.bin, o.data, 0, 0, 0)
	if err != nil {
		return exitBroken, err
	}
	if err := os.WriteFile(filepath.Join(o.data, marker), nil, 0o600); err != nil {
		return exitBroken, err
	}
	r := newReport(o)
	defer func() {
		writeErr := r.write(o)
		if writeErr == nil {
			_, _ = fmt.Fprintf(out, "\nThe report is %s; the results are in %s.\n", o.html, o.json)
		}
		if err = errors.Join(err, writeErr); err != nil && code == exitOK {
			code = exitBroken
		}
	}()
	if o.addr == "" {
		nodes.Step = func(text string, d time.Duration) {
			_, _ = fmt.Fprintf(out, "  %s (%s)\n", text, d.Round(time.Millisecond))
		}
		defer func() { err = errors.Join(err, o.stop(nodes, err != nil)) }()
		if err := start(ctx, nodes); err != nil {
			r.Partial, r.Reason = true, "the cluster did not start"
			return exitBroken, err
		}
	}
	code, err = o.runScripts(ctx, chosen, nodes, r, out)
	if o.addr == "" && code != exitUsage && err == nil {
		err = compare(ctx, nodes, r, out)
	}
	return code, err
}

// marker is the file that marks a folder as created by this command and safe to delete.
const marker = ".keyraft-loadtest"

// clearDataDir deletes the data folder of an earlier run. It refuses to delete a non-empty folder that lacks
// the .keyraft-loadtest file, which each run creates.
func (o *options) clearDataDir() error {
	entries, err := os.ReadDir(o.data)
	if os.IsNotExist(err) || err == nil && len(entries) == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(o.data, marker)); err != nil {
		return fmt.Errorf("%s holds files that are not from an earlier run; remove it, or name another folder with -data", o.data)
	}
	return os.RemoveAll(o.data)
}

// start starts the nodes and waits at most a minute for them.
func start(ctx context.Context, nodes *proc.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return nodes.Run(ctx)
}

// runScripts runs the k6 scripts in order, adds their results to r and returns this program's exit code. It
// stops early if the cluster is unreachable or rejects the credential, a node dies, or the run is
// interrupted.
func (o *options) runScripts(ctx context.Context, chosen []script, nodes *proc.Cluster, r *report, out io.Writer) (int, error) {
	code := exitOK
	var failed []error
	for _, s := range chosen {
		got := o.k6Run(ctx, s, nodes)
		r.Scripts = append(r.Scripts, got)
		_, _ = io.WriteString(out, got.text)
		switch got.Outcome {
		case held:
			continue
		case refused:
			r.Partial, r.Reason = true, got.Reason
			return exitUsage, errors.New(got.Reason)
		case interrupted:
			r.Partial, r.Reason = true, "interrupted"
			return exitBroken, errors.New("interrupted; the report has what was measured until then")
		}
		r.Partial = r.Partial || got.Partial
		code = exitBroken
		failed = append(failed, fmt.Errorf("%s: %s", s.name, got.Reason))
		if died := deadNode(nodes); died != "" {
			r.Partial, r.Reason = true, died+" died"
			return code, errors.Join(append(failed, fmt.Errorf("the node %s has died; its log is %s", died, nodes.LogPath(died)))...)
		}
	}
	return code, errors.Join(failed...)
}

// deadNode returns the name of a node that exited unexpectedly, or "".
func deadNode(nodes *proc.Cluster) string {
	select {
	case name := <-nodes.Died:
		return name
	default:
		return ""
	}
}

// compare verifies that all nodes have the same checksum after the load (I4).
func compare(ctx context.Context, nodes *proc.Cluster, r *report, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	sum, err := nodes.EqualChecksums(ctx)
	if err != nil {
		return fmt.Errorf("after the load the nodes differ: %w", err)
	}
	r.Checksum, r.Index = sum.Checksum, sum.AppliedIndex
	_, _ = fmt.Fprintf(out, "\nAfter the load all nodes have checksum %.12s… at entry %d.\n", sum.Checksum, sum.AppliedIndex)
	return nil
}

// stop stops the nodes and removes their data, but keeps the k6 output. After a failure it removes nothing.
func (o *options) stop(nodes *proc.Cluster, failed bool) error {
	err := nodes.Stop()
	if failed || err != nil || o.keep {
		return err
	}
	for _, n := range nodes.Nodes {
		err = errors.Join(err, os.RemoveAll(filepath.Join(nodes.Dir, n.Name)))
	}
	return err
}
