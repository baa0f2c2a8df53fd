package pages

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/repeats"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// testPageModels returns data for every page, with malicious and ordinary content.
func testPageModels() map[string]any {
	const hostile = `"><script>alert(1)</script>`
	form := &passkeyForm{Action: "/passkey", Flow: hostile, Options: hostile, Value: hostile, Token: hostile}
	image, err := qrCode("otpauth://totp/x?secret=y", hostile)
	if err != nil {
		panic(err)
	}
	line := factorLine{ID: hostile, Name: hostile, Added: 1, Used: 1}
	links := pageLinks{First: "/account", Next: "/account?" + hostile}

	return map[string]any{
		"factor": &factorPage{
			Action: "/factor", Flow: hostile, Client: hostile, User: hostile, Wrong: "factor.wrong", Code: true, Recovery: true, Passkey: form,
		},
		"setup": &setupPage{
			Action: "/factor/setup", Flow: hostile, Client: hostile, Wrong: "totp.wrong", Value: hostile, Secret: hostile, QR: image, Passkey: form,
		},
		"authenticator": &authenticatorPage{
			Action: "/a", Back: "/account", Token: hostile, Wrong: "totp.wrong", Value: hostile, Secret: hostile, QR: image, Replaces: true,
		},
		"add_passkey": &addPasskeyPage{Back: "/account", Wrong: "passkey.wrong", Passkey: form},
		"recovery":    &recoveryPage{Action: "/a", Back: "/account", Token: hostile, Codes: []string{hostile}},
		"remove":      &removePage{Action: "/a", Back: "/account", Token: hostile, ID: hostile, Name: hostile, Last: true},
		"password": &passwordPage{
			Action: "/a", Back: "/account", Token: hostile, Wrong: "password.short", User: hostile, HasPassword: true, Rules: hostile,
		},
		"new_password": &newPasswordPage{
			Action: "/a", Name: "flow", Value: hostile, Why: "new_password.must", Client: hostile, User: hostile,
			Rules: hostile, Wrong: "password.same", Cancel: true,
		},
		"sign_up":     &signUpPage{Action: "/sign-up", To: hostile, SignIn: "/portal/login", Address: hostile, Wrong: "sign_up.many", IsOn: true},
		"new_account": &newAccountPage{Action: "/sign-up/account", Link: hostile, Address: hostile, Name: hostile, Wrong: "password.short"},
		"signed_up":   &signedUpPage{SignIn: "/portal/login"},
		"forgot": &forgotPage{
			Action: "/forgot", Flow: hostile, Back: "/account", Wrong: "forgot.many", CanSend: true,
			Help: passwordHelp{URL: "https://help.example/?" + hostile, Text: hostile},
		},
		"email":        &emailPage{Action: "/a", Back: "/account", Token: hostile, Address: hostile, Wrong: "email.wrong"},
		"verify":       &verifyPage{Action: "/a", Back: "/account", Token: hostile, Link: hostile, Address: hostile, User: hostile},
		"ended_link":   &endedLinkPage{Account: "/account", Forgot: "/forgot"},
		"password_set": &passwordSetPage{Account: "/account", Next: wayBack{"/portal/login", "account.portal"}},
		"account": &accountPage{
			Base: "/account", Token: hostile, User: hostile, Done: "yes", HasPassword: true, CanPasskey: true,
			Factors: true, Codes: 3, Authenticator: &line, Passkeys: []factorLine{line},
			Sessions: accountList[sessionLine]{[]sessionLine{{ID: hostile, Agent: hostile, Address: hostile, Since: 1, Here: true}}, links},
			Consents: accountList[consentLine]{[]consentLine{
				{
					ID: hostile, Name: hostile, Since: 1, Scopes: []scope{{hostile, hostile, false}},
					Claims: []scope{{hostile, "", false}, {hostile, hostile, false}}, Resources: []string{hostile},
				},
			}, links},
			Agents: accountList[agentLine]{[]agentLine{{ID: hostile, Name: hostile, Purpose: hostile, Until: 1}, {Stopped: 1}}, links},
			Name:   hostile, Elsewhere: []linkedAccount{{hostile, hostile, 1}},
		},
		"login": &loginPage{
			Action: "/login", Flow: "f", About: clientLinks{"https://app.example/?" + hostile, "https://app.example/tos"},
			Client: hostile, Hint: hostile, Wrong: "login.wrong", Passkey: form,
		},
		"consent": &consentPage{
			Action: "/consent", Flow: "f", About: clientLinks{"https://app.example/?" + hostile, ""}, Client: hostile,
			User: hostile, Where: "https://app.example", Unapproved: true,
			Facts: clientFacts{Host: hostile, Local: true, Agent: &agentFacts{Purpose: hostile, OfOther: true, StartsAgents: true},
				APIs: map[string]string{hostile: hostile}}, Claims: []scope{{hostile, "", false}, {hostile, hostile, false}},
			Details: []string{hostile}, Scopes: []scope{{"openid", "x", true}, {hostile, "", false}}, Resources: []string{hostile},
		},
		"logout": &logoutPage{Action: "/oauth2/logout", Browser: "b", Back: hostile, Hint: hostile, ClientID: hostile, State: hostile},
		"logged_out": &loggedOutPage{
			Label: "logged_out.back", Back: "https://app.example/?" + hostile, Frames: []string{"https://app.example/?" + hostile},
		},
		"error": &errorPage{
			refusal: refusal{Detail: hostile, Code: "invalid_request", Text: hostile}, Where: hostile,
			Link: "https://app.example/cb?state=x", Action: "https://app.example/cb", Params: [][2]string{{"state", hostile}},
			Back: wayBack{"/account", "account.title"}, Aside: wayBack{"https://app.example/?" + hostile, "logged_out.back"},
		},
		"device": &devicePage{Action: "/device", Code: hostile, Wrong: "unknown"},
		"ask":    hostileApprovalPage(hostile),
		"requests": &requestsPage{
			User: hostile, Reload: "/requests", Items: []*approvalPage{hostileApprovalPage(hostile), hostileApprovalPage(hostile)},
		},
		"told":      &decidedPage{Allowed: true},
		"form_post": &formPost{Action: "https://app.example/cb", Params: [][2]string{{"state", hostile}, {"code", "c"}}},
		"onward":    &onwardPage{URL: "https://idp.example/authorize?state=" + hostile},
	}
}

func hostileApprovalPage(hostile string) *approvalPage {
	return &approvalPage{
		Action: "/device", Flow: "f", Client: hostile, User: hostile, Code: hostile, Address: hostile, Message: hostile, Unapproved: true,
		Scopes: []scope{{"openid", "x", true}, {hostile, "", false}}, Details: []string{hostile}, Resources: []string{hostile},
	}
}

func renderTestPage(t *testing.T, lang, name string, model any) (string, *fasthttp.RequestCtx) {
	t.Helper()
	r, err := loadRenderer()
	require.NoError(t, err)
	n := testnode.New(t, testnode.Options{})
	n.MustPropose(t, &command.PutTenant{
		Tenant: &state.Tenant{
			Id: "acme", DisplayName: name, Branding: &state.Branding{
				Name: `"><script>alert(1)</script>`, LogoUri: "https://logo.example/l.svg", Accent: "#336699",
			},
		},
	})
	v, err := n.View(t.Context(), state.Linearizable)
	require.NoError(t, err)
	p := &pages{Deps: Deps{Repeats: repeats.New(repeats.Config{Node: n.ID()})}, render: r}
	x := &pageRequest{RequestCtx: &fasthttp.RequestCtx{}, p: p, lang: lang, view: v, tenant: "acme"}
	require.NoError(t, x.renderPage(200, name, "https://app.example", model), name)
	return string(x.Response.Body()), x.RequestCtx
}

// TestPagesEscape checks that pages escape all data, cannot be framed, and load no external code.
func TestPagesEscape(t *testing.T) {
	t.Parallel()
	for name, model := range testPageModels() {
		body, c := renderTestPage(t, "en", name, model)
		assert.NotContains(t, body, "<script>alert", name)
		assert.NotContains(t, body, "ZgotmplZ", name)
		assert.NotContains(t, body, " style=", name)
		assert.False(t, regexp.MustCompile(` on[a-z]+=`).MatchString(body), "%s: %s", name, body)
		policy := string(c.Response.Header.Peek("Content-Security-Policy"))
		for _, want := range []string{"default-src 'none'", "frame-ancestors 'none'", "base-uri 'none'"} {
			assert.Contains(t, policy, want, name)
		}
		assert.NotContains(t, policy, "unsafe", name)
		assert.Equal(t, "DENY", string(c.Response.Header.Peek("X-Frame-Options")), name)
		assert.Equal(t, "no-store", string(c.Response.Header.Peek("Cache-Control")), name)
	}
}

// TestCataloguesHoldExactlyTheUsedKeys checks that all languages have the same keys, and that no key is unused or
// missing.
func TestCataloguesHoldExactlyTheUsedKeys(t *testing.T) {
	t.Parallel()
	r, err := loadRenderer()
	require.NoError(t, err)

	var used []string
	err = fs.WalkDir(files, "templates", func(at string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := files.ReadFile(at)
		for _, m := range regexp.MustCompile(`\.T "([^"]+)"`).FindAllStringSubmatch(string(text), -1) {
			used = append(used, m[1])
		}
		return err
	})
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(used), 10)

	sources, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, source := range sources { // message keys used in Go code, including errors
		text, err := os.ReadFile(source)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(`"((?:login|factor|totp|passkey|add_passkey|password|new_password|account|outside|forgot|email|logged_out|sign_up|new_account|error)\.[a-z_]+)"`).FindAllStringSubmatch(string(text), -1) {
			used = append(used, m[1])
		}
	}

	for _, lang := range i18n.Languages() {
		for _, key := range used {
			assert.NotEmpty(t, r.catalogues[lang][key], "%s has no text for %q", lang, key)
		}
		for key := range r.catalogues[lang] {
			assert.NotEmpty(t, r.catalogues["en"][key], "%s has %q, but English does not", lang, key)
			// These keys are built at run time, or used by other packages. test/arch checks those of refusals.
			if group, _, _ := strings.Cut(key, "."); !slices.Contains([]string{"scope", "claim", "status", "refusal"}, group) {
				assert.True(t, slices.Contains(used, key), "%s: no page uses %q", lang, key)
			}
		}
		assert.Len(t, r.catalogues[lang], len(r.catalogues["en"]), lang)

		for name, model := range testPageModels() {
			body, _ := renderTestPage(t, lang, name, model)
			assert.Contains(t, body, `lang="`+lang+`"`, "%s in %s does not say so", name, lang)
		}
	}
}

// TestLanguageComesFromAFixedList checks that the selected language always comes from a fixed list.
func TestLanguageComesFromAFixedList(t *testing.T) {
	t.Parallel()
	tests := []struct{ locales, accept, want string }{
		{"", "", "en"}, {"de-AT", "", "de"}, {"fr de", "en", "de"}, {"", "fr, de;q=0.8, en;q=0.5", "de"},
		{"../../etc/passwd", "*", "en"}, {strings.Repeat("fr ", 5000), strings.Repeat("fr,", 5000) + "de", "en"}, {"\xff\xfe", "\x00", "en"},
	}
	for _, tt := range tests {
		assert.Equal(t, tt.want, i18n.Language(tt.locales, tt.accept), "%.20q, %.20q", tt.locales, tt.accept)
	}
}

// TestOriginIsDerivedFromAURI checks the origins that pages show and pass to renderPage.
func TestOriginIsDerivedFromAURI(t *testing.T) {
	t.Parallel()
	for uri, want := range map[string]string{
		"https://app.example/cb?x=1": "https://app.example", "http://127.0.0.1:51004/cb": "http://127.0.0.1:51004",
		"http://[::1]:8080/cb": "http:", "com.example.app:/cb": "com.example.app:", "": "",
	} {
		assert.Equal(t, want, originOf(uri), uri)
	}
}

// TestAssetsExistAndHaveAMediaType checks that each asset has a media type that works with nosniff, and that pages
// refer only to existing assets.
func TestAssetsExistAndHaveAMediaType(t *testing.T) {
	t.Parallel()
	r, err := loadRenderer()
	require.NoError(t, err)
	kinds := map[string]string{
		"style.css": "text/css; charset=utf-8", "submit.js": "text/javascript; charset=utf-8", "icon.svg": "image/svg+xml",
	}
	for file, kind := range kinds {
		assert.Equal(t, kind, r.assets[r.names[file]].kind, file)
	}
	for name, model := range testPageModels() {
		body, _ := renderTestPage(t, "en", name, model)
		for _, m := range regexp.MustCompile(`"/assets/([^"]*)"`).FindAllStringSubmatch(body, -1) {
			if _, ok := r.assets[m[1]]; !ok {
				t.Errorf("%s names the asset %q, which is not there", name, m[1])
			}
		}
		assert.Contains(t, body, r.names["icon.svg"], "%s has no icon, so browsers ask for one that is not there", name)
	}
}

// TestCrossOriginPostsAreDetected checks the CSRF protection based on the browser's origin headers.
func TestCrossOriginPostsAreDetected(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, path, site, origin string
		refused                  bool
	}{
		{name: "a form of ours", path: "/login", site: "same-origin", origin: "https://sts.example"},
		{name: "an old browser", path: "/login", origin: "https://sts.example"},
		{name: "another site", path: "/login", site: "cross-site", origin: "https://evil.example", refused: true},
		{name: "a sibling", path: "/consent", site: "same-site", origin: "https://app.sts.example", refused: true},
		{name: "a sandboxed page", path: "/login", site: "cross-site", origin: "null", refused: true},
		{name: "Origin: null alone", path: "/login", origin: "null", refused: true},
		{name: "another scheme", path: "/login", origin: "http://sts.example", refused: true},
	}
	for _, tt := range tests {
		c := &fasthttp.RequestCtx{}
		c.Request.SetRequestURI(tt.path)
		if tt.site != "" {
			c.Request.Header.Set("Sec-Fetch-Site", tt.site)
		}
		if tt.origin != "" {
			c.Request.Header.Set("Origin", tt.origin)
		}
		assert.NotEqual(t, tt.refused, sameOrigin(&pageRequest{RequestCtx: c}, "https://sts.example/t/acme"), tt.name)
	}
}

// TestEveryFormHasAStamp checks that no form misses the frame in once.go. Those of form_post, error and logged_out go to other sites.
func TestEveryFormHasAStamp(t *testing.T) {
	t.Parallel()
	templates, err := fs.Glob(files, "templates/*.html")
	require.NoError(t, err)
	for _, name := range templates {
		if slices.Contains([]string{"form_post", "error", "logged_out"}, strings.TrimSuffix(filepath.Base(name), ".html")) {
			continue
		}
		text, err := files.ReadFile(name)
		require.NoError(t, err)
		stamped := regexp.MustCompile(`<form [^>]*data-form="[^>]*>\{\{template "once" \$\}\}`).FindAll(text, -1)
		assert.Len(t, stamped, strings.Count(string(text), "<form"), name)
	}
}
