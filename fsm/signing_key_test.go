package fsm

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// keyStatuses returns the status of each signing key, ordered by ID.
func (n *testNode) keyStatuses() (out string) {
	for _, k := range n.View().SigningKeys("default") {
		out += k.GetId() + "=" + k.GetStatus() + " "
	}
	return out
}

// TestExactlyOneSigningKeyIsActive checks that exactly one key is active. The next key must be published long enough
// first, except in an emergency. No key is deleted before its last token expires.
func TestExactlyOneSigningKeyIsActive(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	want := func(s string) {
		t.Helper()
		assert.Equal(t, s, n.keyStatuses())
	}
	rotate := func(to string) *command.RotateSigningKey {
		return &command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: to}
	}

	n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256")})
	n.must(&command.PutSigningKey{Key: signingKey("e1", "EdDSA")})
	next := signingKey("k2", "ES256")
	next.SignsFrom = t0 + 60_000
	n.must(&command.PutSigningKey{Key: next})
	want("e1=active k1=active k2=next ")
	n.mustReject(&command.PutSigningKey{Key: signingKey("k3", "ES256")}, command.Exists)
	n.mustReject(&command.PutSigningKey{Key: signingKey("k1", "ES256")}, command.Exists)

	n.now += 59_999
	n.mustReject(rotate("k2"), command.NotReady)
	n.mustReject(rotate("k1"), command.NotFound)
	n.mustReject(rotate("e1"), command.NotFound)

	n.now++
	got := n.do(rotate("k2"), rotate("k2"))
	assert.Equal(t, command.Accepted, got[0].Reject, "the first of two rotations")
	assert.Equal(t, command.NotFound, got[1].Reject, "the second of two rotations")
	want("e1=active k1=retired k2=active ")
	assert.Equal(t, got[0].Head, got[0].Seq, "no event tells gateways of the rotation")

	k1 := n.View().SigningKey("default", "k1")
	if k1.GetGoneAt() < n.now+(state.DefaultLifetime+state.RevocationGrace)*1000 {
		t.Errorf("k1 goes %d ms after the rotation: before its last token", k1.GetGoneAt()-n.now)
	}
	n.mustReject(&command.DropSigningKey{Tenant: "default", Id: "k2"}, command.NotReady)
	n.now = k1.GetGoneAt() - 1
	n.mustReject(&command.DropSigningKey{Tenant: "default", Id: "k1"}, command.NotReady)

	n.now++
	n.must(&command.DropSigningKey{Tenant: "default", Id: "k1"})
	want("e1=active k2=active ")
}

func TestEmergencyRotationRevokesTheOldKey(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256")})
	next := signingKey("k2", "ES256")
	next.SignsFrom = t0 + 60_000
	n.must(&command.PutSigningKey{Key: next})
	n.mustReject(&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "k2", RevokeOld: true, LongestLifetime: -1}, command.Invalid)
	r := n.must(&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "k2", RevokeOld: true})
	assert.Equal(t, "k1=revoked k2=active ", n.keyStatuses())
	_, ok := n.View().IsRevoked("default", "", "key", "k1", r.Seq-2, seconds(1000))
	assert.True(t, ok, "tokens of the old key are not revoked")
}

func TestSealingAKeyAnewChangesOnlyTheSeal(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256")})
	before, head := cloneOf(n.View().SigningKey("default", "k1")), n.View().Head()
	ca := n.View().ClusterKeys("ca")[0]
	hashOf := func(sealed []byte) []byte { return new(sha256.Sum256(sealed))[:] }
	n.must(&command.ResealKeys{Keys: []*command.ResealedKey{
		{Tenant: "default", Id: "k1", Previous: hashOf(before.GetSealed()), Sealed: []byte("anew")},
		{Tenant: "default", Id: "k1", Previous: hashOf(before.GetSealed()), Sealed: []byte("outdated")},
		{Tenant: "default", Id: "dropped", Previous: hashOf(nil), Sealed: []byte("anew")},
		{Name: "ca", Version: 1, Previous: hashOf(ca.GetSealed()), Sealed: []byte("anew")},
	}})
	before.Sealed = []byte("anew")
	assert.Equal(t, formatMessage(before.ProtoReflect()), formatMessage(n.View().SigningKeys("default")[0].ProtoReflect()))
	assert.Equal(t, "k1=active ", n.keyStatuses())
	assert.Equal(t, head, n.View().Head())

	n.must(&command.PutClusterKey{Key: ca}) // a change of the status that was prepared before
	assert.Equal(t, "anew", string(n.View().ClusterKeys("ca")[0].GetSealed()))
}

// TestNewKeyFollowsTheNewest checks that only a proposal that has seen the newest key is accepted, and that
// it replaces only a next key.
func TestNewKeyFollowsTheNewest(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	put := func(id, follows string) *command.PutSigningKey {
		return &command.PutSigningKey{Key: signingKey(id, "ES256"), Follows: follows}
	}
	n.mustReject(put("k1", "k0"), command.Exists)
	n.must(put("k1", ""))
	n.must(put("k2", "k1"))
	n.mustReject(put("k3", ""), command.Exists)
	n.mustReject(put("k3", "k1"), command.Exists)
	n.must(put("k3", "k2"))
	n.must(&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "k3"})
	n.mustReject(put("k4", "k1"), command.Exists)
	got := ""
	for _, k := range n.View().SigningKeys("default") {
		got += k.GetId() + " " + k.GetStatus() + ";"
	}
	assert.Equal(t, "k1 retired;k3 active;", got)
}

// TestOutdatedKeyCannotLeaveSigner checks the proposal of a node that saw no key yet. As the next key, it would
// take the tenant out of its device.
func TestOutdatedKeyCannotLeaveSigner(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	inDevice := signingKey("k1", "ES256")
	inDevice.Signer = "hsm"
	inDevice.DeviceId = []byte("id")
	n.must(&command.PutSigningKey{Key: inDevice})
	n.mustReject(&command.PutSigningKey{Key: signingKey("k2", "ES256")}, command.Exists)
	n.must(&command.PutSigningKey{Key: signingKey("k2", "ES256"), Follows: "k1"})
}

func replacement(keys ...*state.SigningKey) *command.ReplaceKeys {
	return &command.ReplaceKeys{
		Tenant: "default", Keys: keys, SamlKey: &state.ClusterKey{Name: "saml/default", Version: 2, Sealed: []byte("fresh")},
	}
}

func TestReplacingKeysWinsEveryRace(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	index := n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256")}).Generation
	// The emergency's proposer has seen none of these.
	n.must(&command.PutSigningKey{Key: signingKey("k2", "ES256")})
	n.must(&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "k2"})
	n.must(&command.PutSigningKey{Key: signingKey("k3", "ES256")})
	inDevice := signingKey("e1", "EdDSA")
	inDevice.Signer = "hsm"
	n.must(&command.PutSigningKey{Key: inDevice})
	for version := range uint32(3) {
		n.must(&command.PutClusterKey{NewVersion: true, Key: &state.ClusterKey{Name: "saml/default", Version: version + 1, Status: statusActive}})
	}

	n.mustReject(&command.ReplaceKeys{Tenant: "default"}, command.Invalid)
	n.mustReject(replacement(signingKey("k4", "ES256"), signingKey("k5", "ES256")), command.Invalid)
	n.mustReject(replacement(signingKey("k3", "ES256")), command.Exists)
	n.mustReject(replacement(signingKey("e2", "EdDSA")), command.Stale)
	n.must(replacement(signingKey("k4", "ES256")))

	// These were on their way during the emergency.
	n.mustReject(&command.PutSigningKey{Key: signingKey("k5", "ES256"), ReadIndex: index}, command.Exists)
	n.mustReject(&command.PutSigningKey{Key: signingKey("r1", "RS256"), ReadIndex: index}, command.Exists)
	n.mustReject(&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "k3"}, command.NotFound)

	got, want := n.keyStatuses(), "e1=revoked k1=revoked k2=revoked k3=revoked k4=active "
	assert.Equal(t, want, got)
	for _, id := range []string{"e1", "k1", "k2", "k3"} {
		_, ok := n.View().IsRevoked("default", "", "key", id, 0, seconds(0))
		assert.True(t, ok, "the tokens of %s are valid, want them revoked", id)
	}
	for _, k := range n.View().ClusterKeys("saml/default") {
		if (k.GetStatus() == statusRevoked) == (string(k.GetSealed()) == "fresh") {
			t.Errorf("got the SAML key %v, want all but the fresh one revoked", k)
		}
	}
}

func TestRacingFirstKeysStartNoRotation(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256"), First: true})
	n.mustReject(&command.PutSigningKey{Key: signingKey("k2", "ES256"), First: true}, command.Exists)
}
