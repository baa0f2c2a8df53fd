package integration

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// mustGetUser returns the stored user record.
func (w *testEnv) mustGetUser(id string) *state.User {
	w.t.Helper()
	u, err := w.fsm.View().User("default", id)
	require.NoError(w.t, err)
	require.NotNil(w.t, u)
	return u
}

func items(answer map[string]any) []any {
	list, _ := answer["items"].([]any)
	return list
}

// TestUserSessionsAreListedAndEnded checks that an administrator can page through active sessions and end one. A
// session is not accessible through another user or tenant.
func TestUserSessionsAreListedAndEnded(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id, other := w.mustCreateUser(alice), w.mustCreateUser(`{"username":"bob"}`)
	at := "/admin/v1/users/" + id + "/sessions"

	var cookie string
	for i := range 3 {
		started, err := w.svc.Sessions.Start(context.Background(), w.fsm.View(), "default", w.mustGetUser(id), identity.Authentication{
			AMR: []string{"pwd"}, ACR: "1", UserAgent: fmt.Sprint("browser ", i), Address: "192.0.2.7",
		})
		require.NoError(t, err)
		cookie = started.Cookie
	}

	first := w.expectJSON(200, "GET", at+"?limit=2", "")
	next, _ := first["next_cursor"].(string)
	require.Len(t, items(first), 2, "%v", first)
	require.NotEmpty(t, next)
	last := items(w.expectJSON(200, "GET", at+"?limit=2&cursor="+next, ""))
	require.Len(t, last, 1)
	w.expectProblem(400, "invalid_request", "cursor", "GET", "/admin/v1/users/"+other+"/sessions?cursor="+next, "")

	item := last[0].(map[string]any)
	sid, _ := item["id"].(string)
	assert.Equal(t, "192.0.2.7", item["address"])
	assert.Equal(t, "1", item["acr"])
	assert.Equal(t, "[pwd]", fmt.Sprint(item["amr"]))

	w.expectProblem(404, "not_found", "", "DELETE", "/admin/v1/users/"+other+"/sessions/"+sid, "")
	w.expectProblem(404, "not_found", "", "GET", "/t/acme"+at, "", "Authorization", "Bearer "+acmeToken)
	w.expectProblem(404, "not_found", "", "DELETE", "/t/acme"+at+"/"+sid, "", "Authorization", "Bearer "+acmeToken)

	resp := w.call("DELETE", at+"/"+sid, "")
	require.Equal(t, 204, resp.status, "%s", resp.body)
	w.expectProblem(404, "not_found", "", "DELETE", at+"/"+sid, "")
	left := items(w.expectJSON(200, "GET", at, ""))
	require.Len(t, left, 2)
	assert.NotContains(t, fmt.Sprint(left), sid)

	require.Equal(t, 204, w.call("DELETE", "/admin/v1/users/"+id+"/logins", "").status)
	left = items(w.expectJSON(200, "GET", at, ""))
	assert.Empty(t, left, "after all logins were ended %v stand", left)
	s, err := w.svc.Sessions.FromCookie(w.fsm.View(), "default", cookie)
	assert.Nil(t, s.Session, "a session that was ended is good")
	assert.NoError(t, err, "a session that was ended is good")
}

func TestUserConsentsAreListedAndWithdrawn(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id := w.mustCreateUser(alice)
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"urn:app:1"}`)
	err := w.svc.Consents.AddConsent(t.Context(),
		&state.Consent{Tenant: "default", User: id, ClientId: "urn:app:1", Scopes: []string{"read"}, Claims: []string{"email"}})
	require.NoError(t, err)
	at := "/admin/v1/users/" + id + "/consents"
	list := items(w.expectJSON(200, "GET", at, ""))
	require.Len(t, list, 1)
	item := list[0].(map[string]any)
	assert.Equal(t, "urn:app:1", item["client_id"])
	assert.Equal(t, "[read] [email]", fmt.Sprint(item["scopes"], item["claims"]))
	w.expectProblem(404, "not_found", "", "DELETE", at+"/other", "")
	resp := w.call("DELETE", at+"/urn:app:1", "")
	require.Equal(t, 204, resp.status, "%s", resp.body)
	assert.Empty(t, items(w.expectJSON(200, "GET", at, "")), "it is still there")
}

// TestListedCredentialsHoldNoSecrets checks that listed credentials contain no secrets and are separate for each user.
func TestListedCredentialsHoldNoSecrets(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id, other := w.mustCreateUser(alice), w.mustCreateUser(`{"username":"bob"}`)
	w.mustApply(&command.PutCredential{
		Credential: &state.Credential{
			Tenant: "default", User: id, Id: "k1", Kind: state.KindPasskey, Name: "phone", Public: []byte(`{"key":"public"}`),
		},
	})
	w.mustApply(&command.PutCredential{
		Credential: &state.Credential{Tenant: "default", User: id, Id: "t1", Kind: state.KindTOTP, Sealed: []byte("sealed-secret")},
	})
	_, err := w.svc.Factors.NewRecoveryCodes(t.Context(), w.fsm.View(), w.mustGetUser(id))
	require.NoError(t, err)

	at := "/admin/v1/users/" + id + "/credentials"
	resp := w.call("GET", at, "")
	assert.Equal(t, 200, resp.status, "%s", resp.body)
	assert.NotContains(t, string(resp.body), "sealed")
	assert.NotContains(t, string(resp.body), "public")
	assert.Len(t, items(w.expectJSON(200, "GET", at, "")), 3)

	w.expectProblem(404, "not_found", "", "DELETE", "/admin/v1/users/"+other+"/credentials/k1", "")
	w.expectProblem(405, "method_not_allowed", "", "POST", at, `{"kind":"totp"}`) // nobody but the user adds one

	for _, item := range []string{"k1", "t1"} {
		resp := w.call("DELETE", at+"/"+item, "")
		assert.Equal(t, 204, resp.status, "%s: %s", item, resp.body)
	}
	assert.Empty(t, items(w.expectJSON(200, "GET", at, "")), "recovery codes outlive the last factor")
}
