package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/valyala/fasthttp"
)

// DecodeJSON strictly decodes the request body into the given pointer (RFC 8259, RFC 7493). The body must be
// one non-null value in valid UTF-8, without a byte order mark or lone surrogates. Field names must match the
// type exactly and must not repeat in any letter case. Integers must be within ±(2^53-1), and other numbers
// must fit a float64. Nesting and field count are limited.
//
// The error is a 400 response that names the field, or 415 for another content type. After an error, the
// decoded value is undefined.
func DecodeJSON(c *fasthttp.RequestCtx, into any) error {
	media := c.Request.Header.ContentType()
	if !isMediaType(media, "application/json") && !isMediaType(media, "application/merge-patch+json") {
		return NewProblem(fasthttp.StatusUnsupportedMediaType, "unsupported_media_type", "", "send the body as application/json in UTF-8")
	}
	if takesLargeBody(c) {
		return decodeJSON(c.PostBody(), into, 8*maxJSONMembers)
	}
	return decodeJSON(c.PostBody(), into, maxJSONMembers)
}

func decodeJSON(body []byte, into any, maxMembers int) error {
	if len(bytes.TrimLeft(body, " \t\r\n")) == 0 {
		return badJSON("", "the body is empty; send a JSON document")
	}
	if err := checkJSON(body, reflect.TypeOf(into), maxMembers); err != nil {
		return err
	}
	if string(bytes.Trim(body, " \t\r\n")) == "null" {
		return badJSON("", "null is not allowed here; %s", describeExpectedType(reflect.TypeOf(into).Elem()))
	}
	err := json.Unmarshal(body, into)
	var kind *json.UnmarshalTypeError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &kind):
		field := jsonFieldPath(reflect.TypeOf(into), kind.Field)
		if field == "" { // a custom UnmarshalJSON does not know where it is
			field = jsonFieldPath(reflect.TypeOf(into), findRefused(body, "", reflect.TypeOf(into)))
		}
		jsonType, _, _ := strings.Cut(kind.Value, " ") // "number 1e400" quotes what was sent
		return badJSON(field, "the value has the type %s; %s", jsonType, describeExpectedType(kind.Type))
	default: // from a custom UnmarshalJSON, whose message may quote the value
		if p, ok := errors.AsType[*problem](err); ok {
			return p
		}
		return badJSON(findRefused(body, "", reflect.TypeOf(into)), "a value has the wrong format for its field")
	}
}

// findRefused returns the path of the innermost value in data that its part of the type t does not accept. It is
// needed because encoding/json does not say where a custom decoder failed. path is that of data itself.
func findRefused(data []byte, path string, t reflect.Type) string {
	refuses := func(part reflect.Type, value []byte) bool {
		return part != nil && json.Unmarshal(value, reflect.New(part).Interface()) != nil
	}
	var members map[string]json.RawMessage
	var elements []json.RawMessage
	if json.Unmarshal(data, &members) != nil && json.Unmarshal(data, &elements) != nil {
		return path
	}
	fields := fieldsOf(t)
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if part := cmp.Or(fields[name], elementOf(t, reflect.Map)); refuses(part, members[name]) {
			return findRefused(members[name], strings.TrimPrefix(path+"."+name, "."), part)
		}
	}
	for i, element := range elements {
		if part := elementOf(t, reflect.Slice, reflect.Array); refuses(part, element) {
			return findRefused(element, fmt.Sprintf("%s[%d]", path, i), part)
		}
	}
	return path
}

// Limits on a JSON document.
const (
	maxJSONDepth   = 32
	maxJSONMembers = 4096      // fields in all objects together
	maxJSONName    = 128       // bytes in a field name
	maxJSONInteger = 1<<53 - 1 // RFC 7493 §2.2
)

// checkJSON checks body before it is decoded into the type t. Package jsontext checks the syntax; the limits
// and the rules for field names are ours.
func checkJSON(body []byte, t reflect.Type, maxMembers int) error {
	if !utf8.Valid(body) {
		return badJSON("", "the body is not valid UTF-8")
	}
	if bytes.HasPrefix(body, []byte("\xef\xbb\xbf")) {
		return badJSON("", "the body starts with a byte order mark; leave it out")
	}
	// checkMembers finds duplicates itself, because it also refuses those in another letter case.
	c := jsonChecker{Decoder: jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true)), body: body, members: maxMembers}
	if err := c.checkValue(make([]byte, 0, maxJSONDepth*(maxJSONName+1)), t); err != nil {
		return err
	}
	if _, err := c.ReadToken(); !errors.Is(err, io.EOF) {
		return badJSON("", "something follows the JSON document")
	}
	return nil
}

// jsonChecker reads the tokens of a document. Its methods take the path of the current value, for errors. All
// paths share one buffer, so that a long path is not copied for each element below it.
type jsonChecker struct {
	*jsontext.Decoder
	body    []byte
	members int // how many more are allowed
}

// next returns the next token. It rewords the decoder's errors, which quote the body.
func (c *jsonChecker) next(path []byte) (jsontext.Token, error) {
	token, err := c.ReadToken()
	if err == nil {
		if token.Kind() == '"' && strings.ContainsRune(token.String(), 0) {
			return token, badJSON(string(path), "a string holds a NUL")
		}
		return token, nil
	}

	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		switch reason := syntax.Err.Error(); { // jsontext exports no values for these
		case strings.Contains(reason, "surrogate pair"):
			return token, badJSON(string(path), "a string holds half of a surrogate pair")
		case strings.Contains(reason, "control character"):
			return token, badJSON(string(path), "a control character in a string must be escaped")
		}
	}
	return token, badJSON(string(path), malformedJSON)
}

const malformedJSON = "the body is not well-formed JSON"

func (c *jsonChecker) checkValue(path []byte, t reflect.Type) error {
	token, err := c.next(path)
	if err != nil {
		return err
	}
	if c.StackDepth() > maxJSONDepth {
		return badJSON(string(path), "the body is nested too deeply")
	}
	switch token.Kind() {
	case '{':
		return c.checkMembers(path, t)
	case '[':
		return c.checkElements(path, elementOf(t, reflect.Slice, reflect.Array))
	case '0':
		return c.checkNumber(path, token.String())
	default:
		return nil
	}
}

// checkMembers reads the rest of an object. It refuses repeated names, and names that the type t lacks.
func (c *jsonChecker) checkMembers(path []byte, t reflect.Type) error {
	fields, seen := fieldsOf(t), map[string]bool{}
	for {
		token, err := c.next(path)
		if err != nil || token.Kind() == '}' {
			return err
		}

		name := token.String()
		field, folded := path, strings.ToLower(name)
		if len(path) > 0 {
			field = append(field, '.')
		}
		field = append(field, name...)
		fieldType, ok := fields[name]
		if fields == nil {
			fieldType, ok = elementOf(t, reflect.Map), true
		}

		c.members--
		switch {
		case c.members < 0:
			return badJSON(string(field), "the body has too many fields")
		case len(name) > maxJSONName:
			return badJSON(string(path), "a field name is too long") // do not echo the long name in the response
		case seen[folded]:
			return badJSON(string(field), "the field appears twice")
		case !ok:
			return badJSON(string(field), "unknown field; field names are case-sensitive")
		}

		seen[folded] = true
		if err := c.checkValue(field, fieldType); err != nil {
			return err
		}
	}
}

// checkElements reads the rest of an array whose elements have the type t.
func (c *jsonChecker) checkElements(path []byte, t reflect.Type) error {
	for i := 0; c.PeekKind() != ']'; i++ {
		if err := c.checkValue(fmt.Appendf(path, "[%d]", i), t); err != nil {
			return err
		}
	}
	_, err := c.next(path)
	return err
}

func (c *jsonChecker) checkNumber(path []byte, text string) error {
	if rest := c.body[c.InputOffset():]; len(rest) > 0 && isDigit(rest[0]) {
		return badJSON(string(path), malformedJSON) // a leading zero, which the decoder would blame on the next field
	}
	n, err := strconv.ParseFloat(text, 64)
	if !strings.ContainsAny(text, ".eE") && math.Abs(n) > maxJSONInteger {
		return badJSON(string(path), "the number is too large to be exact; send it as a string or a smaller one")
	}
	if err != nil {
		return badJSON(string(path), "the number is too large")
	}
	return nil
}

// jsonFieldPath removes the indexes and map keys from a path into a value of type t.
func jsonFieldPath(t reflect.Type, path string) string {
	var names []string
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '.' || r == '[' }) {
		if field := fieldsOf(t)[name]; field != nil {
			names = append(names, name)
			t = field
		} else {
			t = elementOf(t, reflect.Slice, reflect.Array, reflect.Map)
		}
	}
	return strings.Join(names, ".")
}

func badJSON(field, format string, args ...any) error {
	return NewProblem(fasthttp.StatusBadRequest, "invalid_request", field, format, args...)
}

// describeExpectedType returns a message that names the JSON type required for t.
func describeExpectedType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string is expected"
	case reflect.Bool:
		return "true or false is expected"
	case reflect.Slice, reflect.Array:
		return "an array is expected"
	case reflect.Map, reflect.Struct:
		return "an object is expected"
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return "a whole number that is not negative is expected"
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return "a whole number is expected"
	default:
		return "another type is expected"
	}
}

// knownFields holds the results of fieldsOf by type. Working them out would take a tenth of a client's update.
var knownFields sync.Map

// fieldsOf maps the JSON field names of the struct type t to their Go types. It returns nil, which allows any
// field, if t is not a struct or implements json.Unmarshaler. The caller must not change the result.
func fieldsOf(t reflect.Type) map[string]reflect.Type {
	known, ok := knownFields.Load(t)
	if !ok {
		known, _ = knownFields.LoadOrStore(t, readFields(t))
	}
	fields, _ := known.(map[string]reflect.Type)
	return fields
}

func readFields(t reflect.Type) map[string]reflect.Type {
	if t = derefType(t); t == nil || t.Kind() != reflect.Struct {
		return nil
	}
	fields := make(map[string]reflect.Type, t.NumField())
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		inlined := f.Anonymous && name == ""
		if name == "-" || inlined || !f.IsExported() {
			continue
		}
		name = cmp.Or(name, f.Name)
		fields[name] = f.Type
	}
	return fields
}

// MemberNames returns the names of the JSON members that the struct v, or the struct that v points to, has.
func MemberNames(v any) []string { return slices.Sorted(maps.Keys(fieldsOf(reflect.TypeOf(v)))) }

// derefType returns t with all pointers removed, or nil if the type implements json.Unmarshaler.
func derefType(t reflect.Type) reflect.Type {
	unmarshaler := reflect.TypeFor[json.Unmarshaler]()
	for t != nil {
		if t.Implements(unmarshaler) || reflect.PointerTo(t).Implements(unmarshaler) {
			return nil
		}
		if t.Kind() != reflect.Pointer {
			return t
		}
		t = t.Elem()
	}
	return nil
}

// elementOf returns the element type of t if t has one of the given kinds, or nil otherwise. JSON validation
// accepts any value for a nil type.
func elementOf(t reflect.Type, kinds ...reflect.Kind) reflect.Type {
	if t = derefType(t); t == nil || !slices.Contains(kinds, t.Kind()) {
		return nil
	}
	return t.Elem()
}
