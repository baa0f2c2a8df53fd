package core_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func answerBusy(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(http.StatusTooManyRequests)
}

// TestAGatewayWithoutALongPollStaysCurrent checks that the short polls deliver events while the node has no
// room for a long poll.
func TestAGatewayWithoutALongPollStaysCurrent(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		var refused atomic.Int64
		n.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Query().Get("wait") != "30s" {
				return false
			}
			refused.Add(1)
			answerBusy(w)
			return true
		})
		g, _ := startGateway(t, c.config(n))
		testwait.Until(t, "a refused long poll", func() bool { return refused.Load() > 0 })
		seq := c.revoke("client", "orders")
		testwait.Until(t, "the revocation", func() bool {
			status := g.Status()
			require.NotContains(t, status.Problem, "429", "the gateway has left the node")
			return status.Head == seq
		})
	})
}

// TestARefusedSnapshotWaitsForRetryAfter checks only a lower limit, which a slow machine cannot break.
func TestARefusedSnapshotWaitsForRetryAfter(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		var refusedAt atomic.Pointer[time.Time]
		n.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			now := time.Now()
			if first := refusedAt.Load(); first != nil {
				assert.GreaterOrEqual(t, now.Sub(*first), 900*time.Millisecond)
				return false
			}
			if r.URL.Path != "/gateway/v1/revocations/snapshot" {
				return false
			}
			refusedAt.Store(&now)
			answerBusy(w)
			return true
		})
		seq := c.revoke("client", "orders")
		g, _ := startGateway(t, c.config(n))
		testwait.Until(t, "the snapshot", func() bool { return refusedAt.Load() != nil && g.Status().Head == seq })
	})
}
