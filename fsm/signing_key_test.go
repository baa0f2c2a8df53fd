package fsm

import (
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
)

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
	if got != "k1 retired;k3 active;" {
		t.Errorf("the keys are %s", got)
	}
}
