package api

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// checkMail covers the pages and admin calls that send mail.
func (h *openAPISuite) checkMail() {
	for _, path := range []string{"/forgot", "/account/email", "/account/verify"} {
		h.check(apiCall{method: "GET", path: path, status: 200})
		h.check(apiCall{method: "GET", path: path + "?ui_locales=de&ui_locales=en", status: 400})
		h.check(apiCall{method: "POST", path: path, body: "token=x", header: []string{"Origin", "https://evil.example"}, status: 403})
	}
	h.check(apiCall{method: "POST", path: "/forgot", body: "username=x", status: 200})
	h.check(apiCall{method: "POST", path: "/account/email", body: "token=x", status: 303})
	h.check(apiCall{method: "POST", path: "/account/verify", body: "token=x", status: 303})
	h.checkAdmin("GET", "mail", nil, 200)
	h.checkAdmin("GET", "mail?x=1", nil, 400)
	h.checkAdmin("POST", "cluster/test-mail", map[string]any{"to": "a@example.com"}, 409)
	h.checkAdmin("POST", "users/nobody/mail", map[string]any{"kind": "invitation"}, 404)
	h.checkAdmin("PATCH", "tenants/default",
		map[string]any{"password_help_url": "mailto:help@example.com", "password_help_text": "Call us", "disable_forgot_password": true}, 200)
	h.checkAdmin("PATCH", "tenants/default",
		map[string]any{"password_help_url": nil, "password_help_text": nil, "disable_forgot_password": nil}, 200)

	h.t.Run("with a mail server", func(t *testing.T) {
		t.Cleanup(func() {
			if t.Skipped() {
				h.good["sendUserMail"], h.good["sendTestMail"] = true, true
			}
		})
		sub := *h
		sub.t, sub.node = t, apitest.Start(t, smtpFlags(testpeer.StartSMTP(t)))
		sub.checkAdmin("POST", "cluster/test-mail", map[string]any{"to": "a@example.com"}, 204)
		sub.checkAdmin("POST", "cluster/test-mail", map[string]any{"to": "unknown@example.com"}, 502)
		id := sub.checkAdmin("POST", "users", map[string]any{"username": "a", "email": "a@example.com"}, 201).Field("id")
		sub.checkAdmin("POST", "users/"+id+"/mail", map[string]any{"kind": "invitation"}, 200)
		sub.checkAdmin("POST", "users/"+id+"/mail", map[string]any{"kind": "password_reset"}, 409)
		sub.check(apiCall{method: "POST", path: "/forgot", body: "username=a", status: 303})
	})
}
