package fsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestARetryGetsTheSameAnswer applies each golden command twice under one key, as a node does after a lost
// response. The retry must get the same verdict, and must not count a second time.
func TestARetryGetsTheSameAnswer(t *testing.T) {
	t.Parallel()
	byName := map[string]goldenCase{}
	for _, g := range goldenCases() {
		byName[g.name] = g
	}

	// These commands write a new event or continue their work. Their callers allow for that.
	repeats := map[command.Kind]bool{command.KindRevoke: true, command.KindEndGrant: true, command.KindExpire: true}
	for _, g := range goldenCases() {
		if command.StoresResult(g.make) || g.make.Kind() == command.KindClockAdvance { // the latter is never retried
			continue
		}

		t.Run(g.name, func(t *testing.T) {
			t.Parallel()
			n := newEmptyNode(t)
			for _, before := range strings.Fields(g.after) {
				n.applyRaw(entryOf(t, byName[before]))
			}

			envelope, err := command.EncodeProposal(g.make, command.Idempotency{Key: key("retried")}, false)
			require.NoError(t, err)
			data := entry(command.Header{Stamp: t0, Epoch: 1}, envelope)

			first := n.applyRaw(data)[0]
			rows := rowsOnly(n.dump())
			again := n.applyRaw(data)[0]

			assert.Equal(t, first.Reject, again.Reject, "the first try gets %q, the retry %q", first.Reject, again.Reject)
			if !repeats[g.make.Kind()] {
				assert.Equal(t, rows, rowsOnly(n.dump()), "the rows after the retry")
				assert.Equal(t, first.Seq, again.Seq, "the sequence number of the retry")
			}
		})
	}
}

// TestOnlyTheSameLoginIsARetry checks that another refresh token cannot take over an existing grant.
func TestOnlyTheSameLoginIsARetry(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	login := func(token string) *command.Redeem {
		return &command.Redeem{
			Authorization: &state.Authorization{Tenant: "default", ClientId: "app", Subject: "u1", Grant: "g1"},
			Family:        &state.RefreshFamily{Id: "g1", Hash: digest(token), ExpiresAt: seconds(3600)},
			Decided:       &command.Decided{Client: 2, Tenant: 1},
		}
	}
	n.must(login("first"))
	n.must(login("first"))
	n.mustReject(login("other"), command.Exists)
}

// TestFailedLoginsAreRememberedBriefly checks that the result of a failed login is stored only briefly.
func TestFailedLoginsAreRememberedBriefly(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	envelope, err := command.EncodeProposal(attemptCommand("u1", false), command.Idempotency{Key: key("once")}, false)
	require.NoError(t, err)
	n.applyRaw(entry(n.header(), envelope))
	assert.Contains(t, n.dump(), "answered")
	n.now += command.BriefResultTTL.Milliseconds() + 60_000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	assert.NotContains(t, n.dump(), "answered", "the result stays")
}

func TestASeedExpiresBeforeTheResultsThatRestOnIt(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	seed := func() uint64 { return n.applyWithKey(&command.ReserveKey{}, "seed", "").Generation }
	create := func() command.Result {
		return n.applyWithKey(&command.PutClient{Client: client("x")}, "create", "body")
	}
	first, created := seed(), create()
	n.now += command.SeedTTL.Milliseconds() + 60_000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	require.NotEqual(t, first, seed())
	require.Equal(t, created.Generation, create().Generation, "a request that has read the old seed is applied anew")
}
