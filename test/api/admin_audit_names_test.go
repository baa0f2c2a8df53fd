package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tenants/audit"
)

// findAuditRows returns the rows that a query selects, newest first.
func (s *fixture) findAuditRows(query string) (rows []object) {
	s.t.Helper()
	for _, row := range s.Expect(200, "GET", "/admin/v1/audit?"+query, nil).JSON["items"].([]any) {
		rows = append(rows, row.(object))
	}
	return rows
}

func actionsOf(rows []object) (actions []string) {
	for _, row := range rows {
		actions = append(actions, text(row, "action"))
	}
	return actions
}

func TestTheAuditLogSaysWhoApprovedWhom(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	maria := s.As("Bearer " + text(s.create("admin-tokens", object{"name": "ops-maria"}), "token"))
	s.create("apis", object{"name": "orders"})
	dev := s.createDeveloper()
	ask := func(name string) string {
		app := strings.TrimPrefix(dev.createApp(name), apps+"/")
		request := dev.Expect(201, "POST", "/devportal/v1/subscriptions", object{"api": "orders", "application": app})
		return "/admin/v1/subscriptions/" + request.Field("id")
	}

	shop := ask("Shop")
	maria.Expect(200, "POST", shop+"/approve", object{})
	maria.Expect(200, "PATCH", shop, object{"state": "blocked"})
	maria.Expect(200, "POST", shop+"/unblock", nil)
	maria.Expect(200, "PATCH", shop, object{"scopes": []string{}})
	maria.Expect(200, "PATCH", ask("Kiosk"), object{"state": "declined"})

	assert.Equal(t, []string{"decline", "update", "unblock", "block", "approve"}, actionsOf(s.findAuditRows("actor=ops-maria")))
	assert.Len(t, s.findAuditRows("actor=ops-maria&action=update"), 5)
	assert.Equal(t, []string{"update", "unblock", "block", "approve", "request", "create"}, actionsOf(s.findAuditRows("target=Shop")))
	assert.Regexp(t, `token \w+ \(ops-maria\) +approve +subscription +orders +\S+ +Shop`, s.expectCLI(0, "audit", "list", "--action", "approve"))
}

func TestTheAuditLogNamesWhatHasAnID(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Expect(204, "DELETE", "/admin/v1/admin-tokens/"+text(s.create("admin-tokens", object{"name": "ci"}), "id"), nil)
	assert.Equal(t, []string{"delete", "create"}, actionsOf(s.findAuditRows("target=ci")))

	s.create("clients", object{"client_id": "c1", "client_name": "Billing", "approved": false})
	s.patch("clients/c1", 200, `{"approved":true}`)
	s.Expect(200, "POST", "/admin/v1/revocations", object{"client_id": "c1"})
	s.Expect(204, "DELETE", "/admin/v1/clients/c1", nil)
	s.Expect(200, "POST", "/admin/v1/clients/c1/undelete", nil)
	s.Expect(204, "DELETE", "/admin/v1/clients/c1?purge=true", nil)
	assert.Equal(t, []string{"purge", "undelete", "delete", "revoke", "approve", "create"}, actionsOf(s.findAuditRows("target=Billing")))
	assert.Equal(t, []string{"purge", "delete"}, actionsOf(s.findAuditRows("target=c1&action=delete")))
}

func TestApplyLeavesAMessageInTheAuditLog(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	apply := s.applyFolder()
	const documents = "kind: Role\nname: clerk\n"

	tooLong := apply(documents, "--message", strings.Repeat("x", audit.MaxMessage+1))
	assert.Equal(t, 2, tooLong.code)
	assert.Contains(t, tooLong.err, "--message")

	done := apply(documents, "--message", "3fa9c21 Grüße: \"50%\"\n\nfor the clerks\n")
	require.Zero(t, done.code, done.err)
	const stored = `3fa9c21 Grüße: "50%" for the clerks`
	assert.Equal(t, stored, s.findAuditRows("kind=role&target=clerk")[0]["message"])
	assert.Contains(t, s.expectCLI(0, "audit", "list", "--kind", "role"), stored)
	s.expectCLI(0, "audit", "verify")
}

func TestAMessageThatCannotBeStoredStopsTheWrite(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, message := range []string{strings.Repeat("x", audit.MaxMessage+1), "Gr\xfc\xdfe"} {
		s.Expect(400, "POST", "/admin/v1/roles", object{"name": "clerk"}, audit.MessageHeader, message)
		s.Expect(400, "POST", apps, object{"name": "Shop"}, audit.MessageHeader, message)
	}
	s.Expect(404, "GET", "/admin/v1/roles/clerk", nil)
}
