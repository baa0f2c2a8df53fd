package testpeer

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Provider is an Issuer that is also an OpenID provider and a Shared Signals transmitter, for the events and faults
// that Keycloak cannot produce. Its refresh tokens work once. It is safe for concurrent use.
type Provider struct {
	*Issuer
	lock  sync.Mutex
	state ProviderState
	codes map[string]string // ID tokens by code; "" for a refresh token
}

// ProviderState is what a test can read and change of a Provider.
type ProviderState struct {
	Down, Hanging string            // paths that answer 503, or never
	Forbidden     []string          // paths with their queries that answer 403
	Refusal       map[string]string // the answer to every refresh
	RefreshedID   string            // the ID token in the answer to a refresh
	AccessToken   string            // in the answers of its token endpoint; "": one that is no JWT
	Userinfo      map[string]any    // the answer of its userinfo endpoint; nil: it has none
	Scopes        []string          // its scopes_supported
	ErrorPageFor  string            // a scope at which its authorization endpoint shows an error; "": at all
	CodeRefusal   map[string]string // the answer to the next code
	Refreshes     int
	Stream        map[string]any
	Queue         map[string]string // the events that a poll gets, by jti
	Acked         []string
	Refused       map[string]map[string]string
	Polls, Hung   int
}

// NewProvider starts a Provider. Its client is "keyraft" with the secret "s3cret", and its stream's audience "stream".
func NewProvider(t testing.TB) *Provider {
	t.Helper()
	p := &Provider{codes: map[string]string{}, state: ProviderState{Queue: map[string]string{}, Refused: map[string]map[string]string{}}}
	p.Issuer = newIssuer(t, "corp", "none", func(*Issuer) http.Handler { return p })
	return p
}

// Change calls fn with the state locked.
func (p *Provider) Change(fn func(*ProviderState)) {
	p.lock.Lock()
	defer p.lock.Unlock()
	fn(&p.state)
}

// State returns a copy of the state.
func (p *Provider) State() (s ProviderState) {
	p.Change(func(now *ProviderState) {
		s = *now
		s.Queue = maps.Clone(s.Queue)
		s.Refused = maps.Clone(s.Refused)
	})
	return s
}

// Authorize signs in a user with these claims, and returns the path of the callback for an authorization request.
func (p *Provider) Authorize(request url.Values, claims map[string]any) string {
	all := map[string]any{"aud": "keyraft", "azp": nil, "scp": nil, "nonce": request.Get("nonce")}
	maps.Copy(all, claims)
	code, token := rand.Text(), p.Token("k1", all)
	p.Change(func(*ProviderState) { p.codes[code] = token })
	return "/login/callback/corp?" + url.Values{"code": {code}, "state": {request.Get("state")}}.Encode()
}

// ServeHTTP serves all endpoints.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch s := p.State(); r.URL.Path {
	case s.Down:
		w.WriteHeader(http.StatusServiceUnavailable)
	case s.Hanging:
		p.Change(func(s *ProviderState) { s.Hung++ })
		<-p.end
	case "/jwks":
		p.handleJWKS(w, r)
	case "/authorize":
		if strings.Contains(r.FormValue("scope"), s.ErrorPageFor) {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		http.Redirect(w, r, r.FormValue("redirect_uri")+"?error=login_required", http.StatusFound)
	default:
		p.Change(func(*ProviderState) {
			status, body := p.answer(r)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(body) // the client notices a failed write
		})
	}
}

func (p *Provider) answer(r *http.Request) (status int, body any) {
	switch s := &p.state; {
	case r.URL.Path == "/.well-known/openid-configuration" || r.URL.Path == "/.well-known/ssf-configuration":
		metadata := map[string]any{
			"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token",
			"jwks_uri": p.URL + "/jwks", "configuration_endpoint": p.URL + "/streams",
		}
		if s.Scopes != nil {
			metadata["scopes_supported"] = s.Scopes
		}
		if s.Userinfo != nil {
			metadata["userinfo_endpoint"] = p.URL + "/userinfo"
		}
		return http.StatusOK, metadata
	case r.URL.Path == "/token":
		return p.issueTokens(r)
	case r.Header.Get("Authorization") != "Bearer access":
		return http.StatusUnauthorized, nil
	case slices.Contains(s.Forbidden, r.URL.RequestURI()):
		return http.StatusForbidden, nil
	case r.URL.Path == "/userinfo":
		return http.StatusOK, s.Userinfo
	case r.URL.Path == "/streams" && r.Method == http.MethodPost:
		s.Stream = map[string]any{"stream_id": rand.Text(), "iss": p.URL, "aud": "stream"}
		_ = json.NewDecoder(r.Body).Decode(&s.Stream) // the receiver misses what it has not sent
		s.Stream["events_delivered"] = s.Stream["events_requested"]
		if delivery, _ := s.Stream["delivery"].(map[string]any); delivery["method"] == "urn:ietf:rfc:8936" {
			delivery["endpoint_url"] = p.URL + "/poll"
		}
	case s.Stream == nil:
		return http.StatusNotFound, nil
	case r.Method == http.MethodDelete:
		s.Stream = nil
	case r.URL.Path == "/poll":
		return p.answerPoll(r)
	}
	return http.StatusOK, p.state.Stream
}

func (p *Provider) answerPoll(r *http.Request) (status int, body any) {
	s := &p.state
	var got struct {
		Ack     []string
		SetErrs map[string]map[string]string
	}
	if json.NewDecoder(r.Body).Decode(&got) != nil {
		return http.StatusBadRequest, nil
	}
	s.Polls++
	s.Acked = append(s.Acked, got.Ack...)
	maps.Copy(s.Refused, got.SetErrs)
	maps.DeleteFunc(s.Queue, func(id, _ string) bool { return got.SetErrs[id] != nil || slices.Contains(got.Ack, id) })
	return http.StatusOK, map[string]any{"sets": s.Queue}
}

func (p *Provider) issueTokens(r *http.Request) (status int, body any) {
	if _, secret, _ := r.BasicAuth(); secret != "s3cret" {
		return http.StatusUnauthorized, map[string]string{"error": "invalid_client"}
	}
	if r.PostFormValue("grant_type") == "refresh_token" {
		if p.state.Refreshes++; p.state.Refusal != nil {
			return http.StatusBadRequest, p.state.Refusal
		}
	}
	if refusal := p.state.CodeRefusal; refusal != nil && r.PostFormValue("code") != "" {
		p.state.CodeRefusal = nil
		return http.StatusBadRequest, refusal
	}
	grant, next := r.PostFormValue("code")+r.PostFormValue("refresh_token"), rand.Text()
	idToken, ok := p.codes[grant]
	if !ok && grant != "" {
		return http.StatusBadRequest, map[string]string{"error": "invalid_grant"}
	}
	delete(p.codes, grant)
	p.codes[next] = ""
	return http.StatusOK, map[string]string{
		"access_token": cmp.Or(p.state.AccessToken, "access"), "id_token": cmp.Or(idToken, p.state.RefreshedID), "refresh_token": next,
	}
}
