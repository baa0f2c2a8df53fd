package scim

import (
	"bytes"
	"cmp"
	"encoding/json/v2"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

const (
	corePrefix    = "urn:ietf:params:scim:schemas:core:2.0:"
	enterpriseURN = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"
	messagePrefix = "urn:ietf:params:scim:api:messages:2.0:"

	maxName = 255 // bytes of a userName, a group's displayName or an externalId
)

// Kind is a resource type (RFC 7643 §6).
type Kind struct {
	Endpoint string // such as "/Users"

	name     string
	required string
	core     schema
	root     *attribute
}

// The resource types.
var (
	Users  = newKind("userName", userSchema, enterpriseSchema)
	Groups = newKind("displayName", groupSchema)
)

func newKind(required string, core schema, extensions ...schema) *Kind {
	root := complexOf(core.name, core.description, slices.Concat(commonAttributes, core.attributes)...)
	for _, e := range extensions {
		root.children = append(root.children, complexOf(e.urn, e.description, e.attributes...))
	}
	return &Kind{Endpoint: "/" + core.name + "s", name: core.name, required: required, core: core, root: root}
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

func (a *attribute) isReadOnly() bool { return a.mutability == readOnly }

// trimURN returns a path in lower case, without the URN of the core schema.
func (a *attribute) trimURN(path string) string {
	return trimSchema(strings.ToLower(path), corePrefix+a.name)
}

// trimSchema removes a schema's URN from the start of a path in lower case. Some clients put a dot after it, not a colon.
func trimSchema(path, urn string) string {
	if rest, ok := strings.CutPrefix(path, strings.ToLower(urn)); ok && strings.IndexAny(rest, ":.") == 0 {
		return rest[1:]
	}
	return path
}

// resolve returns the attributes from below a to the one that path names (RFC 7644 §3.10), or nil.
func (a *attribute) resolve(path string) (chain []*attribute) {
	path = a.trimURN(path)
	if c := a.child(path); c != nil {
		return []*attribute{c}
	}
	if extension := a.child(enterpriseURN); extension != nil { // Entra leaves its URN out for the manager
		if chain = extension.resolve(trimSchema(path, enterpriseURN)); chain != nil {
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
// parts. It returns nil if nothing is left. Beside the error for a group's members, it returns the valid ones.
func (a *attribute) normalize(value any) (any, error) {
	if a.name == "members" {
		return a.normalizeMembers(value)
	}
	if !a.multiValued {
		return a.normalizeOne(value)
	}
	var items []any
	for _, sent := range listOf(value) {
		item, err := a.normalizeOne(sent)
		if err != nil {
			return nil, err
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

func (a *attribute) normalizeMembers(value any) (_ any, refusal error) {
	var items []any
	for _, sent := range listOf(value) {
		item, err := a.normalizeOne(sent)
		switch {
		case err != nil:
		case textOf(objectOf(item)["value"]) == "":
			err = invalidValue.With("each member needs the id of a user as its value")
		case strings.EqualFold(textOf(memberOf(objectOf(sent), "operation")), "delete"): // SCIM 1.1
			err = invalidValue.With("a member has no operation; use the op remove")
		default:
			items = append(items, item)
		}
		refusal = cmp.Or(refusal, err)
	}
	return orNil(items), refusal
}

func (a *attribute) normalizeOne(value any) (any, error) {
	value = a.undoVendorForm(value)
	if value == nil {
		return nil, nil
	}

	if a.children == nil {
		if !a.accepts(value) {
			return nil, invalidValue.Withf("%s needs a value of the type %s", a.name, a.dataType)
		}
		return value, nil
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

// undoVendorForm converts a value that is against the RFC but has only one reading. Entra sends a boolean as text, a
// manager as a bare ID, and older jobs every value as [{"value": …}]. Templates, such as OneLogin's, leave "" for what a
// person lacks, and numbers where texts belong.
func (a *attribute) undoVendorForm(value any) any {
	isSimple, isBoolean := a.children == nil, a.dataType == typeBoolean
	switch v := value.(type) {
	case []any:
		if len(v) == 1 {
			return a.undoVendorForm(v[0])
		}
	case Object:
		if inner := cmp.Or(memberOf(v, "value"), memberOf(v, a.name)); isSimple && inner != nil {
			return a.undoVendorForm(inner)
		}
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<53 { // an exact integer
			return a.undoVendorForm(strconv.FormatInt(int64(v), 10))
		}
	case string:
		isText := isSimple && a.dataType == typeString && a.name != "password"
		switch truth, err := strconv.ParseBool(strings.ToLower(v)); {
		case v == "" && !isText:
			return nil
		case isBoolean && err == nil:
			return truth
		case a.child("value") != nil:
			return Object{"value": v}
		}
	}
	return value
}

// Decode parses a request body.
func Decode(body []byte) (Object, error) {
	var doc Object
	if json.Unmarshal(bytes.TrimPrefix(body, []byte("\uFEFF")), &doc) != nil || doc == nil {
		return nil, invalidSyntax.With("the body must be one JSON object in UTF-8, without repeated names")
	}
	return doc, nil
}

// parseResource reads the body of a POST or PUT. The URL already says what it is, so schemas may be missing or name a
// draft, but nothing else of SCIM.
func (k *Kind) parseResource(body Object) (doc Object, err error) {
	schemas := listOf(memberOf(body, "schemas"))
	names := func(prefix string) bool {
		return slices.ContainsFunc(schemas, func(s any) bool { return strings.HasPrefix(strings.ToLower(textOf(s)), strings.ToLower(prefix)) })
	}
	if !names(k.core.urn) && (names(corePrefix) || names(messagePrefix)) {
		return nil, invalidSyntax.Withf("schemas must list %s", k.core.urn)
	}
	if body, err = k.flatten(body); err != nil {
		return nil, err
	}
	for name, value := range body {
		if k.root.isActive(name) && value != nil && k.root.child("active").undoVendorForm(value) == nil { // it may be meant as a deactivation
			return nil, errActive
		}
		if k.root.misplacesDeactivation(name, value) {
			return nil, errMisplacedActive
		}
	}
	return k.normalize(body)
}

// findLossOfAccess returns the part of a PUT that ends access, or nil. doc is the parsed body, or nil if that was refused.
func (k *Kind) findLossOfAccess(body, doc Object) edit {
	if k == Groups && doc != nil {
		return keepOnly(doc["members"])
	}
	for _, attributes := range []Object{body, objectOf(memberOf(body, k.core.urn))} {
		for name, value := range attributes {
			if k.root.isActive(name) && k.root.child("active").undoVendorForm(value) == false {
				return deactivate
			}
			if k == Groups && k.root.trimURN(name) == "members" {
				if members, err := k.root.child("members").normalize(value); err == nil || members != nil {
					return keepOnly(members)
				}
			}
		}
	}
	return nil
}

// isActive reports whether path names the attribute active of a.
func (a *attribute) isActive(path string) bool {
	return a.trimURN(path) == "active" && a.child("active") != nil
}

// misplacesDeactivation reports whether a value sets active to false in the enterprise extension. To ignore that like other
// unknown attributes would tell the source that she has left.
func (a *attribute) misplacesDeactivation(path string, value any) bool {
	if strings.EqualFold(path, enterpriseURN) {
		path, value = enterpriseURN+":active", memberOf(objectOf(value), "active")
	}
	misplaced := !a.isActive(path) && a.isActive(trimSchema(strings.ToLower(path), enterpriseURN))
	return misplaced && a.child("active").undoVendorForm(value) == false
}

var (
	errActive          = invalidValue.With("active needs a value of the type boolean")
	errMisplacedActive = invalidPath.With("active belongs to the core schema; send it without the URN of the extension")
)

// flatten returns the attributes of a resource, some of which may stand below the core schema's URN as if it were an extension.
func (k *Kind) flatten(sent Object) (Object, error) {
	flat := maps.Clone(sent)
	maps.DeleteFunc(flat, func(name string, _ any) bool { return strings.EqualFold(name, k.core.urn) })
	for name, value := range objectOf(memberOf(sent, k.core.urn)) {
		if _, exists := flat[name]; exists {
			return nil, invalidSyntax.Withf("%.100s is given twice", name)
		}
		flat[name] = value
	}
	return flat, nil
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
