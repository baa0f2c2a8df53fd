package fsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestTenantTokensAreBounded tests tenant admin tokens and their limits.
func TestTenantTokensAreBounded(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.mustReject(tenantToken("acme", "a"), command.NotFound)
	n.must(tenantToken("default", "a"))
	n.mustReject(tenantToken("default", "a"), command.Exists)
	twice := tenantToken("default", "a")
	twice.Hash = digest("other")
	n.mustReject(twice, command.Exists)
	extraToken := tenantToken("default", "b")
	extraToken.Token.ExpiresAt = t0
	n.mustReject(extraToken, command.AlreadyExpired)
	got, err := n.View().TenantToken("default", "a")
	require.NoError(t, err)
	require.NotNil(t, got)
	assert.Equal(t, "for tests", got.GetName())
	n.must(&command.DeleteTenantToken{Tenant: "default", Id: "a"})
	n.mustReject(&command.DeleteTenantToken{Tenant: "default", Id: "a"}, command.NotFound)
	assert.Nil(t, n.View().AdminToken(digest32("token default a")), "a deleted token is good")
	for i := range maxTenantTokens {
		n.must(tenantToken("default", strings.Repeat("x", i+1)))
	}
	n.mustReject(tenantToken("default", "b"), command.NotReady)
}

func TestAnEndedCallerMakesNoToken(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutAdminToken{Hash: digest("stays"), Token: &state.AdminToken{Id: "stays"}})
	refuse := func(c command.Command) { n.mustReject(c, command.Stale) }
	for caller, expect := range map[string]func(command.Command){"stays": func(c command.Command) { n.must(c) }, "deleted": refuse} {
		maker := &state.CallerToken{AdminToken: digest(caller)}
		expect(&command.PutJoinToken{Hash: digest(caller), Token: &state.JoinToken{ExpiresAt: t0 + 600_000, Maker: maker}})
		put := withAuditRow(`{"actor":"a"}`, &command.PutAdminToken{Hash: digest("by " + caller), Token: &state.AdminToken{Id: "by-" + caller}})
		put.Caller = maker
		expect(put)
	}
}

func TestJoinTokensEndWithAnOperatorsToken(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for _, id := range []string{"stays", "stolen"} {
		n.must(&command.PutAdminToken{Hash: digest(id), Token: &state.AdminToken{Id: id}})
	}
	n.must(&command.PutJoinToken{Hash: digest("token"), Token: &state.JoinToken{ExpiresAt: t0 + 600_000}})
	n.must(&command.DeleteTenantToken{Id: "stolen"})
	n.mustReject(&command.Join{Hash: digest("token"), CaVersion: 1, Node: &state.Node{Id: "n2", PublicKey: digest("key")}}, command.NotFound)
}
