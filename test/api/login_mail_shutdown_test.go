package api

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestAStoppingNodeSendsItsMails stops a node right after it has promised mails. The mail server refuses the
// first attempt of each, so all of them are still waiting. Each mail must also get its audit row.
func TestAStoppingNodeSendsItsMails(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()

	smtp := testpeer.StartSMTP(t)
	var addresses []string
	for i := range 8 {
		addresses = append(addresses, fmt.Sprintf("later%d@example.com", i))
	}
	flags := map[string]string{
		"dev": "true", "data-dir": t.TempDir(), "smtp-addr": smtp.Plain, "smtp-security": "none",
		"smtp-from": "login@id.example", "shutdown-timeout": "2m",
	}

	var auth string
	stopped := t.Run("the node stops at the end", func(t *testing.T) {
		node := apitest.Start(t, flags)
		auth = "Bearer " + node.AdminToken()
		admin := adminOf(t, node)
		for _, address := range addresses {
			admin.Await(201, "POST", "/admin/v1/users",
				map[string]any{"username": address, "email": address, "email_verified": true, "password_hash": oldHash})
		}
		for _, address := range addresses { // HTTP would be too slow to leave requests unanswered
			require.NoError(t, node.Mail.RequestReset(t.Context(), node.LocalView(), "default", address, "192.0.2.1"))
		}
	})
	if !stopped {
		return
	}

	log := NewClient(t, apitest.Start(t, flags).URL, auth).Await(200, "GET", "/admin/v1/audit/export?action=send", nil).Body
	for _, address := range addresses {
		smtp.Next(t, address)
		assert.True(t, hasRow(log, []string{`"kind":"password reset mail"`, `"target":"` + address + `"`}),
			"the audit log lacks the mail to %s:\n%s", address, log)
	}
}
