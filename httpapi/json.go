package httpapi

import (
	"bytes"
	"cmp"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/strictjson"
)

const (
	maxJSONDepth   = 32
	maxJSONMembers = 4096      // fields in all objects together
	maxJSONInteger = 1<<53 - 1 // RFC 7493 §2.2
)

// bodyOptions read values as encoding/json does, which writes our answers: null, for example, leaves a preset value alone.
// They allow repeated names only because findBodyFault has refused those.
var bodyOptions = json.JoinOptions(jsonv1.DefaultOptionsV1(),
	json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(false), jsonv1.ReportErrorsWithLegacySemantics(false))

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
	switch string(bytes.Trim(body, " \t\r\n")) {
	case "":
		return badJSON("", "the body is empty; send a JSON document")
	case "null":
		return badJSON("", "null is not allowed here; %s", describeExpectedType(reflect.TypeOf(into).Elem()))
	}

	if fault := findBodyFault(body, maxMembers); fault != nil {
		return badJSON(fault.Path, "%s", oauth.Fixed(fault.Reason))
	}

	err := json.Unmarshal(body, into, bodyOptions)
	if mismatch, ok := errors.AsType[*json.SemanticError](err); ok {
		return explainMismatch(mismatch, reflect.TypeOf(into))
	}
	return err
}

// findBodyFault adds the rules for which the library has no option.
func findBodyFault(body []byte, maxMembers int) *strictjson.Fault {
	mayHoldNUL, hasCapitals := bytes.Contains(body, []byte(`\u0000`)), false
	fault := strictjson.FindFault(body, maxJSONDepth, func(d *jsontext.Decoder, token jsontext.Token) string {
		switch {
		case token.Kind() == '0':
			return judgeNumber(token.String())
		case mayHoldNUL && strings.ContainsRune(token.String(), 0):
			return "a string holds a NUL"
		case !isName(d):
			return ""
		}
		name := token.String()
		hasCapitals = hasCapitals || name != strings.ToLower(name)
		if len(name) > strictjson.MaxName {
			return "a field name is too long"
		}
		if maxMembers--; maxMembers < 0 {
			return "the body has too many fields"
		}
		return ""
	})
	if fault != nil || !hasCapitals {
		return fault
	}

	// The library compares names exactly, but other readers of a map or a raw value may ignore case.
	var seen [maxJSONDepth + 1]map[string]bool // in the open object of each depth
	return strictjson.FindFault(body, maxJSONDepth, func(d *jsontext.Decoder, token jsontext.Token) string {
		if depth := d.StackDepth(); token.Kind() == '{' {
			seen[depth] = map[string]bool{}
		} else if isName(d) {
			name := strings.ToLower(token.String())
			if seen[depth][name] {
				return strictjson.Repeated
			}
			seen[depth][name] = true
		}
		return ""
	}, jsontext.AllowDuplicateNames(true))
}

// isName reports whether d has just read the name of a member.
func isName(d *jsontext.Decoder) bool {
	container, tokens := d.StackIndex(d.StackDepth())
	return container == '{' && tokens%2 == 1
}

func judgeNumber(text string) string {
	switch n, err := strconv.ParseFloat(text, 64); {
	case math.Abs(n) > maxJSONInteger && !strings.ContainsAny(text, ".eE"):
		return "the number is too large to be exact; send it as a string or a smaller one"
	case err != nil:
		return "the number is too large"
	}
	return ""
}

// explainMismatch rewords the error of decoding into the type t, because the library and custom decoders quote the value.
func explainMismatch(e *json.SemanticError, t reflect.Type) error {
	const wrongType = "the value has the type %s; %s"
	path, field := locateMember(t, e.JSONPointer)

	if inner, ok := errors.AsType[*jsonv1.UnmarshalTypeError](e.Err); ok { // of a custom decoder
		sent, _, _ := strings.Cut(inner.Value, " ")
		return badJSON(field, wrongType, sent, describeExpectedType(inner.Type))
	}
	switch {
	case errors.Is(e.Err, json.ErrUnknownName):
		return badJSON(path, "unknown field; field names are case-sensitive")
	case e.Err == nil || errors.Is(e.Err, strconv.ErrSyntax) || errors.Is(e.Err, strconv.ErrRange):
		sent := map[jsontext.Kind]string{'{': "object", '[': "array", 't': "bool", 'f': "bool"}[e.JSONKind]
		return badJSON(field, wrongType, cmp.Or(sent, e.JSONKind.String()), describeExpectedType(e.GoType))
	}
	return badJSON(path, "a value has the wrong format for its field")
}

// locateMember writes a place in a value of the type t as a path such as rules[1].labels.eu, and without its indexes and map keys.
func locateMember(t reflect.Type, at jsontext.Pointer) (path, field string) {
	for step := range at.Tokens() {
		switch t = derefType(t); {
		case t != nil && (t.Kind() == reflect.Slice || t.Kind() == reflect.Array):
			path, t = path+"["+step+"]", t.Elem()
		case t != nil && t.Kind() == reflect.Map:
			path, t = path+"."+step, t.Elem()
		default:
			path, field, t = path+"."+step, field+"."+step, fieldsOf(t)[step]
		}
	}
	return strings.TrimPrefix(path, "."), strings.TrimPrefix(field, ".")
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

// MemberNames returns the names of the JSON members that the struct v, or the struct that v points to, has.
func MemberNames(v any) []string {
	return slices.Sorted(maps.Keys(fieldsOf(derefType(reflect.TypeOf(v)))))
}

// knownFields holds the results of fieldsOf by type. Working them out would take a tenth of a client's update.
var knownFields sync.Map

// fieldsOf maps the JSON names of a struct's fields to their types, or returns nil for any other t. The caller must not change the result.
func fieldsOf(t reflect.Type) map[string]reflect.Type {
	known, _ := knownFields.Load(t)
	fields, ok := known.(map[string]reflect.Type)
	if ok || t == nil || t.Kind() != reflect.Struct {
		return fields
	}

	fields = map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if isInlined := f.Anonymous && name == ""; f.IsExported() && name != "-" && !isInlined {
			fields[cmp.Or(name, f.Name)] = f.Type
		}
	}
	knownFields.Store(t, fields)
	return fields
}

func derefType(t reflect.Type) reflect.Type {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}
