package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestAStoppingNodeWritesItsAuditCounts stops a node right after an event that it has only counted in memory.
func TestAStoppingNodeWritesItsAuditCounts(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"dev": "true", "data-dir": t.TempDir(), "shutdown-timeout": "2m"}
	var auth string
	stopped := t.Run("the node stops at the end", func(t *testing.T) {
		node := apitest.Start(t, flags)
		auth = "Bearer " + node.AdminToken()
		node.Events.Count(audit.Event{Tenant: "default", Action: "refuse", Kind: "login", Target: "just-before-the-stop"})
	})
	if !stopped {
		return
	}
	got := NewClient(t, apitest.Start(t, flags).URL, auth).Await(200, "GET", "/admin/v1/audit", nil)
	assert.Contains(t, got.Body, "just-before-the-stop", "the audit log lacks the event")
}
