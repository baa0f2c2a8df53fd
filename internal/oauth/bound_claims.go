package oauth

import (
	"encoding/json"
	"slices"
	"strings"
)

// separators are the characters that split a claim value into segments: repo:acme/web has three segments.
const separators = "/:"

// ClaimMatches reports whether the named claim matches one of the patterns. A name that starts with / is a
// JSON pointer (RFC 6901). For an array, one matching element is enough. Numbers and booleans are compared as
// JSON text. Missing claims, null, objects and emails marked as unverified never match.
func ClaimMatches(claims map[string]json.RawMessage, name string, patterns []string) bool {
	siblings, last := claimAt(claims, name)
	value, ok := siblings[last]
	if !ok {
		return false
	}
	if StatusOfEmail(claims, name) == EmailUnverified {
		return false
	}
	var list []json.RawMessage
	if json.Unmarshal(value, &list) != nil {
		list = []json.RawMessage{value}
	}
	return slices.ContainsFunc(list, func(one json.RawMessage) bool {
		text, ok := textOfClaim(one)
		return ok && slices.ContainsFunc(patterns, func(p string) bool { return matchesPattern(p, text) })
	})
}

// FindClaim returns the claim that a setting names, or nil. The name is that of a claim, a path with dots such as
// realm_access.roles, or a JSON pointer (RFC 6901).
func FindClaim(claims map[string]json.RawMessage, name string) json.RawMessage {
	if value, ok := claims[name]; ok {
		return value
	}
	siblings, last := claimAt(claims, name)
	return siblings[last]
}

// EmailStatus says what an issuer's email_verified tells about a claim (OpenID Connect Core §5.1).
type EmailStatus int

// The results of StatusOfEmail.
const (
	NoEmail EmailStatus = iota // the claim is not called email
	EmailUnmarked
	EmailUnverified
	EmailVerified
)

// StatusOfEmail returns the status of the claim that FindClaim finds under name. The email_verified beside that claim counts,
// or else the one at the top, which vouches only for the address there.
func StatusOfEmail(claims map[string]json.RawMessage, name string) EmailStatus {
	siblings, last := claimAt(claims, name)
	flag, ok := siblings["email_verified"]
	isTrue := func() bool { return strings.Trim(string(flag), `"`) == "true" }
	if !ok {
		flag, ok = claims["email_verified"]
		ok = ok && (!isTrue() || string(siblings[last]) == string(claims["email"]))
	}
	switch {
	case last != "email":
		return NoEmail
	case !ok:
		return EmailUnmarked
	case isTrue():
		return EmailVerified
	}
	return EmailUnverified
}

// followDots is claimAt for a path with dots. The names on the path may have dots too, and the longest wins.
func followDots(claims map[string]json.RawMessage, path string) (siblings map[string]json.RawMessage, last string) {
	if _, ok := claims[path]; ok {
		return claims, path
	}
	for end := strings.LastIndexByte(path, '.'); end > 0; end = strings.LastIndexByte(path[:end], '.') {
		var inner map[string]json.RawMessage
		if value, ok := claims[path[:end]]; ok && json.Unmarshal(value, &inner) == nil {
			return followDots(inner, path[end+1:])
		}
	}
	return claims, path
}

// claimAt finds a claim as FindClaim does. It returns the object that contains the claim and the
// claim's key in that object. If the claim is missing, the object does not have that key.
func claimAt(claims map[string]json.RawMessage, name string) (siblings map[string]json.RawMessage, last string) {
	path, nested := strings.CutPrefix(name, "/")
	if !nested {
		return followDots(claims, name)
	}
	for {
		part, rest, more := strings.Cut(path, "/")
		last = strings.ReplaceAll(strings.ReplaceAll(part, "~1", "/"), "~0", "~")
		value, ok := claims[last]
		if !ok || !more {
			return claims, last
		}
		claims = nil
		if json.Unmarshal(value, &claims) != nil {
			return nil, ""
		}
		path = rest
	}
}

func textOfClaim(value json.RawMessage) (string, bool) {
	if len(value) == 0 {
		return "", false
	}
	switch value[0] {
	case '"':
		var text string
		err := json.Unmarshal(value, &text)
		return text, err == nil
	case '{', '[', 'n':
		return "", false
	}
	return string(value), true
}

// matchesPattern reports whether text matches pattern. A * matches within one segment and does not cross / or
// :. A final segment that is only * matches the whole rest. So acme/* matches acme/web/docs, but acme* does
// not match acme-evil/web.
func matchesPattern(pattern, text string) bool {
	for pattern != "*" {
		i, j := strings.IndexAny(pattern, separators), strings.IndexAny(text, separators)
		if i < 0 || j < 0 {
			return i == j && matchesSegment(pattern, text)
		}
		if pattern[i] != text[j] || !matchesSegment(pattern[:i], text[:j]) {
			return false
		}
		pattern, text = pattern[i+1:], text[j+1:]
	}
	return text != ""
}

// matchesSegment reports whether one segment matches a pattern, in which * matches any text, including none.
func matchesSegment(pattern, text string) bool {
	first, rest, hasWildcard := strings.Cut(pattern, "*")
	if !hasWildcard {
		return pattern == text
	}
	text, ok := strings.CutPrefix(text, first)
	for ok {
		var next string
		if next, rest, hasWildcard = strings.Cut(rest, "*"); !hasWildcard {
			return strings.HasSuffix(text, next)
		}
		_, text, ok = strings.Cut(text, next)
	}
	return false
}
