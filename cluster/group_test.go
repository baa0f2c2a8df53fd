package cluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
)

func TestAQueryToTheOwnNodeEndsWithItsCallerButHasNoKey(t *testing.T) {
	t.Parallel()
	caller, leave := context.WithCancel(command.WithKey(t.Context(), command.Key{1}, [8]byte{}))
	handler := func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		assert.False(t, command.HasKey(ctx), "the handler's write would count as a repeat of the caller's")
		leave()
		<-ctx.Done()
		return nil, ctx.Err()
	}
	g := &group{env: &env{id: &identity{NodeID: "n1"}}, handlerOf: func(string) Topic { return handler }}

	_, err := g.ask(caller, "n1", "topic", nil)

	assert.ErrorIs(t, err, context.Canceled)
}
