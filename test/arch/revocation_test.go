package arch

import (
	"testing"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
)

// TestNodesStoreRevocationsAsLongAsGatewaysExpect compares the two constants, because the gateway
// must not import fsm/state. If nodes deleted a revocation too early, a revoked token could pass.
func TestNodesStoreRevocationsAsLongAsGatewaysExpect(t *testing.T) {
	if grace := state.RevocationExpiry(0, 0); grace < 2*wire.RevocationRetention {
		t.Errorf("nodes store a revocation %d s beyond the token's expiry, want at least %d s", grace, 2*wire.RevocationRetention)
	}
}
