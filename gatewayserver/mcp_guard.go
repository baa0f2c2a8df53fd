package gatewayserver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// Before MCP 2026-07-28, a call goes on when its client leaves, and the proxy cannot see its end. The proxy watches
// the token for a while longer. A call for which it has no memory left is cancelled at once.
const (
	abandonedWatch  = time.Hour
	abandonedMemory = 64 << 20 // bytes for all such calls
	callOverhead    = 64 << 10 // bytes that a call is taken to need beside its body
)

// watchAbandonedCall cancels a call without a client if its token ends.
func (g *guard) watchAbandonedCall() {
	size := g.call.ContentLength + callOverhead
	defer g.proxy.abandoned.Add(-size)
	if g.proxy.abandoned.Add(size) > abandonedMemory {
		g.cancelCalls("the client has left")
		return
	}
	select {
	case refused := <-g.stopped:
		g.cancelCalls(refused.Message)
	case <-time.After(abandonedWatch):
	case <-g.proxy.server.running.Done(): // nobody would watch it any more
		g.cancelCalls("the client has left")
	}
}

// cancelCalls tells the MCP server to stop working on the request (MCP 2025-11-25, "Cancellation").
func (g *guard) cancelCalls(reason string) {
	ctx, cancel := context.WithTimeout(context.Background(), cancelTimeout)
	defer cancel()

	const method = "notifications/cancelled"
	const warning = "an MCP server was not told to cancel a call; the call may go on"
	for _, id := range match.IDsToCancel(g.request.MCP) {
		body, _ := json.Marshal(map[string]any{ // the ID is valid JSON
			"jsonrpc": "2.0", "method": method, "params": map[string]any{"requestId": id, "reason": reason},
		})
		notice := g.call.Clone(ctx) // with the call's session and identity
		setBody(notice, body)
		g.renewIdentity(ctx, notice.Header)
		notice.Header.Del("Mcp-Name")
		if notice.Header.Get("Mcp-Method") != "" {
			notice.Header.Set("Mcp-Method", method)
		}

		response, err := g.backend.RoundTrip(notice)
		if err != nil {
			g.proxy.warnings.warn(g.request.API, warning, "error", err)
			return
		}
		_ = response.Body.Close()
		if response.StatusCode >= http.StatusMultipleChoices {
			g.proxy.warnings.warn(g.request.API, warning, "error", fmt.Errorf("it answered with status %d", response.StatusCode))
			return
		}
	}
}

// renewIdentity replaces the backend JWT of the call, which may have expired since it began.
func (g *guard) renewIdentity(ctx context.Context, header http.Header) {
	if sign := g.proxy.server.cfg.APIHeaders; sign != nil {
		if ofAPI, err := sign(ctx, g.request.Tenant, g.request.API, g.caller); err == nil { // the old one may still do
			core.ReplaceBackendHeaders(header, g.caller, ofAPI)
		}
	}
}

// mcpStream is the guarded event stream of an MCP server. If the guard cuts it between two events, each request
// gets a JSON-RPC error, because some clients go on waiting after a broken connection. The stream of a GET has
// no request: it just ends, and the client connects again.
type mcpStream struct {
	io.ReadCloser
	guard   *guard
	tail    string        // the last bytes that have passed
	inEvent bool          // they do not end an event
	trailer *bytes.Buffer // what is left to send after the cut
}

func (s *mcpStream) Read(into []byte) (int, error) {
	if s.trailer != nil {
		return s.trailer.Read(into)
	}
	n, err := s.ReadCloser.Read(into)
	s.tail = s.tail[len(s.tail)-2:] + string(into[max(0, n-3):n])
	refused, isCut := errors.AsType[*core.Refusal](context.Cause(s.guard.ctx))
	if n > 0 {
		s.inEvent = !strings.HasSuffix(s.tail, "\n\n") && !strings.HasSuffix(s.tail, "\n\r\n")
	}
	if !isCut || s.inEvent || !errors.Is(err, context.Canceled) {
		return n, err
	}
	s.trailer = &bytes.Buffer{}
	for _, id := range match.RequestIDs(s.guard.request.MCP) {
		message, _ := json.Marshal(map[string]any{ // the ID is valid JSON
			"jsonrpc": "2.0", "id": id, "error": map[string]any{"code": codeInternalError, "message": "the answer was cut: " + refused.Message},
		})
		fmt.Fprintf(s.trailer, "event: message\ndata: %s\n\n", message)
	}
	return s.trailer.Read(into)
}
