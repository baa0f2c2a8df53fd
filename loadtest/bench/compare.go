package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// comparison is one metric by which two builds of Keyraft are compared.
type comparison struct {
	name   string
	row    string // the benchmark that measures it
	metric string // key in that benchmark's results
	unit   string
}

// allComparisons returns the metrics that `make bench BASE=…` compares.
func allComparisons() []comparison {
	var out []comparison
	for _, row := range append([]string{
		"jwt_client_credentials_es256", "jwt_client_credentials_eddsa", "jwt_client_credentials_rs256",
		"opaque_issue_1voter", "introspect_linearizable", "code_login", "refresh_rotate", "revoke",
		"introspect_leader", "introspect_follower", "opaque_issue_3voters", fourWritersRow, loneRefreshRow, gatewayStartRow,
		verifierStartRow, proxyPlanRow, "tls_kept", "tls_resumed", "tls_full", "tls_full_rsa", providerLoginRow,
	}, rowNames(slices.Concat(new(testbed).trafficSetups(), new(testbed).serviceSetups()))...) {
		out = append(out, comparison{row, row, "cpu_us", "µs CPU"})
	}
	for _, row := range []string{"opaque_issue_1voter", "revoke", "opaque_issue_3voters"} {
		out = append(out, comparison{row + "_rate", row, "rate", "1/s"})
	}
	for _, row := range []string{"write_single_p50", "write_single_p50_3voters", "write_single_p50_follower"} {
		out = append(out, comparison{row, row, "p50_us", "µs"})
	}
	for _, what := range []string{"token_p50", "token_p99", "revoke_p50", "revoke_p99", "login_p50", "login_p99"} {
		out = append(out, comparison{besideRS256Row + "_" + what, besideRS256Row, what + "_us", "µs"})
	}
	out = append(out, comparison{loneRefreshRow + "_entries", loneRefreshRow, "entries", "log entries"})
	for _, row := range []string{"failover_writes", "failover_silent", "failover_lan"} {
		out = append(out, comparison{row, row, "resume_ms", "ms"})
	}
	out = slices.Concat(out, planComparisons(), usageComparisons(), popularAPIComparisons(), commandComparisons(), scimComparisons())
	out = append(out, usersComparisons()...)
	out = append(out, comparison{"idle_cluster", "idle_cluster", "core_percent", "% of a core"})
	return append(out, comparison{"delta_100_gateways", "delta_100_gateways", "delivery_us", "µs CPU/delivery"})
}

// comparisonResult holds one metric of two builds, from the round with the median ratio. Ratio is new divided by base.
type comparisonResult struct {
	Name  string        `json:"name"`
	Unit  string        `json:"unit"`
	Value float64       `json:"value"`
	Base  float64       `json:"base"`
	Ratio loadgen.Stats `json:"ratio"`
}

// comparisonDocument is the JSON output of a comparison of two builds.
type comparisonDocument struct {
	Machine string             `json:"machine"`
	Commit  string             `json:"commit"`
	Base    string             `json:"base"`
	Rounds  int                `json:"rounds"`
	Small   bool               `json:"small,omitempty"`
	Results []comparisonResult `json:"results"`
	// LeftOut maps the benchmarks that failed or were skipped to the reason.
	LeftOut map[string]string `json:"left_out,omitempty"`
}

// compareBuilds benchmarks the -bin build against the -base build. If a benchmark fails, it measures the
// others and then returns the error. It saves the results after each benchmark.
func compareBuilds(ctx context.Context, o options) (err error) {
	var rows []string
	for _, c := range allComparisons() {
		if o.only.MatchString(c.name) && !slices.Contains(rows, c.row) {
			rows = append(rows, c.row)
		}
	}
	if len(rows) == 0 {
		return fmt.Errorf("-only %q matches no metric that builds are compared by", o.only)
	}

	table := &loadgen.Table{}
	for range o.rounds {
		table.Rounds = append(table.Rounds, round{})
	}
	d := comparisonDocument{
		Machine: loadgen.Machine(), Commit: buildCommit(), Base: filepath.Base(o.base), Rounds: o.rounds,
		Small: o.small, LeftOut: map[string]string{},
	}

	for _, group := range groupRows(rows) {
		if ctx.Err() != nil {
			break
		}
		begun := time.Now()
		err = errors.Join(err, compareRows(ctx, o, group, table, d.LeftOut))
		fmt.Fprintf(os.Stderr, "%s took %s\n", strings.Join(group, ", "), time.Since(begun).Round(time.Second))

		d.Results = compareRounds(table, allComparisons())
		for _, row := range group {
			if !slices.ContainsFunc(d.Results, func(r comparisonResult) bool { return strings.HasPrefix(r.Name, row) }) {
				d.LeftOut[row] = cmp.Or(d.LeftOut[row], "no round has a result of both builds")
			}
		}
		err = errors.Join(err, save(o.out, d))
	}
	return errors.Join(err, ctx.Err(), d.printTable(os.Stdout))
}

// dataSetOf returns the name of the data that a benchmark shares with others, because it takes long to create, or "".
func dataSetOf(row string) string {
	switch {
	case slices.Contains(rowNames(new(testbed).listSetups()), row):
		return "lists"
	case slices.Contains(rowNames(new(testbed).actSetups()), row):
		return "large tenant"
	case slices.Contains(rowNames(new(testbed).usageSetups()), row):
		return "usage"
	case row == usersRefreshRow, row == usersLoginRow:
		return "users"
	case row == applyUnchangedRow, row == applyExportedRow:
		return "folder"
	}
	return serviceOf(row)
}

// groupRows returns the groups of benchmarks that share their servers, because they have the same data set.
func groupRows(rows []string) (groups [][]string) {
	for i, row := range rows {
		if i == 0 || dataSetOf(row) == "" || dataSetOf(row) != dataSetOf(rows[i-1]) {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], row)
	}
	return groups
}

// cutIntoTurns returns the options for one turn of a benchmark, and the number of turns in a round.
// The speed of a shared machine changes within seconds, so the builds alternate in short turns.
func cutIntoTurns(o options, row string) (each options, turns int) {
	if dataSetOf(row) != "" && serviceOf(row) == "" { // a request without an index can outlast a turn
		return o, 1
	}
	switch row {
	case "delta_100_gateways", "idle_cluster", "failover_writes", "failover_silent", "failover_lan", limitsRow,
		loneRefreshRow, gatewayStartRow, verifierStartRow, besideRS256Row, usersLifeRow, usersSweepRow,
		newSubscriptionRow, idleJWTStreamsRow, idleKeyStreamsRow, revocationBesideStreamsRow,
		applyFirstRow, applyGrowthRow, importAgainRow, callersPageRow, scimMemberRow, scimGrowthRow, scimGroupRow:
		// Too little happens in a turn.
		return o, 1
	case rs256Row, "code_login", "refresh_rotate", "token_reuse_rs256", "proxy_mcp_100kb", "introspect_linearizable", "introspect_leader",
		providerLoginRow:
		// One slow request for each connection can take a whole turn. Each turn of introspections first issues
		// its tokens, and the node needs a moment to finish those writes.
		o.turn *= 5
	}
	turns = max(1, int(o.long/o.turn))
	o.long /= time.Duration(turns)
	if turns > 1 {
		o.warmup = min(o.warmup, o.long/4)
	}
	return o, turns
}

// compareRows runs all rounds of a group of benchmarks and adds the results to table. Only its
// servers run meanwhile. It records in leftOut why a benchmark has no results.
func compareRows(ctx context.Context, o options, rows []string, table *loadgen.Table, leftOut map[string]string) (err error) {
	o, turns := cutIntoTurns(o, rows[0])
	prepared := map[string][]loadgen.Row{}
	var servers []*runningServer
	for _, build := range []options{o, o.forBase()} {
		s, setupErr := newTestbed(build)
		if setupErr != nil {
			return setupErr
		}
		defer func() { err = errors.Join(err, s.stop()) }()

		for _, setup := range s.rowSetups() {
			name := setup.row
			if !slices.Contains(rows, name) {
				continue
			}
			if build.isBase {
				name = baseRowName(name)
			}
			run, setupErr := setup.prepare(ctx)
			if errors.Is(setupErr, errSkipped) {
				leftOut[name] = setupErr.Error()
				return nil
			}
			if setupErr != nil {
				leftOut[name] = setupErr.Error()
				return fmt.Errorf("%s: %w", name, setupErr)
			}
			patiently := func(ctx context.Context) (loadgen.Metrics, error) { return s.o.repeatIfNothingDone(ctx, run) }
			prepared[setup.row] = append(prepared[setup.row], loadgen.Row{Name: name, Run: patiently})
		}
		servers = slices.AppendSeq(servers, maps.Values(s.servers))
	}

	if err := awaitIdle(ctx, 300*time.Millisecond, servers...); err != nil {
		return fmt.Errorf("%s: %w", rows[0], err)
	}

	for n := 0; n < o.rounds && ctx.Err() == nil; n++ {
		for _, row := range rows {
			fmt.Fprintf(os.Stderr, "round %d of %d: %s\n", n+1, o.rounds, row)
			err = errors.Join(err, runInTurns(ctx, prepared[row], n, turns, table.Rounds[n]))
		}
	}
	return err
}

// forBase returns the options for measuring the -base build.
func (o options) forBase() options {
	if o.bin != o.base || o.baseSDK != "" {
		o.sdk = o.baseSDK
	}
	o.bin = o.base
	o.isBase = true
	return o
}

// runInTurns runs each benchmark `turns` times, alternating the order: A B C, C B A, A B C. rows[0] starts if
// number is even. It stores the mean of each metric in results. A benchmark that fails gets no result in this
// round, and the others go on.
func runInTurns(ctx context.Context, rows []loadgen.Row, number, turns int, results round) (err error) {
	for _, row := range rows {
		results[row.Name] = loadgen.Metrics{}
	}
	for turn := range turns {
		order := slices.Clone(rows)
		if (number+turn)%2 == 1 {
			slices.Reverse(order)
		}
		for _, row := range order {
			if results[row.Name] == nil {
				continue
			}
			metrics, runErr := row.Run(ctx)
			if runErr != nil {
				err = errors.Join(err, fmt.Errorf("%s, round %d: %w", row.Name, number+1, runErr))
				delete(results, row.Name)
				continue
			}
			for name, value := range metrics {
				results[row.Name][name] += value / float64(turns)
			}
		}
	}
	return err
}

// baseRowName returns the name under which a benchmark of the base build is recorded.
func baseRowName(row string) string { return "base/" + row }

// compareRounds reports, for each measured metric, the round in which the ratio between the builds was the median.
// Values of different rounds are never divided, because the machine's speed changes between them.
func compareRounds(t *loadgen.Table, comparisons []comparison) []comparisonResult {
	out := []comparisonResult{}
	for _, c := range comparisons {
		value, base := rowMetric(c.row, c.metric), rowMetric(baseRowName(c.row), c.metric)
		ratio := func(r round) float64 { return value(r) / base(r) }
		rounds := slices.DeleteFunc(slices.Clone(t.Rounds), func(r round) bool { return value(r) == 0 || base(r) == 0 })
		if len(rounds) == 0 {
			continue
		}
		slices.SortStableFunc(rounds, func(a, b round) int { return cmp.Compare(ratio(a), ratio(b)) })
		median := rounds[len(rounds)/2]
		stats := t.RatioOf(c.row, c.metric, baseRowName(c.row), c.metric)
		stats.Median = ratio(median) // differs for an even number of rounds
		out = append(out, comparisonResult{Name: c.name, Unit: c.unit, Value: value(median), Base: base(median), Ratio: stats})
	}
	return out
}

func (d comparisonDocument) printTable(w io.Writer) error {
	if _, err := fmt.Fprintf(w, "\n%s, commit %s beside %s, median of %d rounds\n\n", d.Machine, d.Commit, d.Base, d.Rounds); err != nil {
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "FIGURE\tNEW\tBASE\tUNIT\tNEW ÷ BASE\tMIN–MAX") // Flush reports write errors
	for _, r := range d.Results {
		_, _ = fmt.Fprintf(t, "%s\t%.2f\t%.2f\t%s\t%.3f\t%.3f–%.3f\n", r.Name, r.Value, r.Base, r.Unit, r.Ratio.Median, r.Ratio.Min, r.Ratio.Max)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(d.LeftOut)) {
		if _, err := fmt.Fprintf(w, "\n%s: %s\n", name, d.LeftOut[name]); err != nil {
			return err
		}
	}
	return nil
}

// rowMetric returns a function that reads the metric name of the benchmark row from the results of one round
// of benchmarks.
func rowMetric(row, name string) func(round) float64 {
	return func(r round) float64 { return r[row][name] }
}
