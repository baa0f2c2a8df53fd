package api

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	callCost     = 1000
	chatQuestion = `{"model":"small"}`
	chatAnswer   = `{"usage":{"prompt_tokens":900,"completion_tokens":100,"prompt_tokens_details":{"cached_tokens":600}}}`
)

// listOperations gives the API plain these operations, each as "METHOD /path" or "/path". One that ends in ! is beyond the budget.
func (f *mcpFixture) listOperations(t *testing.T, operations ...string) {
	var listed []object
	for _, operation := range operations {
		method, path, _ := strings.Cut(operation, "/")
		path, isMarked := strings.CutSuffix(path, "!")
		listed = append(listed, object{"method": strings.TrimSpace(method), "path": "/" + path, "beyond_budget": isMarked})
	}
	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", object{"operations": listed})
	f.revoke(t, f.issue("orders:read", mcp))
}

func answerChat(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, chatAnswer) }

func TestBudgetHoldsAgainstAHundredCallsAtOnce(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	const budget = 40 * callCost
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(budget)})
	caller := f.callPlain(t)

	var spent atomic.Int64
	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		spent.Add(callCost)
		time.Sleep(300 * time.Millisecond)
		answerChat(w, r)
	})

	var callers sync.WaitGroup
	for range 100 {
		callers.Go(func() {
			for t.Context().Err() == nil {
				answer := caller.Send("POST", chatPath, chatQuestion)
				switch reason := answer.Header.Get("X-Keyraft-Reason"); {
				case answer.Status == http.StatusOK:
				case reason == "tokens_reserved":
					time.Sleep(100 * time.Millisecond)
				default:
					assert.Equal(t, "budget_exceeded", reason)
					return
				}
			}
		})
	}
	callers.Wait()

	ratio := float64(spent.Load()) / budget
	t.Logf("spent %.3f budgets", ratio)
	assert.GreaterOrEqual(t, ratio, 0.95)
	assert.LessOrEqual(t, ratio, 1.25)
}

// holdCalls sends n calls, and returns once the backend has them all. It answers them when finish is called.
func (f *mcpFixture) holdCalls(t *testing.T, caller *Client, n int) (finish func()) {
	var arrived atomic.Int64
	released, release := context.WithCancel(t.Context())
	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		if arrived.Add(1) <= int64(n) {
			<-released.Done()
		}
		answerChat(w, r)
	})

	var callers sync.WaitGroup
	for range n {
		callers.Go(func() { assert.Equal(t, http.StatusOK, caller.Send("POST", chatPath, chatQuestion).Status) })
	}
	testwait.Until(t, "all calls run", func() bool { return arrived.Load() == int64(n) })
	return func() {
		release()
		callers.Wait()
	}
}

func TestLargeBudgetLimitsRunningCallsOnlyBeforeTheFirstCharge(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(1e9)})
	caller := f.callPlain(t)

	finish := f.holdCalls(t, caller, 4)
	refused := caller.Expect(429, "POST", chatPath, chatQuestion)
	assert.Equal(t, "1", refused.Header.Get("Retry-After"))
	assert.Empty(t, refused.Header.Get("X-Should-Retry"))
	assert.Contains(t, refused.Body, `"code":"tokens_reserved"`)
	caller.Expect(200, "GET", "/plain/v1/models", nil)
	finish()

	f.holdCalls(t, caller, 100)()
	header := caller.Expect(200, "POST", chatPath, chatQuestion).Header
	assert.Equal(t, "1000000000", header.Get("X-RateLimit-Limit-Tokens"))
	assert.Equal(t, fmt.Sprint(int64(1e9-104*callCost)), header.Get("X-RateLimit-Remaining-Tokens"))
}

func TestEveryEndOfACallFreesItsPartOfTheBudget(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(1e9)})
	caller := f.callPlain(t)

	for _, fail := range []http.HandlerFunc{
		func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
		func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		f.serve(t, fail)
		for range 10 {
			assert.GreaterOrEqual(t, caller.Send("POST", chatPath, chatQuestion).Status, http.StatusBadGateway)
		}
	}
}

func TestPlanLimitsModelTokensAMinute(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"model_token_rate": object{"limit": 100, "per": "minute"}})
	f.serve(t, answerChat)
	caller := f.callPlain(t)

	assert.Equal(t, "100", caller.Expect(200, "POST", chatPath, chatQuestion).Header.Get("X-RateLimit-Remaining-Tokens"))
	refused := caller.Expect(429, "POST", chatPath, chatQuestion)
	assert.Contains(t, refused.Body, `"code":"token_rate_limited","message":"the rate limit of 100 model tokens per minute`)
	assert.Regexp(t, `^(5\d\d|600)$`, refused.Header.Get("Retry-After"), "the call has taken ten minutes' tokens")

	other := f.addGateway(t).callPlain(t)
	testwait.Until(t, "another gateway refuses too", func() bool {
		return other.Send("GET", "/plain/v1/models", nil).Header.Get("X-Keyraft-Reason") == "token_rate_limited"
	})
}

func TestBudgetPassesABodyOnlyWhereItIsReadOrMarked(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(1e9)})
	caller := f.callPlain(t)
	const gemini = "/plain/v1beta/models/flash:generateContent"

	assert.Contains(t, caller.Expect(400, "POST", gemini, `{}`).Body, "OpenAI-compatible path")
	caller.Expect(200, "GET", "/plain/v1beta/models", nil)

	f.listOperations(t, "/*", "POST /v1/batches", "POST /v1/files!", "POST /v1/files/{id}/parts!", "POST /v1/threads/{id}/messages")
	for path, status := range map[string]int{
		gemini: 400, "/plain/v1/batches": 400, "/plain/v1/files/a": 400, "/plain/v1/files": 200, "/plain/v1/files/a/parts": 200, chatPath: 200,
		"/plain/v1/threads/t1/messages": 400, "/plain/v1/messages/count_tokens": 200,
	} {
		caller.Expect(status, "POST", path, `{}`)
	}
	caller.Expect(400, "PUT", "/plain/v1/files", `{}`)

	f.listOperations(t, "POST /v1/responses")
	caller.Expect(426, "GET", "/plain/v1/responses", nil, "Connection", "Upgrade", "Upgrade", "websocket")
	caller.Expect(403, "GET", "/plain/v1/responses", nil)
}

func TestPlanWithoutABudgetListsItsModels(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"models": []string{"small", "whisper"}})
	caller := f.callPlain(t)

	assert.Equal(t, chatQuestion, caller.Expect(200, "POST", chatPath, chatQuestion).Field("body"))
	for _, body := range []string{`{"model":"large"}`, `{"model":"Small"}`, `{"model":"small","MODEL":"large"}`, `{}`, "\x1f\x8b"} {
		refused := caller.Expect(403, "POST", chatPath, body)
		assert.Contains(t, refused.Body, `"code":"model_not_allowed","message":"your plan allows only the models small, whisper`)
		assert.Empty(t, refused.Header.Get("WWW-Authenticate"))
	}
	caller.Expect(403, "POST", "/plain/api/chat", `{"model":"large"}`)
	caller.Expect(403, "POST", "/plain/v1/messages", `{"model":"small","fallbacks":[{"model":"large"}]}`)
	caller.Expect(403, "POST", "/plain/openai/deployments/large/chat/completions", chatQuestion)
	caller.Expect(200, "POST", "/plain/openai/deployments/small/chat/completions", `{}`)
	caller.Expect(400, "POST", "/plain/v1/batches", `{}`)

	f.listOperations(t, "/*!")
	caller.Expect(403, "POST", "/plain/v1beta/models/large:generateContent", `{}`)
	caller.Expect(200, "POST", "/plain/v1beta/models/small:generateContent", `{}`)
	caller.Expect(426, "GET", "/plain/v1/responses", nil, "Connection", "Upgrade", "Upgrade", "websocket")

	for model, status := range map[string]int{"whisper": 200, "large": 403} {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		require.NoError(t, form.WriteField("model", model))
		require.NoError(t, form.Close())
		caller.Expect(status, "POST", "/plain/v1/audio/transcriptions", body.String(), "Content-Type", form.FormDataContentType())
	}
}

func TestOnlyACallThatRunsAModelIsCharged(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(1e9)})
	f.listOperations(t, "/*!")
	f.serve(t, answerChat)
	caller := f.callPlain(t)

	for _, path := range []string{"chat/completions/c1", "threads/t1/messages", "responses/r1/cancel", "images/generations"} {
		caller.Expect(200, "POST", "/plain/v1/"+path, chatQuestion)
	}
	f.acme.awaitUsage("/admin/v1/apis/plain", plans.Figures{Accepted: 4, ModelTokens: callCost})
}

func TestPlanForModelsIsRefusedBehindAnotherProxy(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"quota": perMonth(100)})
	token := "Bearer " + f.issue("other:use", mcp+"/plain")
	ask := func(status int) Response {
		forwarded := []string{"X-Forwarded-Method", "POST", "X-Forwarded-Uri", chatPath}
		return f.at(t, "listen").As(token).Expect(status, "GET", "/validate?api=plain", nil, forwarded...)
	}
	ask(204)

	for _, limits := range []object{{"model_tokens": perMonth(1500)}, {"model_tokens": nil, "models": []string{"small"}}} {
		f.acme.Await(200, "PATCH", "/admin/v1/plans/for-plain", limits)
		f.revoke(t, f.issue("orders:read", mcp))
		assert.Regexp(t, "uncountable.*gateway's own proxy", ask(403).Body, limits)
		f.at(t, "ext_authz_listen").As(token).Expect(403, "POST", chatPath, nil, "X-Keyraft-Api", "plain")
		f.callPlain(t).Expect(200, "POST", chatPath, chatQuestion)
	}
}

func TestCallerWhoHangsUpPaysWhatTheServerStatesSoonAfter(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(1e9)})
	left := make(chan struct{})
	f.serve(t, func(w http.ResponseWriter, _ *http.Request) {
		send := func(event string) {
			_, _ = fmt.Fprintf(w, "data: %s\n\n", event)
			_ = http.NewResponseController(w).Flush()
		}
		w.Header().Set("Content-Type", "text/event-stream")
		send(`{"message":{"usage":{"input_tokens":2000,"output_tokens":1}}}`)
		<-left
		for range 10 { // the proxy's writes begin to fail
			time.Sleep(10 * time.Millisecond)
			send(`{"delta":{"text":"a"}}`)
		}
		send(`{"usage":{"input_tokens":400000,"output_tokens":10}}`)
	})

	response, err := http.DefaultClient.Do(f.callPlain(t).NewRequest("POST", "/plain/v1/messages", `{"stream":true}`))
	require.NoError(t, err)
	_, err = bufio.NewReader(response.Body).ReadString('\n')
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	close(left)
	f.acme.awaitUsage("/admin/v1/apis/plain", plans.Figures{Accepted: 1, ModelTokens: 400_010})
}

// Databricks answers so; see anomalyco/opencode#31156.
func TestStreamWorksAtAServerThatRefusesStreamOptions(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(1e9)})
	const stream = "data: " + chatAnswer + "\n\n"
	var calls atomic.Int64
	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		var sent object
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&sent))
		switch {
		case sent["model"] == nil:
			http.Error(w, "name a model", http.StatusBadRequest)
		case sent["stream_options"] != nil:
			http.Error(w, `{"message":"Bad request: json: unknown field \"stream_options\""}`, http.StatusBadRequest)
		default:
			w.Header().Set("Content-Type", "text/event-stream")
			_, _ = io.WriteString(w, stream)
		}
	})
	caller := f.callPlain(t)

	large := `{"model":"small","stream":true,"padding":"` + strings.Repeat("a", 100_000) + `"}`
	assert.Equal(t, stream, caller.Expect(200, "POST", chatPath, large).Body)
	assert.EqualValues(t, 2, calls.Swap(0))

	assert.Equal(t, "name a model\n", caller.Expect(400, "POST", chatPath, `{"stream":true}`).Body)
	caller.Expect(400, "POST", chatPath, `{"model":"small","stream":true,"stream_options":{}}`)
	assert.EqualValues(t, 2, calls.Load(), "the caller's own mistakes are sent once")
	f.acme.awaitUsage("/admin/v1/apis/plain", plans.Figures{Accepted: 3, ModelTokens: callCost})
}

func TestRefusedKeyTellsAModelsClientWhatToDo(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "api-key-header", "")
	key, _ := f.createKey("chat", object{"apis": []string{"inner"}})
	proxy := f.at(t, "proxy_listen")

	for _, name := range []string{"api-key", "x-goog-api-key"} {
		assert.Regexp(t, "no API key from the header "+name+"; .*api_key_header", proxy.Expect(401, "GET", "/plain/inner/a", nil, name, key).Body)
	}

	f.revoke(t, key)
	assert.Equal(t, "false", proxy.Expect(401, "GET", "/plain/inner/a", nil, "X-API-Key", key).Header.Get("X-Should-Retry"))
}
