package httpapi

import (
	"bytes"
	"unicode/utf8"
)

// splitTarget splits a raw HTTP request target into path and query, both slices of target. The target must
// start with "/" and have at most limit bytes of visible ASCII. It must have no fragment, and its path no dot
// segments, double slashes or backslashes. Percent escapes in the path are validated but not decoded. For an
// invalid target, v holds the HTTP error.
func splitTarget(target []byte, limit int) (path, query []byte, v rejection) {
	if len(target) > limit {
		return nil, nil, rejection{status: 414, detail: "the request target is too long"}
	}
	if len(target) == 0 || target[0] != '/' {
		return nil, nil, rejection{status: 400, detail: "the request target must be a path that starts with a slash"}
	}
	path = target
	if i := bytes.IndexByte(target, '?'); i >= 0 {
		path, query = target[:i], target[i+1:]
	}
	for _, b := range query {
		if b <= ' ' || b >= 0x7f || b == '#' {
			return nil, nil, rejection{status: 400, detail: "the query holds a character that must be percent-encoded"}
		}
	}
	return path, query, checkPath(path)
}

func checkPath(path []byte) rejection {
	for i := 0; i < len(path); i++ {
		switch b := path[i]; {
		case b == '/':
			if v := checkSegmentStart(path[i+1:]); v.status != 0 {
				return v
			}
		case b == '%':
			if v := checkEscape(path[i:]); v.status != 0 {
				return v
			}
			i += 2
		case !isPathByte(b):
			return rejection{status: 400, detail: "the path holds a character that is not allowed there"}
		}
	}
	return rejection{}
}

// checkSegmentStart rejects a double slash and the segments "." and "..". rest is the path after a slash.
func checkSegmentStart(rest []byte) rejection {
	if len(rest) == 0 || rest[0] != '/' && rest[0] != '.' {
		return rejection{}
	}
	if rest[0] == '/' {
		return rejection{status: 400, detail: "a doubled slash in the path"}
	}
	n := 1
	if len(rest) > 1 && rest[1] == '.' {
		n = 2
	}
	if len(rest) == n || rest[n] == '/' {
		return rejection{status: 400, detail: "a dot segment in the path"}
	}
	return rejection{}
}

// checkEscape validates one %XX escape in a path. It rejects encoded unreserved characters (RFC 3986 §2.3).
// It also rejects separators, percent signs and control characters, which would change the path when decoded.
func checkEscape(at []byte) rejection {
	if len(at) < 3 || !isHexDigit(at[1]) || !isHexDigit(at[2]) {
		return rejection{status: 400, detail: "a percent sign in the path without two hex digits"}
	}
	b := unhex(at[1])<<4 | unhex(at[2])
	control := b < ' ' || b == 0x7f
	delimiter := b == '/' || b == '\\' || b == '%'
	if control || delimiter || isUnreserved(b) {
		return rejection{status: 400, detail: "the path has a percent-encoded character that is not allowed; write such a name (a URL, for example) as ~ followed by its unpadded base64url"}
	}
	return rejection{}
}

// isPathByte reports whether b is an RFC 3986 pchar other than "%" and ";" (path parameters are not
// supported).
func isPathByte(b byte) bool {
	if isUnreserved(b) {
		return true
	}
	switch b {
	case '!', '$', '&', '\'', '(', ')', '*', '+', ',', '=', ':', '@':
		return true
	}
	return false
}

func isUnreserved(b byte) bool {
	return IsNameByte(b) || b == '~'
}

// IsNameByte reports whether b is an ASCII letter or digit, a hyphen, a dot or an underscore.
func IsNameByte(b byte) bool {
	return isLetter(b) || isDigit(b) ||
		b == '-' || b == '.' || b == '_'
}

func isLetter(b byte) bool { return b|0x20 >= 'a' && b|0x20 <= 'z' }

func isDigit(b byte) bool { return b >= '0' && b <= '9' }

func unhex(b byte) byte {
	switch {
	case b >= '0' && b <= '9':
		return b - '0'
	default:
		return b | 0x20 - 'a' + 10
	}
}

// decodeSegment percent-decodes a path segment that passed checkPath. ok is false if the result is not UTF-8.
func decodeSegment(segment []byte) (s string, ok bool) {
	if bytes.IndexByte(segment, '%') < 0 {
		return string(segment), true
	}
	out := make([]byte, 0, len(segment))
	for i := 0; i < len(segment); i++ {
		b := segment[i]
		if b == '%' {
			b = unhex(segment[i+1])<<4 | unhex(segment[i+2])
			i += 2
		}
		out = append(out, b)
	}
	return string(out), utf8.Valid(out)
}

// segmentIsUTF8 reports whether a path segment is valid UTF-8 after percent-decoding.
func segmentIsUTF8(segment []byte) bool {
	if bytes.IndexByte(segment, '%') < 0 {
		return true
	}
	_, ok := decodeSegment(segment)
	return ok
}
