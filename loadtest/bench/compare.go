package main

import (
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
	for _, row := range []string{
		"jwt_client_credentials_es256", "jwt_client_credentials_eddsa", "jwt_client_credentials_rs256",
		"opaque_issue_1voter", "introspect_linearizable", "code_login", "refresh_rotate", "revoke",
		"introspect_leader", "introspect_follower", "opaque_issue_3voters",
	} {
		out = append(out, comparison{row, row, "cpu_us", "µs CPU"})
	}
	for _, row := range []string{"opaque_issue_1voter", "revoke", "opaque_issue_3voters"} {
		out = append(out, comparison{row + "_rate", row, "rate", "1/s"})
	}
	for _, row := range []string{"write_single_p50", "write_single_p50_3voters", "write_single_p50_follower"} {
		out = append(out, comparison{row, row, "p50_us", "µs"})
	}
	return append(out, comparison{"delta_100_gateways", "delta_100_gateways", "delivery_us", "µs CPU/delivery"})
}

// comparisonResult holds the medians of one metric for two builds. Ratio is new divided by base, computed per
// round.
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
	Targets []targetResult     `json:"targets"`
	// LeftOut maps the benchmarks that failed, or that this machine cannot run, to the reason.
	LeftOut map[string]string `json:"left_out,omitempty"`
}

// compareBuilds benchmarks the -bin build against the -base build. If a benchmark fails, it measures the
// others and then returns the error. It saves the results after each group of benchmarks.
func compareBuilds(ctx context.Context, o options) (err error) {
	targets := slices.DeleteFunc(allTargets(), func(t target) bool { return !o.only.MatchString(targetPrefix + t.name) })
	var related [][]string
	for _, t := range targets {
		related = append(related, t.listRows())
	}
	for _, c := range allComparisons() {
		if o.only.MatchString(c.name) {
			related = append(related, []string{c.row})
		}
	}
	if len(related) == 0 {
		return fmt.Errorf("-only %q matches no metric that builds are compared by", o.only)
	}
	table := &loadgen.Table{}
	for range o.rounds {
		table.Rounds = append(table.Rounds, round{})
	}
	d := comparisonDocument{
		Machine: loadgen.Machine(), Commit: buildCommit(), Base: filepath.Base(o.base), Rounds: o.rounds, Small: o.small, LeftOut: map[string]string{},
	}
	for _, rows := range groupRows(related) {
		if ctx.Err() != nil {
			break
		}
		begun := time.Now()
		err = errors.Join(err, compareGroup(ctx, o, rows, table, d.LeftOut))
		fmt.Fprintf(os.Stderr, "%s took %s\n", strings.Join(rows, ", "), time.Since(begun).Round(time.Second))
		d.Results = compareRounds(table, allComparisons())
		d.Targets = nil
		for _, t := range targets {
			d.Targets = append(d.Targets, t.evaluate(table))
		}
		err = errors.Join(err, save(o.out, d))
	}
	if o.strict {
		err = errors.Join(err, d.checkFloors())
	}
	return errors.Join(err, ctx.Err(), d.printTable(os.Stdout))
}

// groupRows merges the lists of benchmarks that have one in common. The benchmarks of a group are divided by
// each other, so they must be measured at the same time.
func groupRows(related [][]string) (groups [][]string) {
	for _, rows := range related {
		merged := slices.Clone(rows)
		groups = slices.DeleteFunc(groups, func(group []string) bool {
			shares := slices.ContainsFunc(group, func(row string) bool { return slices.Contains(rows, row) })
			if shares {
				merged = append(merged, group...)
			}
			return shares
		})
		slices.Sort(merged)
		groups = append(groups, slices.Compact(merged))
	}
	return groups
}

// maxStartRounds limits the rounds of the benchmarks that restart a node. They are slow, and vary little.
const maxStartRounds = 3

// cutIntoTurns returns the options for one turn of a group of benchmarks, and the number of turns in a round.
// The speed of a shared machine changes within seconds, so the benchmarks alternate in short turns.
func cutIntoTurns(o options, rows []string) (each options, turns int) {
	switch {
	case slices.Contains(rows, "node_crowded"):
		o.rounds = min(o.rounds, maxStartRounds)
		return o, 1
	case slices.Contains(rows, "delta_100_gateways"): // a turn would hold only four revocations
		return o, 1
	case slices.Contains(rows, "jwt_two_cores"): // it alternates by itself
		return o, 1
	case slices.Contains(rows, "jwt_client_credentials_rs256"), slices.Contains(rows, "introspect_linearizable"), slices.Contains(rows, "introspect_leader"):
		// One RS256 token for each connection can take a whole turn. Each turn of introspections first issues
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

// compareGroup runs all rounds of a group of benchmarks and adds the results to table. Only the group's
// servers run meanwhile. It records in leftOut why a benchmark has no results.
func compareGroup(ctx context.Context, o options, rows []string, table *loadgen.Table, leftOut map[string]string) (err error) {
	o, turns := cutIntoTurns(o, rows)
	old := o
	old.bin = o.base
	var prepared []loadgen.Row
	for i, build := range []options{o, old} {
		s, failed := newTestbed(build)
		if failed != nil {
			return errors.Join(err, failed)
		}
		defer func() { err = errors.Join(err, s.stop()) }()
		setups := s.rowSetups()
		for _, row := range rows {
			name := row
			if i == 1 {
				if !runsWithOldBuild(row) {
					continue
				}
				name = baseRowName(row)
			}
			run, failed := prepareRow(ctx, setups, row)
			if failed == nil {
				prepared = append(prepared, loadgen.Row{Name: name, Run: run})
				continue
			}
			leftOut[name] = failed.Error()
			if !errors.Is(failed, errSkipped) {
				err = errors.Join(err, fmt.Errorf("%s: %w", name, failed))
			}
		}
	}
	for n := 0; n < o.rounds && ctx.Err() == nil; n++ {
		fmt.Fprintf(os.Stderr, "round %d of %d: %s\n", n+1, o.rounds, strings.Join(rows, ", "))
		err = errors.Join(err, runInTurns(ctx, prepared, n, turns, table.Rounds[n]))
	}
	return err
}

// prepareRow starts the servers of the named benchmark. It returns errSkipped if there is no such benchmark.
func prepareRow(ctx context.Context, setups []rowSetup, row string) (runner, error) {
	i := slices.IndexFunc(setups, func(m rowSetup) bool { return m.row == row })
	if i < 0 {
		return nil, fmt.Errorf("%w: this run has no such benchmark", errSkipped)
	}
	return setups[i].prepare(ctx)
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
			metrics, failed := row.Run(ctx)
			if failed != nil {
				err = errors.Join(err, fmt.Errorf("%s, round %d: %w", row.Name, number+1, failed))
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

// compareRounds compares two builds of Keyraft, the new one and a baseline. For each measured metric, it
// returns each build's median over the benchmark rounds in t, and the ratio between the builds.
func compareRounds(t *loadgen.Table, chosen []comparison) []comparisonResult {
	out := []comparisonResult{}
	for _, c := range chosen {
		ratio := t.RatioOf(c.row, c.metric, baseRowName(c.row), c.metric)
		if ratio.N == 0 {
			continue
		}
		out = append(out, comparisonResult{
			Name: c.name, Unit: c.unit, Ratio: ratio,
			Value: t.StatsOf(c.row, c.metric).Median, Base: t.StatsOf(baseRowName(c.row), c.metric).Median,
		})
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
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%.3f\t%.3f–%.3f\n", r.Name, formatShort(r.Value), formatShort(r.Base), r.Unit, r.Ratio.Median, r.Ratio.Min, r.Ratio.Max)
	}
	if err := errors.Join(t.Flush(), d.printTargets(w)); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(d.LeftOut)) {
		if _, err := fmt.Fprintf(w, "\n%s: %s\n", name, d.LeftOut[name]); err != nil {
			return err
		}
	}
	return nil
}
