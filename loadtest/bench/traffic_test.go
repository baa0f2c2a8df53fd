package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/loadtest/clientkey"
	"github.com/keyraft/keyraft/tools/proc"
)

func TestTrafficGoesOnWhereItStoppedUntilAnAnswerIsWrong(t *testing.T) {
	t.Parallel()
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.Path) }))
	defer echo.Close()
	load := &traffic{Script: loadgen.Script{Server: echo.URL}, connections: 4}
	load.Request = func(n uint64) loadgen.Request {
		return loadgen.Request{Path: "/" + strconv.FormatUint(n, 10), Check: func(body []byte) bool { return string(body) != "/10" }}
	}
	require.NoError(t, load.send(t.Context(), 10))
	assert.EqualError(t, load.send(t.Context(), 10), "request 10 to /10: wrong answer")
}

func TestJWTCheckerAcceptsOnlyFreshTokensOfTheNode(t *testing.T) {
	t.Parallel()
	node := clientkey.New()
	newCheck := func() func([]byte) bool { return (&jwtChecker{keys: node.JWKS()}).expect("sub", "alice") }
	answer := func(key *clientkey.Key, subject string) []byte {
		return []byte(`{"access_token":"` + key.SignAssertion("node", subject, "api", time.Hour) + `"}`)
	}
	check, right := newCheck(), answer(node, "alice")
	assert.True(t, check(right))
	assert.False(t, check(right), "the same token again")
	assert.False(t, newCheck()(answer(node, "bob")), "another subject")
	assert.False(t, newCheck()(answer(clientkey.New(), "alice")), "another key")
	assert.False(t, newCheck()([]byte(`{}`)), "no token")
}

func TestSearchMustFindExactlyItsRow(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, map[string]string{
			"q=late": `{"items":[],"next_cursor":"2"}`, "q=late&cursor=2": `{"items":["late"]}`,
			"q=twice": `{"items":["twice"],"next_cursor":"2"}`, "q=twice&cursor=2": `{"items":["twice"]}`,
			"q=none": `{"items":[]}`, "q=other": `{"items":["others"]}`,
		}[r.URL.RawQuery])
	}))
	defer node.Close()
	api := proc.API{Base: node.URL, HTTP: node.Client()}
	assert.NoError(t, findOnly(t.Context(), api, "/?q=", "late"))
	for _, name := range []string{"twice", "none", "other"} {
		assert.ErrorContains(t, findOnly(t.Context(), api, "/?q=", name), "not just that one")
	}
}

func TestToolCallHasItsSize(t *testing.T) {
	t.Parallel()
	call := newToolCall(100_000)
	assert.True(t, json.Valid(call))
	assert.InDelta(t, 100_000, len(call), 100)
}
