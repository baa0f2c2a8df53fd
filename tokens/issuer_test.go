package tokens_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

// TestIssuerURLsMapToTenantsExactly checks that current, former and host-based issuer URLs map to tenants by exact match.
// The Host header only selects among registered hosts.
func TestIssuerURLsMapToTenantsExactly(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	_, ok := tokens.TenantOf(n.FSM.View(), "")
	assert.False(t, ok, "an empty issuer is of a tenant")

	n.MustPropose(t, &command.SetIssuer{Issuer: "https://a.example:9443"})
	n.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme", Hosts: []string{"login.acme.example"}}})
	v := n.FSM.View()

	for issuer, want := range map[string]string{
		"https://a.example:9443": "default", "https://a.example:9443/t/acme": "acme", testnode.Issuer: "default",
		testnode.Issuer + "/t/acme":       "acme",
		"https://login.acme.example:9443": "acme", "https://login.acme.example": "acme", // as it was under the former issuer
		"https://a.example:9443/": "", "https://A.example:9443": "", "https://a.example": "",
		"https://a.example:9443/t/": "", "https://a.example:9443/t/default": "",
		"https://a.example:9443evil": "", "": "", "https://b.example": "", "http://login.acme.example:9443": "", "https://login.acme.example:9443/": "",
		"https://LOGIN.acme.example:9443": "", "https://login.acme.example:443": "", "https://login.acme.example:9443/t/acme": "",
	} {
		got, ok := tokens.TenantOf(v, issuer)
		assert.Equal(t, want != "", ok, "whether %q has a tenant", issuer)
		if ok {
			assert.Equal(t, want, got, issuer)
		}
	}

	for host, want := range map[string]string{
		"login.acme.example": "acme", "LOGIN.acme.example:1": "acme",
		// A trailing dot resolves to the same server, so it selects the same tenant. The issuer stays as
		// registered, because clients compare it exactly.
		"login.acme.example.": "acme", "login.acme.example.:9443": "acme", "login.acme.example..": "", ".": "",
		"a.example:9443": "", "evil.example": "", "[::1]:80": "", "": "",
	} {
		at := tokens.TenantHostOf(v, []byte(host))
		if want == "" {
			assert.Nil(t, at, host)
		} else {
			assert.Equal(t, &state.TenantHost{Tenant: want, Issuer: "https://login.acme.example:9443"}, at, host)
		}
	}
}
