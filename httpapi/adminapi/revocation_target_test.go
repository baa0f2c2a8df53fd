package adminapi_test

import (
	"testing"
	"time"

	"github.com/keyraft/keyraft/tokens"
)

// TestWhatMatchesNothing checks that revoking an unknown target fails and writes nothing. Recently deleted
// targets, and targets that may be external, can be revoked.
func TestWhatMatchesNothing(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	revoke := func(body string) map[string]any {
		t.Helper()
		return w.expectJSON(200, "POST", "/admin/v1/revocations", body)
	}
	nothing := map[string]string{"subject": `{"subject":"alcie"}`, "client_id": `{"client_id":"nobodys"}`, "application": `{"application":"nobodys"}`}
	for field, body := range nothing {
		head := w.fsm.View().Head()
		w.expectProblem(404, "not_found", field, "POST", "/admin/v1/revocations", body)
		w.expectProblem(404, "not_found", field, "POST", "/admin/v1/revocations/preview", body)
		if w.fsm.View().Head() != head {
			t.Errorf("%s was refused and has revoked something", body)
		}
	}
	alice := w.mustCreateUser(`{"username":"alice"}`)
	if got := revoke(`{"subject":"ALICE"}`)["found"].(map[string]any); got["users"] != 1.0 || got["subjects"] != 1.0 || got["complete"] != true {
		t.Errorf("by name: %v", got)
	}
	if _, ok := w.fsm.View().IsRevoked("default", "", "subject", alice, 0, 0); !ok {
		t.Error("by name: the user's tokens are good")
	}
	// If a client and a user have the same name, the name matches both.
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"alice"}`)
	revoke(`{"subject":"alice"}`)
	for _, subject := range []string{"alice", alice} {
		if seq, ok := w.fsm.View().IsRevoked("default", "", "subject", subject, 0, 0); !ok || seq < w.fsm.View().Head()-1 {
			t.Errorf("the subject %s is not revoked", subject)
		}
	}
	w.call("DELETE", "/admin/v1/users/"+alice, "")
	w.call("DELETE", "/admin/v1/clients/alice", "")
	revoke(`{"subject":"` + alice + `"}`)
	revoke(`{"client_id":"alice"}`)

	if got := w.expectJSON(200, "POST", "/admin/v1/revocations?force=true", `{"subject":"of-a-deleted-issuer"}`); got["found"].(map[string]any)["users"] != 0.0 {
		t.Errorf("by force: %v", got)
	}
	w.mustApply(tokens.ExternalSubjectRecord("default", "ext-1", time.Now().Unix()))
	if got := revoke(`{"subject":"ext-1"}`)["found"].(map[string]any); got["users"] != 0.0 || got["subjects"] != 1.0 {
		t.Errorf("whom an issuer may have vouched for: %v", got)
	}
	w.expectProblem(404, "not_found", "subject", "POST", "/t/acme/admin/v1/revocations", `{"subject":"ext-1"}`)
}

// TestEverythingOfATenant checks that one call revokes all of a tenant's tokens.
func TestEverythingOfATenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)
	token := w.mintClientToken("default", "app", "read", issuer)
	w.expectProblem(400, "invalid_request", "", "POST", "/admin/v1/revocations", `{"all":true,"subject":"alice"}`)
	w.expectProblem(400, "invalid_request", "", "POST", "/admin/v1/revocations", `{"all":false}`)
	w.expectJSON(200, "POST", "/admin/v1/revocations", `{"all":true}`)
	if got := w.expectJSON(200, "POST", "/admin/v1/explain", `{"token":"`+token+`"}`); got["reason"] != "revoked" {
		t.Errorf("%v", got)
	}
	if got := w.expectJSON(200, "POST", "/admin/v1/explain", `{"token":"`+w.mintClientToken("default", "app", "read", issuer)+`"}`); got["accepted"] != true {
		t.Errorf("a token of afterwards: %v", got)
	}
}
