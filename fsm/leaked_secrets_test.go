package fsm

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// putSecrets gives the client "job" these secrets, the newest first.
func (n *testNode) putSecrets(ids ...string) {
	old := n.View().Client("default", "job")
	next := &state.Client{Tenant: "default", Id: "job", GrantTypes: []string{"client_credentials", "refresh_token"}}
	for _, id := range ids {
		next.Secrets = append(next.Secrets, &state.SecretHash{Id: id, CreatedAt: n.View().Clock()})
	}
	n.must(&command.PutClient{Client: next, Expect: old.GetGeneration()})
}

// tokenOfJob returns the claims of a token that is issued now with these markers.
func (n *testNode) tokenOfJob(subject string, markers ...string) *verify.Claims {
	c := &verify.Claims{ClientID: "job", Subject: subject, Head: n.View().Head(), IssuedAt: n.View().Clock() / 1000}
	for _, marker := range markers {
		c.AddTarget(state.MarkerKind, marker)
	}
	return c
}

func (n *testNode) isTokenRevoked(c *verify.Claims) (revoked bool) {
	verify.ForEachTarget(c, func(kind, target string) bool {
		_, revoked = n.View().IsRevoked("default", "", kind, target, c.Head, c.IssuedAt)
		return !revoked
	})
	return revoked
}

func (n *testNode) passSeconds(seconds int64) {
	n.must(&command.ClockAdvance{To: n.View().Clock() + seconds*1000})
}

func TestALeakEndsTheTokensOfEveryReplacedSecret(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	end := &command.EndLeakedSecrets{Tenant: "default", ClientId: "job"}

	var ids []string
	var issued []*verify.Claims
	for i := range byte(3) {
		ids = slices.Insert(ids, 0, state.NewSecretID([6]byte{i}))
		n.putSecrets(ids[:min(2, len(ids))]...)
		issued = append(issued, n.tokenOfJob("job", state.SecretMarker("job", ids[0])))
		if i == 0 {
			n.mustReject(end, command.NotReady)
		}
	}
	testToken := n.tokenOfJob("job")
	n.passSeconds(10)
	n.must(end)

	assert.Len(t, n.View().Client("default", "job").GetSecrets(), 1)
	assert.True(t, n.isTokenRevoked(issued[0]), "of a secret that a second rotation has pushed out")
	assert.True(t, n.isTokenRevoked(issued[1]), "of the previous secret")
	assert.False(t, n.isTokenRevoked(issued[2]), "of the current secret")
	assert.False(t, n.isTokenRevoked(testToken))

	n.passDays(1)
	n.mustReject(end, command.NotReady)
}

func TestALeakEndsTokensThatNameNoSecret(t *testing.T) {
	t.Parallel()
	for name, rotatesFirst := range map[string]bool{"a rotation before the upgrade": true, "a rotation after it": false} {
		n := newNodeAtLevel(t, 1)
		current := state.NewSecretID([6]byte{})
		n.putSecrets("8letters")
		refreshToken := n.tokenOfJob("ann")
		if rotatesFirst {
			n.putSecrets(current, "8letters")
		}
		n.passSeconds(10)
		own, ofUser := n.tokenOfJob("job"), n.tokenOfJob("ann", state.AdmissionMarker("job"))

		n.must(&command.SetFeatureLevel{Level: 2})
		n.passSeconds(10)
		if !rotatesFirst {
			n.putSecrets(current, "8letters")
		}
		healthy := n.tokenOfJob("job", state.SecretMarker("job", current))
		exchanged := n.tokenOfJob("bob", state.SecretMarker("job", ""))
		n.must(&command.EndLeakedSecrets{Tenant: "default", ClientId: "job"})

		assert.True(t, n.isTokenRevoked(own), name)
		assert.True(t, n.isTokenRevoked(ofUser), name)
		assert.True(t, n.isTokenRevoked(exchanged), name)
		assert.False(t, n.isTokenRevoked(healthy), name)
		assert.False(t, n.isTokenRevoked(refreshToken), name)
	}
}
