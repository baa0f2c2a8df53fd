package main

import (
	"maps"
	"math"
	"reflect"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/server/config"
)

// sampleClusterResults holds the results that cluster rows report besides rate and CPU time.
var sampleClusterResults = loadgen.Metrics{
	"p50_us": 1, "p99_us": 1, "own_us": 1, "core_percent": 1, "delivery_us": 1, "reach_p99_ms": 1, "commit_p99_ms": 1,
	"resume_ms": 1, "kept": 1, "served": 1, "gap_ms": 1, "jwt_gain": 1, "sig_gain": 1,
	"peak_rate": 1, "peak_p99_us": 1, "answered_rate": 1, "refusal_us": 1, "recovery_ms": 1,
}

// TestWorstOfTheRounds checks that limits that apply to every round use the worst round, not the median.
func TestWorstOfTheRounds(t *testing.T) {
	t.Parallel()
	newRound := func(resume, kept float64) round {
		return round{"failover_writes": {"resume_ms": resume, "kept": kept, "served": 1}}
	}
	s := &testbed{o: options{only: regexp.MustCompile("^failover")}}
	d := s.buildDocument(&loadgen.Table{Rounds: []map[string]loadgen.Metrics{newRound(150, 1), newRound(180, 0.99), newRound(4500, 1)}}, "")
	got := map[string]result{}
	for _, r := range d.Results {
		got[r.Name] = r
	}
	r := got["failover_writes"]
	assert.EqualValues(t, 180, r.Value, "the median")
	assert.True(t, r.OK, "the median")
	r = got["failover_writes_worst"]
	assert.EqualValues(t, 4500, r.Value, "the worst")
	assert.False(t, r.OK, "the worst")
	r = got["failover_writes_kept"]
	assert.Equal(t, 0.99, r.Value, "a lost write")
	assert.False(t, r.OK, "a lost write")
	r = got["failover_writes_served"]
	assert.EqualValues(t, 1, r.Value)
	assert.True(t, r.OK)
	assert.Equal(t, 2, d.countBelowFloor())
}

// TestHeartbeatMatchesTheDefault checks that the failover limits are based on the default heartbeat timeout.
func TestHeartbeatMatchesTheDefault(t *testing.T) {
	t.Parallel()
	f, ok := reflect.TypeFor[config.Raft]().FieldByName("HeartbeatTimeout")
	defaultTimeout, err := time.ParseDuration(f.Tag.Get("default"))
	require.True(t, ok)
	require.NoError(t, err)
	assert.Equal(t, heartbeat, defaultTimeout)
}

// TestOnlyWritesBegunAfterFailureCountAsResumed checks that an in-flight response from the dead leader does not count as evidence of a new
// leader.
func TestOnlyWritesBegunAfterFailureCountAsResumed(t *testing.T) {
	t.Parallel()
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	acks := []ack{{"a", at(0), at(4)}, {"b", at(9), at(14)}, {"d", at(12), at(90)}, {"c", at(11), at(80)}}
	first, ok := firstAckAfter(acks, at(10))
	require.True(t, ok)
	assert.True(t, first.Equal(at(80)), "%v", first)
	_, ok = firstAckAfter(acks[:2], at(10))
	assert.False(t, ok, "resumed by a write that began before")
}

// TestLongestGap checks that gaps at the start and end of the interval count too.
func TestLongestGap(t *testing.T) {
	t.Parallel()
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	acks := []ack{{done: at(5)}, {done: at(20)}, {done: at(30)}, {done: at(75)}, {done: at(80)}, {done: at(200)}}
	for _, c := range []struct{ from, to, want int }{{10, 85, 45}, {10, 150, 70}, {10, 32, 10}, {76, 79, 3}, {0, 20, 15}} {
		got := longestGap(acks, at(c.from), at(c.to))
		assert.Equal(t, time.Duration(c.want)*time.Millisecond, got, "from %d to %d: %d", c.from, c.to, c.want)
	}
}

// TestDeliveryTimesNeedEveryGateway checks that each revocation is timed from its request, once per gateway. A revocation that never
// reaches a gateway is an error.
func TestDeliveryTimesNeedEveryGateway(t *testing.T) {
	t.Parallel()
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	r := &revocations{sent: map[uint64]time.Time{7: at(100), 9: at(200)}}
	f := &fleet{pollers: []*poller{
		{id: "a", received: map[uint64]time.Time{7: at(110), 8: at(111), 9: at(203)}},
		{id: "b", received: map[uint64]time.Time{7: at(150), 9: at(201)}},
	}}
	took, err := f.deliveryTimes(r)
	require.NoError(t, err)
	require.Len(t, took, 4)
	assert.Equal(t, time.Millisecond, took[0])
	assert.Equal(t, 50*time.Millisecond, took[3])
	assert.EqualValues(t, 9, r.lastSeq())
	delete(f.pollers[1].received, 9)
	_, err = f.deliveryTimes(r)
	assert.ErrorContains(t, err, "b never received revocation 9")
}

func TestBenchmarkMetric(t *testing.T) {
	t.Parallel()
	out := []byte("goos: linux\nBenchmarkBareApply/voters=1-2 \t 99 \t 470 ns/op \t 391.6 p50-us\t 0 p99-us\nPASS\n")
	v, err := benchmarkMetric(out, "BenchmarkBareApply/voters=1", "p50-us")
	assert.Equal(t, 391.6, v)
	assert.NoError(t, err)
	for _, c := range [][2]string{
		{"BenchmarkBareApply/voters=1", "p99-us"}, {"BenchmarkBareApply/voters=1", "p10-us"}, {"BenchmarkBareApply/voters=3", "p50-us"},
	} {
		v, err := benchmarkMetric(out, c[0], c[1])
		assert.Error(t, err, "%v has the figure %v", c, v)
	}
}

// TestQuantileBetweenTwoScrapes computes quantiles from the difference between two scrapes of a histogram.
func TestQuantileBetweenTwoScrapes(t *testing.T) {
	t.Parallel()
	before := parseSeries([]byte("# TYPE x_seconds histogram\nx_seconds_bucket{le=\"0.1\"} 50\nx_seconds_bucket{le=\"1\"} 50\nx_seconds_bucket{le=\"+Inf\"} 50\n"))
	after := parseSeries([]byte("x_seconds_bucket{le=\"1\"} 148\nx_seconds_bucket{le=\"0.1\"} 140\nx_seconds_bucket{le=\"+Inf\"} 150\nx_seconds_sum 4\ny{a=\"b c\"} 7\nbroken\n"))
	b := after.bucketsSince(before, "x_seconds")
	require.Len(t, b, 3)
	require.Equal(t, bucket{0.1, 90}, b[0])
	require.EqualValues(t, 100, b[2].count)
	require.EqualValues(t, 7, after[`y{a="b c"}`])
	for share, want := range map[float64]float64{0.45: 0.05, 0.9: 0.1, 0.94: 0.55, 0.99: 1} {
		got := quantile(b, share)
		assert.LessOrEqual(t, math.Abs(got-want), 1e-9, "at %v: %v, want %v", share, got, want)
	}
	assert.Zero(t, quantile(nil, 0.5), "a quantile of nothing")
	assert.Zero(t, quantile(before.bucketsSince(before, "x_seconds"), 0.5), "a quantile of nothing")
}

// FuzzParseSeries checks that no input produces a NaN quantile.
func FuzzParseSeries(f *testing.F) {
	for _, seed := range []string{"x_bucket{le=\"0.1\"} 4\nx_bucket{le=\"+Inf\"} 5", "x_bucket{le=\"NaN\"} 1", "x_bucket{le=\"1\"} -3\nx_bucket{le=\"2\"} NaN", " ", "x 1"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		s := parseSeries(text)
		again := maps.Clone(s)
		for key := range again {
			again[key] = 0
		}
		for _, b := range s.bucketsSince(again, "x") {
			assert.False(t, math.IsNaN(b.most), "a bucket up to %v", b.most)
		}
		_ = quantile(s.bucketsSince(again, "x"), 0.99)
	})
}
