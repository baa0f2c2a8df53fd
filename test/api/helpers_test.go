package api

import (
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// Client extends apitest.Client with the steps that the tests of this package share.
type Client struct {
	apitest.Client
	t *testing.T
}

type Response = apitest.Response

func NewClient(t *testing.T, base, auth string) *Client {
	return &Client{*apitest.NewClient(t, base, auth), t}
}

func (c *Client) As(auth string) *Client { return &Client{*c.Client.As(auth), c.t} }

func (c *Client) AsClient(id, secret string) *Client { return c.As(apitest.BasicAuth(id, secret)) }

func (c *Client) Via(client *http.Client) *Client { return &Client{*c.Client.Via(client), c.t} }

// adminOf returns a client that sends the node's admin token.
func adminOf(t *testing.T, node *apitest.Node) *Client { return &Client{*node.Admin(t), t} }

// startCluster runs three nodes and returns an admin client for each.
func startCluster(t *testing.T) (admins []*Client) {
	t.Helper()
	for _, admin := range apitest.StartCluster(t) {
		admins = append(admins, &Client{*admin, t})
	}
	return admins
}

type cliResult struct {
	code     int
	out, err string
}

// runCLI runs the keyraft program with the URL and token of c.
func (c *Client) runCLI(args ...string) cliResult {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), testsuite.Keyraft(c.t), args...)
	for name, value := range c.Env() {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NotNil(c.t, cmd.ProcessState, "%v", err)
	return cliResult{cmd.ProcessState.ExitCode(), string(out), stderr.String()}
}

// expectCLI runs the keyraft program, requires an exit code and returns the standard output.
func (c *Client) expectCLI(code int, args ...string) string {
	c.t.Helper()
	r := c.runCLI(args...)
	if r.code != code {
		c.t.Fatalf("keyraft %s: code %d\n%s%s", strings.Join(args, " "), r.code, r.out, r.err)
	}
	return r.out
}

func (c *Client) forTenant(id string) *Client { return NewClient(c.t, c.BaseURL+"/t/"+id, c.Auth) }

// sendJSON is like Send, but requires a response body that is empty or a JSON object.
func (c *Client) sendJSON(method, path string, body any, header ...string) (int, map[string]any) {
	c.t.Helper()
	r := c.Send(method, path, body, header...)
	return r.Status, requireJSON(c.t, r)
}

// expectJSON is like Expect, but requires a response body that is empty or a JSON object.
func (c *Client) expectJSON(status int, method, path string, body any, header ...string) map[string]any {
	c.t.Helper()
	return requireJSON(c.t, c.Expect(status, method, path, body, header...))
}

func requireJSON(t *testing.T, r Response) map[string]any {
	t.Helper()
	if r.Body != "" && r.JSON == nil {
		t.Fatalf("%d without a JSON object: %s", r.Status, r.Body)
	}
	return r.JSON
}

func statusAndBody(r Response) (int, string) { return r.Status, r.Body }

// newForm builds a form from pairs of name and value. A later pair replaces an earlier pair.
func newForm(pairs ...string) url.Values {
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	return form
}

// overrideForm sets pairs of name and value in form. An empty value removes the parameter.
func overrideForm(form url.Values, pairs []string) url.Values {
	for pair := range slices.Chunk(pairs, 2) {
		form.Del(pair[0])
		if pair[1] != "" {
			form.Set(pair[0], pair[1])
		}
	}
	return form
}

func requirePrefix(t *testing.T, prefix, got string) {
	t.Helper()
	require.True(t, strings.HasPrefix(got, prefix), "got %q, want the prefix %q", got, prefix)
}
