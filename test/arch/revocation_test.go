package arch

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// TestNodesStoreRevocationsAsLongAsGatewaysExpect compares the two constants, because the gateway
// must not import fsm/state. If nodes deleted a revocation too early, a revoked token could pass.
func TestNodesStoreRevocationsAsLongAsGatewaysExpect(t *testing.T) {
	assert.GreaterOrEqual(t, state.RevocationExpiry(0, 0), int64(2*wire.RevocationRetention))
}
