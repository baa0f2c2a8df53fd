package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/internal/oauth"
)

const cliLoginPath = "/portal/cli-login"

// browserTimeout is how long "keyraft login" waits for the user.
const browserTimeout = 10 * time.Minute

var errNoRole = errors.New("your account has no role for the command line; ask an administrator for developer, api-developer or admin")

func newLoginCommand(c console) *cobra.Command {
	var b browserLogin
	cmd := &cobra.Command{
		Use:   "login",
		Short: "Sign in through the browser, for the commands that follow",
		Long: `Sign in through the browser. Later commands for this cluster and tenant act as you, with
what your roles allow, unless they get an admin token. Changes that need a login within the
last 15 minutes tell you to run this command again.

The tokens are kept in keyraft/logins.json in your folder for configuration, which only you
can read. The browser must reach this machine at 127.0.0.1; over ssh, forward --port.`,
		Example: "  keyraft login --addr https://auth.example.com\n  keyraft login --tenant acme --no-browser --port 8250",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if b.api, err = newAPI(cmd, c); err != nil {
				return err
			}
			return b.run(cmd.Context())
		},
	}
	addAddressFlags(cmd)
	cmd.Flags().BoolVar(&b.onlyPrints, "no-browser", false, "only print the address to open")
	cmd.Flags().Uint16Var(&b.port, "port", 0, "port on 127.0.0.1 to which the browser returns; by default, a free one")
	return cmd
}

func newLogoutCommand(c console) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "logout",
		Short:   "Revoke and forget the tokens of 'keyraft login'",
		Example: "  keyraft logout\n  keyraft logout --tenant acme",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			a, err := newAPI(cmd, c)
			if err != nil {
				return err
			}
			return a.logOut(cmd.Context())
		},
	}
	addAddressFlags(cmd)
	return cmd
}

// browserLogin is one run of the authorization code grant with PKCE and a loopback redirect (RFC 8252 §7.3).
type browserLogin struct {
	*api
	onlyPrints bool
	port       uint16
}

func (b *browserLogin) run(ctx context.Context) error {
	file := findLoginFile(b.io)
	if file == "" {
		return errors.New("there is no folder to keep the login in; set HOME or XDG_CONFIG_HOME")
	}
	if _, err := file.read(); err != nil { // before she types her password
		return err
	}

	form, err := b.authorize(ctx)
	if err != nil {
		return err
	}
	fresh, err := b.requestLogin(ctx, form)
	if err != nil {
		return err
	}
	if fresh.Scope == "" {
		return errors.Join(errNoRole, b.revokeLogin(ctx, fresh))
	}

	var replaced *savedLogin
	err = file.update(ctx, b.api, func(old *savedLogin) (*savedLogin, error) {
		replaced = old
		return fresh, nil
	})
	if err != nil {
		return err
	}
	if replaced != nil {
		if err := b.revokeLogin(ctx, replaced); err != nil {
			b.io.warn("Your earlier login was not revoked: " + err.Error())
		}
	}

	if b.io.getenv("KEYRAFT_TOKEN") != "" {
		b.io.warn("KEYRAFT_TOKEN is set, and commands use it instead of this login until you unset it.")
	}
	if b.out.json {
		return b.out.value(map[string]string{"server": b.currentNode() + b.prefix, "scope": fresh.Scope})
	}
	return b.out.write(oneLine(fmt.Sprintf("Signed in at %s with the scopes %s.", b.currentNode()+b.prefix, fresh.Scope)) + "\n")
}

// authorize sends the user to the login page, and returns the token request for her code.
func (b *browserLogin) authorize(ctx context.Context) (url.Values, error) {
	answer, err := b.call(ctx, request{method: http.MethodGet, path: cliLoginPath})
	if err != nil {
		return nil, err
	}
	var server struct {
		Issuer   string `json:"issuer"`
		Endpoint string `json:"authorization_endpoint"`
	}
	err = json.Unmarshal(answer, &server)
	if err != nil || !strings.HasPrefix(server.Endpoint, "https://") && !strings.HasPrefix(server.Endpoint, "http://") {
		return nil, fmt.Errorf("%s names no login page; is it a Keyraft node? Set --addr or KEYRAFT_ADDR", b.currentNode())
	}

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", b.port))
	if err != nil {
		return nil, fmt.Errorf("%w; choose another --port", err)
	}
	defer func() { _ = listener.Close() }() // nothing is lost

	redirect := "http://" + listener.Addr().String() + "/callback"
	state := rand.Text()
	verifier := rand.Text() + rand.Text()
	challenge := sha256.Sum256([]byte(verifier))
	b.showLoginPage(server.Endpoint + "?" + url.Values{
		"response_type": {"code"}, "client_id": {oauth.CLIClient}, "redirect_uri": {redirect}, "state": {state},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(challenge[:])}, "code_challenge_method": {"S256"},
		"prompt": {"login"}, // the browser's session may be too old for changes
	}.Encode())

	query, err := awaitRedirect(ctx, listener, state)
	switch {
	case err != nil:
		return nil, err
	case query.Get("iss") != server.Issuer: // RFC 9207
		return nil, errors.New("another server has answered the login; run 'keyraft login' again")
	case query.Get("error") == string(oauth.InvalidScope):
		return nil, errNoRole
	case query.Has("error"):
		return nil, fmt.Errorf("the login has failed: %s", cmp.Or(query.Get("error_description"), query.Get("error")))
	}
	return url.Values{
		"grant_type": {string(oauth.GrantAuthorizationCode)}, "code": {query.Get("code")},
		"redirect_uri": {redirect}, "code_verifier": {verifier},
	}, nil
}

// showLoginPage always prints the address, because nothing tells whether a browser has really opened.
func (b *browserLogin) showLoginPage(address string) {
	b.io.warn("Sign in with your browser. If none opens, open this address:\n\n  " + oneLine(address) + "\n")
	if !b.onlyPrints && b.io.OpenBrowser != nil {
		b.io.OpenBrowser(address)
	}
}

// openBrowser starts the program in BROWSER, or else the system's browser, and does not wait for it.
func (c console) openBrowser(address string) {
	command := []string{"xdg-open"}
	switch chosen := c.getenv("BROWSER"); {
	case chosen != "":
		command = []string{chosen}
	case runtime.GOOS == "darwin":
		command = []string{"open"}
	case runtime.GOOS == "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler"}
	}

	browser := exec.CommandContext(context.Background(), command[0], append(command[1:], address)...) // it outlives the command
	go func() { _ = browser.Run() }()                                                                 // the address is printed too
}

// awaitRedirect returns the query with which the browser comes back. Any web page can send requests to the port, so one with
// another state changes nothing.
func awaitRedirect(ctx context.Context, listener net.Listener, state string) (url.Values, error) {
	queries := make(chan url.Values, 1)
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		if r.URL.Path != "/callback" || subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(state)) != 1 {
			http.Error(w, "This is not the login that your terminal waits for.", http.StatusBadRequest)
			return
		}

		text := "You can close this window, and go on in your terminal.\n"
		if query.Has("error") {
			text = "You are not signed in. Your terminal says why.\n"
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Content-Length", fmt.Sprint(len(text))) // so the page is complete when the server closes
		_, _ = io.WriteString(w, text)                          // the login does not depend on it
		_ = http.NewResponseController(w).Flush()
		select {
		case queries <- query:
		default:
		}
	})
	go func() { _ = server.Serve(listener) }() // it ends with Close
	defer func() { _ = server.Close() }()

	select {
	case query := <-queries:
		return query, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(browserTimeout):
		return nil, errors.New("nobody has signed in within 10 minutes; run 'keyraft login' again")
	}
}

// requestLogin sends a token request as the command line's client.
func (a *api) requestLogin(ctx context.Context, form url.Values) (*savedLogin, error) {
	answer, err := a.callAsCLIClient(ctx, "/oauth2/token", form)
	if err != nil {
		return nil, err
	}
	var tokens struct {
		savedLogin
		ExpiresIn int64 `json:"expires_in"`
	}
	if err := json.Unmarshal(answer, &tokens); err != nil || tokens.Access == "" {
		return nil, fmt.Errorf("%s has answered without a token; is it a Keyraft node?", a.currentNode())
	}

	login := tokens.savedLogin
	login.Nodes = a.nodes
	login.Prefix = a.prefix
	login.RefreshAt = time.Now().Unix() + tokens.ExpiresIn*3/4
	return &login, nil
}

func (a *api) revokeLogin(ctx context.Context, login *savedLogin) error {
	issuer := *a
	issuer.nodes = login.keepOwn(a.nodes)
	_, err := issuer.callAsCLIClient(ctx, "/oauth2/revoke", url.Values{"token": {cmp.Or(login.Refresh, login.Access)}})
	if codeOf(err) == string(oauth.InvalidClient) { // its tokens have ended with the client
		return nil
	}
	return err
}

func (a *api) callAsCLIClient(ctx context.Context, path string, form url.Values) (json.RawMessage, error) {
	form.Set("client_id", oauth.CLIClient)
	return a.callPatiently(ctx, request{method: http.MethodPost, path: path, form: form, basic: true})
}

// logOut keeps the login unless the server has revoked it, so that the user can try again.
func (a *api) logOut(ctx context.Context) error {
	file := findLoginFile(a.io)
	logins, err := file.read()
	if err != nil {
		return err
	}
	if logins.find(a.nodes, a.prefix) == nil {
		return a.printSummary(nil, "You are not signed in at "+a.currentNode()+a.prefix+".")
	}

	err = file.update(ctx, a, func(old *savedLogin) (*savedLogin, error) {
		if old == nil {
			return nil, nil
		}
		return nil, a.revokeLogin(ctx, old)
	})
	if err != nil {
		return fmt.Errorf("you are still signed in: %w", err)
	}
	return a.printSummary(nil, "Signed out at "+a.currentNode()+a.prefix+".")
}
