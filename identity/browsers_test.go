package identity_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// unsealedBrowsers returns a Browsers that does not encrypt its cookies. These tests cover the content;
// package tokens tests sealing.
func unsealedBrowsers() *identity.Browsers {
	return &identity.Browsers{
		Seal: func(_ *state.View, label string, plain []byte) (string, error) {
			return label + ":" + string(plain), nil
		},
		Open: func(_ *state.View, label, value string) ([]byte, error) {
			plain, ok := strings.CutPrefix(value, label+":")
			if !ok {
				return nil, nil
			}
			return []byte(plain), nil
		},
	}
}

// TestBrowsersAreToldApart checks that each pair of browser and user has its own ID, which lasts until the
// password changes.
func TestBrowsersAreToldApart(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	b := unsealedBrowsers()
	bob, eve := w.mustCreateUser("bob"), w.mustCreateUser("eve")
	remember := func(cookie string, user *state.User) string {
		t.Helper()
		next, err := b.RememberUser(w.view(), tenant, cookie, user)
		require.NoError(t, err)
		return next
	}
	knows := func(cookie, name string) string {
		t.Helper()
		id, err := b.BrowserID(w.view(), tenant, cookie, name)
		require.NoError(t, err)
		return id
	}
	home, cafe := remember("", bob), remember("", bob)
	atHome := knows(home, "BOB")
	assert.Empty(t, remember(home, bob), "a browser that says so already gets another cookie")
	both := remember(cafe, eve)
	ids := []string{atHome, knows(both, "bob"), knows(both, "eve")}
	slices.Sort(ids)
	assert.NotEmpty(t, ids[0], "ids %q: want three", ids)
	assert.Len(t, slices.Compact(ids), 3, "ids %q: want three", ids)
	back := remember(both, bob)
	assert.NotEmpty(t, back, "who signs in after somebody else is another browser")
	assert.Equal(t, knows(cafe, "bob"), knows(back, "bob"), "who signs in after somebody else is another browser")
	assert.Equal(t, knows(both, "eve"), knows(back, "eve"), "who signs in after somebody else is another browser")
	for _, cookie := range []string{
		"", "nothing", "known browser:{", `known browser:{"t":"acme","u":[{"i":"` + bob.GetId() + `","b":"x"}]}`,
		`known browser:{"t":"default","u":["` + bob.GetId() + `"]}`,
	} {
		assert.Empty(t, knows(cookie, "bob"), "%q", cookie)
	}
	assert.Empty(t, knows(home, "nobody"), "the browser is known to somebody who has not signed in at it")
	assert.Empty(t, knows(home, "eve"), "the browser is known to somebody who has not signed in at it")
	assert.Empty(t, knows(home, "b\u200bob"), "the browser is known to somebody who has not signed in at it")

	w.AdvanceClock(time.Second)
	changed, err := w.users.ChangePassword(context.Background(), w.view(), bob, "a newer phrase of mine")
	require.NoError(t, err)
	assert.Empty(t, knows(home, "bob"), "a cookie of before the change of password counts, or another's no longer does")
	assert.Empty(t, knows(cafe, "bob"), "a cookie of before the change of password counts, or another's no longer does")
	assert.NotEmpty(t, knows(both, "eve"), "a cookie of before the change of password counts, or another's no longer does")
	anew := remember(home, changed)
	id := knows(anew, "bob")
	assert.NotEmpty(t, id, "after the login with the new password")
	assert.NotEqual(t, atHome, id, "after the login with the new password")

	w.AdvanceClock(time.Second)
	w.MustPropose(t, &command.PutUser{User: changed, Expect: changed.GetGeneration(), EndLogins: true})
	assert.Empty(t, knows(anew, "bob"), "after her logins were ended")
}

// TestABrowserForgetsTheOldest checks that the cookie holds a limited number of users and drops the oldest.
func TestABrowserForgetsTheOldest(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	b := unsealedBrowsers()
	var cookie string
	for _, name := range strings.Fields("u1 u2 u3 u4 u5 u6 u7 u8 u9") {
		var err error
		cookie, err = b.RememberUser(w.view(), tenant, cookie, w.mustCreateUser(name))
		require.NoError(t, err)
	}
	for name, want := range map[string]bool{"u1": false, "u2": true, "u9": true} {
		id, err := b.BrowserID(w.view(), tenant, cookie, name)
		require.NoError(t, err, "%s: %q", name, id)
		assert.Equal(t, want, id != "", "%s: %q", name, id)
	}
	if len(cookie) > 1500 {
		t.Errorf("the cookie has %d bytes before it is sealed", len(cookie))
	}
}
