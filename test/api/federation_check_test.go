package api

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// TestCheckSaysWhatIsWrong checks that the API and the CLI explain why logins at a provider fail.
func TestCheckSaysWhatIsWrong(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	var metadata string
	late := time.Duration(0)
	corp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", time.Now().Add(-late).UTC().Format(http.TimeFormat))
		if r.URL.Path != "/metadata" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/samlmetadata+xml")
		_, _ = w.Write([]byte(metadata)) // the client detects a failed write
	}))
	t.Cleanup(corp.Close)
	x := testsaml.New(t, corp.URL+"/metadata")
	s.create("identity-providers", map[string]any{"name": "corp", "kind": "saml", "issuer": x.ID, "metadata": x.ID, "provision": true})
	says := func(name, want string) {
		t.Helper()
		status, text := statusAndBody(s.Send("POST", "/admin/v1/identity-providers/corp/check", nil))
		assert.Equal(t, 200, status, "%s: %s", name, text)
		if want == "" {
			assert.NotContains(t, text, `"ok":false`, name)
		} else {
			assert.Contains(t, text, want, name)
		}
	}
	metadata = x.MetadataAsIDP(t)
	says("all is well", "")
	x.RenewCertificate(t, time.Now().Add(-24*time.Hour))
	metadata = x.MetadataAsIDP(t)
	says("an expired certificate", "has expired on")
	says("an expired certificate is only a warning", "")
	x.RenewCertificate(t, time.Now().Add(time.Hour))
	metadata = x.MetadataAsIDP(t)
	says("one that ends soon", "expires on")
	late = 10 * time.Minute
	says("a clock", "its clock differs from this node's by -10m")
	late = 0
	metadata = strings.Replace(x.MetadataAsIDP(t), x.ID, "https://other.example", 1)
	says("another provider's metadata", "describes no provider of the entity id")
	metadata = "<html/>"
	says("a web page", "not SAML 2.0 metadata")

	metadata = x.MetadataAsIDP(t)
	at := s.Open(t, findLink(t, s.Open(t, authorizePath()), "provider=corp"))
	if at.ExternalURL == nil {
		t.Fatalf("%d %s", at.Status, at.Text)
	}
	id := at.ExternalURL.Query().Get("RelayState")
	answer := func(audience string) {
		g := x.NewGrant(s.issuer, id)
		g.Audience = audience
		s.SubmitForm(t, s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {x.EncodeResponse(t, g)}, "RelayState": {id}}))
	}
	answer("https://old.example")
	says("a wrong audience", fmt.Sprintf(`it is meant for the audience [\"https://old.example\"]; set the issuer's audience to %s/saml/metadata`, s.issuer))
	answer(s.issuer + "/saml/metadata")
	says("after a good login", "")
	corp.Close()
	says("it is down", "check the address and any firewalls")

	old := testsaml.New(t, "https://old.example")
	old.RenewCertificate(t, time.Now().Add(-24*time.Hour))
	s.addServiceProvider(old, false, "urn:oasis:names:tc:SAML:2.0:bindings:SOAP")
	text := s.Send("POST", "/admin/v1/service-providers/~"+base64.RawURLEncoding.EncodeToString([]byte(old.ID))+"/check", nil).Body

	for _, want := range []string{"has expired on", "users who sign out here stay signed in there", s.issuer + "/saml/sso"} {
		assert.Contains(t, text, want, "an application of SAML")
	}

	dead := s.create("identity-providers", map[string]any{"name": "oidc", "issuer": corp.URL, "client_id": "x"})
	status, text := statusAndBody(s.Send("POST", "/admin/v1/identity-providers/"+dead["name"].(string)+"/check", nil))
	assert.Equal(t, 200, status, "a provider of OpenID Connect that is down")
	assert.Contains(t, text, "/.well-known/openid-configuration", "a provider of OpenID Connect that is down")
	page := s.Open(t, findLink(t, s.Open(t, authorizePath("prompt", "login")), "provider=oidc"))
	assert.Contains(t, page.Text, "can&#39;t be reached now", "its button: %d", page.Status)
	assert.Contains(t, page.Text, `name="password"`, "its button")
	metrics := s.Expect(200, "GET", "/metrics", nil).Body
	assert.Contains(t, metrics, `keyraft_provider_logins_total{provider="oidc",result="failed",tenant="default"} 1`)
	assert.Contains(t, metrics, `keyraft_provider_logins_total{provider="corp",result="failed",tenant="default"} 1`, "checks do not count")
	assert.Contains(t, metrics, `keyraft_provider_logins_total{provider="corp",result="ok",tenant="default"} 1`)
}

// TestHangingProviderDelaysOnlyItsLogins checks that a hanging provider delays only its own logins, for a limited time.
func TestHangingProviderDelaysOnlyItsLogins(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	requests := make(chan struct{}, 100)
	corp := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requests <- struct{}{}
		<-r.Context().Done()
	}))
	t.Cleanup(corp.Close)
	s.create("identity-providers", map[string]any{"name": "corp", "issuer": corp.URL, "client_id": "x"})
	job := s.create("clients", map[string]any{"client_id": "job", "grant_types": []string{"client_credentials"}})

	var all sync.WaitGroup
	for range 20 {
		b := s.newBrowser()
		at := findLink(t, b.Open(t, authorizePath()), "provider=corp")
		all.Go(func() {
			page := b.Open(t, at)
			assert.Contains(t, page.Text, "can&#39;t be reached now", "%d", page.Status)
		})
	}

	<-requests
	for range 20 {
		s.AsClient("job", fmt.Sprint(job["client_secret"])).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
	}

	all.Wait()
	n := len(requests)
	assert.LessOrEqual(t, n, 2, "it was asked %d times more, by 20 people", n)
}
