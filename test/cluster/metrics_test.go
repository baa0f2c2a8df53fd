package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// registries hold the series of each node of a cluster.
type registries struct {
	mu sync.Mutex
	by map[string]*prometheus.Registry
}

func (r *registries) newRegistry(node string) prometheus.Registerer {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.by[node] = prometheus.NewRegistry()
	return r.by[node]
}

// value returns a node's metric value, or a histogram's sum. label is the value of the metric's only label,
// if any.
func (r *registries) value(t *testing.T, node, name, label string) float64 {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	return value(t, r.by[node], name, label)
}

func value(t *testing.T, from prometheus.Gatherer, name, label string) float64 {
	t.Helper()
	families, err := from.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			hasLabel := label == "" || len(m.GetLabel()) == 1 && m.GetLabel()[0].GetValue() == label
			if f.GetName() != name || !hasLabel {
				continue
			}
			switch {
			case m.GetCounter() != nil:
				return m.GetCounter().GetValue()
			case m.GetHistogram() != nil:
				return m.GetHistogram().GetSampleSum()
			}
			return m.GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no series %s of %q", name, label)
	return 0
}

// TestMetricsCountWrites checks the counters for entries, commands, timed-out writes by outcome, backups and
// failed leader jobs.
func TestMetricsCountWrites(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		r := &registries{by: map[string]*prometheus.Registry{}}
		job := cluster.Job{Name: "broken", Every: time.Millisecond, Run: func(context.Context) error { return errors.New("broken") }}
		c := testcluster.StartWith(t, 3, testcluster.Options{Metrics: r.newRegistry, Write: 500 * time.Millisecond, Jobs: []cluster.Job{job}})
		leader, other := c.AwaitLeader(), c.Followers()[0]

		before := r.value(t, leader.Name, "keyraft_raft_entry_commands", "")
		revoke := &command.Revoke{Tenant: tenant, TargetKind: "client", Target: "m", ExpiresAt: time.Now().Unix() + 600}
		// The short write timeout is meant for the last step. One slow sync of the disk can exceed it.
		_, err := proposeWithRetry(t, leader, revoke)
		require.NoError(t, err)
		assert.GreaterOrEqual(t, r.value(t, leader.Name, "keyraft_raft_entry_commands", ""), before+1, "%v", before)

		_, err = other.Backup(t.Context(), io.Discard)
		require.NoError(t, err)
		_, err = other.Backup(t.Context(), failingWriter{})
		require.Error(t, err, "a backup into a broken pipe succeeds")
		for result, want := range map[string]float64{"ok": 1, "failed": 1} {
			assert.Equal(t, want, r.value(t, other.Name, "keyraft_backups_total", result), result)
		}

		c.WaitFor("the failing job to be counted", func() bool { return r.value(t, leader.Name, "keyraft_leader_job_failures_total", "broken") > 1 })
		got := r.value(t, leader.Name, "keyraft_leader_job_failures_total", "expire")
		assert.Zero(t, got, "%v failures of a job that works", got)

		for _, n := range c.Nodes() {
			if n != other {
				n.Kill()
			}
		}
		_, err = other.Propose(t.Context(), revoke)
		require.Error(t, err, "a write without a majority succeeds")
		got = r.value(t, other.Name, "keyraft_writes_given_up_total", "not_done") +
			r.value(t, other.Name, "keyraft_writes_given_up_total", "unknown")
		assert.EqualValues(t, 1, got)
	})
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

// TestMetricsCountOnlyVoters checks the voter status and voter count metrics. Non-voters must not be counted.
func TestMetricsCountOnlyVoters(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{NonVoters: 1})

		leaders := 0.0
		for _, n := range c.Nodes() {
			reg := prometheus.NewRegistry()
			reg.MustRegister(n.NewCollector())
			want := 1.0
			if n.Name == "x1" {
				want = 0
			}

			c.WaitFor("the number of voters at "+n.Name, func() bool { return value(t, reg, "keyraft_voters", "") == 3 })
			if got := value(t, reg, "keyraft_voter", ""); got != want {
				t.Errorf("%s: keyraft_voter is %v, want %v", n.Name, got, want)
			}
			if got := value(t, reg, "keyraft_raft_term", ""); got < 1 {
				t.Errorf("%s: term %v", n.Name, got)
			}
			leaders += value(t, reg, "keyraft_leader", "")
			assert.WithinRange(t, n.CertificateExpires(), time.Now().Add(80*24*time.Hour), time.Now().Add(91*24*time.Hour), n.Name)
		}
		assert.EqualValues(t, 1, leaders)

		var backup bytes.Buffer
		_, err := c.AnyNode().Backup(t.Context(), &backup)
		require.NoError(t, err, "a backup of a node whose metrics nobody collects")
		assert.NotZero(t, backup.Len(), "a backup of a node whose metrics nobody collects")
	})
}
