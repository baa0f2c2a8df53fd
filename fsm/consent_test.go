package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func testConsent(scopes ...string) *state.Consent {
	return &state.Consent{Tenant: "default", User: "u1", ClientId: "app", Scopes: scopes}
}

// TestAConsentThatIsTakenBack checks that revoking a consent revokes only that user's refresh families for
// that client.
func TestAConsentThatIsTakenBack(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	n.mustReject(&command.PutConsent{Consent: &state.Consent{Tenant: "default", User: "u1", ClientId: "none"}}, command.NotFound)
	n.mustReject(&command.PutConsent{Consent: testConsent(make([]string, state.MaxConsentItems+1)...)}, command.Invalid)
	g := n.must(&command.PutConsent{Consent: testConsent("read")}).Generation
	n.mustReject(&command.PutConsent{Consent: testConsent("write")}, command.Stale) // another page allowed something meanwhile
	n.must(&command.PutConsent{Consent: testConsent("read", "write"), Expect: g})
	n.mustStartFamily("mine", "", false)
	n.must(&command.DeleteConsent{Tenant: "default", User: "u2", ClientId: "app", Families: []string{"mine"}})
	_, err := teststate.Required(n.View().RefreshFamily("default", "mine"))
	require.NoError(t, err, "another user's call ended it")
	n.mustReject(&command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "app", Families: make([]string, endLimit+1)}, command.Invalid)
	r := n.must(&command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "app", Families: []string{"mine", "none"}})
	assert.NotZero(t, r.Seq, "no event")
	_, err = teststate.Required(n.View().Consent("default", "u1", "app"))
	_, err2 := teststate.Required(n.View().RefreshFamily("default", "mine"))
	assert.True(t, isMissingRow(t, err), "consent or family is left")
	assert.True(t, isMissingRow(t, err2), "consent or family is left")
}

// TestAConsentStaysWithItsClientWithinOneMillisecond relies on the test node's clock, which stands still.
func TestAConsentStaysWithItsClientWithinOneMillisecond(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	isValid := func() bool {
		c, err := n.View().ValidConsent("default", "u1", "app")
		require.NoError(t, err)
		return c != nil
	}
	given := n.must(&command.PutConsent{Consent: testConsent("read")}).Generation
	require.True(t, isValid())

	createdAt := n.View().Client("default", "app").GetCreatedAt()
	n.must(&command.DeleteClient{Tenant: "default", Id: "app"})
	successor := n.must(&command.PutClient{Client: client("app")}).Generation
	require.Equal(t, createdAt, n.View().Client("default", "app").GetCreatedAt())
	assert.False(t, isValid(), "the successor has inherited it")

	n.must(&command.PutConsent{Consent: testConsent("read"), Expect: given})
	n.must(&command.PutClient{Client: client("app"), Expect: successor})
	assert.True(t, isValid(), "the successor's own")
}
