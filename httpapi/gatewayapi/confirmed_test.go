package gatewayapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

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
			got, complete := waitForReceipt(n, "default", seq, time.Second)
			assert.Equal(t, 200, status, "%d of %d confirmed: %+v", confirmed, seq, got)
			assert.Equal(t, confirmed == seq, complete, "%d of %d confirmed", confirmed, seq)
		}
		assert.Equal(t, 400, poll(seq+1), "more confirmed than received")
	})
}
