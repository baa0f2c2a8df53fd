package gatewayapi_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestDeliveryTimeIsRecordedOncePerGateway checks that an event's delivery time is recorded once for each gateway
// that receives it from this node.
func TestDeliveryTimeIsRecordedOncePerGateway(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var took []time.Duration
	count := func() int { mu.Lock(); defer mu.Unlock(); return len(took) }
	n := startServer(newTestEnv(t), options{reached: func(d time.Duration) { mu.Lock(); defer mu.Unlock(); took = append(took, d) }})
	n.mustRevokeClient("default", "before") // nobody polls: nobody is counted for it
	startFakeGateway(n, n.mustCreateGateway("g1"), "one")
	startFakeGateway(n, n.mustCreateGateway("g2"), "two")
	if n := count(); n != 0 {
		t.Fatalf("%d before there was anything to hear", n)
	}
	start := time.Now()
	n.mustRevokeClient("default", "c1")
	testwait.Until(t, "both to acknowledge", func() bool { return count() == 2 })
	n.mustRevokeClient("default", "c2")
	testwait.Until(t, "both to acknowledge again", func() bool { return count() == 4 })
	for _, d := range took {
		assert.GreaterOrEqual(t, d, time.Duration(0), "%v", took)
		assert.LessOrEqual(t, d, time.Since(start))
	}
}

// TestDelayedShortPollDoesNotLowerThePosition checks that a delayed short poll does not lower the position reported
// by a concurrent long poll. A poll that arrives alone does, because the gateway has restarted.
func TestDelayedShortPollDoesNotLowerThePosition(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	credential := n.mustCreateGateway("g1")
	old := n.fsm.View().Head()
	p := startFakeGateway(n, credential, "one")
	seq := n.mustRevokeClient("default", "c1")
	head := func() uint64 { return n.instances()[0].Head }
	testwait.Until(t, "it to be acknowledged", func() bool { return head() >= seq })

	short := fmt.Sprintf("%s?since=%d&instance=one", pollPath, old)
	if n.get(credential, short); head() < seq {
		t.Errorf("a late question took the head back from %d to %d", seq, head())
	}
	p.stop()
	testwait.Until(t, "the long one to end", func() bool { n.get(credential, short); return head() == old })
}
