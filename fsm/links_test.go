package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// newLinkedNode has the user ada, to whom the provider corp gives the role clerk for an hour.
func newLinkedNode(t *testing.T, password string) *testNode {
	n := newBootedNode(t)
	n.addRole("clerk")
	p := identityProvider("corp")
	p.MaxUnconfirmed, p.RolesByName, p.RoleMapping = 3600, new(false), []*state.ClaimMapping{{Remote: "clerks", Local: "clerk"}}
	n.must(&command.PutIdentityProvider{Provider: p})
	n.must(putLinkedAda(password))
	return n
}

func putLinkedAda(password string) *command.PutUser {
	ada := &state.User{Tenant: "default", Id: "ada", Username: "ada", Key: "ada", Password: password}
	ada.SetLinkedRoles("p-corp", &state.LinkedRoles{
		Provider: "p-corp", Roles: []string{"clerk"}, RoleSource: "groups",
		MappedBy: []*state.MappingRule{{Remote: "clerks", Role: "clerk"}},
	})
	return &command.PutUser{User: ada, Credentials: []*state.Credential{linkOfAda("p-corp")}}
}

func linkOfAda(provider string) *state.Credential {
	return &state.Credential{
		Tenant: "default", User: "ada", Id: state.LinkedAccountID(provider, "1"), Kind: state.KindExternal,
		Public: []byte(`{"provider":"` + provider + `","subject":"1"}`),
	}
}

// isAdaClerkAfter moves the cluster's clock on.
func (n *testNode) isAdaClerkAfter(minutes int) bool {
	for range minutes { // one entry moves it by little more than a minute
		n.now += 60_000
		n.must(&command.Expire{UpTo: n.now, Limit: 100})
	}
	ada, err := n.View().User("default", "ada")
	require.NoError(n.t, err)
	return n.View().HasRole("default", ada, "clerk")
}

func TestLinkedRolesLapseAndReturnWithARecheck(t *testing.T) {
	t.Parallel()
	n := newLinkedNode(t, "hash")
	due, isDue, err := n.View().DueMinute()
	require.NoError(t, err)
	require.True(t, isDue, "an idle cluster must write when the roles lapse")
	assert.InDelta(t, n.now/60_000+60, due, 3)

	n.must(&command.PutProviderLogin{
		Login: &state.ProviderLogin{Tenant: "default", User: "ada", Id: "l", Provider: "p-corp", Subject: "1"},
	})
	assert.True(t, n.isAdaClerkAfter(58))
	assert.False(t, n.isAdaClerkAfter(3))
	n.must(&command.RecheckProviderLogin{Tenant: "default", User: "ada", Id: "l", Confirm: true})
	assert.True(t, n.isAdaClerkAfter(58))
	assert.False(t, n.isAdaClerkAfter(3))
}

func TestLinkedRolesLapseOnlyBesideAnotherWayIn(t *testing.T) {
	t.Parallel()
	n := newLinkedNode(t, "")
	assert.True(t, n.isAdaClerkAfter(61))
	n.must(&command.PutCredential{Credential: linkOfAda("another")})
	assert.False(t, n.isAdaClerkAfter(0))
	n.must(&command.DeleteCredential{Tenant: "default", User: "ada", Id: linkOfAda("another").GetId()})
	assert.True(t, n.isAdaClerkAfter(0))
}

func TestALinkMovesOnlyAsItsProposerSawIt(t *testing.T) {
	t.Parallel()
	n := newLinkedNode(t, "")
	ada, err := n.View().User("default", "ada")
	require.NoError(t, err)
	move := func(replaces string, generation uint64) command.Command {
		return &command.PutCredential{Credential: linkOfAda("next"), Replaces: replaces, UserGeneration: generation, Moves: true}
	}

	n.mustReject(move(linkOfAda("p-corp").GetId(), ada.GetGeneration()-1), command.Stale)
	n.mustReject(move("gone", ada.GetGeneration()), command.Stale)
	n.must(move(linkOfAda("p-corp").GetId(), ada.GetGeneration()))

	links, err := n.View().CredentialsOf("default", "ada")
	require.NoError(t, err)
	require.Len(t, links, 1)
	assert.Equal(t, "next", links[0].LinkedAccount().Provider)
}
