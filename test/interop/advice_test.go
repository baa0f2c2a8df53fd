package interop

import (
	"bufio"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestFollowingOnlyTheChecksAdvice plays an administrator who has one client for machines and one for users, and who runs no other
// commands than those that the check prints.
func TestFollowingOnlyTheChecksAdvice(t *testing.T) {
	testsuite.Join(t, "key-managers")
	requirePrograms(t, "python3", "node", "npm")
	const ready = "Machines and users can call your APIs"
	for _, tt := range []struct {
		server   realServer
		variable string
		verdict  string   // with which the last check begins
		says     []string // on the way
	}{
		{toolkit, "REGISTRATION=off", ready, []string{"user_marks=auth_time,amr,sid,username"}},
		{allauth, "FORMAT=opaque", ready, []string{"her name ann does not reach her token", "user_claims=sub"}},
		{allauth, "FORMAT=jwt", ready, []string{"applications must repeat resource in each token request"}},
		{allauth, "REGISTRATION=open", ready, []string{"token_endpoint_auth_method=client_secret_post"}},
		{allauth, "INTROSPECTION=own", "This key manager is not ready", []string{"it may show a client only its own tokens"}},
		{oidcProvider, "FORMAT=jwt", ready, []string{"applications must repeat resource in each token request"}},
		{canaille, "", ready, []string{"the token is RS512, but its key counts as RS256", "initial_access_token"}},
	} {
		t.Run(tt.server.name+" "+tt.variable, func(t *testing.T) {
			tt.server.env = strings.Fields(tt.variable)
			s, c := newScenario(t), tt.server.start(t)
			a := s.newAdministrator(c)

			last := a.follow("keyraft key-manager check corp")

			require.True(t, strings.Contains(last, "\n"+tt.verdict) || strings.HasPrefix(last, tt.verdict), "the last check:\n%s", last)
			for _, text := range tt.says {
				assert.Contains(t, a.seen, text)
			}
			if tt.verdict == ready {
				s.callAsMachineAndUser(c)
			}
		})
	}
}

// administrator pastes commands into a shell.
type administrator struct {
	*scenario
	user      *login
	variables map[string]string // what she knows
	seen      string            // all output so far
}

// newAdministrator creates the API orders and the key manager corp, as the guide says.
func (s *scenario) newAdministrator(c candidate) *administrator {
	secretFile := filepath.Join(s.t.TempDir(), "secret")
	require.NoError(s.t, os.WriteFile(secretFile, []byte(c.web.Secret), 0o600))
	a := &administrator{scenario: s, user: c.login, variables: map[string]string{
		"CLIENT_ID": "machine", "SECRET_FILE": secretFile, "USER_CLIENT_ID": "web", "USER_SECRET_FILE": secretFile, "REDIRECT_URI": callback,
		"AUDIENCE": ordersAudience, "SCOPE": "read",
	}}

	connection := " --connection client_id=keyraft --connection client_secret=" + c.web.Secret
	_, err := a.run("keyraft key-manager create corp " + c.issuer + connection)
	require.NoError(s.t, err)
	s.do(http.MethodPost, "/admin/v1/apis", map[string]any{
		"name": "orders", "audience": ordersAudience, "subscription": "open", "key_managers": []string{"corp"}, "open_to": []string{"corp"},
		"operations": []map[string]any{
			{"path": "/mine", "scopes": []string{"read"}, "users_only": true}, {"path": "/*", "scopes": []string{"read"}},
		},
	}, nil)
	return a
}

// follow runs a check, saves what it proposes, and goes on with the first further command that she can fill in and has not tried with
// these settings. It returns the output of the check that leaves none.
func (a *administrator) follow(check string) string {
	const patience = 12
	var tried []string
	for range patience {
		output, _ := a.run(check) // it fails until all is well
		tried = append(tried, check)
		for _, command := range commandsUnder("proposed settings:", output) {
			a.change(command)
			tried = nil
		}

		further := slices.DeleteFunc(commandsUnder("to go further:", output), func(command string) bool {
			return !a.canFillIn(command) || slices.Contains(tried, command)
		})
		switch {
		case len(further) == 0:
			return output
		case strings.HasPrefix(further[0], "keyraft key-manager check "):
			check = further[0]
		default:
			a.change(further[0])
			tried = nil
		}
	}
	require.FailNow(a.t, "the advice goes in circles")
	return ""
}

func (a *administrator) change(command string) {
	_, err := a.run(command + " --yes")
	require.NoError(a.t, err, command)
}

var shellVariable = regexp.MustCompile(`\$([A-Z_]+)`)

func (a *administrator) canFillIn(command string) bool {
	return !slices.ContainsFunc(shellVariable.FindAllStringSubmatch(command, -1), func(found []string) bool {
		return a.variables[found[1]] == ""
	})
}

// commandsUnder returns the commands in the paragraph with this heading.
func commandsUnder(heading, output string) (commands []string) {
	_, rest, _ := strings.Cut(output, "\n"+heading+"\n")
	paragraph, _, _ := strings.Cut(rest, "\n\n")
	for line := range strings.Lines(paragraph) {
		if strings.HasPrefix(line, "  keyraft ") {
			commands = append(commands, strings.TrimSpace(line))
		}
	}
	return commands
}

// run returns a command's output. It signs in at a URL that the command prints, and takes the browser's last address back.
func (a *administrator) run(command string) (string, error) {
	cmd := a.shell(command)
	for name, value := range a.variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	keyboard, err := cmd.StdinPipe()
	require.NoError(a.t, err)
	lines, err := cmd.StdoutPipe()
	require.NoError(a.t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(a.t, cmd.Start())

	var output strings.Builder
	for scanner := bufio.NewScanner(lines); scanner.Scan(); {
		line := scanner.Text()
		output.WriteString(strings.Replace(line, "even if it shows an error: ", "\n", 1) + "\n")
		if !strings.HasPrefix(line, "  http") {
			continue
		}

		end := a.user.signIn(a.t, strings.TrimSpace(line))
		if strings.HasPrefix(end, callback) {
			_, err = fmt.Fprintln(keyboard, end)
			require.NoError(a.t, err)
			continue
		}
		resp, err := http.Get(end)
		require.NoError(a.t, err)
		require.NoError(a.t, resp.Body.Close())
	}

	a.t.Logf("$ %s\n%s", command, &output)
	a.seen += output.String()
	return output.String(), cmd.Wait()
}

// callAsMachineAndUser gets tokens as the company's applications would, and sends them to the real gateway.
func (s *scenario) callAsMachineAndUser(c candidate) {
	var manager struct{ Endpoints map[string]any }
	s.do(http.MethodGet, managerPath, nil, &manager)
	endpoint := manager.Endpoints["token"].(string)
	getToken := func(k appKey, form url.Values) string {
		var got loginTokens
		require.NoError(s.t, s.tokenEndpoint(endpoint, k).Call(s.t.Context(), http.MethodPost, "", form, &got))
		return got.Access
	}
	expect := func(want int, token, path, what string) {
		var status int
		testwait.Poll(func() bool {
			status, _ = s.askGateway(token, "orders", path)
			return status == want
		})
		assert.Equal(s.t, want, status, what)
	}

	machine := appKey{Client: "machine", Secret: c.web.Secret}
	token := getToken(machine, url.Values{"grant_type": {"client_credentials"}, "scope": {"read"}, "resource": {ordersAudience}})
	expect(http.StatusNoContent, token, "/1", "a machine")
	expect(http.StatusForbidden, token, "/mine", "a machine at an operation for users")
	token = getToken(machine, url.Values{"grant_type": {"client_credentials"}, "scope": {"write"}, "resource": {ordersAudience}})
	expect(http.StatusForbidden, token, "/1", "a machine without the scope")

	user := s.signInAt(c, c.web, manager.Endpoints, []string{"read"}, url.Values{"resource": {ordersAudience}})
	expect(http.StatusNoContent, user.Access, "/mine", "a user")
	expect(http.StatusUnauthorized, user.ID, "/1", "her ID token")
	form := s.tokenParameters(nil)
	form.Set("grant_type", "refresh_token")
	form.Set("refresh_token", user.Refresh)
	expect(http.StatusNoContent, getToken(c.web, form), "/mine", "a user after a refresh")
}
