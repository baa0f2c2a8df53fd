package adminapi_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/identity"
)

// TestMailOffNamesItsCause checks that an administrator learns whether the settings or an upgrade is missing.
func TestMailOffNamesItsCause(t *testing.T) {
	t.Parallel()
	w := newTestEnvAtLevel(t, identity.MailLevel-1)
	id := w.expectJSON(201, "POST", "/admin/v1/users", `{"username":"alice","email":"alice@example.com"}`)["id"].(string)
	for _, c := range []struct{ mailServer, cause string }{{"", "smtp.addr"}, {"127.0.0.1:1", "upgrade all nodes"}} {
		w.mailServer = c.mailServer
		w.serve()
		got := w.expectProblem(409, "mail_off", "", "POST", "/admin/v1/users/"+id+"/mail", `{"kind":"invitation"}`)
		assert.Contains(t, string(got.body), c.cause, "the error does not say %q", c.cause)
		status := w.expectJSON(200, "GET", "/admin/v1/mail", "")
		assert.Equal(t, false, status["enabled"], "smtp.addr %q", c.mailServer)
		assert.Equal(t, c.mailServer != "", status["awaits_upgrade"] == true, "awaits_upgrade with smtp.addr %q", c.mailServer)
	}
	w.mustApply(&command.SetFeatureLevel{Level: identity.MailLevel})
	got := w.expectJSON(200, "GET", "/admin/v1/mail", "")
	assert.Equal(t, true, got["enabled"], "the status after the upgrade")
	assert.Nil(t, got["awaits_upgrade"], "the status after the upgrade")
}

func TestUserWithUnverifiedAddressHasAWarning(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	path := "/admin/v1/users/" + w.expectJSON(201, "POST", "/admin/v1/users", `{"username":"alice","email":"alice@example.com"}`)["id"].(string)
	assert.Contains(t, string(w.call("GET", path, "").body), "is not verified")
}
