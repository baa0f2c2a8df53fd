package claims

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/tokens"
)

// node is a claim under construction: an encoded value, or else an object with children. A value is decoded only
// if a second rule writes to it.
type node struct {
	name, value string
	children    []node
}

func (n *node) find(name string) *node {
	for i := range n.children {
		if n.children[i].name == name {
			return &n.children[i]
		}
	}
	return nil
}

// child makes n an object, and returns its member of this name, which it adds if needed.
func (n *node) child(name string) *node {
	if value := n.value; value != "" {
		n.value = ""
		n.mergeMembers(value)
	}
	if found := n.find(name); found != nil {
		return found
	}
	n.children = append(n.children, node{name: name})
	return &n.children[len(n.children)-1]
}

// merge writes a JSON value to n. Objects merge and lists join; otherwise the new value wins.
func (n *node) merge(value string) {
	switch {
	case value[0] == '{' && (len(n.children) > 0 || strings.HasPrefix(n.value, "{")):
		n.mergeMembers(value)
	case value[0] == '[' && strings.HasPrefix(n.value, "["):
		n.value = joinList(append(splitList(n.value), splitList(value)...))
	default:
		n.value = value
		n.children = nil
	}
}

func (n *node) mergeMembers(object string) {
	var members map[string]json.RawMessage
	_ = json.Unmarshal([]byte(object), &members) // any other value has none
	for _, name := range slices.Sorted(maps.Keys(members)) {
		n.child(name).merge(string(members[name]))
	}
}

// encode returns the children of n as claims, or nil if there are none.
func (n *node) encode() []tokens.Claim {
	if len(n.children) == 0 {
		return nil
	}
	claims, text := make([]tokens.Claim, len(n.children)), make([]byte, 0, 128)
	for i := range n.children {
		start := len(text)
		text = n.children[i].appendJSON(text)
		claims[i] = tokens.Claim{Name: n.children[i].name, JSON: text[start:len(text):len(text)]}
	}
	return claims
}

func (n *node) appendJSON(dst []byte) []byte {
	if len(n.children) == 0 {
		return append(dst, n.value...)
	}
	return tokens.AppendObject(dst, n.encode())
}

// splitList returns the items of a JSON list. Any other value is its own only item.
func splitList(value string) (items []string) {
	var list []json.RawMessage
	if value[0] != '[' || json.Unmarshal([]byte(value), &list) != nil {
		return []string{value}
	}
	for _, item := range list {
		items = append(items, string(item))
	}
	return items
}

// joinList returns a JSON list of the distinct items.
func joinList(items []string) string {
	seen := map[string]bool{}
	isRepeated := func(item string) bool {
		wasSeen := seen[item]
		seen[item] = true
		return wasSeen
	}
	return "[" + strings.Join(slices.DeleteFunc(items, isRepeated), ",") + "]"
}

func quote(text string) string {
	encoded, _ := json.Marshal(text) // a string always encodes
	return string(encoded)
}

// unquote returns the content of a JSON string, and any other value as it is.
func unquote(value string) string {
	text := value
	_ = json.Unmarshal([]byte(value), &text)
	return text
}
