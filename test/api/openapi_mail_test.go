package api

import (
	"regexp"
	"testing"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// checkMail covers the pages and admin calls that send mail.
func (h *openAPISuite) checkMail() {
	for _, path := range []string{"/forgot", "/sign-up", "/account/email", "/account/verify"} {
		h.check(apiCall{method: "GET", path: path, status: 200})
		h.check(apiCall{method: "GET", path: path + "?ui_locales=de&ui_locales=en", status: 400})
		h.check(apiCall{method: "POST", path: path, body: "token=x", header: []string{"Origin", "https://evil.example"}, status: 403})
	}
	h.check(apiCall{method: "POST", path: "/forgot", body: "username=x", status: 200})
	h.check(apiCall{method: "POST", path: "/account/email", body: "token=x", status: 303})
	h.check(apiCall{method: "POST", path: "/account/verify", body: "token=x", status: 303})
	h.check(apiCall{method: "POST", path: "/sign-up", body: "email=x", status: 200})
	h.check(apiCall{method: "GET", path: "/sign-up/account?done=yes", status: 200})
	h.check(apiCall{method: "GET", path: "/sign-up/account?link=x", status: 400})
	h.check(apiCall{method: "POST", path: "/sign-up/account", body: "link=x", status: 400})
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
				h.good["sendUserMail"], h.good["sendTestMail"], h.good["createAccount"] = true, true, true
			}
		})
		sub := *h
		smtp := testpeer.StartSMTP(t)
		sub.t = t
		sub.node = apitest.Start(t, smtpFlags(smtp))
		sub.checkAdmin("POST", "cluster/test-mail", map[string]any{"to": "a@example.com"}, 204)
		sub.checkAdmin("POST", "cluster/test-mail", map[string]any{"to": "unknown@example.com"}, 502)
		id := sub.checkAdmin("POST", "users", map[string]any{"username": "a", "email": "a@example.com"}, 201).Field("id")
		sub.checkAdmin("POST", "users/"+id+"/mail", map[string]any{"kind": "invitation"}, 200)
		sub.checkAdmin("POST", "users/"+id+"/mail", map[string]any{"kind": "password_reset"}, 409)
		sub.check(apiCall{method: "POST", path: "/forgot", body: "username=a", status: 303})
		sub.checkAdmin("PATCH", "tenants/default", map[string]any{"sign_up": "open", "sign_up_domains": []string{"example.com"}}, 200)
		sub.check(apiCall{method: "POST", path: "/sign-up", body: "email=new@example.com", status: 303})
		link := regexp.MustCompile(`link=\S+`).FindString(smtp.Next(t, "new@example.com").Body)
		chosen := newForm("new", phrase, "again", phrase).Encode()
		sub.check(apiCall{method: "POST", path: "/sign-up/account", body: link + "&" + chosen, status: 303})
	})
}
