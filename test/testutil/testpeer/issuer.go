package testpeer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Issuer is a fake third-party authorization server. It serves a JWKS, signs JWTs and introspects opaque
// tokens. It is safe for concurrent use.
type Issuer struct {
	*httptest.Server
	t              testing.TB
	name           string
	opaque         *regexp.Regexp
	introspections atomic.Int64
	keyFetches     atomic.Int64
	hangs          atomic.Bool
	end            chan struct{}
	mu             sync.Mutex
	keys           map[string]*ecdsa.PrivateKey
}

// NewIssuer starts an Issuer with one signing key, "k1". opaque is a pattern: introspection reports any
// matching string as an active token of the user "bob" and the client "shop".
func NewIssuer(t testing.TB, name, opaque string) *Issuer {
	t.Helper()
	return newIssuer(t, name, opaque, func(p *Issuer) http.Handler {
		mux := http.NewServeMux()
		mux.HandleFunc("GET /jwks", p.handleJWKS)
		mux.HandleFunc("POST /introspect", p.handleIntrospect)
		return mux
	})
}

func newIssuer(t testing.TB, name, opaque string, routes func(*Issuer) http.Handler) *Issuer {
	p := &Issuer{
		t: t, name: name, opaque: regexp.MustCompile(`^(?:` + opaque + `)$`), keys: map[string]*ecdsa.PrivateKey{}, end: make(chan struct{}),
	}
	p.AddKey("k1")
	p.Server = httptest.NewServer(routes(p))
	t.Cleanup(func() { close(p.end); p.Close() })
	return p
}

// HangIntrospection makes the server accept introspection requests but never respond.
func (p *Issuer) HangIntrospection() { p.hangs.Store(true) }

// KeyManager returns the body for POST /admin/v1/key-managers that registers this test issuer. handling
// becomes the token_handling rule, which tells Keyraft how to recognize the issuer's tokens.
func (p *Issuer) KeyManager(handling map[string]any) map[string]any {
	return map[string]any{
		"name": p.name, "type": "oidc", "issuer": p.URL, "certificates": map[string]any{"kind": "jwks", "value": p.URL + "/jwks"},
		"endpoints": map[string]any{"introspect": p.URL + "/introspect", "token": p.URL + "/token"}, "scope_claims": []string{"scp"},
		"connection": map[string]any{"client_id": "keyraft", "client_secret": "s3cret"}, "token_handling": []any{handling},
	}
}

// IntrospectionCount returns the number of introspection requests received.
func (p *Issuer) IntrospectionCount() int64 { return p.introspections.Load() }

// KeyFetchCount returns the number of JWKS requests received.
func (p *Issuer) KeyFetchCount() int64 { return p.keyFetches.Load() }

// DropKey removes a signing key from the issuer.
func (p *Issuer) DropKey(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.keys, id)
}

// AddKey generates a signing key with the given kid.
func (p *Issuer) AddKey(id string) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(p.t, err)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys[id] = k
}

// Token signs a JWT. claims overrides the default claims, and a nil value removes a claim. The entry "typ"
// sets the typ header.
func (p *Issuer) Token(kid string, claims map[string]any) string {
	p.t.Helper()
	all := map[string]any{
		"iss": p.URL, "sub": "bob", "azp": "shop", "scp": []string{"read", "write"}, "jti": rand.Text(),
		"iat": time.Now().Unix(), "exp": time.Now().Unix() + 600,
	}
	typ := "JWT"
	for name, value := range claims {
		switch {
		case name == "typ":
			typ = fmt.Sprint(value)
		case name == "claim typ": // Keycloak has a typ claim
			all["typ"] = value
		case value == nil:
			delete(all, name)
		default:
			all[name] = value
		}
	}

	payload, err := json.Marshal(all)
	require.NoError(p.t, err)
	e := base64.RawURLEncoding
	text := e.EncodeToString(fmt.Appendf(nil, `{"alg":"ES256","typ":%q,"kid":%q}`, typ, kid)) + "." + e.EncodeToString(payload)
	sum := sha256.Sum256([]byte(text))

	p.mu.Lock()
	key := p.keys[kid]
	p.mu.Unlock()
	r, s, err := ecdsa.Sign(rand.Reader, key, sum[:])
	require.NoError(p.t, err)
	return text + "." + e.EncodeToString(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

func (p *Issuer) handleJWKS(w http.ResponseWriter, _ *http.Request) {
	p.keyFetches.Add(1)
	p.mu.Lock()
	defer p.mu.Unlock()
	keys := []map[string]string{}
	for id, k := range p.keys {
		point, err := k.PublicKey.Bytes() // 4, x, y
		if err != nil {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		e := base64.RawURLEncoding
		keys = append(keys, map[string]string{
			"kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig", "kid": id, "x": e.EncodeToString(point[1:33]),
			"y": e.EncodeToString(point[33:]),
		})
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"keys": keys}) // the client notices a failed write
}

func (p *Issuer) handleIntrospect(w http.ResponseWriter, r *http.Request) {
	p.introspections.Add(1)
	if p.hangs.Load() {
		select {
		case <-p.end:
		case <-r.Context().Done():
		}
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if id, secret, _ := r.BasicAuth(); id != "keyraft" || secret != "s3cret" {
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = io.WriteString(w, `{"error":"invalid_client"}`)
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{
		"active": p.opaque.MatchString(r.PostFormValue("token")), "azp": "shop", "sub": "bob", "scope": "read", "exp": time.Now().Unix() + 600,
		"jti": fmt.Sprintf("%x", sha256.Sum256([]byte(r.PostFormValue("token")))), // its tokens differ in nothing else
	})
}
