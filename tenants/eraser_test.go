package tenants_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tenants"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// testEnv is a node with the tenant acme, whose applications have keys at third-party key managers.
type testEnv struct {
	*testnode.Node
	t         *testing.T
	abandoned int // pending changes that the eraser has abandoned
}

func newTestEnv(t *testing.T, applications, managers int) *testEnv {
	t.Helper()
	e := &testEnv{t: t}
	e.Node = testnode.New(t, testnode.Options{Before: func(c command.Command) error {
		if _, ok := c.(*command.DeletePendingChange); ok {
			e.abandoned++
		}
		return nil
	}})

	e.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	for m := range managers {
		name := fmt.Sprintf("m%d", m)
		e.MustPropose(t, &command.PutKeyManager{
			KeyManager: &state.KeyManager{Tenant: "acme", Name: name, Type: "oidc", Issuer: "https://" + name + ".example"},
		})
	}

	for a := range applications {
		id := fmt.Sprintf("a%d", a)
		e.MustPropose(t, &command.PutApplication{Application: &state.Application{Tenant: "acme", Id: id, Name: id}})
		for _, m := range e.FSM.View().KeyManagers("acme") {
			for _, kind := range []string{"PRODUCTION", "SANDBOX"} {
				key := id + "-" + m.GetName() + "-" + kind
				e.MustPropose(t, &command.PutApplicationKey{Key: &state.ApplicationKey{
					Tenant: "acme", Application: id, Id: key, KeyManager: m.GetName(), KeyManagerId: m.GetId(),
					KeyType: kind, State: state.KeyCreated, ConsumerKey: key,
				}})
			}
		}
	}

	return e
}

// runEraser runs the leader's job once and reports whether acme still exists.
func (e *testEnv) runEraser() bool {
	e.t.Helper()
	require.NoError(e.t, (&tenants.Eraser{View: e.View, Propose: e.Propose}).Run(context.Background()))
	return e.FSM.View().Tenant("acme") != nil
}

// TestTheEraserWaitsForAWeek checks that the eraser waits at most a week for unreachable key managers, and
// writes nothing while waiting.
func TestTheEraserWaitsForAWeek(t *testing.T) {
	t.Parallel()
	e := newTestEnv(t, 1, 1)
	e.MustPropose(t, &command.DeleteTenant{Id: "acme", Force: true})
	for range 3 {
		require.True(t, e.runEraser(), "it did not wait")
		require.Len(t, e.FSM.View().PendingChanges("acme"), 2, "it did not wait")
	}
	before := e.FSM.View().Index()
	e.runEraser()
	assert.Equal(t, before, e.FSM.View().Index(), "it writes while it waits")
	e.AdvanceClock(7*24*time.Hour + time.Minute)
	e.MustPropose(t, &command.TermStart{}) // time passes with entries
	for turns := 0; e.runEraser(); turns++ {
		if turns == 5 {
			t.Fatalf("after a week there is %v", e.FSM.View().PendingChanges("acme"))
		}
	}
	assert.Equal(t, 2, e.abandoned)
}

// TestEraserDoesNotWaitForAbandonedChanges checks that the eraser does not wait for abandoned pending changes.
func TestEraserDoesNotWaitForAbandonedChanges(t *testing.T) {
	t.Parallel()
	e := newTestEnv(t, 1, 1)
	e.MustPropose(t, &command.DeleteTenant{Id: "acme", Force: true})
	e.runEraser()
	for _, one := range e.FSM.View().PendingChanges("acme") {
		e.MustPropose(t, &command.PutPendingChange{
			Expect: one.GetGeneration(), Change: &state.PendingChange{
				Tenant: "acme", Application: one.GetApplication(), KeyId: one.GetKeyId(), GivenUp: true,
			},
		})
	}
	for turns := 0; e.runEraser(); turns++ {
		require.NotEqual(t, 5, turns, "it waits for changes that nobody runs")
	}
}

// TestClientsBeyondPendingLimitAreErasedLater checks that clients beyond the limit on pending changes are processed later,
// not skipped.
func TestClientsBeyondPendingLimitAreErasedLater(t *testing.T) {
	t.Parallel()
	const applications, managers = 26, 100
	e := newTestEnv(t, applications, managers)
	e.MustPropose(t, &command.DeleteTenant{Id: "acme", Force: true, Abandon: true})
	for turns := 0; e.runEraser(); turns++ {
		require.NotEqual(t, 10, turns, "the tenant is never gone")
	}
	want := applications * managers * 2
	assert.Equal(t, want, e.abandoned)
}
