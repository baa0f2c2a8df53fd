package match

import (
	"bytes"
	"cmp"
	"encoding/json"
	"mime"
	"slices"
	"strings"
	"unicode"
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
func (m *MCPRequest) IDsToCancel() []json.RawMessage {
	if m == nil || m.body == nil || m.requiresHeaders() {
		return nil
	}
	return m.body.ids
}

// RequestIDs returns the JSON-RPC IDs of the requests in the body, each of which waits for an answer. m may be nil.
func (m *MCPRequest) RequestIDs() []json.RawMessage {
	if m == nil || m.body == nil {
		return nil
	}
	return m.body.requests
}

// IsSubscription reports whether the body asks for a stream of notifications, which has no end. m may be nil.
func (m *MCPRequest) IsSubscription() bool {
	return len(m.RequestIDs()) == 1 && !m.body.batch && m.body.calls[0].method == subscription
}

// isPlainJSON reports whether a server will read the body's bytes as they are. Some servers decode other
// character sets, in which the same bytes name another tool.
func isPlainJSON(contentType, contentEncoding string) bool {
	media, parameters, err := mime.ParseMediaType(contentType)
	isUnencoded := contentEncoding == "" || strings.EqualFold(contentEncoding, "identity")
	if err != nil || media != "application/json" || !isUnencoded {
		return false
	}
	statesUTF8 := strings.EqualFold(parameters["charset"], "utf-8") && !strings.Contains(contentType, "*")
	return len(parameters) == 0 || len(parameters) == 1 && statesUTF8
}

func (b *mcpBody) readMessages(body []byte) (problem string) {
	if !utf8.Valid(body) || !json.Valid(body) {
		return notJSONRPC
	}
	if b.batch = bytes.TrimSpace(body)[0] == '['; !b.batch {
		return b.readMessage(body)
	}
	d := json.NewDecoder(bytes.NewReader(body))
	if _, err := d.Token(); err != nil || !d.More() {
		return notJSONRPC
	}
	for count := 1; d.More(); count++ {
		var message json.RawMessage
		if count > maxBatch || d.Decode(&message) != nil {
			return notJSONRPC
		}
		if problem := b.readMessage(message); problem != "" {
			return problem
		}
	}
	return ""
}

func (b *mcpBody) readMessage(message []byte) (problem string) {
	members, problem := readMembers(message, "method", "params", "id", "result", "error")
	switch {
	case problem != "":
		return problem
	case members["method"] == nil && (members["result"] != nil || members["error"] != nil):
		return "" // an older client answers a request of the server
	}
	var call mcpCall
	if json.Unmarshal(members["method"], &call.method) != nil || !isWord(call.method) {
		return "the member method must hold one method in plain ASCII"
	}
	if member := nameMember(call.method); member != "" {
		params, problem := readMembers(members["params"], member)
		if problem != "" {
			return problem
		}
		if json.Unmarshal(params[member], &call.name) != nil || !isClearName(call.name) {
			return "params." + member + " must be a string without control characters"
		}
	}
	if members["id"] != nil {
		b.requests = append(b.requests, members["id"])
	}
	if members["id"] != nil && call.method != "initialize" {
		b.ids = append(b.ids, members["id"])
	}
	b.calls = append(b.calls, call)
	switch method := strings.ToLower(call.method); {
	case method == subscription:
		return b.readSubscriptions(members["params"])
	case method == completion:
		return cmp.Or(b.readTarget(promptsGet, members["params"], "ref", "name"), b.readTarget(resourcesRead, members["params"], "ref", "uri"))
	case actsOnResource(method):
		return b.readTarget(resourcesRead, members["params"], "uri")
	}
	return ""
}

func (b *mcpBody) readSubscriptions(params json.RawMessage) (problem string) {
	list, problem := findMember(params, "notifications", "resourceSubscriptions")
	if list == nil {
		return problem
	}
	var uris []json.RawMessage
	if json.Unmarshal(list, &uris) != nil || len(b.calls)+len(uris) > maxTargets+1 {
		return "resourceSubscriptions must be a list of at most 1000 URIs"
	}
	for _, uri := range uris {
		problem = cmp.Or(problem, b.readTarget(resourcesRead, uri))
	}
	return problem
}

// readTarget records the resource or prompt that a nested member names, if there is one, as a call of method.
// A URI template stands for every resource that begins like it.
func (b *mcpBody) readTarget(method string, object json.RawMessage, path ...string) (problem string) {
	value, problem := findMember(object, path...)
	if value == nil {
		return problem
	}
	call := mcpCall{method: method}
	if json.Unmarshal(value, &call.name) != nil || !isClearName(call.name) {
		return "name a resource or a prompt by a string without control characters"
	}
	if prefix, _, isTemplate := strings.Cut(call.name, "{"); isTemplate && method == resourcesRead {
		b.calls = append(b.calls, mcpCall{method: method, name: prefix, partial: true})
	}
	b.calls = append(b.calls, call)
	return ""
}

// findMember follows a path through nested objects. value is nil if a member is missing or null.
func findMember(object json.RawMessage, path ...string) (value json.RawMessage, problem string) {
	if object == nil || string(object) == "null" {
		return nil, ""
	}
	if len(path) == 0 {
		return object, ""
	}
	members, problem := readMembers(object, path[0])
	if problem != "" {
		return nil, problem
	}
	return findMember(members[path[0]], path[1:]...)
}

// readMembers returns the wanted members of a JSON object. It refuses an object in which one of them appears
// twice or in another spelling, because parsers disagree on which one counts.
func readMembers(object []byte, wanted ...string) (members map[string]json.RawMessage, problem string) {
	d := json.NewDecoder(bytes.NewReader(object))
	if start, err := d.Token(); err != nil || start != json.Delim('{') {
		return nil, "a JSON-RPC message and its params must be objects"
	}
	members = make(map[string]json.RawMessage, len(wanted))
	for d.More() {
		token, err := d.Token()
		var value json.RawMessage
		if err != nil || d.Decode(&value) != nil {
			return nil, notJSONRPC
		}
		key, _ := token.(string)
		bare := strings.Map(dropSeparator, key)
		resembles := slices.ContainsFunc(wanted, func(name string) bool { return strings.EqualFold(name, bare) })
		isAmbiguous := resembles && (members[key] != nil || !slices.Contains(wanted, key))
		if strings.ContainsFunc(key, unicode.IsControl) || key == "__proto__" || isAmbiguous {
			return nil, "a member of the message appears twice or in an unusual spelling; send each once, in lower case"
		}
		if resembles {
			members[key] = value
		}
	}
	return members, ""
}

// dropSeparator removes the characters that some parsers ignore in the name of a member.
func dropSeparator(c rune) rune {
	if c == '_' || c == '-' {
		return -1
	}
	return c
}
