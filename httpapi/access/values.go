package access

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
)

// ParseFieldValues converts a JSON scalar or list of scalars to strings, skipping nulls. ok is false for any
// other JSON value.
func ParseFieldValues(raw json.RawMessage) (values []string, ok bool) {
	var list []json.RawMessage
	if json.Unmarshal(raw, &list) != nil {
		list = []json.RawMessage{raw}
	}
	values = []string{}
	for _, item := range list {
		var any any
		dec := json.NewDecoder(bytes.NewReader(item))
		dec.UseNumber()
		if dec.Decode(&any) != nil {
			return nil, false
		}
		switch value := any.(type) {
		case nil:
		case string:
			values = append(values, value)
		case json.Number:
			values = append(values, value.String())
		case bool:
			values = append(values, strconv.FormatBool(value))
		default:
			return nil, false
		}
	}
	return values, true
}

// NonNil replaces a nil slice with an empty one, so that it encodes as [] in JSON.
func NonNil[T any](all []T) []T {
	if all == nil {
		return []T{}
	}
	return all
}

// DecodeString decodes raw as a JSON string.
func DecodeString(raw json.RawMessage) (s string, ok bool) {
	return s, json.Unmarshal(raw, &s) == nil
}

// QuoteJSON encodes s as a JSON string.
func QuoteJSON(s string) json.RawMessage {
	out, _ := json.Marshal(s) // cannot fail for a string
	return out
}

// SanitizeName prepares caller input for an error message: it keeps 40 bytes and replaces all but printable
// ASCII.
func SanitizeName(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, s[:min(len(s), 40)])
}

// inherit is the value that WSO2 clients send to select the server's default lifetime.
const inherit = "N/A"

// ParseProperties converts the additional properties of an application key to settings.
func ParseProperties(properties map[string]json.RawMessage) (settings keymanagers.Settings, err error) {
	if properties != nil { // nil settings keep the settings of a mapped client
		settings = keymanagers.Settings{}
	}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		values, ok := ParseFieldValues(properties[name])
		if !ok {
			return nil, InvalidField("additional_properties."+name, "must be a string, a number, a boolean or a list of them")
		}
		if values = slices.DeleteFunc(values, func(s string) bool { return s == "" || s == inherit }); len(values) > 0 {
			settings[name] = values
		}
	}
	return settings, nil
}

// PropertiesOf returns the settings of an application key in their JSON form.
func PropertiesOf(k *state.ApplicationKey) map[string]any {
	properties := map[string]any{}
	for _, s := range k.GetSettings() {
		properties[s.GetName()] = s.GetValues()
		if len(s.GetValues()) == 1 {
			properties[s.GetName()] = s.GetValues()[0]
		}
	}
	return properties
}

// ConsumerKeyOf returns the client ID of an application key, or "" until its client exists.
func ConsumerKeyOf(k *state.ApplicationKey) string {
	if k.HasClient() {
		return k.GetConsumerKey()
	}
	return ""
}

// ApplicationID returns id, or a 400 error for the field if it cannot be the ID of an application.
func ApplicationID(field, id string) (string, error) {
	const maxLength = 64
	if id == "" || len(id) > maxLength {
		return "", InvalidField(field, "the ID of an application is needed")
	}
	return id, nil
}
