package match

import (
	"bytes"
	"cmp"
	"encoding/json"
	"mime"
	"strings"
	"unicode/utf8"
)

const (
	maxBatch   = 100  // messages in one JSON-RPC batch
	maxTargets = 1000 // resources that one body subscribes to
)

const notJSONRPC = "the body must be a JSON-RPC message in UTF-8, or a list of 1 to 100 messages"

// mcpBody holds the operations in the body of a request.
type mcpBody struct {
	calls    []mcpCall
	batch    bool
	uses     int               // calls of a tool, resource or prompt
	requests []json.RawMessage // the IDs of the calls that are no notifications
	ids      []json.RawMessage // of the requests that a client may cancel
}

// WithBody records the operations in a JSON-RPC body and returns m, or a new MCPRequest if m is nil. The rules
// then apply to the body, and the headers must agree with it. contentType and contentEncoding are the request's
// headers, with repeated values joined by commas. With an empty body, the headers count. The caller limits the size.
//
// A body that two JSON parsers could read as different operations makes the request fail.
func (m *MCPRequest) WithBody(body []byte, contentType, contentEncoding string) *MCPRequest {
	if m == nil {
		m = &MCPRequest{}
	}
	m.complete = true
	if len(body) == 0 {
		return m
	}
	m.body = &mcpBody{}
	if !isPlainJSON(contentType, contentEncoding) {
		m.problem = "send the body as application/json in UTF-8, without Content-Encoding"
	} else if problem := m.body.readMessages(body); problem != "" {
		m.problem = problem
	}
	return m
}

// IDsToCancel returns the JSON-RPC IDs of the requests in the body that go on when their connection closes.
// Before MCP 2026-07-28, only the message notifications/cancelled ends a request. m may be nil.
func IDsToCancel(m *MCPRequest) []json.RawMessage {
	if m == nil || m.body == nil || m.requiresHeaders() {
		return nil
	}
	return m.body.ids
}

// RequestIDs returns the JSON-RPC IDs of the requests in the body, each of which waits for an answer. m may be nil.
func RequestIDs(m *MCPRequest) []json.RawMessage {
	if m == nil || m.body == nil {
		return nil
	}
	return m.body.requests
}

// CalledTools returns the names of the tools that the body calls, or the headers if the body is unknown. m may be nil.
func CalledTools(m *MCPRequest) (names []string) {
	if m == nil {
		return nil
	}

	stated, _ := m.readHeaders() // faulty headers name no tool
	calls := []mcpCall{stated}
	if m.body != nil {
		calls = m.body.calls
	}

	for _, call := range calls {
		if call.method == ToolsCall && call.name != "" {
			names = append(names, call.name)
		}
	}
	return names
}

// IsMCPSubscription reports whether the body asks for a stream of notifications, which has no end. m may be nil.
func IsMCPSubscription(m *MCPRequest) bool {
	return len(RequestIDs(m)) == 1 && !m.body.batch && m.body.calls[0].method == listenMethod
}

// isPlainJSON reports whether a server will read the body's bytes as they are. Some servers decode other
// character sets, in which the same bytes name another tool.
func isPlainJSON(contentType, contentEncoding string) bool {
	media, parameters, err := mime.ParseMediaType(contentType)
	if err != nil || media != "application/json" || contentEncoding != "" && !strings.EqualFold(contentEncoding, "identity") {
		return false
	}
	statesUTF8 := strings.EqualFold(parameters["charset"], "utf-8") && !strings.Contains(contentType, "*")
	return len(parameters) == 0 || len(parameters) == 1 && statesUTF8
}

func (b *mcpBody) readMessages(body []byte) (problem string) {
	if !utf8.Valid(body) {
		return notJSONRPC
	}
	s := newMCPScanner(body)
	if b.batch = s.PeekKind() == '['; b.batch {
		problem = b.readBatch(s)
	} else {
		problem = b.readMessage(s)
	}
	if problem == "" && len(bytes.TrimLeft(body[s.InputOffset():], " \t\r\n")) > 0 {
		return notJSONRPC
	}
	return problem
}

func (b *mcpBody) readBatch(s mcpScanner) (problem string) {
	if _, err := s.ReadToken(); err != nil {
		return notJSONRPC
	}
	for range maxBatch {
		if problem := b.readMessage(s); problem != "" {
			return problem
		}
		if s.PeekKind() == ']' {
			break
		}
	}
	if end, err := s.ReadToken(); err != nil || end.Kind() != ']' {
		return notJSONRPC
	}
	return ""
}

func (b *mcpBody) readMessage(s mcpScanner) (problem string) {
	message, err := s.scanMessage()
	if err != nil {
		return notJSONRPC
	}
	if problem := message.checkMembers("method", "params", "id", "result", "error"); problem != "" {
		return problem
	}
	answers := message.member("result").raw != nil || message.member("error").raw != nil
	if answers && message.member("method").raw == nil {
		return "" // an older client answers a request of the server
	}

	call := mcpCall{method: unquote(message.member("method").raw)}
	if !isWord(call.method) {
		return "the member method must hold one method in plain ASCII"
	}
	params := message.member("params")
	if member := nameMember(call.method); member != "" {
		if problem := params.checkMembers(member); problem != "" {
			return problem
		}
		if call.name = unquote(params.member(member).raw); !isClearName(call.name) {
			return "params." + member + " must be a string without control characters"
		}
		b.uses++
	}

	if id := bytes.Clone(message.member("id").raw); id != nil { // the caller may reuse the body
		b.requests = append(b.requests, id)
		if call.method != "initialize" {
			b.ids = append(b.ids, id)
		}
	}
	b.calls = append(b.calls, call)

	switch method := strings.ToLower(call.method); {
	case method == listenMethod:
		return b.readSubscriptions(params)
	case method == completion:
		return cmp.Or(b.readTarget(promptsGet, params, "ref", "name"), b.readTarget(resourcesRead, params, "ref", "uri"))
	case actsOnResource(method):
		return b.readTarget(resourcesRead, params, "uri")
	}
	return ""
}

func (b *mcpBody) readSubscriptions(params mcpValue) (problem string) {
	list, problem := params.find("notifications", "resourceSubscriptions")
	if list == nil {
		return problem
	}
	var uris []json.RawMessage
	if json.Unmarshal(list, &uris) != nil || len(b.calls)+len(uris) > maxTargets+1 {
		return "resourceSubscriptions must be a list of at most 1000 URIs"
	}
	for _, uri := range uris {
		problem = cmp.Or(problem, b.readTarget(resourcesRead, mcpValue{raw: []byte(uri)}))
	}
	return problem
}

// readTarget records the resource or prompt that a nested member names, if there is one, as a call of method.
// A URI template stands for every resource that begins like it.
func (b *mcpBody) readTarget(method string, object mcpValue, path ...string) (problem string) {
	value, problem := object.find(path...)
	if value == nil {
		return problem
	}
	call := mcpCall{method: method, name: unquote(value)}
	if !isClearName(call.name) {
		return "name a resource or a prompt by a string without control characters"
	}
	if prefix, _, isTemplate := strings.Cut(call.name, "{"); isTemplate && method == resourcesRead {
		b.calls = append(b.calls, mcpCall{method: method, name: prefix, partial: true})
	}
	b.calls = append(b.calls, call)
	return ""
}
