package fsm

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

func TestRestoredGlobalKeyManagerTakesOverTheClaimsOfATenant(t *testing.T) {
	t.Parallel()
	const issuer = "https://okta.example"
	for settings, revokesAll := range map[int]bool{1: false, maxClaimsOfATenant + 1: true} {
		n := newBootedNode(t)
		n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "zeta"}})
		n.must(&command.PutKeyManager{KeyManager: &state.KeyManager{Tenant: "default", Name: "all", Type: "oidc", Issuer: issuer, Global: true}})
		backup := n.snapshot()
		n.must(&command.DeleteKeyManager{Tenant: "default", Name: "all"})
		var generation uint64
		var own *state.KeyManager
		for i := range settings {
			own = &state.KeyManager{Tenant: "zeta", Name: "own", Type: "oidc", Issuer: issuer, SubjectClaim: "id" + strconv.Itoa(i)}
			generation = n.must(&command.PutKeyManager{KeyManager: own, Expect: generation}).Generation
		}
		n.restoreWith(t, backup, func(p *RestorePlan) { p.Exact = true })

		global, _ := n.View().KeyManager("default", "all")
		assert.True(t, readsClaims(global, "zeta", namingClaimsOf(own)))
		assert.False(t, readsClaims(global, "default", namingClaimsOf(own)))
		scope := outside.Local("zeta", issuer)
		_, isRevoked := n.View().Revocation(scope.Tenant, scope.Issuer, "keymanager", outside.AllTokens, 1)
		assert.Equal(t, revokesAll, isRevoked, "after %d settings", settings)
	}
}
