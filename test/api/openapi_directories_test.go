package api

import (
	"encoding/base64"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// checkUserStores uses directories that are unreachable.
func (h *openAPISuite) checkUserStores() {
	const path, one = "user-stores", "user-stores/CORP"
	body := map[string]any{
		"name": "CORP", "type": "ldap", "order": 1, "urls": []string{"ldap://127.0.0.1:1"},
		"user_base": "ou=people,dc=example,dc=com", "group_base": "ou=groups,dc=example,dc=com",
		"bind_dn": "cn=reader,dc=example,dc=com", "bind_password": "a secret",
		"claim_mapping": []map[string]string{{"remote": "mail", "local": "email"}},
		"role_mapping":  []map[string]string{{"remote": "staff", "local": "clerk"}}, "timeout": "1s",
	}

	h.checkAdmin("POST", path, body, 201)
	h.checkAdmin("POST", path, body, 409)
	h.checkAdmin("POST", path, map[string]any{"name": "x", "type": "nis", "order": 1, "urls": []string{"ldaps://x"}, "user_base": "dc=x"}, 400)

	h.checkAdmin("GET", path+"?limit=1", nil, 200)
	h.checkAdmin("GET", path+"?limit=x", nil, 400)
	got := h.checkAdmin("GET", one, nil, 200)
	_, isShown := got.JSON["bind_password"]
	assert.False(h.t, isShown, "a user store shows its account's password")

	delete(body, "bind_password") // the stored value is kept
	h.checkAdmin("PUT", one, body, 200, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PUT", one, body, 412, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PATCH", one, map[string]any{"order": 2}, 200)
	h.checkAdmin("PATCH", one, map[string]any{"urls": []string{"ldap://dc1.example.com"}}, 400)

	h.checkAdmin("POST", one+"/check", nil, 200)
	h.checkAdmin("POST", path+"/none/check", nil, 404)

	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)
}

func (h *openAPISuite) checkKerberosRealms() {
	const path, one = "kerberos-realms", "kerberos-realms/EXAMPLE.COM"
	svc := testpeer.NewService(h.t, "HTTP/localhost")
	body := map[string]any{
		"name": svc.Realm, "services": []string{svc.Name}, "keytab": base64.StdEncoding.EncodeToString(svc.Keytab),
		"clock_skew": "2m", "spnego": true,
		"role_mapping": []map[string]string{{"remote": "S-1-5-21-1-2-3-513", "local": "clerk"}},
	}
	h.checkAdmin("POST", path, body, 201)
	h.checkAdmin("POST", path, body, 409)
	h.checkAdmin("POST", path, map[string]any{"name": "B.COM", "services": []string{"HTTP/b"}, "keytab": "eA=="}, 400)
	h.checkAdmin("GET", path+"?limit=1", nil, 200)
	h.checkAdmin("GET", path+"?limit=x", nil, 400)
	got := h.checkAdmin("GET", one, nil, 200)
	_, isShown := got.JSON["keytab"]
	assert.False(h.t, isShown, "a realm shows its keytab")
	delete(body, "keytab") // the stored value is kept
	h.checkAdmin("PUT", one, body, 200, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PUT", one, body, 412, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PATCH", one, map[string]any{"clock_skew": "3m"}, 200)
	h.checkAdmin("PATCH", one, map[string]any{"clock_skew": "3h"}, 400)
	h.checkAdmin("POST", one+"/check", nil, 200)
	h.checkAdmin("POST", path+"/none/check", nil, 404)
	h.checkAdmin("PATCH", one, map[string]any{"trusted_realms": []string{"SALES.COM"}}, 400)
	h.checkAdmin("POST", path, map[string]any{"name": "SALES.COM", "spnego": true}, 400)
	h.checkAdmin("POST", path, map[string]any{"name": "SALES.COM", "domain_sid": "S-1-5-21-1-2-4"}, 201)
	h.checkAdmin("POST", path+"/SALES.COM/check", nil, 200)
	h.checkAdmin("PATCH", one, map[string]any{"trusted_realms": []string{"SALES.COM"}}, 200)
	h.checkAdmin("PATCH", one, map[string]any{"services": []string{}}, 400)

	b := h.newSession()
	to := b.page("GET", authorizePath("scope", "openid"), "", 303).Header.Get("Location")
	to = to[strings.Index(to, "/login/negotiate"):]
	b.page("GET", to, "", 401)
	header := []string{"Cookie", b.cookies, "Authorization", "Negotiate " + svc.Token(h.t, "alice", time.Now())}
	h.check(apiCall{method: "GET", path: to, header: header, status: 303})
	b.page("GET", "/login/negotiate?flow=forged", "", 400)

	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)
}
