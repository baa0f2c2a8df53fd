package httpapi

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
)

// maxParameters limits the number of parameters in a form or query. Even a token exchange with many
// resources needs far fewer.
const maxParameters = 256

// Values holds the decoded parameters of a form or query as one string of NUL-terminated names and values.
// This needs one allocation, and scanning a few parameters is faster than a map lookup. Values stays valid
// after the request. The zero value is empty.
type Values struct{ text string }

// Get returns the value of a parameter, or "" if it is missing. OAuth treats empty and missing parameters
// alike (RFC 6749 §3.2).
func (v Values) Get(name string) string {
	for have, value := range v.eachPair {
		if have == name {
			return value
		}
	}
	return ""
}

// All returns the non-empty values of a repeatable parameter, in order.
func (v Values) All(name string) []string {
	var all []string
	for have, value := range v.eachPair {
		if have == name && value != "" {
			all = append(all, value)
		}
	}
	return all
}

// Has reports whether the parameter is present and not empty.
func (v Values) Has(name string) bool { return v.Get(name) != "" }

// eachPair iterates over the names and values of all parameters, in order.
func (v Values) eachPair(yield func(name, value string) bool) {
	for rest := v.text; rest != ""; {
		var name, value string
		name, rest, _ = strings.Cut(rest, "\x00")
		value, rest, _ = strings.Cut(rest, "\x00")
		if !yield(name, value) {
			return
		}
	}
}

// ParseForm strictly decodes an application/x-www-form-urlencoded body in UTF-8. It returns invalid_request
// for other types or charsets, malformed escapes, invalid UTF-8, control characters except TAB, or a query
// string. Only resource and audience may repeat (RFC 6749 §3.2, RFC 8707 §2, RFC 8693 §2.1).
func ParseForm(c *fasthttp.RequestCtx) (Values, error) {
	if err := requireFormBody(c); err != nil {
		return Values{}, err
	}
	return parseValues(c.PostBody())
}

// ParseWrappedForm is ParseForm for a form in which the named parameters hold base64 text that may be wrapped
// into lines (RFC 2045 §6.8). It removes the line breaks of these parameters.
func ParseWrappedForm(c *fasthttp.RequestCtx, wrapped ...string) (Values, error) {
	if err := requireFormBody(c); err != nil {
		return Values{}, err
	}
	items := strings.SplitN(string(c.PostBody()), "&", maxParameters+1)
	for i, item := range items {
		if name, _, _ := strings.Cut(item, "="); slices.Contains(wrapped, name) {
			items[i] = lineBreaks.Replace(item)
		}
	}
	return parseValues([]byte(strings.Join(items, "&")))
}

// lineBreaks removes URL-encoded line breaks.
var lineBreaks = strings.NewReplacer("%0D", "", "%0d", "", "%0A", "", "%0a", "")

// requireFormBody returns an error if the body is not a URL-encoded form or the request has a query string.
func requireFormBody(c *fasthttp.RequestCtx) error {
	if !isFormType(c.Request.Header.ContentType()) {
		if bytes.Contains(c.Request.Header.ContentType(), []byte("json")) {
			return oauth.InvalidRequest.With("this endpoint does not read JSON; send the parameters as a form of the type application/x-www-form-urlencoded")
		}
		return oauth.InvalidRequest.With("the body must be of the type application/x-www-form-urlencoded, in UTF-8")
	}
	if len(queryOf(c)) != 0 {
		return oauth.InvalidRequest.With("parameters belong in the body, not in the query")
	}
	return nil
}

// ParseQuery strictly decodes the query string. It returns invalid_request for malformed input.
func ParseQuery(c *fasthttp.RequestCtx) (Values, error) { return parseValues(queryOf(c)) }

// ParseQueryOrForm returns the form parameters of a POST, or the query parameters of any other request.
// Repeated parameters are left out of v and listed in `twice`, so that the caller can report the error to the
// client's redirect URI (RFC 6749 §4.1.2.1).
func ParseQueryOrForm(c *fasthttp.RequestCtx) (v Values, twice []string, err error) {
	raw := queryOf(c)
	if c.IsPost() {
		if err := requireFormBody(c); err != nil {
			return Values{}, nil, err
		}
		raw = c.PostBody()
	}

	v, err = decodeValues(raw, &twice)
	if err != nil || len(twice) == 0 {
		return v, twice, err
	}
	return v.withoutParams(twice), twice, nil
}

// withoutParams returns a copy of v without the named parameters.
func (v Values) withoutParams(names []string) Values {
	var b strings.Builder
	for name, value := range v.eachPair {
		if !slices.Contains(names, name) {
			b.WriteString(name + "\x00" + value + "\x00")
		}
	}
	return Values{b.String()}
}

// queryOf returns the raw query string without the question mark.
func queryOf(c *fasthttp.RequestCtx) []byte {
	if r := requestOf(c); r != nil {
		return r.query
	}
	return nil
}

func isFormType(value []byte) bool { return isMediaType(value, "application/x-www-form-urlencoded") }

// isMediaType reports whether a Content-Type value is the type want, with no parameter but charset=utf-8.
func isMediaType(value []byte, want string) bool {
	media, params, found := bytes.Cut(value, []byte(";"))
	return equalFoldASCII(trimSpace(media), want) && (!found || isUTF8(params))
}

// isUTF8 reports whether the media type parameters are exactly charset=utf-8, quoted or not.
func isUTF8(params []byte) bool {
	name, value, _ := bytes.Cut(trimSpace(params), []byte("="))
	if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
		value = value[1 : len(value)-1]
	}
	return equalFoldASCII(name, "charset") && equalFoldASCII(value, "utf-8")
}

// parseValues strictly decodes URL-encoded parameters. It skips empty items ("a=1&&b=2").
func parseValues(raw []byte) (Values, error) { return decodeValues(raw, nil) }

// decodeValues decodes URL-encoded parameters. A duplicate of a parameter that must not repeat is an error.
// If twice is not nil, the duplicate's name is appended to *twice instead.
func decodeValues(raw []byte, twice *[]string) (Values, error) {
	if len(raw) == 0 {
		return Values{}, nil
	}

	out := make([]byte, 0, len(raw)+2) // decoding only shrinks; one "=" may be missing
	count := 0
	for len(raw) > 0 {
		item := raw
		if i := bytes.IndexByte(raw, '&'); i >= 0 {
			item, raw = raw[:i], raw[i+1:]
		} else {
			raw = nil
		}
		if len(item) == 0 {
			continue
		}
		if count++; count > maxParameters {
			return Values{}, oauth.InvalidRequest.Withf("more than %d parameters", maxParameters)
		}

		name, value, _ := bytes.Cut(item, []byte("="))
		if len(name) == 0 {
			return Values{}, oauth.InvalidRequest.With("a parameter without a name")
		}

		at := len(out)
		var ok bool
		if out, ok = appendDecoded(out, name); !ok {
			return Values{}, oauth.InvalidRequest.With("a parameter holds a malformed percent escape, a control character or bytes that are not UTF-8")
		}
		name = out[at : len(out)-1]
		if isDuplicate(out[:at], name) {
			if twice == nil {
				return Values{}, oauth.InvalidRequest.Withf("the parameter %s is repeated", truncateName(name))
			}
			*twice = append(*twice, string(name))
		}
		if out, ok = appendDecoded(out, trimTokenFile(name, value)); !ok {
			return Values{}, oauth.InvalidRequest.Withf("the parameter %s holds a line break or another control character, a malformed percent escape, or bytes that are not UTF-8", truncateName(name))
		}
	}

	// out is never modified after this point, so it need not be copied.
	return Values{unsafe.String(unsafe.SliceData(out), len(out))}, nil
}

// trimTokenFile removes the line breaks at the end of a URL-encoded value, if the parameter is one that workloads
// fill from a file.
func trimTokenFile(name, value []byte) []byte {
	switch string(name) {
	case "assertion", "client_assertion", "subject_token", "actor_token":
		for end := len(value) - 3; end >= 0; end -= 3 {
			if !equalFoldASCII(value[end:], "%0a") && !equalFoldASCII(value[end:], "%0d") {
				break
			}
			value = value[:end]
		}
	}
	return value
}

// appendDecoded appends the URL-decoded src and a NUL to dst. It reports whether src was valid.
func appendDecoded(dst, src []byte) ([]byte, bool) {
	at, ascii := len(dst), true
	for i := 0; i < len(src); i++ {
		if n := plainPrefix(src[i:]); n > 0 {
			dst = append(dst, src[i:i+n]...)
			if i += n; i == len(src) {
				break
			}
		}

		b := src[i]
		switch {
		case b == '+':
			b = ' '
		case b == '%':
			if len(src) < i+3 || !isHexDigit(src[i+1]) || !isHexDigit(src[i+2]) {
				return dst, false
			}
			b = unhex(src[i+1])<<4 | unhex(src[i+2])
			if b < ' ' && b != '\t' || b == 0x7f {
				return dst, false
			}
			ascii = ascii && b < utf8.RuneSelf
			i += 2
		case b < ' ' || b >= 0x7f: // must have been encoded
			return dst, false
		}
		dst = append(dst, b)
	}

	if !ascii && !utf8.Valid(dst[at:]) {
		return dst, false
	}
	return append(dst, 0), true
}

// plainPrefix returns the number of leading bytes that need no URL decoding, rounded down to a multiple of
// eight. It checks eight bytes at a time, because tokens have hundreds of such bytes.
func plainPrefix(src []byte) (n int) {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	holds := func(word uint64, b byte) uint64 { // sets the high bit of a byte that equals b
		word ^= ones * uint64(b)
		return (word - ones) &^ word & highs
	}
	for ; len(src)-n >= 8; n += 8 {
		w := binary.LittleEndian.Uint64(src[n:])
		below := (w - ones*' ') &^ w & highs
		if w&highs|below|holds(w, '+')|holds(w, '%')|holds(w, 0x7f) != 0 {
			break
		}
	}
	return n
}

// isDuplicate reports whether the parameter name already occurs in pairs, a list of NUL-terminated names and
// values. It is always false for resource and audience, which may repeat.
func isDuplicate(pairs, name []byte) bool {
	if string(name) == "resource" || string(name) == "audience" {
		return false
	}
	for len(pairs) > 0 {
		end := bytes.IndexByte(pairs, 0)
		if string(pairs[:end]) == string(name) {
			return true
		}
		pairs = pairs[end+1:]
		pairs = pairs[bytes.IndexByte(pairs, 0)+1:]
	}
	return false
}

// truncateName shortens a parameter name to 40 bytes for use in an error message.
func truncateName(name []byte) string {
	if len(name) > 40 {
		name = name[:40]
	}
	return string(name)
}
