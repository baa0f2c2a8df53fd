package loadgen

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"time"
)

// Kinds of failure that a login benchmark reports when a response lacks the authorization code or refresh
// token.
const (
	KindNoCode    = "no code came back"
	KindNoRefresh = "answer without a refresh token"
)

// Login is a benchmark workload in which a confidential client requests authorization codes with PKCE (RFC
// 7636) for a signed-in user. The client must be configured to skip the consent page.
type Login struct {
	Server             string // URL, without a slash at the end
	Client             Credentials
	Redirect, Scope    string
	Username, Password string
	Timeout            time.Duration // per request; 0 means ten seconds
	// AuthorizePath and TokenPath are the endpoints of another server than Keyraft.
	AuthorizePath, TokenPath string
	// Refresh makes each connection rotate its own refresh token (RFC 6749 §6). Otherwise each operation
	// requests and redeems a code.
	Refresh bool
}

// benchVerifier is the PKCE verifier: it need not be a secret here.
const benchVerifier = "a-verifier-that-everybody-knows-0123456789-0123456789"

// NewWorkers signs the user in once and returns one worker per connection, all sharing that session. The
// workers report only one kind of operation, so Load.Ops needs only one name.
func (l Login) NewWorkers(ctx context.Context, connections int) ([]Worker, error) {
	if connections < 1 {
		return nil, errors.New("bench: at least one connection is needed")
	}
	s, err := parseServer(l.Server, nil)
	if err != nil {
		return nil, err
	}
	if l.Timeout <= 0 {
		l.Timeout = 10 * time.Second
	}

	cookies, _, err := l.SignIn(ctx)
	if err != nil {
		return nil, fmt.Errorf("sign %s in: %w", l.Username, err)
	}

	servers := []server{s}
	basic := base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(l.Client.ID) + ":" + url.QueryEscape(l.Client.Secret)))
	shared := &loginLoad{
		authorize: newPage(servers, l.AuthorizeTarget(), cookies),
		exchange:  newEndpoint(servers, cmp.Or(l.TokenPath, "/oauth2/token"), "Basic "+basic),
		redirect:  l.Redirect + "?",
		refresh:   l.Refresh,
		redeem:    []byte(l.formWithoutCode().Encode() + "&code="),
	}

	workers := make([]Worker, connections)
	for i := range workers {
		w := &loginWorker{loginLoad: shared, conn: newConn(servers, i, l.Timeout)}
		workers[i] = w
		if err := w.setUp(ctx); err != nil {
			closeAll(workers[:i+1])
			return nil, err
		}
	}
	return workers, nil
}

// AuthorizeTarget returns the path and query of the request for a code.
func (l Login) AuthorizeTarget() string {
	sum := sha256.Sum256([]byte(benchVerifier))
	return cmp.Or(l.AuthorizePath, "/oauth2/authorize") + "?" + url.Values{
		"client_id": {l.Client.ID}, "redirect_uri": {l.Redirect}, "response_type": {"code"}, "scope": {l.Scope}, "state": {"bench"},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(sum[:])}, "code_challenge_method": {"S256"},
	}.Encode()
}

var (
	formAction = regexp.MustCompile(`<form [^>]*action="([^"]+)"`)
	flowField  = regexp.MustCompile(`name="flow" value="([^"]+)"`)
)

// NewCodeForm signs the user in with a new browser, and returns the token request that redeems the code.
func (l Login) NewCodeForm(ctx context.Context) (url.Values, error) {
	_, query, err := l.SignIn(ctx)
	if err != nil {
		return nil, fmt.Errorf("sign %s in: %w", l.Username, err)
	}
	return l.CodeForm(query), nil
}

// CodeForm returns the token request that redeems the code in the query of a redirect to the client.
func (l Login) CodeForm(query string) url.Values {
	answer, _ := url.ParseQuery(query) // without a code, the request fails
	form := l.formWithoutCode()
	form.Set("code", answer.Get("code"))
	return form
}

func (l Login) formWithoutCode() url.Values {
	return url.Values{"grant_type": {"authorization_code"}, "redirect_uri": {l.Redirect}, "code_verifier": {benchVerifier}}
}

// SignIn submits the login page and returns the session cookies, and the query of the redirect to the client.
func (l Login) SignIn(ctx context.Context) (cookies, query string, err error) {
	jar, err := cookiejar.New(nil)
	if err != nil {
		return "", "", err
	}
	browser := &http.Client{Jar: jar, Timeout: l.Timeout, CheckRedirect: func(req *http.Request, _ []*http.Request) error {
		if strings.HasPrefix(req.URL.String(), l.Redirect) {
			return http.ErrUseLastResponse // do not follow the redirect to the client
		}
		return nil
	}}
	defer browser.CloseIdleConnections()

	at, err := url.Parse(l.Server + l.AuthorizeTarget())
	if err != nil {
		return "", "", err
	}
	page, _, err := fetchPage(ctx, browser, http.MethodGet, at.String(), nil)
	if err != nil {
		return "", "", err
	}

	form := url.Values{"username": {l.Username}, "password": {l.Password}}
	target := l.Server + "/login"
	if flow := flowField.FindSubmatch(page); flow != nil {
		form.Set("flow", html.UnescapeString(string(flow[1])))
	} else if action := formAction.FindSubmatch(page); action != nil {
		target = html.UnescapeString(string(action[1]))
	} else {
		return "", "", errors.New("the response is not a login page")
	}

	_, to, err := fetchPage(ctx, browser, http.MethodPost, target, form)
	if err != nil {
		return "", "", err
	}
	query, found := strings.CutPrefix(to, l.Redirect+"?")
	if !found {
		return "", "", errors.New("the login did not redirect to the client; check whether it asks for consent")
	}

	var pairs []string
	for _, c := range jar.Cookies(at) {
		pairs = append(pairs, c.Name+"="+c.Value)
	}
	return strings.Join(pairs, "; "), query, nil
}

// ErrUnavailable means that a page of a login has answered 503, so a user would try again.
var ErrUnavailable = errors.New("the server is unavailable for the moment")

// fetchPage sends a browser request and returns the response body and Location header.
func fetchPage(ctx context.Context, browser *http.Client, method, at string, form url.Values) (page []byte, to string, err error) {
	req, err := http.NewRequestWithContext(ctx, method, at, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, "", err
	}
	if method == http.MethodPost {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.Header.Set("Sec-Fetch-Site", "same-origin")
	}
	resp, err := browser.Do(req)
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode == http.StatusServiceUnavailable {
		return nil, "", ErrUnavailable
	}
	page, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	return page, resp.Header.Get("Location"), err
}

// loginLoad holds the data that all login workers share.
type loginLoad struct {
	authorize, exchange endpoint
	redirect            string // expected prefix of the redirect
	redeem              []byte // start of the form body, including "code="
	refresh             bool
}

// loginWorker runs the operations of the authorization code benchmark (Login) on one connection.
type loginWorker struct {
	*loginLoad
	conn *conn
	body []byte
	last string // refresh token
}

// Close ends the connection.
func (w *loginWorker) Close() { w.conn.Close() }

func (w *loginWorker) setUp(ctx context.Context) error {
	if err := w.conn.dial(ctx); err != nil {
		return fmt.Errorf("connect to %s: %w", w.conn.servers[w.conn.at].addr, err)
	}
	if !w.refresh {
		return nil
	}
	if kind := w.runCodeFlow(); kind != "" {
		return fmt.Errorf("get a refresh token before the run: %s", kind)
	}
	return nil
}

// Do runs one code flow or one refresh.
func (w *loginWorker) Do(uint64) Outcome {
	if !w.refresh {
		return Outcome{0, w.runCodeFlow()}
	}
	w.body = append(append(w.body[:0], "grant_type=refresh_token&refresh_token="...), url.QueryEscape(w.last)...)
	return Outcome{0, w.requestTokens()}
}

// runCodeFlow requests an authorization code and redeems it. It returns the error kind, or "".
func (w *loginWorker) runCodeFlow() (kind string) {
	resp := w.conn.roundTrip(w.authorize, nil)
	if resp.status != http.StatusSeeOther && resp.status != http.StatusFound {
		return resp.errorKind()
	}
	rest, found := strings.CutPrefix(string(w.conn.resp.Header.Peek("Location")), w.redirect)
	query, err := url.ParseQuery(rest)
	if !found || err != nil || query.Get("code") == "" {
		return KindNoCode
	}
	w.body = append(append(w.body[:0], w.redeem...), url.QueryEscape(query.Get("code"))...)
	return w.requestTokens()
}

// requestTokens posts the prepared token request and saves the new refresh token, if the workload needs it.
// It returns the kind of error, or "" on success.
func (w *loginWorker) requestTokens() (kind string) {
	resp := w.conn.roundTrip(w.exchange, w.body)
	if kind = resp.errorKind(); kind != "" || !w.refresh {
		return kind
	}
	var a struct {
		Refresh string `json:"refresh_token"`
	}
	if json.Unmarshal(resp.body, &a) != nil || a.Refresh == "" || a.Refresh == w.last {
		return KindNoRefresh
	}
	w.last = a.Refresh
	return ""
}
