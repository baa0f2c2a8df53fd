package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// concurrentAttempts is the number of requests that present one value at once, across all nodes.
const concurrentAttempts = 200

// Outcomes of an attempt.
const (
	won     = iota + 1 // tokens, or a code
	refused            // invalid_grant, or the authorization endpoint's equivalent
	unknown            // no response, or 503; the attempt may or may not have been applied
	active             // result of introspecting the winner's token
	inactive
)

// attemptInput is the input of one attempt.
type attemptInput struct {
	value      string
	introspect bool // introspect the resulting token instead of presenting value
}

// attemptResult is the outcome of an attempt, with the tokens if it succeeded.
type attemptResult struct {
	outcome      int
	next, access string // the refresh token, or the code; the access token
}

// singleUseModel models a value that can be used once. If ends is set, reuse revokes the resulting tokens. If
// had is set, a success was observed, so no attempt with an unknown outcome can have succeeded.
func singleUseModel(ends, had bool) porcupine.Model {
	type value struct{ used, ended bool }
	return porcupine.Model{
		Init: func() any { return value{} },
		Step: func(s, in, out any) (bool, any) {
			v := s.(value)
			switch out.(attemptResult).outcome {
			case won:
				return !v.used, value{used: true}
			case refused:
				return v.used, value{true, ends}
			case active:
				return v.used && !v.ended, v
			case inactive:
				return v.ended, v
			default: // may take effect at any later time, or after everything else
				return true, value{v.used || !had, v.ended || v.used && ends}
			}
		},
		DescribeOperation: describe,
	}
}

// rotationModel models a refresh token family. Within the grace period, every replaced token returns the current
// one. Without a grace period, it revokes the family.
func rotationModel(first string, grace bool) porcupine.Model {
	type chain struct {
		now   string
		ended bool
	}

	return porcupine.Model{
		Init: func() any { return chain{now: first} },
		Step: func(s, in, out any) (bool, any) {
			c, show, g := s.(chain), in.(attemptInput).value, out.(attemptResult)
			switch g.outcome {
			case won:
				if c.ended || g.next == "" {
					return false, c
				}
				if show == c.now {
					return true, chain{now: g.next}
				}
				return grace && g.next == c.now, c
			case refused:
				if c.ended {
					return true, c
				}
				return show != c.now && !grace, chain{ended: true}
			case active:
				return !c.ended, c
			case inactive:
				return c.ended, c
			default: // within the grace period it has the same effect as any other attempt
				return true, c
			}
		},
		DescribeOperation: describe,
	}
}

func describe(in, out any) string {
	what := "show"
	if in.(attemptInput).introspect {
		what = "look"
	}
	return fmt.Sprintf("%s %.12s…: %s", what, in.(attemptInput).value,
		[...]string{"", "won", "refused", "unknown", "active", "inactive"}[out.(attemptResult).outcome])
}

// attemptHistory records the attempts to use one value.
type attemptHistory struct {
	v      *loginClient
	began  time.Time
	mu     sync.Mutex
	ops    []porcupine.Operation
	ended  int // number of concurrent attempts that have finished
	after  int // enough is closed when ended reaches this
	enough chan struct{}
}

func newAttemptHistory(v *loginClient) *attemptHistory {
	return &attemptHistory{v: v, began: time.Now()}
}

func (r *attemptHistory) now() int64 { return time.Since(r.began).Nanoseconds() }

// recordAttempt runs try and adds it to the history.
func (r *attemptHistory) recordAttempt(client int, in attemptInput, try func() attemptResult) attemptResult {
	call := r.now()
	g := try()
	end := r.now()
	if g.outcome == unknown {
		end = int64(time.Hour)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops = append(r.ops, porcupine.Operation{ClientId: client, Input: in, Call: call, Output: g, Return: end})
	if r.ended++; r.ended == r.after {
		close(r.enough)
	}
	return g
}

// attemptConcurrently presents value concurrently on all nodes and returns the successes. It kills the leader
// after killAfter responses, or never if that is 0.
func (r *attemptHistory) attemptConcurrently(t *testing.T, value string, killAfter int, try func(at *node) attemptResult) []attemptResult {
	t.Helper()

	nodes := *r.v.nodes.Load()
	leader := r.v.w.awaitLeader(nodes...)
	var all sync.WaitGroup
	answers := make([]attemptResult, concurrentAttempts)
	r.ended = 0
	r.after = killAfter
	r.enough = make(chan struct{})

	for i := range answers {
		at := r.v.nextNode()
		all.Go(func() {
			answers[i] = r.recordAttempt(i, attemptInput{value: value}, func() attemptResult { return try(at) })
		})
	}

	if killAfter > 0 {
		<-r.enough
		leader.kill()
		rest := without(nodes, leader)
		r.v.nodes.Store(&rest)
		r.v.w.awaitLeader(rest...) // later attempts expect an answer
	}
	all.Wait()

	var wins []attemptResult
	open := 0
	for _, a := range answers {
		switch a.outcome {
		case won:
			wins = append(wins, a)
		case unknown:
			open++
		}
	}

	t.Logf("%d tries: %d won, %d without an answer", concurrentAttempts, len(wins), open)
	if killAfter == 0 && open > 0 {
		t.Errorf("%d tries without an answer, and nobody was killed", open)
	}
	return wins
}

// restartNodes restarts killed nodes and waits for the cluster to recover.
func (r *attemptHistory) restartNodes(t *testing.T, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		select {
		case <-n.proc.Done():
			n.run()
		default:
		}
	}
	r.v.nodes.Store(&nodes)
	r.v.w.awaitVoters(nodes[0], len(nodes))
	r.v.w.equalChecksums(nodes...)
}

// introspectOnAllNodes introspects the winner's access token on every node.
func (r *attemptHistory) introspectOnAllNodes(t *testing.T, value, access string) {
	t.Helper()
	for i, n := range *r.v.nodes.Load() {
		r.recordAttempt(concurrentAttempts+i, attemptInput{value, true}, func() attemptResult {
			if must(n.IsActive(r.v.w.stepContext(), r.v.client, access))(t) {
				return attemptResult{outcome: active}
			}
			return attemptResult{outcome: inactive}
		})
	}
}

// replayOnAllNodes presents value again on every node.
func (r *attemptHistory) replayOnAllNodes(value string, try func(at *node) attemptResult) (all []attemptResult) {
	for i, n := range *r.v.nodes.Load() {
		all = append(all, r.recordAttempt(concurrentAttempts+i, attemptInput{value: value}, func() attemptResult { return try(n) }))
	}
	return all
}

// check verifies with porcupine that the history is linearizable (I3).
func (r *attemptHistory) check(t *testing.T, m porcupine.Model) {
	t.Helper()
	result, info := porcupine.CheckOperationsVerbose(m, r.ops, 30*time.Second)
	if result == porcupine.Ok {
		return
	}
	path := filepath.Join(os.TempDir(), "keyraft-"+strings.ReplaceAll(t.Name(), "/", "_")+".html")
	t.Errorf("I3: the history of %d tries is %s (see %s: %v)", len(r.ops), result, path, porcupine.VisualizePath(m, info, path))
}

// tryToken calls the token endpoint of a node that may die during the request.
func (v *loginClient) tryToken(t *testing.T, at *node, pairs ...string) attemptResult {
	resp, err := v.postAsClient(t, at.Base+"/oauth2/token", buildForm(pairs))
	if err != nil {
		return attemptResult{outcome: unknown}
	}
	defer func() { _ = resp.Body.Close() }() // only read
	var out tokenResponse
	if err := json.NewDecoder(resp.Body).Decode(&out); err != nil || resp.StatusCode == http.StatusServiceUnavailable {
		return attemptResult{outcome: unknown}
	}
	switch {
	case resp.StatusCode == http.StatusOK && out.Access != "":
		return attemptResult{won, out.Refresh, out.Access}
	case out.Error == "authorization_pending" && strings.Contains(out.Description, "cannot look up"):
		// A poll gets this error instead of 503. "The user has not decided yet" would be a stale answer.
		return attemptResult{outcome: unknown}
	case out.Error != "invalid_grant":
		t.Errorf("%s: %d %s: %s", at.name, resp.StatusCode, out.Error, out.Description)
	}
	return attemptResult{outcome: refused}
}

// tryRequestURI presents a request_uri as a logged-in browser to a node that may die during the request. A
// success returns a code.
func (v *loginClient) tryRequestURI(t *testing.T, at *node, uri string) attemptResult {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
		at.Base+"/oauth2/authorize?"+url.Values{"client_id": {v.client.ID}, "request_uri": {uri}}.Encode(), nil)
	if err != nil {
		t.Error(err)
		return attemptResult{outcome: unknown}
	}

	req.Header.Set("Sec-Fetch-Site", "cross-site")
	for name, value := range v.Cookies {
		req.AddCookie(&http.Cookie{Name: name, Value: value})
	}

	resp, err := v.w.http.Do(req)
	if err != nil {
		return attemptResult{outcome: unknown}
	}
	defer func() { _ = resp.Body.Close() }() // not read

	to, err := url.Parse(resp.Header.Get("Location"))
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable:
		return attemptResult{outcome: unknown}
	case err != nil || resp.StatusCode != http.StatusSeeOther || !strings.HasPrefix(to.String(), redirect+"?"):
		t.Errorf("%s: %d, sent to %q", at.name, resp.StatusCode, to)
	case to.Query().Get("code") != "":
		return attemptResult{outcome: won, next: to.Query().Get("code")}
	case to.Query().Get("error") != "invalid_request_uri":
		t.Errorf("%s: sent to %s", at.name, to)
	}
	return attemptResult{outcome: refused}
}

func (v *loginClient) push(t *testing.T) string {
	t.Helper()
	q, err := url.Parse(v.authorizeURL())
	require.NoError(t, err)
	return v.startRequest(t, "/oauth2/par", q.Query()).URI
}

// switchClient creates a new OAuth client and uses it from now on.
func (v *loginClient) switchClient(t *testing.T, id string, grace int) {
	t.Helper()
	v.client = must(v.nextNode().CreateClient(v.w.stepContext(), map[string]any{
		"client_id": id, "grant_types": []string{"authorization_code", "refresh_token"}, "response_types": []string{"code"},
		"redirect_uris": []string{redirect}, "scope": "openid offline_access", "id_token_signed_response_alg": "ES256", "refresh_grace": grace,
	}))(t)
}

// startQuickCluster uses the default Raft timeouts. With longer ones, most attempts would give up before the
// next leader could accept a value again.
func startQuickCluster(t *testing.T) (*testEnv, []*node) {
	t.Helper()
	return newTestEnv(t).startCluster(func(string) []string {
		return []string{"--raft-heartbeat-timeout", "1s", "--raft-election-timeout", "1s"}
	})
}

// TestCodesWorkOnceWhileTheLeaderDies presents one code, request_uri, device code or auth_req_id 200 times
// concurrently while the leader is killed. Only one attempt may succeed (I3). Reusing
// a code must revoke its tokens.
func TestCodesWorkOnceWhileTheLeaderDies(t *testing.T) {
	t.Parallel()

	w, nodes := startQuickCluster(t)
	v := newLoginClient(t, w, nodes, "urn:ietf:params:oauth:grant-type:device_code", "urn:openid:params:grant-type:ciba")

	for _, kind := range []struct {
		name      string
		killAfter int
		ends      bool // a second use revokes the tokens of the first
		begin     func(t *testing.T) (value string, try func(*node) attemptResult)
	}{
		{"a code, the leader dies at once", 1, true, v.prepareCode},
		{"a code, the leader dies among the answers", 60, true, v.prepareCode},
		{"a request_uri", 5, false, v.preparePushedRequest},
		{"a device code", 5, false, func(t *testing.T) (string, func(*node) attemptResult) {
			b := v.startDevice(t)
			v.approveRequest(t, b)
			return b.Device, func(at *node) attemptResult {
				return v.tryToken(t, at, "grant_type", "urn:ietf:params:oauth:grant-type:device_code", "device_code", b.Device)
			}
		}},
		{"an auth_req_id", 5, false, func(t *testing.T) (string, func(*node) attemptResult) {
			b := v.startBackchannel(t)
			v.approveRequest(t, b)
			return b.AuthReqID, func(at *node) attemptResult {
				return v.tryToken(t, at, "grant_type", "urn:openid:params:grant-type:ciba", "auth_req_id", b.AuthReqID)
			}
		}},
	} {
		t.Run(kind.name, func(t *testing.T) {
			defer w.useSubtest(t)()

			value, try := kind.begin(t)
			r := newAttemptHistory(v)
			wins := r.attemptConcurrently(t, value, kind.killAfter, try)
			assert.LessOrEqual(t, len(wins), 1, "I3: %d", concurrentAttempts)

			w.awaitLeader(*v.nodes.Load()...)
			for _, a := range r.replayOnAllNodes(value, try) {
				if a.outcome == won && len(wins) == 0 { // the winning response was lost, or no attempt won
					wins = append(wins, a)
				} else if a.outcome != refused {
					t.Errorf("afterwards a try ends with %d", a.outcome)
				}
			}

			if len(wins) == 1 && wins[0].access != "" {
				r.introspectOnAllNodes(t, value, wins[0].access)
			}

			r.restartNodes(t, nodes)
			for _, a := range r.replayOnAllNodes(value, try) { // the restarted node also knows that it was used
				assert.Equal(t, refused, a.outcome, "after all a try ends with %d", a.outcome)
			}
			r.check(t, singleUseModel(kind.ends, len(wins) > 0))
		})
	}
}

func (v *loginClient) prepareCode(t *testing.T) (string, func(*node) attemptResult) {
	code := v.signIn(t)
	return code, func(at *node) attemptResult {
		return v.tryToken(t, at, "grant_type", "authorization_code", "code", code, "redirect_uri", redirect, "code_verifier", verifier)
	}
}

func (v *loginClient) preparePushedRequest(t *testing.T) (string, func(*node) attemptResult) {
	v.signIn(t) // there is a session, and consent
	uri := v.push(t)
	return uri, func(at *node) attemptResult { return v.tryRequestURI(t, at, uri) }
}

// TestOneSuccessorWhileTheLeaderDies presents one refresh token 200 times concurrently while the leader
// is killed. All must get the same successor. An earlier generation must get the current token.
func TestOneSuccessorWhileTheLeaderDies(t *testing.T) {
	t.Parallel()

	w, nodes := startQuickCluster(t)
	v := newLoginClient(t, w, nodes)
	show := func(t *testing.T, token string) func(at *node) attemptResult {
		return func(at *node) attemptResult {
			return v.tryToken(t, at, "grant_type", "refresh_token", "refresh_token", token)
		}
	}

	t.Run("within the window there is one branch", func(t *testing.T) {
		defer w.useSubtest(t)()
		v.switchClient(t, "patient", 600)
		first := v.redeem(t, v.nextNode(), v.signIn(t)).Refresh
		r := newAttemptHistory(v)
		token := first

		for _, killAfter := range []int{1, 40} {
			next := ""
			for _, a := range append(r.attemptConcurrently(t, token, killAfter, show(t, token)), r.replayOnAllNodes(token, show(t, token))...) {
				require.Equal(t, won, a.outcome)
				if next != "" {
					require.Equal(t, next, a.next, "every try must get the same successor")
				}
				next = a.next
			}
			token = next
			r.restartNodes(t, nodes)
		}

		last := r.replayOnAllNodes(token, show(t, token))[0]
		r.introspectOnAllNodes(t, token, last.access)

		for _, a := range r.replayOnAllNodes(first, show(t, first)) {
			assert.Equal(t, last.next, a.next, "a token of three rotations ago")
		}
		r.introspectOnAllNodes(t, token, last.access)
		r.check(t, rotationModel(first, true))
	})

	t.Run("without a window one gets the next, and the family ends", func(t *testing.T) {
		defer w.useSubtest(t)()
		v.switchClient(t, "strict", 0)
		firstTokens := v.redeem(t, v.nextNode(), v.signIn(t))
		r := newAttemptHistory(v)

		wins := r.attemptConcurrently(t, firstTokens.Refresh, 0, show(t, firstTokens.Refresh))
		require.Len(t, wins, 1, "%d", concurrentAttempts)

		for _, a := range r.replayOnAllNodes(wins[0].next, show(t, wins[0].next)) {
			assert.Equal(t, refused, a.outcome, "after the reuse the newest token ends with %d", a.outcome)
		}
		r.introspectOnAllNodes(t, firstTokens.Refresh, firstTokens.Access)
		r.introspectOnAllNodes(t, firstTokens.Refresh, wins[0].access)
		r.check(t, rotationModel(firstTokens.Refresh, false))
	})
}

// TestModelsRejectInvalidHistories checks that both models reject invalid histories.
func TestModelsRejectInvalidHistories(t *testing.T) {
	t.Parallel()

	type step struct {
		value string
		look  bool
		how   int
		next  string
	}
	show := func(value string, how int, next ...string) step {
		return step{value: value, how: how, next: strings.Join(next, "")}
	}
	look := func(how int) step { return step{look: true, how: how} }

	for _, tt := range []struct {
		name  string
		model porcupine.Model
		steps []step
		good  bool
	}{
		{"a win, then a refusal that ends it", singleUseModel(true, true),
			[]step{show("c", won), look(active), show("c", refused), look(inactive)}, true},
		{"a try without an answer that counted", singleUseModel(true, false), []step{show("c", unknown), show("c", refused)}, true},
		{"two wins", singleUseModel(true, true), []step{show("c", won), show("c", won)}, false},
		{"a refusal of what was never used", singleUseModel(true, true), []step{show("c", refused), show("c", won)}, false},
		{"what was shown again lives on", singleUseModel(true, true), []step{show("c", won), show("c", refused), look(active)}, false},
		{"what was shown again may live on", singleUseModel(false, true), []step{show("c", won), show("c", refused), look(active)}, true},
		{"the same successor", rotationModel("1", true), []step{show("1", won, "2"), show("1", won, "2"), show("2", won, "3")}, true},
		{"a second branch", rotationModel("1", true), []step{show("1", won, "2"), show("1", won, "x")}, false},
		{"no window", rotationModel("1", false), []step{show("1", won, "2"), show("1", won, "2")}, false},
		{"a refusal within the window", rotationModel("1", true), []step{show("1", won, "2"), show("1", refused)}, false},
		{"an old token catches up", rotationModel("1", true), []step{show("1", won, "2"), show("2", won, "3"), show("1", won, "3")}, true},
		{"a replaced successor", rotationModel("1", true), []step{show("1", won, "2"), show("2", won, "3"), show("1", won, "2")}, false},
		{"a reuse that ends nothing", rotationModel("1", false), []step{show("1", won, "2"), show("1", refused), show("2", won, "3")}, false},
		{"a reuse that ends all", rotationModel("1", false),
			[]step{show("1", won, "2"), show("1", refused), show("2", refused), look(inactive)}, true},
	} {
		var ops []porcupine.Operation
		for i, s := range tt.steps {
			end := int64(2*i + 1)
			if s.how == unknown {
				end = 1000
			}
			ops = append(ops, porcupine.Operation{
				Input: attemptInput{s.value, s.look}, Output: attemptResult{outcome: s.how, next: s.next}, Call: int64(2 * i), Return: end,
			})
		}

		assert.Equal(t, tt.good, porcupine.CheckOperations(tt.model, ops), tt.name)
	}
}
