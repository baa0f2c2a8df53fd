package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const fourWritersRow = "opaque_4_writers_3voters"

func (s *testbed) clusterSetups() []rowSetup {
	t := &threeNodes{s: s, name: "three"}
	three := func(run func(ctx context.Context) (loadgen.Metrics, error)) func(context.Context) (runner, error) {
		return func(ctx context.Context) (runner, error) { return run, t.start(ctx) }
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
		{verifierStartRow, s.prepareVerifierStart},
		{"write_single_p50", s.prepareSingle},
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
