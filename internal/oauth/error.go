package oauth

import (
	"errors"
	"strings"
)

// MaxDescription limits error_description, in bytes, because it may quote client input.
const MaxDescription = 400

// Error is an OAuth error response. It is immutable: the With methods return copies. errors.Is matches it
// against its Code.
type Error struct {
	code        Code
	description Text
	challenge   string
	field       string
	status      int
	retryAfter  int
	cause       Text
	pageKey     string
	general     *Error // the error on which Because was called
}

// Error returns the code and description, for logs.
func (e *Error) Error() string {
	if e.description.whole == "" {
		return string(e.code)
	}
	return string(e.code) + ": " + e.Description()
}

// Unwrap returns the code, for errors.Is.
func (e *Error) Unwrap() error { return e.code }

// Code returns the value of the "error" field.
func (e *Error) Code() Code { return e.code }

// Description returns the value of the "error_description" field, or "" to omit it.
func (e *Error) Description() string { return sanitizeDescription(e.description.whole) }

// Explain returns the cause, or else the description, for a log. See Text.Filter.
func (e *Error) Explain(filter func(inserted string) string) string {
	if e.cause.whole != "" {
		return e.cause.Filter(filter)
	}
	return sanitizeDescription(e.description.Filter(filter))
}

// Status returns the HTTP status set by WithStatus, or else the code's default status.
func (e *Error) Status() int {
	if e.status != 0 {
		return e.status
	}
	return e.code.httpStatus()
}

// RetryAfter returns the Retry-After value in seconds, or 0 to omit the header.
func (e *Error) RetryAfter() int { return e.retryAfter }

// Challenge returns the WWW-Authenticate value, or "" to let the HTTP layer choose it.
func (e *Error) Challenge() string { return e.challenge }

// Field returns the name of the invalid field or parameter, if any. It appears in problem documents, but not
// in RFC 6749 responses.
func (e *Error) Field() string { return e.field }

// Because returns a copy with the true cause of a refusal whose description must stay vague. Only administrators
// see the cause, which must not contain a secret. errors.Is matches the copy against e.
func (e *Error) Because(cause Fixed) *Error { return e.withCause(Text{whole: string(cause)}) }

// Becausef is like Because, for a cause that may quote the request.
func (e *Error) Becausef(format string, args ...any) *Error {
	return e.withCause(Textf(format, args...))
}

func (e *Error) withCause(cause Text) *Error {
	c := *e
	c.cause = cause
	c.general = e
	return &c
}

// Cause returns the text given to Because, or "". Never send it to the caller.
func (e *Error) Cause() string { return e.cause.whole }

// Sayingf returns a copy with a more precise description. errors.Is matches the copy against e.
func (e *Error) Sayingf(format string, args ...any) *Error {
	c := e.code.Withf(format, args...)
	c.status, c.pageKey, c.general = e.status, e.pageKey, e
	return c
}

// Is reports whether Because or Sayingf has made e from target.
func (e *Error) Is(target error) bool { return e.general != nil && errors.Is(e.general, target) }

// ShownAs returns a copy that an error page explains in the user's language. key names the text in
// httpapi/pages/catalogue. An error that only the application's developer can mend needs none.
func (e *Error) ShownAs(key string) *Error {
	c := *e
	c.pageKey = key
	return &c
}

// PageKey returns the key given to ShownAs, or "".
func (e *Error) PageKey() string { return e.pageKey }

// WithField returns a copy that names the invalid field or parameter. The name must not come from client
// input.
func (e *Error) WithField(name string) *Error {
	c := *e
	c.field = name
	return &c
}

// WithStatus returns a copy with the given HTTP status. It ignores values outside 400 to 599.
func (e *Error) WithStatus(status int) *Error {
	c := *e
	if status >= 400 && status <= 599 {
		c.status = status
	}
	return &c
}

// WithRetryAfter returns a copy with a Retry-After value in seconds. A negative value counts as 0.
func (e *Error) WithRetryAfter(seconds int) *Error {
	c := *e
	c.retryAfter = max(seconds, 0)
	return &c
}

// WithChallenge returns a copy with this value of WWW-Authenticate, such as
// `DPoP error="use_dpop_nonce"`. Bytes that could split a header are dropped.
func (e *Error) WithChallenge(challenge string) *Error {
	c := *e
	c.challenge = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return -1
		}
		return r
	}, challenge)
	return &c
}

// sanitizeDescription truncates s and replaces the characters that RFC 6749 §5.2 forbids in
// error_description. Printable ASCII is allowed, except the double quote and the backslash.
func sanitizeDescription(s string) string {
	if len(s) > MaxDescription {
		s = s[:MaxDescription]
	}
	for i := range len(s) {
		if !isQuotable(rune(s[i])) {
			return cleanSlow(s)
		}
	}
	return s
}

// isQuotable reports whether r may stand between quotes without an escape (NQSCHAR in RFC 6749, appendix A).
func isQuotable(r rune) bool {
	return ' ' <= r && r <= '~' && r != '"' && r != '\\'
}

func cleanSlow(s string) string {
	out := make([]byte, 0, len(s))
	for _, r := range s {
		switch {
		case r == '§':
			out = append(out, "section "...)
		case r == '"' || r == '\\':
			out = append(out, '\'')
		case r < ' ' || r > '~':
			out = append(out, '?')
		default:
			out = append(out, byte(r))
		}
	}
	return string(out)
}
