package apitest

import (
	"fmt"
	"testing"

	"github.com/keyraft/keyraft/internal/require"
	"github.com/keyraft/keyraft/internal/testpeer"
)

// TestAStoppingNodeSendsItsMails stops a node right after it has promised mails. The mail server refuses the
// first attempt of each, so all of them are still waiting.
func TestAStoppingNodeSendsItsMails(t *testing.T) {
	t.Parallel()
	smtp := testpeer.StartSMTP(t)
	var addresses []string
	for i := range 8 {
		addresses = append(addresses, fmt.Sprintf("later%d@example.com", i))
	}
	stopped := t.Run("the node stops at the end", func(t *testing.T) {
		node := Start(t, map[string]string{
			"dev": "true", "smtp-addr": smtp.Plain, "smtp-security": "none", "smtp-from": "login@id.example", "shutdown-timeout": "2m",
		})
		admin := node.Admin(t)
		for _, address := range addresses {
			admin.Await(201, "POST", "/admin/v1/users", map[string]any{"username": address, "email": address, "email_verified": true, "password_hash": oldHash})
		}
		for _, address := range addresses { // HTTP would be too slow to leave requests unanswered
			require.NoError(t, node.Mail.RequestReset(t.Context(), node.LocalView(), "default", address, "192.0.2.1"))
		}
	})
	if !stopped {
		return
	}
	for _, address := range addresses {
		smtp.Next(t, address)
	}
}
