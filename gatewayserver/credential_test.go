package gatewayserver

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http/httpguts"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

func TestAKeyInPlaceOfItsFileIsNotQuoted(t *testing.T) {
	_, err := LoadCredential("sk-hidden", "Authorization", nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	assert.NotContains(t, err.Error(), "hidden")
}

func TestOnlyAuthenticatedCallersSpendTheCredential(t *testing.T) {
	request := &core.Request{Method: http.MethodPost}
	assert.True(t, mayCarryCredential(request, &core.Identity{}))
	assert.False(t, mayCarryCredential(request, &core.Identity{Anonymous: true}))
}

func TestEarlyHintsAndTrailersHideTheCredential(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(file, []byte("hidden"), 0o600))
	credential, err := LoadCredential(file, "X-Key", nil)
	require.NoError(t, err)

	for _, status := range []int{http.StatusOK, http.StatusTooManyRequests} {
		backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Early", r.Header.Get("X-Key"))
			w.WriteHeader(http.StatusEarlyHints)
			w.WriteHeader(status)
			assert.NoError(t, http.NewResponseController(w).Flush())
			w.Header().Set(http.TrailerPrefix+"X-Late", r.Header.Get("X-Key"))
		}))
		t.Cleanup(backend.Close)

		var hint string
		trace := &httptrace.ClientTrace{Got1xxResponse: func(_ int, header textproto.MIMEHeader) error {
			hint = header.Get("X-Early")
			return nil
		}}
		request, err := http.NewRequestWithContext(httptrace.WithClientTrace(t.Context(), trace), http.MethodGet, backend.URL, nil)
		require.NoError(t, err)

		response, err := credentialTransport{backend.Client().Transport, credential}.RoundTrip(request)
		require.NoError(t, err)
		_, err = io.ReadAll(response.Body)
		require.NoError(t, errors.Join(err, response.Body.Close()))

		assert.Empty(t, hint, status)
		assert.Empty(t, response.Trailer, status)
	}
}

func filterAnswer(t *testing.T, key string, status int, header http.Header, body string) (http.Header, string) {
	request := httptest.NewRequest(http.MethodGet, "http://backend:8000/v1/Models?limit=5", nil)
	response := &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}
	response = newAnswerFilter(request, "Bearer "+key).apply(response)
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.Header, string(text)
}

func TestNoEncodingCarriesTheCredentialInAnError(t *testing.T) {
	for _, key := range []string{"sk-Zx9/Qw+7LmP4aT/k2Vb8=", "only_small_letters", "5f0c2a9b-e1d4-5f0c-2a9b-e1d45f0c2a9b"} {
		for _, echo := range []string{
			key, url.QueryEscape(key), strings.ReplaceAll(key, "/", `\/`), strings.ToUpper(key), hex.EncodeToString([]byte(key)),
			base64.RawURLEncoding.EncodeToString([]byte(key)),
		} {
			header := http.Header{"Location": {"/login?key=" + echo, "/keys/" + echo, "https://" + echo + "@backend/"}}
			for _, name := range []string{
				"X-Seen", "X-Request-Id", "Retry-After", "X-Ratelimit-Key", "Content-Type", "Etag", "Set-Cookie",
				"Ratelimit", "Ratelimit-Policy", "Deprecation", "Sunset",
			} {
				header.Set(name, echo)
			}
			body := `{"error":{"type":"` + echo + `","code":"` + echo + `","message":"` + echo + `"}}`

			for _, status := range []int{http.StatusFound, http.StatusForbidden} {
				passed, text := filterAnswer(t, key, status, header, body)
				assert.ElementsMatch(t, []string{"Content-Type", "Content-Length"}, slices.Collect(maps.Keys(passed)), echo)
				assert.Equal(t, "application/json", passed.Get("Content-Type"))
				_, plain := filterAnswer(t, key, status, nil, "")
				assert.Equal(t, plain, text)
			}

			for _, status := range []int{http.StatusBadRequest, http.StatusInternalServerError} {
				quoted, _ := json.Marshal("the key '" + echo + "' has no credit")
				_, text := filterAnswer(t, key, status, nil, `{"error":{"message":`+string(quoted)+`}}`)
				assert.Regexp(t, `"the key \[hidden] has no credit"|withholds its text`, text)
			}
		}
	}
}

func TestNoAnswerTellsWhetherAPartOfTheCredentialIsRight(t *testing.T) {
	const key = "sk-0123456789abcdefghij"
	for _, guess := range []string{key[:len(key)-1], "sk-wrong"} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://backend/", nil)
		request.Header.Set("Origin", guess)
		assert.True(t, newAnswerFilter(request, key).isSafeHeader("Access-Control-Allow-Origin", guess, true), guess)
	}
	for right, wrong := range map[string]string{key[:10]: "sk-9876543", key[:len(key)-1]: "sk-9876543210abcdefghi"} {
		mask := newAnswerFilter(nil, key).maskMessage
		assert.Equal(t, mask("no model "+wrong), strings.ReplaceAll(mask("no model "+right), right, wrong))
	}
}

func TestClientsOfModelsKeepWhatTheyNeedOfAnError(t *testing.T) {
	header := http.Header{
		"Retry-After": {"20"}, "X-Should-Retry": {"true"}, "X-Ratelimit-Reset-Tokens": {"6m0.5s"}, "X-Request-Id": {"req_011CS"},
		"Anthropic-Ratelimit-Input-Tokens-Reset": {"2030-01-31T12:00:00Z"}, "Location": {"http://backend:8000/v2/Models/?limit=5"},
	}
	passed, text := filterAnswer(t, "sk-hidden", 429, header, `{"error":{"type":"rate_limit_error","code":429,"message":"sk-hidden"}}`)
	assert.Subset(t, passed, header)
	assert.JSONEq(t, `{"type":"error","error":{"type":"rate_limit_error","code":429,
		"message":"the API's server answers 429 Too Many Requests; the gateway withholds its text"}}`, text)
}

const providerKey = "sk-Zx9Qw7LmP4aTk2Vb8Hn3Rc6Yd1Fg5Js0"

// Clients such as LiteLLM also read these words, to decide whether to try another model.
func TestOrdinaryErrorsKeepTheirMessage(t *testing.T) {
	for _, message := range []string{
		"This model's maximum context length is 8192 tokens. However, your messages resulted in 9000",
		"prompt is too long: 210000 tokens > 200000 maximum",
		"The input token count (1200000) exceeds the maximum number of tokens allowed (1048576).",
		"Unsupported parameter: 'max_tokens'. Use 'max_completion_tokens' instead.",
		"The model `gpt-4o-mini-2024-07-18` does not exist; see https://platform.openai.com/docs/models.",
		"messages.0.content.0.type: Field required",
		"请求的模型不存在，请检查模型名称",
	} {
		for _, form := range []string{
			`{"error":{"message":"%s"}}`, `{"error":"%s"}`, `{"message":"%s"}`, `{"detail":"%s"}`, `{"detail":[{"msg":"%s"}]}`,
			`[{"error":{"message":"%s"}}]`,
		} {
			for _, status := range []int{400, 404, 413, 422, 429, 500} {
				_, text := filterAnswer(t, providerKey, status, nil, fmt.Sprintf(form, message+" "+providerKey))
				assert.JSONEq(t, `{"type":"error","error":{"type":"api_error","message":"`+message+` [hidden]"}}`, text)
			}
		}
	}
}

func TestAMessageHidesACredentialThatIsCutOrSpreadOut(t *testing.T) {
	mask := newAnswerFilter(nil, providerKey).maskMessage
	assert.Equal(t, "key [hidden] is spent", mask("key "+providerKey[:20]+"... is spent"))
	assert.Equal(t, "key [hidden] is spent", mask("key "+providerKey[15:]+" is spent"))
	assert.Empty(t, mask(providerKey[:12]+"\n"+providerKey[12:24]+"\n"+providerKey[24:]))
	assert.Equal(t, "key [hidden] is spent", mask("key "+providerKey[:12]+"... is spent"))
	assert.Empty(t, newAnswerFilter(nil, "Basic YW5uOnRlYXBvdA==").maskMessage("the password teapot has expired"))
}

func TestARefusalOfTheCredentialLosesItsMessage(t *testing.T) {
	_, text := filterAnswer(t, providerKey, 403, nil, `{"error":{"code":"model_not_found","message":"sk-Zx9***5Js0 may not"}}`)
	assert.JSONEq(t, `{"type":"error","error":{"type":"api_error","code":"model_not_found",
		"message":"the API's server answers 403 Forbidden; the gateway withholds its text"}}`, text)
}

func TestASuccessKeepsItsBodyAndOnlyKnownHeaders(t *testing.T) {
	header := http.Header{"Content-Type": {"text/event-stream"}, "X-Debug": {"anything"}, "Etag": {"sk%2Dhidden"}}
	passed, text := filterAnswer(t, "sk-hidden", 200, header, "data: 1")
	assert.Equal(t, http.Header{"Content-Type": {"text/event-stream"}}, passed)
	assert.Equal(t, "data: 1", text)
}

func TestLimitsAndTheEndOfAnAPIPassInTheirStandardForms(t *testing.T) {
	header := http.Header{
		"Ratelimit":        {`"default";r=50;t=30`, "limit=100, remaining=50, reset=5", `"100-in-15min"; r=99; t=900`},
		"Ratelimit-Policy": {`"burst";q=100;w=60,"daily";q=1000;qu="content-bytes";w=86400`, "100;w=60"},
		"Deprecation":      {"@1688169599", "true", "Sun, 11 Nov 2018 23:59:59 GMT"},
		"Sunset":           {"Sun, 30 Jun 2024 23:59:59 GMT"},
	}
	for _, status := range []int{http.StatusOK, http.StatusTooManyRequests} {
		passed, _ := filterAnswer(t, "sk-hidden", status, header, "")
		assert.Subset(t, passed, header)
	}

	passed, _ := filterAnswer(t, "sk-hidden", 200, http.Header{"Ratelimit-Policy": {`"perUser";q=100;pk=:c2staGlkZGVu:;w=60`}}, "")
	assert.Equal(t, `"perUser";q=100;w=60`, passed.Get("Ratelimit-Policy"), "the partition key is the credential")
}

func FuzzParseCredential(f *testing.F) {
	for _, seed := range []string{"sk-1\r\n", "Basic YTpi", "a\nX-Other: b", " \n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content string) {
		if value, err := parseCredential(content, "Authorization"); err == nil {
			assert.True(t, httpguts.ValidHeaderFieldValue(value), "%q", value)
			assert.Regexp(t, `^\S+ .*\S$`, value)
		}
	})
}

// The forms are those that boto3 and openai read, and that Azure, Groq and Databricks document.
func TestOtherProvidersErrorsKeepTheirNameAndText(t *testing.T) {
	header := http.Header{"X-Amzn-Errortype": {"ValidationException:http://internal.amazon.com/coral/com.amazon.bedrock/"}}
	passed, text := filterAnswer(t, providerKey, 400, header, `{"message":"too long"}`)
	assert.Equal(t, "ValidationException", passed.Get("X-Amzn-Errortype"))
	assert.JSONEq(t, `{"type":"error","message":"too long","error":{"type":"api_error","message":"too long"}}`, text)

	_, text = filterAnswer(t, providerKey, 400, nil, `{"error_code":"BAD_REQUEST","message":"too long"}`)
	assert.Contains(t, text, `"error_code":"BAD_REQUEST","message":"too long"`)

	for _, members := range []string{
		`"code":"DeploymentNotFound"`,
		`"innererror":{"code":"ResponsibleAIPolicyViolation","content_filter_result":{"self_harm":{"filtered":true,"severity":"high"}}}`,
		`"failed_generation":"{\"name\": \"get_weather\", \"arguments\": {\"city\": 5}}"`,
	} {
		body := `{"type":"error","error":{"type":"invalid_request_error","message":"no",` + members + `}}`
		_, text := filterAnswer(t, providerKey, 400, nil, body)
		assert.JSONEq(t, body, text)
	}
}

func TestNoMemberOfAnErrorCarriesTheCredential(t *testing.T) {
	for _, key := range []string{providerKey, "OnlyCamelWordsInThisKey", "only_small_letters"} {
		body := strings.ReplaceAll(`{"__type":"K","error_code":"K","error":{"failed_generation":"K","innererror":{"K":true,"a":{"b":"K"}}}}`, "K", key)
		passed, text := filterAnswer(t, key, 400, http.Header{"X-Amzn-Errortype": {key}}, body)
		assert.NotContains(t, text, key)
		assert.Empty(t, passed.Get("X-Amzn-Errortype"))
	}
}
