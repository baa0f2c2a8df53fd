package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// round holds the results of one round, by benchmark name.
type round = map[string]loadgen.Metrics

// metricSpec defines one line of the benchmark table, which compares a measurement with a baseline.
// The field floor is the lowest acceptable ratio between them, or 0 for none.
type metricSpec struct {
	name  string
	unit  string
	limit string // description of the limit
	floor float64
	needs []string // benchmarks that it is computed from
	value func(r round) float64
	bound func(r round) float64
	less  bool // smaller is better, so the ratio is limit ÷ value
	worst bool // use the worst round instead of the median
}

// ratio compares a measurement with its baseline: 1 means equal, and higher is better.
func (f metricSpec) ratio(value, bound float64) float64 {
	switch {
	case !f.less:
		return value / bound
	case value == 0: // zero meets every limit
		return 1
	}
	return bound / value
}

func cpuMetric(row string) func(round) float64 {
	return func(r round) float64 { return r[row]["cpu_us"] }
}

func rateMetric(row string) func(round) float64 {
	return func(r round) float64 { return r[row]["rate"] }
}

func addMetrics(a, b func(round) float64) func(round) float64 {
	return func(r round) float64 { return a(r) + b(r) }
}

// allMetrics returns the definitions of all metrics. Readers of bench.json rely on their names.
func allMetrics(o options) []metricSpec {
	us := func(name, limit string, floor float64, bound func(round) float64, needs ...string) metricSpec {
		return costMetric(name, "µs CPU", limit, floor, cpuMetric(name), bound, append(needs, name)...)
	}

	es256 := us("jwt_client_credentials_es256", "bare + sig", 0.60, addMetrics(cpuMetric("bare"), cpuMetric("sig_es256")), "bare", "sig_es256")
	ofCeiling := es256
	ofCeiling.name = es256.name + "_of_ceiling"
	ofCeiling.limit = "ceiling program"
	ofCeiling.floor = 0.78
	ofCeiling.bound = cpuMetric("ceiling_es256")
	ofCeiling.needs = []string{es256.name, "ceiling_es256"}

	return slices.Concat([]metricSpec{
		es256,
		ofCeiling,
		us("jwt_client_credentials_eddsa", "bare + sig", 0, addMetrics(cpuMetric("bare"), cpuMetric("sig_eddsa")), "bare", "sig_eddsa"),
		us("jwt_client_credentials_rs256", "bare + sig", 0, addMetrics(cpuMetric("bare"), cpuMetric("sig_rs256")), "bare", "sig_rs256"),
		{ // the lower of the two limits
			name: "opaque_issue_1voter", unit: "1/s", limit: "min(10 x sync, 0.35 x ceiling)", floor: 1,
			needs: []string{"opaque_issue_1voter", "sync", "ceiling_opaque"}, value: rateMetric("opaque_issue_1voter"),
			bound: func(r round) float64 { return min(10*r["sync"]["rate"], 0.35*r["ceiling_opaque"]["rate"]) },
		},
		us("introspect_linearizable", "bare", 0.45, cpuMetric("bare"), "bare"),
	},
		trafficMetrics(),
		loginMetrics(),
		clusterMetrics(),
		peerMetrics(o),
		signerMetrics(),
		memoryMetrics(o),
		tenantMetrics(),
		tlsMetrics(),
		overloadMetrics(),
		planMetrics(),
	)
}

// selectedMetrics returns the definitions of the metrics that the -only flag selects.
func (o options) selectedMetrics() (out []metricSpec) {
	for _, f := range allMetrics(o) {
		if o.only.MatchString(f.name) {
			out = append(out, f)
		}
	}
	return out
}

// writeConnections is the number of concurrent clients in the benchmarks that measure the throughput of Raft
// writes.
const writeConnections = 256

// runRounds starts the servers that the selected metrics need and runs their benchmarks for all rounds.
func (s *testbed) runRounds(ctx context.Context) (*loadgen.Table, error) {
	var needed []string
	for _, f := range s.o.selectedMetrics() {
		needed = append(needed, f.needs...)
	}
	if len(needed) == 0 {
		return nil, fmt.Errorf("-only %q names no row", s.o.only)
	}
	return s.runRows(ctx, needed)
}

// runRows starts the servers of the named benchmarks and runs them for all rounds.
func (s *testbed) runRows(ctx context.Context, names []string) (*loadgen.Table, error) {
	for _, m := range s.rowSetups() {
		if !slices.Contains(names, m.row) {
			continue
		}
		run, err := m.prepare(ctx)
		if errors.Is(err, errSkipped) {
			fmt.Fprintf(os.Stderr, "%s: %v\n", m.row, err)
			s.leftOut[m.row] = err.Error()
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.row, err)
		}
		done := 0
		s.rows = append(s.rows, loadgen.Row{Name: m.row, Run: func(ctx context.Context) (loadgen.Metrics, error) {
			done++
			fmt.Fprintf(os.Stderr, "round %d of %d: %s\n", done, s.o.rounds, m.row)
			return s.o.repeatIfNothingDone(ctx, run)
		}})
	}
	return loadgen.RunRounds(ctx, s.o.rounds, s.rows)
}

// runner runs one benchmark once and returns its results.
type runner func(ctx context.Context) (loadgen.Metrics, error)

// repeatIfNothingDone runs a benchmark. A smoke test runs it up to four times, until an operation has ended.
// One slow disk write can outlast such a short measurement, so it doubles o.long for each further try.
func (o *options) repeatIfNothingDone(ctx context.Context, run runner) (loadgen.Metrics, error) {
	defer func(long time.Duration) { o.long = long }(o.long)
	f, err := run(ctx)
	for tries := 1; o.small && tries < 4 && errors.Is(err, errNothingDone); tries++ {
		o.long *= 2
		f, err = run(ctx)
	}
	return f, err
}

// rowSetup names a benchmark and holds the function that starts its server and registers its client.
type rowSetup struct {
	row     string
	prepare func(ctx context.Context) (runner, error)
}

func (s *testbed) rowSetups() []rowSetup {
	issue := loadgen.Mix{Issue: 1}
	ceiling := func(format string, l load) func(context.Context) (runner, error) {
		return func(ctx context.Context) (runner, error) {
			v, err := s.startCeiling(ctx, format)
			if err != nil {
				return nil, err
			}
			l.server = v
			l.client = v.client
			return func(ctx context.Context) (loadgen.Metrics, error) { return s.measureLoad(ctx, l) }, nil
		}
	}

	node := func(members map[string]any, l load) func(context.Context) (runner, error) {
		return func(ctx context.Context) (runner, error) {
			v, err := s.defaultNode(ctx)
			if err != nil {
				return nil, err
			}
			c, err := v.register(ctx, members)
			if err != nil {
				return nil, err
			}
			l.server = v
			l.client = c
			return func(ctx context.Context) (loadgen.Metrics, error) { return s.measureLoad(ctx, l) }, nil
		}
	}

	signature := func(alg string) func(context.Context) (runner, error) {
		return func(context.Context) (runner, error) {
			return func(ctx context.Context) (loadgen.Metrics, error) { return s.sign(ctx, alg) }, nil
		}
	}

	opaque := opaqueClient("opaque")
	return slices.Concat([]rowSetup{
		{"bare", ceiling("jwt", load{token: "/bare", mix: issue})},
		{"sig_es256", signature("ES256")},
		{"sig_eddsa", signature("EdDSA")},
		{"sig_rs256", signature("RS256")},
		{"sync", func(context.Context) (runner, error) {
			return func(context.Context) (loadgen.Metrics, error) { return loadgen.Sync(s.dir, s.o.long/4) }, nil
		}},
		{"ceiling_es256", ceiling("jwt", load{mix: issue})},
		{"jwt_client_credentials_es256", node(jwtClient("ES256", "ES256"), load{mix: issue})},
		{"jwt_client_credentials_eddsa", node(jwtClient("EdDSA", "EdDSA"), load{mix: issue})},
		{"jwt_client_credentials_rs256", node(jwtClient("RS256", "RS256"), load{mix: issue})},
		{inGoRow, s.prepareRSAInGo},
		{besideRS256Row, s.prepareBesideRS256},
		{"ceiling_opaque", ceiling("opaque", load{mix: issue, connections: writeConnections})},
		{"opaque_issue_1voter", node(opaque, load{mix: issue, connections: writeConnections})},
		{"introspect_linearizable", node(opaque, load{mix: loadgen.Mix{Introspect: 1}, tokens: 1000})},
	},
		s.trafficSetups(),
		s.loginSetups(),
		s.clusterSetups(),
		s.peerSetups(),
		s.memorySetups(),
		s.tenantSetups(),
		s.tlsSetups(),
		s.overloadSetups(),
		s.planSetups(),
		s.usageSetups(),
		s.popularAPISetups(),
		s.commandSetups(),
		s.scimSetups(),
	)
}
