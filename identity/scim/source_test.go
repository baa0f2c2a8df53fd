package scim

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

func TestARequestThatHasWaitedEndsWithItsToken(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	source := func(token byte) *state.ScimSource {
		return &state.ScimSource{Tenant: "default", Name: "hr", TokenHash: bytes.Repeat([]byte{token}, 32)}
	}
	generation := n.MustPropose(t, &command.PutScimSource{Source: source(1)}).Generation
	r := &Request{Service: New(Config{View: n.View, Propose: n.Propose}), View: n.FSM.View(), Source: source(1)}
	write := func() error { return nil }
	assert.NoError(t, r.inTurn(t.Context(), "u1", write))
	n.MustPropose(t, &command.PutScimSource{Source: source(2), Expect: generation})
	assert.ErrorIs(t, r.inTurn(t.Context(), "u1", write), oauth.InvalidToken)
	assert.Empty(t, r.turns)
}
