package adminapi

import "encoding/json"

// mergePatch applies a JSON merge patch (RFC 7396) to target.
func mergePatch(target []byte, patch map[string]json.RawMessage) ([]byte, error) {
	members := map[string]json.RawMessage{}
	if len(target) > 0 && target[0] == '{' { // anything else is replaced whole (RFC 7396 §2)
		if err := json.Unmarshal(target, &members); err != nil {
			return nil, err
		}
	}
	for name, value := range patch {
		inner := map[string]json.RawMessage{}
		switch {
		case string(value) == "null":
			delete(members, name)
		case json.Unmarshal(value, &inner) == nil:
			merged, err := mergePatch(members[name], inner)
			if err != nil {
				return nil, err
			}
			members[name] = merged
		default:
			members[name] = value
		}
	}
	return json.Marshal(members)
}
