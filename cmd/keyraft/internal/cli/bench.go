package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/server/config"
)

// benchWorkloads returns the workload names that "keyraft bench" accepts.
func benchWorkloads() []string { return []string{"jwt", "opaque", "introspect", "revoke", "mixed"} }

const (
	maxBenchConnections = 20_000
	maxBenchRate        = 1_000_000
	maxBenchTokens      = 1_000_000 // issued before the run
)

// benchFlags holds the unvalidated flags of "keyraft bench".
type benchFlags struct {
	auth                      clientAuth
	rate                      float64
	duration, warmup, timeout string
	connections, tokens       int
	mix, report, giveUp       string
	wanted                    tokenFlags
}

// newBenchCommand builds "keyraft bench", which measures a cluster's throughput and latency under load.
func newBenchCommand(c console) *cobra.Command {
	var f benchFlags
	cmd := &cobra.Command{
		Use:   "bench WORKLOAD",
		Short: "Put load on a cluster, and measure rates and latencies",
		Long: `Put load on a cluster and measure rates and latencies. The load issues and revokes real
tokens, so use a cluster that can afford to be slow for a while.

This command is not stable: its flags and output can change in any release.

Workloads
  jwt         issue JWT access tokens (client credentials): one signature, no write
  opaque      issue opaque tokens: one committed write; the client must be
              registered with --token-format opaque
  introspect  introspect previously issued tokens: one linearizable read
  revoke      revoke each token once: one write. If none is left, a token is
              issued instead, and the table shows this
  mixed       a mix of these, as set by --mix

With --rate, operations start at that rate even if the server falls behind. Latency is
measured from the scheduled start, so a stall affects every operation that was due. Without
--rate, each connection sends its next request as soon as it gets a response. This finds the
maximum rate, but the latencies mean little.

First find the maximum rate, then measure latencies at half or two thirds of it. Run this
command on a separate machine, so that it does not compete with the server for CPU.

Connections are spread over all comma-separated addresses. If a node fails, its connections
move to the next address. Endpoints come from the discovery document, so you can also
measure other OAuth servers.

Ctrl-C or a lost server ends the run early, and the results are marked as partial. The exit
code is 1 for a partial run or if nothing succeeded. It is 2 if the server is unreachable or
refuses the client before the run.`,
		Example: "  export KEYRAFT_CLIENT_ID=bench KEYRAFT_CLIENT_SECRET=…\n" +
			"  keyraft bench jwt\n" +
			"  keyraft bench jwt --rate 2000 --duration 1m --report jwt.html\n" +
			"  keyraft bench introspect --addr https://node1:9443,https://node2:9443 --cacert ca.pem --rate 500\n" +
			"  keyraft bench mixed --mix issue=10,introspect=85,revoke=5 --rate 1000 --output json",
		Args:              requireArgs("WORKLOAD"),
		ValidArgsFunction: cobra.FixedCompletions(benchWorkloads(), cobra.ShellCompDirectiveNoFileComp),
		RunE: func(cmd *cobra.Command, args []string) error {
			run, err := f.check(cmd, c, args[0])
			if err != nil {
				return err
			}
			return run.run(cmd.Context())
		},
	}
	fl := cmd.Flags()
	fl.Var(new(commaList), "addr", "URL of the server, or several separated by commas (KEYRAFT_ADDR; default "+defaultAddr+")")
	fl.String("cacert", "", "PEM file with the CAs that verify the server's certificate (KEYRAFT_CACERT)")
	fl.String("tenant", "", "tenant, when it is not the default one (KEYRAFT_TENANT)")
	fl.String("token-file", "", "file with an admin token, needed only to find a client by its name (KEYRAFT_TOKEN)")
	f.auth.addSecret(cmd)
	fl.Float64Var(&f.rate, "rate", 0, "operations per second across all connections (0: unlimited)")
	fl.StringVar(&f.duration, "duration", "30s", "duration of the measurement")
	fl.StringVar(&f.warmup, "warmup", "2s", "duration of unmeasured load before the measurement")
	fl.IntVar(&f.connections, "connections", 64, "number of open connections; by default a node accepts 1024 per address")
	fl.StringVar(&f.timeout, "timeout", "10s", "timeout of one request")
	fl.StringVar(&f.giveUp, "give-up", "5s", "end the run if the server does not respond for this long")
	fl.IntVar(&f.tokens, "tokens", -1, "number of tokens to issue in advance for introspection and revocation (default: automatic)")
	fl.Var((*commaList)(&f.mix), "mix", "shares for mixed (default issue=20,introspect=75,revoke=5)")
	f.wanted.add(cmd)
	fl.StringVar(&f.report, "report", "", "file for an HTML report with plots, such as bench.html")
	return cmd
}

// benchRun is a validated benchmark run that has not started yet.
type benchRun struct {
	loadgen.Job
	io     console
	nodes  []*api // one per address, without an admin token
	out    printer
	auth   func(*request) error // adds the client's credentials to a request
	report string
}

// check validates the flags and returns the run that they describe.
func (f *benchFlags) check(cmd *cobra.Command, c console, workload string) (*benchRun, error) {
	if !slices.Contains(benchWorkloads(), workload) {
		return nil, usage.Errorf("there is no workload %q; use %s", workload, strings.Join(benchWorkloads(), ", "))
	}

	r := &benchRun{Job: loadgen.Job{Workload: workload, Connections: f.connections}, io: c, report: f.report}
	var err error
	if r.Mix, err = f.workloadMix(workload); err != nil {
		return nil, err
	}
	if err := f.parseDurations(&r.Load, &r.Target); err != nil {
		return nil, err
	}

	if f.connections < 1 || f.connections > maxBenchConnections {
		return nil, usage.Errorf("--connections %d is out of range; use 1 to %d", f.connections, maxBenchConnections)
	}
	if math.IsNaN(f.rate) || f.rate < 0 || f.rate > maxBenchRate {
		return nil, usage.Errorf("--rate %v is out of range; use 0 (as fast as it goes) to %d", f.rate, maxBenchRate)
	}
	r.Load.Rate = f.rate
	if r.Tokens, err = f.initialTokens(r); err != nil {
		return nil, err
	}

	all, err := newAPI(cmd, c)
	if err != nil {
		return nil, err
	}
	r.out = all.out
	for _, node := range all.nodes {
		r.nodes = append(r.nodes, all.onlyAt(node))
		r.Target.Servers = append(r.Target.Servers, node+all.prefix)
	}
	if t, ok := r.nodes[0].http.Transport.(*http.Transport); ok {
		r.Target.TLS = t.TLSClientConfig
	}
	return r, f.configureClient(cmd, c, r)
}

// configureClient sets the run's client credentials and token request parameters.
func (f *benchFlags) configureClient(cmd *cobra.Command, c console, r *benchRun) error {
	secret, err := f.auth.secretText(cmd, c)
	if err != nil {
		return err
	}
	id := fromFlag(cmd, c, "client-id", "KEYRAFT_CLIENT_ID", "")
	switch {
	case id == "":
		return usage.Errorf("--client-id is missing; pass it or set KEYRAFT_CLIENT_ID")
	case secret == "":
		return usage.Errorf("the secret of client %s is missing; set KEYRAFT_CLIENT_SECRET, or give --client-secret-file", id)
	}
	if f.auth.method != "basic" && f.auth.method != "post" {
		return usage.Errorf("--auth-method %q is not known; use basic or post", f.auth.method)
	}
	r.auth = func(q *request) error { return f.auth.apply(cmd, c, nil, q) }
	r.Target.Client = loadgen.Credentials{ID: id, Secret: secret, Form: f.auth.method == "post"}
	r.Target.Form = f.wanted.buildForm()
	return nil
}

// parseDurations parses the duration flags and checks their ranges.
func (f *benchFlags) parseDurations(l *loadgen.Load, t *loadgen.Target) error {
	for _, d := range []struct {
		flag, text  string
		at          *time.Duration
		least, most time.Duration
	}{
		{"duration", f.duration, &l.Duration, 100 * time.Millisecond, 7 * 24 * time.Hour},
		{"warmup", f.warmup, &l.Warmup, 0, time.Hour},
		{"timeout", f.timeout, &t.Timeout, time.Millisecond, 10 * time.Minute},
		{"give-up", f.giveUp, &l.GiveUp, 100 * time.Millisecond, time.Hour},
	} {
		v, err := config.ParseDuration(d.text)
		if err != nil {
			return usage.Errorf("--%s %q %v", d.flag, d.text, err)
		}
		if v < d.least || v > d.most {
			return usage.Errorf("--%s %s is out of range; use %s to %s", d.flag, v, d.least, d.most)
		}
		*d.at = v
	}
	return nil
}

// workloadMix returns the share of each operation in the workload.
func (f *benchFlags) workloadMix(workload string) (m loadgen.Mix, err error) {
	if workload != "mixed" && f.mix != "" {
		return m, usage.Errorf("--mix goes with the workload mixed, not with %s", workload)
	}
	switch workload {
	case "introspect":
		return loadgen.Mix{Introspect: 1}, nil
	case "revoke":
		return loadgen.Mix{Revoke: 1}, nil
	case "mixed":
		if f.mix == "" {
			return loadgen.Mix{Issue: 20, Introspect: 75, Revoke: 5}, nil
		}
		return parseMix(f.mix)
	}
	return loadgen.Mix{Issue: 1}, nil
}

// parseMix parses each operation's share of a benchmark, written as "issue=20,introspect=75,revoke=5".
func parseMix(text string) (m loadgen.Mix, err error) {
	const fix = "write it as issue=20,introspect=75,revoke=5, with whole numbers that sum to at most 1000"
	at := map[string]*int{"issue": &m.Issue, "introspect": &m.Introspect, "revoke": &m.Revoke}
	sum := 0
	for _, part := range strings.Split(text, ",") {
		name, value, _ := strings.Cut(part, "=")
		share, known := at[strings.TrimSpace(name)]
		n, err := strconv.ParseUint(strings.TrimSpace(value), 10, 10)
		if !known || err != nil {
			return loadgen.Mix{}, usage.Errorf("--mix: %q is not a valid share; %s", part, fix)
		}
		if *share != 0 {
			return loadgen.Mix{}, usage.Errorf("--mix names %s twice; %s", strings.TrimSpace(name), fix)
		}
		*share = int(n)
		sum += int(n)
	}
	if sum < 1 || sum > 1000 {
		return loadgen.Mix{}, usage.Errorf("--mix %q: the shares sum to %d; %s", text, sum, fix)
	}
	return m, nil
}

// initialTokens returns the number of tokens to issue in advance for the benchmark to work on.
func (f *benchFlags) initialTokens(r *benchRun) (int, error) {
	if f.tokens < -1 || f.tokens > maxBenchTokens {
		return 0, usage.Errorf("--tokens %d is out of range; use 0 to %d", f.tokens, maxBenchTokens)
	}
	m := r.Mix
	switch {
	case m.Introspect+m.Revoke == 0:
		return 0, nil
	case f.tokens >= 0:
		return f.tokens, nil
	}
	return r.DefaultTokens(), nil
}

// GetDocument fetches path from the first node under test. It returns nil, nil for a 4xx response.
func (r *benchRun) GetDocument(ctx context.Context, path string) ([]byte, error) {
	body, err := r.nodes[0].call(ctx, request{method: "GET", path: path, basic: true})
	if refusal, ok := errors.AsType[*apiError](err); ok && refusal.status/100 == 4 {
		return nil, nil
	}
	return body, err
}

// PostForm posts a form with client credentials to the node at the given index and returns the response.
func (r *benchRun) PostForm(ctx context.Context, server int, path string, form url.Values) ([]byte, error) {
	q := request{method: "POST", path: path, form: form}
	if err := r.auth(&q); err != nil {
		return nil, err
	}
	return r.nodes[server].call(ctx, q)
}

// asUsageError converts an error during preparation to a usage error (exit code 2), unless ctx is done.
func asUsageError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return usage.Errorf("%v", err)
}

// formatAddresses returns the URLs of the servers under load, separated by commas.
func (r *benchRun) formatAddresses() string { return strings.Join(r.Target.Servers, ", ") }

// describeLoad returns a summary of the run's rate, connections and duration.
func (r *benchRun) describeLoad() string {
	rate := "as fast as it goes"
	if r.Load.Rate > 0 {
		rate = strconv.FormatFloat(r.Load.Rate, 'f', -1, 64) + " a second"
	}
	return fmt.Sprintf("%s, %d connections, %s after %s of warm-up", rate, r.Connections, r.Load.Duration, r.Load.Warmup)
}
