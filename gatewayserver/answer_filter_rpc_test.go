package gatewayserver

import (
	"encoding/base64"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnRPCErrorKeepsItsIDAndData(t *testing.T) {
	const key = "sk-Zx9Qw7LmP4aTk2Vb8"
	filter := func(status int, id, data string) string {
		request := httptest.NewRequest(http.MethodPost, "http://backend/mcp", nil)
		setBody(request, []byte(`{"jsonrpc":"2.0","id":"V1StGXR8_Z5jdHi6B-myT","params":{"uri":"file:///Q3/x7Report2030.pdf"}}`))
		body := io.NopCloser(strings.NewReader(rpcError(id, data)))
		passed, err := io.ReadAll(newAnswerFilter(request, "Bearer "+key).apply(&http.Response{StatusCode: status, Body: body}).Body)
		require.NoError(t, err)
		return string(passed)
	}

	for id, data := range map[string]string{
		`9007199254740993`:        `{"requested":"1900-01-01","supported":["2026-07-28","2025-11-25"]}`,
		`"V1StGXR8_Z5jdHi6B-myT"`: `{"uri":"file:///Q3/x7Report2030.pdf"}`,
		`0`:                       `{"limit":10.10,"requiredCapabilities":{"elicitation":{}},"retry":false}`,
		`null`:                    `"the session has ended"`,
	} {
		assert.Equal(t, rpcError(id, data), filter(http.StatusBadRequest, id, data))
	}

	for _, echo := range []string{key, hex.EncodeToString([]byte(key)), base64.StdEncoding.EncodeToString([]byte(key))} {
		for _, status := range []int{http.StatusBadRequest, http.StatusForbidden} {
			assert.NotContains(t, filter(status, `"`+echo+`"`, `{"`+echo+`":1,"seen":["key `+echo+`"]}`), echo)
		}
	}
	assert.NotContains(t, filter(http.StatusBadRequest, "1", `["sk-Zx9Qw7","LmP4aTk2Vb8"]`), "data")
}

func rpcError(id, data string) string {
	return `{"error":{"code":-32022,"data":` + data + `,"message":"not supported"},"id":` + id + `,"jsonrpc":"2.0"}`
}
