package cli

import (
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestErrorResponsesAreExplained checks that every server error becomes one line that says what to do.
func TestErrorResponsesAreExplained(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		answer fakeResponse
		noAuth bool
		want   string
	}{
		{name: "a problem document names the field", answer: fakeResponse{status: 422, body: `{"type":"urn:keyraft:error:invalid","code":"invalid","title":"Unprocessable Entity","status":422,"detail":"must be https","field":"redirect_uris"}`},
			want: "keyraft: redirect_uris: must be https (invalid)\n"},
		{name: "no token was given", noAuth: true, answer: fakeResponse{status: 401, body: `{"title":"Unauthorized","status":401,"detail":"a token is needed."}`},
			want: "keyraft: a token is needed; run 'keyraft login', or set KEYRAFT_TOKEN, --token or --token-file (a node prints its admin token at its first start)\n"},
		{name: "a wrong token", answer: fakeResponse{status: 401, body: `{"title":"Unauthorized","status":401,"code":"invalid_token","detail":"unknown token"}`},
			want: "keyraft: unknown token (invalid_token); check KEYRAFT_TOKEN, --token or --token-file\n"},
		{name: "a token without the right", answer: fakeResponse{status: 403, body: `{"error":"insufficient_scope","error_description":"scope keyraft:admin is needed"}`},
			want: "keyraft: scope keyraft:admin is needed (insufficient_scope); use a token that has the required permission\n"},
		{name: "no quorum", answer: fakeResponse{
			status: 503, body: `{"error":"temporarily_unavailable","error_description":"no leader"}`, header: map[string]string{"Retry-After": "5"},
		},
			want: "keyraft: no leader (temporarily_unavailable); try again in 5s\n"},
		{name: "an outcome that nobody knows", answer: fakeResponse{status: 503, body: `{"code":"outcome_unknown","title":"Service Unavailable"}`},
			want: "keyraft: Service Unavailable (outcome_unknown)\n"},
		{name: "a proxy's page", answer: fakeResponse{status: 502, body: `<html>bad gateway</html>`}, want: "answered 502 Bad Gateway without saying why; if it is not a Keyraft node, set --addr or KEYRAFT_ADDR\n"},
		{
			name: "a redirect is not followed", answer: fakeResponse{status: 302, header: map[string]string{"Location": "https://elsewhere/"}},
			want: "answered 302 Found to https://elsewhere/, which is not followed",
		},
		{name: "something else answers", answer: fakeResponse{status: 200, body: `hello`}, want: "answered with something that is not JSON; is it a Keyraft node?"},
		{name: "control characters are taken out", answer: fakeResponse{status: 400, body: `{"detail":"a\u001b[2J\nb"}`}, want: "keyraft: a [2J b\n"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode(t, map[string][]fakeResponse{"GET /admin/v1/clients/x": {tt.answer}})
			env := map[string]string{}
			if tt.noAuth {
				env["KEYRAFT_TOKEN"] = ""
			}

			got := n.runCLI(t, cliCall{args: []string{"client", "get", "x"}, env: env})
			assert.Equal(t, 1, got.code)
			assert.Contains(t, got.err, tt.want)
			assert.Equal(t, 1, strings.Count(got.err, "\n"), "not one line on standard error alone")
			assert.Empty(t, got.out, "not one line on standard error alone")
			assert.NotContains(t, got.err, adminSecret, "not one line on standard error alone")
		})
	}
}

// TestUnavailableNodeIsRetried checks that a 503 with Retry-After is retried with the same idempotency key. An election
// therefore neither fails a command nor applies it twice.
func TestUnavailableNodeIsRetried(t *testing.T) {
	t.Parallel()
	busy := fakeResponse{503, `{"error":"temporarily_unavailable","error_description":"no leader"}`, map[string]string{"Retry-After": "0"}}
	n := newFakeNode(t, map[string][]fakeResponse{"POST /admin/v1/clients": {busy, busy, {201, clientResponse, nil}}})
	got := n.runCLI(t, cliCall{args: []string{"client", "create", "--name", "a"}, timeout: 20 * time.Second})
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "orders")
	all := n.requests()
	require.Len(t, all, 3)
	for _, r := range all[1:] {
		assert.Equal(t, all[0].Header.Get("Idempotency-Key"), r.Header.Get("Idempotency-Key"), "the retry is another request")
		assert.Equal(t, all[0].Body, r.Body, "the retry is another request")
	}
}

func TestDownloadsHonourRetryAfter(t *testing.T) {
	t.Parallel()
	busy := func(seconds string) fakeResponse {
		return fakeResponse{503, `{"error":"temporarily_unavailable","error_description":"too many lists"}`, map[string]string{"Retry-After": seconds}}
	}
	gone := fakeResponse{409, `{"code":"conflict","detail":"the third answer"}`, nil}

	for line, request := range map[string]string{
		"audit export":                     "GET /admin/v1/audit/export",
		"statement orders --month 2026-01": "GET /admin/v1/apis/~b3JkZXJz/statement?month=2026-01",
		"operator snapshot save -":         "GET /admin/v1/cluster/snapshot",
	} {
		call := cliCall{args: strings.Fields(line), timeout: time.Hour}
		n := newFakeNode(t, map[string][]fakeResponse{request: {busy("0"), busy("0"), gone}})
		assert.Contains(t, n.runCLI(t, call).err, "the third answer", line)

		n = newFakeNode(t, map[string][]fakeResponse{request: {busy("7200"), gone}})
		assert.Contains(t, n.runCLI(t, call).err, "too many lists", "%s must not wait beyond its time", line)
	}
}

func TestConnectionErrorsAreExplained(t *testing.T) {
	t.Parallel()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := closed.Addr().String()
	require.NoError(t, closed.Close())

	plain := newFakeNode(t, nil)
	tlsNode := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(clientResponse))
	}))
	tlsNode.Config.ErrorLog = log.New(io.Discard, "", 0) // the refused handshakes of this test
	tlsNode.StartTLS()
	t.Cleanup(tlsNode.Close)
	cacert := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(cacert, pemOf(tlsNode.Certificate()), 0o600))

	for _, tt := range []struct {
		name string
		args []string
		code int
		want string
	}{
		{"nothing listens", []string{"--addr", addr}, 1, "nothing listens at http://" + addr + "; start a node with 'keyraft server --dev', or point --addr or KEYRAFT_ADDR to one"},
		{"https to plain HTTP", []string{"--addr", strings.Replace(plain.URL, "http:", "https:", 1)}, 1, "speaks plain HTTP; use http://"},
		{"an unknown authority", []string{"--addr", tlsNode.URL}, 1, "name it with --cacert or KEYRAFT_CACERT"},
		{"the authority is named", []string{"--addr", tlsNode.URL, "--cacert", cacert}, 0, "orders"},
		{"an address that is none", []string{"--addr", "ftp://x"}, 2, "is not a URL with http or https"},
		{"an address with a password in it", []string{"--addr", "http://a:hunter2@x"}, 2, "has a user, a query or a fragment"},
		{"a CA file that is not there", []string{"--cacert", "nowhere.pem"}, 2, "name a readable file"},
		{"a token file that is not there", []string{"--token-file", "nowhere"}, 2, "name a readable file"},
		{"two tokens", []string{"--token-file", cacert, "--token", "x"}, 2, "keep one"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := cliCall{args: append([]string{"client", "get", "orders"}, tt.args...)}.run(t)
			assert.Equal(t, tt.code, got.code, "%q", got.out+got.err)
			assert.Contains(t, got.out+got.err, tt.want)
			assert.NotContains(t, got.err, "hunter2", "a password is shown")
		})
	}
}

func TestRefusedConnectionOnWindows(t *testing.T) {
	a := &api{nodes: []string{defaultAddr}}
	err := a.explainConnError(&net.OpError{Op: "dial", Err: os.NewSyscallError("connectex", errRefusedOnWindows)})
	assert.ErrorContains(t, err, "nothing listens")
}

func pemOf(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}
