package contract

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// OAuth is the shared part of the fake vendor servers: clients, opaque client credentials tokens,
// introspection and revocation. It is as strict as the RFCs allow. The zero value is ready and safe for
// concurrent use.
type OAuth struct {
	Scopes []string // allowed scopes; nil allows any

	mu      sync.Mutex
	clients map[string][]string
	tokens  map[string]issued
}

type issued struct{ client, scope string }

// Put sets the valid secrets of a client, newest last.
func (o *OAuth) Put(id string, secrets ...string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.clients == nil {
		o.clients = map[string][]string{}
		o.tokens = map[string]issued{}
	}
	o.clients[id] = secrets
}

// DropClient deletes a client and its tokens.
func (o *OAuth) DropClient(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.clients, id)
	for token, i := range o.tokens {
		if i.client == id {
			delete(o.tokens, token)
		}
	}
}

// AuthenticateClient returns the request's client ID and whether its secret is valid. The credentials must be
// in the header or the form, not both (RFC 6749 §2.3).
func (o *OAuth) AuthenticateClient(r *http.Request) (string, bool) {
	id, secret, basic := r.BasicAuth()
	if basic {
		var errID, errSecret error
		id, errID = url.QueryUnescape(id)
		secret, errSecret = url.QueryUnescape(secret)
		if errID != nil || errSecret != nil || r.PostForm.Has("client_secret") {
			return "", false
		}
	} else {
		id, secret = r.PostFormValue("client_id"), r.PostFormValue("client_secret")
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return id, slices.Contains(o.clients[id], secret)
}

// readForm parses a form POST and authenticates its client. If ok is false, it has written an error response.
func (o *OAuth) readForm(w http.ResponseWriter, r *http.Request) (client string, ok bool) {
	if r.Method != http.MethodPost || r.Header.Get("Content-Type") != "application/x-www-form-urlencoded" || r.ParseForm() != nil {
		WriteError(w, http.StatusBadRequest, "invalid_request", "no form")
		return "", false
	}
	if client, ok = o.AuthenticateClient(r); !ok {
		w.Header().Set("WWW-Authenticate", `Basic realm="stand-in"`)
		// Echo the secret, as some careless servers do.
		_, secret, _ := r.BasicAuth()
		WriteError(w, http.StatusUnauthorized, "invalid_client",
			"Client authentication failed for "+client+" with "+secret+r.PostFormValue("client_secret"))
	}
	return client, ok
}

// HandleToken serves the token endpoint. It supports only the client credentials grant.
func (o *OAuth) HandleToken(w http.ResponseWriter, r *http.Request) {
	client, ok := o.readForm(w, r)
	if !ok {
		return
	}
	scope := r.PostFormValue("scope")
	if r.PostFormValue("grant_type") != "client_credentials" {
		WriteError(w, http.StatusBadRequest, "unsupported_grant_type", "")
		return
	}
	for _, s := range strings.Fields(scope) {
		if o.Scopes != nil && !slices.Contains(o.Scopes, s) {
			WriteError(w, http.StatusBadRequest, "invalid_scope", s)
			return
		}
	}
	token := seal.NewSecret().Reveal()
	o.mu.Lock()
	o.tokens[token] = issued{client: client, scope: scope}
	o.mu.Unlock()
	WriteJSON(w, http.StatusOK, map[string]any{"access_token": token, "token_type": "Bearer", "expires_in": 300, "scope": scope})
}

// HandleIntrospect serves token introspection (RFC 7662) to any authenticated client.
func (o *OAuth) HandleIntrospect(w http.ResponseWriter, r *http.Request) {
	if _, ok := o.readForm(w, r); !ok {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	i, ok := o.tokens[r.PostFormValue("token")]
	if !ok {
		WriteJSON(w, http.StatusOK, map[string]any{"active": false})
		return
	}
	WriteJSON(w, http.StatusOK, map[string]any{"active": true, "client_id": i.client, "scope": i.scope, "token_type": "Bearer"})
}

// HandleRevoke serves token revocation (RFC 7009).
func (o *OAuth) HandleRevoke(w http.ResponseWriter, r *http.Request) {
	client, ok := o.readForm(w, r)
	if !ok {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if token := r.PostFormValue("token"); o.tokens[token].client == client {
		delete(o.tokens, token)
	}
	w.WriteHeader(http.StatusOK)
}

// LookupBearer returns the client and scope of the request's bearer token.
func (o *OAuth) LookupBearer(r *http.Request) (client, scope string, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	i, ok := o.tokens[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
	return i.client, i.scope, ok
}

// WriteJSON writes v as a JSON response with the given status.
func WriteJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // the client may have disconnected
}

// WriteError writes an OAuth error response (RFC 6749 §5.2).
func WriteError(w http.ResponseWriter, status int, code, description string) {
	WriteJSON(w, status, map[string]any{"error": code, "error_description": description})
}

// ReadBody decodes a JSON request object. It fails the test if a field is not listed in members, or if a
// required field is missing. A name ending in "!" is required.
func ReadBody(t testing.TB, r *http.Request, members ...string) map[string]any {
	t.Helper()
	body := map[string]any{}
	if media := r.Header.Get("Content-Type"); media != "application/json" {
		t.Errorf("%s %s with Content-Type %q", r.Method, r.URL.Path, media)
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		t.Errorf("%s %s: %v", r.Method, r.URL.Path, err)
	}
	for name := range body {
		if !slices.Contains(members, name) && !slices.Contains(members, name+"!") {
			t.Errorf("%s %s has the field %q, which the vendor doesn't document", r.Method, r.URL.Path, name)
		}
	}
	for _, name := range members {
		if needed, ok := strings.CutSuffix(name, "!"); ok && body[needed] == nil {
			t.Errorf("%s %s lacks the field %q", r.Method, r.URL.Path, needed)
		}
	}
	return body
}

// List decodes the request body as a JSON array of objects.
func List(t testing.TB, r *http.Request) []map[string]any {
	t.Helper()
	var list []map[string]any
	if err := json.NewDecoder(r.Body).Decode(&list); err != nil {
		t.Errorf("%s %s: %v", r.Method, r.URL.Path, err)
	}
	return list
}

// FailUnexpected returns a handler that fails the test. Use it for calls that the vendor does not document.
func FailUnexpected(t testing.TB) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("%s %s: the vendor has no such call", r.Method, r.URL)
		w.WriteHeader(http.StatusNotFound)
	}
}
