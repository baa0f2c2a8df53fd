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

// writeConnections is the number of concurrent clients in the benchmarks that measure the throughput of Raft
// writes.
const writeConnections = 256

// errSkipped marks a benchmark that a smoke test leaves out. The run continues without it.
var errSkipped = errors.New("left out")

// runRows starts the servers of the named benchmarks and runs them for all rounds.
func (s *testbed) runRows(ctx context.Context, names []string) (*loadgen.Table, error) {
	var rows []loadgen.Row
	for _, m := range s.rowSetups() {
		if !slices.Contains(names, m.row) {
			continue
		}
		run, err := m.prepare(ctx)
		if errors.Is(err, errSkipped) {
			fmt.Fprintf(os.Stderr, "%s: %v\n", m.row, err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.row, err)
		}
		done := 0
		rows = append(rows, loadgen.Row{Name: m.row, Run: func(ctx context.Context) (loadgen.Metrics, error) {
			done++
			fmt.Fprintf(os.Stderr, "round %d of %d: %s\n", done, s.o.rounds, m.row)
			return s.o.repeatIfNothingDone(ctx, run)
		}})
	}
	return loadgen.RunRounds(ctx, s.o.rounds, rows)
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

	opaque := opaqueClient("opaque")
	return slices.Concat([]rowSetup{
		{"jwt_client_credentials_es256", node(jwtClient("ES256", "ES256"), load{mix: issue})},
		{"jwt_client_credentials_eddsa", node(jwtClient("EdDSA", "EdDSA"), load{mix: issue})},
		{"jwt_client_credentials_rs256", node(jwtClient("RS256", "RS256"), load{mix: issue})},
		{inGoRow, s.prepareRSAInGo},
		{besideRS256Row, s.prepareBesideRS256},
		{"opaque_issue_1voter", node(opaque, load{mix: issue, connections: writeConnections})},
		{"introspect_linearizable", node(opaque, load{mix: loadgen.Mix{Introspect: 1}, tokens: 1000})},
	},
		s.trafficSetups(),
		s.loginSetups(),
		s.clusterSetups(),
		s.peerSetups(),
		s.validationSetups(),
		s.startSetups(),
		s.tlsSetups(),
		s.planSetups(),
		s.usageSetups(),
		s.popularAPISetups(),
		s.commandSetups(),
		s.scimSetups(),
		s.usersSetups(),
		s.serviceSetups(),
	)
}
