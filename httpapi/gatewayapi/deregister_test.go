package gatewayapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestReceiptsSkipADeregisteredProcess checks that receipts stop waiting for a gateway process that has
// deregistered, and for no other process.
func TestReceiptsSkipADeregisteredProcess(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		w, all := newTestEnv(t), newFakeNetwork()
		n1 := startServer(w, options{id: "n1", nodes: all})
		n2 := startServer(w, options{id: "n2", nodes: all})
		credential := w.mustCreateGateway("g1")
		poll := func(n *testServer, process string) {
			t.Helper()
			resp := n.get(credential, pollPath+"?since=0&instance=one", wire.HeaderFailMode, "open", wire.HeaderBound,
				"30000", wire.HeaderProcess, process)
			require.Equal(t, 200, resp.status, "poll: %s", resp.body)
		}
		deregister := func(n *testServer, credential, query string, want int) {
			t.Helper()
			resp, err := testnode.Send(t.Context(), n.http, "DELETE", "http://node/gateway/v1/instances"+query, "",
				"Authorization", "Bearer "+credential, wire.HeaderProcess, "first")
			require.NoError(t, err)
			require.Equal(t, want, resp.Status, "deregistration: %s", resp.Body)
		}
		assertListed := func(what string, want int) {
			t.Helper()
			require.Len(t, n2.instances(), want, what)
		}
		poll(n1, "first")
		poll(n2, "first")
		deregister(n1, credential, "", 400)
		deregister(n1, "wrong-credential-0123456789012345", "?instance=one", 401)
		deregister(n1, w.mustCreateGateway("g2"), "?instance=one", 204)
		assertListed("after another gateway has used the name", 1)

		deregister(n1, credential, "?instance=one", 204)
		deregister(n2, credential, "?instance=one", 204)
		assertListed("after the deregistration", 0)
		resp := n1.get(credential, pollPath+"?since=0&instance=one", wire.HeaderProcess, "first")
		assert.Equal(t, wire.SignedOff, resp.object(t)["code"], "a late poll gets %d %s, want the code signed_off", resp.status, resp.body)
		assertListed("after a late poll", 0)
		got, complete := waitForReceipt(n2, "default", w.mustRevokeClient("default", "c1"), time.Minute)
		assert.Empty(t, got)
		assert.True(t, complete)

		testwait.Until(t, "a successor with the same name to be listed", func() bool {
			poll(n1, "second")
			return len(n2.instances()) == 1
		})
		got, complete = waitForReceipt(n2, "default", w.mustRevokeClient("default", "c2"), 200*time.Millisecond)
		assert.False(t, complete, "the receipt does not wait for the successor: %+v", got)
	})
}
