package adminapi_test

import (
	"strings"
	"testing"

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
		if got := w.expectProblem(409, "mail_off", "", "POST", "/admin/v1/users/"+id+"/mail", `{"kind":"invitation"}`); !strings.Contains(string(got.body), c.cause) {
			t.Errorf("the error does not say %q: %s", c.cause, got.body)
		}
		if got := w.expectJSON(200, "GET", "/admin/v1/mail", ""); got["enabled"] != false || (got["awaits_upgrade"] == true) != (c.mailServer != "") {
			t.Errorf("the status with smtp.addr %q: %v", c.mailServer, got)
		}
	}
	w.mustApply(&command.SetFeatureLevel{Level: identity.MailLevel})
	if got := w.expectJSON(200, "GET", "/admin/v1/mail", ""); got["enabled"] != true || got["awaits_upgrade"] != nil {
		t.Errorf("the status after the upgrade: %v", got)
	}
}

func TestUserWarningsAreTranslated(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	path := "/admin/v1/users/" + w.expectJSON(201, "POST", "/admin/v1/users", `{"username":"alice","email":"alice@example.com"}`)["id"].(string)
	for language, want := range map[string]string{"en": "is not verified", "de": "ist nicht bestätigt"} {
		if got := w.call("GET", path, "", "Accept-Language", language); !strings.Contains(string(got.body), want) {
			t.Errorf("in %s: %s", language, got.body)
		}
	}
}
