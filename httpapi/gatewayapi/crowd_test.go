package gatewayapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestSpreadIsSentOnlyWithManyGateways checks that only a node with many gateways sends the spread.
func TestSpreadIsSentOnlyWithManyGateways(t *testing.T) {
	t.Parallel()
	now := time.Now()
	n := startServer(newTestEnv(t), options{clock: func() time.Time { return now }})
	cred := n.mustCreateGateway("g1")
	spreadFor := func(instance int) string {
		return n.get(cred, fmt.Sprintf("%s?since=0&wait=0&instance=i%d", pollPath, instance)).header.Get(wire.HeaderSpread)
	}
	for i := range 99 {
		require.Empty(t, spreadFor(i), "%d", i+1)
	}
	testwait.Until(t, "the spread of 100 gateways", func() bool { return spreadFor(99) == "100" })
}
