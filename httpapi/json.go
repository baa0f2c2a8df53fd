package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/l10n"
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
	return decodeJSON(c.PostBody(), into)
}

func decodeJSON(body []byte, into any) error {
	if len(bytes.TrimLeft(body, " \t\r\n")) == 0 {
		return badJSON("", "the body is empty; send a JSON document")
	}
	w := &jsonValidator{in: body}
	if err := w.checkDocument(reflect.TypeOf(into)); err != nil {
		return err
	}
	if string(bytes.Trim(body, " \t\r\n")) == "null" {
		return badJSON("", "null is not allowed here; %s", l10n.New(describeExpectedType(reflect.TypeOf(into).Elem())))
	}
	err := json.Unmarshal(body, into)
	var kind *json.UnmarshalTypeError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &kind):
		given, _, _ := strings.Cut(kind.Value, " ") // "number 1e400" quotes what was sent
		return badJSON(jsonFieldPath(kind.Field), "the value has the type %s; %s", given, l10n.New(describeExpectedType(kind.Type)))
	default: // from a custom UnmarshalJSON, whose message may quote the value
		var p *problem
		if errors.As(err, &p) {
			return p
		}
		return badJSON("", "a value has the wrong format for its field")
	}
}

// jsonFieldPath removes the names of embedded Go structs from the dotted field path in an encoding/json
// error. It treats every name that starts with a capital letter as such a struct.
func jsonFieldPath(path string) string {
	names := slices.DeleteFunc(strings.Split(path, "."), func(name string) bool { return name != "" && name[0] >= 'A' && name[0] <= 'Z' })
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

// fieldsOf maps the JSON field names of the struct type t to their Go types. It returns nil, which allows any
// field, if t is not a struct or implements json.Unmarshaler.
func fieldsOf(t reflect.Type) map[string]reflect.Type {
	if t = derefType(t); t == nil || t.Kind() != reflect.Struct {
		return nil
	}
	fields := make(map[string]reflect.Type, t.NumField())
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "-" || f.Anonymous && name == "" || !f.IsExported() {
			continue
		}
		if name == "" {
			name = f.Name
		}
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
	if t = derefType(t); t == nil {
		return nil
	}
	for _, k := range kinds {
		if t.Kind() == k {
			return t.Elem()
		}
	}
	return nil
}
