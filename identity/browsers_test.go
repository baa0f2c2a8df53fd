package identity_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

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
		if err != nil {
			t.Fatal(err)
		}
		return next
	}
	knows := func(cookie, name string) string {
		t.Helper()
		id, err := b.BrowserID(w.view(), tenant, cookie, name)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	home, cafe := remember("", bob), remember("", bob)
	atHome := knows(home, "BOB")
	if again := remember(home, bob); again != "" {
		t.Errorf("a browser that says so already gets another cookie: %s", again)
	}
	both := remember(cafe, eve)
	ids := []string{atHome, knows(both, "bob"), knows(both, "eve")}
	slices.Sort(ids)
	if ids[0] == "" || len(slices.Compact(ids)) != 3 {
		t.Errorf("ids %q: want three", ids)
	}
	if back := remember(both, bob); back == "" || knows(back, "bob") != knows(cafe, "bob") || knows(back, "eve") != knows(both, "eve") {
		t.Errorf("who signs in after somebody else is another browser")
	}
	for _, cookie := range []string{"", "nothing", "known browser:{", `known browser:{"t":"acme","u":[{"i":"` + bob.GetId() + `","b":"x"}]}`, `known browser:{"t":"default","u":["` + bob.GetId() + `"]}`} {
		if id := knows(cookie, "bob"); id != "" {
			t.Errorf("%q is known as %q", cookie, id)
		}
	}
	if knows(home, "nobody") != "" || knows(home, "eve") != "" || knows(home, "b\u200bob") != "" {
		t.Error("the browser is known to somebody who has not signed in at it")
	}

	w.AdvanceClock(time.Second)
	changed, err := w.users.ChangePassword(context.Background(), w.view(), bob, "a newer phrase of mine")
	if err != nil {
		t.Fatal(err)
	}
	if knows(home, "bob") != "" || knows(cafe, "bob") != "" || knows(both, "eve") == "" {
		t.Error("a cookie of before the change of password counts, or another's no longer does")
	}
	anew := remember(home, changed)
	if id := knows(anew, "bob"); id == "" || id == atHome {
		t.Errorf("after the login with the new password: %q, before it %q", id, atHome)
	}
}

// TestABrowserForgetsTheOldest checks that the cookie holds a limited number of users and drops the oldest.
func TestABrowserForgetsTheOldest(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	b := unsealedBrowsers()
	var cookie string
	for _, name := range strings.Fields("u1 u2 u3 u4 u5 u6 u7 u8 u9") {
		var err error
		if cookie, err = b.RememberUser(w.view(), tenant, cookie, w.mustCreateUser(name)); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]bool{"u1": false, "u2": true, "u9": true} {
		if id, err := b.BrowserID(w.view(), tenant, cookie, name); err != nil || (id != "") != want {
			t.Errorf("%s: %q, %v; want known: %v", name, id, err, want)
		}
	}
	if len(cookie) > 1500 {
		t.Errorf("the cookie has %d bytes before it is sealed", len(cookie))
	}
}
