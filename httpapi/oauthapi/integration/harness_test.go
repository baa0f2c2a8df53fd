package integration

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp/fasthttputil"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/tokens"
)

func TestMain(m *testing.M) { testnode.Main(m) }

const (
	issuer     = testnode.Issuer
	gatewayKey = "gateway-credential"
)

// node serves a testEnv through the real HTTP server on an in-memory listener.
type node struct {
	*testEnv
	svc     *testserver.Services
	id      string
	routes  []httpapi.Route
	http    *http.Client
	log     *strings.Builder
	granted atomic.Int64
}

func (n *node) ID() string { return n.id }

// Ask delivers a query about a DPoP proof to another node of the same testEnv.
func (n *node) Ask(ctx context.Context, id, topic string, body []byte) ([]byte, error) {
	if other := n.nodeProofs(id); other != nil && topic == tokens.TopicProofs {
		return other.HandleQuery(ctx, n.id, body)
	}
	return nil, errors.New("that node is gone")
}

// newNode assembles one more node on the state of w.
func newNode(t testing.TB, w *testEnv) *node {
	t.Helper()
	n := &node{testEnv: w, log: new(strings.Builder), id: w.nextID()}
	var err error
	n.svc, err = testserver.Assemble(n, testserver.Config{Now: w.Now, Fetch: w.fetchPublished, ConfigureGrants: func(c *grants.Config) {
		c.Observe = func(g oauth.GrantType, result string) {
			if g == oauth.GrantClientCredentials && result == "ok" {
				n.granted.Add(1)
			}
		}
	}})
	require.NoError(t, err)
	n.svc.SigningKeys.EnsureKey = nil // the tests decide which signing keys exist
	w.registerNode(n.id, n.svc.DPoP)
	deps := n.svc.OAuthDeps()
	deps.Limits = w.limits
	n.routes, err = oauthapi.Routes(deps)
	require.NoError(t, err)
	return n
}

func start(t testing.TB) *node {
	t.Helper()
	w := newTestEnv(t)
	for _, alg := range []string{"ES256", "EdDSA"} {
		row, err := tokens.NewSigningKey(w.ring, "default", alg)
		require.NoError(t, err)
		w.must(t, &command.PutSigningKey{Key: row})
	}
	return serve(t, w)
}

func serve(t testing.TB, w *testEnv, change ...func(*httpapi.Config)) *node {
	t.Helper()
	n := newNode(t, w)
	ln := fasthttputil.NewInmemoryListener()
	cfg := httpapi.Config{
		Routes: n.routes, View: w.View, Translate: oauthapi.TranslateError, Logger: slog.New(slog.NewTextHandler(n.log, nil)),
	}
	for _, fn := range change {
		fn(&cfg)
	}
	n.http = testnode.Serve(t, ln, ln.Dial, cfg)
	return n
}

// response is an HTTP response with its decoded body.
type response struct {
	status int
	header http.Header
	text   string
	json   map[string]any
}

func (resp *response) errorCode() string { s, _ := resp.json["error"].(string); return s }

// expectStatus checks status and error code ("": none).
func (resp *response) expectStatus(t *testing.T, status int, code string) {
	t.Helper()
	assert.Equal(t, status, resp.status, resp.text)
	assert.Equal(t, code, resp.errorCode())
	// on errors too
	assert.Equal(t, "no-store", resp.header.Get("Cache-Control"))
	assert.Empty(t, resp.header.Get("Access-Control-Allow-Origin"), "another origin may read the answer")
}

func (n *node) do(t testing.TB, method, path, body string, header ...string) *response {
	t.Helper()
	if body != "" || method == "POST" {
		header = append([]string{"Content-Type", "application/x-www-form-urlencoded"}, header...)
	}
	got, err := testnode.Send(context.Background(), n.http, method, "http://sts.example"+path, body, header...)
	require.NoError(t, err)
	resp := &response{status: got.Status, header: got.Header, text: string(got.Body)}
	if strings.HasPrefix(resp.text, "{") {
		if err := json.Unmarshal(got.Body, &resp.json); err != nil {
			t.Fatalf("answer %s: %v", resp.text, err)
		}
	}
	return resp
}

func basicAuth(id, secret string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(id)+":"+url.QueryEscape(secret)))
}

// createClient registers a client and returns its secret.
func (n *node) createClient(t testing.TB, r clients.Registration) string {
	return n.createTenantClient(t, "default", r)
}

func (n *node) createTenantClient(t testing.TB, tenant string, r clients.Registration) string {
	t.Helper()
	c, err := n.svc.Clients.Create(context.Background(), n.view(), tenant, &r)
	require.NoError(t, err)
	return c.Secret()
}

// token gets a token by client_secret_basic; extra is added to the form.
func (n *node) token(t testing.TB, id, secret, extra string) string {
	t.Helper()
	resp := n.do(t, "POST", oauthapi.TokenPath, "grant_type=client_credentials"+extra, "Authorization", basicAuth(id, secret))
	token, _ := resp.json["access_token"].(string)
	require.Equal(t, 200, resp.status, "token: %s", resp.text)
	require.NotEmpty(t, token, "token")
	return token
}

func (n *node) introspect(t testing.TB, id, secret, token string) *response {
	t.Helper()
	return n.do(t, "POST", oauthapi.IntrospectPath, "token="+url.QueryEscape(token), "Authorization", basicAuth(id, secret))
}

// keyPair is a client's key for assertions.
type keyPair struct {
	private ed25519.PrivateKey
	jwks    json.RawMessage
}

func newKeyPair(t testing.TB) *keyPair {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public, KeyID: "k1", Algorithm: "EdDSA", Use: "sig"}}})
	require.NoError(t, err)
	return &keyPair{private, set}
}

// sign makes an assertion with typ and claims.
func (k *keyPair) sign(t testing.TB, typ string, claims map[string]any) string {
	t.Helper()
	opts := (&jose.SignerOptions{}).WithHeader("kid", "k1")
	if typ != "" {
		opts = opts.WithType(jose.ContentType(typ))
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: k.private}, opts)
	require.NoError(t, err)
	out, err := jwt.Signed(signer).Claims(claims).Serialize()
	require.NoError(t, err)
	return out
}
