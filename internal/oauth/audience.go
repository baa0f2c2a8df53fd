package oauth

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// The values of a JWT access token's typ header.
const (
	TypAccessToken = "at+jwt" // the default (RFC 9068 §2.1)
	TypJWT         = "JWT"    // for APIs that accept no other type (RFC 7519 §5.1)
)

// maxAudience is the maximum length of an audience in bytes. Browsers and proxies cut longer URLs.
const maxAudience = 2048

// ValidAudience reports whether s is a name or a URI without fragment, in printable ASCII without spaces,
// quotes and backslashes. In a URL, each % must begin an escape.
func ValidAudience(s string) bool {
	forbidden := func(r rune) bool { return !isQuotable(r) || r == ' ' || r == '#' }
	return s != "" && len(s) <= maxAudience && !strings.ContainsFunc(s, forbidden) && !hasBrokenEscape(s)
}

// hasBrokenEscape reports whether s is a URL with a % that begins no escape. Such a URL has no single normal form,
// because ".." can remove the broken part.
func hasBrokenEscape(s string) bool {
	_, err := url.PathUnescape(s)
	return err != nil && strings.Contains(s, "://")
}

// SameAudience reports whether a and b name the same audience. Two URLs are the same if RFC 3986 §6.2.2 and
// §6.2.3 make them equal, such as https://API.example:443 and https://api.example/. Other names must be equal
// byte by byte. Do not use SameAudience for issuers or redirect URIs, which compare exactly.
func SameAudience(a, b string) bool {
	return a == b || NormalizeAudience(a) == NormalizeAudience(b)
}

// HasAudience reports whether list contains audience, compared by SameAudience.
func HasAudience(list []string, audience string) bool {
	if slices.Contains(list, audience) {
		return true
	}
	if len(list) == 0 {
		return false
	}
	normal := NormalizeAudience(audience)
	return slices.ContainsFunc(list, func(item string) bool { return NormalizeAudience(item) == normal })
}

// ShareAudience reports whether the two lists have an audience in common, compared by SameAudience.
func ShareAudience(a, b []string) bool {
	return slices.ContainsFunc(a, func(audience string) bool { return HasAudience(b, audience) })
}

// NormalizeAudience returns the form in which audiences are compared. A name that is not a URL is returned
// unchanged. The result is for comparisons and lookups only: a token carries the audience as the client wrote
// it. NormalizeAudience does not allocate for a URL that is written in the usual way.
//
// Stored APIs hold the result (state.API.NormalAudience). The state machine calls this function, so its results must not change.
func NormalizeAudience(s string) string {
	scheme, rest, isURL := strings.Cut(s, "://")
	if !isURL || !isScheme(scheme) {
		return s
	}
	authority, rest := cutBefore(rest, "/?#")
	path, tail := cutBefore(rest, "?#")
	newScheme := lowerASCII(scheme)
	newAuthority := normalizeAuthority(newScheme, authority)
	newPath := removeDotSegments(normalizeEscapes(path))
	newTail := normalizeEscapes(tail)
	if newPath == "/" {
		newPath = ""
	}
	if newScheme == scheme && newAuthority == authority && newTail == tail {
		switch {
		case newPath == path:
			return s
		case newPath == "" && tail == "":
			return s[:len(s)-len(path)]
		}
	}
	return newScheme + "://" + newAuthority + newPath + newTail
}

// cutBefore splits s in front of the first of the characters. after is empty if s has none of them.
func cutBefore(s, characters string) (before, after string) {
	if i := strings.IndexAny(s, characters); i >= 0 {
		return s[:i], s[i:]
	}
	return s, ""
}

// isScheme reports whether s has the syntax of a URI scheme (RFC 3986 §3.1).
func isScheme(s string) bool {
	for i := range len(s) {
		if !isLetter(s[i]) && (i == 0 || strings.IndexByte("0123456789+-.", s[i]) < 0) {
			return false
		}
	}
	return s != ""
}

func isLetter(b byte) bool { return 'a' <= b|0x20 && b|0x20 <= 'z' }

// lowerASCII changes only A to Z. strings.ToLower would also turn the Kelvin sign into k.
func lowerASCII(s string) string {
	var out []byte
	for i := range len(s) {
		if 'A' <= s[i] && s[i] <= 'Z' {
			if out == nil {
				out = []byte(s)
			}
			out[i] |= 0x20
		}
	}
	if out == nil {
		return s
	}
	return string(out)
}

// normalizeAuthority writes the host in lower case and removes an empty or default port.
func normalizeAuthority(scheme, authority string) string {
	start := strings.LastIndexByte(authority, '@') + 1
	user := normalizeEscapes(authority[:start])
	host := lowerASCII(normalizeEscapes(authority[start:]))
	if name, port, found := cutPort(host); found && (port == "" || port == defaultPort(scheme)) {
		host = name
	}
	if user == "" {
		return host
	}
	return user + host
}

// cutPort splits off what follows the host's name or its IPv6 address in brackets.
func cutPort(host string) (name, port string, found bool) {
	start := 0
	if strings.HasPrefix(host, "[") { // an IPv6 address
		start = strings.IndexByte(host, ']') + 1
	}

	i := strings.IndexByte(host[start:], ':')
	if i < 0 {
		return host, "", false
	}
	return host[:start+i], host[start+i+1:], true
}

func defaultPort(scheme string) string {
	switch scheme {
	case "http", "ws":
		return "80"
	case "https", "wss":
		return "443"
	}
	return ""
}

// normalizeEscapes decodes unreserved characters and writes other escapes in upper case (RFC 3986 §6.2.2.2).
// Text with a broken escape stays unchanged, because decoding could form a new escape in it.
func normalizeEscapes(s string) string {
	if !strings.Contains(s, "%") {
		return s
	}
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] != '%' {
			out = append(out, s[i])
			continue
		}
		if i+3 > len(s) {
			return s
		}
		n, err := strconv.ParseUint(s[i+1:i+3], 16, 8)
		if err != nil {
			return s
		}
		if b := byte(n); isLetter(b) || strings.IndexByte("0123456789-._~", b) >= 0 {
			out = append(out, b)
		} else {
			out = append(out, strings.ToUpper(s[i:i+3])...)
		}
		i += 2
	}
	return string(out)
}

// removeDotSegments resolves "." and ".." in a path that is empty or starts with a slash (RFC 3986 §5.2.4).
func removeDotSegments(path string) string {
	if !strings.Contains(path, "/.") {
		return path
	}
	segments := strings.Split(path[1:], "/")
	var kept []string
	for i, segment := range segments {
		if segment != "." && segment != ".." {
			kept = append(kept, segment)
			continue
		}
		if segment == ".." && len(kept) > 0 {
			kept = kept[:len(kept)-1]
		}
		if i == len(segments)-1 {
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/")
}
