package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func identityProvider(name string) *state.IdentityProvider {
	return &state.IdentityProvider{
		Tenant: "default", Name: name, Id: "p-" + name, Kind: "oidc", DisplayName: "Corp", Order: 1,
		Issuer: "https://idp.example", ClientId: "keyraft", ClientSecret: "sealed",
		Scope: "openid email", Clients: []string{"app"}, Provision: true, LinkEmail: true, TrustEmail: true,
		RolesClaim: "groups",
	}
}

func serviceProvider(entity string) *state.ServiceProvider {
	return &state.ServiceProvider{
		Tenant: "default", EntityId: entity, DisplayName: "Wiki", Metadata: []byte("<EntityDescriptor/>"),
		NameFormat: "urn:x", Encrypt: true, SignedRequests: true,
		ClaimMapping: []*state.ClaimMapping{{Remote: "mail", Local: "email"}},
	}
}

// TestAProviderKeepsItsIDUntilDeleted checks that an identity provider keeps its ID until it is deleted, and gets
// a new ID when recreated. A linked account belongs to one user.
func TestAProviderKeepsItsIDUntilDeleted(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutIdentityProvider{Provider: identityProvider("corp")})
	first := n.View().IdentityProvider("default", "corp")
	again := identityProvider("corp")
	again.Id = "other"
	n.must(&command.PutIdentityProvider{Provider: again, Expect: first.GetGeneration()})
	p := n.View().IdentityProviderByID("default", "p-corp")
	require.NotNil(t, p, "a change gave the provider another id")
	assert.Equal(t, "corp", p.GetName(), "a change gave the provider another id")
	n.mustReject(&command.PutIdentityProvider{Provider: identityProvider("corp")}, command.Exists)
	n.mustReject(&command.PutIdentityProvider{Provider: identityProvider("corp"), Expect: first.GetGeneration()}, command.Stale)
	n.mustReject(&command.PutIdentityProvider{Provider: identityProvider("a/b")}, command.Invalid)
	n.must(&command.DeleteIdentityProvider{Tenant: "default", Name: "corp"})
	n.mustReject(&command.DeleteIdentityProvider{Tenant: "default", Name: "corp"}, command.NotFound)
	n.must(&command.PutServiceProvider{Provider: serviceProvider("urn:wiki")})
	n.mustReject(&command.PutServiceProvider{Provider: &state.ServiceProvider{Tenant: "default", EntityId: "x"}}, command.Invalid)
	n.must(&command.DeleteServiceProvider{Tenant: "default", EntityId: "urn:wiki"})
	assert.Empty(t, n.View().ServiceProviders("default"), "a deleted service provider is still there")

	for _, id := range []string{"u1", "u2"} {
		n.must(&command.PutUser{User: &state.User{Tenant: "default", Id: id, Username: id, Key: id}})
	}
	link := func(user, id string) *command.PutCredential {
		return &command.PutCredential{
			Credential: &state.Credential{Tenant: "default", User: user, Id: id, Kind: state.KindExternal, Public: []byte("{}")},
		}
	}
	n.must(link("u1", "x1"))
	n.must(link("u1", "x2"))
	n.mustReject(link("u2", "x1"), command.Conflict)
	owner, err := n.View().UserByPasskey("default", "x1")
	require.NoError(t, err)
	assert.Equal(t, "u1", owner)
	n.must(&command.DeleteCredential{Tenant: "default", User: "u1", Id: "x1"})
	n.must(link("u2", "x1"))
}

// TestAProviderThatMovesGetsANewID checks that a provider gets a new ID when its issuer, kind or subject claim
// changes, so old account links no longer match.
func TestAProviderThatMovesGetsANewID(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*state.IdentityProvider){
		"issuer":        func(p *state.IdentityProvider) { p.Issuer = "https://elsewhere.example" },
		"kind":          func(p *state.IdentityProvider) { p.Kind = "saml" },
		"subject_claim": func(p *state.IdentityProvider) { p.SubjectClaim = "email" },
	} {
		for _, c := range []struct {
			keep bool
			id   string
		}{{true, "p-corp"}, {false, "new"}} {
			n := newBootedNode(t)
			n.must(&command.PutIdentityProvider{Provider: identityProvider("corp")})
			old := n.View().IdentityProvider("default", "corp")
			next := identityProvider("corp")
			next.Id = "new"
			change(next)
			n.must(&command.PutIdentityProvider{Provider: next, Expect: old.GetGeneration(), KeepAccounts: c.keep})
			p := n.View().IdentityProvider("default", "corp")
			assert.Equal(t, c.id, p.GetId(), "another %s, keep %v", name, c.keep)
			assert.Equal(t, old.GetCreatedAt(), p.GetCreatedAt(), "another %s, keep %v", name, c.keep)
		}
	}
}
