package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// quantity is a number that is computed from the results of some benchmarks in one round.
type quantity struct {
	unit  string
	needs []string // benchmarks
	of    func(round) float64
}

func newQuantity(row, metric, unit string) quantity {
	return quantity{unit, []string{row}, rowMetric(row, metric)}
}

// plus returns the sum of q and other.
func (q quantity) plus(other quantity) quantity {
	return quantity{q.unit, slices.Concat(q.needs, other.needs), addMetrics(q.of, other.of)}
}

// valueIn returns q for the new build or, if old is set, for the old build. It returns false if a benchmark
// is missing in r.
func (q quantity) valueIn(r round, old bool) (float64, bool) {
	own := round{}
	for _, row := range q.needs {
		name := row
		if old && !isReferenceRow(row) {
			name = baseRowName(row)
		}
		if own[row] = r[name]; own[row] == nil {
			return 0, false
		}
	}
	return q.of(own), true
}

// target is a ratio that Keyraft should reach, with the build of commit 18cc050 as the old build.
type target struct {
	name, what string
	today      string  // what was measured at commit 18cc050
	goal       float64 // 0: the row only shows a physical limit
	atLeast    bool    // false: the ratio must be at most goal
	value      quantity
	by         *quantity // the divisor; nil: the value of the old build
}

// externalSignerRow is the benchmark of RS256 tokens whose key is in the external signer.
const externalSignerRow = "jwt_client_credentials_rs256_openssl"

// allTargets returns the table of targets. Readers of the JSON results rely on the names.
func allTargets() []target {
	cpu := func(row string) quantity { return newQuantity(row, "cpu_us", "µs") }
	p50 := func(row string) quantity { return newQuantity(row, "p50_us", "µs") }
	rate := func(row string) quantity { return newQuantity(row, "rate", "a second") }
	added := quantity{"MiB", []string{"node_idle", "node_crowded"}, func(r round) float64 { return r["node_crowded"]["rss_mib"] - r["node_idle"]["rss_mib"] }}
	peer, sig := cpu("peer_oidc_provider_rs256"), cpu("sig_es256")
	const atMost, atLeast, unknown = false, true, "not measured"
	return []target{
		{"follower_write", "one write asked of a follower ÷ the same at the leader of three, p50", "11.8", 1.5, atMost, p50("write_single_p50_follower"), new(p50("write_single_p50_3voters"))},
		{"single_write_1voter", "one write alone, one voter, p50 ÷ old build", "1", 0.7, atMost, p50("write_single_p50"), nil},
		{"single_write_3voters", "one write alone, three voters, p50 ÷ old build", "1", 0.7, atMost, p50("write_single_p50_3voters"), nil},
		{"opaque_tokens", "opaque tokens a second and core, one voter ÷ old build", "1", 1.5, atLeast, rate("opaque_issue_1voter"), nil},
		{"revocations", "revocations a second and core, one voter ÷ old build", "1", 2.5, atLeast, rate("revoke"), nil},
		{"leader_introspection", "introspection at the leader of three ÷ at a node alone, CPU", "1.85", 1.25, atMost, newQuantity("introspect_leader", "own_us", "µs"), new(cpu("introspect_linearizable"))},
		{"gateway_delivery", "a revocation told to 100 gateways, CPU a delivery ÷ old build", "1", 0.25, atMost, newQuantity("delta_100_gateways", "delivery_us", "µs"), nil},
		{"sign_in", "sign-in with code and tokens, CPU ÷ old build", "1", 0.7, atMost, cpu("code_login"), nil},
		{"refresh", "refresh, CPU ÷ old build", "1", 0.75, atMost, cpu("refresh_rotate"), nil},
		{"es256", "ES256 by client credentials, CPU ÷ old build", "1", 0.9, atMost, cpu("jwt_client_credentials_es256"), nil},
		{"start", "start with a million rows ÷ old build", "1", 0.5, atMost, newQuantity("node_crowded", "ready_ms", "ms"), nil},
		{"memory", "memory that a million clients add ÷ old build", "1", 0.6, atMost, added, nil},
		{"rs256_external", "RS256: oidc-provider's CPU ÷ ours, with the external signer", "0.95", 1.5, atLeast, peer, new(cpu(externalSignerRow))},
		{"rs256", "RS256: oidc-provider's CPU ÷ ours, without the external signer", "0.95", 0.95, atLeast, peer, new(cpu("jwt_client_credentials_rs256"))},
		{"tls_full", "a new TLS connection with one token request ÷ Go's bare handshake and a bare answer, CPU, ECDSA certificate", unknown, 1.2, atMost, cpu("tls_full"), new(cpu("tls_bare"))},
		{"tls_full_limit", "its limit: the bare handshake and the token's signature ÷ the bare handshake", unknown, 0, atMost, cpu("tls_bare").plus(sig), new(cpu("tls_bare"))},
		{"tls_resumed", "a connection that resumes at another node ÷ a full one, CPU, ECDSA certificate", unknown, 0.6, atMost, cpu("tls_resumed"), new(cpu("tls_full"))},
		{"tls_resumed_limit", "its limit: Go's bare resumption ÷ Go's bare handshake", unknown, 0, atMost, cpu("tls_bare_resumed"), new(cpu("tls_bare"))},
		{"tls_full_rsa", "a new TLS connection with one token request ÷ Go's bare handshake and a bare answer, CPU, RSA certificate", unknown, 1.2, atMost, cpu("tls_full_rsa"), new(cpu("tls_bare_rsa"))},
		{"tls_resumed_rsa", "a connection that resumes at another node ÷ a full one, CPU, RSA certificate", unknown, 0.6, atMost, cpu("tls_resumed_rsa"), new(cpu("tls_full_rsa"))},
		{"two_cores", "what JWTs a second gain from a second core ÷ what bare signatures gain", unknown, 0.97, atLeast, newQuantity("jwt_two_cores", "jwt_gain", "x"), new(newQuantity("jwt_two_cores", "sig_gain", "x"))},
	}
}

// floor returns the worst ratio that a later build may have. It is the goal, unless reachedFloors names another.
func (t target) floor() float64 { return cmp.Or(reachedFloors[t.name], t.goal) }

// reachedFloors holds the floors of the targets that were missed or clearly exceeded. Each floor is what was
// reached, with a margin for the noise of a shared machine.
var reachedFloors = map[string]float64{
	"single_write_1voter": 0.6, "opaque_tokens": 0.95, "gateway_delivery": 0.75, "sign_in": 1.05, "refresh": 1.05, "es256": 1.1,
	"start": 0.85, "memory": 0.45, "tls_full": 1.3, "tls_resumed": 1, "tls_resumed_rsa": 0.35,
}

// isWorse reports whether ratio is on the wrong side of limit.
func (t target) isWorse(ratio, limit float64) bool {
	return t.atLeast && ratio < limit || !t.atLeast && ratio > limit
}

// targetPrefix lets the flag -only tell targets from other metrics. "-only targets" selects all targets.
const targetPrefix = "targets/"

// listRows returns the benchmarks that the target is computed from.
func (t target) listRows() []string {
	if t.by == nil {
		return t.value.needs
	}
	return slices.Concat(t.value.needs, t.by.needs)
}

// isReferenceRow reports whether a benchmark measures no build of Keyraft, so both builds share its result.
func isReferenceRow(row string) bool {
	return strings.HasPrefix(row, "peer_") || strings.HasPrefix(row, "sig_") || strings.HasPrefix(row, "tls_bare")
}

// runsWithOldBuild reports whether a benchmark is measured for the old build, too. The old build has no
// external signer and no shared tickets, and its test programs are not at hand.
func runsWithOldBuild(row string) bool {
	return !isReferenceRow(row) && !slices.Contains([]string{externalSignerRow, "tls_resumed", "tls_full_rsa", "tls_resumed_rsa", "jwt_two_cores"}, row)
}

// targetResult is what a run measured for one target. Each statistic has 0 rounds if it was not measured.
type targetResult struct {
	Name     string        `json:"name"`
	Ratio    loadgen.Stats `json:"ratio"`
	Value    loadgen.Stats `json:"value"`     // the dividend of Ratio
	By       loadgen.Stats `json:"by"`        // the divisor of Ratio
	OldRatio loadgen.Stats `json:"old_ratio"` // the same ratio within the old build
}

// evaluate computes the target's ratio for each round, and returns the statistics.
func (t target) evaluate(table *loadgen.Table) targetResult {
	value := func(r round, old bool) (float64, bool) { return t.value.valueIn(r, old) }
	by := func(r round, old bool) (float64, bool) {
		if t.by == nil {
			return t.value.valueIn(r, true)
		}
		return t.by.valueIn(r, old)
	}
	ratio := func(r round, old bool) (float64, bool) {
		a, okA := value(r, old)
		b, okB := by(r, old)
		return a / b, okA && okB
	}
	stats := func(of func(round, bool) (float64, bool), old bool) loadgen.Stats {
		return table.StatsFunc(func(r round) (float64, bool) {
			v, ok := of(r, old)
			return v, ok && v > 0 && !math.IsInf(v, 0) // 0 is a metric that a benchmark did not report
		})
	}
	out := targetResult{Name: t.name, Ratio: stats(ratio, false), Value: stats(value, false), By: stats(by, false)}
	if t.by != nil && slices.ContainsFunc(t.listRows(), runsWithOldBuild) {
		out.OldRatio = stats(ratio, true)
	}
	return out
}

// targetLine holds the cells of one row of the table of targets.
type targetLine struct {
	Name, What, Today, Goal, Reached, Range, Met, Since, Floor string
	Missed, BelowFloor                                         bool
}

// formatLine returns the cells that show r.
func (t target) formatLine(r targetResult) targetLine {
	l := targetLine{Name: t.name, What: t.what, Today: t.today, Reached: "not measured"}
	if t.goal > 0 {
		sign := map[bool]string{true: "≥ ", false: "≤ "}[t.atLeast]
		l.Goal = sign + formatShort(t.goal)
		l.Floor = sign + formatShort(t.floor())
	}
	if r.Ratio.N == 0 {
		return l
	}
	l.Reached = formatShort(r.Ratio.Median)
	l.Range = formatShort(r.Ratio.Min) + "–" + formatShort(r.Ratio.Max)
	if t.goal > 0 {
		l.Missed = t.isWorse(r.Ratio.Median, t.goal)
		l.BelowFloor = t.isWorse(r.Ratio.Median, t.floor())
		l.Met = map[bool]string{true: "no", false: "yes"}[l.Missed]
	}
	value, by := formatGrouped(r.Value.Median), formatGrouped(r.By.Median)
	switch {
	case t.by == nil:
		l.Since = fmt.Sprintf("%s → %s %s", by, value, t.value.unit)
	case r.OldRatio.N > 0:
		l.Since = fmt.Sprintf("%s → %s (now %s : %s %s)", formatShort(r.OldRatio.Median), l.Reached, value, by, t.value.unit)
	default:
		l.Since = fmt.Sprintf("new (%s : %s %s)", value, by, t.value.unit)
	}
	return l
}

// ListTargetLines returns a line for each target that the run selected.
func (d comparisonDocument) ListTargetLines() (lines []targetLine) {
	for _, t := range allTargets() {
		if i := slices.IndexFunc(d.Targets, func(r targetResult) bool { return r.Name == t.name }); i >= 0 {
			lines = append(lines, t.formatLine(d.Targets[i]))
		}
	}
	return lines
}

// checkFloors returns an error for each measured target that is worse than its floor.
func (d comparisonDocument) checkFloors() (err error) {
	for _, l := range d.ListTargetLines() {
		if l.BelowFloor {
			err = errors.Join(err, fmt.Errorf("%s is %s, but its floor is %s", l.Name, l.Reached, l.Floor))
		}
	}
	return err
}

func (d comparisonDocument) printTargets(w io.Writer) error {
	if len(d.Targets) == 0 {
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "\nRATIO\tTODAY\tTARGET\tREACHED\tMIN–MAX\tMET\tSINCE THE BASE") // Flush reports write errors
	for _, l := range d.ListTargetLines() {
		_, _ = fmt.Fprintln(t, strings.Join([]string{l.Name, l.Today, l.Goal, l.Reached, l.Range, l.Met, l.Since}, "\t"))
	}
	return t.Flush()
}
