package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	providerLoginRow = "provider_login"

	providerUsers    = 1000
	providerBrowsers = 16
)

// benchProvider is an OpenID provider that signs anybody in. A code is the user's number and the nonce, so that a browser need not
// visit it. A real one would take the load generator's core.
type benchProvider struct {
	*httptest.Server
	signer jose.Signer
}

func startBenchProvider() (*benchProvider, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	private := jose.JSONWebKey{Key: key, KeyID: "bench", Algorithm: string(jose.RS256), Use: "sig"}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: private}, (&jose.SignerOptions{}).WithType("JWT"))
	if err != nil {
		return nil, err
	}

	mux := http.NewServeMux()
	p := &benchProvider{httptest.NewServer(mux), signer}
	serve := func(pattern string, answer func(*http.Request) any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(answer(r)) // the login fails without it
		})
	}
	serve("GET "+discoveryPath, func(*http.Request) any { return p.describe() })
	serve("GET /jwks", func(*http.Request) any { return jose.JSONWebKeySet{Keys: []jose.JSONWebKey{private.Public()}} })
	serve("POST /token", p.redeem)
	serve("/userinfo", func(r *http.Request) any {
		return describeProviderUser(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	})
	return p, nil
}

// describe returns a discovery document of the usual length.
func (p *benchProvider) describe() object {
	algorithms := strings.Fields("PS384 RS384 EdDSA ES384 HS256 HS512 ES256 RS256 HS384 ES512 PS256 PS512 RS512")
	document := object{
		"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/jwks",
		"userinfo_endpoint": p.URL + "/userinfo", "end_session_endpoint": p.URL + "/logout", "subject_types_supported": []string{"public"},
		"scopes_supported": []string{"openid", "profile", "email"}, "response_types_supported": []string{"code"},
		"token_endpoint_auth_methods_supported": []string{"client_secret_basic", "client_secret_post", "private_key_jwt"},
	}
	for _, signed := range []string{"id_token", "userinfo", "request_object", "token_endpoint_auth", "authorization", "dpop"} {
		document[signed+"_signing_alg_values_supported"] = algorithms
	}
	return document
}

func describeProviderUser(number string) object {
	return object{
		"sub": "user-" + number, "preferred_username": "alex" + number, "email": "alex" + number + "@example.com", "email_verified": true,
		"name": "Alex Doe", "given_name": "Alex", "family_name": "Doe",
	}
}

func (p *benchProvider) redeem(r *http.Request) any {
	user, nonce, _ := strings.Cut(r.PostFormValue("code"), " ")
	now := time.Now().Unix()
	login := object{"iss": p.URL, "aud": "keyraft", "iat": now, "exp": now + 300, "auth_time": now, "nonce": nonce, "sid": rand.Text()}
	id, _ := jwt.Signed(p.signer).Claims(describeProviderUser(user)).Claims(login).Serialize() // the login fails without it
	return object{"id_token": id, "access_token": user, "refresh_token": rand.Text(), "token_type": "Bearer", "expires_in": 300}
}

// prepareProviderLogin prepares logins of returning users with new browsers, from the login page to the application's tokens.
func (s *testbed) prepareProviderLogin(ctx context.Context) (runner, error) {
	v, err := s.namedNode(ctx, "keyraft-provider-login")
	if err != nil {
		return nil, err
	}
	provider, err := startBenchProvider()
	if err != nil {
		return nil, err
	}
	s.cleanups = append(s.cleanups, provider.Close)

	registration := object{
		"name": "company", "kind": "oidc", "issuer": provider.URL, "client_id": "keyraft", "client_secret": benchPassword, "provision": true,
	}
	if err := v.api.Write(ctx, http.MethodPost, "/admin/v1/identity-providers", registration, nil); err != nil {
		return nil, err
	}
	login, err := newLogin(ctx, v.api, "company")
	if err != nil {
		return nil, err
	}

	var begun atomic.Uint64
	users := s.o.sized(providerUsers)
	signInWhile := func(ctx context.Context, more func() bool) error {
		done := make(chan error)
		for range min(providerBrowsers, users) {
			go func() {
				err := signInAtProvider(ctx, v.api, login, begun.Add(1)%users)
				for err == nil && more() {
					err = signInAtProvider(ctx, v.api, login, begun.Add(1)%users)
				}
				done <- err
			}()
		}
		var err error
		for range min(providerBrowsers, users) {
			err = errors.Join(err, <-done)
		}
		return err
	}

	return func(ctx context.Context) (loadgen.Metrics, error) {
		first, end := begun.Load(), time.Now().Add(s.o.long)
		cpu, _, err := measureCPU(func() error { return signInWhile(ctx, func() bool { return time.Now().Before(end) }) }, v.proc.PID())
		return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / float64(begun.Load()-first)}, err
	}, signInWhile(ctx, func() bool { return begun.Load() < users })
}

var providerButton = regexp.MustCompile(`href="(/login/provider[^"]+)"`)

func signInAtProvider(ctx context.Context, api proc.API, login loadgen.Login, user uint64) error {
	jar, err := cookiejar.New(nil)
	if err != nil {
		return err
	}
	browser := &http.Client{Transport: api.HTTP.Transport, Jar: jar, CheckRedirect: func(next *http.Request, _ []*http.Request) error {
		if !strings.HasPrefix(next.URL.String(), api.Base+"/") {
			return http.ErrUseLastResponse
		}
		return nil
	}}

	page, _, err := visit(ctx, browser, api.Base+login.AuthorizeTarget())
	button := providerButton.FindSubmatch(page)
	if button == nil {
		return errors.Join(err, errors.New("the login page offers no provider"))
	}
	_, asked, err := visit(ctx, browser, api.Base+html.UnescapeString(string(button[1])))
	if err != nil {
		return err
	}

	answer := url.Values{"state": {asked.Get("state")}, "code": {fmt.Sprint(user, " ", asked.Get("nonce"))}}
	page, granted, err := visit(ctx, browser, asked.Get("redirect_uri")+"?"+answer.Encode())
	if !granted.Has("code") {
		return errors.Join(err, fmt.Errorf("the login has brought no code: %s %.2000s", granted, page))
	}
	_, err = api.RequestToken(ctx, proc.Client{ID: login.Client.ID, Secret: login.Client.Secret}, login.CodeForm(granted.Encode()))
	return err
}

// visit returns the page at which a browser arrives, or the query with which it leaves the node.
func visit(ctx context.Context, browser *http.Client, at string) (page []byte, leavesWith url.Values, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return nil, nil, err
	}
	resp, err := browser.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	if next, err := resp.Location(); err == nil {
		leavesWith = next.Query()
	}
	page, err = io.ReadAll(resp.Body)
	return page, leavesWith, err
}
