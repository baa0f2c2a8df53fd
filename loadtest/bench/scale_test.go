package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

// TestSweepKeepsResultsWhenItStopsEarly checks that sizes that are too slow, or not needed in a smoke run, are skipped and reported.
// Results measured before an error are kept.
func TestSweepKeepsResultsWhenItStopsEarly(t *testing.T) {
	t.Parallel()

	broken := errors.New("broken")
	var asked []int
	w := sweep{name: "x", sizes: []int{10, 1000, 2000, 100_000},
		begin: func(context.Context) (func(context.Context, int) (loadgen.Metrics, error), error) {
			asked = nil
			return func(_ context.Context, n int) (loadgen.Metrics, error) {
				asked = append(asked, n)
				if n == 2000 {
					return nil, broken
				}
				return loadgen.Metrics{"rate": float64(n)}, nil
			}, nil
		}}

	c, err := w.run(t.Context(), &options{}, time.Hour)
	assert.ErrorIs(t, err, broken)
	require.Len(t, c.Points, 2)
	assert.Len(t, asked, 3)

	c, err = w.run(t.Context(), &options{small: true}, time.Hour)
	require.NoError(t, err, "small")
	require.Len(t, c.Points, 2, "small")
	assert.NotEmpty(t, c.Skipped, "small")

	c, err = w.run(t.Context(), &options{}, -time.Hour)
	require.NoError(t, err, "no time")
	require.Len(t, c.Points, 1, "no time")
	assert.Contains(t, c.Skipped, "1,000 would have taken", "no time")

	err = measureScale(t.Context(), options{data: t.TempDir(), only: regexp.MustCompile("^nothing$")})
	assert.ErrorContains(t, err, "names no curve")
}

// TestFilledClientsCanAuthenticate checks that clients inserted through the state machine match those the API
// creates, except for their names, and that the recorded secrets are valid.
func TestFilledClientsCanAuthenticate(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{Now: time.Now})
	n.MustPropose(t, &command.PutClient{
		Client: &state.Client{
			Tenant: fillTenant, Id: "template", AuthMethod: "client_secret_post", GrantTypes: []string{"client_credentials"},
			Scopes: []string{"read"},
		},
	})
	commands, kept, err := clientsLike(n.FSM.View(), n.Ring, "template", 5, 2500, 3)
	require.NoError(t, err)
	require.Len(t, kept, 3)
	// more than two entries
	require.NoError(t, apply(t.Context(), n.FSM, commands))
	v := n.FSM.View()
	key, err := tokens.NewClusterKeys(n.Ring).NewestKey(v, tokens.KeyHash)
	require.NoError(t, err)
	for _, k := range kept {
		c := v.Client(fillTenant, k.id)
		hash := seal.Hash(key, []byte(k.secret))
		require.NotNil(t, c, "client %s", k)
		assert.Equal(t, string(hash[:]), string(c.GetSecrets()[0].GetHash()), "client %s", k)
		assert.Equal(t, "read", c.GetScopes()[0], "client %s", k)
		assert.NotContains(t, fmt.Sprint(k), k.secret, "client %s", k)
	}
	for _, id := range []string{"fill-000000005", "fill-000002504"} {
		assert.NotNil(t, v.Client(fillTenant, id), "there is no client %s", id)
	}
	_, _, err = clientsLike(v, n.Ring, "nobody", 0, 1, 1)
	assert.Error(t, err, "clients like nobody")
	again, _, err := clientsLike(v, n.Ring, "template", 5, 1, 0)
	require.NoError(t, err)
	assert.Error(t, apply(t.Context(), n.FSM, again), "a refused command was not noticed")

	before := v.Head()
	require.NoError(t, apply(t.Context(), n.FSM, randomRevocations(1500, n.Now())))
	assert.Equal(t, before+1500, n.FSM.View().Head())
}

// FuzzHeadOf checks that the parsed head is a number that appears in the input.
func FuzzHeadOf(f *testing.F) {
	for _, seed := range []string{`{"cluster":"c","epoch":1,"head":42,"items":[]}`, `{"head":}`, `{"head":-1}`, `"head":99999999999999999999`, `"head":`, ``} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		head, err := headOf(body)
		if err == nil {
			assert.Regexp(t, `"head":0*`+strconv.FormatUint(head, 10), string(body))
		}
	})
}
