package importer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Members holds the members of a JSON object, or the columns of a table, and remembers which of them a converter
// has read. All others go into the report, unless they are known to be harmless. So a member that nobody has thought
// of cannot vanish. A nil value has no members.
type Members map[string]*member

type member struct {
	value    json.RawMessage
	read     bool
	repeated bool // an earlier member has the same name and another value
}

// Harmless lists members whose loss changes neither tokens nor who gets them. An entry is a name, a prefix
// followed by *, or NAME=VALUE if only that value is harmless. Members without content need no entry.
type Harmless []string

func (h Harmless) covers(name, value string) bool {
	var compact bytes.Buffer
	if json.Compact(&compact, []byte(value)) == nil { // exports differ in the spaces of their lists
		value = compact.String()
	}
	return slices.ContainsFunc(h, func(entry string) bool {
		pattern, only, hasValue := strings.Cut(entry, "=")
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		matches := name == pattern || isPrefix && strings.HasPrefix(name, prefix)
		return matches && (!hasValue || only == value)
	})
}

// UnmarshalJSON reads an object. Of several members with one name, the last counts.
func (m *Members) UnmarshalJSON(text []byte) error {
	*m = Members{}
	tokens := json.NewDecoder(bytes.NewReader(text))
	if first, _ := tokens.Token(); first != json.Delim('{') {
		return errors.New("it must be an object")
	}
	for tokens.More() {
		name, err := tokens.Token()
		next := &member{}
		if err = errors.Join(err, tokens.Decode(&next.value)); err != nil {
			return err
		}
		key, _ := name.(string)
		if earlier := (*m)[key]; earlier != nil {
			next.repeated = earlier.repeated || !bytes.Equal(earlier.value, next.value)
		}
		(*m)[key] = next
	}
	return nil
}

// Set adds or replaces a member.
func (m Members) Set(name, text string) {
	value, _ := json.Marshal(text) // a string always encodes
	m[name] = &member{value: value}
}

// Text reads a member as a text. Other values keep their JSON form, but null and a missing member give "".
func (m Members) Text(name string) string {
	if m[name] == nil {
		return ""
	}
	m[name].read = true
	return textOf(m[name].value)
}

// IsOn reads a member and reports whether it is true, as a boolean or as a text.
func (m Members) IsOn(name string) bool { return strings.EqualFold(m.Text(name), "true") }

// Read returns a member as a T. A member of another type gives the zero value and stays unread.
func Read[T any](m Members, name string) T {
	var value, zero T
	if m[name] == nil || json.Unmarshal(m[name].value, &value) != nil {
		return zero
	}
	m[name].read = true
	return value
}

func textOf(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// ListGaps returns a gap for each member that was neither read nor is harmless, and for each repeated one. noun says
// what a member is called, such as "the column". No gap quotes a value, which may be a secret.
func (m Members) ListGaps(noun string, harmless Harmless) (gaps []Gap) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if m[name].repeated {
			gaps = append(gaps, Gap{fmt.Sprintf("%s %.100q is repeated, and only the last counts", noun, name), "merge them if you need both"})
		}
		if m[name].read {
			continue
		}
		if value := textOf(m[name].value); !isBlank(value) && !harmless.covers(name, value) {
			gaps = append(gaps, Gap{fmt.Sprintf("%s %.100q is not converted", noun, name), "check what it does at the old server, and set the same by hand"})
		}
	}
	return gaps
}

// isBlank reports whether a text is empty, or is JSON without content.
func isBlank(text string) bool { return strings.Trim(text, "[]{} \t\r\n") == "" }

// AccountFor reports the members that the row's conversion has left over. See Members.ListGaps.
func (r *Row) AccountFor(members Members, noun string, harmless Harmless) {
	for _, gap := range members.ListGaps(noun, harmless) {
		r.NoteGap(gap.What, gap.Fix)
	}
}

// maxNesting limits the depth of objects, because Decode parses the text once for each level.
const maxNesting = 64

// Decode reads JSON into the struct or list that record points to, as leniently as Java servers do: numbers and
// booleans may be texts and the reverse, a single value may stand for a list, and null means absent. Names match
// without regard to case. A struct with the method SetDefaults gets it called first.
//
// The members that a struct has no field for go to its field Rest, of the type Members. If it has none, they go to the
// nearest struct around it, under their path. An error names the member's place, but never its value.
func Decode(text []byte, record any) error {
	if !json.Valid(text) {
		return json.Unmarshal(text, new(any)) // for the reason
	}
	return place{rest: Members{}}.decode(bytes.TrimSpace(text), reflect.ValueOf(record).Elem())
}

// place is a position in a JSON text.
type place struct {
	path   string  // from the top, for errors
	prefix string  // from the owner of rest, without indexes
	rest   Members // of the nearest struct that has the field Rest
	depth  int
}

func (p place) enter(name string) place {
	return place{fmt.Sprintf("%s.%.64s", p.path, name), p.prefix + name + ".", p.rest, p.depth + 1}
}

func (p place) fail(want string) error { return fmt.Errorf("$%s must be %s", p.path, want) }

func (p place) decode(text json.RawMessage, into reflect.Value) error {
	if string(text) == "null" {
		return nil
	}

	switch into.Kind() {
	case reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		return p.decode(text, into.Elem())
	case reflect.String:
		if text[0] == '{' || text[0] == '[' {
			return p.fail("a text")
		}
		into.SetString(textOf(text))
	case reflect.Bool:
		value, err := strconv.ParseBool(textOf(text))
		if err != nil {
			return p.fail("true or false")
		}
		into.SetBool(value)
	case reflect.Int64:
		value, err := strconv.ParseInt(textOf(text), 10, 64)
		if err != nil {
			return p.fail("a whole number")
		}
		into.SetInt(value)
	case reflect.Slice:
		return p.decodeList(text, into)
	default:
		return p.decodeObject(text, into)
	}
	return nil
}

func (p place) decodeList(text json.RawMessage, into reflect.Value) error {
	var items []json.RawMessage
	if json.Unmarshal(text, &items) != nil {
		items = []json.RawMessage{text}
	}
	into.Set(reflect.MakeSlice(into.Type(), len(items), len(items)))
	for i, item := range items {
		inner := p
		inner.path += fmt.Sprintf("[%d]", i)
		if err := inner.decode(item, into.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

func (p place) decodeObject(text json.RawMessage, into reflect.Value) error {
	var members Members
	switch {
	case p.depth > maxNesting:
		return p.fail("nested less deeply")
	case members.UnmarshalJSON(text) != nil:
		return p.fail("an object")
	case into.Type() == reflect.TypeFor[Members]():
		into.Set(reflect.ValueOf(members))
		return nil
	case into.Kind() == reflect.Map:
		into.Set(reflect.MakeMap(into.Type()))
	case into.FieldByName("Rest").IsValid():
		p.rest = Members{}
		p.prefix = ""
		into.FieldByName("Rest").Set(reflect.ValueOf(p.rest))
	}

	if record, ok := into.Addr().Interface().(interface{ SetDefaults() }); ok {
		record.SetDefaults()
	}

	for _, name := range slices.Sorted(maps.Keys(members)) {
		found, err := p.decodeMember(name, members[name].value, into)
		switch {
		case err != nil:
			return err
		case members[name].repeated && found:
			p.rest[p.prefix+name] = &member{read: true, repeated: true}
		case !found && !isBlank(textOf(members[name].value)): // a blank one must not hide that of another list item
			p.rest[p.prefix+name] = members[name]
		}
	}
	return nil
}

// decodeMember stores a member in a map or struct. found is false if the struct has no field for it.
func (p place) decodeMember(name string, text json.RawMessage, into reflect.Value) (found bool, err error) {
	if into.Kind() == reflect.Map {
		value := reflect.New(into.Type().Elem()).Elem()
		err = p.enter(name).decode(text, value)
		into.SetMapIndex(reflect.ValueOf(name), value)
		return true, err
	}
	field := into.FieldByNameFunc(func(field string) bool { return field != "Rest" && strings.EqualFold(field, name) })
	if !field.CanSet() {
		return false, nil
	}
	return true, p.enter(name).decode(text, field)
}
