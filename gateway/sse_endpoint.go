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

// sseEndpoints holds the upstream's *url.URL for each open sseSession.
type sseEndpoints struct{ open sync.Map }

// publish returns what the client is told in place of the upstream's endpoint. It works until ctx ends.
func (e *sseEndpoints) publish(ctx context.Context, endpoint string, route sdk.Route, who *sdk.Identity) string {
	target := route.FindOutside(endpoint)
	if target == nil || who.Anonymous {
		return route.PublicLocation(endpoint)
	}
	session := newSSESession(rand.Text(), route, who)
	e.open.Store(session, target)
	context.AfterFunc(ctx, func() { e.open.Delete(session) })
	return route.Path + "?" + sessionParameter + "=" + session.id
}

// find returns the upstream's URL for a message to a published endpoint. Both results are nil for other requests.
func (e *sseEndpoints) find(r *http.Request, route sdk.Route, who *sdk.Identity) (*url.URL, *sdk.Refusal) {
	if route.API.MCP == nil || r.Method != http.MethodPost || !r.URL.Query().Has(sessionParameter) {
		return nil, nil
	}
	stored, _ := e.open.Load(newSSESession(r.URL.Query().Get(sessionParameter), route, who))
	if target, ok := stored.(*url.URL); ok {
		return new(*target), nil
	}
	return nil, &sdk.Refusal{
		Reason: UnknownSession, Status: http.StatusNotFound,
		Message: "you have no open event stream with this session at this gateway; connect again",
	}
}

// watch replaces the endpoint in a response, if that is an MCP server's event stream.
func (e *sseEndpoints) watch(response *http.Response, route sdk.Route, who *sdk.Identity) {
	isStream := response.Request.Method == http.MethodGet && isEventStream(response.Header.Get("Content-Type"))
	if route.API.MCP != nil && isStream && isEditable(response) {
		response.Body = newEndpointStream(response.Body, func(endpoint string) string {
			return e.publish(response.Request.Context(), endpoint, route, who)
		})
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
