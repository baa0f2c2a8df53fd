package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	floodConnections = 900
	floodTime        = 3 * time.Second
)

// flood is one request that many connections repeat.
type flood struct {
	name, method, path, body string
	isAnonymous              bool
	readsNothing             bool
}

// TestAFloodOfReadsSparesOtherTenants floods the leader with one route of each kind in a large tenant. The default tenant must
// get all its tokens, revocations and lists meanwhile.
func TestAFloodOfReadsSparesOtherTenants(t *testing.T) {
	testsuite.Join(t, "timing")
	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)
	fillLargeTenant(w, leader)
	term := must(leader.GetStatus(w.stepContext()))(t).Term

	for _, f := range []flood{
		{name: "list", method: "GET", path: "/admin/v1/clients?limit=1000"},
		{name: "unread list", method: "GET", path: "/admin/v1/clients?limit=1000", readsNothing: true},
		{name: "public catalogue", method: "GET", path: "/devportal/v1/apis?limit=1000", isAnonymous: true},
		{name: "export", method: "GET", path: "/admin/v1/audit/export"},
		{name: "poll", method: "GET", path: "/admin/v1/audit/feed?after=now&wait=60s"},
		{name: "dry run", method: "POST", path: "/admin/v1/apis?dry_run=true", body: `{"name":"tried"}`},
		{name: "cheap", method: "GET", path: "/admin/v1/clients/c1"},
	} {
		load := w.startTokenLoad(1, nodes...)
		stop := f.start(w, leader)
		var slowest time.Duration
		for end := time.Now().Add(floodTime); time.Now().Before(end); {
			begun := time.Now()
			token := must(leader.IssueToken(w.stepContext(), w.client, "read"))(t)
			require.NoError(t, leader.RevokeOwn(w.stepContext(), w.client, token), f.name)
			require.NoError(t, leader.Call(w.stepContext(), "GET", "/admin/v1/clients", nil, nil), f.name)
			if f.isAnonymous {
				require.NoError(t, leader.Call(w.stepContext(), "GET", "/t/large/admin/v1/apis", nil, nil), "its own administrator")
			}
			slowest = max(slowest, time.Since(begun))
		}
		issued, failed := load.finish()
		served, refused := stop()

		assert.Empty(t, failed, f.name)
		peak := peakMemory(t, leader.proc)
		assert.Less(t, peak, 600<<20, f.name)
		t.Logf("%s: %d served, %d refused; the others got %d tokens, and their slowest round took %s; %d MiB at most",
			f.name, served, refused, issued, slowest.Round(time.Millisecond), peak>>20)
		testwait.Within(t, 30*time.Second, "the abandoned requests have ended, which a poll of a minute would not by itself", func() bool {
			return countConnections(w, leader) < floodConnections/20
		})
	}
	assert.Equal(t, term, must(leader.GetStatus(w.stepContext()))(t).Term, "there was no election")
}

func fillLargeTenant(w *testEnv, at *node) {
	const workers, each = 20, 100
	require.NoError(w.t, at.Write(w.stepContext(), "POST", "/admin/v1/tenants", map[string]any{"id": "large"}, nil))

	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			for i := worker * each; i < (worker+1)*each; i++ {
				client := map[string]any{"client_id": fmt.Sprint("c", i), "grant_types": []string{"client_credentials"}}
				assert.NoError(w.t, at.Write(w.stepContext(), "POST", "/t/large/admin/v1/clients", client, nil))
				if i%4 == 0 {
					api := map[string]any{"name": fmt.Sprint("a", i), "context": fmt.Sprint("/a", i), "public_docs": true, "partners": true}
					assert.NoError(w.t, at.Write(w.stepContext(), "POST", "/t/large/admin/v1/apis", api, nil))
				}
			}
		})
	}
	all.Wait()
	require.False(w.t, w.t.Failed())
}

// start floods the large tenant until stop is called. Each answer must be a success, or a 503 with Retry-After.
func (f flood) start(w *testEnv, at *node) (stop func() (served, refused int64)) {
	ctx, cancel := context.WithCancel(w.t.Context())
	client := &http.Client{Transport: &http.Transport{MaxConnsPerHost: floodConnections, MaxIdleConnsPerHost: floodConnections}}
	var served, refused atomic.Int64
	var all sync.WaitGroup
	w.t.Cleanup(func() { cancel(); all.Wait() })

	for range floodConnections {
		all.Go(func() {
			for {
				resp, err := f.send(ctx, client, at)
				if ctx.Err() != nil || !assert.NoError(w.t, err, f.name) {
					return
				}
				if resp.StatusCode == http.StatusServiceUnavailable && resp.Header.Get("Retry-After") != "" {
					refused.Add(1)
				} else if served.Add(1); !assert.Equal(w.t, http.StatusOK, resp.StatusCode, f.name) {
					return
				}
			}
		})
	}
	return func() (int64, int64) {
		cancel()
		all.Wait()
		client.CloseIdleConnections()
		return served.Load(), refused.Load()
	}
}

func (f flood) send(ctx context.Context, client *http.Client, at *node) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, f.method, at.Base+"/t/large"+f.path, strings.NewReader(f.body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if !f.isAnonymous {
		req.Header.Set("Authorization", "Bearer "+at.Token)
	}

	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	if f.readsNothing && resp.StatusCode == http.StatusOK {
		<-ctx.Done()
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp, err
}

func countConnections(w *testEnv, at *node) (count int) {
	req := must(http.NewRequestWithContext(w.stepContext(), "GET", at.Base+"/metrics", nil))(w.t)
	resp, err := w.http.Do(req)
	require.NoError(w.t, err)
	defer func() { _ = resp.Body.Close() }() // only read

	_, rest, _ := strings.Cut(string(must(io.ReadAll(resp.Body))(w.t)), "\nkeyraft_http_connections ")
	must(fmt.Sscan(rest, &count))(w.t)
	return count
}

// peakMemory returns the most resident memory that a process has had, in bytes.
func peakMemory(t *testing.T, p *proc.Process) int {
	status := must(os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID())))(t)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kiB int
	must(fmt.Sscan(rest, &kiB))(t)
	return kiB << 10
}
