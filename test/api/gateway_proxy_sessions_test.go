package api

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestAnSSEStreamEndsWithEveryTokenThatHasPostedToIt(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	proxy := f.at(t, "proxy_listen")
	for name, announced := range map[string]string{"outside the context": "/messages?id=1", "inside it": "/shop/messages?id=2"} {
		t.Run(name, func(t *testing.T) {
			events := make(chan string, 1)
			f.serve(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost {
					w.WriteHeader(http.StatusAccepted)
					return
				}
				sendEvent(w, "event: endpoint\ndata: "+announced+"\n\n")
				for {
					select {
					case event := <-events:
						sendEvent(w, event)
					case <-r.Context().Done():
						return
					}
				}
			})
			client := http.Client{Timeout: testwait.Patience, Transport: http.DefaultClient.Transport}
			response, err := client.Do(proxy.As("Bearer "+f.issue("orders:read", mcp)).NewRequest("GET", "/mcp", nil, "Host", mcpHost))
			require.NoError(t, err)
			defer func() { _ = response.Body.Close() }()
			stream := bufio.NewReader(response.Body)
			var endpoint, data string
			_, err = fmt.Fscanf(stream, "event: endpoint\ndata: %s\n\n", &endpoint)
			require.NoError(t, err)
			poster := f.issue("orders:read", mcp)
			proxy.As("Bearer "+poster).Expect(202, "POST", endpoint+"&more=1", listTools, "Host", mcpHost)

			f.revoke(t, f.issue("orders:read", mcp))
			events <- "data: early\n\n"
			_, err = fmt.Fscanf(stream, "data: %s\n\n", &data)
			require.NoError(t, err, "a token that has not posted has ended the stream")

			f.revoke(t, poster)
			events <- "data: later\n\n"
			line, err := stream.ReadString('\n')
			assert.Empty(t, line)
			assert.ErrorIs(t, err, io.EOF)
		})
	}
}

func TestTheIDOfARunningCallIsTakenInItsSession(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	token, began := f.issue("orders:read", mcp), make(chan struct{})
	const call = `{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{"name":"slow"}}`
	conn := f.sendHead(t, "POST /mcp", token, func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) == call {
			close(began)
			<-r.Context().Done()
		}
	}, "Mcp-Session-Id: s1", "Content-Type: application/json", fmt.Sprint("Content-Length: ", len(call)))
	_, err := io.WriteString(conn, call)
	require.NoError(t, err)
	testwait.Receive(t, "the call", began)

	other := f.at(t, "proxy_listen").As("Bearer " + f.issue("orders:read", mcp))
	list := func(session string, ids ...string) int {
		var batch []string
		for _, id := range ids {
			batch = append(batch, `{"jsonrpc":"2.0","method":"tools/list","id":`+id+`}`)
		}
		return other.Send("POST", "/mcp", "["+strings.Join(batch, ",")+"]",
			"Host", mcpHost, "Mcp-Session-Id", session, "Content-Type", "application/json").Status
	}
	assert.Equal(t, 400, list("s1", "8", "7"), "the ID of the running call")
	assert.Equal(t, 200, list("s1", "8"), "the ID of a refused request")
	assert.Equal(t, 200, list("s1", "8"), "the ID of an answered request")
	assert.Equal(t, 200, list("s2", "7"), "another session")
	f.revoke(t, token)
	assert.Equal(t, 200, list("s1", "7"), "after the cancellation")
}
