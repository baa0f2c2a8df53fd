// Package sim runs whole nodes and gateways in one thread, over a simulated network, disk and clock. It
// injects faults, sends requests, and checks the invariants of docs/internals/architecture.md.
//
// A seed creates one cluster and runs many short histories on it. A history injects one or two faults while
// clients send requests, then heals everything, waits until the nodes agree, and checks them. ADR 45 says
// what is real and what is simulated. docs/internals/testing.md shows how to run and replay seeds.
package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/sim/seed"
)

const (
	issuer     = "https://keyraft.test"
	clientHost = "10.0.2.1"
	// collectEvery is the number of histories between two garbage collections.
	collectEvery = 25
	// longHistory is the duration from which a history leaves enough garbage for a collection of its own.
	longHistory = 7 * time.Second
	// compareEvery is the number of histories between two comparisons of whole stores. A comparison reads every
	// row. A difference goes unseen only if a restart or a snapshot removes it before the next comparison.
	compareEvery = 3
)

// world holds everything that one seed simulates.
type world struct {
	verifiedCerts sync.Map // see verifyOnce

	plan     seed.Plan
	dice     *dice // for latencies; each history has its own dice for faults and requests
	net      *network
	settings server.Config
	nodes    []*node
	edges    []*edge
	callers  *endpoint
	admin    string // the admin token
	began    time.Time
	model    model

	mu      sync.Mutex // guards the fields below
	result  seed.Result
	history int
	faults  string
	log     bytes.Buffer  // what nodes and gateways have logged
	lines   []logLine     // what logf has not printed yet
	skipped time.Duration // time during which nothing ran
	profile func()        // ends the profile, if there is one
}

// Run simulates one seed, writes the result to the plan's folder, and ends the process. Use seed.Run to start
// such a process. beforeExit runs just before the exit.
func Run(t *testing.T, plan seed.Plan, beforeExit func()) {
	cryptotest.SetGlobalRandom(t, plan.Seed)
	synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
		w := &world{plan: plan, dice: newDice(plan.Seed, 0), began: time.Now(), profile: beforeExit}
		w.result = seed.Result{Faults: map[string]int{}, Effects: map[string]int{}}
		w.net = newNetwork(w.dice)
		w.callers = &endpoint{net: w.net, host: clientHost}
		w.model.chains = map[position]chainOwner{}
		w.model.numbers = map[uint64]bool{}
		w.createCluster(newDice(plan.Seed, 1))
		for number := 1; number <= plan.Histories; number++ {
			began := time.Now()
			w.runHistory(number)
			if number%collectEvery == 0 || time.Since(began) > longHistory {
				collectGarbage()
			}
		}
		w.checkEnd()
		w.exit(nil)
	})
}

func collectGarbage() {
	awaitQuiet()
	runtime.GC()
	awaitQuiet()
}

// createCluster starts three or five voters, sometimes a non-voter, and the gateways. Every third seed has regions.
func (w *world) createCluster(d *dice) {
	w.loadSettings()
	voters := pick(d, []int{3, 3, 3, 3, 3, 3, 3, 5})
	count := voters + pick(d, []int{0, 0, 1})
	for i := range count {
		w.nodes = append(w.nodes, &node{
			world: w, name: fmt.Sprintf("n%d", i+1), host: fmt.Sprintf("10.0.0.%d", i+1), voter: i < voters, timeout: quickTimeout,
		})
	}
	if d.chance(40) { // as during a rolling change of the timeouts
		w.nodes[voters-1].timeout = patientTimeout
	}
	if w.plan.Seed%3 == 0 {
		w.placeInRegions(d)
	}

	first := w.nodes[0]
	first.start()
	w.await("the first node to be ready", func() bool { return first.running() != nil && first.running().CheckReady() == nil })
	for _, n := range w.nodes[1:] {
		var err error
		n.joinToken, _, err = first.running().JoinToken(context.Background(), time.Hour, !n.voter)
		w.must(err)
		n.start()
	}
	for _, n := range w.nodes {
		w.awaitJoin(n)
	}

	h := &history{world: w, dice: d}
	modes := []core.FailMode{core.FailClosed, pick(d, []core.FailMode{core.FailOpen, core.FailOpen, core.FailClosed})}
	for i, mode := range modes {
		e := &edge{world: w, name: fmt.Sprintf("g%d", i+1), host: fmt.Sprintf("10.0.1.%d", i+1), failMode: mode, hasCache: d.chance(65)}
		h.registerGateway(e)
		e.replaceDisk(nil)
		w.edges = append(w.edges, e)
		e.start()
	}

	w.model.signer = h.createClient(first, clientWithAssertions)
	if w.model.signer == nil {
		w.fail("progress", "a healthy cluster did not create a client")
	}
	h.prepareLogins()
	h.settle(true)
}

// awaitJoin waits until a new node is ready and has its vote.
func (w *world) awaitJoin(n *node) {
	w.await(n.name+" to join", func() bool {
		running := n.running()
		if running == nil || running.CheckReady() != nil {
			return false
		}
		votes, _ := running.VoterStatus()
		return votes == n.voter
	})
}

// hasCheckpoints reports whether the cluster rises to the newest feature level. Every fourth seed keeps portable snapshots.
func (w *world) hasCheckpoints() bool { return w.plan.Seed%4 != 0 }

// loadSettings prepares the settings that all nodes share.
func (w *world) loadSettings() {
	w.admin = seal.NewSecret().Reveal()
	key := seal.GenerateKey().Encode()
	w.model.secrets = []string{w.admin, key}
	keyFile := filepath.Join(w.plan.Dir, "seal.key")
	tokenFile := filepath.Join(w.plan.Dir, "admin.token")
	w.must(os.WriteFile(keyFile, []byte(key+"\n"), 0o600))
	w.must(os.WriteFile(tokenFile, []byte(w.admin+"\n"), 0o600))
	c, err := server.LoadConfig(map[string]string{
		"data-dir": w.plan.Dir, "bootstrap": "true", "issuer": issuer, "seal-key-file": keyFile, "admin-token-file": tokenFile,
		"staleness-bound": stalenessBound.String(), "write-timeout": writeTimeout.String(), "log-format": "text",
		"storage-stall-limit": stallLimit.String(), "storage-cache": "1MiB", "raft-trailing-logs": strconv.Itoa(trailingLogs),
		"shutdown-delay": "0s", "plain-http": "true", "open-feature-level": "true",
	})
	w.must(err)
	// The server must open no real port. Gossip carries only hints, and is not simulated.
	c.ClusterAddr = ""
	c.ClusterAdvertise = ""
	c.APIAdvertise = ""
	c.GossipAddr = ""
	c.GatewayGossipAddr = ""
	c.OpsAddr = ""
	w.settings = c
}

// recoveryLimit is the simulated time in which a cluster without faults must do what is awaited.
const recoveryLimit = 45 * time.Second

// await waits until done returns true. A wait of more than recoveryLimit is a violation.
func (w *world) await(what string, done func() bool) {
	if !waitUpTo(recoveryLimit, done) {
		w.fail("progress", "waited %s for %s; %s", recoveryLimit, what, w.describeNodes())
	}
}

// waitUpTo reports whether done returned true within the limit.
func waitUpTo(limit time.Duration, done func() bool) bool {
	for began := time.Now(); !done(); time.Sleep(2*time.Millisecond + time.Since(began)/16) {
		if time.Since(began) > limit {
			return false
		}
	}
	return true
}

func (w *world) describeNodes() (text string) {
	for _, n := range w.nodes {
		running := n.running()
		if running == nil {
			text += fmt.Sprintf("[%s is down] ", n.name)
			continue
		}
		s := running.Status()
		text += fmt.Sprintf("[%s: %s in term %d, epoch %d, applied %d, log to %d, %q] ", n.name, s.State, s.Term, s.Epoch, s.AppliedIndex, s.LastIndex, s.Reason)
	}
	return text
}

// fail reports a violation and ends the process.
func (w *world) fail(invariant, format string, args ...any) {
	w.exit(&seed.Violation{Seed: w.plan.Seed, Invariant: invariant, Detail: fmt.Sprintf(format, args...)})
}

// must ends the process if the simulation itself has an error.
func (w *world) must(err error) {
	if err != nil {
		panic(fmt.Sprintf("the simulation cannot go on: %v", err))
	}
}

func (w *world) exit(v *seed.Violation) {
	w.mu.Lock() // never unlocked: only the first violation counts
	if v != nil {
		v.History = w.history
		v.Faults = w.faults
	}
	w.printLines()
	w.result.Violation = v
	w.result.Simulated = time.Since(w.began) - w.skipped
	w.result.Trace = strconv.FormatUint(w.net.traceHash(), 16)
	raw, err := json.Marshal(w.result)
	w.must(err)
	w.must(os.WriteFile(filepath.Join(w.plan.Dir, seed.ResultFile), raw, 0o600))
	w.profile()
	os.Exit(0)
}

func (w *world) change(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) countEffect(name string) { w.change(func() { w.result.Effects[name]++ }) }

// logLine is a line of the verbose log that is not formatted yet.
type logLine struct {
	at     time.Time
	format string
	args   []any
}

// logf adds a line to the verbose log. Printing can change the order of goroutines, so every run keeps its
// lines in the same way, and prints them only at its end. The arguments must not change afterwards.
func (w *world) logf(format string, args ...any) {
	w.change(func() {
		w.lines = append(w.lines, logLine{time.Now(), format, args})
		if w.plan.PrintAtOnce {
			w.printLines()
		}
	})
}

// printLines prints the kept lines in verbose mode. The caller must hold w.mu.
func (w *world) printLines() {
	if _, err := os.Stat(filepath.Join(w.plan.Dir, seed.VerboseFile)); err == nil {
		for _, l := range w.lines {
			fmt.Printf("%s %s\n", stamp(l.at), fmt.Sprintf(l.format, l.args...))
		}
	}
	w.lines = nil
}

func stamp(t time.Time) string { return t.UTC().Format("15:04:05.000000") }

// loggedEffects maps messages of nodes and gateways to the effects that they prove.
var loggedEffects = [][2]string{
	{"moves its raft log", "log moved into the other store"},
	{"hands over to a preferred region", "leader moved to its region"},
	{"removed a dead voter", "dead voter lost its vote"},
	{"msg=leading", "new leader"},
	{"has lost the leader, so this node stands", earlyElection},
	{"nstalled remote snapshot", "snapshot installed on a follower"},
	{"was restored from it", "snapshot restored at a start"},
	{"was restored from a backup", "backup restored"},
	{`msg="snapshot installed"`, "snapshot loaded by a gateway"},
	{"because the time is wrong", "wrong clock noticed"},
}

// logWriter receives the log of one process.
type logWriter struct {
	world *world
	name  string
	muted *atomic.Bool
}

func (l *logWriter) Write(line []byte) (int, error) {
	if l.muted.Load() {
		return len(line), nil
	}
	w := l.world
	w.change(func() { w.log.Write(line) })
	for _, e := range loggedEffects {
		if bytes.Contains(line, []byte(e[0])) {
			w.countEffect(e[1])
		}
	}
	_, text, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" ")) // without the time
	w.logf("%s %s", l.name, string(text))
	return len(line), nil
}
