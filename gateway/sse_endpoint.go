package gateway

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	sdk "github.com/keyraft/keyraft/sdk/gateway"
)

// In the HTTP+SSE transport of MCP 2024-11-05, the first event of a stream says where the client posts its
// messages. Most servers name a path beside the stream's, such as /messages for /sse, which lies outside the API's
// context. The proxy remembers that URL while the stream is open, and names the stream's own path instead.
const (
	sessionParameter = "keyraft_session"
	maxFirstEvent    = 4 << 10 // bytes; a longer event passes unchanged
	maxSessionTokens = 100     // that may post to one stream
)

// sseSession identifies a stream. Only the caller who has opened it can use its endpoint.
type sseSession struct{ id, api, path, issuer, subject, client, keyType string }

func newSSESession(id string, route sdk.Route, who *sdk.Identity) sseSession {
	s := sseSession{id: id, api: route.API.Name, path: route.Path, issuer: who.Issuer, subject: who.Subject, keyType: who.KeyType}
	if s.subject == "" { // a user's client may register anew for a step-up, and keep its stream
		s.client = who.ClientID
	}
	return s
}

// newSharedSession identifies a stream by an endpoint inside the API's context, to which every caller can post.
func newSharedSession(route sdk.Route, endpoint *url.URL) sseSession {
	return sseSession{api: route.API.Name, path: endpoint.Path + "?" + endpoint.Query().Encode()}
}

// sseStream is an open stream. The server accepts a call with 202 and answers it here, so the stream must end with
// the token of every call.
type sseStream struct {
	guard  *guard
	target *url.URL // where messages go; nil if the client has been told that

	mu     sync.Mutex
	tokens map[[2]string]bool // the tokens and API keys that have posted
}

var errNoSession = &sdk.Refusal{
	Reason: UnknownSession, Status: http.StatusNotFound,
	Message: "you have no open event stream with this session at this gateway; connect again",
}

// tie makes the stream end with the token or API key of a message.
func (s *sseStream) tie(request sdk.Request) *sdk.Refusal {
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

// publish returns what the client is told in place of the upstream's endpoint. It works until the stream of g ends.
func (e *sseEndpoints) publish(g *guard, endpoint string, who *sdk.Identity) string {
	route := g.upstream.route
	stream := &sseStream{guard: g, tokens: map[[2]string]bool{}}
	add := func(session sseSession) {
		e.open.Store(session, stream)
		context.AfterFunc(g.ctx, func() { e.open.CompareAndDelete(session, stream) })
	}
	if target := route.FindOutside(endpoint); target != nil && !who.Anonymous {
		stream.target = target
		session := newSSESession(rand.Text(), route, who)
		add(session)
		return route.Path + "?" + sessionParameter + "=" + session.id
	}
	public := route.PublicLocation(endpoint)
	if own, err := url.ParseRequestURI(route.Path); err == nil {
		if resolved, err := own.Parse(public); err == nil {
			add(newSharedSession(route, resolved))
		}
	}
	return public
}

// admit ties a message to the stream whose endpoint it is for. It returns the upstream's URL if that is not the route's.
func (e *sseEndpoints) admit(r *http.Request, route sdk.Route, who *sdk.Identity, request sdk.Request) (*url.URL, *sdk.Refusal) {
	if route.API.MCP == nil || r.Method != http.MethodPost {
		return nil, nil
	}
	query := r.URL.Query()
	if !query.Has(sessionParameter) {
		if stored, ok := e.open.Load(newSharedSession(route, r.URL)); ok && !who.Anonymous {
			return nil, stored.(*sseStream).tie(request)
		}
		return nil, nil
	}
	stored, _ := e.open.Load(newSSESession(query.Get(sessionParameter), route, who))
	if stream, ok := stored.(*sseStream); ok && stream.target != nil {
		return new(*stream.target), stream.tie(request)
	}
	return nil, errNoSession
}

// watch replaces the endpoint in the response that g guards, if that is an MCP server's event stream.
func (e *sseEndpoints) watch(response *http.Response, g *guard, who *sdk.Identity) {
	isStream := response.Request.Method == http.MethodGet && isEventStream(response.Header.Get("Content-Type"))
	if g.isMCP() && isStream && isEditable(response) {
		response.Body = newEndpointStream(response.Body, func(endpoint string) string { return e.publish(g, endpoint, who) })
	}
}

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
