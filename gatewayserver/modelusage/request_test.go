package modelusage

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEndpointIsFoundInAnySpelling(t *testing.T) {
	for path, want := range map[string]Endpoint{
		"/v1/chat/completions": Completions, "/openai/deployments/a/Completions//": Completions, "/v1/completions;a=b": Completions,
		"/v1/responses": Responses, "/v1/messages": Messages, "/v1/embeddings": Embeddings,
		"/v1/responses/compact": Responses, "/threads/v1/messages": Messages, "/deployments/runs/embeddings": Embeddings,
		"/v1/messages/count_tokens": TokenCount, "/v1/responses/input_tokens": TokenCount,
		"/v1/chat/completions/c1": Stored, "/v1/threads/t1/messages": Stored, "/v1/responses/r1/cancel": Stored, "/v1/threads/t/runs/r": Stored,
		"/v1/threads/t1/runs": Other, "/v1/images/generations": Other, "/v1/files": Other, "/": Other,
	} {
		assert.Equal(t, want, FindEndpoint(path), path)
	}
}

func TestCallsWhoseCostCannotBeKnown(t *testing.T) {
	for body, want := range map[string]string{
		`{"n":1,"best_of":null,"background":false,"prompt":"a"}`: "",
		`{"prompt":["a"]}`:    "",
		`{"prompt":[1,2,3]}`:  "",
		`{"prompt":[[1,2]]}`:  "",
		`{"prompt":{"id":1}}`: "",
		`{"tools":[{"n":5}]}`: "",

		`{"n":2}`:              "several answers",
		`{"n":"2"}`:            "several answers",
		`{"n":2,"n":1}`:        "several answers",
		`{"\u004e":2e0}`:       "several answers",
		`{"n_cmpl":2}`:         "several answers",
		`{"best_of":2}`:        "several answers",
		`{"prompt":["a","b"]}`: "several prompts",
		`{"prompt":[[1],[2]]}`: "several prompts",
		`{"prompt":[1,"a"]}`:   "several prompts",
		`{"background":true}`:  "background",
		`{"n":1}{"n":2}`:       "not a JSON object",
		`[{}]`:                 "not a JSON object",
		`{"n":1`:               "not a JSON object",
		"\x1f\x8b":             "not a JSON object",
	} {
		r, _ := ReadRequest(Completions, []byte(body))
		assert.Contains(t, r.Problem, want, body)
		assert.Equal(t, want == "", r.Problem == "", body)
	}
}

func TestStreamOfCompletionsAsksForItsUsage(t *testing.T) {
	const asks = `"stream_options":{"include_usage":true}}`
	for body, want := range map[string]string{
		` { "seed" : 12345678901234567890, "stream":true } `:                            `{"seed" : 12345678901234567890,"stream":true,` + asks,
		`{"stream_options":null,"stream":true}`:                                         `{"stream":true,` + asks,
		`{"stream":true,"stream_options":{"include_usage":false}}`:                      `{"stream":true,` + asks,
		`{"stream":true,"stream_options":{"a":1}}`:                                      `{"stream":true,"stream_options":{"a":1,"include_usage":true}}`,
		`{"stream":true,` + asks:                                                        `{"stream":true,` + asks,
		`{"stream":1}`:                                                                  `{"stream":1,` + asks,
		`{"stream":true,"stream_options":{},"STREAM_OPTIONS":{"include_usage":true}}`:   `{"stream":true,` + asks,
		`{"stream":true,"Stream_Options":7}`:                                            `{"stream":true,` + asks,
		`{"stream":true,"stream_options":{"include_usage":true,"Include_Usage":false}}`: `{"stream":true,` + asks,
		`{"stream":false}`:                                                              "",
	} {
		_, changed := ReadRequest(Completions, []byte(body))
		assert.Equal(t, want, string(changed), body)
	}
	_, changed := ReadRequest(Messages, []byte(`{"stream":true}`))
	assert.Nil(t, changed, "Anthropic refuses the option")
}

func TestImageIsNotEstimatedByItsSize(t *testing.T) {
	r, _ := ReadRequest(Completions, []byte(`{"url":"data:image/png;base64,`+strings.Repeat("iVBO", 1<<18)+`"}`))
	assert.InDelta(t, tokensPerFile, r.input, 10)
	r, _ = ReadRequest(Completions, []byte(`{"text":"`+strings.Repeat("the ", 1<<18)+`"}`))
	assert.InDelta(t, 1<<18, r.input, 10)
}

func TestTextIsEstimatedByItsDecodedSize(t *testing.T) {
	for _, word := range []string{`the\u0020`, `the\n`, `\u0074he `, `the-`, `the\/`, `\u00e4\u00f6`} {
		r, _ := ReadRequest(Completions, []byte(`{"data":1,"content":"data:;base64,`+strings.Repeat(word, 50_000)+`"}`))
		assert.InDelta(t, 50_000, r.input, 10, word)
	}

	r, _ := ReadRequest(Messages, []byte(`{"type":"text","data":"`+strings.Repeat(`the\u0020`, 50_000)+`"}`))
	assert.InDelta(t, 50_000, r.input, 10, "a document of text")
	r, _ = ReadRequest(Messages, []byte(`{"data": "`+strings.Repeat(`iV\/\u002b`, 50_000)+`"}`))
	assert.InDelta(t, tokensPerFile, r.input, 10, "a file from an encoder that escapes much")
}

func TestBodyMustNameOneModelClearly(t *testing.T) {
	for body, want := range map[string]string{
		`{"model":"small","tools":[{"model":"large"}]}`: "small",
		`{"mod\u0065l":"sm\u0061ll"}`:                   "small",
		`{"model":"small","model":"large"}`:             "",
		`{"model":"large","mod\u0065l":"small"}`:        "",
		`{"model":null,"model":"small"}`:                "",
		`{"model":"small","MODEL":"large"}`:             "",
		`{"Model":"small"}`:                             "",
		`{"model":["small"]}`:                           "",
		`{"model":"small"}{"model":"large"}`:            "",
		"\x1f\x8b":                                      "",
	} {
		read, _ := ReadRequest(Completions, []byte(body))
		for _, r := range []Request{read, ReadOther("application/json", []byte(body))} {
			assert.Equal(t, want, r.Model, body)
			assert.Equal(t, want == "", r.ModelProblem != "", body)
		}
	}

	r, _ := ReadRequest(Completions, []byte(`{}`))
	assert.Contains(t, r.ModelProblem, "names no model")
	assert.Zero(t, ReadOther("", []byte(`{}`)), "the path may choose")
}

func TestEveryModelOfACallIsFound(t *testing.T) {
	for _, tt := range []struct{ base, rest, body, want string }{
		{"/az", "/openai/deployments/large/chat/completions", `{}`, "large"},
		{"/az", "/openai/Deployments;a//large/embeddings", `{"model":"small"}`, "large small"},
		{"/openai/deployments", "/org/large/chat/completions", `{}`, "org/large"},
		{"/openai/deployments/fixed", "/v1/chat/completions", `{"model":"small"}`, "small"},
		{"/models", "/chat/completions", `{"model":"small"}`, "small"},
		{"", "/v1beta/models/large:generateContent", `{}`, "large"},
		{"", "/model/vendor.large-v1:0/invoke-with-response-stream", `{}`, "vendor.large-v1:0"},
		{"", "/v1/messages", `{"model":"small","fallbacks":[{"model":"large"},"huge"]}`, "small large huge"},
		{"", "/v1/messages", `{"model":"small","fallbacks":null,"tools":[{"name":"a"},{"model":null},{"model":"large"}]}`, "small large"},
		{"", "/v1/messages", `{"model":"small","tools":[{"input_schema":{"model":"car"}}]}`, "small"},
	} {
		r, _ := ReadRequest(Messages, []byte(tt.body))
		r.ReadPath(tt.base, tt.rest)
		assert.Equal(t, tt.want, strings.Join(append([]string{r.Model}, r.Helpers...), " "), tt)
		assert.Empty(t, r.ModelProblem, tt)
	}

	for _, helpers := range []string{`"fallbacks":"default"`, `"fallbacks":[{}]`, `"tools":[{"model":"small","model":"large"}]`} {
		r, _ := ReadRequest(Messages, []byte(`{"model":"small",`+helpers+`}`))
		assert.Equal(t, unclearHelpers, r.ModelProblem, helpers)
	}
}

const formType = "multipart/form-data; boundary=b"

func buildForm(parts ...string) string {
	return "--b\r\nContent-Disposition: form-data; " + strings.Join(parts, "\r\n--b\r\nContent-Disposition: form-data; ") + "\r\n--b--\r\n"
}

func TestFormMustNameOneModelClearly(t *testing.T) {
	const file, small = "name=file; filename*=utf-8''a.wav\r\n\r\nRIFF", "name=\"model\"\r\n\r\nsmall"
	assert.Equal(t, Request{Model: "small"}, ReadOther(formType, []byte(buildForm(file, small))))
	assert.Zero(t, ReadOther(formType, []byte(buildForm(file))))

	for _, body := range []string{
		buildForm(small, "name=model\r\n\r\nlarge"),
		buildForm(small, "name=MODEL\r\n\r\nlarge"),
		buildForm(small, "name=model; name*=utf-8''other\r\n\r\nlarge"),
		buildForm(small, "name=other; name=model\r\n\r\nlarge"),
		`{"model":"large"}` + "\r\n" + buildForm(small),
		buildForm(small) + buildForm("name=model\r\n\r\nlarge"),
		strings.TrimSuffix(buildForm(small, file), "\r\n--b--\r\n"),
	} {
		assert.NotEmpty(t, ReadOther(formType, []byte(body)).ModelProblem, body)
	}
}

// FuzzModel checks that the model is the one that Go's own decoder finds.
func FuzzModel(f *testing.F) {
	f.Add(`{"model":"a","MODEL":"b"}`)
	f.Add(buildForm("name=model\r\n\r\nsmall"))
	f.Fuzz(func(t *testing.T, body string) {
		r := ReadOther(formType, []byte(body))
		var decoded struct{ Model string }
		if json.Unmarshal([]byte(body), &decoded) == nil && r.ModelProblem == "" {
			assert.Equal(t, decoded.Model, r.Model)
		}
	})
}

// FuzzRequest checks that a changed body differs only in its stream_options.
func FuzzRequest(f *testing.F) {
	f.Add(`{"stream":true,"stream_options":{"a":1},"prompt":[1,"a"],"n":1,"max_tokens":5}`)
	f.Fuzz(func(t *testing.T, body string) {
		_, changed := ReadRequest(Completions, []byte(body))
		if changed == nil {
			return
		}
		var before, after map[string]json.RawMessage
		assert.NoError(t, json.Unmarshal([]byte(body), &before))
		assert.NoError(t, json.Unmarshal(changed, &after))
		assert.Contains(t, string(after["stream_options"]), `"include_usage":true`)
		for name, value := range after {
			if name != "stream_options" {
				assert.Equal(t, before[name], value)
			}
		}
	})
}
