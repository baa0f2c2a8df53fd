package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"runtime"
	"slices"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

// regionFigure is one result of a benchmark with two regions.
type regionFigure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Note  string  `json:"note,omitempty"`
}

// String formats the value and its note.
func (f regionFigure) String() string { return formatShort(f.Value) + " " + f.Note }

// regionBenchmark runs on a cluster of its own.
type regionBenchmark struct {
	name  string
	waits bool // it mostly waits, so two builds can run at the same time
	run   func(*twoRegions, context.Context) ([]regionFigure, error)
}

// measureRegions runs the selected benchmarks with two regions, and prints and saves their results. If one
// fails, it runs the others and then returns the error.
func measureRegions(ctx context.Context, o options) (err error) {
	if runtime.GOOS != "linux" {
		return errors.New("-regions needs Linux")
	}

	benchmarks := slices.DeleteFunc([]regionBenchmark{
		{"replication", false, (*twoRegions).measureReplication},
		{"round_trips", false, (*twoRegions).measureRoundTrips},
		{"leader_return", true, (*twoRegions).measureLeaderReturn},
		{"outage", true, (*twoRegions).measureOutage},
	}, func(b regionBenchmark) bool { return !o.only.MatchString(b.name) })
	if len(benchmarks) == 0 {
		return fmt.Errorf("-only %q matches none of replication, round_trips, leader_return and outage", o.only)
	}

	builds := []options{o}
	if o.base != "" {
		builds = append(builds, o.forBase())
	}

	var figures [2][]regionFigure
	for _, b := range benchmarks {
		var wg sync.WaitGroup
		var errs [2]error
		for i, build := range builds {
			fmt.Fprintf(os.Stderr, "%s: %s\n", b.name, build.bin)
			wg.Go(func() {
				got, err := b.measure(ctx, build)
				figures[i] = append(figures[i], got...)
				if err != nil {
					errs[i] = fmt.Errorf("%s with %s: %w", b.name, build.bin, err)
				}
			})
			if !b.waits {
				wg.Wait()
			}
		}
		wg.Wait()
		err = errors.Join(err, errs[0], errs[1])
	}

	saved := map[string]any{"machine": loadgen.Machine(), "commit": buildCommit(), "results": figures[0], "base": figures[1]}
	return errors.Join(err, printRegionFigures(figures[0], figures[1]), save(o.regions, saved))
}

func (b regionBenchmark) measure(ctx context.Context, o options) (_ []regionFigure, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.outage+o.long+10*time.Minute)
	defer cancel()
	s, err := newTestbed(o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	r, err := s.startRegions(ctx)
	if err != nil {
		return nil, err
	}
	return b.run(r, ctx)
}

func printRegionFigures(figures, base []regionFigure) error {
	fmt.Printf("\n%s, commit %s, %s between the regions\n\n", loadgen.Machine(), buildCommit(), regionRoundTrip)
	t := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "FIGURE\tNEW\tBASE") // Flush reports write errors
	for _, f := range figures {
		old := "-"
		if i := slices.IndexFunc(base, func(b regionFigure) bool { return b.Name == f.Name }); i >= 0 {
			old = base[i].String()
		}
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\n", f.Name, f, old)
	}
	return t.Flush()
}

// progress holds the indexes that the leader and the far node had applied at one time.
type progress struct {
	at          time.Time
	leader, far float64
}

// longestLag returns how long before any sample the leader had been as far as the far node was then. It
// interpolates between the samples.
func longestLag(samples []progress) (lag time.Duration) {
	for _, s := range samples {
		i := slices.IndexFunc(samples, func(p progress) bool { return p.leader > s.far })
		if i < 0 {
			continue
		}
		passed := samples[i].at
		if i > 0 {
			from, to := samples[i-1], samples[i]
			passed = from.at.Add(time.Duration(float64(to.at.Sub(from.at)) * (s.far - from.leader) / (to.leader - from.leader)))
		}
		lag = max(lag, s.at.Sub(passed))
	}
	return lag
}

// measureReplication has the leader commit as many entries as it can, and watches the far node apply them.
func (r *twoRegions) measureReplication(ctx context.Context) ([]regionFigure, error) {
	const writers = 4                                  // more would share entries instead of adding any
	const interval, rampUp = 200 * time.Millisecond, 5 // the rates leave out the first samples

	client, err := r.leader.CreateClient(ctx, opaqueClient("writer"))
	if err != nil {
		return nil, err
	}
	request := loadgen.Request{Path: tokenPath, Header: basicHeader(client), Body: []byte(clientCredentials), Check: loadgen.HasToken}
	t := r.s.newTraffic(r.serversOf(r.leader)[0], func(uint64) loadgen.Request { return request })
	t.connections = writers
	t.o.warmup = rampUp * interval

	var writes loadgen.Metrics
	var writeErr error
	writing, done := context.WithCancel(ctx)
	defer done()
	var wg sync.WaitGroup
	wg.Go(func() {
		defer done()
		writes, writeErr = t.measure(ctx)
	})

	var samples []progress
	for more := true; more && err == nil; more = sleepContext(writing, interval) == nil {
		far, farErr := readApplied(ctx, r.far) // first, so that a slow reading cannot hide a lag
		leader, leaderErr := readApplied(ctx, r.leader)
		samples = append(samples, progress{time.Now(), leader, far})
		err = errors.Join(farErr, leaderErr)
	}
	wg.Wait()
	if err := errors.Join(err, writeErr); err != nil {
		return nil, err
	}

	if len(samples) < rampUp+2 {
		return nil, errors.New("the run was too short; raise -for")
	}
	first, last := samples[rampUp], samples[len(samples)-1]
	seconds := last.at.Sub(first.at).Seconds()
	return []regionFigure{
		{Name: "writes a second", Value: writes["rate"]},
		{Name: "entries a second at the leader", Value: (last.leader - first.leader) / seconds},
		{Name: "entries a second at the far node", Value: (last.far - first.far) / seconds},
		{Name: "longest lag of the far node, in seconds", Value: longestLag(samples).Seconds()},
	}, r.awaitEqualData(ctx)
}

// session is a user's grant at a confidential client.
type session struct {
	login        loadgen.Login
	refreshToken string
}

// logIn opens the login page at the node, sends the password and redeems the code.
func (s *session) logIn(ctx context.Context, at proc.API) error {
	s.login.Server = at.Base
	form, err := s.login.NewCodeForm(ctx)
	if err != nil {
		return err
	}
	return s.requestTokens(ctx, at, form)
}

func (s *session) refresh(ctx context.Context, at proc.API) error {
	return s.requestTokens(ctx, at, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {s.refreshToken}})
}

func (s *session) requestTokens(ctx context.Context, at proc.API, form url.Values) error {
	got, err := at.RequestTokens(ctx, proc.Client{ID: s.login.Client.ID, Secret: s.login.Client.Secret}, form)
	if err != nil {
		return err
	}
	s.refreshToken = got.Refresh
	return nil
}

// newSession creates a user and a client, and logs in at the leader. The far node knows all that when it returns.
func (r *twoRegions) newSession(ctx context.Context) (*session, error) {
	login, err := newLogin(ctx, r.leader.API, "traveller")
	if err != nil {
		return nil, err
	}
	s := &session{login: login}
	if err := s.logIn(ctx, r.leader.API); err != nil {
		return nil, err
	}
	return s, r.awaitEqualData(ctx)
}

// measureRoundTrips measures how much longer a request takes at the far node than at the leader, in round trips.
func (r *twoRegions) measureRoundTrips(ctx context.Context) (figures []regionFigure, err error) {
	s, err := r.newSession(ctx)
	if err != nil {
		return nil, err
	}

	for _, request := range []struct {
		name string
		send func(context.Context, proc.API) error
	}{{"refresh", s.refresh}, {"password login", s.logIn}} {
		took := map[*proc.Node][]time.Duration{}
		for range r.s.o.rounds {
			for _, n := range []*proc.Node{r.leader, r.far} {
				// Let the line drain, and do not fall in step with the nodes' timers.
				if err := sleepContext(ctx, regionRoundTrip+rand.N(regionRoundTrip)); err != nil {
					return nil, err
				}
				begun := time.Now()
				if err := request.send(ctx, n.API); err != nil {
					return nil, fmt.Errorf("%s at %s: %w", request.name, n.Name, err)
				}
				took[n] = append(took[n], time.Since(begun))
			}
		}

		near, far := medianMillis(took[r.leader]), medianMillis(took[r.far])
		figures = append(figures, regionFigure{
			"round trips for a " + request.name, (far - near) / toMillis(regionRoundTrip), fmt.Sprintf("(%.0f ms, at the leader %.0f)", far, near),
		})
	}
	return figures, nil
}

// measureLeaderReturn makes the far node the leader, and waits until a node at home leads again.
func (r *twoRegions) measureLeaderReturn(ctx context.Context) ([]regionFigure, error) {
	awaitLeader := func(nodes ...*proc.Node) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return pollUntil(ctx, "a new leader", func() bool {
			status, _ := r.leader.GetStatus(ctx) // ask again after an error
			return slices.ContainsFunc(nodes, func(n *proc.Node) bool { return n.Name == status.LeaderID })
		})
	}
	begun := time.Now()
	if err := r.leader.WriteAdmin(ctx, admin.TransferLeader(admin.TransferRequest{ID: r.far.Name}), nil); err != nil {
		return nil, err
	}
	if err := awaitLeader(r.far); err != nil {
		return nil, err
	}
	f := regionFigure{Name: "seconds until the leader is back home"}
	if awaitLeader(r.c.NodesExcept(r.far)...) != nil {
		f.Note = "and still away"
	}
	f.Value = time.Since(begun).Seconds()
	return []regionFigure{f}, ctx.Err()
}
