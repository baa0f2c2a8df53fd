package match

import (
	"encoding/base64"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// The request headers of MCP's Streamable HTTP transport.
const (
	headerMCPMethod  = "Mcp-Method"
	headerMCPName    = "Mcp-Name"
	headerMCPVersion = "Mcp-Protocol-Version"
	headerMCPSession = "Mcp-Session-Id"
)

// isSocketHeader reports whether a header shows a WebSocket handshake. Proxies keep Upgrade to themselves, and HTTP/2 sends no key
// (RFC 6455 §4.1, RFC 8441 §5).
func isSocketHeader(name string) bool {
	name = PlainHeaderName(name)
	return strings.EqualFold(name, "Sec-WebSocket-Key") || strings.EqualFold(name, "Sec-WebSocket-Version")
}

const (
	// ToolsCall is the MCP method that runs a tool.
	ToolsCall = "tools/call"
	// firstHeaderVersion is the first MCP revision whose clients must send Mcp-Method and Mcp-Name.
	firstHeaderVersion = "2026-07-28"
	resourcesRead      = "resources/read"
	promptsGet         = "prompts/get"
	completion         = "completion/complete"
	listenMethod       = "subscriptions/listen"
	encodedPrefix      = "=?base64?"
	encodedSuffix      = "?="
	maxMCPMethod       = 255
	maxMCPName         = 8 << 10
)

// mcpCall is one JSON-RPC request or notification. name is set only for the methods of nameMember.
//
// A request of another method that names a resource or a prompt also counts as a call that reads it.
type mcpCall struct {
	method, name string
	partial      bool // only the beginning of the name is known
}

// actsOnResource reports whether a method in lower case, other than resources/read, may have params.uri.
func actsOnResource(method string) bool {
	return strings.HasPrefix(method, "resources/") &&
		!slices.Contains([]string{resourcesRead, "resources/list", "resources/templates/list"}, method)
}

// nameMember returns the member of params that Mcp-Name repeats, or "" if rules cannot name the method's target.
func nameMember(method string) string {
	switch strings.ToLower(method) {
	case ToolsCall, promptsGet:
		return "name"
	case resourcesRead:
		return "uri"
	}
	return ""
}

// MCPRequest holds what a request says about its MCP operation (MCP 2026-07-28, Streamable HTTP, "Request
// Metadata"). A nil MCPRequest stands for a request without MCP headers. Fill it in one goroutine. After that,
// it is safe for concurrent use.
type MCPRequest struct {
	method, name, version string // header values as they were sent
	session               bool
	socket                bool   // it opens a WebSocket, on which any operation may follow
	complete              bool   // no unseen body can hold another operation
	problem               string // why the request must be refused; never quotes the request

	body *mcpBody // nil if the body is unknown
}

// NewMCPRequest returns the MCPRequest of a client that calls method. name is the tool, prompt or resource,
// either plain or in the encoding of Mcp-Name. The result is nil if both are empty.
func NewMCPRequest(method, name string) *MCPRequest {
	if method == "" && name == "" {
		return nil
	}
	if name != "" && !strings.HasPrefix(name, "=?") {
		name = encodedPrefix + base64.StdEncoding.EncodeToString([]byte(name)) + encodedSuffix
	}
	return &MCPRequest{method: method, name: name, complete: true}
}

// IsMCPHeader reports whether a request header must be passed to WithHeader.
func IsMCPHeader[Text string | []byte](name Text) bool {
	if len(name) >= len("Sec-WebSocket-Key") && name[0]|0x20 == 's' && name[4]|0x20 == 'w' {
		return isSocketHeader(string(name))
	}
	return len(name) > 4 && name[0]|0x20 == 'm' && strings.EqualFold(PlainHeaderName(string(name[:4])), "Mcp-")
}

// WithHeader records one request header and returns m, or a new MCPRequest if m is nil. Call it once for each
// value. It ignores headers that select no rule.
func (m *MCPRequest) WithHeader(name, value string) *MCPRequest {
	if m == nil {
		m = &MCPRequest{}
	}

	var field *string
	plain := PlainHeaderName(name)
	switch {
	case strings.EqualFold(plain, headerMCPMethod):
		field = &m.method
	case strings.EqualFold(plain, headerMCPName):
		field = &m.name
	case strings.EqualFold(plain, headerMCPVersion):
		field = &m.version
	default:
		m.session = m.session || strings.EqualFold(plain, headerMCPSession)
		m.socket = m.socket || isSocketHeader(name)
		return m
	}

	value = strings.Trim(value, " \t")
	switch {
	case plain != name: // CGI-style servers read it as the real header
		m.problem = "the name of an MCP header has an underscore or another sign; write it with hyphens"
	case *field != "":
		m.problem = "an MCP header appears more than once; send it once"
	case value == "":
		m.problem = "an MCP header is empty; give it a value or leave it out"
	}
	*field = value
	return m
}

// IsForMCPServer reports whether the request belongs to a session, names a call or opens a WebSocket. A server that ignores the path
// would act on it.
func IsForMCPServer(m *MCPRequest) bool {
	if m == nil {
		return false
	}
	return m.session || m.socket || m.method != ""
}

// mayHideCalls reports whether the request may have a body or a WebSocket with operations that the gateway does not know.
// Headers vouch for a body only since MCP 2026-07-28: a server must compare them, or refuse the version.
func (r *Request) mayHideCalls() bool {
	if r.TrustMCPHeaders {
		return false
	}
	switch m := r.MCP; {
	case m == nil:
	case m.socket:
		return true
	case m.complete || m.vouchesForBody():
		return false
	}
	return mayHaveBody(r.Method) || r.Override != "" && mayHaveBody(r.Override)
}

func (m *MCPRequest) vouchesForBody() bool {
	return m.method != "" && m.version >= firstHeaderVersion && isDate(m.version)
}

func mayHaveBody(httpMethod string) bool {
	switch httpMethod {
	case "GET", "HEAD", "DELETE", "OPTIONS":
		return false
	}
	return true
}

// listCalls returns the operations of a request to the MCP server s. There are none for an older client whose
// body is unknown. problem is not empty if the request must be refused. The result may use the empty slice space.
func (m *MCPRequest) listCalls(s *MCPServer, httpMethod string, space []mcpCall) (calls []mcpCall, problem string) {
	if m == nil {
		return nil, ""
	}
	stated, problem := m.readHeaders()
	if problem != "" {
		return nil, problem
	}

	lacksMethod := m.requiresHeaders() && m.method == ""
	const missing = "this protocol version needs the header Mcp-Method"
	switch b := m.body; {
	case b != nil && lacksMethod && len(b.requests) > 0: // the revision demands no headers for notifications
		return nil, missing
	case b != nil && m.method != "" && !b.isSingleCall(stated):
		return nil, "Mcp-Method or Mcp-Name differs from the body; send the same values in both"
	case b != nil:
		return b.calls, ""
	case lacksMethod && (httpMethod == "" || strings.EqualFold(httpMethod, "POST")):
		return nil, missing
	case m.method == "":
		return nil, ""
	case strings.Contains(m.name, ",") && (m.method != resourcesRead || slices.ContainsFunc(s.Rules, MCPRule.namesResource)):
		// A proxy joins repeated headers with commas. URIs often have commas, so they pass where no rule depends on them.
		return nil, "Mcp-Name has a comma; send the header once, and encode such a name as =?base64?...?="
	}

	// No header repeats what the following methods name.
	anyResource := mcpCall{method: resourcesRead, partial: true}
	switch method := strings.ToLower(stated.method); {
	case method == completion:
		return append(space, stated, anyResource, mcpCall{method: promptsGet, partial: true}), ""
	case method != listenMethod && !actsOnResource(method):
		return append(space, stated), ""
	case m.complete && m.name != "":
		uri, _ := decodeName(m.name)
		return append(space, stated, mcpCall{method: resourcesRead, name: uri}), ""
	}
	return append(space, stated, anyResource), ""
}

// requiresHeaders reports whether the request's protocol version makes headers repeat what the body says.
func (m *MCPRequest) requiresHeaders() bool { return m.version != "" && !isOlderVersion(m.version) }

// isSingleCall reports whether the body is no batch and makes the given call.
func (b *mcpBody) isSingleCall(call mcpCall) bool {
	return !b.batch && len(b.calls) > 0 && b.calls[0] == call
}

// readHeaders validates and decodes the headers.
func (m *MCPRequest) readHeaders() (call mcpCall, problem string) {
	switch {
	case m.problem != "":
		return call, m.problem
	case m.version != "" && !isWord(m.version):
		return call, "MCP-Protocol-Version must hold one version"
	case m.method == "" && m.name != "":
		return call, "Mcp-Name needs the header Mcp-Method"
	case m.method == "":
		return call, ""
	case !isWord(m.method):
		return call, "Mcp-Method must hold one method in plain ASCII"
	}
	name, ok := decodeName(m.name)
	if m.name != "" && !ok {
		return call, "Mcp-Name must be plain ASCII, or UTF-8 without control characters in the form =?base64?...?="
	}
	call.method = m.method
	if nameMember(m.method) == "" {
		return call, ""
	}
	if name == "" {
		return call, "this method needs the header Mcp-Name"
	}
	call.name = name
	return call, ""
}

// isOlderVersion reports whether version is the date of a revision without Mcp-Method.
func isOlderVersion(version string) bool {
	return version < firstHeaderVersion && isDate(version)
}

func isDate(version string) bool {
	_, err := time.Parse(time.DateOnly, version)
	return err == nil
}

// isWord reports whether s can be a method or a version: visible ASCII that is no list and is not encoded.
func isWord(s string) bool {
	return s != "" && len(s) <= maxMCPMethod && !strings.HasPrefix(s, "=?") &&
		!strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c > '~' || c == ',' })
}

// decodeName returns the name that a value of Mcp-Name stands for. It refuses every value that only resembles
// the encoding, because a more generous server would decode it.
func decodeName(value string) (name string, ok bool) {
	if strings.ContainsFunc(value, func(c rune) bool { return c < ' ' || c > '~' }) {
		return "", false
	}
	if !strings.HasPrefix(value, "=?") {
		return value, isClearName(value)
	}

	text, hasPrefix := strings.CutPrefix(value, encodedPrefix)
	text, hasSuffix := strings.CutSuffix(text, encodedSuffix)
	raw, err := base64.StdEncoding.Strict().DecodeString(text)
	return string(raw), hasPrefix && hasSuffix && err == nil && isClearName(string(raw))
}

// isClearName reports whether all servers read name alike. Decoders drop a byte order mark, and C ends a
// string at a zero byte.
func isClearName(name string) bool {
	unclear := func(c rune) bool { return unicode.IsControl(c) || c == '\ufeff' || c == utf8.RuneError }
	return name != "" && len(name) <= maxMCPName && !strings.ContainsFunc(name, unclear)
}
