package match

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

const digits = "0123456789"

// defaultPorts lists the special schemes of the WHATWG URL Standard, whose URLs a parser repairs in many ways.
var defaultPorts = map[string]string{"file": "", "ftp": "21", "http": "80", "https": "443", "ws": "80", "wss": "443"}

// acceptsURI reports whether the rules can tell which resource a URI names. Its spelling matters only if a rule
// names resources of its scheme.
func (s *MCPServer) acceptsURI(uri string) bool {
	scheme, _, hasScheme := cutScheme(uri)
	var guarded, named bool
	for i := range s.Rules {
		if rule := &s.Rules[i]; rule.namesResource() {
			own, _, hasOwn := cutScheme(rule.Name)
			schemesDiffer := hasScheme && hasOwn && own != scheme
			guarded = guarded || !schemesDiffer
			named = named || rule.rank(mcpCall{method: resourcesRead, name: uri}) > len("file://")
		}
	}
	if scheme == "file" && !strings.HasPrefix(uri, "file:///") && !named {
		return !guarded // many servers ignore the host of a file
	}
	return !guarded || isCanonicalURI(uri)
}

// cutScheme splits a URI at its colon. ok is false unless it begins with a scheme in lower case.
func cutScheme(uri string) (scheme, rest string, ok bool) {
	scheme, rest, ok = strings.Cut(uri, ":")
	return scheme, rest, ok && scheme >= "a" && consistsOf(scheme, "+-.")
}

// consistsOf reports whether s has only small letters, digits and these marks.
func consistsOf(s, marks string) bool {
	for i := range len(s) {
		isLetter, isDigit := 'a' <= s[i] && s[i] <= 'z', '0' <= s[i] && s[i] <= '9'
		if !isLetter && !isDigit && strings.IndexByte(marks, s[i]) < 0 {
			return false
		}
	}
	return true
}

// isCanonicalURI reports whether URL parsers leave uri as it is, apart from percent-encoding, and whether its
// path has only one reading.
func isCanonicalURI(uri string) bool {
	scheme, rest, ok := cutScheme(uri)
	if !ok || strings.TrimSpace(uri) != uri || !isClearName(decodeAll(uri)) {
		return false
	}
	_, special := defaultPorts[scheme]
	rest, hasAuthority := strings.CutPrefix(rest, "//")
	beforeQuery, _, _ := strings.Cut(rest, "?")
	authority, _, hasPath := strings.Cut(beforeQuery, "/")
	switch {
	case !hasAuthority && (special || authority == ""):
		return false
	case hasAuthority && !isCanonicalAuthority(scheme, authority):
		return false
	case special && !hasPath && beforeQuery != rest:
		return false
	case scheme == "file" && strings.Contains(rest, "|"): // C| is the drive C:
		return false
	}
	// A server that matches templates takes the host and the query for parts of a path.
	_, ok = cleanPath("/" + strings.TrimPrefix(rest, "/"))
	return ok && !hasDotSegment(decodeAll(beforeQuery))
}

func isCanonicalAuthority(scheme, host string) bool {
	defaultPort, special := defaultPorts[scheme]
	if i := strings.LastIndexByte(host, ':'); i > strings.LastIndexByte(host, ']') {
		port := host[i+1:]
		number, _ := strconv.ParseUint(port, 10, 16)
		if strconv.FormatUint(number, 10) != port || port == defaultPort {
			return false
		}
		host = host[:i]
	}
	lastLabel := host[strings.LastIndexByte(host, '.')+1:]
	switch {
	case strings.HasPrefix(host, "["):
		address, err := netip.ParseAddr(strings.Trim(host, "[]"))
		return err == nil && !strings.ContainsAny(host, ".%") && host == "["+address.String()+"]"
	case !special:
		return !strings.ContainsAny(host, "@:")
	case scheme == "file" && (host == "" || host == "localhost"):
		return host == ""
	case strings.IndexAny(lastLabel, digits) == 0: // 0x7f.1 is 127.0.0.1
		address, err := netip.ParseAddr(host)
		return err == nil && address.Is4()
	}
	return lastLabel != "" && consistsOf(host, "-._")
}

// beginsCanonicalURI reports whether a canonical URI can begin with prefix.
func beginsCanonicalURI(prefix string) bool {
	return slices.ContainsFunc([]string{"x", "/x", "//x", ":x"}, func(suffix string) bool { return isCanonicalURI(prefix + suffix) })
}
