package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	// defaultMetricsEvents is the number of events in one metrics stream, one per second. Browsers reconnect
	// automatically. Short streams let them leave a node that is busy or shutting down.
	defaultMetricsEvents = 15
	maxMetricsEvents     = 60
)

// NodeMetrics holds one node's counters and histograms since it started.
type NodeMetrics struct {
	Tokens   map[string]uint64 `json:"tokens"`   // issued, by grant type
	Refused  uint64            `json:"refused"`  // at the token endpoint
	Requests uint64            `json:"requests"` // at any route
	Token    Histogram         `json:"token"`    // latency of the token endpoint
	Commit   Histogram         `json:"commit"`   // latency of log commits, measured by the leader
	Reach    Histogram         `json:"reach"`    // time from an event on a node until a gateway acknowledges it
	Backups  []Backup          `json:"backups"`
}

// Histogram is a cumulative histogram of durations.
type Histogram struct {
	Bounds []float64 `json:"bounds"` // upper bucket limits in seconds, ascending
	Counts []uint64  `json:"counts"` // Counts[i] is the number of samples up to Bounds[i]
	All    uint64    `json:"all"`
}

// metricsEvent is one event of the metrics stream. It holds cluster-wide rates and latencies since the
// previous event, and the cluster status as this node sees it.
type metricsEvent struct {
	Time     float64            `json:"time"`  // seconds since 1970
	Nodes    int                `json:"nodes"` // nodes that responded
	Tokens   map[string]float64 `json:"tokens_per_second"`
	Refused  float64            `json:"refused_per_second"`
	Requests float64            `json:"requests_per_second"`
	TokenP50 float64            `json:"token_p50_seconds"`
	TokenP99 float64            `json:"token_p99_seconds"`
	Commit   float64            `json:"commit_p99_seconds"`
	ReachP50 float64            `json:"gateways_p50_seconds"`
	ReachP99 float64            `json:"gateways_p99_seconds"`

	Status  member.Status `json:"status"`
	Members []member.Node `json:"members"`
	Backups []Backup      `json:"backups"`
}

// clusterMetrics streams the cluster's metrics as server-sent events, one per second.
func (a *api) clusterMetrics(r *request) error {
	events := defaultMetricsEvents
	if text := r.query.Get("events"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > maxMetricsEvents {
			return invalidField("events", "1 to %s", strconv.Itoa(maxMetricsEvents))
		}
		events = n
	}
	checkAccess := a.watchAccess(r, state.Stale) // operators need it most when there is no leader
	return a.streamMetrics(r, events, a.watchSlots, func(*state.View) bool { return checkAccess() == nil })
}

// streamMetrics streams cluster metrics as server-sent events, one per second, up to the given count. It
// stops when authorized returns false. slots is a semaphore for concurrent streams; if it is full, the
// response is 429.
func (a *api) streamMetrics(r *request, events int, slots chan struct{}, authorized func(*state.View) bool) error {
	r.SetContentType(eventStream)
	r.SetStatusCode(fasthttp.StatusOK)
	if r.IsHead() {
		return nil
	}

	select {
	case slots <- struct{}{}:
	default:
		return oauth.Code("too_many_requests").With("this node has too many open cluster watches; use another node").
			WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(defaultMetricsEvents)
	}

	return r.streamResponse(func(ctx context.Context, to io.Writer) error {
		defer func() { <-slots }()
		if _, err := io.WriteString(to, "retry: 1000\n\n"); err != nil { // milliseconds
			return err
		}

		last, at := a.Cluster.Metrics(ctx), a.Now()
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for range events {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-tick.C:
			}

			members := make(chan []member.Node, 1)
			go func() { members <- a.pollMembers(ctx) }()
			status := make(chan member.Status, 1)
			go func() { status <- a.readStatus(ctx) }()
			next, now := a.Cluster.Metrics(ctx), a.Now()
			f := computeRates(last, next, now, now.Sub(at))
			f.Status = <-status
			f.Members = <-members

			if v, err := a.View(ctx, state.Stale); err != nil || !authorized(v) {
				return err
			}
			if err := writeEvent(to, f); err != nil {
				return err
			}
			last, at = next, now
		}
		return nil
	})
}

// pollMembers returns the status of each cluster member. A member that does not respond within 800 ms is
// reported as unreachable.
func (a *api) pollMembers(ctx context.Context) []member.Node {
	ctx, cancel := context.WithTimeout(ctx, 800*time.Millisecond)
	defer cancel()
	all, err := a.Cluster.Members(ctx)
	if err != nil { // this node is shutting down
		return []member.Node{}
	}
	return all
}

// eventStream is the media type of server-sent events.
const eventStream = "text/event-stream"

// writeEvent writes v as JSON in one server-sent event.
func writeEvent(to io.Writer, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = to.Write(slices.Concat([]byte("data: "), body, []byte("\n\n")))
	return err
}

// computeRates computes cluster-wide rates and latencies from two samples of each node's counters, keyed by
// node ID. `since` is the time between the samples. It skips nodes that are new or have restarted.
func computeRates(before, after map[string]NodeMetrics, now time.Time, since time.Duration) metricsEvent {
	f := metricsEvent{Time: float64(now.UnixMilli()) / 1000, Nodes: len(after), Tokens: map[string]float64{}, Backups: []Backup{}}
	seconds := max(since.Seconds(), 0.001)
	var token, commit, reach Histogram

	for id, b := range after {
		for _, backup := range b.Backups {
			backup.Node = id
			f.Backups = append(f.Backups, backup)
		}

		a, ok := before[id]
		if !ok || b.Requests < a.Requests {
			continue
		}
		for grant, n := range b.Tokens {
			f.Tokens[grant] += float64(n-a.Tokens[grant]) / seconds
		}
		f.Refused += float64(b.Refused-a.Refused) / seconds
		f.Requests += float64(b.Requests-a.Requests) / seconds
		token.add(a.Token, b.Token)
		commit.add(a.Commit, b.Commit)
		reach.add(a.Reach, b.Reach)
	}

	f.TokenP50 = token.quantile(0.5)
	f.TokenP99 = token.quantile(0.99)
	f.Commit = commit.quantile(0.99)
	f.ReachP50 = reach.quantile(0.5)
	f.ReachP99 = reach.quantile(0.99)
	slices.SortFunc(f.Backups, func(a, b Backup) int {
		return cmp.Or(cmp.Compare(a.BeganAt, b.BeganAt), cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
	})
	return f
}

// add adds the difference between after and before to t. All three must have the same buckets.
func (t *Histogram) add(before, after Histogram) {
	if t.Counts == nil {
		t.Bounds = after.Bounds
		t.Counts = make([]uint64, len(after.Counts))
	}
	if len(after.Counts) != len(t.Counts) {
		return // a node on another version has different buckets
	}
	for i, n := range after.Counts {
		if i < len(before.Counts) {
			n -= before.Counts[i]
		}
		t.Counts[i] += n
	}
	t.All += after.All - before.All
}

// quantile estimates the q-quantile in seconds by linear interpolation within a bucket. It returns 0 if t is
// empty.
func (t *Histogram) quantile(q float64) float64 {
	want := q * float64(t.All)
	below := uint64(0)
	from := 0.0
	if t.All == 0 {
		return 0
	}
	for i, n := range t.Counts {
		if float64(n) >= want {
			return from + (t.Bounds[i]-from)*(want-float64(below))/float64(n-below)
		}
		below, from = n, t.Bounds[i]
	}
	return from // above the last bound
}
