package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tokens"
)

const dryRuns = "/admin/v1/dry-runs"

// startDryRun returns the query that leads to a new dry run.
func (w *testEnv) startDryRun(prefix string, headers ...string) string {
	w.t.Helper()
	return fmt.Sprint("?dry_run_id=", w.expectJSON(201, "POST", prefix+dryRuns, "", headers...)["id"])
}

func TestDryRunLeavesOnlyItsAuditRow(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	dry := w.startDryRun("")
	assert.Contains(t, string(w.call("GET", "/admin/v1/audit", "").body), `"dry run"`)
	_, before, _ := w.FSM.Checksum()
	for path, body := range map[string]string{"users": `{"username":"ann"}`, "clients": `{"client_id":"web"}`, "tenants": `{"id":"new"}`} {
		w.expectJSON(201, "POST", "/admin/v1/"+path+dry, body)
		w.expectJSON(409, "POST", "/admin/v1/"+path+dry, body)
	}
	w.expectJSON(404, "GET", "/admin/v1/clients/web", "")
	w.expectProblem(400, "", "dry_run_id", "POST", "/admin/v1/revocations"+dry, `{"all":true}`)
	w.expectProblem(410, "dry_run_unknown", "", "POST", "/admin/v1/roles?dry_run_id=", `{"name":"r"}`)
	_, after, _ := w.FSM.Checksum()
	assert.Equal(t, before, after)
}

func TestDryRunAuthenticatesLikeARealRequest(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"ops","scope":"keyraft:admin"}`)
	key := testproof.New(t)
	bound := w.mintToken(&tokens.Claims{
		Tenant: "default", Subject: "ops", ClientID: "ops", Scope: "keyraft:admin", Audience: []string{issuer}, JKT: key.Thumbprint,
	})
	nonce := "none"
	prove := func(path string) []string {
		claims := testproof.NewClaims("POST", issuer+path, time.Now().Unix())
		claims["ath"], claims["nonce"] = testproof.Hash(bound), nonce
		return []string{"Authorization", "DPoP " + bound, "DPoP", key.SignProof(t, claims)}
	}
	const roles, role = "/admin/v1/roles", `{"name":"r"}`
	nonce = w.call("POST", dryRuns, "", prove(dryRuns)...).header.Get("DPoP-Nonce")
	dry := w.startDryRun("", prove(dryRuns)...)
	proof := prove(roles)
	w.expectJSON(201, "POST", roles+dry, role, proof...)
	w.expectProblem(401, "invalid_dpop_proof", "", "POST", roles, role, proof...)
	w.expectProblem(401, "invalid_token", "", "POST", roles+dry, role, "Authorization", "Bearer "+bound)
	w.expectProblem(410, "dry_run_unknown", "", "POST", roles+dry, role) // another caller
	w.expectJSON(404, "POST", "/t/acme"+roles+dry, role, prove("/t/acme"+roles)...)
	w.call("POST", "/admin/v1/revocations", `{"client_id":"ops"}`)
	w.expectProblem(401, "invalid_token", "", "POST", roles+dry, role, prove(roles)...)
}

func TestDryRunsOfOneTenantLeaveRoomForOthers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	acme := []string{"Authorization", "Bearer " + acmeToken}
	var dry string
	for range 16 {
		dry = w.startDryRun("/t/acme", acme...)
	}
	w.expectJSON(503, "POST", "/t/acme"+dryRuns, "", acme...)

	w.dryRuns.MaxBytes = 1
	status := 201
	for i := 0; status == 201 && i < 100; i++ {
		status = w.call("POST", "/t/acme/admin/v1/users"+dry, fmt.Sprintf(`{"username":"u%d","claims":{"a":"%010000d"}}`, i, 0), acme...).status
	}
	assert.Equal(t, 429, status)
	w.expectJSON(201, "POST", "/admin/v1/roles"+w.startDryRun(""), `{"name":"r"}`)

	w.clockOffset.Store(int64(3 * time.Minute))
	w.expectJSON(410, "GET", "/t/acme/admin/v1/users"+dry, "", acme...)
	w.startDryRun("/t/acme", acme...)
}
