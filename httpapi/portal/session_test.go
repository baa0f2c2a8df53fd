package portal

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

// TestSessionsEnd checks that a session expires after 30 idle minutes, and always 12 hours after login.
func TestSessionsEnd(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	view, err := n.View(t.Context(), state.Linearizable)
	require.NoError(t, err)
	now := time.Unix(1_800_000_000, 0)
	shared := tokens.NewClusterKeys(n.Ring)
	p := &Portal{
		Deps: Deps{Keys: tokens.NewSigningKeys(n.Ring), Sealer: tokens.NewSealer(shared, tokens.KeyCode), Now: func() time.Time { return now }},
	}

	c := &fasthttp.RequestCtx{}
	use := func(s *session) {
		t.Helper()
		require.NoError(t, p.saveSession(c, view, tokens.DefaultTenant, testnode.Issuer, s))
		_, value, _ := strings.Cut(string(c.Response.Header.PeekCookie("__Host-"+sessionCookie)), "=")
		value, _, _ = strings.Cut(value, ";")
		c.Request.Header.SetCookie("__Host-"+sessionCookie, value)
	}
	storedSession := func() *session {
		t.Helper()
		s, err := p.sessionOf(c, view)
		require.NoError(t, err)
		return s
	}

	use(&session{Access: "x"})
	for range 24 { // half a day, always in use
		now = now.Add(29 * time.Minute)
		s := storedSession()
		if s == nil {
			t.Fatalf("over after %s", now.Sub(time.Unix(1_800_000_000, 0)))
		}
		use(s)
	}

	now = now.Add(25 * time.Minute)
	if storedSession() != nil {
		t.Errorf("it is good %s after the sign-in", now.Sub(time.Unix(1_800_000_000, 0)))
	}

	use(&session{Access: "x"})
	now = now.Add(30 * time.Minute)
	assert.Nil(t, storedSession(), "it is good though nobody used it")
}
