package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// adminSecret is the token that the tests' node expects.
const adminSecret = "kra_admin_secret"

// recordedRequest is a request that the fake node received.
type recordedRequest struct {
	Method, Target, Body string
	Header               http.Header
}

// fakeNode serves predefined responses and records the requests.
type fakeNode struct {
	*httptest.Server
	mu        sync.Mutex
	received  []recordedRequest
	responses map[string][]fakeResponse // by "METHOD target"; the last one of a list repeats
}

type fakeResponse struct {
	status int
	body   string
	header map[string]string
}

func newFakeNode(t *testing.T, answers map[string][]fakeResponse) *fakeNode {
	t.Helper()
	n := &fakeNode{responses: answers}
	n.Server = httptest.NewServer(http.HandlerFunc(n.serve))
	t.Cleanup(n.Close)
	return n
}

func (n *fakeNode) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}

	n.mu.Lock()
	n.received = append(n.received, recordedRequest{r.Method, r.RequestURI, string(body), r.Header.Clone()})
	key := r.Method + " " + r.RequestURI
	list := n.responses[key]
	isUpdated := n.responses["PATCH "+r.RequestURI] != nil || n.responses["PUT "+r.RequestURI] != nil
	if list == nil && r.Method == http.MethodGet && isUpdated {
		list = []fakeResponse{{status: http.StatusOK, body: "{}"}}
	}
	if list == nil && r.URL.Query().Has("dry_run") {
		list = []fakeResponse{{status: http.StatusOK, body: `{"access_changes":{"loses":{"count":0,"items":[]},"gains":{"count":0,"items":[]}}}`}}
	}
	if len(list) > 1 {
		n.responses[key] = list[1:]
	}
	n.mu.Unlock()

	if len(list) == 0 {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, `{"title":"Not Found","status":404,"code":"not_found","detail":"there is no such path: `+key+`"}`)
		return
	}

	a := list[0]
	w.Header().Set("Content-Type", "application/json")
	for name, value := range a.header {
		w.Header().Set(name, value)
	}
	w.WriteHeader(a.status)
	_, _ = io.WriteString(w, a.body)
}

func (n *fakeNode) requests() []recordedRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]recordedRequest(nil), n.received...)
}

// requestsAfterLookups leaves out the reads with which a command finds IDs, stored lists and consequences.
func (n *fakeNode) requestsAfterLookups() []recordedRequest {
	all := n.requests()
	for len(all) > 1 && (all[0].Method == http.MethodGet || isTrial(all[0].Target)) {
		all = all[1:]
	}
	return all
}

func isTrial(target string) bool {
	return strings.HasSuffix(target, "/preview") || strings.Contains(target, "dry_run=true")
}

// cliCall describes one run of the program.
type cliCall struct {
	args     []string
	env      map[string]string
	stdin    string
	terminal bool
	deps     deps
	timeout  time.Duration
	idle     time.Duration
}

// cliResult holds the exit code and output of a run.
type cliResult struct {
	code     int
	out, err string
}

func (c cliCall) run(t *testing.T) cliResult {
	t.Helper()
	var out, errs syncBuffer
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
	defer cancel()
	code := run(ctx, c.args, console{
		In: strings.NewReader(c.stdin), Out: &out, Err: &errs,
		Env:         func(name string) (string, bool) { v, ok := c.env[name]; return v, ok },
		Interactive: c.terminal, RetryTimeout: c.timeout, IdleTimeout: c.idle,
	}, c.deps)
	return cliResult{code, out.String(), errs.String()}
}

// runCLI runs the program against a node, with the admin token.
func (n *fakeNode) runCLI(t *testing.T, c cliCall) cliResult {
	t.Helper()
	env := map[string]string{"KEYRAFT_ADDR": n.URL, "KEYRAFT_TOKEN": adminSecret}
	for k, v := range c.env {
		env[k] = v
	}
	c.env = env
	return c.run(t)
}

// syncBuffer is a buffer that a progress line may write to.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// sameJSON compares two JSON texts by value; two empty ones are equal.
func sameJSON(a, b string) bool {
	if strings.TrimSpace(a) == "" || strings.TrimSpace(b) == "" {
		return strings.TrimSpace(a) == strings.TrimSpace(b)
	}
	var x, y any
	if json.Unmarshal([]byte(a), &x) != nil || json.Unmarshal([]byte(b), &y) != nil {
		return false
	}
	p, errX := json.Marshal(x)
	q, errY := json.Marshal(y)
	return errX == nil && errY == nil && bytes.Equal(p, q)
}
