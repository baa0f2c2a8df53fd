package api

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// offerPlan gives an API its only plan, and waits until the gateway has that.
func (f *mcpFixture) offerPlan(t *testing.T, api string, plan object) {
	plan["name"] = "for-" + api
	f.acme.Await(201, "POST", "/admin/v1/plans", plan)
	f.acme.Await(200, "PATCH", "/admin/v1/apis/"+api, object{"plans": []any{plan["name"]}})
	f.revoke(t, f.issue("orders:read", mcp))
}

func (f *mcpFixture) callPlain(t *testing.T) *Client {
	return f.at(t, "proxy_listen").As("Bearer " + f.issue("other:use", mcp+"/plain"))
}

func TestProxyShowsACallerItsOwnFigures(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"X-RateLimit-Limit", "X-RateLimit-Remaining-Tokens", "Anthropic-RateLimit-Requests-Limit", "RateLimit"} {
			w.Header().Set(name, "999")
		}
		w.Header().Set("Access-Control-Expose-Headers", "X-Total")
		if r.URL.Path == "/plain/busy" {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	caller := f.callPlain(t)
	assert.Equal(t, "999", caller.Expect(200, "GET", "/plain/a", nil).Header.Get("X-RateLimit-Limit"), "without a plan")
	f.offerPlan(t, "plain", object{"quota": perMonth(2)})

	header := caller.Expect(200, "GET", "/plain/a", nil, "Origin", "https://app.example").Header
	assert.Equal(t, []string{"2"}, header.Values("X-RateLimit-Limit"))
	assert.Equal(t, "1", header.Get("X-RateLimit-Remaining"))
	assert.Regexp(t, "^X-Total,X-RateLimit-Limit", strings.Join(header.Values("Access-Control-Expose-Headers"), ","))
	for name, values := range header {
		assert.NotContains(t, values, "999", name)
	}
	header = caller.Expect(429, "GET", "/plain/busy", nil).Header
	assert.Equal(t, []string{"999"}, header.Values("X-RateLimit-Limit"), "the backend's own refusal")

	refused := caller.Expect(429, "GET", "/plain/a", nil)
	assert.Equal(t, "quota_exceeded", refused.Header.Get("X-Keyraft-Reason"))
	assert.Equal(t, "false", refused.Header.Get("X-Should-Retry"))
	assert.Contains(t, refused.Body, `"type":"rate_limit_error","code":"insufficient_quota"`)
}

// exhaust calls until a rate refuses.
func exhaust(t *testing.T, caller *Client, target string) (refused Response) {
	testwait.Until(t, "a call is throttled", func() bool {
		for range 10 {
			if refused = caller.Send("GET", target, nil); refused.Status == 429 {
				return true
			}
		}
		return false
	})
	return refused
}

func TestRateInvitesARetry(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"rate": object{"limit": 1, "per": "minute"}})
	refused := exhaust(t, f.callPlain(t), "/plain/a")
	assert.Regexp(t, `^([1-9]|[1-5]\d|60)$`, refused.Header.Get("Retry-After"))
	assert.Empty(t, refused.Header.Get("X-Should-Retry"))
	assert.Contains(t, refused.Body, `"code":"rate_limited"`)
}

func TestThrottledCallHasWSO2sForm(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "error-profile", "wso2")
	f.offerPlan(t, "plain", object{"quota": perMonth(1)})
	caller := f.callPlain(t)
	refused := exhaust(t, caller, "/plain/a")
	end := time.Unix(plans.Month.End(time.Now().Unix()), 0).UTC()
	next := end.Format("2006-Jan-02") + " 00:00:00+0000 UTC"
	assert.JSONEq(t, `{"code":"900804","message":"Message throttled out","nextAccessTime":"`+next+`",
		"description":"You have exceeded your quota .You can access API after `+next+`"}`, refused.Body)
	assert.Equal(t, end.Format(http.TimeFormat), refused.Header.Get("Retry-After"))

	f.acme.Await(200, "PATCH", "/admin/v1/plans/for-plain", object{"quota": nil, "rate": object{"limit": 1, "per": "second"}})
	f.revoke(t, f.issue("orders:read", mcp))
	assert.Equal(t, "900807", exhaust(t, caller, "/plain/a").Field("code"))
}

func TestOnlyTheSameAPIsMarkSparesARepeatedQuestion(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"quota": perMonth(4)})
	token := "Bearer " + f.issue("other:use", mcp+"/plain")
	ask := func(listener, target string, header ...string) http.Header {
		header = append(header, "X-Keyraft-Api", "plain", "X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/plain/a", "X-Request-Id", "same")
		return f.at(t, listener).As(token).Send("GET", target, nil, header...).Header
	}
	const left = "X-RateLimit-Remaining"
	mark := ask("listen", "/validate/counted/").Get("X-Keyraft-Counted")
	assert.Equal(t, "3", ask("listen", "/validate/counted/"+mark).Get(left))
	assert.Equal(t, "2", ask("listen", "/validate/counted/:inner").Get(left))
	assert.Equal(t, "1", ask("listen", "/validate?counted="+mark, "X-Keyraft-Counted", mark).Get(left))
	assert.Empty(t, ask("ext_authz_listen", "/validate/counted/"+mark).Get("X-Keyraft-Counted"), "there, the client chooses the path")
	token = "Bearer nonsense"
	assert.Equal(t, "malformed", ask("listen", "/validate/counted/"+mark).Get("X-Keyraft-Reason"))
}

func TestMCPHandshakeDoesNotCount(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "shop", object{"quota": perMonth(4)})
	token := "Bearer " + f.issue("orders:read", mcp)
	post := func(status int, body string) Response {
		return f.at(t, "proxy_listen").As(token).Expect(status, "POST", "/mcp", body, "Host", mcpHost, "Content-Type", "application/json")
	}
	const call = `{"jsonrpc":"2.0","id":"a","method":"tools/call","params":{"name":"list_orders"}}`
	const left = "X-RateLimit-Remaining"
	assert.Equal(t, "2", post(200, "["+call+","+listTools+","+call+"]").Header.Get(left))
	assert.Equal(t, "1", post(200, `{"id":1,"method":"resources/read","params":{"uri":"file:///a"}}`).Header.Get(left))
	assert.Contains(t, post(429, "["+call+","+call+"]").Body, `"id":null`)
	post(200, call)

	var reply struct {
		JSONRPC, ID string
		Error       struct {
			Code    int
			Message string
		}
	}
	require.NoError(t, json.Unmarshal([]byte(post(429, call).Body), &reply))
	assert.Equal(t, "2.0 a 429", fmt.Sprint(reply.JSONRPC, " ", reply.ID, " ", reply.Error.Code))
	assert.Regexp(t, `is used up .* \(retry after \d+ s\)$`, reply.Error.Message)
	post(200, `{"jsonrpc":"2.0","method":"initialize"}`)
	f.at(t, "proxy_listen").As(token).Expect(200, "GET", "/mcp", nil, "Host", mcpHost)

	// Behind another proxy, the gateway sees only headers.
	f.offerPlan(t, "other", object{"quota": perMonth(1)})
	ask := func(header ...string) int {
		header = append(header, "X-Forwarded-Method", "POST", "X-Forwarded-Uri", otherMCP)
		return f.at(t, "listen").As("Bearer "+f.issue("other:use", otherMCP)).Send("GET", "/validate?api=other", nil, header...).Status
	}
	const version = "MCP-Protocol-Version"
	assert.Equal(t, 204, ask(version, "2026-07-28", "Mcp-Method", "tools/call", "Mcp-Name", "a"))
	assert.Equal(t, 429, ask(version, "2026-07-28", "Mcp-Method", "tools/call", "Mcp-Name", "a"))
	assert.Equal(t, 204, ask(version, "2026-07-28", "Mcp-Method", "server/discover"))
	assert.Equal(t, 429, ask())
}

func TestNginxOfTheMCPGuidePassesA429(t *testing.T) {
	testsuite.Join(t, "nginx")
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "shop", object{"quota": perMonth(1)})
	caller := f.startNginx(t).As("Bearer " + f.issue("orders:read", mcp))
	header := []string{"MCP-Protocol-Version", "2026-07-28", "Mcp-Method", "tools/call", "Mcp-Name", "list_orders"}
	assert.Empty(t, caller.Expect(200, "POST", "/mcp", "{}", header...).Header.Get("Retry-After"))
	assert.Regexp(t, `^\d+$`, caller.Expect(429, "POST", "/mcp", "{}", header...).Header.Get("Retry-After"))
}

const chatPath = "/plain/v1/chat/completions"

func TestProxyChargesModelTokens(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "log-level", "debug")
	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_ = json.NewEncoder(w).Encode(object{
			"size": fmt.Sprint(len(body)), "encoding": r.Header.Get("Accept-Encoding"),
			"usage": object{"prompt_tokens": 30, "completion_tokens": 10},
		})
	})
	caller := f.callPlain(t)
	const question = `{"messages":["a private prompt"],"n":2,"stream":true}`
	assert.Equal(t, fmt.Sprint(len(question)), caller.Expect(200, "POST", chatPath, question).Field("size"), "no plan has a budget")
	f.listOperations(t, "POST /v1/rerank!", "/*")
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(100)})

	refused := caller.Expect(400, "POST", chatPath, question)
	assert.Contains(t, refused.Body, `"type":"invalid_request_error","code":"uncountable"`)
	assert.Empty(t, refused.Header.Get("WWW-Authenticate"))
	caller.Expect(400, "POST", "/plain/v1/chat/%43ompletions/", question)
	caller.Expect(426, "GET", "/plain/v1/responses", nil, "Connection", "Upgrade", "Upgrade", "websocket")
	large := `{"image":"` + strings.Repeat("A", 5<<20) + `"}`
	caller.Expect(200, "GET", "/plain/v1/responses/stored", nil, "Connection", "Upgrade", "Upgrade", "h2c")
	assert.Equal(t, fmt.Sprint(len(large)), caller.Expect(200, "POST", chatPath, large).Field("size"), "beyond proxy_max_body")
	assert.Equal(t, "identity", caller.Expect(200, "POST", "/plain/v1/rerank", "any body", "Accept-Encoding", "gzip").Field("encoding"))
	caller.Expect(200, "POST", chatPath, `{"messages":["a private prompt"]}`)

	refused = caller.Expect(429, "POST", chatPath, `{}`)
	assert.Equal(t, "budget_exceeded", refused.Header.Get("X-Keyraft-Reason"))
	f.acme.awaitUsage("/admin/v1/apis/plain", plans.Figures{Accepted: 5, Refused: 3, Throttled: 1, ModelTokens: 120})
	assert.NotContains(t, f.readLog(t), "private")
}

func TestCallerWhoHangsUpIsChargedAnEstimate(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(100)})
	const event = `data: {"choices":[{"delta":{"content":"12345678"}}]}` + "\n"
	arrived := make(chan struct{}, 2)
	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), `"include_usage":true`) {
			w.Header().Set("Content-Type", "text/event-stream")
			_, _ = fmt.Fprintf(w, "%s\n", event)
			_ = http.NewResponseController(w).Flush()
		}
		arrived <- struct{}{}
		<-r.Context().Done()
	})
	caller := f.callPlain(t)
	response, err := http.DefaultClient.Do(caller.NewRequest("POST", chatPath, `{"stream":true} `))
	require.NoError(t, err)
	line, err := bufio.NewReader(response.Body).ReadString('\n')
	require.NoError(t, err)
	assert.Equal(t, event, line, "the stream is still open")
	require.NoError(t, response.Body.Close())
	<-arrived
	f.acme.awaitUsage("/admin/v1/apis/plain", plans.Figures{Accepted: 1, ModelTokens: 6, EstimatedTokens: 6})

	ctx, hangUp := context.WithCancel(t.Context())
	go func() {
		<-arrived
		hangUp()
	}()
	_, err = http.DefaultClient.Do(caller.NewRequest("POST", "/plain/v1/embeddings", `{"input":"1234"}`).WithContext(ctx))
	require.ErrorIs(t, err, context.Canceled)
	f.acme.awaitUsage("/admin/v1/apis/plain", plans.Figures{Accepted: 2, ModelTokens: 10, EstimatedTokens: 10})
}
