package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

// heartbeat is the default raft.heartbeat_timeout, which the benchmark nodes use.
const heartbeat = time.Second

const fourWritersRow = "opaque_4_writers_3voters"

// rowMetric returns a function that reads the metric name of the benchmark row from the results of one round
// of benchmarks.
func rowMetric(row, name string) func(round) float64 {
	return func(r round) float64 { return r[row][name] }
}

func scaleMetric(factor float64, f func(round) float64) func(round) float64 {
	return func(r round) float64 { return factor * f(r) }
}

func constantMetric(v float64) func(round) float64 { return func(round) float64 { return v } }

// clusterMetrics returns the metrics for three-node clusters, writes and delivery to gateways.
func clusterMetrics() []metricSpec {
	// Use the lower of the disk limit and the CPU limit.
	committed := func(syncs, ceiling float64) func(round) float64 {
		return func(r round) float64 {
			return min(syncs*r["sync"]["rate"], ceiling*r["ceiling_opaque"]["rate"])
		}
	}
	share := func(row, what, unit string) metricSpec {
		return metricSpec{
			name: row + "_" + what, unit: unit, limit: "all of them", floor: 1, needs: []string{row},
			value: rowMetric(row, what), bound: constantMetric(1), worst: true,
		}
	}
	cpuOf := func(name, row, value, unit string, floor float64) metricSpec {
		return metricSpec{
			name: name, unit: unit, limit: "bare", floor: floor, needs: []string{row, "bare"},
			value: rowMetric(row, value), bound: cpuMetric("bare"), less: true,
		}
	}

	single := func(row string) metricSpec {
		return metricSpec{
			name: row, unit: "µs", limit: "raft alone, 3 voters", needs: []string{row, "raft_apply_3voters"},
			value: rowMetric(row, "p50_us"), bound: rowMetric("raft_apply_3voters", "p50_us"), less: true,
		}
	}
	failover := metricSpec{
		name: "failover_writes", unit: "ms", limit: "0.4 x heartbeat timeout", floor: 1, needs: []string{"failover_writes"},
		value: rowMetric("failover_writes", "resume_ms"), bound: constantMetric(0.4 * toMillis(heartbeat)), less: true,
	}
	silent := metricSpec{
		name: "failover_silent", unit: "ms", limit: "3 x heartbeat timeout", floor: 1, needs: []string{"failover_silent"},
		value: rowMetric("failover_silent", "resume_ms"), bound: constantMetric(3 * toMillis(heartbeat)), less: true,
	}
	worst := failover
	worst.name = "failover_writes_worst"
	worst.limit = "4 x heartbeat timeout"
	worst.bound = constantMetric(4 * toMillis(heartbeat))
	worst.worst = true
	lan := metricSpec{
		name: "failover_lan", unit: "ms", limit: "1 s", floor: 1, needs: []string{"failover_lan"},
		value: rowMetric("failover_lan", "resume_ms"), bound: constantMetric(1000), less: true, worst: true,
	}
	return []metricSpec{
		{
			name: "opaque_issue_3voters", unit: "1/s", limit: "min(4 x sync, 0.10 x ceiling)", floor: 1,
			needs: []string{"opaque_issue_3voters", "sync", "ceiling_opaque"}, value: rateMetric("opaque_issue_3voters"), bound: committed(4, 0.10),
		},
		{
			name: "write_single_p50", unit: "µs", limit: "1.5 x raft alone", floor: 1, needs: []string{"write_single_p50", "raft_apply"},
			value: rowMetric("write_single_p50", "p50_us"), bound: scaleMetric(1.5, rowMetric("raft_apply", "p50_us")), less: true,
		},
		cpuOf(fourWritersRow, fourWritersRow, "cpu_us", "µs CPU", 0),
		cpuOf(gatewayStartRow, gatewayStartRow, "cpu_us", "µs CPU", 0),
		single("write_single_p50_3voters"),
		single("write_single_p50_follower"),
		// CPU of the queried node only.
		cpuOf("introspect_leader", "introspect_leader", "own_us", "µs CPU", 0.45),
		cpuOf("introspect_follower", "introspect_follower", "own_us", "µs CPU", 0),
		{
			name: "revoke", unit: "1/s", limit: "min(10 x sync, 0.35 x ceiling)",
			needs: []string{"revoke", "sync", "ceiling_opaque"}, value: rateMetric("revoke"), bound: committed(10, 0.35),
		},
		cpuOf("revoke_cpu", "revoke", "cpu_us", "µs CPU", 0),
		cpuOf("delta_100_gateways", "delta_100_gateways", "delivery_us", "µs CPU/delivery", 0),
		{
			name: "propagation_p99", unit: "ms", limit: "3 x commit p99 + 50 ms", floor: 1, needs: []string{"propagation_p99"},
			value: rowMetric("propagation_p99", "reach_p99_ms"), less: true,
			bound: func(r round) float64 { return 3*r["propagation_p99"]["commit_p99_ms"] + 50 },
		},
		{
			name: "propagation_tree_p99", unit: "ms", limit: "1.5 x propagation_p99", floor: 1,
			needs: []string{"propagation_tree_p99", "propagation_p99"},
			value: rowMetric("propagation_tree_p99", "reach_p99_ms"), less: true,
			bound: func(r round) float64 { return 1.5 * r["propagation_p99"]["reach_p99_ms"] },
		},
		costMetric("idle_cluster", "% of a core", "4 %", 1, rowMetric("idle_cluster", "core_percent"), constantMetric(4), "idle_cluster"),
		failover, worst,
		share("failover_writes", "kept", "of writes"),
		share("failover_writes", "served", "of JWTs"),
		silent, share("failover_silent", "kept", "of writes"),
		lan, share("failover_lan", "kept", "of writes"),
		{
			name: "transfer", unit: "ms", limit: "150 ms", floor: 1, needs: []string{"transfer"},
			value: rowMetric("transfer", "gap_ms"), bound: constantMetric(150), less: true,
		},
		share("transfer", "served", "of JWTs"),
	}
}

func (s *testbed) clusterSetups() []rowSetup {
	t := &threeNodes{s: s, name: "three"}
	three := func(run func(ctx context.Context) (loadgen.Metrics, error)) func(context.Context) (runner, error) {
		return func(ctx context.Context) (runner, error) { return run, t.start(ctx) }
	}
	bare := func(voters int) func(context.Context) (runner, error) {
		return func(context.Context) (runner, error) {
			return func(ctx context.Context) (loadgen.Metrics, error) { return s.bareApply(ctx, voters) }, nil
		}
	}
	introspect := func(at targetRole) func(context.Context) (runner, error) {
		return three(func(ctx context.Context) (loadgen.Metrics, error) {
			return t.measureLoad(ctx, load{client: t.opaque, mix: loadgen.Mix{Introspect: 1}, tokens: 1000}, at)
		})
	}

	issue := loadgen.Mix{Issue: 1}
	return []rowSetup{
		{"opaque_issue_3voters", three(func(ctx context.Context) (loadgen.Metrics, error) {
			return t.measureLoad(ctx, load{client: t.opaque, mix: issue, connections: writeConnections, spread: true}, atLeader)
		})},
		{fourWritersRow, three(func(ctx context.Context) (loadgen.Metrics, error) {
			return t.measureLoad(ctx, load{client: t.opaque, mix: issue, connections: 4, spread: true}, atLeader)
		})},
		{loneRefreshRow, t.prepareLoneRefresh},
		{gatewayStartRow, s.prepareGatewayStart},
		{"raft_apply", bare(1)},
		{"write_single_p50", s.prepareSingle},
		{"raft_apply_3voters", bare(3)},
		{"write_single_p50_3voters", three(func(ctx context.Context) (loadgen.Metrics, error) {
			return t.measureLoad(ctx, load{client: t.opaque, mix: issue, connections: 1}, atLeader)
		})},
		{"write_single_p50_follower", three(func(ctx context.Context) (loadgen.Metrics, error) {
			return t.measureLoad(ctx, load{client: t.opaque, mix: issue, connections: 1}, atFollower)
		})},
		{"introspect_leader", introspect(atLeader)},
		{"introspect_follower", introspect(atFollower)},
		{"idle_cluster", s.prepareIdleCluster},
		{"revoke", s.prepareRevoke},
		{"delta_100_gateways", t.prepareDelta},
		{"propagation_p99", t.preparePropagation},
		{"propagation_tree_p99", t.prepareTreeStops},
		{"transfer", three(t.measureTransfer)},
		{"failover_writes", three(t.measureCrash)},
		{"failover_silent", three(t.measureSilence)},
		{"failover_lan", s.prepareLANFailover},
	}
}

// prepareIdleCluster prepares three nodes that get no request. Their CPU time is added up.
func (s *testbed) prepareIdleCluster(ctx context.Context) (runner, error) {
	t := &threeNodes{s: s, name: "idle-three"}
	if err := t.start(ctx); err != nil {
		return nil, err
	}
	rest := func(ctx context.Context) error { return sleepContext(ctx, s.o.idleTime()/2) }
	return func(ctx context.Context) (loadgen.Metrics, error) {
		return t.retryOnElection(ctx, atLeader, func(nodes []*proc.Node) (loadgen.Metrics, error) {
			cpu, elapsed, err := measureCPU(func() error { return rest(ctx) }, nodes[0].Proc.PID(), nodes[1].Proc.PID(), nodes[2].Proc.PID())
			return loadgen.Metrics{"core_percent": 100 * cpu.Seconds() / elapsed.Seconds()}, err
		})
	}, rest(ctx)
}

// prepareLANFailover leaves the benchmark out of a smoke test, which must also pass on a busy machine.
func (s *testbed) prepareLANFailover(context.Context) (runner, error) {
	if s.o.small {
		return nil, fmt.Errorf("%w: the timing profile lan needs an idle machine; run without -small", errSkipped)
	}
	return s.measureLANFailover, nil
}

// measureLANFailover measures a failover with the timing profile "lan". The cluster runs only during this
// benchmark, because its frequent heartbeats would disturb the other benchmarks.
func (s *testbed) measureLANFailover(ctx context.Context) (loadgen.Metrics, error) {
	t := &threeNodes{s: s, name: "lan", flags: []string{"--timing", "lan"}}
	if err := os.RemoveAll(filepath.Join(s.dir, t.name)); err != nil {
		return nil, err
	}
	if err := t.start(ctx); err != nil {
		return nil, err
	}
	defer func() {
		for _, n := range t.c.Nodes {
			n.Proc.Kill()
		}
	}()
	return t.measureSilence(ctx)
}

// prepareSingle prepares the benchmark in which one connection requests opaque tokens from a single node.
func (s *testbed) prepareSingle(ctx context.Context) (runner, error) {
	v, err := s.defaultNode(ctx)
	if err != nil {
		return nil, err
	}
	c, err := v.register(ctx, opaqueClient("single"))
	return func(ctx context.Context) (loadgen.Metrics, error) {
		return s.measureLoad(ctx, load{server: v, client: c, mix: loadgen.Mix{Issue: 1}, connections: 1})
	}, err
}

func jwtClient(name, alg string) map[string]any {
	return map[string]any{"client_name": name, "access_token_signed_response_alg": alg, "access_token_lifetime": 3600}
}

func opaqueClient(name string) map[string]any {
	return map[string]any{"client_name": name, "access_token_format": "opaque", "access_token_lifetime": 3600}
}

// prepareRevoke prepares the benchmark in which clients revoke their own JWTs. It uses a separate node, so
// that the stored revocations do not affect other benchmarks.
func (s *testbed) prepareRevoke(ctx context.Context) (runner, error) {
	v, err := s.namedNode(ctx, "keyraft-revoke")
	if err != nil {
		return nil, err
	}
	c, err := v.register(ctx, jwtClient("revoke", "ES256"))
	const guess = 2500 // revocations a second
	tokens := int(guess * (s.o.warmup + s.o.long).Seconds())
	return func(ctx context.Context) (loadgen.Metrics, error) {
		for {
			f, done, err := s.measureRevoke(ctx, v, c, tokens)
			if done || err != nil {
				return f, err
			}
			tokens *= 2 // the run used up the tokens
		}
	}, err
}

// measureRevoke issues the given number of tokens and then measures their revocation. It returns false if the
// tokens ran out before the end of the run.
func (s *testbed) measureRevoke(ctx context.Context, v *runningServer, c proc.Client, tokens int) (loadgen.Metrics, bool, error) {
	l := load{server: v}
	target := loadgen.Target{Servers: l.targetURLs(), Client: loadgen.Credentials{ID: c.ID, Secret: c.Secret}}
	workers, err := target.NewWorkers(ctx, writeConnections, loadgen.Mix{Revoke: 1}, tokens)
	if err != nil {
		return nil, false, err
	}
	r, err := requireSuccess(loadgen.Run(ctx, loadgen.Load{
		Ops: loadgen.OpNames("issue"), Workers: workers, Warmup: s.o.warmup, Duration: s.o.long, Server: l.serverProcess(),
	}))
	if err != nil {
		return nil, false, err
	}
	return r.ToMetrics(), len(r.Ops) == 1 && r.Ops[0].Name == "revoke", nil
}

// bareApply measures the write latency of the Raft library with only Keyraft's log store, as a baseline. The
// given number of Raft nodes run in one process, with one thread each.
func (s *testbed) bareApply(ctx context.Context, voters int) (loadgen.Metrics, error) {
	name := fmt.Sprintf("voters=%d", voters)
	out, err := s.runProgram(ctx, s.o.testBinary("logstore"), "-test.cpu", strconv.Itoa(voters),
		"-test.run", "^$", "-test.bench", "^BenchmarkBareApply$/^"+name+"$", "-test.benchtime", (s.o.long / 2).String())
	if err != nil {
		return nil, err
	}
	f := loadgen.Metrics{}
	for _, figure := range []string{"p50", "p99"} {
		if f[figure+"_us"], err = benchmarkMetric(out, "BenchmarkBareApply/"+name, figure+"-us"); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// benchmarkMetric returns the value with the given unit from a Go benchmark's output line.
func benchmarkMetric(out []byte, name, unit string) (float64, error) {
	fields := benchmarkLine(out, name)
	for i := 2; i+1 < len(fields); i += 2 {
		if string(fields[i+1]) != unit {
			continue
		}
		v, err := strconv.ParseFloat(string(fields[i]), 64)
		if err != nil || !(v > 0) {
			return 0, fmt.Errorf("%s: %q is not a valid value in %s", name, fields[i], unit)
		}
		return v, nil
	}
	return 0, fmt.Errorf("%s printed no value in %s", name, unit)
}
