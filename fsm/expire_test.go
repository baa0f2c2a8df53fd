package fsm

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// TestExpireTakesNothingEarly checks that a row is deleted only after it expires by the cluster clock,
// regardless of the time that the job requests.
func TestExpireTakesNothingEarly(t *testing.T) {
	t.Parallel()
	rows := map[string]func(n *testNode, end int64) string{ // creates a row that expires at end and returns its prefix in the dump
		"opaque": func(n *testNode, end int64) string {
			c := issueOpaqueCommand("x")
			c.Token.ExpiresAt = end
			n.must(c)
			return "opaque "
		},
		"consumed": func(n *testNode, end int64) string {
			n.must(&command.Consume{Tenant: "default", ValueKind: "jti", Id: "x", ExpiresAt: end})
			return "consumed "
		},
		"revocation": func(n *testNode, end int64) string {
			n.must(revocation("subject", "x", 0, end))
			return "revocation "
		},
		"event": func(n *testNode, end int64) string {
			n.must(revocation("subject", "x", 0, end))
			return "event 1 "
		},
		"join token": func(n *testNode, end int64) string {
			n.must(&command.PutJoinToken{Hash: digest("j"), Token: &state.JoinToken{ExpiresAt: end*1000 - 1}})
			return "join token "
		},
	}

	for name, put := range rows {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, life := range []int64{1, 59, 60, 61, 121} {
				n := newBootedNode(t)
				line := put(n, seconds(life))
				end := t0 + life*1000
				if name == "join token" {
					end--
				}

				for _, now := range []int64{t0, end - 1} {
					n.now = now
					n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 100})
					if !strings.Contains(n.dump(), line) {
						t.Fatalf("life %d s: gone %d ms before its end", life, end-now)
					}
				}

				n.now = end + 60_000
				n.must(&command.Expire{UpTo: end - 60_000, Limit: 100})
				require.Contains(t, n.dump(), line, "life %d s: gone though the job asked for less", life)

				n.must(&command.Expire{UpTo: n.now, Limit: 100})
				d := n.dump()
				require.NotContains(t, d, line, "life %d s", life)
				require.NotContains(t, d, "expiry ", "life %d s", life)
				require.NoError(t, n.View().CheckMemory())
			}
		})
	}
}

// TestExpireIsBounded checks that one command deletes no more rows than requested or than its own limit. The
// floor must show which events were deleted.
func TestExpireIsBounded(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	var cmds []command.Command
	for i := range 10 {
		cmds = append(cmds, revocation("subject", fmt.Sprint(i), 0, seconds(60)))
	}
	n.do(cmds...)
	n.must(revocation("subject", "later", 0, seconds(600)))

	minute, found, err := n.View().DueMinute()
	require.NoError(t, err)
	require.True(t, found)
	assert.Equal(t, state.ExpiryMinute(seconds(60)), minute)

	n.now += 120_000
	assert.EqualValues(t, 7, n.must(&command.Expire{UpTo: n.now, Limit: 7}).Generation)
	assert.EqualValues(t, 13, n.must(&command.Expire{UpTo: n.now, Limit: 1000}).Generation)

	c := n.View().Counters()
	assert.EqualValues(t, 10, c.Floor)
	assert.EqualValues(t, 11, c.Head)
	e := n.events()
	require.Len(t, e, 1, "events left")
	assert.Equal(t, "later", e[0].GetTarget(), "events left")

	many := make([]command.Command, 1000)
	for range 5 {
		for i := range many {
			many[i] = &command.Consume{Tenant: "default", ValueKind: "jti", Id: fmt.Sprint(n.index, i), ExpiresAt: seconds(200)}
		}
		n.do(many...)
	}

	n.now += 600_000
	assert.EqualValues(t, expireLimit, n.must(&command.Expire{UpTo: n.now, Limit: math.MaxUint32}).Generation)
}

// TestOneRangeTakesManyOpaqueTokens checks that one range deletion removes many opaque tokens, but only those
// of past minutes.
func TestOneRangeTakesManyOpaqueTokens(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for i := range int64(5) {
		c := issueOpaqueCommand(fmt.Sprint(i))
		c.Token.ExpiresAt = seconds(60 * (i + 1))
		n.must(c)
	}
	n.now += 180_000
	n.must(&command.Expire{UpTo: n.now})
	for i := range int64(5) {
		_, err := teststate.Required(n.View().OpaqueToken(state.ExpiryMinute(seconds(60*(i+1))), digest32(fmt.Sprint(i))))
		if i < 3 {
			assert.ErrorIs(t, err, storage.ErrNotFound, "the token of %d s", 60*(i+1))
		} else {
			assert.NoError(t, err, "the token of %d s", 60*(i+1))
		}
	}
}
