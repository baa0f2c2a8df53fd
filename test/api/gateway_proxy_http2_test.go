package api

import (
	"bytes"
	"crypto/tls"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// newHTTP2Client returns a client that offers both versions of HTTP, and trusts any certificate.
func newHTTP2Client(t *testing.T) *http.Client {
	transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: testwait.Patience}
}

func newTLSFixture(t *testing.T, more ...string) *mcpFixture {
	ca := newTestCA(t)
	certFile, keyFile := ca.writeKeyPair(ca.issue("gateway", mcpHost))
	return newMCPFixture(t, append(more, "tls-cert-file", certFile, "tls-key-file", keyFile)...)
}

func (f *mcpFixture) dialTLS(t *testing.T, listener string, protocols ...string) *tls.Conn {
	conn, err := tls.Dial("tcp", f.addr[listener], &tls.Config{InsecureSkipVerify: true, NextProtos: protocols})
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(testwait.Patience)))
	return conn
}

// sendFrames opens an HTTP/2 connection, and sends the headers of one request that no library would check.
func (f *mcpFixture) sendFrames(t *testing.T, method, path, token string, hasBody bool) *http2.Framer {
	conn := f.dialTLS(t, "proxy_listen", "h2")
	_, err := io.WriteString(conn, http2.ClientPreface)
	require.NoError(t, err)
	framer := http2.NewFramer(conn, conn)
	framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	require.NoError(t, framer.WriteSettings())

	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, h := range [][2]string{
		{":method", method}, {":scheme", "https"}, {":authority", mcpHost}, {":path", path}, {"authorization", "Bearer " + token},
	} {
		require.NoError(t, encoder.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]}))
	}
	headers := http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: !hasBody}
	require.NoError(t, framer.WriteHeaders(headers))
	return framer
}

// readStatus returns the status of the first answer, or "reset". A GOAWAY fails the test.
func readStatus(t *testing.T, framer *http2.Framer) string {
	for {
		frame, err := framer.ReadFrame()
		require.NoError(t, err)
		switch frame := frame.(type) {
		case *http2.MetaHeadersFrame:
			return frame.PseudoValue("status")
		case *http2.RSTStreamFrame:
			return "reset"
		case *http2.GoAwayFrame:
			require.Fail(t, "the proxy gives up the connection")
		}
	}
}

func TestProxySpeaksHTTP2(t *testing.T) {
	t.Parallel()
	f := newTLSFixture(t)
	send := func(t *testing.T, method, token string, body io.Reader) (*http.Response, error) {
		request, err := http.NewRequest(method, "https://"+f.addr["proxy_listen"]+"/plain/a", body)
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+token)
		return f.overTLS.Do(request)
	}

	t.Run("and the listeners for other proxies do not", func(t *testing.T) {
		for listener, want := range map[string]string{"proxy_listen": "h2", "ext_authz_grpc_listen": "h2", "listen": "", "ext_authz_listen": ""} {
			conn := f.dialTLS(t, listener, "h2", "http/1.1")
			assert.Equal(t, want, conn.ConnectionState().NegotiatedProtocol, listener)
		}
	})

	t.Run("beside WebSockets in HTTP/1.1", func(t *testing.T) {
		f.serve(t, func(w http.ResponseWriter, _ *http.Request) { _ = acceptWebSocket(w).Close() })
		conn := f.dialTLS(t, "proxy_listen", "http/1.1")
		request := f.at(t, "proxy_listen").As("Bearer "+f.issue("other:use", mcp+"/plain")).
			NewRequest("GET", "/plain/a", nil, "Connection", "Upgrade", "Upgrade", "websocket")
		require.NoError(t, request.Write(conn))
		answer, _ := io.ReadAll(conn)
		assert.Contains(t, string(answer), "HTTP/1.1 101")
	})

	t.Run("but passes on nothing that would change a request line", func(t *testing.T) {
		token := f.issue("other:use", mcp+"/plain")
		assert.Equal(t, "200", readStatus(t, f.sendFrames(t, "GET", "/plain/a?b", token, false)))
		for _, line := range [][2]string{{"GET", "/plain/a?b HTTP/1.0"}, {"GET /ADMIN", "/plain/a"}} {
			assert.Contains(t, []string{"400", "401", "reset"}, readStatus(t, f.sendFrames(t, line[0], line[1], token, false)), line)
		}
	})

	t.Run("and keeps the connection after an early answer", func(t *testing.T) {
		f.serve(t, func(w http.ResponseWriter, _ *http.Request) {
			_ = http.NewResponseController(w).EnableFullDuplex()
			w.WriteHeader(http.StatusConflict)
		})
		framer := f.sendFrames(t, "POST", "/plain/a", f.issue("other:use", mcp+"/plain"), true)
		require.NoError(t, framer.WriteData(1, false, []byte("the beginning")))
		assert.Equal(t, "409", readStatus(t, framer))
		assert.Equal(t, "reset", readStatus(t, framer), "the rest of the upload is not waited for")
	})

	t.Run("and cuts both directions before the receipt", func(t *testing.T) {
		token, down, up := f.issue("other:use", mcp+"/plain"), &chatter{}, &chatter{}
		up.peers.Add(1)
		f.serve(t, func(w http.ResponseWriter, r *http.Request) {
			defer up.peers.Done()
			_ = http.NewResponseController(w).EnableFullDuplex()
			down.peers.Go(func() { up.listen(r.Body) })
			down.talk(flushing{w}, "%s\n")
		})
		body, upload := io.Pipe()
		up.peers.Go(func() { up.talk(upload, "%s\n") })
		response, err := send(t, "POST", token, body)
		require.NoError(t, err)
		defer func() { _ = response.Body.Close() }()
		require.Equal(t, 2, response.ProtoMajor)
		down.peers.Go(func() { down.listen(response.Body) })
		testwait.Until(t, "data to pass", func() bool { return up.before.Load() > 0 && down.before.Load() > 0 })

		f.revoke(t, token)
		up.receipt.Store(true)
		down.receipt.Store(true)
		up.peers.Wait()
		down.peers.Wait()
		assert.Zero(t, up.after.Load()+down.after.Load())
		_, err = io.ReadAll(response.Body)
		assert.ErrorContains(t, err, "stream error", "the client must see the cut")
	})

	t.Run("also for peers that neither read nor send", func(t *testing.T) {
		token := f.issue("other:use", mcp+"/plain")
		var ended atomic.Int64
		uploading := make(chan struct{})
		f.serve(t, func(w http.ResponseWriter, r *http.Request) {
			defer ended.Add(1)
			if r.Method == http.MethodPost {
				close(uploading)
				_, _ = io.Copy(io.Discard, r.Body)
				return
			}
			for r.Context().Err() == nil {
				_, _ = w.Write(make([]byte, 64<<10))
			}
		})
		reader := f.sendFrames(t, "GET", "/plain/a", token, false) // it never opens its window
		require.Equal(t, "200", readStatus(t, reader))
		sender := f.sendFrames(t, "POST", "/plain/a", token, true)
		require.NoError(t, sender.WriteData(1, false, []byte("the beginning")))
		<-uploading

		f.revoke(t, token)
		assert.Equal(t, "reset", readStatus(t, reader))
		assert.Equal(t, "401", readStatus(t, sender))
		testwait.Until(t, "the backend's calls to end", func() bool { return ended.Load() == 2 })
	})
}

type flushing struct{ http.ResponseWriter }

func (w flushing) Write(data []byte) (int, error) {
	n, err := w.ResponseWriter.Write(data)
	if err != nil {
		return n, err
	}
	return n, http.NewResponseController(w.ResponseWriter).Flush()
}
