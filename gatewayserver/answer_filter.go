package gatewayserver

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// A backend may repeat its key anywhere and in any encoding, most often in an error. So when the proxy has sent a key,
// it passes on only the parts of the answer that are known to be safe, and the body of a success (ADR 63).

// maxErrorBody is how many bytes of an error are read for its type and its message.
const maxErrorBody = 64 << 10

// headerAWSError holds the name of an error for the libraries of AWS.
const headerAWSError = "X-Amzn-Errortype"

// longWord is the length, in bytes, from which a word of a message could be a key or much of one.
const longWord = 16

// The forms of values that have no room for a key.
var (
	numberForm    = lazyregexp.New(`^(\d{1,12}(\.\d{1,9})?(ms|[hms])?){1,3}$`) // also a duration, such as 6m0s
	timeForm      = lazyregexp.New(`^(\d{4}-\d\d-\d\dT[\d:.]{8,18}(Z|[+-]\d\d:\d\d)|[A-Z][a-z]{2}, \d\d [A-Z][a-z]{2} \d{4} [\d:]{8} GMT)$`)
	flagForm      = lazyregexp.New(`^(true|false)$`)
	requestIDForm = lazyregexp.New(`^(req_[0-9A-Za-z]{1,32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$`)
	wordsForm     = lazyregexp.New(`^([a-z]{1,16}(_[a-z]{1,16}){0,5}|[A-Z]{1,16}(_[A-Z]{1,16}){0,5})$`) // such as rate_limit_error
	camelForm     = lazyregexp.New(`^(AI|API|[A-Z][a-z]{1,15}){1,6}$`)                                  // such as ThrottlingException
	segmentForm   = lazyregexp.New(`^([a-z_-]{0,16}\d{0,19}|v\d\d?[a-z]{1,5}\d?|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$`)

	// A key has only such characters, and some languages have no spaces.
	wordForm = lazyregexp.New(`[!-~]+`)

	// Up to twelve short words and numbers with punctuation between them, such as max_completion_tokens or gpt-4o-2024-08-06.
	plainNameForm = lazyregexp.New(`^\W*(([A-Z]?[a-z]{1,16}\d?|\d{1,8}[a-z]?)([\W_]+|$)){1,12}$`)

	// The names of the headers by which clients pace themselves.
	limitHeader = lazyregexp.New(`^(Retry-After(-Ms)?|X-Should-Retry|Date|((X|Anthropic)-)?Rate-?[Ll]imit(-[A-Z][a-z]{1,11}){1,4})$`)
)

// The parts of RateLimit and RateLimit-Policy, which are lists such as "daily";q=1000;w=86400 or limit=100, remaining=50.
const (
	policyWord  = `([A-Za-z]{1,16}\d{0,3}|\d{1,12}[A-Za-z]{0,7})`
	policyValue = `(\d{1,12}|"?` + policyWord + `([ _.-]` + policyWord + `){0,4}"?)`
	policyPart  = `([a-z]{1,12}=)?` + policyValue
)

var (
	policyForm = lazyregexp.New(`^` + policyPart + `( ?[,;] ?` + policyPart + `)*$`)
	// partitionKey matches the parameter that says whose limit it is. It may be the key itself, in base64.
	partitionKey = lazyregexp.New(`; ?pk=:[^:]*:`)
	momentForm   = lazyregexp.New(`^@\d{1,12}$`) // RFC 9745
)

// contentHeaders lists the headers without which a successful body cannot be used safely.
var contentHeaders = map[string]bool{
	"Content-Type": true, "Content-Length": true, "Content-Encoding": true, "Content-Language": true, "Content-Range": true,
	"Content-Disposition": true, "Accept-Ranges": true, "Etag": true, "Last-Modified": true, "Cache-Control": true, "Expires": true,
	"Vary": true, "Allow": true, "X-Accel-Buffering": true, "X-Content-Type-Options": true, "Mcp-Session-Id": true,
	"Mcp-Protocol-Version": true, "Connection": true, "Upgrade": true, "Sec-Websocket-Accept": true, "Sec-Websocket-Protocol": true,
	"Sec-Websocket-Extensions": true, "Access-Control-Expose-Headers": true, "Content-Security-Policy": true, "X-Frame-Options": true,
}

// answerFilter decides what a caller gets of the answer to a request that has carried a backend's key.
type answerFilter struct {
	request *http.Request
	key     string // its skeleton
	isBasic bool   // the backend may repeat the decoded password, which can look like any word
}

func newAnswerFilter(request *http.Request, credential string) answerFilter {
	scheme, _, _ := strings.Cut(credential, " ")
	return answerFilter{request, skeleton(credential[strings.LastIndexByte(credential, ' ')+1:]), strings.EqualFold(scheme, "Basic")}
}

// apply returns the response to pass on. It is a copy, because the transport adds trailers to the original.
func (f answerFilter) apply(response *http.Response) *http.Response {
	success := response.StatusCode < http.StatusMultipleChoices || response.StatusCode == http.StatusNotModified
	out := *response
	out.Status = ""
	out.Header = http.Header{}
	out.Trailer = nil

	for name, values := range response.Header {
		for _, value := range values {
			if isPolicyHeader(name) {
				value = partitionKey.ReplaceAllString(value, "")
			}
			if name == headerAWSError {
				value, _, _ = strings.Cut(value, ":") // the address of its definition follows
			}
			if f.isSafeHeader(name, value, success) {
				out.Header.Add(name, value)
			}
		}
	}

	if !success {
		body := f.describeError(response)
		_ = response.Body.Close()
		out.Body = io.NopCloser(bytes.NewReader(body))
		out.ContentLength = int64(len(body))
		out.TransferEncoding = nil
		out.Header.Set("Content-Type", "application/json")
		out.Header.Set("Content-Length", strconv.Itoa(len(body)))
	}
	return &out
}

func isPolicyHeader(name string) bool { return name == "Ratelimit" || name == "Ratelimit-Policy" }

func (f answerFilter) isSafeHeader(name, value string, isSuccess bool) bool {
	switch {
	case f.holdsKey(value):
		return false
	case isPolicyHeader(name):
		return policyForm.MatchString(value)
	case limitHeader.MatchString(name):
		return (numberForm.MatchString(value) || timeForm.MatchString(value) || flagForm.MatchString(value)) && !f.holdsKey(name)
	}

	switch name {
	case "X-Request-Id", "Request-Id", "X-Amzn-Requestid":
		return requestIDForm.MatchString(value)
	case headerAWSError:
		return f.isSafeName(value)
	case "Deprecation", "Sunset":
		return momentForm.MatchString(value) || timeForm.MatchString(value) || flagForm.MatchString(value)
	case "Location", "Content-Location":
		return f.isSafeLocation(value)
	case "Access-Control-Allow-Origin":
		return value == "*" || value == f.request.Header.Get("Origin")
	case "Access-Control-Allow-Credentials":
		return flagForm.MatchString(value)
	}
	return isSuccess && contentHeaders[name]
}

// isSafeLocation reports whether an address consists of plain words and of what the request had in its own.
func (f answerFilter) isSafeLocation(location string) bool {
	address, query, hasQuery := strings.Cut(location, "?")
	if hasQuery && query != f.request.URL.RawQuery {
		return false
	}

	isSeparator := func(r rune) bool { return r == '/' || r == '.' || r == ':' }
	sent := f.request.Header
	asked := f.request.URL.Host + f.request.URL.EscapedPath() + "/" + sent.Get(headerForwardedHost) + sent.Get(headerForwardedPrefix)
	for segment := range strings.FieldsFuncSeq(address, isSeparator) {
		if !segmentForm.MatchString(segment) && !strings.Contains(asked, segment) {
			return false
		}
	}
	return true
}

// holdsKey reports whether a value has the key in it, which may happen to have a safe form. It must not look for parts: a caller
// whose text the backend repeats could then guess the key letter by letter, from what is withheld.
func (f answerFilter) holdsKey(value string) bool {
	if plain, err := url.PathUnescape(value); err == nil {
		value = plain
	}
	return f.key != "" && strings.Contains(skeleton(value), f.key)
}

// skeleton returns the letters and digits of a text, in lower case.
func skeleton(text string) string {
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || '0' <= r && r <= '9' {
			return r
		}
		return -1
	}, strings.ToLower(text))
}

// findMessage returns the text for people in the JSON of an error, or "". It knows the forms of model APIs, JSON-RPC, FastAPI and RFC 9457.
func findMessage(value any) string {
	switch value := value.(type) {
	case string:
		return value
	case []any:
		if len(value) > 0 {
			return findMessage(value[0])
		}
	case map[string]any:
		for _, name := range [...]string{"message", "Message", "detail", "msg", "error"} {
			if message := findMessage(value[name]); message != "" {
				return message
			}
		}
	}
	return ""
}

// maskMessage returns a message without the words that could be the key, or "" if the key may still be in it. A word's form decides, and
// not its likeness to the key, so the rule holds for encoded keys and confirms no guess.
func (f answerFilter) maskMessage(message string) string {
	message = wordForm.ReplaceAllStringFunc(message, func(word string) string {
		long := len(word) >= min(longWord, len(f.key)) || len(word) >= longWord/2 && strings.Contains(word, "...")
		if long && !plainNameForm.MatchString(word) {
			return "[hidden]"
		}
		return word
	})
	if f.isBasic || f.holdsKey(message) {
		return ""
	}
	return message
}

// isOrdinaryError reports whether a status is that of an error which is not about the key. A 401 never gets here.
func isOrdinaryError(status int) bool {
	return status >= http.StatusBadRequest && status != http.StatusForbidden && status != http.StatusProxyAuthRequired
}

// describeError returns the body that replaces that of a redirect or an error. It has the form of the gateway's own
// refusals, and keeps the members by which the clients of model APIs and JSON-RPC tell errors apart.
func (f answerFilter) describeError(response *http.Response) []byte {
	var sent any
	decoder := json.NewDecoder(io.LimitReader(response.Body, maxErrorBody))
	decoder.UseNumber()
	_ = decoder.Decode(&sent) // any other body has nothing to keep
	members, _ := sent.(map[string]any)
	sentDetail, _ := members["error"].(map[string]any)
	message := ""
	if isOrdinaryError(response.StatusCode) {
		message = f.maskMessage(findMessage(sent))
	}
	if message == "" {
		message = fmt.Sprintf("the API's server answers %d %s; the gateway withholds its text",
			response.StatusCode, http.StatusText(response.StatusCode))
	}

	detail := f.keepMembers(sentDetail, "type", "code", "param", "status", "innererror")
	detail["message"] = message
	if members["jsonrpc"] == "2.0" {
		return f.describeRPCError(members["id"], sentDetail["data"], detail, response.StatusCode)
	}

	detail["type"] = cmp.Or(detail["type"], any("api_error"))
	if text, ok := sentDetail["failed_generation"].(string); ok && isOrdinaryError(response.StatusCode) {
		detail["failed_generation"] = f.maskMessage(text) // Groq's: what the model has written instead of a tool call
	}

	document := f.keepMembers(members, "__type", "error_code") // of AWS and Databricks
	if len(document) > 0 || response.Header.Get(headerAWSError) != "" {
		document["message"] = message // where their libraries look
	}
	document["type"] = "error"
	document["error"] = detail
	body, _ := json.Marshal(document) // strings and small numbers always marshal
	return body
}

// keepMembers returns the safe parts of the named members of an object, which may be nil.
func (f answerFilter) keepMembers(object map[string]any, names ...string) map[string]any {
	kept := map[string]any{}
	for _, name := range names {
		if number, ok := object[name].(json.Number); ok && isSmallInteger(number) {
			kept[name] = number
		} else if value := f.keepNames(object[name]); value != nil {
			kept[name] = value
		}
	}
	return kept
}

func isSmallInteger(number json.Number) bool {
	value, err := number.Float64()
	return err == nil && value == float64(int16(value))
}

// keepNames returns the names and flags in a value, such as the verdicts of Azure's content filter. It returns nil if nothing is left.
func (f answerFilter) keepNames(value any) any {
	switch value := value.(type) {
	case bool:
		return value
	case string:
		if f.isSafeName(value) {
			return value
		}
	case map[string]any:
		kept := map[string]any{}
		for name, member := range value {
			if safe := f.keepNames(member); safe != nil && f.isSafeName(name) {
				kept[name] = safe
			}
		}
		if len(kept) > 0 {
			return kept
		}
	}
	return nil
}

// isSafeName reports whether a text is a name of a few words. One with capitals between them could well be a Basic password.
func (f answerFilter) isSafeName(text string) bool {
	return (wordsForm.MatchString(text) || camelForm.MatchString(text) && !f.isBasic) && !f.holdsKey(text)
}
