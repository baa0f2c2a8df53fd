package gatewayapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestAPollCanConfirmLessThanItHasReceived(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		credential := n.mustCreateGateway("g1")
		seq := n.mustRevokeClient("default", "c1")
		poll := func(confirmed uint64) int {
			return n.get(credential, fmt.Sprintf("%s?since=%d&confirmed=%d&instance=one", pollPath, seq, confirmed), failClosedHeaders(60_000)...).status
		}
		for _, confirmed := range []uint64{seq - 1, seq} {
			status := poll(confirmed)
			if got, complete := waitForReceipt(n, "default", seq, time.Second); status != 200 || complete != (confirmed == seq) {
				t.Errorf("%d of %d confirmed: status %d, complete %t, %+v", confirmed, seq, status, complete, got)
			}
		}
		if status := poll(seq + 1); status != 400 {
			t.Errorf("more confirmed than received: %d", status)
		}
	})
}
