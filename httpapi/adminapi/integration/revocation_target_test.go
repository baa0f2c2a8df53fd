package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
)

// TestRevokingAnUnknownTargetFails checks that revoking an unknown target fails and writes nothing. Recently deleted
// targets, and targets that may be external, can be revoked.
func TestRevokingAnUnknownTargetFails(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	revoke := func(body string) map[string]any {
		t.Helper()
		return w.expectJSON(200, "POST", "/admin/v1/revocations", body)
	}
	nothing := map[string]string{
		"subject": `{"subject":"alcie"}`, "client_id": `{"client_id":"nobodys"}`, "application": `{"application":"nobodys"}`,
	}
	for field, body := range nothing {
		head := w.fsm.View().Head()
		w.expectProblem(404, "not_found", field, "POST", "/admin/v1/revocations", body)
		w.expectProblem(404, "not_found", field, "POST", "/admin/v1/revocations/preview", body)
		assert.Equal(t, head, w.fsm.View().Head(), "%s was refused and has revoked something", body)
	}
	alice := w.mustCreateUser(`{"username":"alice"}`)
	got := revoke(`{"subject":"ALICE"}`)["found"].(map[string]any)
	assert.Equal(t, 1.0, got["users"], "by name")
	assert.Equal(t, 1.0, got["subjects"], "by name")
	assert.Equal(t, true, got["complete"], "by name")
	_, ok := w.fsm.View().IsRevoked("default", "", "subject", alice, 0, 0)
	assert.True(t, ok, "by name: the user's tokens are good")
	// If a client and a user have the same name, the name matches both.
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"alice"}`)
	revoke(`{"subject":"alice"}`)
	for _, subject := range []string{"alice", alice} {
		seq, ok := w.fsm.View().IsRevoked("default", "", "subject", subject, 0, 0)
		require.True(t, ok, "the subject %s is not revoked", subject)
		assert.GreaterOrEqual(t, seq, w.fsm.View().Head()-1, "the subject %s is not revoked", subject)
	}
	w.call("DELETE", "/admin/v1/users/"+alice, "")
	w.call("DELETE", "/admin/v1/clients/alice", "")
	revoke(`{"subject":"` + alice + `"}`)
	revoke(`{"client_id":"alice"}`)

	got = w.expectJSON(200, "POST", "/admin/v1/revocations?force=true", `{"subject":"of-a-deleted-issuer"}`)
	assert.Equal(t, 0.0, got["found"].(map[string]any)["users"], "by force")
	w.mustApply(&command.ClaimSubject{Tenant: "default", Subject: "ext-1", Issuer: "https://idp.example"})
	got = revoke(`{"subject":"ext-1"}`)["found"].(map[string]any)
	assert.Equal(t, 0.0, got["users"], "whom an issuer may have vouched for")
	assert.Equal(t, 1.0, got["subjects"], "whom an issuer may have vouched for")
	w.expectProblem(404, "not_found", "subject", "POST", "/t/acme/admin/v1/revocations", `{"subject":"ext-1"}`)
}

// TestOneCallRevokesAllTokensOfATenant checks that one call revokes all of a tenant's tokens.
func TestOneCallRevokesAllTokensOfATenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)
	token := w.mintClientToken("default", "app", "read", issuer)
	w.expectProblem(400, "invalid_request", "", "POST", "/admin/v1/revocations", `{"all":true,"subject":"alice"}`)
	w.expectProblem(400, "invalid_request", "", "POST", "/admin/v1/revocations", `{"all":false}`)
	w.expectJSON(200, "POST", "/admin/v1/revocations", `{"all":true}`)
	assert.Equal(t, "revoked", w.expectJSON(200, "POST", "/admin/v1/explain", `{"token":"`+token+`"}`)["reason"])
	got := w.expectJSON(200, "POST", "/admin/v1/explain", `{"token":"`+w.mintClientToken("default", "app", "read", issuer)+`"}`)
	assert.Equal(t, true, got["accepted"], "a token of afterwards")
}
