package adminapi_test

import (
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
)

// TestLevel3ValuesWaitForTheUpgrade checks that an older node never gets a password hash that it cannot verify, or a
// setting that it does not know.
func TestLevel3ValuesWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	const user = `{"username":"moved","password_hash":"$pbkdf2-sha1$i=10000$MDEyMzQ1Njc4OWFiY2RlZg$MDEyMzQ1Njc4OWFiY2RlZg"}`
	const help = `{"password_help_text":"Call us"}`
	w := newTestEnvAtLevel(t, 2)
	w.expectProblem(400, "", "password_hash", "POST", "/admin/v1/users", user)
	w.expectProblem(400, "", "password_help_text", "PATCH", "/admin/v1/tenants/acme", help)
	w.mustApply(&command.SetFeatureLevel{Level: 3})
	w.expectJSON(201, "POST", "/admin/v1/users", user)
	w.expectJSON(200, "PATCH", "/admin/v1/tenants/acme", help)
}
