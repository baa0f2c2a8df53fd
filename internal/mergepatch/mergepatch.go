// Package mergepatch applies JSON merge patches (RFC 7396).
package mergepatch

import (
	"encoding/json"
	"maps"
)

// Apply returns target with the patch applied, and changes neither. At any depth, an object is a map[string]any, a
// map[string]json.RawMessage or a json.RawMessage. Raw values that the patch does not enter keep their text, and so their
// numbers and their order of members.
func Apply(target, patch any) map[string]any {
	merged := map[string]any{}
	maps.Copy(merged, membersOf(target)) // anything but an object is replaced whole (RFC 7396 §2)
	for name, value := range membersOf(patch) {
		raw, _ := value.(json.RawMessage)
		switch inner := membersOf(value); {
		case value == nil || string(raw) == "null":
			delete(merged, name)
		case inner != nil:
			merged[name] = Apply(merged[name], inner)
		default:
			merged[name] = value
		}
	}
	return merged
}

// ApplyToJSON returns the JSON form of record with the patch applied.
func ApplyToJSON(record any, patch map[string]json.RawMessage) (json.RawMessage, error) {
	before, err := json.Marshal(record)
	if err != nil {
		return nil, err
	}
	return json.Marshal(Apply(json.RawMessage(before), patch))
}

// membersOf returns nil if v is no object.
func membersOf(v any) map[string]any {
	switch v := v.(type) {
	case map[string]any:
		if v == nil {
			return map[string]any{}
		}
		return v
	case map[string]json.RawMessage:
		members := make(map[string]any, len(v))
		for name, value := range v {
			members[name] = value
		}
		return members
	case json.RawMessage:
		var members map[string]json.RawMessage
		if v.Kind() == '{' && json.Unmarshal(v, &members) == nil {
			return membersOf(members)
		}
	}
	return nil
}
