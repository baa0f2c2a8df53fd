package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// workstation is a user's machine, with a home folder and without an admin token.
type workstation struct {
	*testing.T
	node *apitest.Node
	env  map[string]string

	ahead *atomic.Int64 // how far the node's clock is
	totp  string        // the secret of her authenticator, once she has one
}

func newWorkstation(t *testing.T, roles ...string) *workstation {
	ahead := new(atomic.Int64)
	node := apitest.StartWith(t, map[string]string{"dev": "true"}, func(cfg *server.Config) {
		cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	node.Admin(t).Expect(201, "POST", "/admin/v1/users", map[string]any{"username": "dana", "password": shopperPassword, "roles": roles})
	return &workstation{T: t, node: node, env: map[string]string{"KEYRAFT_ADDR": node.URL, "HOME": t.TempDir()}, ahead: ahead}
}

func (w *workstation) keyraft(args ...string) cliResult {
	return cliCall{args: args, env: w.env}.run(w.T)
}

func (w *workstation) lookUp(name string) (string, bool) { return w.env[name], w.env[name] != "" }

func (w *workstation) file() loginFile { return findLoginFile(console{Env: w.lookUp}) }

func (w *workstation) savedLogin() *savedLogin {
	all, err := w.file().read()
	require.NoError(w, err)
	require.Len(w, all, 1)
	return all[0]
}

// logIn runs "keyraft login", and answers the login page and the consent page.
func (w *workstation) logIn(decision string) cliResult {
	var out, errs syncBuffer
	browse := func(address string) {
		browser := testbrowser.New(http.DefaultClient, w.node.URL, func() string { return w.node.URL })
		page := browser.Open(w, strings.TrimPrefix(address, w.node.URL))
		page = browser.SubmitForm(w, page, "username", "dana", "password", shopperPassword)
		if w.totp != "" {
			page = browser.SubmitTo(w, page, "/factor", "code", testfactor.CodeAt(w, w.totp, time.Now().Add(time.Duration(w.ahead.Load()))))
		}
		if page.Header.Get("Location") == "" {
			page = browser.SubmitForm(w, page, "decision", decision)
		}

		back := page.Redirect(w)
		go func() {
			for _, target := range []string{strings.Replace(back, "state=", "state=forged", 1), back} {
				if resp, err := http.Get(target); err == nil { //nolint:noctx // the command ends it
					_ = resp.Body.Close()
				}
			}
		}()
	}
	code := run(w.Context(), []string{"login"}, console{Out: &out, Err: &errs, Env: w.lookUp, OpenBrowser: browse}, deps{})
	return cliResult{code, out.String(), errs.String()}
}

func TestALoginGivesHerRolesUntilTheLogout(t *testing.T) {
	t.Parallel()
	w := newWorkstation(t, "api-developer")
	assert.Contains(t, w.keyraft("api", "list").err, "keyraft login")

	login := w.logIn("allow")
	require.Zero(t, login.code, login.err)
	assert.Contains(t, login.err, w.node.URL+"/oauth2/authorize?")
	assert.Equal(t, "keyraft:apis", w.savedLogin().Scope)
	info, err := os.Stat(string(w.file()))
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o600), info.Mode())

	created := w.keyraft("api", "create", "orders", "--context", "/orders")
	assert.Zero(t, created.code, created.err)
	assert.Equal(t, 1, w.keyraft("user", "list").code)
	assert.Zero(t, w.keyraft("user", "list", "--token", w.node.AdminToken()).code, "a given token wins")
	w.node.Admin(t).Expect(201, "POST", "/admin/v1/tenants", map[string]any{"id": "acme"})
	assert.Contains(t, w.keyraft("api", "list", "--tenant", "acme").err, "run 'keyraft login', or set", "it is for one tenant")

	first := w.savedLogin()
	require.Zero(t, w.logIn("allow").code)
	second := w.savedLogin()
	w.node.Admin(t).As("Bearer "+first.Access).Expect(401, "GET", "/admin/v1/apis", nil)
	w.node.Admin(t).As("Bearer "+second.Access).Expect(200, "GET", "/admin/v1/apis", nil)

	assert.Contains(t, w.keyraft("logout").out, "Signed out")
	w.node.Admin(t).As("Bearer "+second.Access).Expect(401, "GET", "/admin/v1/apis", nil)
	left, err := w.file().read()
	require.NoError(t, err)
	assert.Empty(t, left)
	assert.Contains(t, w.keyraft("logout").out, "not signed in")
}

func TestCommandsRefreshALoginOnce(t *testing.T) {
	t.Parallel()
	w := newWorkstation(t, "admin")
	require.Zero(t, w.logIn("allow").code)
	w.node.Admin(t).Expect(200, "PATCH", "/admin/v1/clients/keyraft-cli", map[string]any{"refresh_grace": 0})
	age := func() *savedLogin {
		login := w.savedLogin()
		login.RefreshAt = 0
		require.NoError(t, w.file().write(savedLogins{login}))
		return login
	}

	old := age()
	var commands sync.WaitGroup
	for range 6 {
		commands.Go(func() {
			result := w.keyraft("user", "list")
			assert.Zero(t, result.code, result.err)
		})
	}
	commands.Wait()
	assert.NotEqual(t, old.Refresh, w.savedLogin().Refresh)

	require.Zero(t, w.keyraft("user", "disable", "dana", "--yes", "--confirm-lockout", "--token", w.node.AdminToken()).code)
	assert.Contains(t, w.keyraft("user", "list").err, "keyraft login")
	age()
	assert.Contains(t, w.keyraft("user", "list").err, errLoginEnded.Error())
}

func TestAFailedLoginSavesNothing(t *testing.T) {
	t.Parallel()
	declined := newWorkstation(t, "developer")
	assert.Contains(t, declined.logIn("deny").err, "the login has failed")
	assert.NoFileExists(t, string(declined.file()))

	assert.Contains(t, newWorkstation(t).logIn("allow").err, "has no role")

	declined.node.Admin(t).Expect(200, "PATCH", "/admin/v1/clients/keyraft-cli", map[string]any{"enabled": false})
	assert.Contains(t, declined.keyraft("login").err, "turned off")
}

func TestAnOldLoginIsRenewedWithTheSecondFactor(t *testing.T) {
	t.Parallel()
	w := newWorkstation(t, "admin")
	require.Zero(t, w.logIn("allow").code)
	browser := testbrowser.New(http.DefaultClient, w.node.URL, func() string { return w.node.URL })
	browser.SubmitForm(t, browser.Open(t, "/account"), "username", "dana", "password", shopperPassword)
	page := browser.Open(t, "/account/authenticator")
	w.totp = regexp.MustCompile(`secret=([A-Z2-7]+)`).FindStringSubmatch(page.Text)[1]
	browser.SubmitTo(t, page, "/account/authenticator", "code", testfactor.CodeAt(t, w.totp, time.Now()))
	w.ahead.Store(int64(time.Minute)) // for another code
	require.Zero(t, w.logIn("allow").code)

	w.ahead.Store(int64(20 * time.Minute))
	testwait.Until(t, "the new time", func() bool { return w.keyraft("client", "list").code == 0 })
	refused := w.keyraft("client", "create", "--id", "shop")
	assert.Contains(t, refused.err, "within the last 15 minutes (insufficient_user_authentication); run 'keyraft login' again")

	require.Zero(t, w.logIn("allow").code)
	created := w.keyraft("client", "create", "--id", "shop")
	assert.Zero(t, created.code, created.err)
}

func TestALoginGoesOnlyToItsOwnCluster(t *testing.T) {
	t.Parallel()
	w := newWorkstation(t, "api-developer")
	require.Zero(t, w.logIn("allow").code)
	var requests atomic.Int64
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			requests.Add(1)
		}
	}))
	defer other.Close()

	list := w.keyraft("api", "list", "--addr", other.URL+","+w.node.URL)
	assert.Zero(t, list.code, list.err)
	assert.Contains(t, list.err, "Your login is only for "+w.node.URL)
	assert.Zero(t, w.keyraft("logout", "--addr", other.URL+","+w.node.URL).code)
	assert.Zero(t, requests.Load())
}
