package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// withPairwise adds the user u1 to n, with a session and a pairwise subject for one client.
func withPairwise(t *testing.T, n *testNode) *testNode {
	t.Helper()
	u := n.must(&command.PutUser{User: testUser("u1", "alice")})
	n.must(&command.PutSession{Session: testSession("s1", "first"), UserGeneration: u.Generation})
	client := n.View().Client("default", "app")
	n.must(&command.Redeem{
		Authorization: &state.Authorization{
			Tenant: "default", ClientId: "app", Subject: "pairwise-1", User: "u1", Grant: "g1", Sector: "web.example",
		},
		Decided: &command.Decided{Client: client.GetGeneration(), Tenant: 1, User: u.Generation},
	})
	return n
}

// TestARevokedUserIsRevokedWhole checks that revoking one subject of a user revokes all the user's subjects
// and sessions.
func TestARevokedUserIsRevokedWhole(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"u1", "pairwise-1"} {
		n := withPairwise(t, newBootedNode(t))
		before, _ := n.View().User("default", "u1")
		seq := n.must(revocation("subject", subject, 0, seconds(60))).Seq
		for _, other := range []string{"u1", "pairwise-1"} {
			at, ok := n.View().IsRevoked("default", "", "subject", other, 0, 0)
			require.True(t, ok, "revoked %s: %s", subject, other)
			assert.LessOrEqual(t, at, seq, "revoked %s: %s", subject, other)
		}
		after, _ := n.View().User("default", "u1")
		s, _ := n.View().Session("default", "s1")
		assert.LessOrEqual(t, s.GetCreatedAt(), n.View().SessionsAfter(after), "revoked %s: the session goes on", subject)
		assert.NotEqual(t, before.GetGeneration(), after.GetGeneration(), "revoked %s: a refresh that is under way would be committed", subject)
	}
}

// TestRevokedUpToAMoment checks that revoking a user or tenant up to a given time leaves later logins valid.
func TestRevokedUpToAMoment(t *testing.T) {
	t.Parallel()
	for _, c := range []*command.Revoke{
		revocation("subject", "u1", seconds(30), seconds(600)), revocation("keymanager", "resident", seconds(30), seconds(600)),
	} {
		n := withPairwise(t, newBootedNode(t))
		n.now += 60_000
		u, _ := n.View().User("default", "u1")
		n.must(&command.PutSession{Session: testSession("s2", "second"), UserGeneration: u.GetGeneration()})
		n.must(c)
		u, _ = n.View().User("default", "u1")
		for id, stays := range map[string]bool{"s1": false, "s2": true} {
			if s, _ := n.View().Session("default", id); (s.GetCreatedAt() > n.View().SessionsAfter(u)) != stays {
				t.Errorf("%s: session %s stays: %v", c.GetTargetKind(), id, !stays)
			}
		}
		// Updating the tenant preserves the cutoff time.
		tenant := n.View().Tenant("default")
		n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "default", DisplayName: "New"}, Expect: tenant.GetGeneration()})
		if now := n.View().Tenant("default"); now.GetSessionsAfter() != tenant.GetSessionsAfter() {
			t.Errorf("%s: a change of the tenant brings its sessions back", c.GetTargetKind())
		}
	}
}

// TestARevokedClientIsRevokedWhereItIsShared checks that revoking a client also revokes its copies in other
// tenants, which use the same secret.
func TestARevokedClientIsRevokedWhereItIsShared(t *testing.T) {
	t.Parallel()
	for _, c := range []*command.Revoke{revocation("client", "app", 0, seconds(600)), revocation("application", "a1", 0, seconds(600))} {
		n := newBootedNode(t)
		n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
		n.must(&command.PutApplication{Application: sharedApplication("a1", "acme", state.ShareActive)})
		n.must(&command.PutClient{Client: linkedClient("app"), Expect: n.mustGetClient("default", "app").GetGeneration()})
		n.must(&command.PutApplicationKey{Key: applicationKey("app", "resident", 0)})
		require.NotNil(t, n.View().Client("acme", "app"), "the client is not shared")
		n.must(c)
		for _, tenant := range []string{"default", "acme"} {
			if _, ok := n.View().IsRevoked(tenant, "", "client", "app", 0, 0); !ok {
				t.Errorf("by %s: tokens of the client in %s are good", c.GetTargetKind(), tenant)
			}
		}
		// The receiving tenant revokes only its copy.
		before := n.View().Head()
		n.must(&command.Revoke{Tenant: "acme", TargetKind: c.GetTargetKind(), Target: c.GetTarget(), ExpiresAt: seconds(600)})
		_, ok := n.View().IsRevoked("default", "", "client", "app", before, 0)
		assert.False(t, ok, "a tenant has revoked what another one's issuer gave")
	}
}

func TestTheLongestLifetimeCoversAClientsIDTokens(t *testing.T) {
	t.Parallel()
	assert.EqualValues(t, 86_400, state.LongestLifetime(&state.Tenant{}, &state.Client{IdTokenLifetime: 86_400}))
}
