package httpapi

import (
	"bytes"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
)

// maxHeaders limits the number of header lines in a request. Browsers send about 20, and proxies add about
// 10.
const maxHeaders = 100

// rejection describes why a request failed HTTP validation. The zero value means that it passed.
type rejection struct {
	status    int        // HTTP status of the response; 0 if the request passed
	detail    string     // a constant message that never quotes the request
	keepAlive bool       // the framing is unambiguous, so the connection can stay open
	code      oauth.Code // OAuth error code; "" derives it from the status
}

// headerInfo holds the results of header validation that later steps of a request need.
type headerInfo struct {
	encoded   bool // Content-Encoding other than identity
	expects   bool // Expect has an unsupported value
	chunked   bool
	length    bool   // Content-Length is present
	size      int64  // value of Content-Length
	origin    []byte // value of Origin; nil if the header is missing
	requestID []byte
	seen      uint16
}

// Bits for the headers that may appear only once. A duplicate would make the framing or the caller's identity
// ambiguous, or has no meaning.
const (
	onceHost uint16 = 1 << iota
	onceLength
	onceTransfer
	onceType
	onceAuthorization
	onceDPoP
	onceExpect
	onceEncoding
	onceRequestID
	onceIdempotency
)

func (f *headerInfo) hasHost() bool { return f.seen&onceHost != 0 }

// checkHeaders validates the method, the HTTP version and the raw header bytes, without allocating. It is
// stricter than RFC 9112 where parsers are known to disagree. It rejects folded lines and bare CR or LF. The
// only transfer coding is "chunked", and it cannot be combined with Content-Length.
//
// A name may contain underscores (RFC 9110 §5.6.2). The server never reads X_Forwarded_For as
// X-Forwarded-For, so such a header has no effect. Only Content_Length and Transfer_Encoding are rejected,
// because a proxy that reads them with a dash would see the request end elsewhere.
func checkHeaders(h *fasthttp.RequestHeader, f *headerInfo) rejection {
	if v := checkRequestLine(h); v.status != 0 {
		return v
	}

	lines := 0
	for rest := h.RawHeaders(); len(rest) > 0; lines++ {
		end := bytes.IndexByte(rest, '\n')
		if end < 1 || rest[end-1] != '\r' {
			return rejection{status: 400, detail: "a header line does not end in CRLF"}
		}
		line := rest[:end-1]
		rest = rest[end+1:]
		if len(line) == 0 {
			if len(rest) != 0 {
				return rejection{status: 400, detail: "an empty line inside the headers"}
			}
			continue
		}

		if lines >= maxHeaders {
			return rejection{status: 431, detail: "too many headers"}
		}
		if v := checkHeaderLine(line, f); v.status != 0 {
			return v
		}
	}

	if f.chunked && f.length {
		return rejection{status: 400, detail: "Content-Length and Transfer-Encoding in one request"}
	}
	if f.chunked && string(h.Protocol()) != "HTTP/1.1" {
		return rejection{status: 400, detail: "Transfer-Encoding needs HTTP/1.1"}
	}
	return rejection{}
}

// checkRequestLine validates the HTTP version and method. It always rejects CONNECT, which opens a tunnel,
// and TRACE, which reflects credentials.
func checkRequestLine(h *fasthttp.RequestHeader) rejection {
	if p := h.Protocol(); string(p) != "HTTP/1.1" && string(p) != "HTTP/1.0" {
		return rejection{status: 400, detail: "unsupported HTTP version; use HTTP/1.1"}
	}
	m := h.Method()
	switch string(m) {
	case "GET", "POST", "HEAD", "PUT", "PATCH", "DELETE", "OPTIONS":
		return rejection{}
	case "CONNECT", "TRACE":
		return rejection{status: 405, detail: "CONNECT and TRACE are not served"}
	}
	if len(m) > 32 {
		return rejection{status: 400, detail: "the method is too long"}
	}
	for _, b := range m {
		if b < 'A' || b > 'Z' {
			return rejection{status: 400, detail: "the method must be upper-case letters"}
		}
	}
	return rejection{} // the router answers 404 or 405 with Allow
}

// checkHeaderLine validates one HTTP header line, given without its CRLF. It records the values of known
// headers, such as Content-Length, in f. It returns the zero rejection if the line is valid.
func checkHeaderLine(line []byte, f *headerInfo) rejection {
	if line[0] == ' ' || line[0] == '\t' {
		return rejection{status: 400, detail: "a folded header line"}
	}
	colon := bytes.IndexByte(line, ':')
	if colon < 1 {
		return rejection{status: 400, detail: "a header line without a name"}
	}
	name, value := line[:colon], line[colon+1:]
	for _, b := range name {
		if !isNameByte(b) {
			return rejection{status: 400, detail: "a header name may hold only the token characters of RFC 9110"}
		}
	}
	for _, b := range value {
		if b < ' ' && b != '\t' || b == 0x7f { // includes bare CR and NUL
			return rejection{status: 400, detail: "a control character in a header"}
		}
	}
	return checkKnownHeader(name, value, f)
}

// isNameByte reports whether b is allowed in a header name: an RFC 9110 tchar.
func isNameByte(b byte) bool {
	switch {
	case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9', b == '-':
		return true
	}
	switch b {
	case '!', '#', '$', '%', '&', '\'', '*', '+', '.', '^', '_', '`', '|', '~':
		return true
	}
	return false
}

// checkKnownHeader applies the rules for specific headers, such as Host and Content-Length, and records them
// in f. value still has its surrounding white space.
func checkKnownHeader(name, value []byte, f *headerInfo) rejection {
	var once uint16
	var v rejection
	switch len(name) {
	case 4:
		switch {
		case equalFoldASCII(name, "host"):
			once, v = onceHost, checkHost(trimSpace(value))
		case equalFoldASCII(name, "dpop"):
			once = onceDPoP
		}
	case 6:
		if equalFoldASCII(name, "expect") {
			once = onceExpect
			f.expects = !equalFoldASCII(trimSpace(value), "100-continue")
		} else if equalFoldASCII(name, "origin") {
			f.origin = trimSpace(value)
		}
	case 12:
		switch {
		case equalFoldASCII(name, "content-type"):
			once = onceType
		case equalFoldASCII(name, "x-request-id"):
			if f.requestID = trimSpace(value); f.seen&onceRequestID != 0 {
				f.requestID = nil // ambiguous, so generate a new ID
			}
			f.seen |= onceRequestID
		}
	case 13:
		if equalFoldASCII(name, "authorization") {
			once = onceAuthorization
		}
	case 14:
		if equalFoldASCII(name, "content-length") {
			once = onceLength
			f.length = true
			f.size, v = parseLength(value)
		} else if equalFoldASCII(name, "content_length") {
			v = rejectFramingAlias()
		}
	case 15:
		if equalFoldASCII(name, "idempotency-key") {
			once = onceIdempotency
		}
	case 16:
		if equalFoldASCII(name, "content-encoding") {
			once = onceEncoding
			f.encoded = !equalFoldASCII(trimSpace(value), "identity")
		}
	case 17:
		if equalFoldASCII(name, "transfer-encoding") {
			once = onceTransfer
			f.chunked = true
			if string(trimOneSpace(value)) != "chunked" {
				v = rejection{status: 400, detail: "the only Transfer-Encoding is chunked"}
			}
		} else if equalFoldASCII(name, "transfer_encoding") {
			v = rejectFramingAlias()
		}
	}

	if once&f.seen != 0 {
		twice := rejection{status: 400, detail: "a header that is allowed only once appears twice (Host, Content-Length, Transfer-Encoding, Content-Type, Content-Encoding, Authorization, DPoP, Expect, Idempotency-Key)"}
		if once == onceDPoP {
			twice.code = oauth.InvalidDPoPProof // RFC 9449 §4.3, point 1
		}
		return twice
	}
	f.seen |= once
	return v
}

func rejectFramingAlias() rejection {
	return rejection{status: 400, detail: "write Content-Length and Transfer-Encoding with a dash, not with an underscore"}
}

// equalFoldASCII reports whether b equals want, ignoring ASCII case. want must be lower case.
func equalFoldASCII(b []byte, want string) bool {
	if len(b) != len(want) {
		return false
	}
	for i := range len(b) {
		c := b[i]
		if c >= 'A' && c <= 'Z' {
			c |= 0x20
		}
		if c != want[i] {
			return false
		}
	}
	return true
}

// trimSpace removes optional white space (RFC 9110 §5.6.3).
func trimSpace(b []byte) []byte {
	for len(b) > 0 && (b[0] == ' ' || b[0] == '\t') {
		b = b[1:]
	}
	for len(b) > 0 && (b[len(b)-1] == ' ' || b[len(b)-1] == '\t') {
		b = b[:len(b)-1]
	}
	return b
}

// trimOneSpace removes the single space that usually follows a header's colon. Content-Length and
// Transfer-Encoding allow no other white space.
func trimOneSpace(b []byte) []byte {
	if len(b) > 0 && b[0] == ' ' {
		return b[1:]
	}
	return b
}

// parseLength parses a Content-Length of 1 to 15 digits. This excludes signs, lists and overflow.
func parseLength(value []byte) (size int64, v rejection) {
	digits := trimOneSpace(value)
	if len(digits) == 0 || len(digits) > 15 {
		return 0, rejection{status: 400, detail: "Content-Length must be 1 to 15 digits"}
	}
	for _, b := range digits {
		if b < '0' || b > '9' {
			return 0, rejection{status: 400, detail: "Content-Length must be digits only"}
		}
		size = size*10 + int64(b-'0')
	}
	return size, rejection{}
}

// checkHost requires the Host header to be one host name or IP address with an optional port (RFC 9112 §3.2).
func checkHost(host []byte) rejection {
	badHost := rejection{status: 400, detail: "the Host header must be one host with an optional port"}
	if len(host) == 0 || len(host) > 255+6 {
		return badHost
	}

	name := host
	if host[0] == '[' { // an IPv6 address
		end := bytes.IndexByte(host, ']')
		if end < 3 {
			return badHost
		}
		for _, b := range host[1:end] {
			if b != ':' && b != '.' && !isHexDigit(b) {
				return badHost
			}
		}
		rest := host[end+1:]
		if len(rest) == 0 {
			return rejection{}
		}
		if rest[0] != ':' || !isPort(rest[1:]) {
			return badHost
		}
		return rejection{}
	}

	if colon := bytes.IndexByte(host, ':'); colon >= 0 {
		name = host[:colon]
		if !isPort(host[colon+1:]) {
			return badHost
		}
	}
	if len(name) == 0 {
		return badHost
	}
	for _, b := range name {
		if !IsNameByte(b) {
			return badHost
		}
	}
	return rejection{}
}

func isPort(b []byte) bool {
	if len(b) == 0 || len(b) > 5 {
		return false
	}
	for _, c := range b {
		if c < '0' || c > '9' {
			return false
		}
	}
	return true
}

func isHexDigit(b byte) bool {
	return isDigit(b) || b|0x20 >= 'a' && b|0x20 <= 'f'
}
