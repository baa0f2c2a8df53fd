package interop

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers/check"
	"github.com/keyraft/keyraft/tools/proc"
)

const callback = "https://app.example/cb"

// login is a user of a real server.
type login struct {
	name   string
	fields url.Values // what she types and clicks, by the name of the form's field
}

var (
	postForm  = regexp.MustCompile(`(?is)<form([^>]*method="post"[^>]*)>(.*?)</form>`)
	formField = regexp.MustCompile(`(?is)<(?:input|button)[^>]*>`)
)

func attribute(tag, name string) string {
	if found := regexp.MustCompile(`\s` + name + `="([^"]*)"`).FindStringSubmatch(tag); found != nil {
		return html.UnescapeString(found[1])
	}
	return ""
}

// signIn follows an authorization request as a browser without scripts would, and returns the address at its redirect URI.
func (l *login) signIn(t *testing.T, request string) string {
	t.Helper()

	at, err := url.Parse(request)
	require.NoError(t, err)
	end := at.Query().Get("redirect_uri")

	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	browser := &http.Client{Jar: jar, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

	var form url.Values
	for range 20 {
		if strings.HasPrefix(at.String(), end) {
			return at.String()
		}

		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, at.String(), strings.NewReader(form.Encode()))
		require.NoError(t, err)
		if req.Header.Set("Accept", "text/html"); form != nil {
			req.Method = http.MethodPost
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}

		resp, err := browser.Do(req)
		require.NoError(t, err)
		page, err := io.ReadAll(resp.Body)
		require.NoError(t, cmp.Or(err, resp.Body.Close()))

		next := resp.Header.Get("Location")
		if form = nil; next == "" {
			found := postForm.FindStringSubmatch(string(page))
			require.NotNil(t, found, "%s answers %d: %.2000s", at, resp.StatusCode, page)
			next, form = attribute(found[1], "action"), l.fillIn(found[2])
		}
		at, err = at.Parse(next)
		require.NoError(t, err)
	}

	require.FailNow(t, "the sign-in does not end", "%s", at)
	return ""
}

func (l *login) fillIn(page string) url.Values {
	form := url.Values{}
	for _, tag := range formField.FindAllString(page, -1) {
		switch name := attribute(tag, "name"); {
		case l.fields.Has(name):
			form.Set(name, l.fields.Get(name))
		case name != "" && strings.Contains("hidden checkbox", cmp.Or(attribute(tag, "type"), "text")):
			form.Add(name, attribute(tag, "value"))
		}
	}
	return form
}

// checkWithUser is a check with a sign-in.
func (s *scenario) checkWithUser(user *login, options map[string]any) checkReport {
	var begun check.SignIn
	body := map[string]any{"redirect_uri": callback}
	maps.Copy(body, options)
	s.do(http.MethodPost, managerPath+"/check/sign-in", body, &begun)
	delete(body, "redirect_uri")
	body["ticket"], body["redirected_to"] = begun.Ticket, user.signIn(s.t, begun.URL)
	return s.check(body)
}

// compareWithUser signs a user in at a developer's client, sends her tokens to the real gateway, and revokes her by name.
func (s *scenario) compareWithUser(c candidate, report checkReport, endpoints map[string]any) {
	t, k := s.t, c.web
	scopes := []string{"read"}
	if report.works("registration") && c.given.Client == "" {
		if strings.Contains(report["registration"].Detail, "refused a client with the scope") {
			scopes = nil
		}
		s.do(http.MethodPost, s.newApplication("portal")+"/keys", map[string]any{
			"key_manager": "corp", "key_type": "PRODUCTION", "grant_types": []string{"authorization_code", "refresh_token"},
			"redirect_uris": []string{callback}, "scopes": append(scopes, c.userScopes...),
		}, &k)
	}
	got := s.signInAt(c, k, endpoints, scopes, s.tokenParameters(report))

	s.compareAt("profile", report["user_api"], got.Access)
	for step, token := range map[string]string{"id_token": got.ID, "refresh_token": got.Refresh} {
		if token != "" && report[step].Works != check.WorksUntested {
			status, _, err := s.validateToken(t.Context(), token, "plain")
			require.NoError(t, err)
			assert.Equal(t, report.works(step), status == http.StatusUnauthorized, "the gateway answers her %s with %d", step, status)
		}
	}
	fromFiles := s.check(map[string]any{"token": got.Access, "id_token": got.ID, "refresh_token": got.Refresh})
	for _, step := range []string{"user_token", "user_name", "user_api"} {
		assert.Equal(t, report[step].Works, fromFiles[step].Works, "%s with the tokens of an application", step)
	}
	if report.works("user_name") && regexp.MustCompile(`\b`+c.login.name+`\b`).MatchString(report["user_name"].Detail) {
		s.do(http.MethodPost, "/admin/v1/revocations?wait=gateways", map[string]any{"subject": c.login.name, "key_manager": "corp"}, nil)
		_, reason, err := s.validateToken(t.Context(), got.Access, "profile")
		require.NoError(t, err)
		assert.Equal(t, "revoked", reason, "after a revocation of her name")
	}
}

// loginTokens are those of one sign-in.
type loginTokens struct {
	Access  string `json:"access_token"`
	ID      string `json:"id_token"`
	Refresh string `json:"refresh_token"`
}

// signInAt signs the server's user in at the client k. ask holds further parameters of the authorization request.
func (s *scenario) signInAt(c candidate, k appKey, endpoints map[string]any, scopes []string, ask url.Values) (got loginTokens) {
	t := s.t
	verifier := rand.Text() + rand.Text()
	challenge := sha256.Sum256([]byte(verifier))
	maps.Copy(ask, url.Values{
		"response_type": {"code"}, "client_id": {k.Client}, "redirect_uri": {callback}, "state": {rand.Text()}, "prompt": {"consent"},
		"nonce":          {rand.Text()},
		"scope":          {strings.Join(append(scopes, cmp.Or(strings.Join(c.userScopes, " "), "openid")), " ")},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(challenge[:])}, "code_challenge_method": {"S256"},
	})
	back, err := url.Parse(c.login.signIn(t, endpoints["authorize"].(string)+"?"+ask.Encode()))
	require.NoError(t, err)

	form := url.Values{
		"grant_type": {"authorization_code"}, "code": {back.Query().Get("code")}, "redirect_uri": {callback}, "code_verifier": {verifier},
	}
	if resource := s.tokenParameters(nil).Get("resource"); resource != "" { // the check has told her to repeat it
		form.Set("resource", resource)
	}
	require.NoError(t, s.tokenEndpoint(endpoints["token"].(string), k).Call(t.Context(), http.MethodPost, "", form, &got), "%s", back)
	return got
}

func (s *scenario) tokenEndpoint(endpoint string, k appKey) proc.API {
	login := url.UserPassword(url.QueryEscape(k.Client), url.QueryEscape(k.Secret)).String()
	return proc.API{Base: strings.Replace(endpoint, "//", "//"+login+"@", 1), HTTP: s.api.HTTP}
}
