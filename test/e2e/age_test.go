package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// TestNodeTellsGatewaysItsAge checks that a node without a leader tells gateways for how long it has had
// none.
func TestNodeTellsGatewaysItsAge(t *testing.T) {
	t.Parallel()
	w, leader := startSingleNode(t)
	n := w.prepareJoin(leader, "x1", "nonvoter", "--staleness-bound", "1m").run()
	leader.kill()
	endTime := time.Now()
	w.await("an age of more than a second", func(context.Context) error {
		least := time.Since(endTime).Milliseconds()
		status, header, body := w.get(n.Base+"/gateway/v1/revocations?since=0", w.gateway, nil)
		age, err := strconv.ParseInt(header.Get(wire.HeaderAge), 10, 64)
		require.Equal(t, http.StatusOK, status, body)
		require.NoError(t, err)
		require.GreaterOrEqual(t, age, least)
		if least <= 1000 {
			return fmt.Errorf("only %d ms have passed", least)
		}
		return nil
	})
}
