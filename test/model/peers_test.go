package model

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// peers plays all other servers: each path below its URL is the issuer of a key manager or an identity provider. Unlike
// a real key manager it never ends a token, so that every refusal is Keyraft's.
type peers struct {
	*httptest.Server
	key *testproof.Key
	// answers has the introspection of each opaque token, and the ID token of each code.
	answers sync.Map
}

// startPeers must be called outside the fake clock, which stands still while anybody waits for a real socket.
func startPeers(t *testing.T) *peers {
	p, mux := &peers{key: testproof.New(t)}, http.NewServeMux()
	keys := json.RawMessage(p.key.JWKS(t, "k1"))

	serve := func(pattern string, status int, answer func(r *http.Request) any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(answer(r)) // the client notices a failed write
		})
	}
	stored := func(name string) any {
		answer, _ := p.answers.Load(name)
		return answer
	}

	serve("/{issuer}/.well-known/openid-configuration", 200, func(r *http.Request) any {
		at := p.URL + "/" + r.PathValue("issuer")
		return object{"issuer": at, "authorization_endpoint": at + "/authorize", "token_endpoint": at + "/token", "jwks_uri": at + "/jwks"}
	})
	serve("/{issuer}/jwks", 200, func(*http.Request) any { return keys })
	serve("/{issuer}/introspect", 200, func(r *http.Request) any { return stored(r.PostFormValue("token")) })

	mux.HandleFunc("/{issuer}/token", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		answer := object{"access_token": "access", "token_type": "Bearer", "id_token": stored(r.PostFormValue("code"))}
		if !hasRightSecret(r) {
			w.WriteHeader(401)
			answer = object{"error": "invalid_client"}
		}
		_ = json.NewEncoder(w).Encode(answer) // the client notices a failed write
	})

	serve("POST /{issuer}/register", 201, func(*http.Request) any { return describeClient(rand.Text()) })
	serve("/{issuer}/register/{id}", 200, func(r *http.Request) any { return describeClient(r.PathValue("id")) })
	var deleted sync.Map // client IDs
	mux.HandleFunc("DELETE /{issuer}/register/{id}", func(_ http.ResponseWriter, r *http.Request) { deleted.Store(r.PathValue("id"), true) })

	p.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, _, _ := r.BasicAuth()
		if _, isGone := deleted.Load(id); isGone {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		mux.ServeHTTP(w, r)
	}))
	p.Config.SetKeepAlivesEnabled(false) // an idle connection would stop the fake clock
	p.Start()
	t.Cleanup(p.Close)
	return p
}

func hasRightSecret(r *http.Request) bool {
	id, secret, ok := r.BasicAuth()
	if !ok {
		id, secret = r.PostFormValue("client_id"), r.PostFormValue("client_secret")
	}
	return id == "keyraft" || secret == "the-secret-of-"+id
}

func describeClient(id string) object {
	return object{"client_id": id, "client_secret": "the-secret-of-" + id, "grant_types": []string{"client_credentials"}}
}

// follower is a service that follows the feed of one tenant, as docs/reference/revocation-feed.md describes it.
type follower struct {
	name string
	api  *apitest.Client
	stop func() // nil while it is silent

	mu   sync.Mutex
	feed feedPage
}

type feedPage struct {
	Cursor      string
	Revocations []feedItem
	Issuers     map[string]struct{ Keys []string }
	MinExp      int64 `json:"min_exp"`
}

type feedItem struct {
	Seq          int64
	Kind, Target string
	IssuedBefore int64 `json:"issued_before"`
	ExpiresAt    int64 `json:"expires_at"`
}

func (f *follower) path() string {
	const kinds = "apikey,application,client,grant,key,keymanager,root,session,subject,token"
	return "/gateway/v1/feed?process=0123456789abcdef&bound_ms=86400000&kinds=" + kinds + "&instance=" + f.name + "&cursor=" + f.feed.Cursor
}

func (f *follower) follow() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			if !f.poll(ctx) {
				select {
				case <-ctx.Done():
				case <-time.After(time.Second):
				}
			}
		}
	})
	f.stop = func() { cancel(); running.Wait() }
}

func (f *follower) fallSilent() {
	if f.stop != nil {
		f.stop()
		f.stop = nil
	}
}

func (f *follower) poll(ctx context.Context) bool {
	got, err := f.api.Do(f.api.NewRequest("GET", f.path(), nil).WithContext(ctx))
	var page feedPage
	if err != nil || got.Status != 200 || json.Unmarshal([]byte(got.Body), &page) != nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.feed.Cursor = page.Cursor
	f.feed.Revocations = append(f.feed.Revocations, page.Revocations...)
	if page.Issuers != nil {
		f.feed.Issuers = page.Issuers
	}
	if page.MinExp != 0 {
		f.feed.MinExp = page.MinExp
	}
	f.feed.Revocations = where(f.feed.Revocations, func(r feedItem) bool { return r.ExpiresAt == 0 || r.ExpiresAt >= f.feed.MinExp })
	return true
}

// refusal returns why the follower refuses a JWT at the time now, or "".
func (f *follower) refusal(token string, now int64) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := readJWT(token)
	if !slices.Contains(f.feed.Issuers[c.Iss].Keys, c.Kid) {
		return "untrusted"
	}
	if c.Exp < max(now, f.feed.MinExp) {
		return "expired"
	}
	targets := append(c.DerivedFrom, "token:"+c.Jti, "token:"+c.Root, "root:"+c.Root, "grant:"+c.Gid, "client:"+c.ClientID,
		"client:"+c.RootClient, "subject:"+c.Sub, "application:"+c.App, "key:"+c.Kid, "keymanager:resident")
	_, number, _ := strings.Cut(c.Ev, ".")
	event, _ := strconv.ParseInt(number, 10, 64) // without one, every revocation is later
	for _, r := range f.feed.Revocations {
		isLater := r.Seq > event || r.Kind == "key"
		isInTime := r.IssuedBefore == 0 || c.Iat <= r.IssuedBefore
		if isLater && isInTime && slices.Contains(targets, r.Kind+":"+r.Target) {
			return fmt.Sprintf("revoked by %+v", r)
		}
	}
	return ""
}

// jwt has the members of the header and the claims of one of Keyraft's JWTs.
type jwt struct {
	Kid, Iss, Sub, Sid, Jti, Root, Gid, App, Ev string
	Iat, Exp                                    int64
	ClientID                                    string   `json:"client_id"`
	RootClient                                  string   `json:"root_client"`
	DerivedFrom                                 []string `json:"derived_from"`
}

// readJWT returns the zero value for an opaque token.
func readJWT(token string) (c jwt) {
	if parts := strings.Split(token, "."); len(parts) == 3 {
		for _, part := range parts[:2] {
			text, _ := base64.RawURLEncoding.DecodeString(part)
			_ = json.Unmarshal(text, &c) // a token without keys is refused
		}
	}
	return c
}
