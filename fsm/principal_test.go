package fsm

import (
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestClientsAndUsersNeverShareAnID checks that an ID belongs to the client or user that was created first.
func TestClientsAndUsersNeverShareAnID(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	generation := n.must(&command.PutUser{User: testUser("bob-id", "bob")}).Generation
	n.mustReject(&command.PutClient{Client: client("bob-id")}, command.Conflict)
	n.mustReject(&command.PutUser{User: testUser("app", "eve")}, command.Conflict)

	settings := &state.TenantSettings{Registration: &state.RegistrationPolicy{Open: true}}
	tenant := n.View().Tenant("default")
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "default", Settings: settings}, Expect: tenant.GetGeneration()})
	self := client("bob-id")
	self.SelfRegistered = true
	n.mustReject(&command.RegisterClient{Client: self, Limit: 9}, command.Conflict)

	// A user in another tenant does not conflict, and updates are not treated as new IDs.
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.must(&command.PutClient{Client: &state.Client{Tenant: "acme", Id: "bob-id"}})
	n.must(&command.PutUser{User: testUser("bob-id", "robert"), Expect: generation})
	n.must(&command.DeleteClient{Tenant: "default", Id: "app"})
	n.must(&command.PutUser{User: testUser("app", "eve")})
}

// TestPairwiseSubjectsAreNoClients checks that a pairwise subject cannot equal a client ID either.
func TestPairwiseSubjectsAreNoClients(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	generation := n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation
	app := n.View().Client("default", "app")
	tenant := n.View().Tenant("default")
	login := func(sector, subject, grant string) *command.Redeem {
		return &command.Redeem{
			Authorization: &state.Authorization{Tenant: "default", ClientId: "app", User: "u1", Sector: sector, Subject: subject, Grant: grant},
			Decided:       &command.Decided{Client: app.GetGeneration(), Tenant: tenant.GetGeneration(), User: generation},
		}
	}
	n.must(login("app.example", "pairwise", "g1"))
	n.mustReject(&command.PutClient{Client: client("pairwise")}, command.Conflict)
	n.must(&command.PutClient{Client: client("other")})
	n.mustReject(login("other.example", "other", "g2"), command.Conflict)
	n.must(login("app.example", "pairwise", "g3"))
}

// TestSharedClientsMeetNoUser checks that a client's ID cannot equal a user ID in any tenant it is shared
// with.
func TestSharedClientsMeetNoUser(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for _, id := range []string{"acme", "other"} {
		n.must(&command.PutTenant{Tenant: &state.Tenant{Id: id}})
	}
	share := func(id string, tenants ...string) *state.Application {
		a := &state.Application{Tenant: "default", Id: id, Name: id}
		for _, t := range tenants {
			a.Shares = append(a.Shares, &state.ApplicationShare{Tenant: t, State: state.ShareActive})
		}
		return a
	}
	key := func(application, client string) *command.PutApplicationKey {
		return &command.PutApplicationKey{Key: &state.ApplicationKey{
			Tenant: "default", Application: application, Id: "k-" + client, KeyManager: state.ResidentKeyManager, KeyType: "PRODUCTION",
			State: state.KeyCreated, ConsumerKey: client, Mapped: true,
		}}
	}
	inAcme := testUser("shop", "shop")
	inAcme.Tenant = "acme"
	n.must(&command.PutUser{User: inAcme})
	shop := client("shop")
	shop.Application = "a2"
	n.must(&command.PutClient{Client: shop})
	n.must(&command.PutClient{Client: client("keyraft-portal")})

	// A key that comes after the share, and a share that comes after the key.
	n.must(&command.PutApplication{Application: share("a1", "acme")})
	n.mustReject(key("a1", "shop"), command.Conflict)
	generation := n.must(&command.PutApplication{Application: share("a2")}).Generation
	n.must(key("a2", "shop"))
	n.mustReject(&command.PutApplication{Application: share("a2", "acme"), Expect: generation}, command.Conflict)
	n.must(&command.PutApplication{Application: share("a2", "other"), Expect: generation})

	// And a user who comes after both.
	late := testUser("shop", "shop")
	late.Tenant = "other"
	n.mustReject(&command.PutUser{User: late}, command.Conflict)

	// The portal's client is each tenant's own.
	n.must(&command.PutApplication{Application: share("a3", "other")})
	n.mustReject(key("a3", "keyraft-portal"), command.Conflict)
}
