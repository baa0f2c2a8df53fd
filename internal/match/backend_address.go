package match

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

const maxBackend = 2000 // bytes

// ParseBackend parses the address of a backend. The error does not quote it, because a URL may hold a password.
func ParseBackend(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || len(address) > maxBackend || !oauth.IsHTTPURL(u) || u.User != nil || strings.ContainsAny(address, "?#") {
		return nil, errors.New("not an http or https URL without user and query")
	}
	// An administrator must see at a glance where it leads.
	if strings.ContainsFunc(address, func(c rune) bool { return c <= ' ' || c > '~' }) || strings.Contains(u.Host, "*") {
		return nil, errors.New("not a plain URL; write it in ASCII, without spaces and wildcards")
	}
	if readings := readingsOf(cmp.Or(u.EscapedPath(), "/")); len(readings) == 0 || slices.ContainsFunc(readings, hasMarkedControl) {
		return nil, errors.New("not a plain URL; write its path without dot segments and control characters")
	}
	return u, nil
}

// BackendPattern describes the addresses of some backends.
type BackendPattern struct {
	scheme string
	host   string // in lower case; may begin with *
	port   string // or *
	path   string // escaped, without a slash at its end
}

// ParseBackendPattern parses a URL whose host may be * or begin with "*.", and whose port may be *, as in
// http://*.shop.internal:*. If it has a path, it covers only the backends whose own path is that or lies below it.
func ParseBackendPattern(pattern string) (BackendPattern, error) {
	origin, path := oauth.SplitAddress(pattern)
	origin, anyPort := strings.CutSuffix(origin, ":*")
	scheme, host, _ := strings.Cut(origin, "://")
	const standIn = "any"
	rest, isWild := strings.CutPrefix(host, "*")
	if isWild && rest != "" && !strings.ContainsAny(rest[:1], ".:") {
		return BackendPattern{}, errors.New("not a pattern; write a host with a wildcard as * or *.DOMAIN")
	}
	if isWild {
		host = standIn + rest
	}
	u, err := ParseBackend(scheme + "://" + host + path)
	if err != nil {
		return BackendPattern{}, err
	}
	p := PatternOf(u)
	if isWild {
		p.host = "*" + strings.TrimPrefix(p.host, standIn)
	}
	if anyPort {
		p.port = "*"
	}
	return p, nil
}

// PatternOf returns the pattern that covers a backend, and those whose path lies below its own.
func PatternOf(u *url.URL) BackendPattern {
	return BackendPattern{
		scheme: u.Scheme, host: strings.ToLower(u.Hostname()), port: cmp.Or(u.Port(), defaultPorts[u.Scheme]),
		path: strings.TrimSuffix(u.EscapedPath(), "/"),
	}
}

// Covers reports whether the pattern describes a backend that ParseBackend has returned.
func (p BackendPattern) Covers(backend *url.URL) bool {
	b := PatternOf(backend)
	suffix, wildcard := strings.CutPrefix(p.host, "*")
	hostFits := b.host == p.host || wildcard && strings.HasSuffix(b.host, suffix)
	portFits := b.port == p.port || p.port == "*"
	return b.scheme == p.scheme && hostFits && portFits && IsBelow(b.path, p.path)
}
