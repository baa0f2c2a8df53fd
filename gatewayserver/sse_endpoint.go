package gatewayserver

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// In the HTTP+SSE transport of MCP 2024-11-05, the first event of a stream says where the client posts its
// messages. The proxy remembers that URL while the stream is open, and names the stream's own path instead. The URL often
// lies outside the API's context, and a client that knew it could post calls that do not end with their token.
const (
	sessionParameter = "keyraft_session"
	maxFirstEvent    = 4 << 10 // bytes; a longer one passes unchanged, unless it is an endpoint
	maxSessionTokens = 100     // that may post to one stream
)

// sseSession identifies a stream. Only the caller who has opened it can use its endpoint, and only at that backend.
type sseSession struct{ id, api, backend, path, issuer, subject, client, keyType string }

func newSSESession(id string, route core.Route, who *core.Identity) sseSession {
	s := sseSession{id: id, api: route.API.Name, backend: route.Backend.String(), path: route.Path}
	if who.Anonymous {
		return s
	}
	s.issuer = who.Issuer
	s.subject = who.Subject
	s.keyType = who.KeyType
	if s.subject == "" { // a user's client may register anew for a step-up, and keep its stream
		s.client = who.ClientID
	}
	return s
}

// sseStream is an open stream. The server accepts a call with 202 and answers it here, so the stream must end with
// the token of every call.
type sseStream struct {
	guard  *guard
	target *url.URL // where messages go

	mu     sync.Mutex
	tokens map[[2]string]bool // the tokens and API keys that have posted
}

var errNoSession = &core.Refusal{
	Reason: UnknownSession, Status: http.StatusNotFound,
	Message: "you have no open event stream with this session at this gateway; connect again",
}

// endWith makes the stream end with the token or API key of a message.
func (s *sseStream) endWith(request core.Request) *core.Refusal {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := [2]string{request.Token, request.APIKey}
	if s.tokens[key] {
		return nil
	}
	if len(s.tokens) >= maxSessionTokens {
		s.guard.interrupt(errNoSession)
		return errNoSession
	}
	release, err := s.guard.proxy.Gateway.Watch(s.guard.ctx, request, s.guard.stop)
	if err != nil {
		return asRefusal(err)
	}
	context.AfterFunc(s.guard.ctx, release)
	s.tokens[key] = true
	return nil
}

// sseEndpoints holds the *sseStream of each open sseSession.
type sseEndpoints struct{ open sync.Map }

// publish returns what the client is told in place of the backend's endpoint. It works until the stream of g ends.
func (e *sseEndpoints) publish(g *guard, endpoint string, who *core.Identity) string {
	route := g.backend.route
	target, isInside := route.ResolveOwn(endpoint)
	if target == nil || who.Anonymous && !isInside {
		return route.PublicLocation(endpoint, "")
	}
	session := newSSESession(rand.Text(), route, who)
	e.open.Store(session, &sseStream{guard: g, target: target, tokens: map[[2]string]bool{}})
	context.AfterFunc(g.ctx, func() { e.open.Delete(session) })
	return route.Path + "?" + sessionParameter + "=" + session.id
}

// admit ties a message to the stream whose endpoint it is for, and returns the backend's URL. Both results are nil for
// other requests.
func (e *sseEndpoints) admit(r *http.Request, route core.Route, who *core.Identity, request core.Request) (*url.URL, *core.Refusal) {
	if route.API.MCP == nil || r.Method != http.MethodPost || !r.URL.Query().Has(sessionParameter) {
		return nil, nil
	}
	for _, opener := range []*core.Identity{who, {Anonymous: true}} { // a client may have connected before it got a token
		if stored, ok := e.open.Load(newSSESession(r.URL.Query().Get(sessionParameter), route, opener)); ok {
			stream := stored.(*sseStream)
			if who.Anonymous {
				return new(*stream.target), nil
			}
			return new(*stream.target), stream.endWith(request)
		}
	}
	return nil, errNoSession
}

// watch replaces the endpoint in the response that g guards, if that is an MCP server's event stream.
func (e *sseEndpoints) watch(response *http.Response, g *guard, who *core.Identity) {
	if g.isMCP() && response.Request.Method == http.MethodGet && isEventStream(response.Header.Get("Content-Type")) && isEditable(response) {
		response.Body = newEndpointStream(response.Body, func(endpoint string) string { return e.publish(g, endpoint, who) })
	}
}

var errLongEndpoint = errors.New("its endpoint event is too long")

// endpointStream is an event stream whose first event with data is changed, if its type is "endpoint".
type endpointStream struct {
	io.Closer
	source  *bufio.Reader
	replace func(endpoint string) string
	pending bytes.Buffer
	passed  bool  // the first event with data has been read
	err     error // of source; due after pending
}

func newEndpointStream(body io.ReadCloser, replace func(string) string) *endpointStream {
	return &endpointStream{Closer: body, source: bufio.NewReaderSize(body, maxFirstEvent), replace: replace}
}

func (s *endpointStream) Read(into []byte) (int, error) {
	if !s.passed && s.pending.Len() == 0 {
		s.readEvent()
	}
	switch {
	case s.pending.Len() > 0:
		return s.pending.Read(into)
	case s.err != nil:
		return 0, s.err
	}
	return s.source.Read(into)
}

// readEvent moves one event, or a comment in front of it, to pending (HTML Standard §9.2.6).
func (s *endpointStream) readEvent() {
	var kind string
	var data []string
	for {
		line, err := s.source.ReadSlice('\n')
		s.pending.Write(line)
		if err != nil || s.pending.Len() > maxFirstEvent {
			if s.passed = true; !errors.Is(err, bufio.ErrBufferFull) {
				s.err = err
			}
			if kind == "endpoint" {
				s.pending.Reset()
				s.err = cmp.Or(s.err, errLongEndpoint)
			}
			return
		}

		text := strings.TrimRight(string(line), "\r\n")
		if text == "" || text[0] == ':' && s.pending.Len() == len(line) {
			break
		}
		switch field, value, _ := strings.Cut(text, ":"); field {
		case "event":
			kind = strings.TrimSpace(value)
		case "data":
			data = append(data, strings.TrimSpace(value))
		}
	}

	s.passed = len(data) > 0
	if kind == "endpoint" && len(data) == 1 {
		s.pending.Reset()
		s.pending.WriteString("event: endpoint\ndata: " + s.replace(data[0]) + "\n\n")
	}
}
