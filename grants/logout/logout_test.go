package logout_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/logout"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

// fakeApp is a client that receives logout tokens. Its first requests fail.
type fakeApp struct {
	*httptest.Server
	fails    int
	received chan string
}

func newFakeApp(t *testing.T, fails int) *fakeApp {
	t.Helper()
	a := &fakeApp{fails: fails, received: make(chan string, 10)}
	a.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.fails > 0 {
			a.fails--
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		a.received <- r.FormValue("logout_token")
	}))
	t.Cleanup(a.Close)
	return a
}

func post(ctx context.Context, at string, form url.Values) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, at, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// inlineClientKeys returns the JWKS stored in the client's record.
func inlineClientKeys(_ context.Context, client *state.Client, _ string) ([]byte, error) {
	return client.GetJwks(), nil
}

// startNotifier runs a notifier and returns it with its signing keys. stop waits for it to exit.
func startNotifier(
	t *testing.T, n *testnode.Node, post func(ctx context.Context, at string, form url.Values) error,
) (notifier *logout.Notifier, keys *tokens.SigningKeys, stop func()) {
	t.Helper()
	shared, keys := tokens.NewClusterKeys(n.Ring), tokens.NewSigningKeys(n.Ring)
	minter, err1 := tokens.NewMinter(keys, "n1")
	subjects, err2 := tokens.NewSubjects(shared)
	row, err3 := tokens.NewSigningKey(n.Ring, "default", "RS256")
	require.NoError(t, errors.Join(err1, err2, err3))
	n.MustPropose(t, &command.PutSigningKey{Key: row})
	notifier, err := logout.New(logout.Config{
		View: n.View, Minter: minter, Keys: keys, Subjects: subjects, ClientKeys: inlineClientKeys, Post: post, Now: n.Now,
	})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { notifier.Run(ctx); close(ended) }()
	return notifier, keys, func() { cancel(); <-ended }
}

// TestEachSubscribedClientGetsALogoutToken checks that each subscribed client of a session gets a logout token that is invalid for
// other uses, and that failed deliveries are retried.
func TestEachSubscribedClientGetsALogoutToken(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	app := newFakeApp(t, 1)
	for id, uri := range map[string]string{"web": app.URL + "/out?x=1", "silent": ""} {
		n.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: id, BackchannelLogoutUri: uri}})
	}
	notifier, keys, stop := startNotifier(t, n, post)

	notifier.NotifyLogout(n.FSM.View(), &state.Session{Tenant: "default", Id: "s1", User: "u1"}, []string{"web", "silent", "gone"})
	token := testwait.Receive(t, "the logout token", app.received)
	stop()
	counts := notifier.DeliveryCounts()
	assert.Zero(t, counts[1]+counts[2])

	read, err := verify.Parse(token)
	require.NoError(t, err)
	var said struct {
		Sub, Sid, Nonce string
		Events          map[string]map[string]any
	}
	require.NoError(t, json.Unmarshal([]byte(read.Claims.Raw), &said))

	c := &read.Claims
	assert.Equal(t, "logout+jwt", c.Type)
	assert.Equal(t, testnode.Issuer, c.Issuer)
	assert.Equal(t, []string{"web"}, c.Audience)
	assert.Equal(t, "u1", said.Sub)
	assert.Equal(t, "s1", said.Sid)
	assert.Empty(t, said.Nonce)
	assert.LessOrEqual(t, c.Expires-c.IssuedAt, int64(120))
	assert.NotEmpty(t, c.JTI)
	assert.NotNil(t, said.Events["http://schemas.openid.net/event/backchannel-logout"])

	hint, err := keys.ParseHint(n.FSM.View(), "default", token)
	assert.Nil(t, hint, "a logout token passes for an ID token")
	assert.NoError(t, err, "a logout token passes for an ID token")
}

// TestASlowApplicationHoldsUpNobody checks that an unresponsive application does not delay logout tokens
// for others, however many of its sessions end.
func TestASlowApplicationHoldsUpNobody(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := testnode.New(t, testnode.Options{})
		for _, id := range []string{"dead", "good"} {
			n.MustPropose(t, &command.PutClient{
				Client: &state.Client{Tenant: "default", Id: id, BackchannelLogoutUri: "https://" + id + ".example/"},
			})
		}

		told := make(chan struct{}, 1)
		hold := make(chan struct{})
		notifier, _, stop := startNotifier(t, n, func(ctx context.Context, at string, _ url.Values) error {
			if at == "https://good.example/" {
				told <- struct{}{}
				return nil
			}
			select { // takes the connection and never answers
			case <-hold:
			case <-ctx.Done():
			}
			return errors.New("no answer")
		})
		defer stop()
		defer close(hold)

		for i := range 200 {
			notifier.NotifyLogout(n.FSM.View(), &state.Session{Tenant: "default", Id: strconv.Itoa(i), User: "u1"}, []string{"dead"})
		}
		notifier.NotifyLogout(n.FSM.View(), &state.Session{Tenant: "default", Id: "s1", User: "u1"}, []string{"good"})

		select {
		case <-told:
		case <-time.After(8 * time.Second): // less than the delivery timeout
			t.Error("an application waits for its logout behind those of one that does not answer")
		}
	})
}

func TestManySessionsDoNotKeepOneFromEnding(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	n.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "web", BackchannelLogoutUri: "https://web.example/"}})
	const sessions, named = 300, 256
	hold, told := make(chan struct{}), make(chan string, sessions)
	notifier, _, stop := startNotifier(t, n, func(_ context.Context, _ string, form url.Values) error {
		<-hold
		told <- form.Get("logout_token")
		return nil
	})
	defer stop()
	for i := range sessions {
		notifier.NotifyLogout(n.FSM.View(), &state.Session{Tenant: "default", Id: strconv.Itoa(i), User: "u1"}, []string{"web"})
	}
	close(hold)
	forAll := 0
	for range named + 1 {
		token, err := verify.Parse(testwait.Receive(t, "a logout token", told))
		require.NoError(t, err)
		if !strings.Contains(token.Claims.Raw, `"sid"`) {
			forAll++
		}
	}
	assert.Equal(t, 1, forAll)
}
