package gatewayserver

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

func replaceEndpoint(t *testing.T, stream string) string {
	body := io.NopCloser(iotest.OneByteReader(strings.NewReader(stream)))
	got, err := io.ReadAll(newEndpointStream(body, strings.ToUpper))
	require.NoError(t, err)
	return string(got)
}

func TestOnlyTheFirstEventNamesTheEndpoint(t *testing.T) {
	const before, after = "event: endpoint\ndata: /a\n\n", "event: endpoint\ndata: /A\n\n"
	for stream, want := range map[string]string{
		before + before: after + before,
		"data:/a\r\n:x\r\nevent:endpoint\r\n\r\n": after,
		": ping\n\nretry: 5\n\n" + before:         ": ping\n\nretry: 5\n\n" + after,
		"data: {}\n\n" + before:                   "data: {}\n\n" + before,
	} {
		assert.Equal(t, want, replaceEndpoint(t, stream))
	}
}

func TestAStreamThatBreaksInItsFirstEventStaysBroken(t *testing.T) {
	body := io.NopCloser(iotest.TimeoutReader(strings.NewReader("event: end")))
	_, err := io.ReadAll(newEndpointStream(body, strings.ToUpper))
	assert.ErrorIs(t, err, iotest.ErrTimeout)
}

func TestALongEndpointDoesNotPass(t *testing.T) {
	body := io.NopCloser(strings.NewReader("event: endpoint\ndata: /" + strings.Repeat("a", maxFirstEvent) + "\n\n"))
	got, err := io.ReadAll(newEndpointStream(body, strings.ToUpper))
	assert.Empty(t, got)
	assert.ErrorIs(t, err, errLongEndpoint)
}

func FuzzEndpointStream(f *testing.F) {
	f.Add("event: endpoint\ndata: /a\n\n")
	f.Add(":\n\r\ndata: half")
	f.Add("data: " + strings.Repeat("x", 2*maxFirstEvent) + "\n\n")
	f.Fuzz(func(t *testing.T, stream string) {
		got, err := io.ReadAll(newEndpointStream(io.NopCloser(iotest.OneByteReader(strings.NewReader(stream))), strings.ToUpper))
		if !strings.Contains(stream, "endpoint") {
			assert.NoError(t, err)
			assert.Equal(t, stream, string(got))
		}
	})
}

// The MCP SDK for Python 2.4.1 gets a new client ID for a step-up, as TestGuideMCPPython shows.
func TestASessionBelongsToOneSubjectAndKeyType(t *testing.T) {
	t.Parallel()
	route := core.Route{Mount: match.Mount{API: &match.API{Name: "shop"}, Backend: &url.URL{Host: "production"}}}
	of := func(subject, client, keyType string) sseSession {
		return newSSESession("1", route, &core.Identity{Subject: subject, ClientID: client, KeyType: keyType})
	}
	assert.Equal(t, of("ann", "desk", ""), of("ann", "other", ""))
	assert.NotEqual(t, of("ann", "desk", ""), of("bob", "desk", ""))
	assert.NotEqual(t, of("", "desk", ""), of("", "other", ""))
	assert.NotEqual(t, of("ann", "desk", "PRODUCTION"), of("ann", "desk", "SANDBOX"))
}

func TestASandboxKeyCannotPostToAnAnonymousStreamOfProduction(t *testing.T) {
	t.Parallel()
	at := func(host string) core.Route {
		return core.Route{Mount: match.Mount{API: &match.API{Name: "shop", MCP: &match.MCPServer{}}, Backend: &url.URL{Host: host}}}
	}
	var endpoints sseEndpoints
	stream := &sseStream{target: &url.URL{Host: "production"}, tokens: map[[2]string]bool{{}: true}}
	endpoints.open.Store(newSSESession("1", at("production"), &core.Identity{Anonymous: true}), stream)
	post := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/sse?"+sessionParameter+"=1", nil)

	_, refusal := endpoints.admit(post, at("production"), &core.Identity{ClientID: "desk"}, core.Request{})
	assert.Nil(t, refusal)
	_, refusal = endpoints.admit(post, at("sandbox"), &core.Identity{ClientID: "desk", KeyType: "SANDBOX"}, core.Request{})
	assert.Equal(t, errNoSession, refusal)
}
