package grants

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
)

// TestRefreshRotationDependsOnClientAndTenant checks that a public client's refresh tokens rotate regardless of tenant
// settings, unless they are key-bound (RFC 9700 §4.14.2).
func TestRefreshRotationDependsOnClientAndTenant(t *testing.T) {
	t.Parallel()
	yes, no := true, false
	for _, tt := range []struct {
		name           string
		tenant, client *bool
		public, bound  bool
		method         string
		want           bool
	}{
		{name: "nothing said", want: true},
		{name: "DPoP", bound: true},
		{name: "a public client with DPoP", public: true, bound: true},
		{name: "private_key_jwt", method: "private_key_jwt"},
		{name: "tls_client_auth", method: "tls_client_auth"},
		{name: "self_signed_tls_client_auth", method: "self_signed_tls_client_auth"},
		{name: "a shared secret is no private key", method: "client_secret_jwt", want: true},
		{name: "a public client", public: true, want: true},
		{name: "the tenant rotates bound tokens", tenant: &yes, bound: true, want: true},
		{name: "the client rotates bound tokens", client: &yes, method: "private_key_jwt", want: true},
		{name: "the tenant does", tenant: &yes, want: true},
		{name: "the tenant does not", tenant: &no},
		{name: "the client does", tenant: &no, client: &yes, want: true},
		{name: "the client does not", tenant: &yes, client: &no},
		{name: "a public client of a tenant that does not", tenant: &no, public: true, want: true},
		{name: "a public client with a key of a tenant that does not", tenant: &no, public: true, bound: true},
	} {
		client, binding := &state.Client{RefreshRotation: tt.client, AuthMethod: tt.method}, Binding{}
		if tt.public {
			client.AuthMethod = "none"
		}
		if tt.bound {
			binding.JKT = "thumb"
		}
		tenant := &state.Tenant{Settings: &state.TenantSettings{RefreshRotation: tt.tenant}}

		if got := rotatesRefreshTokens(tenant, client, binding); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}

	assert.True(t, rotatesRefreshTokens(&state.Tenant{}, &state.Client{}, Binding{}), "a tenant without settings does not rotate")
}
