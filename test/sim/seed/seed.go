// Package seed runs one seed of the simulation as a process of its own, and describes the outcome.
//
// A new process starts without state from earlier seeds. A panic or a deadlock also ends only that process,
// and becomes a violation with a seed.
package seed

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// PlanVariable is the environment variable that passes the Plan, as JSON, to the simulation's process.
const PlanVariable = "KEYRAFT_SIM_PLAN"

// RuntimeVariable is the environment variable from which the seeded Go runtime takes its seed.
const RuntimeVariable = "KEYRAFT_SIM_SEED"

// ProfileVariable is the environment variable that names a file for a CPU profile of the simulation.
const ProfileVariable = "KEYRAFT_SIM_PROFILE"

// ResultFile is the file in Plan.Dir to which the simulation writes its Result.
const ResultFile = "result.json"

// VerboseFile is an empty file that exists in Plan.Dir if Plan.Verbose is true.
const VerboseFile = "verbose"

// Plan says what to simulate.
type Plan struct {
	Seed      uint64
	Histories int
	Faults    []string // the kinds of faults to choose from; empty: all
	// Exact is true if the binary has the seeded Go runtime. Only then does a seed repeat step by step.
	Exact bool
	// Verbose prints the log of all nodes and every request. The process learns that only at its end, from
	// VerboseFile, so that a replay allocates exactly like the first run.
	Verbose bool `json:"-"`
	// PrintAtOnce prints each verbose line at once, so that a crash loses none. It can change the history.
	PrintAtOnce bool
	Dir         string // an empty folder; Run sets it
}

// Result is the outcome of one seed.
type Result struct {
	Histories  int            // histories that ended without a violation
	Operations int            // requests and token checks whose answers were checked
	Simulated  time.Duration  // time that passed while a node ran
	Faults     map[string]int // injected faults by kind
	Effects    map[string]int // what the faults caused, such as elections and installed snapshots
	Trace      string         // a hash of the time and size of every packet
	Violation  *Violation
	CPU        time.Duration // processor time of the process; Run sets it
}

// Violation is a broken invariant.
type Violation struct {
	Seed    uint64 `json:"seed"`
	History int    `json:"history"` // counted from 1; 0 is the start of the cluster, or unknown
	// Invariant is I1 to I9, "progress" if the healed cluster does not recover, "answer" for a response that
	// the API must never give, or "crash" if the process ended without a result.
	Invariant string `json:"invariant"`
	Faults    string `json:"faults,omitempty"`
	Detail    string `json:"detail"`
}

func (v *Violation) String() string {
	return fmt.Sprintf("seed %d, history %d (%s): %s: %s", v.Seed, v.History, v.Faults, v.Invariant, v.Detail)
}

// Run runs the test binary of package sim with the plan, and copies the output of that process to out. If ctx
// ends, the process prints its goroutines, and the result is a "crash". An error means that nothing was run.
func Run(ctx context.Context, binary string, plan Plan, out io.Writer, env ...string) (Result, error) {
	var err error
	if plan.Dir, err = makeDir(); err != nil {
		return Result{}, err
	}
	defer func() { _ = os.RemoveAll(plan.Dir) }()

	encoded, err := json.Marshal(plan)
	if err != nil {
		return Result{}, err
	}
	if plan.Verbose {
		if err := os.WriteFile(filepath.Join(plan.Dir, VerboseFile), nil, 0o600); err != nil {
			return Result{}, err
		}
	}

	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, "-test.run=^TestOneSeed$", "-test.timeout=0")
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	cmd.WaitDelay = 10 * time.Second
	cmd.Stdout = io.MultiWriter(&output, out)
	cmd.Stderr = cmd.Stdout
	// The simulation collects garbage itself, at fixed points. It inherits no other variables, because they would
	// move its memory, and addresses decide the order of some maps.
	cmd.Env = append([]string{
		"GOMAXPROCS=1", "GOGC=off", "GODEBUG=gcshrinkstackoff=1", ProfileVariable + "=" + os.Getenv(ProfileVariable),
		PlanVariable + "=" + string(encoded), RuntimeVariable + "=" + strconv.FormatUint(plan.Seed, 10),
	}, env...)

	if err := cmd.Start(); err != nil {
		return Result{}, err
	}
	ended := cmd.Wait()

	var r Result
	raw, err := os.ReadFile(filepath.Join(plan.Dir, ResultFile))
	if err != nil || json.Unmarshal(raw, &r) != nil {
		r.Violation = &Violation{Seed: plan.Seed, Invariant: "crash", Detail: fmt.Sprintf("%v: %s", ended, findCause(output.String()))}
	}
	r.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return r, nil
}

// makeDir creates a temporary folder, in memory if the system has a place for that. The name always has the
// same length, so that a seed repeats.
func makeDir() (string, error) {
	name := fmt.Sprintf("keyraft-sim-%016x", rand.Uint64())
	dir := filepath.Join("/dev/shm", name)
	if os.Mkdir(dir, 0o700) == nil {
		return dir, nil
	}
	dir = filepath.Join(os.TempDir(), name)
	return dir, os.Mkdir(dir, 0o700)
}

// findCause returns the line of the output that says why a Go program ended, or else the last line.
func findCause(output string) (line string) {
	for line = range strings.SplitSeq(strings.TrimSpace(output), "\n") {
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") || strings.HasPrefix(line, "SIGQUIT") {
			break
		}
	}
	return line
}
