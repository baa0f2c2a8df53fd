// Package contract is the conformance test suite for key manager connectors. Run it against the real server
// or an equally strict fake. A proxy between connector and server injects delays, invalid or endless
// responses, and outages.
//
//	func TestContract(t *testing.T) {
//		contract.Run(t, contract.Subject{Vendor: mine.Vendor(), Server: url, Config: …})
//	}
package contract

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/keymanagers"
)

// Subject describes the connector under test and its server.
type Subject struct {
	Vendor keymanagers.Vendor
	Server string // its URL, http://127.0.0.1:port
	// Config returns the connector configuration for a server at the URL base.
	Config func(base string) keymanagers.Config
	// Wrong holds credentials that the server must reject. It is nil if the server requires none.
	Wrong keymanagers.Settings

	Client  keymanagers.Client // template for test clients; the suite sets unique names
	Scopes  []string           // existing scopes to request in tokens
	Roles   []string           // existing roles to bind a scope to
	NoRole  string             // a missing role that the connector must reject; "" skips this check
	Changed func(*keymanagers.Client)
	// Foreign changes a client setting that connectors do not manage. The returned function reports whether
	// the change is still present.
	Foreign func(t *testing.T, id string) (isUnchanged func() bool)
	// NewUser creates a user who is signed in, for a keymanagers.UserKeeper.
	NewUser func(t *testing.T) User

	Nameless  bool // the server cannot find a client by name
	OldSecret bool // the old secret stays valid after a rotation, by design
	JWT       bool // introspection does not reflect revocations
	Plugin    bool // a plug-in, which handles retries itself
}

// Run runs the conformance tests for a connector as subtests of t.
func Run(t *testing.T, s Subject) {
	x := &suite{Subject: s, proxy: NewProxy(t, s.Server)}
	t.Run("client lifecycle", x.testLifecycle)
	t.Run("creating twice gives one client", x.testCreateTwice)
	t.Run("a lost response leaves one client", x.testLostResponse)
	t.Run("a secret is rotated", x.testRotateSecret)
	t.Run("a token is issued, introspected and revoked", x.testTokens)
	t.Run("scopes are registered", x.testScopes)
	t.Run("clients are listed", x.testList)
	t.Run("a user is found and signed out", x.testUsers)
	t.Run("unknown clients are reported", x.testUnknownClient)
	t.Run("wrong credentials are reported", x.testWrongCredentials)
	t.Run("server faults are reported", x.testServerFaults)
	t.Run("throttling is obeyed", x.testThrottling)
}

type suite struct {
	Subject
	proxy *Proxy
}

// newConnector creates a fresh connector with the given setting overrides and timeout per HTTP attempt.
// Faults injected in one test therefore do not affect the next.
func (x *suite) newConnector(t *testing.T, with keymanagers.Settings, attempt time.Duration) keymanagers.Connector {
	t.Helper()
	cfg := x.Config(x.proxy.URL)
	cfg.Name = "under-test"
	settings := keymanagers.Settings{}
	for _, from := range []keymanagers.Settings{cfg.Settings, with} {
		maps.Copy(settings, from)
	}
	for name := range settings {
		if !slices.ContainsFunc(x.Vendor.Connection, func(f keymanagers.Field) bool { return f.Name == name }) {
			t.Fatalf("the vendor declares no field %q", name)
		}
	}
	cfg.Settings = settings
	cfg.HTTP = newHTTPClient(t, cfg.Name, attempt)
	c, err := x.Vendor.New(cfg)
	if err != nil {
		t.Fatalf("create a connector: %v", err)
	}
	return c
}

// NewHTTP returns an HTTP client for tests that call the server directly.
func NewHTTP(t testing.TB) *keymanagers.HTTP { return newHTTPClient(t, "the test", 0) }

func newHTTPClient(t testing.TB, name string, attempt time.Duration) *keymanagers.HTTP {
	out := outbound.New(outbound.Config{Loopback: true})
	t.Cleanup(out.Close)
	return keymanagers.NewHTTP(keymanagers.HTTPConfig{Name: name, Outbound: out, Attempt: attempt})
}

// clientSpec returns the test client template with a unique name.
func (x *suite) clientSpec(t *testing.T) keymanagers.Client {
	want := x.Client
	want.Name = "keyraft_" + strings.ToLower(seal.NewSecret().Reveal()[:8]) + "_" + "PRODUCTION"
	t.Logf("client %s", want.Name)
	return want
}

// createClient creates a client on the server and deletes it when the test ends.
func (x *suite) createClient(t *testing.T, c keymanagers.Connector) keymanagers.Client {
	t.Helper()
	want := x.clientSpec(t)
	got, err := c.Create(t.Context(), want)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	got.Settings = mergeSettings(want.Settings, got.Settings)
	t.Cleanup(func() {
		if err := c.Delete(cleanupContext(t), got); err != nil && !errors.Is(err, keymanagers.ErrNoClient) {
			t.Errorf("delete after the test: %v", err)
		}
	})
	return got
}

func (x *suite) testLifecycle(t *testing.T) {
	c := x.newConnector(t, nil, 0)
	want := x.clientSpec(t)
	client, err := c.Create(t.Context(), want)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	if client.ID == "" || client.Secret == "" {
		t.Fatalf("a client without id or secret: %+v", client)
	}
	x.checkClient(t, "created", client, want)

	read, err := c.Read(t.Context(), client)
	if err != nil {
		t.Fatalf("read: %v", err)
	}
	if read.ID != client.ID {
		t.Errorf("read %q, asked for %q", read.ID, client.ID)
	}
	x.checkClient(t, "read", read, want)
	client = withManagement(client, read)

	unchanged := func() bool { return true }
	if x.Foreign != nil {
		unchanged = x.Foreign(t, client.ID)
	}
	change := want
	change.ID = client.ID
	change.Secret = client.Secret
	change.Management = client.Management
	x.Changed(&change)
	updated, err := c.Update(t.Context(), change)
	if err != nil {
		t.Fatalf("update: %v", err)
	}
	x.checkClient(t, "updated", updated, change)
	client = withManagement(client, updated)
	if read, err = c.Read(t.Context(), client); err != nil {
		t.Fatalf("read after an update: %v", err)
	}
	x.checkClient(t, "read after an update", read, change)
	client = withManagement(client, read)

	change.Name = ""
	change.Secret = client.Secret
	change.Management = client.Management // like a mapped client, which has no stored name
	if updated, err = c.Update(t.Context(), change); err != nil {
		t.Fatalf("update without a name: %v", err)
	}
	client = withManagement(client, updated)
	if read, err = c.Read(t.Context(), client); err != nil || read.Name != want.Name {
		t.Errorf("after an update without a name it is called %q, %v; want %q", read.Name, err, want.Name)
	}
	client = withManagement(client, read)
	if !unchanged() {
		t.Error("an update changed what connectors don't manage")
	}

	for _, time := range []string{"once", "twice"} {
		if err := keymanagers.DeleteClient(t.Context(), c, &client); err != nil {
			t.Fatalf("deleted %s: %v", time, err)
		}
	}
	if _, err := c.Read(t.Context(), client); !errors.Is(err, keymanagers.ErrNoClient) {
		t.Errorf("read what is deleted: %v", err)
	}
}

// checkClient compares a client from the server with the requested client. The server may omit values, but
// must not return different values.
func (x *suite) checkClient(t *testing.T, what string, got, want keymanagers.Client) {
	t.Helper()
	if got.Name != want.Name {
		t.Errorf("%s: name %q, want %q", what, got.Name, want.Name)
	}
	for _, l := range []struct {
		name      string
		got, want []string
	}{{"grant types", got.GrantTypes, want.GrantTypes}, {"redirect URIs", got.RedirectURIs, want.RedirectURIs}} {
		if len(l.got) > 0 && !equal(l.got, l.want) {
			t.Errorf("%s: %s %q, want %q", what, l.name, l.got, l.want)
		}
	}
	for name, values := range want.Settings {
		if current := got.Settings[name]; len(current) > 0 && !equal(current, values) {
			t.Errorf("%s: %s %q, want %q", what, name, current, values)
		}
	}
}

func (x *suite) testCreateTwice(t *testing.T) {
	c := x.newConnector(t, nil, 0)
	first := x.createClient(t, c)
	again := x.Client
	again.Name = first.Name
	if x.Nameless {
		again.ID = first.ID
		again.Secret = first.Secret
		again.Management = first.Management
	}
	second, err := c.Create(t.Context(), again)
	if err != nil {
		t.Fatalf("create again: %v", err)
	}
	if second.ID != first.ID {
		t.Errorf("created twice: %q and %q", first.ID, second.ID)
	}
	first.Management = second.Management
	if second.Secret == "" && !x.Nameless {
		t.Error("the repeated create returned no secret, and the first secret may be lost")
	}
}

// testLostResponse drops each HTTP response of a Create in turn. It checks that a retry results in exactly
// one working client.
func (x *suite) testLostResponse(t *testing.T) {
	if x.Nameless {
		t.Skip("the server cannot find a client by name: documented in docs/guides/apis/connectors.md")
	}

	for at := 1; ; at++ {
		c := x.newConnector(t, nil, 0)
		want := x.clientSpec(t)
		reached := x.proxy.DropResponse(at)
		_, err := c.Create(t.Context(), want)
		x.proxy.ForwardAll()

		client, retryErr := x.newConnector(t, nil, 0).Create(t.Context(), want)
		if retryErr != nil {
			t.Fatalf("response %d lost (%v), create again: %v", at, err, retryErr)
		}

		if l, ok := c.(keymanagers.Lister); ok {
			if n := count(t, l, want.Name); n != 1 {
				t.Errorf("response %d lost: %d clients with that name", at, n)
			}
		}
		if issuer, ok := c.(keymanagers.TokenIssuer); ok {
			client.Settings = mergeSettings(want.Settings, client.Settings)
			if _, err := issuer.Token(t.Context(), client, x.Scopes); err != nil {
				t.Errorf("response %d lost: no token for the recreated client: %v", at, err)
			}
		}

		if err := c.Delete(t.Context(), client); err != nil {
			t.Errorf("delete: %v", err)
		}
		if !reached() {
			return // Create makes fewer calls
		}
	}
}

func count(t *testing.T, l keymanagers.Lister, name string) (n int) {
	t.Helper()
	if err := l.List(t.Context(), func(c keymanagers.Client) error {
		if c.Name == name {
			n++
		}
		return nil
	}); err != nil {
		t.Fatalf("list: %v", err)
	}
	return n
}

func (x *suite) testRotateSecret(t *testing.T) {
	c := x.newConnector(t, nil, 0)
	rotator, ok := c.(keymanagers.SecretRotator)
	if !ok {
		t.Skip("the connector does not support this operation")
	}

	client := x.createClient(t, c)
	old := client
	for range 3 { // some servers hold only two secrets
		next, err := rotator.RotateSecret(t.Context(), client)
		if err != nil {
			t.Fatalf("rotate: %v", err)
		}
		if next.ID != client.ID || next.Secret == "" || next.Secret == client.Secret {
			t.Fatalf("rotated to another client or the same secret")
		}
		client = withManagement(client, next)
		client.Secret = next.Secret
	}

	issuer, ok := c.(keymanagers.TokenIssuer)
	if !ok {
		return
	}
	if _, err := issuer.Token(t.Context(), client, x.Scopes); err != nil {
		t.Errorf("a token with the new secret: %v", err)
	}
	if _, err := issuer.Token(t.Context(), old, x.Scopes); !errors.Is(err, keymanagers.ErrCredentials) && !x.OldSecret {
		t.Errorf("a token with the first secret: %v", err)
	}
}

func (x *suite) testTokens(t *testing.T) {
	c := x.newConnector(t, nil, 0)
	issuer, ok := c.(keymanagers.TokenIssuer)
	if !ok {
		t.Skip("the connector does not support this operation")
	}

	client := x.createClient(t, c)
	token, err := issuer.Token(t.Context(), client, x.Scopes)
	if err != nil {
		t.Fatalf("token: %v", err)
	}
	if token.AccessToken == "" || !strings.EqualFold(token.Type, "bearer") || token.ExpiresIn <= 0 {
		t.Errorf("token %+v", token)
	}

	badClient := client
	badClient.Secret = "not-the-secret-of-anybody"
	if _, err := issuer.Token(t.Context(), badClient, x.Scopes); !errors.Is(err, keymanagers.ErrCredentials) {
		t.Errorf("a token with a wrong secret: %v", err)
	} else if strings.Contains(err.Error(), badClient.Secret.Reveal()) {
		t.Errorf("the error holds the secret: %v", err)
	}

	introspector, ok := c.(keymanagers.Introspector)
	if !ok {
		return
	}
	result, err := introspector.IntrospectToken(t.Context(), token.AccessToken.Reveal())
	if err != nil || !result.Active || len(result.Claims) == 0 {
		t.Fatalf("introspection of a valid token: %+v %v", result, err)
	}
	if result, err := introspector.IntrospectToken(t.Context(), "no-token-at-all"); err != nil || result.Active {
		t.Errorf("introspection of an invalid token: %+v %v", result, err)
	}

	revoker, ok := c.(keymanagers.TokenRevoker)
	if !ok {
		return
	}
	for range 2 {
		if err := revoker.RevokeToken(t.Context(), client, token.AccessToken.Reveal()); err != nil {
			t.Fatalf("revoke: %v", err)
		}
	}
	if result, err := introspector.IntrospectToken(t.Context(), token.AccessToken.Reveal()); err != nil || result.Active && !x.JWT {
		t.Errorf("introspection of a revoked token: %+v %v", result, err)
	}
}

func (x *suite) testScopes(t *testing.T) {
	c := x.newConnector(t, nil, 0)
	r, ok := c.(keymanagers.ScopeRegistrar)
	if !ok {
		t.Skip("the connector does not support this operation")
	}

	const name = "keyraft_orders_read"
	has := func() bool {
		t.Helper()
		all, err := r.ListScopes(t.Context())
		if err != nil {
			t.Fatalf("scopes: %v", err)
		}
		return slices.Contains(all, name)
	}

	for _, put := range []struct {
		description string
		roles       []string
	}{{"See orders", nil}, {"See orders", x.Roles}, {"See orders", x.Roles}, {"See all orders", nil}} {
		if err := r.PutScope(t.Context(), name, put.description, put.roles); err != nil {
			t.Fatalf("put a scope: %v", err)
		}
		if !has() {
			t.Fatal("a scope that was put isn't there")
		}
	}

	if x.NoRole != "" { // without its role binding, a scope is open to all users
		if err := r.PutScope(t.Context(), name, "See all orders", append([]string{x.NoRole}, x.Roles...)); err == nil {
			t.Error("a scope for a role that the server lacks was put")
		}
		const fresh = "keyraft_orders_refund"
		if err := r.PutScope(t.Context(), fresh, "", []string{x.NoRole}); err == nil {
			t.Error("a new scope for a role that the server lacks was put")
		}
		if all, err := r.ListScopes(t.Context()); err != nil || slices.Contains(all, fresh) {
			t.Errorf("a scope without its role is there: %q, %v", all, err)
		}
	}

	for range 2 {
		if err := r.DeleteScope(t.Context(), name); err != nil {
			t.Fatalf("delete a scope: %v", err)
		}
		if has() {
			t.Error("a deleted scope is still there")
		}
	}
}

func (x *suite) testList(t *testing.T) {
	c := x.newConnector(t, nil, 0)
	l, ok := c.(keymanagers.Lister)
	if !ok {
		t.Skip("the connector does not support this operation")
	}
	client := x.createClient(t, c)
	if n := count(t, l, client.Name); n != 1 {
		t.Errorf("%d clients have the created name", n)
	}
	stop := errors.New("enough")
	if err := l.List(t.Context(), func(keymanagers.Client) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("a list that its reader stops: %v", err)
	}
}

func (x *suite) testUnknownClient(t *testing.T) {
	c := x.newConnector(t, nil, 0)
	client, err := c.Create(t.Context(), x.clientSpec(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Delete(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Update(t.Context(), client); !errors.Is(err, keymanagers.ErrNoClient) {
		t.Errorf("update: %v", err)
	}
	if r, ok := c.(keymanagers.SecretRotator); ok {
		if _, err := r.RotateSecret(t.Context(), client); !errors.Is(err, keymanagers.ErrNoClient) {
			t.Errorf("rotate: %v", err)
		}
	}
}

func (x *suite) testWrongCredentials(t *testing.T) {
	if x.Wrong == nil {
		t.Skip("the server requires no credentials")
	}
	c := x.newConnector(t, x.Wrong, 0)
	_, err := c.Create(t.Context(), x.clientSpec(t))
	x.checkError(t, "create", err, keymanagers.ErrCredentials)
	if p, ok := c.(keymanagers.Prober); ok {
		x.checkError(t, "probe", p.ProbeConnection(t.Context()), keymanagers.ErrCredentials)
		if err := x.newConnector(t, nil, 0).(keymanagers.Prober).ProbeConnection(t.Context()); err != nil {
			t.Errorf("probe with the right credentials: %v", err)
		}
	}
}

// checkError checks that err wraps kind, names the key manager and contains no secret.
func (x *suite) checkError(t *testing.T, what string, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Errorf("%s: %v; want: %v", what, err, kind)
		return
	}
	if !strings.Contains(err.Error(), "under-test") {
		t.Errorf("%s: the error doesn't name the key manager: %v", what, err)
	}
	settings := x.Config(x.proxy.URL).Settings
	for _, f := range x.Vendor.Connection {
		for _, from := range []keymanagers.Settings{settings, x.Wrong} {
			if value := from.Get(f.Name); f.Secret && value != "" && strings.Contains(err.Error(), value) {
				t.Errorf("%s: the error holds %s", what, f.Name)
			}
		}
	}
}

func (x *suite) testServerFaults(t *testing.T) {
	client := x.createClient(t, x.newConnector(t, nil, 0))
	inside := &counter{}
	for _, tt := range []struct {
		name  string
		fault http.Handler
		want  error
	}{
		{"500", StatusHandler(http.StatusInternalServerError), keymanagers.ErrUnreachable},
		{"no response", HangHandler(), keymanagers.ErrUnreachable},
		{"the connection breaks", AbortHandler(), keymanagers.ErrUnreachable},
		{"wrong JSON", JSONHandler(`{"client_id": ["`), keymanagers.ErrBadResponse},
		{"an HTML page", JSONHandler(`<html><body>Sign in`), keymanagers.ErrBadResponse},
		{"another kind of JSON", JSONHandler(`"no"`), keymanagers.ErrBadResponse},
		{"an endless response", EndlessHandler(), keymanagers.ErrBadResponse},
		{"a redirect to a private address", inside.redirectHandler(t), keymanagers.ErrBadResponse},
	} {
		t.Run(tt.name, func(t *testing.T) {
			attempt, total := time.Minute, time.Minute
			if errors.Is(tt.want, keymanagers.ErrUnreachable) { // a timeout gives this error too, so it may come early
				attempt = 300 * time.Millisecond
				if x.Plugin { // a plug-in does not know the timeout per attempt
					total = time.Second
				}
			}

			c := x.newConnector(t, nil, attempt)
			x.proxy.InterceptAll(tt.fault)
			defer x.proxy.ForwardAll()

			calls := map[string]func(context.Context, keymanagers.Client) (keymanagers.Client, error){"read": c.Read, "create": c.Create}
			for what, call := range calls {
				ctx, cancel := context.WithTimeout(t.Context(), total)
				target := client
				if what == "create" {
					target = x.clientSpec(t)
				}
				_, err := call(ctx, target)
				cancel()
				x.checkError(t, what, err, tt.want)
			}
		})
	}

	if n := inside.calls.Load(); n != 0 {
		t.Errorf("%d redirects were followed", n)
	}
}

func (x *suite) testThrottling(t *testing.T) {
	c := x.newConnector(t, nil, 0)
	client := x.createClient(t, c)
	if x.Plugin {
		x.proxy.InterceptAll(ThrottleHandler("0"))
		defer x.proxy.ForwardAll()
		_, err := c.Read(t.Context(), client)
		x.checkError(t, "throttled", err, keymanagers.ErrBusy)
		return
	}
	x.proxy.InterceptFirst(1, ThrottleHandler("0"))
	if _, err := c.Read(t.Context(), client); err != nil {
		t.Errorf("throttled once: %v", err)
	}
	x.proxy.InterceptAll(ThrottleHandler("3600"))
	defer x.proxy.ForwardAll()
	_, err := c.Read(t.Context(), client)
	x.checkError(t, "throttled for an hour", err, keymanagers.ErrBusy)
	if e, ok := errors.AsType[*keymanagers.Error](err); !ok || e.RetryAfter != time.Hour {
		t.Errorf("throttled for an hour: %v doesn't say how long", err)
	}
}
