package main

import (
	"bytes"
	"context"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestSmallScalesWhatMemoryMayBe checks that the memory limit scales down with the number of clients.
func TestSmallScalesWhatMemoryMayBe(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		small bool
		bound float64
		limit string
	}{{false, 400, "400 MiB"}, {true, 20, "20 MiB"}} {
		for _, f := range memoryMetrics(options{small: tt.small}) {
			if f.name != "rss_1m_clients" {
				continue
			}
			r := round{"node_idle": {"rss_mib": 30}, "node_crowded": {"rss_mib": 40}}
			if f.bound(r) != tt.bound || f.limit != tt.limit || f.value(r) != 10 || f.ratioIn(r) != tt.bound/10 {
				t.Errorf("small %v: %v of %v (%s), ratio %v", tt.small, f.value(r), f.bound(r), f.limit, f.ratioIn(r))
			}
		}
	}
}

// TestRatioOfNothing checks that a value of zero meets every limit, including a limit of zero.
func TestRatioOfNothing(t *testing.T) {
	t.Parallel()
	f := metricSpec{value: rowMetric("x", "allocs"), bound: constantMetric(0), less: true}
	for allocs, want := range map[float64]float64{0: 1, 2: 0} {
		if got := f.ratioIn(round{"x": {"allocs": allocs}}); got != want {
			t.Errorf("%v allocations: ratio %v, want %v", allocs, got, want)
		}
	}
}

func TestReadCounts(t *testing.T) {
	t.Parallel()
	page := "# HELP go_memstats_mallocs_total x\ngo_memstats_mallocs_total 1.5e+06\ngo_memstats_mallocs_total_other 7\n" +
		"keyraft_token_requests_total{grant=\"client_credentials\",result=\"ok\"} 40\nkeyraft_token_requests_total{grant=\"x\",result=\"error\"} 2\n"
	if c, err := readCounts([]byte(page)); err != nil || c.mallocs != 1.5e6 || c.requests != 42 {
		t.Errorf("%+v, %v", c, err)
	}
	for _, page := range []string{"", "keyraft_token_requests_total{} 1\n", "go_memstats_mallocs_total x\n"} {
		if c, err := readCounts([]byte(page)); err == nil {
			t.Errorf("%q gives %+v", page, c)
		}
	}
}

// FuzzReadCounts checks that any input yields counts or an error.
func FuzzReadCounts(f *testing.F) {
	f.Add([]byte("go_memstats_mallocs_total 1\nkeyraft_token_requests_total{} 2"))
	f.Add([]byte("go_memstats_mallocs_total NaN x"))
	f.Fuzz(func(t *testing.T, page []byte) {
		if _, err := readCounts(page); err == nil && !bytes.Contains(page, []byte("go_memstats_mallocs_total")) {
			t.Error("counts of nothing")
		}
	})
}

// TestMiddle checks that the median of an even number of samples is the slower of the middle two.
func TestMiddle(t *testing.T) {
	t.Parallel()
	if got := medianMillis([]time.Duration{3 * time.Millisecond, 1500 * time.Microsecond, 9 * time.Millisecond}); got != 3 {
		t.Error(got)
	}
	if got := medianMillis([]time.Duration{2 * time.Millisecond, time.Millisecond}); math.Abs(got-2) > 1e-9 {
		t.Error(got)
	}
}

// writeInitialSnapshot writes the snapshot of a newly bootstrapped cluster.
func writeInitialSnapshot(t *testing.T, path string) {
	t.Helper()
	f, err := fsm.Open(fsm.Config{Dir: t.TempDir(), Halt: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { _ = f.Kill() }()
	b, err := command.Encode(&command.Bootstrap{
		Cluster:    &state.Cluster{Id: "c1", Generation: 1, SealCheck: []byte("x"), CreatedAt: 1_700_000_000_000, Issuer: "https://sts.example"},
		Tenant:     &state.Tenant{Id: "default", CreatedAt: 1_700_000_000_000},
		Keys:       []*state.ClusterKey{{Name: "ca", Version: 1, Sealed: []byte("x"), Status: "active"}, {Name: "hash", Version: 1, Sealed: []byte("x"), Status: "active"}},
		Node:       &state.Node{Id: "n1", ClusterAddr: "127.0.0.1:1", PublicKey: make([]byte, 32), JoinedAt: 1_700_000_000_000, FeatureLevel: 1},
		AdminToken: make([]byte, 32),
	}, command.Key{}, [8]byte{}, false)
	require.NoError(t, err)
	if r := f.Apply(1, 1, append(command.AppendHeader(nil, command.Header{Stamp: 1_700_000_000_000}, 1), b...)); len(r) != 1 || r[0].Reject != command.Accepted {
		t.Fatalf("%+v", r)
	}
	require.NoError(t, snapshotTo(f, path))
}

func mustInspectSnapshot(t *testing.T, path string) (fsm.Header, int64) {
	t.Helper()
	in, err := os.Open(path)
	require.NoError(t, err)
	defer func() { _ = in.Close() }()
	h, rows, err := fsm.InspectSnapshot(in)
	require.NoError(t, err)
	return h, rows
}

// TestGrow checks that the generated snapshot is the node's snapshot plus the added clients.
func TestGrow(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	from, to := filepath.Join(dir, "from"), filepath.Join(dir, "to")
	writeInitialSnapshot(t, from)
	require.NoError(t, growSnapshot(context.Background(), dir, from, to, 600))
	before, had := mustInspectSnapshot(t, from)
	after, has := mustInspectSnapshot(t, to)
	if has-had < 600 || after.Cluster != before.Cluster || after.Index != before.Index+3 || after.Epoch != before.Epoch {
		t.Errorf("%d rows before, %d after: %+v, %+v", had, has, before, after)
	}
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	if err := growSnapshot(gone, t.TempDir(), from, to, 600); err == nil {
		t.Error("it went on")
	}
}

// TestSnapshotRefused checks that the error contains the node's message but not the token.
func TestSnapshotRefused(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" || r.URL.Path != "/admin/v1/cluster/snapshot" {
			t.Errorf("%s with %q", r.URL, r.Header.Get("Authorization"))
		}
		http.Error(w, "no leader", http.StatusServiceUnavailable)
	}))
	defer server.Close()
	v := &runningServer{ready: proc.Ready{URL: server.URL, AdminToken: "secret"}}
	if err := v.addClients(context.Background(), t.TempDir(), 1); err == nil || !strings.Contains(err.Error(), "status 503: no leader") || strings.Contains(err.Error(), "secret") {
		t.Error(err)
	}
}
