package gatewayapi_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// TestGatewaysLearnTheDefaultAudience checks that a change of a tenant's default audience reaches gateways as
// an event and in the key document.
func TestGatewaysLearnTheDefaultAudience(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	credential := n.mustCreateGateway("g1")
	key, err := tokens.NewSigningKey(n.ring, "default", "ES256")
	require.NoError(t, err)
	n.must(&command.PutSigningKey{Key: key}) // gateways get no issuer without a key
	old := n.fsm.View().Tenant("default")
	head := n.fsm.View().Head()
	next := proto.CloneOf(old)
	next.Settings = &state.TenantSettings{DefaultAudience: "https://apis.example"}
	n.must(&command.PutTenant{Tenant: next, Expect: old.GetGeneration()})
	for _, path := range []string{fmt.Sprintf("%s?since=%d", pollPath, head), "/gateway/v1/jwks"} {
		resp := n.get(credential, path)
		assert.Contains(t, string(resp.body), `"default_audience":"https://apis.example"`, "%s: %d", path, resp.status)
	}
}
