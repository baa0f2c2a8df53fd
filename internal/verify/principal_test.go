package verify_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/verify"
)

// TestPrincipal checks that the grant, not sub, determines a token's principal kind.
func TestPrincipal(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		c    verify.Claims
		want verify.Principal
	}{
		{"client_credentials", verify.Claims{Subject: "bob", ClientID: "bob", JTI: "n1.x.1", Grant: "n1.x.1"}, verify.PrincipalClient},
		{"client_credentials, exchanged", verify.Claims{
			Subject: "bob", ClientID: "api", JTI: "n1.x.2", Grant: "n1.x.1", Root: "n1.x.1", RootClient: "bob",
		}, verify.PrincipalClient},
		{"a login", verify.Claims{Subject: "bob", ClientID: "bob", JTI: "n1.x.1", Grant: "7gZ0P_0VYQ9-3yHNRDUPSA"}, verify.PrincipalUser},
		{"a login, exchanged", verify.Claims{Subject: "bob", ClientID: "api", JTI: "n1.x.3", Grant: "7gZ0P_0VYQ9-3yHNRDUPSA", Root: "n1.x.1"},
			verify.PrincipalUser},
		{"an assertion of somebody without an account",
			verify.Claims{Subject: "bob", ClientID: "web", JTI: "n1.x.1", Grant: verify.WorkloadGrant("7gZ0P_0VYQ9-3yHNRDUPSA")},
			verify.PrincipalWorkload},
		{"no grant is named", verify.Claims{Subject: "bob", ClientID: "web", JTI: "n1.x.1"}, ""},
	} {
		assert.Equal(t, tt.want, tt.c.Principal(), tt.name)
	}
}
