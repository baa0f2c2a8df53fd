package match

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Servers disagree about paths with encoded slashes, semicolons and the like. This file lists
// the readings of such a path. A request is allowed only if every reading of its path is allowed.

const (
	// maxUnclearPath and maxReadings limit the work for one path. A path beyond them is ambiguous.
	maxUnclearPath = 2048
	maxReadings    = 64
)

// Placeholders for encoded slashes and empty segments in a request path. They are substituted before route
// matching, which splits the path at every slash. Requests cannot contain them, because each control character
// of theirs becomes anyControl.
const (
	encodedSlash = "\x00" // %2F, read as a part of its segment
	emptyValue   = "\x01" // an empty segment, read as a value of {name}
	emptyOther   = "\x02" // an empty segment that only a trailing * matches
	anyControl   = '\x04' // a control character, which no operation's path has
)

// rewrites lists what proxies and backends do to a path. Each server applies some of them, in its own order.
var rewrites = slices.Concat(decodings, cleanups)

// decodings are the rewrites of a server that decodes a path before it splits it, or more than once.
var decodings = []func(string) string{
	decodeSlashes,
	func(p string) string { return decodeOnly(p, func(c byte) bool { return c == '\\' }) },
	func(p string) string { return decodeOnly(p, func(c byte) bool { return c == ';' }) },
	decodeValues,
}

func decodeSlashes(p string) string { return decodeOnly(p, func(c byte) bool { return c == '/' }) }

func decodeValues(p string) string {
	return decodeOnly(p, func(c byte) bool { return c != '/' && c != '\\' && c != ';' })
}

// cleanups are the rewrites that any server may apply.
var cleanups = []func(string) string{
	func(p string) string { return strings.ReplaceAll(p, `\`, "/") },
	func(p string) string { before, _, _ := strings.Cut(p, ";"); return before },
	func(p string) string { return strings.ToValidUTF8(p, "") },
	dropParameters,
	mergeSlashes,
	dropControls,
}

// slashRewrites are what a proxy such as nginx adds to those of a backend that splits first, since it routes by the decoded path.
var slashRewrites = append([]func(string) string{decodeSlashes, decodeValues}, cleanups...)

// refusesDecoded reports whether a path leads to an operation that the caller may not use, once its slashes are decoded.
func (t *routes) refusesDecoded(who caller, r Request, raw string) bool {
	who.anyCase = true
	return slices.ContainsFunc(listReadingsBy(slashRewrites, raw), func(path string) bool {
		_, v := t.checkPath(who, r, path)
		return v != Allowed && v != UnknownOperation
	})
}

// listReadings returns every decoded path that a proxy or backend might derive from the raw URL path, as
// servers normalize paths differently. It returns nil if the path is malformed or has too many readings, if one
// has a dot segment or names a host, since that may lead to any API, and if one has NUL, CR or LF, which end a text or a line.
func listReadings(path string) []string { return listReadingsBy(rewrites, path) }

func listReadingsBy(rewrites []func(string) string, path string) []string {
	if !strings.HasPrefix(path, "/") || strings.Contains(path, "#") || len(path) > maxUnclearPath {
		return nil
	}
	if hasControl(path) || !hasValidEscapes(path) || !utf8.ValidString(decodeAll(path)) {
		return nil
	}

	forms := []string{path}
	var readings []string
	for i := 0; i < len(forms); i++ {
		form := forms[i]
		if form == "" || len(forms) > maxReadings || strings.ContainsAny(decodeAll(form), "\x00\r\n") {
			return nil
		}
		if namesHost(form) || hasDotSegment(form) {
			return nil
		}

		for _, rewrite := range rewrites {
			if next := rewrite(form); !slices.Contains(forms, next) {
				forms = append(forms, next)
			}
		}
		readings = append(readings, decodeSegments(form, emptyValue))
		if strings.Contains(form, "//") {
			readings = append(readings, decodeSegments(form, emptyOther))
		}
	}
	return readings
}

// decodeSegments percent-decodes each segment of path once. A decoded slash becomes the marker encodedSlash.
// An empty segment in the middle of the path ("//") is replaced with the string given as `empty`.
func decodeSegments(path, empty string) string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if segment == "" && i > 0 && i < len(segments)-1 {
			segments[i] = empty
			continue
		}
		segments[i] = strings.ReplaceAll(markControls(decodeAll(segment)), "/", encodedSlash)
	}
	return strings.Join(segments, "/")
}

// markControls replaces each control character with anyControl.
func markControls(text string) string {
	if !hasControl(text) {
		return text
	}
	marked := []byte(text)
	for i, c := range marked {
		if isControl(c) {
			marked[i] = anyControl
		}
	}
	return string(marked)
}

func hasMarkedControl(reading string) bool { return strings.ContainsRune(reading, anyControl) }

// dropControls removes the control characters, encoded or not. URL parsers drop tabs, and some routers trim each segment.
func dropControls(path string) string {
	path = decodeOnly(path, isControl)
	if !hasControl(path) {
		return path
	}
	return string(slices.DeleteFunc([]byte(path), isControl))
}

// decodeOnly decodes the percent-escapes of the bytes that wanted accepts, and copies all other text.
func decodeOnly(path string, wanted func(byte) bool) string {
	if !strings.Contains(path, "%") {
		return path
	}
	out := make([]byte, 0, len(path))
	for i := 0; i < len(path); i++ {
		if c, ok := escapeAt(path, i); ok && wanted(c) {
			out = append(out, c)
			i += 2
			continue
		}
		out = append(out, path[i])
	}
	return string(out)
}

func decodeAll(s string) string { return decodeOnly(s, func(byte) bool { return true }) }

// foldCase returns the form in which a server compares text if it ignores case. Some compare capitals, in which
// a few more letters are equal, such as ſ and s.
func foldCase(s string) string {
	if !strings.ContainsFunc(s, func(c rune) bool { return c > unicode.MaxASCII }) {
		return strings.ToLower(s)
	}
	return strings.Map(func(c rune) rune { return unicode.ToLower(unicode.ToUpper(c)) }, s)
}

// namesHost reports whether a URL parser reads path as //host/path, which may belong to any API.
func namesHost(path string) bool { return len(path) > 1 && (path[1] == '/' || path[1] == '\\') }

func hasDotSegment(path string) bool {
	for rest := path; rest != ""; {
		var segment string
		if segment, rest = cutSegment(rest); segment == "." || segment == ".." {
			return true
		}
	}
	return false
}

// escapeAt returns the byte that a percent-escape at s[i] encodes, or false if there is no escape.
func escapeAt(s string, i int) (byte, bool) {
	if s[i] != '%' {
		return 0, false
	}
	high := hexAt(s, i+1)
	low := hexAt(s, i+2)
	return byte(high<<4 | low), high >= 0 && low >= 0
}

func hasValidEscapes(s string) bool {
	for i := range len(s) {
		if _, ok := escapeAt(s, i); s[i] == '%' && !ok {
			return false
		}
	}
	return true
}

func hasEscape(s string) bool {
	for i := range len(s) {
		if _, ok := escapeAt(s, i); ok {
			return true
		}
	}
	return false
}

func isControl(c byte) bool { return c < ' ' || c == 0x7f }

func hasControl(s string) bool {
	return strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f })
}

// dropParameters removes the parameters (";name=value") of each segment, as Java servlet containers do.
func dropParameters(path string) string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i], _, _ = strings.Cut(segment, ";")
	}
	return strings.Join(segments, "/")
}

func mergeSlashes(path string) string {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	return path
}

// pathOf returns the undecoded path of an absolute URL or request target, without the query. It returns ""
// if the URL has no clear path.
func pathOf(url string) string {
	if url[0] != '/' {
		scheme, rest, isAbsolute := strings.Cut(url, "://")
		if !isAbsolute || strings.ContainsAny(scheme, `/?#\`) {
			return ""
		}
		switch i := strings.IndexAny(rest, "/?#"); {
		case !strings.Contains(rest, "/"):
			return "/"
		case rest[i] != '/':
			return "" // the proxy may have put the path behind a Host header that ends in "?"
		default:
			url = rest[i:]
		}
	}
	if i := strings.IndexByte(url, '?'); i >= 0 {
		url = url[:i]
	}
	if unicode.IsSpace(rune(url[len(url)-1])) { // in Latin-1, as some servers split the request line
		return ""
	}
	return url
}

// cleanPath percent-decodes a URL path. It returns false for a malformed path, and for one that servers may
// interpret differently, such as a path with "..", "//" or ";". For the latter, listReadings lists the
// possible interpretations.
func cleanPath(path string) (string, bool) {
	if path == "" || path[0] != '/' {
		return "", false
	}
	coded := false
	for i := 1; i < len(path); i++ {
		switch c := path[i]; {
		case c < ' ', c == 0x7f, c == '\\', c == ';', c == '#', c == '/' && path[i-1] == '/':
			return "", false
		case c == '%':
			coded = true
		}
	}
	if coded {
		var ok bool
		if path, ok = decodePath(path); !ok {
			return "", false
		}
	}
	return path, utf8.ValidString(path) && !hasDotSegment(path)
}

// decodePath percent-decodes a path. It returns false if servers could interpret the path differently: for a
// malformed escape, double encoding, or an encoded slash, backslash, semicolon or control character.
func decodePath(path string) (string, bool) {
	out := make([]byte, 0, len(path))
	for i := 0; i < len(path); i++ {
		c := path[i]
		if c == '%' {
			var ok bool
			c, ok = escapeAt(path, i)
			if !ok || c < ' ' || c == 0x7f || c == '/' || c == '\\' || c == ';' { // a control character or a separator
				return "", false
			}
			i += 2
		}
		out = append(out, c)
	}
	decoded := string(out)
	return decoded, !hasEscape(decoded)
}

func hexAt(s string, i int) int {
	if i >= len(s) {
		return -1
	}
	switch c := s[i]; {
	case '0' <= c && c <= '9':
		return int(c - '0')
	case 'a' <= c && c <= 'f':
		return int(c-'a') + 10
	case 'A' <= c && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}
