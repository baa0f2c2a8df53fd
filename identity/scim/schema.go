package scim

import (
	"slices"
	"strings"
	"unicode"

	"github.com/elimity-com/scim/schema"
	"github.com/go-json-experiment/json"
)

const (
	corePrefix      = "urn:ietf:params:scim:schemas:core:2.0:"
	extensionPrefix = "urn:ietf:params:scim:schemas:extension:"
	enterpriseURN   = extensionPrefix + "enterprise:2.0:User"
	messagePrefix   = "urn:ietf:params:scim:api:messages:2.0:"

	maxName = 255 // bytes of a userName, a group's displayName or an externalId
)

// Kind is a resource type (RFC 7643 §6).
type Kind struct {
	Endpoint string // such as "/Users"

	name     string
	required string
	core     schema.Schema
	root     *attribute
}

// The resource types.
var (
	Users  = newKind("User", "userName", schema.CoreUserSchema(), schema.ExtensionEnterpriseUser())
	Groups = newKind("Group", "displayName", schema.CoreGroupSchema())
)

// attribute is a node of a schema. The resource and its extension count as complex attributes, as they are in JSON.
type attribute struct {
	schema.CoreAttribute
	name     string
	children []*attribute
}

func newKind(name, required string, core schema.Schema, extensions ...schema.Schema) *Kind {
	common := append(schema.CommonAttributes(), schema.SchemasAttributes().WithMutability(schema.AttributeMutabilityReadOnly()))
	root := &attribute{name: name, children: attributesOf(append(common, core.Attributes...))}
	for _, e := range extensions {
		root.children = append(root.children, &attribute{name: e.ID, children: attributesOf(e.Attributes)})
	}
	return &Kind{Endpoint: "/" + name + "s", name: name, required: required, core: core, root: root}
}

func attributesOf(all schema.Attributes) (nodes []*attribute) {
	for _, a := range all {
		nodes = append(nodes, &attribute{a, a.Name(), attributesOf(a.SubAttributes())})
	}
	return nodes
}

// child returns the sub-attribute with this name in any letter case, or nil.
func (a *attribute) child(name string) *attribute {
	for _, c := range a.children {
		if strings.EqualFold(c.name, name) {
			return c
		}
	}
	return nil
}

func (a *attribute) isReadOnly() bool { return a.Mutability() == "readOnly" }

// trimURN returns a path in lower case, without the URN of the core schema.
func (a *attribute) trimURN(path string) string {
	return strings.TrimPrefix(strings.ToLower(path), strings.ToLower(corePrefix+a.name+":"))
}

// resolve returns the attributes from below a to the one that path names (RFC 7644 §3.10), or nil.
func (a *attribute) resolve(path string) (chain []*attribute) {
	path = a.trimURN(path)
	if c := a.child(path); c != nil {
		return []*attribute{c}
	}
	if extension := a.child(enterpriseURN); extension != nil { // Entra leaves its URN out for the manager
		if chain = extension.resolve(strings.TrimPrefix(path, strings.ToLower(enterpriseURN+":"))); chain != nil {
			return append([]*attribute{extension}, chain...)
		}
	}
	for name := range strings.SplitSeq(path, ".") {
		if a = a.child(name); a == nil {
			return nil
		}
		chain = append(chain, a)
	}
	return chain
}

// normalize checks a value, and returns a copy in the form of RFC 7643 without unknown, read-only and unassigned
// parts. It returns nil if nothing is left.
func (a *attribute) normalize(value any) (any, error) {
	if !a.MultiValued() {
		return a.normalizeOne(value)
	}
	var items []any
	for _, sent := range listOf(value) {
		item, err := a.normalizeOne(sent)
		if err != nil {
			return nil, err
		}
		if a.name == "members" && textOf(objectOf(item)["value"]) == "" {
			return nil, invalidValue.With("each member needs the id of a user as its value")
		}
		if item != nil {
			items = append(items, item)
		}
	}
	if first := slices.IndexFunc(items, isPrimary); slices.ContainsFunc(items[first+1:], isPrimary) {
		return nil, invalidValue.Withf("only one value of %s may be primary", a.name)
	}
	return orNil(items), nil
}

func (a *attribute) normalizeOne(value any) (any, error) {
	value = a.undoVendorForm(value)
	if value == nil {
		return nil, nil
	}
	if a.children == nil {
		checked, fault := a.ValidateSingular(value)
		if fault != nil {
			return nil, invalidValue.Withf("%s needs a value of the type %s", a.name, a.AttributeType())
		}
		return checked, nil
	}
	sent, ok := value.(Object)
	if !ok {
		return nil, invalidValue.Withf("a value of %s must be an object", a.name)
	}
	out := Object{}
	for name, value := range sent {
		c := a.child(a.trimURN(name))
		if c == nil || c.isReadOnly() {
			continue
		}
		value, err := c.normalize(value)
		switch {
		case err != nil:
			return nil, err
		case value != nil && out[c.name] != nil:
			return nil, invalidSyntax.Withf("%s is given twice; names are not case-sensitive", c.name)
		case value != nil:
			out[c.name] = value
		}
	}
	return orNil(out), nil
}

// undoVendorForm converts the values that Entra sends against the RFC: a boolean as text, and a manager as a bare ID or
// in a list.
func (a *attribute) undoVendorForm(value any) any {
	switch v := value.(type) {
	case string:
		lower := strings.ToLower(v)
		switch {
		case a.name == "manager" && v == "":
			return nil
		case a.name == "manager":
			return Object{"value": v}
		case a.AttributeType() == "boolean" && (lower == "true" || lower == "false"):
			return lower == "true"
		}
	case []any:
		if a.name == "manager" && len(v) == 1 {
			return v[0]
		}
	}
	return value
}

// Decode parses a request body.
func Decode(body []byte) (Object, error) {
	var doc Object
	if json.Unmarshal(body, &doc) != nil || doc == nil {
		return nil, invalidSyntax.With("the body must be one JSON object in UTF-8, without repeated names")
	}
	return doc, nil
}

func checkSchemas(body Object, urn string) error {
	if !slices.ContainsFunc(listOf(memberOf(body, "schemas")), func(s any) bool { return strings.EqualFold(textOf(s), urn) }) {
		return invalidSyntax.Withf("schemas must list %s", urn)
	}
	return nil
}

func (k *Kind) parseResource(body Object) (Object, error) {
	if err := checkSchemas(body, k.core.ID); err != nil {
		return nil, err
	}
	return k.normalize(body)
}

func (k *Kind) normalize(sent Object) (Object, error) {
	value, err := k.root.normalize(sent)
	if err != nil {
		return nil, err
	}
	doc := objectOf(value)
	if strings.TrimSpace(textOf(doc[k.required])) == "" {
		return nil, invalidValue.Withf("%s is required", k.required)
	}
	isControl := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) }
	for _, name := range []string{k.required, "externalId"} {
		if text := textOf(doc[name]); len(text) > maxName || strings.ContainsFunc(text, isControl) {
			return nil, invalidValue.Withf("%s may have at most %d bytes, without control characters", name, maxName)
		}
	}
	return doc, nil
}

// memberOf returns the member of a message with this name in any letter case, or nil.
func memberOf(message Object, name string) any {
	for key, value := range message {
		if strings.EqualFold(key, name) {
			return value
		}
	}
	return nil
}

func textOf(value any) string {
	text, _ := value.(string)
	return text
}

func objectOf(value any) Object {
	object, _ := value.(Object)
	return object
}

// listOf returns the items of a list, or a single value as the only item.
func listOf(value any) []any {
	if list, ok := value.([]any); ok || value == nil {
		return list
	}
	return []any{value}
}

func isPrimary(item any) bool { return objectOf(item)["primary"] == true }

// orNil returns nil for an empty list or object, which count as unassigned (RFC 7643 §2.5).
func orNil[T []any | Object](value T) any {
	if len(value) == 0 {
		return nil
	}
	return value
}

// assign sets an attribute, or removes it if value is nil.
func assign(doc Object, name string, value any) {
	if doc[name] = value; value == nil {
		delete(doc, name)
	}
}
