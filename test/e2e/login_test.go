package e2e

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	redirect     = "https://app.example/cb"
	verifier     = "a-verifier-of-forty-three-characters-or-more-0123456789"
	testPassword = "a long phrase of mine"
)

// loginClient combines a user's browser and an OAuth client. It sends requests to the nodes in turn.
type loginClient struct {
	w      *testEnv
	client proc.Client
	*testbrowser.Browser
	nodes atomic.Pointer[[]*node]
	turn  atomic.Uint64
}

func newLoginClient(t *testing.T, w *testEnv, nodes []*node, grants ...string) *loginClient {
	t.Helper()
	v := &loginClient{w: w}
	v.nodes.Store(&nodes)
	mustWrite(w, nodes[0], admin.CreateUser(admin.UserProfile{Username: "alice", Password: testPassword}))
	v.client = must(nodes[1].CreateClient(w.stepContext(), map[string]any{
		"client_id": "web", "grant_types": append(grants, "authorization_code", "refresh_token"), "response_types": []string{"code"},
		"redirect_uris": []string{redirect}, "scope": "openid offline_access", "id_token_signed_response_alg": "ES256",
	}))(t)
	var metadata struct {
		Issuer string `json:"issuer"`
	}
	require.NoError(t, nodes[0].Call(w.stepContext(), http.MethodGet, "/.well-known/openid-configuration", nil, &metadata))
	v.Browser = testbrowser.New(w.http, metadata.Issuer, func() string { return v.nextNode().Base })
	return v
}

func (v *loginClient) nextNode() *node {
	nodes := *v.nodes.Load()
	return nodes[v.turn.Add(1)%uint64(len(nodes))]
}

func (v *loginClient) authorizeURL() string {
	sum := sha256.Sum256([]byte(verifier))
	return "/oauth2/authorize?" + url.Values{
		"client_id": {v.client.ID}, "redirect_uri": {redirect}, "response_type": {"code"}, "scope": {"openid"},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(sum[:])}, "code_challenge_method": {"S256"},
	}.Encode()
}

// signIn goes through the login pages and returns the authorization code.
func (v *loginClient) signIn(t *testing.T) string {
	t.Helper()
	p := v.Open(t, v.authorizeURL())
	for range 4 {
		if p.ExternalURL != nil {
			return p.ExternalURL.Query().Get("code")
		}
		switch {
		case len(p.Forms) == 0:
			t.Fatalf("%d %s", p.Status, p.Text)
		case strings.HasSuffix(p.Forms[0].Action, "/login"):
			p = v.SubmitForm(t, p, "username", "alice", "password", testPassword)
		default:
			p = v.SubmitForm(t, p, "decision", "allow")
		}
	}
	t.Fatalf("still at %s: %s", p.URL, p.Text)
	return ""
}

// tokenResponse is a response from the token endpoint.
type tokenResponse struct {
	status      int
	Error       string `json:"error"`
	Access      string `json:"access_token"`
	Refresh     string `json:"refresh_token"`
	ID          string `json:"id_token"`
	Description string `json:"error_description"`
	Scope       string
}

func (v *loginClient) token(t *testing.T, at *node, pairs ...string) tokenResponse {
	t.Helper()
	resp, err := v.postAsClient(t, at.Base+"/oauth2/token", buildForm(pairs))
	if err != nil {
		t.Errorf("%s: %v", at.name, err)
		return tokenResponse{}
	}
	defer func() { _ = resp.Body.Close() }() // only read
	out := tokenResponse{status: resp.StatusCode}
	assert.NoError(t, json.NewDecoder(resp.Body).Decode(&out))
	return out
}

func (v *loginClient) redeem(t *testing.T, at *node, code string) tokenResponse {
	t.Helper()
	return v.token(t, at, "grant_type", "authorization_code", "code", code, "redirect_uri", redirect, "code_verifier", verifier)
}

func (v *loginClient) refresh(t *testing.T, at *node, token string) tokenResponse {
	t.Helper()
	return v.token(t, at, "grant_type", "refresh_token", "refresh_token", token)
}

// countWrites returns the number of commands that the nodes have proposed for requests, by kind.
func (v *loginClient) countWrites(t *testing.T) map[string]int {
	t.Helper()
	all := map[string]int{}
	for _, n := range *v.nodes.Load() {
		resp, err := v.w.http.Get(n.Base + "/metrics") // --dev also serves metrics on the API port
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close() // only read
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(`(?m)^keyraft_writes_total\{kind="(\w+)"\} (\d+)$`).FindAllStringSubmatch(string(text), -1) {
			count, err := strconv.Atoi(m[2])
			require.NoError(t, err)
			// Background jobs write these, for many logins at once or for a new cluster.
			if !slices.Contains([]string{"AppendAudit", "NoteKeySetUse", "PutSigningKey", "RecordUses", "ConfirmRefresh"}, m[1]) {
				all[m[1]] += count
			}
		}
	}
	require.NotEmpty(t, all, "no writes are counted")
	return all
}

// newWriteChecker returns a function that compares the writes since its last call with want.
func (v *loginClient) newWriteChecker(t *testing.T) func(what string, want map[string]int) {
	t.Helper()
	before := v.countWrites(t)
	return func(what string, want map[string]int) {
		t.Helper()
		after := v.countWrites(t)
		for kind := range after {
			assert.Equal(t, want[kind], after[kind]-before[kind], "%s: %s", what, kind)
		}
		before = after
	}
}

// TestLoginsOnThreeNodes sends each request of a login to a different node. Only one concurrent redemption
// may succeed, and a code must survive the leader's death.
func TestLoginsOnThreeNodes(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	v := newLoginClient(t, w, nodes)

	t.Run("what a login writes", func(t *testing.T) {
		defer w.useSubtest(t)()
		cost := v.newWriteChecker(t)
		code := v.signIn(t)
		cost("a first login, with consent", map[string]int{"PutSession": 1, "PutConsent": 1})
		first := v.redeem(t, v.nextNode(), code)
		cost("a code", map[string]int{"Redeem": 1})
		require.Equal(t, 200, first.status, "%+v", first)
		require.NotEmpty(t, first.ID)
		second := v.refresh(t, v.nextNode(), first.Refresh)
		assert.Equal(t, 200, second.status, "%+v", second)
		cost("a refresh", map[string]int{"RotateRefresh": 1})
		code = v.signIn(t)
		cost("a request of somebody who is signed in", nil)
		v.redeem(t, v.nextNode(), code)
		cost("its code", map[string]int{"Redeem": 1})
		active := must(v.nextNode().IsActive(w.stepContext(), v.client, first.Access))(t)
		assert.True(t, active, "the access token is not active")
		cost("introspection", nil)
	})
	t.Run("of many tries at once over all nodes one wins", func(t *testing.T) {
		defer w.useSubtest(t)()
		code := v.signIn(t)
		answers := v.sendConcurrently(t, 100, func(at *node) tokenResponse { return v.redeem(t, at, code) })
		var won []tokenResponse
		for _, a := range answers {
			if a.status == http.StatusOK {
				won = append(won, a)
			} else if a.Error != "invalid_grant" {
				t.Errorf("%+v", a)
			}
		}
		if len(won) != 1 {
			t.Fatalf("%d of 100 got tokens for one code", len(won))
		}
		a := v.refresh(t, v.nextNode(), won[0].Refresh)
		assert.Equal(t, http.StatusBadRequest, a.status, "what came of a code that was shown twice lives on: %+v", a)
		family := v.redeem(t, v.nextNode(), v.signIn(t)).Refresh
		successors := map[string]bool{}
		for _, a := range v.sendConcurrently(t, 100, func(at *node) tokenResponse { return v.refresh(t, at, family) }) {
			if a.status != http.StatusOK && a.Error != "invalid_grant" {
				t.Errorf("%+v", a)
			}
			if a.Refresh != "" {
				successors[a.Refresh] = true
			}
		}
		assert.Len(t, successors, 1)
	})
	t.Run("the leader dies between the code and its tokens", func(t *testing.T) {
		defer w.useSubtest(t)()
		code := v.signIn(t)
		old := w.awaitLeader(nodes...)
		rest := without(nodes, old)
		old.kill()
		v.nodes.Store(&rest)
		w.awaitLeader(rest...) // they have another
		first := v.redeem(t, rest[0], code)
		require.Equal(t, http.StatusOK, first.status, "the code is lost: %+v", first)
		assert.Equal(t, "invalid_grant", v.redeem(t, rest[1], code).Error, "the code is good twice")
		second := v.redeem(t, rest[1], v.signIn(t))
		assert.Equal(t, http.StatusOK, second.status, "the login is lost: %+v", second)
		old.run()
		w.awaitVoters(rest[0], 3)
		w.equalChecksums(nodes...)
	})
}

// sendConcurrently sends many concurrent requests, spread over all nodes.
func (v *loginClient) sendConcurrently(t *testing.T, times int, ask func(at *node) tokenResponse) []tokenResponse {
	t.Helper()
	var all sync.WaitGroup
	answers := make([]tokenResponse, times)
	for i := range answers {
		all.Go(func() { answers[i] = ask(v.nextNode()) })
	}
	all.Wait()
	return answers
}

// postAsClient posts a form with the client's credentials. Any goroutine may call it.
func (v *loginClient) postAsClient(t *testing.T, endpoint string, form url.Values) (*http.Response, error) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		t.Error(err)
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.SetBasicAuth(v.client.ID, v.client.Secret)
	return v.w.http.Do(req)
}

// buildForm builds a form from alternating names and values.
func buildForm(pairs []string) url.Values {
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	return form
}
