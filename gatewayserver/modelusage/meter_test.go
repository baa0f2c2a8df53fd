package modelusage

// The answers follow llama.cpp b9222, LiteLLM 1.108.36, and the types of the libraries openai 3.76.1 and anthropic 2.25.0.

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

const (
	eventType = "text/event-stream; charset=utf-8"

	// Each is estimated at ten tokens.
	question       = `{"messages":["0123456789012345678901"]}`
	streamQuestion = `{"stream":true,"messages":["01234567"]}`

	chatText     = `data: {"choices":[{"finish_reason":null,"delta":{"content":"12345678"}}],"usage":null}` + "\n\n"
	chatEnd      = `data: {"choices":[{"finish_reason":"stop","delta":{}}]}` + "\n\n"
	chatUsage    = `data: {"choices":[],"usage":{"completion_tokens":2,"prompt_tokens":56,"total_tokens":58}}` + "\n\n"
	done         = "data: [DONE]\n\n"
	messageStart = "event: message_start\n" +
		`data: {"message":{"content":[],"usage":{"cache_read_input_tokens":55,"input_tokens":1,"output_tokens":1}}}` + "\n\n"
	messageText  = "event: content_block_delta\n" + `data: {"delta":{"type":"text_delta","text":"123456789012"}}` + "\n\n"
	responseText = `data: {"delta":"12345678"}` + "\n\n" + `data: {"text":"12345678"}` + "\n\n" +
		`data: {"item":{"content":[{"text":"12345678"}]}}` + "\n\n"
)

// bill is what a Meter has charged.
type bill struct{ stated, estimated int64 }

// payer keeps the bill, and what else a Meter says.
type payer struct {
	bill
	tokens  plans.Tokens
	settled []int64
}

func (p *payer) Charge(tokens plans.Tokens, isEstimate bool) {
	p.tokens = p.tokens.Plus(tokens)
	if isEstimate {
		p.estimated += tokens.Total()
	} else {
		p.stated += tokens.Total()
	}
}

func (p *payer) Settle(cost int64) { p.settled = append(p.settled, cost) }

// startCall returns the Meter of a request that has reached the server.
func startCall(endpoint Endpoint, body string) (*Meter, *payer) {
	request, _ := ReadRequest(endpoint, []byte(body))
	b := &payer{}
	m := NewMeter(request, b)
	httptrace.ContextClientTrace(m.Prepare(context.Background(), http.Header{})).WroteHeaders()
	return m, b
}

func watch(m *Meter, contentType string, body io.Reader) io.Reader {
	response := &http.Response{StatusCode: 200, Header: http.Header{"Content-Type": {contentType}}, Body: io.NopCloser(body)}
	m.Watch(response)
	return response.Body
}

func TestAnswersAreCharged(t *testing.T) {
	for name, tt := range map[string]struct {
		endpoint Endpoint
		answer   string
		want     bill
	}{
		"chat": {Completions, `{"choices":[{"message":{"content":"a"}}],"usage":{"prompt_tokens":56,"completion_tokens":2}}`, bill{58, 0}},
		"usage before the text": {
			Completions, `{"usage":{"prompt_tokens":5,"completion_tokens":2},"choices":[{"text":"12345678"}]}`, bill{7, 0},
		},
		"chat that repeats its cached input": {
			Completions, `{"usage":{"prompt_tokens":56,"completion_tokens":2,"cache_read_input_tokens":55}}`, bill{58, 0},
		},
		"reasoning only in the total": {Completions, `{"usage":{"prompt_tokens":5,"completion_tokens":2,"total_tokens":90}}`, bill{90, 0}},
		"no usage":                    {Completions, `{"choices":[{"message":{"role":"assistant","content":"1234\"678"}}]}`, bill{0, 12}},
		"zero usage": {
			Completions, `{"choices":[{"text":"12345678"}],"usage":{"prompt_tokens":0,"completion_tokens":0}}`, bill{0, 12},
		},
		"negative usage": {Completions, `{"choices":[{"text":"1234"}],"usage":{"prompt_tokens":-9,"completion_tokens":1}}`, bill{1, 10}},
		"usage that the model has written": {
			Messages, `{"content":[{"text":"\"usage\":{","input":{"usage":{"input_tokens":1,"output_tokens":1}}}]}`, bill{0, 13},
		},
		"cached input": {
			Messages, `{"usage":{"input_tokens":1,"cache_read_input_tokens":55,"cache_creation_input_tokens":7,"output_tokens":2}}`, bill{65, 0},
		},
		"compaction": {Messages, `{"usage":{"input_tokens":5,"output_tokens":2,"iterations":[
			{"type":"compaction","input_tokens":100,"output_tokens":10},{"type":"message","input_tokens":5,"output_tokens":2}]}}`, bill{117, 0}},
		"response": {
			Responses, `{"error":null,"usage":{"input_tokens":56,"output_tokens":2,"input_tokens_details":{"cached_tokens":55}}}`, bill{58, 0},
		},
		"declined attempt": {Messages, `{"usage":{"input_tokens":400,"output_tokens":100,"iterations":[
			{"type":"message","input_tokens":3900,"output_tokens":100},{"type":"fallback_message","input_tokens":400,"output_tokens":100}]}}`,
			bill{4500, 0}},
		"image tool": {Responses, `{"tool_usage":{"image_gen":{"input_tokens":1000,"output_tokens":3000,"total_tokens":4000},
			"web_search":{"num_requests":2}},"usage":{"input_tokens":400,"output_tokens":100}}`, bill{4500, 0}},
		"drawings": {Responses, `{"output":[{"svg_usage":{"input_tokens":10,"output_tokens":20}},{"svg_usage":{"total_tokens":40}}],
			"metadata":{"a":{"svg_usage":{"total_tokens":9}}},"usage":{"input_tokens":5,"output_tokens":2}}`, bill{77, 0}},
		"tools in a stream": {Responses, `data: {"item":{"svg_usage":{"total_tokens":30}}}` + "\n\n" + strings.Repeat(
			`data: {"response":{"output":[{"svg_usage":{"total_tokens":30}}],"usage":{"input_tokens":5,"output_tokens":2},`+
				`"tool_usage":{"image_gen":{"output_tokens":100}}}}`+"\n\n", 2), bill{137, 0}},
		"embeddings":                 {Embeddings, `{"data":[{"embedding":[0.1]}],"usage":{"prompt_tokens":15,"total_tokens":15}}`, bill{15, 0}},
		"embeddings with a total":    {Embeddings, `{"usage":{"total_tokens":15}}`, bill{15, 0}},
		"embeddings without a usage": {Embeddings, `{"data":[{"embedding":"AAAAAAAA"}]}`, bill{0, 10}},
		"another path":               {Other, `{"usage":{"input_tokens":5,"output_tokens":2}}`, bill{7, 0}},
		"another path without usage": {Other, `{"input_tokens":5,"content":"12345678"}`, bill{}},

		"chat stream":               {Completions, chatText + chatEnd + chatUsage + done, bill{58, 0}},
		"chat stream without usage": {Completions, chatText + chatText + chatEnd + done, bill{0, 14}},
		"short pieces":              {Completions, strings.Repeat(`data: {"choices":[{"text":"a"}]}`+"\n\n", 5), bill{0, 15}},
		"usage in every chunk": {Completions, `data: {"choices":[{"text":"a"}],"usage":{"prompt_tokens":5,"completion_tokens":1}}` + "\n\n" +
			`data: {"choices":[{"text":"b"}],"usage":{"prompt_tokens":5,"completion_tokens":2}}`, bill{7, 0}},
		"CRLF, comments and two lines": {
			Completions, ": \"{\r\n\r\ndata:{\"usage\":\r\ndata: {\"prompt_tokens\":5,\"completion_tokens\":2}}\r\n\r\n", bill{7, 0},
		},
		"message stream":            {Messages, messageStart + messageText + `data: {"usage":{"output_tokens":4}}` + "\n\n", bill{60, 0}},
		"message stream that stops": {Messages, messageStart + messageText, bill{57, 3}},
		"all in the last event": {Messages, `data: {"message":{"usage":{"input_tokens":0,"output_tokens":0}}}` + "\n\n" + messageText +
			`data: {"usage":{"input_tokens":56,"output_tokens":4}}` + "\n\n", bill{60, 0}},
		"incomplete response": {
			Responses, responseText + `data: {"type":"response.incomplete","response":{"usage":{"input_tokens":56,"output_tokens":2}}}`, bill{58, 0},
		},
		"response without usage": {Responses, responseText + `data: {"response":{"output":[{"text":"12345678"}],"usage":null}}`, bill{0, 12}},
		"error before any text":  {Messages, "event: error\n" + `data: {"error":{"type":"overloaded_error"}}` + "\n\n", bill{}},
		"error after some text":  {Completions, chatText + `data: {"error":{"code":500}}` + "\n\n", bill{0, 12}},
	} {
		t.Run(name, func(t *testing.T) {
			contentType := eventType
			if tt.answer[0] == '{' {
				contentType = "application/json"
			}
			for _, cut := range []func(io.Reader) io.Reader{iotest.DataErrReader, iotest.OneByteReader} {
				m, got := startCall(tt.endpoint, question)
				passed, err := io.ReadAll(watch(m, contentType, cut(strings.NewReader(tt.answer))))
				require.NoError(t, err)
				assert.Equal(t, tt.answer, string(passed))
				assert.Equal(t, tt.want, got.bill)
				m.Finish(true)
				assert.Equal(t, tt.want, got.bill, "after the end")
				assert.Equal(t, []int64{tt.want.stated + tt.want.estimated}, got.settled)
			}
		})
	}
}

// The forms of compaction and of the advisor are those of anthropic 2.25.0, anthropic.types.beta.
func TestKindsOfTokensMeanTheSameInEveryFormat(t *testing.T) {
	usual := plans.Tokens{Input: 8, Cached: 55, Output: 2}
	written := plans.Tokens{Input: 8, Cached: 55, Output: 2, CacheWrite: 7}
	for name, tt := range map[string]struct {
		events []string
		want   plans.Tokens
	}{
		"chat":     {[]string{`{"prompt_tokens":63,"completion_tokens":2,"prompt_tokens_details":{"cached_tokens":55}}`}, usual},
		"response": {[]string{`{"input_tokens":63,"output_tokens":2,"input_tokens_details":{"cached_tokens":55}}`}, usual},
		"DeepSeek": {[]string{`{"prompt_tokens":63,"completion_tokens":2,"prompt_cache_hit_tokens":55,"prompt_tokens_details":null}`}, usual},
		"message": {
			[]string{`{"input_tokens":1,"cache_creation_input_tokens":7,"cache_read_input_tokens":55}`, `{"output_tokens":2}`}, written,
		},
		"chat that writes to the cache": {
			[]string{`{"prompt_tokens":63,"completion_tokens":2,"prompt_tokens_details":{"cached_tokens":55,"cache_write_tokens":7}}`}, written,
		},
		"response that writes to the cache": {
			[]string{`{"input_tokens":63,"output_tokens":2,"input_tokens_details":{"cached_tokens":55,"cache_write_tokens":7}}`}, written,
		},
		"0 for unknown": {
			[]string{`{"input_tokens":8,"cache_read_input_tokens":55}`, `{"input_tokens":0,"cache_read_input_tokens":0,"output_tokens":2}`}, usual,
		},
		"cache known only at the end": {
			[]string{`{"input_tokens":70}`, `{"input_tokens":8,"cache_read_input_tokens":55,"output_tokens":2}`}, usual,
		},
		"compaction of a cached prompt": {[]string{
			`{"input_tokens":100,"cache_read_input_tokens":55000,"output_tokens":1}`,
			`{"input_tokens":200,"cache_read_input_tokens":0,"output_tokens":8,"iterations":[` +
				`{"type":"compaction","input_tokens":100,"cache_read_input_tokens":55000,"output_tokens":80},` +
				`{"type":"message","input_tokens":200,"output_tokens":8}]}`,
		}, plans.Tokens{Input: 300, Cached: 55000, Output: 88}},
		"advisor": {[]string{`{"input_tokens":5,"output_tokens":2,"iterations":[` +
			`{"type":"message","input_tokens":5,"output_tokens":2},{"type":"advisor_message","input_tokens":100,"output_tokens":10}]}`,
		}, plans.Tokens{Input: 105, Output: 12}},
		"reasoning only in the total": {[]string{`{"prompt_tokens":5,"completion_tokens":2,"total_tokens":90}`}, plans.Tokens{Input: 5, Output: 85}},
		"only a total":                {[]string{`{"total_tokens":15}`}, plans.Tokens{Input: 15}},
	} {
		stream := `data: {"usage":` + tt.events[len(tt.events)-1] + "}\n\n"
		if len(tt.events) > 1 {
			stream = `data: {"message":{"usage":` + tt.events[0] + "}}\n\n" + stream
		}

		m, got := startCall(Messages, question)
		_, err := io.ReadAll(watch(m, eventType, strings.NewReader(stream)))
		require.NoError(t, err)
		assert.Equal(t, tt.want, got.tokens, name)
	}
}

func TestOnlyTheChunkThatTheCallerHasNotAskedForIsLeftOut(t *testing.T) {
	const usage = `"usage":{"prompt_tokens":56,"completion_tokens":2}}` + "\n\n"
	long := `data: {"choices":[{"text":"` + strings.Repeat("a", 2*maxHeld) + `"}]}` + "\n\n"
	for name, tt := range map[string]struct{ before, last, wantLast string }{
		"without choices":        {chatText + chatEnd, chatUsage, ""},
		"with an empty choice":   {chatText + chatEnd, `data: {"choices":[{"delta":{}}],` + usage, ""},
		"after a long event":     {long, chatUsage, ""},
		"with the finish reason": {chatText, `data: {"choices":[{"finish_reason":"stop"}],` + usage, "same"},
		"with text":              {chatText, `data: {"choices":[{"text":"a"}],` + usage, "same"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, cut := range []func(io.Reader) io.Reader{iotest.DataErrReader, iotest.OneByteReader} {
				m, got := startCall(Completions, streamQuestion)
				passed, err := io.ReadAll(watch(m, eventType, cut(strings.NewReader(tt.before+tt.last+done))))
				require.NoError(t, err)
				assert.Equal(t, tt.before+strings.Replace(tt.wantLast, "same", tt.last, 1)+done, string(passed))
				assert.Equal(t, bill{58, 0}, got.bill)
			}
		})
	}
}

func TestEachEventPassesBeforeTheNextIsRead(t *testing.T) {
	m, got := startCall(Completions, streamQuestion)
	tooEarly := errors.New("the meter has read on")
	stream := watch(m, eventType, io.MultiReader(strings.NewReader(chatText), iotest.ErrReader(tooEarly)))
	buffer := make([]byte, 1000)
	n, err := stream.Read(buffer)
	require.NoError(t, err)
	assert.Equal(t, chatText, string(buffer[:n]))
	_, err = stream.Read(buffer)
	require.ErrorIs(t, err, tooEarly)
	m.Finish(true)
	assert.Equal(t, bill{0, 12}, got.bill, "a hang-up costs the prompt and what was written")
}

func TestCallWithoutAnAnswer(t *testing.T) {
	for name, tt := range map[string]struct {
		body  string
		wait  time.Duration
		isCut bool
		want  bill
	}{
		"the caller leaves":     {question, 2 * time.Second, true, bill{0, 110}},
		"after a long time":     {question, time.Hour, true, bill{0, 10 + defaultMaxOutput}},
		"with a limit":          {`{"max_tokens":20}`, time.Hour, true, bill{0, 25}},
		"the server breaks off": {question, time.Hour, false, bill{}},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.RunInProcess(t, func(t *testing.T) {
				m, got := startCall(Completions, tt.body)
				time.Sleep(tt.wait)
				m.Finish(tt.isCut)
				assert.Equal(t, tt.want, got.bill)
			})
		})
	}
	m, got := startCall(Completions, question)
	m.sentAt.Store(nil)
	m.Finish(true)
	assert.Zero(t, got.bill, "the server never had the request")

	m, got = startCall(Completions, question)
	m.Watch(&http.Response{StatusCode: 400})
	m.Finish(true)
	assert.Zero(t, got.bill, "the server has refused it")
	assert.Equal(t, []int64{0}, got.settled)
}

func TestCompressedAnswerIsEstimatedByItsSize(t *testing.T) {
	m, got := startCall(Completions, streamQuestion)
	response := &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(strings.Repeat("x", 40)))}
	response.Header = http.Header{"Content-Type": {eventType}, "Content-Encoding": {"br"}}
	m.Watch(response)
	passed, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	assert.Len(t, passed, 40)
	assert.Equal(t, bill{0, 20}, got.bill)
}

// FuzzAnswer checks that the bill does not depend on how a stream is cut, and that nothing goes missing from one without a usage.
func FuzzAnswer(f *testing.F) {
	f.Add(chatText + chatEnd + chatUsage + done)
	f.Add(messageStart + messageText + responseText)
	f.Add(`}]{"usage":{"iterations":[{"type":"compaction"}],"\`)
	f.Fuzz(func(t *testing.T, answer string) {
		read := func(contentType string, cut func(io.Reader) io.Reader) (string, bill) {
			m, got := startCall(Completions, streamQuestion)
			passed, err := io.ReadAll(watch(m, contentType, cut(strings.NewReader(answer))))
			require.NoError(t, err)
			return string(passed), got.bill
		}
		passed, _ := read("application/json", iotest.HalfReader)
		assert.Equal(t, answer, passed)
		if answer = strings.ReplaceAll(answer, "\r", ""); len(answer) > maxHeld {
			return
		}
		whole, want := read(eventType, iotest.DataErrReader)
		passed, got := read(eventType, iotest.OneByteReader)
		assert.Equal(t, whole, passed)
		assert.Equal(t, want, got)
		if !strings.Contains(answer, "usage") {
			assert.Equal(t, answer, passed)
		}
	})
}
