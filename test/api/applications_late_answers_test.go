package api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// deleteBeforeTheAnswer deletes the application after the server has carried out the next request with this method.
func (f *habitFixture) deleteBeforeTheAnswer(method string) {
	f.server.beforeAnswer.Store(method, func() { assert.Less(f.t, f.Send("DELETE", f.app, nil).Status, 300) })
}

func TestAClientThatIsRegisteredAfterItsKeysDeletionIsRevoked(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	f := newHabitFixtureAt(t, node, habits{noManagement: true})
	f.deleteBeforeTheAnswer(http.MethodPost + " /register")
	refusal := f.Expect(404, "POST", f.app+"/keys", habitKey("read"))
	require.Len(t, f.server.created(), 1)
	id := f.server.created()[0]
	assert.NotContains(t, refusal.Body, id)
	m := node.LocalView().KeyManager("default", "corp")
	issuer := outside.InTenant("default", m.GetId()).Issuer
	revoked := node.LocalView().Revocation("default", issuer, "client", id, 0)
	require.NotZero(t, revoked.Seq)
	assert.Less(t, revoked.ExpiresAt, int64(state.KeptForGood))

	change := node.LocalView().PendingChanges("default")[0]
	f.Expect(204, "DELETE", "/admin/v1/pending-changes/"+change.GetApplication()+"/"+change.GetKeyId(), nil)
	revoked = node.LocalView().Revocation("default", issuer, "client", id, 0)
	assert.EqualValues(t, state.KeptForGood, revoked.ExpiresAt, "the client still exists")
}

func TestAClientThatIsRegisteredAfterItsKeysDeletionIsDeleted(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	f.deleteBeforeTheAnswer(http.MethodPost + " /register")
	f.Expect(404, "POST", f.app+"/keys", habitKey("read"))
	f.awaitPendingChanges(0)
	assert.Empty(t, f.server.created())
}

func TestAnUpdateInFlightDoesNotKeepAClientFromBeingDeleted(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	path, key := f.createKey()
	f.deleteBeforeTheAnswer(http.MethodPut + " /register/" + key.Field("consumer_key"))
	f.Send("PUT", path, habitKey("write"))
	f.awaitPendingChanges(0)
	assert.Empty(t, f.server.created())
}

func TestADeveloperWhoIsEndedBeforeTheAnswerGetsNoSecret(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{renewsSecret: true})
	token := f.Expect(201, "POST", "/admin/v1/admin-tokens", `{}`)
	f.server.beforeAnswer.Store(http.MethodPost+" /register", func() {
		assert.Equal(t, 204, f.Send("DELETE", "/admin/v1/admin-tokens/"+token.Field("id"), nil).Status)
	})
	refusal := f.As("Bearer "+token.Field("token")).Expect(401, "POST", f.app+"/keys", habitKey("read"))
	assert.NotContains(t, refusal.Body, "consumer_secret")
	assert.NotEmpty(t, f.Expect(201, "POST", f.app+"/keys", habitKey("read")).Field("consumer_secret"), "it has waited for another")
	assert.Len(t, f.server.created(), 1)
}
