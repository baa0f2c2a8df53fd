package authz

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func TestAFailedReadAllowsNoCommand(t *testing.T) {
	t.Parallel()
	ctx := WithPrincipal(t.Context(), Principal{Tenant: "default", ScimSource: "hr"})
	deletion := &command.DeleteUser{Tenant: "default", Id: "alice"}
	check := func(v *state.View) error { return Check(ctx, func() *state.View { return v }, deletion) }

	assert.NoError(t, check(teststate.New(t, func(*state.Batch) {})), "a source may delete a user who is gone")
	assert.ErrorIs(t, check(teststate.Closed(t)), state.ErrClosed)
}
