package api

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const firstEvent = "data: first\n\n"

func sendEvent(w http.ResponseWriter, event string) {
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, event)
	_ = http.NewResponseController(w).Flush()
}

// beginAnswer sends a request and reads the first part of its streamed answer. The last follows when finish is closed.
func (f *mcpFixture) beginAnswer(t *testing.T, line, token, first string, finish <-chan struct{}) io.Reader {
	t.Helper()
	conn := f.sendHead(t, line, token, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		sendEvent(w, first)
		select {
		case <-finish:
			sendEvent(w, "data: last\n\n")
		case <-r.Context().Done():
		}
	}, "Accept: text/event-stream", "Content-Type: application/json", fmt.Sprint("Content-Length: ", len(listTools)))
	_, _ = io.WriteString(conn, listTools)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	_, err = io.ReadFull(response.Body, make([]byte, len(first)))
	require.NoError(t, err)
	return response.Body
}

// beginShutdown returns when the proxy accepts no more connections.
func (f *mcpFixture) beginShutdown(t *testing.T) {
	f.stop()
	testwait.Until(t, "the listener to close", func() bool {
		conn, err := net.Dial("tcp", f.addr["proxy_listen"])
		return err != nil || conn.Close() != nil
	})
}

func TestClientsSeeACut(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "shutdown-timeout", "1s")
	for _, cause := range []string{"revocation", "shutdown"} {
		plain, shop := f.issue("other:use", mcp+"/plain"), f.issue("orders:read", mcp)
		aborted := map[string]io.Reader{"half an MCP event": f.beginAnswer(t, "POST /mcp", shop, "data: fir", nil)}
		for _, line := range []string{"POST /plain/a", "GET /plain/a", "POST /plain/a HTTP/1.0"} {
			aborted[line] = f.beginAnswer(t, line, plain, firstEvent, nil)
		}
		call := f.beginAnswer(t, "POST /mcp", shop, firstEvent, nil)
		if cause == "shutdown" {
			f.stop()
		} else {
			f.revoke(t, plain)
			f.revoke(t, shop)
		}
		for name, answer := range aborted {
			rest, err := io.ReadAll(answer)
			require.Error(t, err, "%s, %s", cause, name)
			assert.False(t, os.IsTimeout(err), "%s, %s: %v", cause, name, err)
			assert.Empty(t, rest, "%s, %s", cause, name)
		}
		rest, err := io.ReadAll(call)
		assert.True(t, bytes.Contains(rest, []byte(`data: {"error":{"code":-32603`)), "%s, an MCP call: got %q, %v, want an error with the call's ID", cause, rest, err)
		assert.True(t, bytes.Contains(rest, []byte(`"id":1`)), "%s, an MCP call: %q", cause, rest)
	}
}

func TestAnswersArriveWhole(t *testing.T) {
	t.Parallel()

	f := newMCPFixture(t)
	token := f.issue("other:use", mcp+"/plain")

	t.Run("from a backend that answers while it reads", func(t *testing.T) {
		conn := f.sendHead(t, "POST /plain/a", token, func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).EnableFullDuplex()
			sendEvent(w, firstEvent)
			size, err := io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, size, err)
		}, "Transfer-Encoding: chunked")

		chunk := fmt.Sprintf("%x\r\n%s\r\n", 25_000, make([]byte, 25_000))
		_, _ = io.WriteString(conn, chunk)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		_, _ = io.WriteString(conn, chunk+"0\r\n\r\n")

		got, err := io.ReadAll(response.Body)
		require.NoError(t, err, "%q", got)
		assert.Equal(t, firstEvent+"50000 <nil>", string(got))
	})

	t.Run("from a backend that does not wait for the body", func(t *testing.T) {
		conn := f.sendHead(t, "POST /plain/a", token, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Connection", "close")
			http.Error(w, "too large", http.StatusRequestEntityTooLarge)
		}, "Transfer-Encoding: chunked")

		_, _ = io.WriteString(conn, "1\r\na\r\n")
		got, err := io.ReadAll(conn)
		require.NoError(t, err, "%q", got)
		assert.True(t, bytes.HasSuffix(got, []byte("too large\n")), "%q", got)
	})

	t.Run("during a shutdown", func(t *testing.T) {
		finish, shop := make(chan struct{}), f.issue("orders:read", mcp)
		listener := f.openStream(t, "/mcp", "Authorization", "Bearer "+shop)
		answers := map[string]io.Reader{}
		for line, token := range map[string]string{"POST /plain/a": token, "GET /plain/a": token, "POST /mcp": shop} {
			answers[line] = f.beginAnswer(t, line, token, firstEvent, finish)
		}

		f.beginShutdown(t)
		expectStreamEnd(t, listener)
		close(finish)

		for line, answer := range answers {
			rest, err := io.ReadAll(answer)
			require.NoError(t, err, "%s: %q", line, rest)
			assert.Equal(t, "data: last\n\n", string(rest), line)
		}
	})
}

// TestTenThousandStreamsArriveWhole has a backend that begins every other answer before it reads the request.
func TestTenThousandStreamsArriveWhole(t *testing.T) {
	testsuite.Join(t, "mcp")

	const clients, streamsEach = 20, 500
	f := newMCPFixture(t)
	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/plain/1" {
			_ = http.NewResponseController(w).EnableFullDuplex()
			sendEvent(w, "")
		}
		body, _ := io.ReadAll(r.Body)
		for part := range slices.Chunk(body, len(body)/10+1) {
			sendEvent(w, string(part))
		}
	})

	proxy := f.at(t, "proxy_listen").As("Bearer " + f.issue("other:use", mcp+"/plain"))
	client := http.Client{Timeout: testwait.Patience, Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	defer client.CloseIdleConnections()

	var running sync.WaitGroup
	for number := range clients {
		running.Go(func() {
			for stream := range streamsEach {
				want := strings.Repeat(fmt.Sprintf("data: %d.%d\n\n", number, stream), 10+7*stream)
				request := proxy.NewRequest("POST", fmt.Sprint("/plain/", stream%2), want)
				if number%2 == 1 {
					request.ContentLength = -1
				}

				var got []byte
				response, err := client.Do(request)
				if err == nil {
					got, err = io.ReadAll(response.Body)
					_ = response.Body.Close()
				}
				if err != nil || string(got) != want {
					t.Errorf("client %d, stream %d: got %d bytes, %v, want the %d that were sent", number, stream, len(got), err, len(want))
					return
				}
			}
		})
	}
	running.Wait()
}

func TestModelClientsRaiseForACutStream(t *testing.T) {
	testsuite.Join(t, "mcp")

	python, packages := testsuite.Program(t, "python3", "python3-pip"), t.TempDir()
	install := exec.Command(python, "-m", "pip", "install", "-q", "--no-compile", "--target", packages, "-r", "testdata/models/requirements.txt")
	output, err := install.CombinedOutput()
	require.NoError(t, err, "pip: %s", output)

	for _, tt := range []struct{ cause, timeout, want string }{
		{"drain", "1m", "0123456789 ended"}, {"shutdown", "1s", "012 raised"}, {"revocation", "1m", "012 raised"},
	} {
		t.Run(tt.cause, func(t *testing.T) {
			f := newMCPFixture(t, "shutdown-timeout", tt.timeout)
			token, finish := f.issue("other:use", mcp+"/plain"), make(chan struct{})
			f.serve(t, func(w http.ResponseWriter, r *http.Request) { streamDigits(w, r, finish) })

			outputs := map[string]*bufio.Reader{}
			for _, library := range []string{"openai", "anthropic"} {
				cmd := exec.CommandContext(t.Context(), python, "-u", "testdata/models/client.py", library, "http://"+f.addr["proxy_listen"]+"/plain")
				cmd.Env = append(cmd.Environ(), "PYTHONPATH="+packages, "TOKEN="+token, "no_proxy=*")
				cmd.Stderr = t.Output()
				output, err := cmd.StdoutPipe()
				require.NoError(t, err)
				require.NoError(t, cmd.Start())
				t.Cleanup(func() { _ = cmd.Wait() })
				outputs[library] = bufio.NewReader(output)
				_, err = outputs[library].Peek(len("012"))
				require.NoError(t, err)
			}

			if tt.cause == "revocation" {
				f.revoke(t, token)
			} else {
				f.beginShutdown(t)
			}
			if tt.cause == "drain" {
				close(finish)
			}

			for library, output := range outputs {
				got, _ := io.ReadAll(output)
				assert.Equal(t, tt.want, strings.TrimSpace(string(got)), "%s: %q", library, got)
			}
		})
	}
}

// streamDigits answers like OpenAI or Anthropic. It pauses after three of ten digits until finish is closed.
func streamDigits(w http.ResponseWriter, r *http.Request, finish <-chan struct{}) {
	_, _ = io.Copy(io.Discard, r.Body)
	event, last := `data: {"choices":[{"index":0,"delta":{"content":"%d"}}]}`, "data: [DONE]"
	if strings.HasSuffix(r.URL.Path, "/messages") {
		event = "event: content_block_delta\n" + `data: {"type":"content_block_delta","index":0,"delta":{"type":"text_delta","text":"%d"}}`
		last = "event: message_stop\n" + `data: {"type":"message_stop"}`
	}
	for digit := range 10 {
		if digit == 3 {
			select {
			case <-finish:
			case <-r.Context().Done():
				return
			}
		}
		sendEvent(w, fmt.Sprintf(event, digit)+"\n\n")
	}
	sendEvent(w, last+"\n\n")
}
