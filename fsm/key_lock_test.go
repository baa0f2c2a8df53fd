package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestLockOfAClientOutlivesItsKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ unlinks, restores, moves, findsLater bool }{
		"linked again":          {unlinks: true},
		"at a new key manager":  {unlinks: true, moves: true},
		"found by a creation":   {unlinks: true, findsLater: true},
		"restored":              {restores: true},
		"unlinked and restored": {unlinks: true, restores: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newFilledNode(t)
			m := n.View().KeyManager("default", "okta")
			link := func(until int64, expect uint64) uint64 {
				k := applicationKey("k3", m.GetName(), m.GetId())
				k.KeyType = "SANDBOX"
				k.Mapped = true
				k.Until = until
				return n.must(&command.PutApplicationKey{Key: k, Expect: expect}).Generation
			}
			lockOf := func(id string) int64 {
				k, err := n.View().ApplicationKey("default", "a1", id)
				require.NoError(t, err)
				require.NotNil(t, k)
				return k.GetUntil()
			}

			generation := link(0, 0)
			backup, until := n.snapshot(), n.View().Clock()+50_000
			link(until, generation)

			if c.unlinks {
				n.must(&command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: "k3"})
			}
			switch {
			case c.restores:
				n.restoreWith(t, backup, func(p *RestorePlan) { p.Exact, p.Clock = true, n.now })
			case c.moves:
				n.must(&command.PutKeyManager{KeyManager: keyManager("again")})
				m = n.View().KeyManager("default", "again")
				link(0, 0)
			case c.findsLater:
				k := applicationKey("k3", "okta", m.GetId())
				k.KeyType = "SANDBOX"
				k.State = state.KeyFailed
				k.ConsumerKey = ""
				link(0, n.must(&command.PutApplicationKey{Key: k}).Generation)
			default:
				link(0, 0)
			}

			assert.InDelta(t, until+500, lockOf("k3"), 500)
			assert.Zero(t, lockOf("k2"), "another client")
		})
	}
}
