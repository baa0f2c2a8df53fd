package api

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// documentWorld is a cluster of two nodes that accepts client documents, a web site that serves them, and a
// browser. The browser sends each request to another node than the one before.
type documentWorld struct {
	*fixture
	second *Client // sends the admin token to the second node
	site   *httptest.Server
	pages  *sync.Map // path → http.HandlerFunc
	hits   *sync.Map // path → true, once it was fetched
}

func newDocumentWorld(t *testing.T) *documentWorld {
	t.Helper()

	w := &documentWorld{pages: &sync.Map{}, hits: &sync.Map{}}
	w.site = httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		w.hits.Store(r.URL.Path, true)
		if page, ok := w.pages.Load(r.URL.Path); ok {
			page.(http.HandlerFunc)(out, r)
			return
		}
		http.NotFound(out, r)
	}))
	t.Cleanup(w.site.Close)

	trust := func(c *server.Config) {
		c.OutboundCAs = x509.NewCertPool()
		c.OutboundCAs.AddCert(w.site.Certificate())
	}
	first := apitest.StartWith(t, map[string]string{"dev": "true", "node-id": "n1"}, trust)
	w.fixture = &fixture{Client: *adminOf(t, first), node: first, issuer: first.URL}

	token := w.Await(201, "POST", "/admin/v1/cluster/join-tokens", `{"ttl":"10m","suffrage":"voter"}`).Field("token")
	second := apitest.StartWith(t, map[string]string{"dev": "true", "node-id": "n2", "join": first.URL, "join-token": token}, trust)
	w.second = NewClient(t, second.URL, w.Auth)

	turn := 0
	w.Browser = testbrowser.New(http.DefaultClient, w.issuer, func() string {
		turn++
		return []string{first.URL, second.URL}[turn%2]
	})

	w.create("users", map[string]any{"username": "alice", "password": phrase})
	return w
}

// run runs a subtest with a copy of w that reports to it.
func (w *documentWorld) run(t *testing.T, name string, test func(*testing.T, *documentWorld)) {
	t.Run(name, func(t *testing.T) {
		sub := *w
		sub.fixture = w.forTest(t)
		sub.second = NewClient(t, w.second.BaseURL, w.Auth)
		test(t, &sub)
	})
}

// serve sets the handler of a path and returns its URL.
func (w *documentWorld) serve(path string, page http.HandlerFunc) string {
	w.pages.Store(path, page)
	return w.site.URL + path
}

// publish serves a valid document that must not be cached, and returns its URL. changes is a JSON object whose
// members replace those of the document. header holds pairs of name and value.
func (w *documentWorld) publish(path, changes string, header ...string) string {
	w.t.Helper()
	members := map[string]any{
		"client_id": w.site.URL + path, "client_name": "Agent <b>", "redirect_uris": []string{callback, "http://localhost/cb"},
		"grant_types": []string{"authorization_code", "refresh_token"},
	}
	var more map[string]any
	require.NoError(w.t, json.Unmarshal([]byte(changes), &more))
	maps.Copy(members, more)
	return w.serve(path, func(out http.ResponseWriter, _ *http.Request) {
		out.Header().Set("Content-Type", "application/json")
		out.Header().Set("Cache-Control", "no-store")
		for i := 0; i < len(header); i += 2 {
			out.Header().Set(header[i], header[i+1])
		}
		_ = json.NewEncoder(out).Encode(members)
	})
}

// ask opens an authorization request of the client, and signs in if that is needed.
func (w *documentWorld) ask(id string, pairs ...string) *testbrowser.Page {
	w.t.Helper()
	p := w.Open(w.t, authorizePath(append([]string{"client_id", id, "scope", "profile"}, pairs...)...))
	if len(p.Forms) > 0 && p.Forms[0].Action == "/login" {
		return w.signIn(p)
	}
	return p
}

// allow confirms the consent page p and returns the code.
func (w *documentWorld) allow(p *testbrowser.Page) string {
	w.t.Helper()
	p = w.SubmitTo(w.t, p, "/consent", "decision", "allow")
	require.NotEmpty(w.t, p.RedirectQuery(w.t).Get("code"), "no code in %s", p.ExternalURL)
	return p.ExternalURL.Query().Get("code")
}

// post sends a form of the client to an OAuth endpoint of the second node.
func (w *documentWorld) post(status int, endpoint, id string, pairs ...string) Response {
	w.t.Helper()
	return w.second.As("").Await(status, "POST", "/oauth2/"+endpoint, overrideForm(url.Values{"client_id": {id}}, pairs))
}

func (w *documentWorld) redeemAs(status int, id, code string, pairs ...string) Response {
	w.t.Helper()
	return w.post(status, "token", id,
		append([]string{"grant_type", "authorization_code", "code", code, "redirect_uri", callback, "code_verifier", verifier}, pairs...)...)
}

// connect takes the client through consent and returns its tokens.
func (w *documentWorld) connect(id string) Response {
	w.t.Helper()
	return w.redeemAs(200, id, w.allow(w.ask(id)))
}

func (w *documentWorld) refresh(status int, id string, tokens Response, pairs ...string) Response {
	w.t.Helper()
	return w.post(status, "token", id,
		append([]string{"grant_type", "refresh_token", "refresh_token", tokens.Field("refresh_token")}, pairs...)...)
}

func (w *documentWorld) expectActive(tokens Response, want bool) {
	w.t.Helper()
	got := w.Await(200, "POST", "/oauth2/introspect", newForm("token", tokens.Field("access_token")))
	assert.Equal(w.t, want, got.JSON["active"], got.Body)
}

// expectRefusal requires an error page that contains text, and no redirect.
func (w *documentWorld) expectRefusal(p *testbrowser.Page, status int, text string) {
	w.t.Helper()
	assert.Equal(w.t, status, p.Status)
	assert.Nil(w.t, p.ExternalURL)
	assert.Contains(w.t, p.Text, text)
}

func (w *documentWorld) setPolicy(value string) {
	w.t.Helper()
	w.Await(200, "PATCH", "/admin/v1/tenants/default", `{"client_id_metadata_documents":`+value+`}`)
}

func urlClientPath(id string) string {
	return "/admin/v1/clients/~" + base64.RawURLEncoding.EncodeToString([]byte(id))
}
