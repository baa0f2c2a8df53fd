package loadgen

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestScriptSendsItsRequestsAndChecksTheAnswers(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/refused" {
			http.Error(w, `{"error":"invalid_request"}`, http.StatusBadRequest)
			return
		}
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s %s %s", r.Method, r.URL, r.Header["Content-Type"], body)
	}))
	defer s.Close()

	is := func(want string) func([]byte) bool {
		return func(got []byte) bool { return string(got) == want }
	}
	cases := []struct {
		Request
		kind string
	}{
		{Request{Path: "/get?a=b", Check: is("GET /get?a=b [] ")}, ""},
		{Request{Path: "/form", Body: []byte("a=b"), Check: is("POST /form [application/x-www-form-urlencoded] a=b")}, ""},
		{Request{Path: "/csv", Header: http.Header{"Content-Type": {"text/csv"}}, Body: []byte("a"), Check: is("POST /csv [text/csv] a")}, ""},
		{Request{Path: "/other", Check: HasToken}, KindWrong},
		{Request{Path: "/refused", Check: HasToken}, "400 invalid_request"},
	}

	workers, err := Script{Server: s.URL, Request: func(n uint64) Request { return cases[n].Request }}.NewWorkers(t.Context(), 1)
	require.NoError(t, err)
	defer closeAll(workers)
	for n, c := range cases {
		assert.Equal(t, c.kind, workers[0].Do(uint64(n)).Kind, c.Path)
	}
}

func TestRequestHidesItsCredentials(t *testing.T) {
	t.Parallel()
	r := Request{Path: "/token", Header: http.Header{"Authorization": {"Basic c2VjcmV0"}}, Body: []byte("client_secret=secret")}
	assert.Equal(t, "/token /token /token", fmt.Sprintf("%v %+v %#v", r, r, r))
}

func TestScriptNeedsAServer(t *testing.T) {
	t.Parallel()
	for _, bad := range []string{"http://127.0.0.1:1", "gopher://x", "://"} {
		_, err := Script{Server: bad}.NewWorkers(t.Context(), 1)
		assert.Error(t, err, bad)
	}
}
