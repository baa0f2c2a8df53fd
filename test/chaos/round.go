//go:build linux

package main

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

const (
	// patience limits each wait for a cluster without faults. It is long, because the machine may be busy.
	patience = 2 * time.Minute
	// requestTimeout limits one request. It is longer than a node's write timeout.
	requestTimeout = 7 * time.Second
	// aftermath is how long the workload goes on after the last fault.
	aftermath = 2 * time.Second
)

// The promises that a round checks besides I1 to I9.
const (
	invariantRecovery = "recovery" // the cluster serves again after the faults have ended
	invariantNoCrash  = "no-crash" // no process panics
)

// round is one cluster with its schedule, workload and history. Its methods are safe for concurrent use.
type round struct {
	*options
	schedule   schedule
	dir        string
	adminToken string
	http       *http.Client
	network    *network
	nodes      []*member // the last node is a spare, which the fault "join" starts
	gateway    *member
	history    *history
	load       *workload
	workers    sync.WaitGroup
	clockBusy  sync.Mutex // only one clock is wrong at a time, because the cluster follows a majority

	mu          sync.Mutex
	result      result
	secrets     map[string]string // names by value
	events      []string
	credentials []proc.GatewayCredential // the gateway uses the last one
}

// result is the outcome of a round.
type result struct {
	dir                          string // removed unless the round failed
	seconds, operations, unknown int
	receipts                     int            // complete ones, after which the gateway was asked
	faults                       map[string]int // those whose effect was observed, by kind
	violations                   []violation
}

func (r result) violates(invariant string) bool {
	return slices.ContainsFunc(r.violations, func(v violation) bool { return v.Invariant == invariant })
}

// runRound runs one schedule on a new cluster. An error means that the round could not be carried out.
func runRound(ctx context.Context, o *options, s schedule) (result, error) {
	dir, err := os.MkdirTemp(o.dir, fmt.Sprintf("seed-%d-", s.Seed))
	if err != nil {
		return result{}, err
	}

	r := &round{options: o, schedule: s, dir: dir, http: proc.NewHTTP(), history: newHistory(), secrets: map[string]string{}}
	r.result = result{dir: dir, faults: map[string]int{}}
	r.adminToken = cryptorand.Text() + cryptorand.Text()

	running, stop := context.WithCancel(ctx)
	r.network = newNetwork(running)
	if err = r.startCluster(running); err == nil {
		r.injectFaults(running)
		r.checkCluster(running)
	}
	stop()
	r.stopProcesses()

	if err == nil && ctx.Err() == nil {
		err = r.checkRemains()
	}
	r.result.seconds = int(r.history.now().Round(time.Second).Seconds())
	keep := ctx.Err() == nil && (err != nil || len(r.result.violations) > 0)
	if err = errors.Join(err, r.cleanUp(keep)); err != nil {
		err = fmt.Errorf("%w; the logs are in %s", err, dir)
	}
	return r.result, err
}

// startCluster starts the nodes and the gateway, and prepares the workload. The supervisors work until running
// ends.
func (r *round) startCluster(running context.Context) error {
	r.nodes = make([]*member, r.schedule.Nodes+1)
	var urls []string
	for slot := range r.nodes {
		url, err := r.addNode(slot)
		if err != nil {
			return err
		}
		urls = append(urls, url)
	}

	r.gateway = r.newMember(targetGateway, len(r.nodes))
	r.gateway.args = []string{
		"gateway", "--allow-unnamed-api", "--nodes", strings.Join(urls[:r.schedule.Nodes], ","), "--credential-file", r.credentialFile(),
		"--listen", listenAddr(len(r.nodes), 0),
		"--max-staleness", gatewayStaleness.String(),
	}
	if !r.schedule.NoCache {
		r.gateway.args = append(r.gateway.args, "--cache-file", r.gatewayCache())
	}
	if r.schedule.FailOpen {
		r.gateway.args = append(r.gateway.args, "--fail-mode", "open")
	}

	for _, m := range r.members() {
		r.workers.Go(func() { r.supervise(running, m) })
	}

	ctx, cancel := context.WithTimeout(running, patience)
	defer cancel()
	if err := r.bootstrap(ctx); err != nil {
		return fmt.Errorf("start the first node: %w", err)
	}
	err := r.registerGateway(ctx, r.nodes[0])
	if err != nil {
		return fmt.Errorf("register the gateway: %w", err)
	}
	if r.load, err = newWorkload(ctx, r); err != nil {
		return fmt.Errorf("prepare the workload: %w", err)
	}

	for _, m := range r.nodes[:r.schedule.Nodes] {
		m.present.Store(true)
	}
	r.gateway.present.Store(true)
	return retry(ctx, r.checkHealth)
}

func (r *round) gatewayCache() string { return filepath.Join(r.dir, "data", "gateway.cache") }

func (r *round) bootstrap(ctx context.Context) error {
	tokenFile := filepath.Join(r.dir, "admin.token")
	r.addSecret("the admin token", r.adminToken)
	if err := os.WriteFile(tokenFile, []byte(r.adminToken+"\n"), 0o600); err != nil {
		return err
	}
	first := r.nodes[0]
	if err := r.launch(first, "--bootstrap", "--issuer", issuer, "--admin-token-file", tokenFile); err != nil {
		return err
	}
	_, err := first.process.Load().AwaitReady(ctx)
	first.present.Store(err == nil)
	return err
}

// injectFaults runs the schedule under load, and returns when all faults and requests have ended.
func (r *round) injectFaults(ctx context.Context) {
	loading, stopLoad := context.WithCancel(ctx)
	var load, faults sync.WaitGroup
	load.Go(func() { r.load.run(ctx, loading.Done()) })
	for _, f := range r.schedule.Faults {
		faults.Go(func() {
			if !sleep(ctx, time.Duration(f.At)*time.Millisecond) {
				return
			}
			k, _ := findKind(f.Kind) // loadSchedule has checked the name
			r.logf("begin %+v", f)
			observed := k.inject(r, ctx, f)
			r.logf("end of %s at %d ms, observed: %v", f.Kind, f.At, observed)
			if observed {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.result.faults[f.Kind]++
			}
		})
	}
	faults.Wait()
	sleep(ctx, aftermath)
	stopLoad()
	load.Wait()
}

// stopProcesses kills all processes. The context of the round must have ended.
func (r *round) stopProcesses() {
	r.workers.Wait()
	for _, m := range r.members() {
		r.endProcess(m)
	}
	r.network.workers.Wait()
	r.http.CloseIdleConnections()
}

// cleanUp removes the disks. It then removes the round's folder, or completes it for whoever looks for the
// cause.
func (r *round) cleanUp(keep bool) (err error) {
	for _, m := range r.members() {
		if m.disk == nil {
			continue
		}
		if keep {
			err = errors.Join(err, m.disk.saveFiles())
		}
		err = errors.Join(err, m.disk.remove())
	}
	if !keep {
		return errors.Join(err, os.RemoveAll(r.dir))
	}
	return errors.Join(err, r.schedule.save(filepath.Join(r.dir, "schedule.json")), r.history.save(filepath.Join(r.dir, "history.txt")),
		os.WriteFile(filepath.Join(r.dir, "faults.txt"), []byte(strings.Join(r.events, "\n")+"\n"), 0o600))
}

// members returns all nodes and the gateway.
func (r *round) members() []*member {
	return slices.DeleteFunc(append(slices.Clone(r.nodes), r.gateway), func(m *member) bool { return m == nil })
}

// presentNodes returns the nodes that belong to the cluster, or are joining it.
func (r *round) presentNodes() []*member {
	return slices.DeleteFunc(slices.Clone(r.nodes), func(m *member) bool { return !m.present.Load() })
}

// pickNodeExcept returns a random node. It prefers nodes whose process runs.
func (r *round) pickNodeExcept(exception *member) *member {
	others := slices.DeleteFunc(r.presentNodes(), func(m *member) bool { return m == exception })
	if running := slices.DeleteFunc(slices.Clone(others), func(m *member) bool { return m.running() == nil }); len(running) > 0 {
		others = running
	}
	return others[rand.IntN(len(others))]
}

// findTargets resolves the name of a fault's target.
func (r *round) findTargets(ctx context.Context, target string) []*member {
	switch target {
	case targetAll:
		return r.presentNodes()
	case targetLeader, "":
		return []*member{r.findLeader(ctx)}
	}
	return slices.DeleteFunc(r.members(), func(m *member) bool { return m.name != target })
}

// findLeader returns the first node that calls itself the leader, or any node if none does so quickly.
func (r *round) findLeader(ctx context.Context) *member {
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	found := make(chan *member, len(r.nodes))
	for _, m := range r.presentNodes() {
		go func() {
			if s, err := m.api.GetStatus(ctx); err == nil && s.State == "leader" {
				found <- m
			}
		}()
	}
	select {
	case m := <-found:
		return m
	case <-ctx.Done():
		return r.pickNodeExcept(nil)
	}
}

// logf notes an event with the time of day, as in the nodes' logs, and with the time of the history.
func (r *round) logf(format string, args ...any) {
	line := fmt.Sprintf("%s %7.3f %s", time.Now().Format("15:04:05.000"), r.history.now().Seconds(), fmt.Sprintf(format, args...))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, line)
	if r.verbose {
		r.printf("  %s", line)
	}
}

// violate records a violation. Only the first violation of each invariant counts, because more usually follow
// from the same cause.
func (r *round) violate(invariant, format string, args ...any) {
	detail := strings.TrimSpace(fmt.Sprintf(format, args...))
	r.logf("violation of %s: %s", invariant, detail)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.result.violates(invariant) {
		r.result.violations = append(r.result.violations,
			violation{Seed: r.schedule.Seed, Invariant: invariant, Detail: strings.ReplaceAll(detail, r.dir, ".")})
	}
}

func (r *round) addSecret(name, value string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.secrets[value] = name
}

// sleep waits for d, and reports false if ctx has ended before.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// retry calls try until it succeeds or ctx ends. It returns the last error that the end of ctx has not caused.
func retry(ctx context.Context, try func(context.Context) error) (last error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, 2*requestTimeout)
		err := try(attempt)
		cancel()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !sleep(ctx, 200*time.Millisecond) {
			return last
		}
	}
}

// observe calls seen until it reports true, and returns after d in any case.
func observe(ctx context.Context, d time.Duration, seen func(context.Context) bool) (observed bool) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	for sleep(ctx, 150*time.Millisecond) {
		observed = observed || seen(ctx)
	}
	return observed
}
