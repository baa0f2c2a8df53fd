package e2e

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestTicketsOnThreeNodes checks that a ticket from a real KDC works on any node. Each authenticator is
// accepted once per cluster, even after the leader dies.
func TestTicketsOnThreeNodes(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	kdc := testpeer.StartKDC(t, "")
	w, nodes := startCluster(t)
	v := newLoginClient(t, w, nodes)
	v.client = must(nodes[1].CreateClient(w.stepContext(), map[string]any{
		"client_id": "desk", "grant_types": []string{"kerberos", "authorization_code"},
		"response_types": []string{"code"}, "redirect_uris": []string{redirect}, "scope": "openid", "skip_consent": true,
	}))(t)
	mustWrite(w, nodes[0], admin.CreateKerberosRealm(admin.KerberosRealmMembers{
		Name: kdc.Realm, Services: []string{"HTTP/localhost"}, Spnego: new(true),
		Keytab: base64.StdEncoding.EncodeToString(kdc.ExportKeytab(t, "HTTP/localhost")),
	}))
	kdc.SignIn(t, "alice", "1h")
	ask := func(at *node, ticket string) tokenResponse {
		return v.token(t, at, "grant_type", "kerberos", "kerberos_realm", kdc.Realm, "kerberos_token", ticket, "scope", "openid")
	}
	// A browser signs in, each of its requests at another node.
	b := testbrowser.New(&http.Client{Transport: ticketTransport{w.http.Transport, kdc.Token(t)}}, v.Issuer,
		func() string { return v.nextNode().Base })
	deskPage := b.Open(t, strings.Replace(v.authorizeURL(), "client_id=web", "client_id=desk", 1))
	assert.NotEmpty(t, deskPage.RedirectQuery(t).Get("code"), "no code in %s", deskPage.ExternalURL)

	first, second := kdc.Token(t), kdc.Token(t)
	assertOneSuccess(t, "at one node, then at another", []tokenResponse{ask(nodes[0], first), ask(nodes[1], first)})
	assertOneSuccess(t, "at all nodes at once", v.sendConcurrently(t, 30, func(at *node) tokenResponse { return ask(at, second) }))

	old := w.awaitLeader(nodes...)
	third := kdc.Token(t)
	before := ask(old, third)
	old.kill()
	rest := without(nodes, old)
	v.nodes.Store(&rest)
	w.awaitLeader(rest...) // they have another
	assertOneSuccess(t, "before and after the leader's death", []tokenResponse{before, ask(rest[0], third), ask(rest[1], third)})
	a := ask(rest[1], kdc.Token(t))
	assert.Equal(t, http.StatusOK, a.status, "a new authenticator after the leader's death: %+v", a)
}

// assertOneSuccess checks that exactly one response contains tokens.
func assertOneSuccess(t *testing.T, what string, answers []tokenResponse) {
	t.Helper()
	won := 0
	for _, a := range answers {
		if a.status == http.StatusOK {
			won++
		} else if a.Error != "invalid_grant" {
			t.Errorf("%s: %+v", what, a)
		}
	}
	if won != 1 {
		t.Errorf("%s: %d of %d got tokens for one proof", what, won, len(answers))
	}
}

// ticketTransport adds a Kerberos ticket to requests for the negotiate endpoint.
type ticketTransport struct {
	http.RoundTripper
	ticket string
}

func (w ticketTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/login/negotiate") {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Negotiate "+w.ticket)
	}
	return w.RoundTripper.RoundTrip(r)
}

// TestNTLMOnThreeNodes checks that one node's challenge can be completed on another, even after the first
// dies, and that each response is accepted once.
func TestNTLMOnThreeNodes(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartSamba(t)
	w, nodes := newTestEnv(t).startCluster(func(string) []string {
		return []string{"--ntlm-helper", strings.Join(d.NTLMAuthCommand(t), ","), "--ntlm-domain", d.Name}
	})
	v := newLoginClient(t, w, nodes)
	write := func(method, path string, body map[string]any) {
		t.Helper()
		require.NoError(t, nodes[0].Write(w.stepContext(), method, "/admin/v1/"+path, body, nil))
	}
	write(http.MethodPatch, "tenants/default", map[string]any{"grant_types": []string{"iwa:ntlm"}})
	write(http.MethodPost, "user-stores", map[string]any{
		"name": d.Name, "type": "active_directory", "order": 1, "urls": []string{d.URL},
		"bind_dn": testpeer.DomainReader, "bind_password": testpeer.UserPassword, "user_base": testpeer.DomainBase, "timeout": "20s",
	})
	v.client = must(nodes[1].CreateClient(w.stepContext(), map[string]any{
		"client_id": "desk", "grant_types": []string{"iwa:ntlm"}, "scope": "openid", "skip_consent": true,
	}))(t)
	answer := func(at *node) string {
		t.Helper()
		client := testpeer.NewNTLMClient(t, d.Name, "alice", testpeer.UserPassword)
		form := url.Values{"grant_type": {"iwa:ntlm"}, "windows_token": {client.NegotiateMessage(t)}}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, at.Base+"/oauth2/token", strings.NewReader(form.Encode()))
		require.NoError(t, err)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.SetBasicAuth(v.client.ID, v.client.Secret)
		resp, err := w.http.Do(req)
		require.NoError(t, err)
		_ = resp.Body.Close()
		challenge, ok := strings.CutPrefix(resp.Header.Get("WWW-Authenticate"), "NTLM ")
		if !ok {
			t.Fatalf("%s gives no challenge: %d %v", at.name, resp.StatusCode, resp.Header)
		}
		return client.AuthenticateMessage(t, challenge)
	}
	ask := func(at *node, message string) tokenResponse {
		return v.token(t, at, "grant_type", "iwa:ntlm", "windows_token", message, "scope", "openid")
	}
	first := answer(nodes[0])
	assertOneSuccess(t, "at one node, then at another", []tokenResponse{ask(nodes[1], first), ask(nodes[2], first)})

	old := w.awaitLeader(nodes...)
	second := answer(old)
	old.kill()
	rest := without(nodes, old)
	w.awaitLeader(rest...) // they have another
	assertOneSuccess(t, "after the death of the leader, which gave the challenge", []tokenResponse{ask(rest[0], second), ask(rest[1], second)})
}
