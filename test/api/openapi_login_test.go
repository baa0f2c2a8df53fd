package api

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func (h *openAPISuite) checkLogin() {
	h.checkAdmin("POST", "users", map[string]any{"username": "visitor", "password": phrase}, 201)
	app := h.checkAdmin("POST", "clients", map[string]any{
		"client_id": "web", "grant_types": []string{"authorization_code"}, "response_types": []string{"code"},
		"redirect_uris":             []string{callback},
		"post_logout_redirect_uris": []string{callback}, "scope": "openid profile",
	}, 201)
	basic := apitest.BasicAuth("web", app.Field("client_secret"))

	b := h.newSession()
	page, hidden := b.page, b.hiddenField

	first := page("GET", authorizePath(), "", 200)
	page("GET", authorizePath("client_id", "nobody"), "", 400)
	page("POST", "/oauth2/authorize", authorizeForm().Encode(), 200)
	page("POST", "/oauth2/authorize", authorizeForm("redirect_uri", "https://evil.example").Encode(), 400)

	credentials := "&username=visitor&password=" + url.QueryEscape(phrase)
	page("POST", "/login", "flow=forged"+credentials, 400)
	page("POST", "/login", "flow="+hidden(first, "flow")+"&username=visitor&password=wrong", 200)
	onward := page("POST", "/login", "flow="+hidden(first, "flow")+credentials, 303).Header.Get("Location")
	second := page("GET", onward, "", 200)
	page("GET", "/continue?flow=forged", "", 400)
	for _, path := range addressesOfForms {
		page("GET", path, "", 303)
		page("GET", path+"?ui_locales=de&ui_locales=en", "", 400)
	}

	page("POST", "/consent", "flow=forged&decision=allow", 400)
	page("POST", "/consent", "flow="+hidden(second, "flow")+"&decision=allow", 303)
	page("GET", authorizePath(), "", 303)
	page("GET", onward, "", 303)

	h.checkPasswordPages(b)
	page("GET", "/oauth2/logout", "", 200)
	page("GET", "/oauth2/logout?post_logout_redirect_uri=https://evil.example", "", 400)
	page("POST", "/oauth2/logout", "post_logout_redirect_uri=https://evil.example", 400)
	page("POST", "/oauth2/logout", "client_id=web&post_logout_redirect_uri="+url.QueryEscape(callback), 200)
	h.checkSessionManagement(b)

	style := regexp.MustCompile(`/assets/style[^"]*`).FindString(first.Body)
	h.check(apiCall{method: "GET", path: style, status: 200})
	h.check(apiCall{method: "GET", path: "/assets/other.css", status: 404})

	h.check(apiCall{method: "POST", path: "/oauth2/par", body: authorizeForm().Encode(), auth: basic, status: 201})
	h.check(apiCall{
		method: "POST", path: "/oauth2/par", body: authorizeForm("redirect_uri", "https://evil.example").Encode(),
		auth: basic, status: 400, code: "invalid_request",
	})
	h.check(apiCall{method: "POST", path: "/oauth2/par", body: authorizeForm().Encode(), status: 401, code: "invalid_client"})
}

// cookieSession stores cookies between requests.
type cookieSession struct {
	*openAPISuite
	cookies string
}

func (h *openAPISuite) newSession() *cookieSession { return &cookieSession{openAPISuite: h} }

// page requests a page or posts a form, with the stored cookies.
func (b *cookieSession) page(method, path, body string, status int) Response {
	b.t.Helper()
	a := apiCall{method: method, path: path, status: status, header: []string{"Cookie", strings.TrimSuffix(b.cookies, "; ")}}
	if b.cookies == "" {
		a.header = nil
	}
	if method == "POST" {
		a.body = body
	}
	r := b.check(a)
	for _, line := range r.Header.Values("Set-Cookie") {
		pair, _, _ := strings.Cut(line, ";")
		b.cookies += pair + "; "
	}
	return r
}

// hiddenField returns the value of a hidden form field.
func (b *cookieSession) hiddenField(r Response, name string) string {
	b.t.Helper()
	m := regexp.MustCompile(`name="` + name + `" value="([^"]+)"`).FindStringSubmatch(r.Body)
	require.NotNil(b.t, m, "no %s in %s", name, r.Body)
	return m[1]
}

func (h *openAPISuite) checkPasswordPages(b *cookieSession) {
	user := h.checkAdmin("POST", "users",
		map[string]any{"username": "newcomer", "password": phrase, "must_change_password": true}, 201).Field("id")
	h.checkAdmin("POST", "users/nobody/reset-link", nil, 404)
	link, err := url.Parse(h.checkAdmin("POST", "users/"+user+"/reset-link", nil, 201).Field("url"))
	require.NoError(h.t, err)
	b.page("GET", "/reset?token=forged", "", 400)
	form := b.page("GET", b.page("GET", link.RequestURI(), "", 303).Header.Get("Location"), "", 200)
	b.page("POST", "/reset", "page="+b.hiddenField(form, "page")+"&new=short&again=short", 200)
	b.page("POST", "/reset", "page="+b.hiddenField(form, "page")+"&new=another+phrase+of+mine&again=another+phrase+of+mine", 303)
	b.page("POST", "/reset", "page="+b.hiddenField(form, "page")+"&new=a+third+phrase+of+mine&again=a+third+phrase+of+mine", 400)
	b.page("GET", "/reset?done=yes", "", 200)
	h.checkAdmin("DELETE", "users/"+user+"/reset-link", nil, 204)
	h.checkAdmin("DELETE", "users/nobody/reset-link", nil, 404)

	h.checkAdmin("POST", "users/"+user+"/password", map[string]any{"password": phrase, "must_change_password": true}, 200)
	other := h.newSession()
	first := other.page("GET", authorizePath(), "", 200)
	onward := other.page("POST", "/login",
		"flow="+other.hiddenField(first, "flow")+"&username=newcomer&password="+url.QueryEscape(phrase), 303)
	form = other.page("GET", onward.Header.Get("Location"), "", 200)
	other.page("POST", "/login/password", "flow=forged", 400)
	other.page("POST", "/login/password", "flow="+other.hiddenField(form, "flow")+"&new=short&again=short", 200)
	other.page("POST", "/login/password", "flow="+other.hiddenField(form, "flow")+"&new=a+third+phrase+of+mine&again=a+third+phrase+of+mine", 303)
}

func (h *openAPISuite) checkSessionManagement(b *cookieSession) {
	b.page("GET", "/oauth2/check_session", "", 404)
	b.page("POST", "/oauth2/check_session", "message=x", 404)
	h.checkAdmin("PATCH", "tenants/default", map[string]any{"session_management": true}, 200)
	b.page("GET", "/oauth2/check_session", "", 200)
	b.page("POST", "/oauth2/check_session", "message=x", 200)
	h.checkAdmin("PATCH", "tenants/default", map[string]any{"session_management": nil}, 200)
}
