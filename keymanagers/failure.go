package keymanagers

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/failsafe-go/failsafe-go/circuitbreaker"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/net/outbound"
)

// Error is a failed call to a key manager. It contains no secrets, so administrators and developers may read
// it.
type Error struct {
	KeyManager string
	Call       string // method and URL, without its query
	Status     int    // 0: no response
	Code       string // the server's error code, such as invalid_client; it may be any text, so never show it
	Detail     string // the server's message, or a local description
	Kind       error  // ErrRefused or another of this package's errors
	RetryAfter time.Duration
	cause      error
}

// Error returns a message with the key manager's name, the cause and the call that failed.
func (e *Error) Error() string {
	text := fmt.Sprintf("key manager %q: %v", e.KeyManager, e.Kind)
	if e.Detail != "" {
		text = fmt.Sprintf("%s: %s", text, e.Detail)
	}
	if e.Call == "" {
		return text
	}
	call := e.Call
	if e.Status != 0 {
		call += fmt.Sprintf(", status %d", e.Status)
	}
	if e.RetryAfter > 0 {
		call += fmt.Sprintf(", it asks to wait %s", e.RetryAfter.Round(time.Second))
	}
	return fmt.Sprintf("%s (%s)", text, call)
}

// Unwrap returns Kind and the underlying outbound error, if any.
func (e *Error) Unwrap() []error {
	if e.cause != nil {
		return []error{e.Kind, e.cause}
	}
	return []error{e.Kind}
}

// HasStatus reports whether err is an *Error with one of the HTTP statuses.
func HasStatus(err error, statuses ...int) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(statuses, e.Status)
}

// WithKind returns a copy of the *Error err with another Kind, for a status that means something else at one vendor.
// It returns any other error as it is.
func WithKind(err, kind error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	other := *e
	other.Kind = kind
	return &other
}

// HasDetail reports whether err is an *Error in whose message from the server the text occurs.
func HasDetail(err error, text string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && strings.Contains(e.Detail, text)
}

// BadResponse returns the error for a response that parses but is invalid.
func (h *HTTP) BadResponse(detail string) error {
	return &Error{KeyManager: h.name, Kind: ErrBadResponse, Detail: detail}
}

// NoClient returns the error for a client that the server does not have.
func (h *HTTP) NoClient(id string) error {
	return &Error{KeyManager: h.name, Kind: ErrNoClient, Detail: id}
}

func (h *HTTP) error(c *Call, status int, kind error, detail string) *Error {
	at, _, _ := strings.Cut(c.URL, "?")
	return &Error{KeyManager: h.name, Call: c.Method + " " + at, Status: status, Kind: kind, Detail: detail}
}

// transportError returns the *Error for a call that got no usable response.
func (h *HTTP) transportError(ctx context.Context, c *Call, err error) error {
	kind, detail := ErrUnreachable, err.Error()
	var cause error
	switch {
	case errors.Is(err, fairshare.ErrFull):
		kind, detail = ErrBusy, fmt.Sprintf("%d calls to it are under way", maxConcurrentCalls)
	case errors.Is(err, circuitbreaker.ErrOpen):
		detail = fmt.Sprintf("its last calls failed; it is tried again in %s", h.laneOf(ctx).breaker.RemainingDelay().Round(time.Second))
	case errors.Is(err, outbound.ErrTooLarge), errors.Is(err, outbound.ErrResponse):
		kind, cause = ErrBadResponse, err
	case errors.Is(err, errSlow):
		detail = fmt.Sprintf("no answer within %s", h.attempt)
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		detail, cause = "no answer while the caller waited", err
	default:
		cause = err
	}
	e := h.error(c, 0, kind, detail)
	e.cause = cause
	return e
}

// statusError converts a non-2xx response to an *Error of the matching kind.
func (h *HTTP) statusError(c *Call, r *outbound.Request, resp *outbound.Response) error {
	code, detail := parseErrorBody(resp.Body)
	kind := ErrRefused
	switch {
	case resp.Status == http.StatusUnauthorized, resp.Status == http.StatusForbidden, code == "invalid_client":
		kind = ErrCredentials
	case resp.Status == http.StatusNotFound, resp.Status == http.StatusGone:
		kind = ErrNoClient
	case resp.Status == http.StatusTooManyRequests:
		kind = ErrBusy
	case resp.Status >= http.StatusInternalServerError:
		kind = ErrUnreachable
	case resp.Status < http.StatusBadRequest:
		kind, detail = ErrBadResponse, "it redirects, which is not followed; set the URL that it leads to"
	}
	e := h.error(c, resp.Status, kind, SanitizeMessage(detail, requestSecrets(r)))
	e.Code = code
	e.RetryAfter = retryAfter(resp)
	return e
}

// errorFields lists the JSON fields in which servers describe errors, most specific last. It covers RFC 6749,
// 7591 and 9457, Keycloak, Okta, Graph, WSO2, PingFederate and OpenAM.
var errorFields = []string{
	"error", "errorCode", "code", "title", "reason", "error_description", "errorMessage", "errorSummary", "message", "description", "detail",
	"errorCauses", "validationErrors", "innererror", "traceId",
}

// parseErrorBody extracts the error code and message from a JSON response. It reads only known error fields,
// so a misdirected URL cannot leak other content.
func parseErrorBody(body []byte) (code, detail string) {
	var v any
	if json.Unmarshal(body, &v) != nil {
		return "", ""
	}
	messages := collect(nil, v, 0)
	if len(messages) > 0 {
		code = messages[0]
	}
	return code, strings.Join(messages, ": ")
}

func collect(messages []string, v any, depth int) []string {
	const deepest, limit = 3, 6
	if depth > deepest || len(messages) >= limit {
		return messages
	}
	switch v := v.(type) {
	case string:
		if v != "" && depth > 0 && !slices.Contains(messages, v) {
			messages = append(messages, v)
		}
	case []any:
		for _, item := range v {
			messages = collect(messages, item, depth+1)
		}
	case map[string]any:
		for _, name := range errorFields {
			messages = collect(messages, v[name], depth+1)
		}
	}
	return messages
}

// SanitizeMessage reduces a server's error message to one short printable line. It redacts the given secrets
// and any JWT.
func SanitizeMessage(detail string, secrets []string) string {
	detail = redact(detail, secrets)
	detail = jwt.ReplaceAllString(detail, "…")
	detail = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(detail, " "), func(r rune) bool {
		return unicode.IsSpace(r) || !unicode.IsPrint(r)
	}), " ")
	const limit = 300
	if runes := []rune(detail); len(runes) > limit {
		detail = string(runes[:limit]) + "…"
	}
	return detail
}

// redact masks the secrets in text, also where the server has escaped them, even repeatedly. It unescapes the text only
// if that uncovers one.
func redact(text string, secrets []string) string {
	const deepest = 3
	plain := text
	for range deepest + 1 {
		for _, s := range secrets {
			for _, form := range []string{s, strings.ReplaceAll(s, " ", "+")} {
				if len(form) > 3 && strings.Contains(plain, form) { // masking shorter values would garble the message
					plain = strings.ReplaceAll(plain, form, "…")
					text = plain
				}
			}
		}
		plain = escapes.ReplaceAllStringFunc(plain, unescape)
	}
	return text
}

// escapes matches one character as URLs, JSON or HTML escape it.
var escapes = lazyregexp.New(`%[[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\[/\\"]|&#?\w{1,8};`)

func unescape(escape string) (plain string) {
	switch escape[0] { // escapes matches only what can be decoded
	case '%':
		plain, _ = url.PathUnescape(escape)
	case '&':
		plain = html.UnescapeString(escape)
	default:
		_ = json.Unmarshal([]byte(`"`+escape+`"`), &plain)
	}
	return plain
}

var jwt = lazyregexp.New(`eyJ[\w-]{10,}[\w.-]*`)

// secretNames matches the names of fields and headers whose values must be redacted.
var secretNames = lazyregexp.New(`(?i)(secret|password|token|assertion|code)$`)

// requestSecrets returns the secret values in a request's headers and body.
func requestSecrets(r *outbound.Request) (out []string) {
	add := func(s string) { out = append(out, s) }
	for name, values := range r.Header {
		if name == "Cookie" || secretNames.MatchString(name) {
			out = append(out, values...)
		}
	}

	if _, value, ok := strings.Cut(r.Header.Get("Authorization"), " "); ok {
		add(value)
		if plain, err := base64.StdEncoding.DecodeString(value); err == nil {
			_, password, _ := strings.Cut(string(plain), ":")
			add(password)
			if secret, err := url.QueryUnescape(password); err == nil { // a client's is encoded (RFC 6749 §2.3.1)
				add(secret)
			}
		}
	}

	if form, err := url.ParseQuery(string(r.Body)); err == nil && r.Header.Get("Content-Type") != "application/json" {
		for name, values := range form {
			if secretNames.MatchString(name) && len(values) > 0 {
				add(values[0])
			}
		}
	}

	var v any
	if json.Unmarshal(r.Body, &v) == nil {
		collectSecrets(v, false, add)
	}
	return out
}

func collectSecrets(v any, hide bool, add func(string)) {
	switch v := v.(type) {
	case string:
		if hide {
			add(v)
		}
	case []any:
		for _, item := range v {
			collectSecrets(item, hide, add)
		}
	case map[string]any:
		for name, item := range v {
			collectSecrets(item, secretNames.MatchString(name), add)
		}
	}
}
