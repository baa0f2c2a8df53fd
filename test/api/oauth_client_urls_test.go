package api

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// Every URL of a client that the server will call is judged when the client is registered.
func TestForbiddenAddressesAreRefusedAtRegistration(t *testing.T) {
	t.Parallel()
	d := adminOf(t, apitest.StartDev(t))
	d.expectJSON(200, "PUT", "/admin/v1/registration-policy", map[string]any{"open": true})
	d.expectJSON(201, "POST", "/admin/v1/clients", map[string]any{"client_id": "app", "redirect_uris": []string{callback}})
	port := d.BaseURL[strings.LastIndex(d.BaseURL, ":"):] // the node's own, since a logout URL cannot have port 0
	for _, at := range []string{"https://0.0.0.0" + port + "/x", "https://[::ffff:0.0.0.0]" + port + "/x"} {
		for member, value := range map[string]any{"jwks_uri": at, "backchannel_logout_uri": at, "request_uris": []string{at}} {
			body := map[string]any{"redirect_uris": []string{callback}, member: value}
			for _, refusal := range []Response{
				d.Send("POST", "/admin/v1/clients", body), d.Send("PATCH", "/admin/v1/clients/app", body),
				d.As("").Send("POST", "/oauth2/register", body),
			} {
				assert.Equal(t, 400, refusal.Status, "%s %s: %s", member, at, refusal.Body)
				assert.Contains(t, refusal.Body, member, "%s %s", member, at)
				assert.Contains(t, refusal.Body, "outbound_allow", "%s %s", member, at)
			}
		}
	}
}

func TestAFailedFetchSaysWhatWasAskedAndWhatCame(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.Split(r.URL.Path, "/")[1]
		if status, err := strconv.Atoi(name); err == nil {
			w.WriteHeader(status)
			return
		}
		body, found := map[string]string{
			"html": "<p>private</p>", "member": `{"issuer":"private","jwks_uri":["private"]}`, "list": `["private"]`, "empty": `{}`,
		}[name]
		if !found {
			http.NotFound(w, r)
			return
		}
		if w.Header().Set("Content-Type", "application/json"); name == "html" {
			w.Header().Set("Content-Type", "text/html; charset=utf-8")
		}
		io.WriteString(w, body)
	}))
	t.Cleanup(other.Close)
	s := newFixture(t)
	d := &s.Client
	check := func(said, at, want string) {
		t.Helper()
		assert.Contains(t, said, at)
		assert.Contains(t, said, want)
		assert.NotContains(t, said, "private<")
	}
	for name, want := range map[string]string{
		"503": "503 Service Unavailable", "429": "429 Too Many Requests", "302": "redirects are not followed", "html": "text/html",
		"member": "the member jwks_uri", "list": "not a JSON object", "empty": "lacks the member issuer",
	} {
		at := other.URL + "/" + name
		check(d.Send("POST", "/admin/v1/key-managers/discover", map[string]any{"url": at}).Field("detail"), at+"/.well-known/openid-configuration", want)
	}

	at := other.URL + "/503"
	s.awaitSAMLKey()
	check(d.Expect(400, "POST", "/admin/v1/service-providers", map[string]any{"entity_id": "urn:wiki", "metadata": at}).
		Body, at, "503 Service")
	at = other.URL + "/member"
	d.Await(201, "POST", "/admin/v1/identity-providers",
		map[string]any{"name": "corp", "issuer": at, "client_id": "x", "client_secret": "a secret"})
	check(d.Expect(200, "POST", "/admin/v1/identity-providers/corp/check", nil).Body, at, "the member jwks_uri")

	// A stranger who registers a client learns nothing about other servers.
	d.expectJSON(200, "PUT", "/admin/v1/registration-policy", map[string]any{"open": true})
	refusal := d.As("").Expect(400, "POST", "/oauth2/register",
		map[string]any{"redirect_uris": []string{callback}, "subject_type": "pairwise", "sector_identifier_uri": other.URL + "/429"})
	assert.NotContains(t, refusal.Body, "Too Many", "the status of another server")
}
