package main

import (
	"context"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestMedianOfEvenCountIsTheSlowerSample checks that the median of an even number of samples is the slower of the middle two.
func TestMedianOfEvenCountIsTheSlowerSample(t *testing.T) {
	t.Parallel()
	got := medianMillis([]time.Duration{3 * time.Millisecond, 1500 * time.Microsecond, 9 * time.Millisecond})
	assert.EqualValues(t, 3, got)
	got = medianMillis([]time.Duration{2 * time.Millisecond, time.Millisecond})
	assert.LessOrEqual(t, math.Abs(got-2), 1e-9, "%v", got)
}

// writeInitialSnapshot writes the snapshot of a newly bootstrapped cluster.
func writeInitialSnapshot(t *testing.T, path string) {
	t.Helper()
	f, err := fsm.Open(fsm.Config{Dir: t.TempDir(), Halt: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { _ = f.Kill() }()
	b, err := command.Encode(&command.Bootstrap{
		Cluster: &state.Cluster{Id: "c1", Generation: 1, SealCheck: []byte("x"), CreatedAt: 1_700_000_000_000, Issuer: "https://sts.example"},
		Tenant:  &state.Tenant{Id: "default", CreatedAt: 1_700_000_000_000},
		Keys: []*state.ClusterKey{
			{Name: "ca", Version: 1, Sealed: []byte("x"), Status: "active"}, {Name: "hash", Version: 1, Sealed: []byte("x"), Status: "active"},
		},
		Node:       &state.Node{Id: "n1", ClusterAddr: "127.0.0.1:1", PublicKey: make([]byte, 32), JoinedAt: 1_700_000_000_000, FeatureLevel: 1},
		AdminToken: make([]byte, 32),
	}, command.Key{}, [8]byte{}, false)
	require.NoError(t, err)
	r := f.Apply(1, 1, append(command.AppendHeader(nil, command.Header{Stamp: 1_700_000_000_000}, 1), b...))
	require.Len(t, r, 1)
	require.Equal(t, command.Accepted, r[0].Reject)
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

// TestGrownSnapshotHoldsAddedClients checks that the generated snapshot is the node's snapshot plus the added clients.
func TestGrownSnapshotHoldsAddedClients(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	from, to := filepath.Join(dir, "from"), filepath.Join(dir, "to")
	writeInitialSnapshot(t, from)
	require.NoError(t, growSnapshot(context.Background(), dir, from, to, 600))
	before, contentsBefore := mustInspectSnapshot(t, from)
	after, contentsAfter := mustInspectSnapshot(t, to)
	assert.GreaterOrEqual(t, contentsAfter-contentsBefore, int64(600), "%d rows before, %d after", contentsBefore, contentsAfter)
	assert.Equal(t, before.Cluster, after.Cluster, "%d rows before, %d after", contentsBefore, contentsAfter)
	assert.Equal(t, before.Index+3, after.Index, "%d rows before, %d after", contentsBefore, contentsAfter)
	assert.Equal(t, before.Epoch, after.Epoch, "%d rows before, %d after", contentsBefore, contentsAfter)
	canceledCtx, cancel := context.WithCancel(context.Background())
	cancel()
	assert.Error(t, growSnapshot(canceledCtx, t.TempDir(), from, to, 600), "it went on")
}

// TestSnapshotRefused checks that the error contains the node's message but not the token.
func TestSnapshotRefused(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "Bearer secret", r.Header.Get("Authorization"))
		assert.Equal(t, "/admin/v1/cluster/snapshot", r.URL.Path)
		http.Error(w, "no leader", http.StatusServiceUnavailable)
	}))
	defer server.Close()
	v := &runningServer{ready: proc.Ready{URL: server.URL, AdminToken: "secret"}}
	err := v.addClients(context.Background(), t.TempDir(), 1)
	require.ErrorContains(t, err, "status 503: no leader")
	assert.NotContains(t, err.Error(), "secret")
}
