package integration

import (
	"testing"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// BenchmarkRefreshWithoutARecheck refreshes a grant from a login at a provider, and one from a password.
func BenchmarkRefreshWithoutARecheck(b *testing.B) {
	for _, provider := range []string{"", "corp"} {
		b.Run("provider="+provider, func(b *testing.B) {
			w := newTestEnv(b)
			w.createClient("app", func(*clients.Registration) {})
			w.MustPropose(b, &command.PutIdentityProvider{Provider: &state.IdentityProvider{
				Tenant: "default", Name: "corp", Id: "corp", Kind: "oidc", Issuer: "https://corp.example", RecheckAfter: 900, MaxUnconfirmed: 86_400,
			}})
			w.MustPropose(b, &command.PutProviderLogin{
				Login: &state.ProviderLogin{Tenant: "default", User: "u1", Id: "corp", Provider: "corp", Subject: "a", RefreshToken: "sealed"},
			})

			token := string(w.loginWith(func(a *state.Authorization) {
				a.Scope = "read"
				a.Provider = provider
				a.ProviderLogin = provider
			}).Refresh)
			b.ReportAllocs()
			for b.Loop() {
				token = w.mustRefresh(token)
			}
		})
	}
}
