package apply

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// schema is the part of an OpenAPI 3.0 Schema Object that this package uses.
type schema struct {
	Ref         string             `json:"$ref"`
	Type        string             `json:"type"`
	Format      string             `json:"format"`
	Description string             `json:"description"`
	Properties  map[string]*schema `json:"properties"`
	Additional  additionalMembers  `json:"additionalProperties"`
	Required    []string           `json:"required"`
	Items       *schema            `json:"items"`
	OneOf       []*schema          `json:"oneOf"`
	AllOf       []*schema          `json:"allOf"`
	Enum        []any              `json:"enum"`
	Minimum     *float64           `json:"minimum"`
	Maximum     *float64           `json:"maximum"`
	MaxLength   int                `json:"maxLength"`
	MaxItems    int                `json:"maxItems"`
	ReadOnly    bool               `json:"readOnly"`
	WriteOnly   bool               `json:"writeOnly"`

	storesText bool // the server stores a number or a boolean as a text
}

// additionalMembers is the schema of the values of a map. It is nil if the document has only true or false.
type additionalMembers struct{ values *schema }

// UnmarshalJSON decodes a schema, and ignores a boolean.
func (a *additionalMembers) UnmarshalJSON(data []byte) error {
	if data[0] != '{' {
		return nil
	}
	return jsonv2.Unmarshal(data, &a.values)
}

func (s *schema) isReadOnly() bool {
	return s.ReadOnly || strings.HasPrefix(s.Description, "Read-only")
}

func (s *schema) isSecret() bool {
	return s.Format == "password" || s.WriteOnly && s.Type == "string"
}

// isDuration reports whether the value is a number of seconds, or a text such as "10m".
func (s *schema) isDuration() bool {
	return s.Type == "" && (strings.Contains(s.Description, "duration") || strings.Contains(s.Description, "Lifetime"))
}

// schemas holds the named schemas of the server's OpenAPI document.
type schemas map[string]*schema

// parseSchemas reads the schemas of an OpenAPI document in JSON. encoding/json would take several times as long.
func parseSchemas(document []byte) (schemas, error) {
	var doc struct {
		Components struct {
			Schemas schemas `json:"schemas"`
		} `json:"components"`
	}
	err := jsonv2.Unmarshal(document, &doc)
	return doc.Components.Schemas, err
}

// resolve follows references. It returns an empty schema, which accepts everything, for nil.
func (all schemas) resolve(s *schema) *schema {
	for range maxDepth {
		switch {
		case s == nil:
			return &schema{}
		case s.Ref != "":
			s = all[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
		case len(s.AllOf) == 1:
			s = s.AllOf[0]
		default:
			return s
		}
	}
	return &schema{}
}

// choose returns the alternative of s that has the type of v. If there is none, it returns nil and the types
// that s accepts.
func (all schemas) choose(s *schema, v any) (*schema, []string) {
	s = all.resolve(s)
	if len(s.OneOf) == 0 {
		if s.Type == "" || s.Type == typeOf(v) || s.Type == "number" && typeOf(v) == "integer" {
			return s, nil
		}
		return nil, []string{s.Type}
	}

	var types []string
	for _, alternative := range s.OneOf {
		found, others := all.choose(alternative, v)
		if found != nil {
			return found, nil
		}
		types = append(types, others...)
	}
	return nil, types
}

// typeOf returns the OpenAPI type of a JSON value.
func typeOf(v any) string {
	switch v := v.(type) {
	case string:
		return "string"
	case bool:
		return "boolean"
	case json.Number:
		if _, err := v.Int64(); err == nil {
			return "integer"
		}
		return "number"
	case []any:
		return "array"
	case object:
		return "object"
	}
	return "null"
}

var typeNames = map[string]string{
	"string": "a text (put a number in quotes)", "boolean": "true or false", "integer": "a whole number", "number": "a number",
	"array": "a list", "object": "an object with members",
}

// keepWritable returns a copy of v, which the server has sent, with only the members that a file may have. It
// drops every secret.
func (all schemas) keepWritable(s *schema, v any) any {
	if s, _ = all.choose(s, v); s == nil {
		return v
	}
	switch v := v.(type) {
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = all.keepWritable(s.Items, item)
		}
		return items
	case object:
		members := object{}
		for name, value := range v {
			member := s.Properties[name]
			switch {
			case len(s.Properties) == 0:
				members[name] = all.keepWritable(s.Additional.values, value)
			case member == nil || member.isReadOnly():
			case !all.resolve(member).isSecret() || isSecretPlaceholder(value):
				members[name] = all.keepWritable(member, value)
			}
		}
		return members
	}
	return v
}

// checker compares one document with the schema of its kind.
type checker struct {
	schemas
	*document
	problems *Problems
}

// checkDocument reports each member of d that the schema s does not allow. It replaces references to secrets
// with *secretRef, and moves write-only options to d.options.
func (all schemas) checkDocument(d *document, s *schema, problems *Problems) {
	c := checker{all, d, problems}
	d.options = object{}
	for _, name := range slices.Sorted(maps.Keys(d.spec)) {
		if reason := d.kind.omitted[name]; reason != "" {
			c.addProblem(name, "%s", reason)
			delete(d.spec, name)
		} else if name == d.kind.key {
			c.addProblem(name, "the name at the top of the document sets this member; leave it out of spec")
		}
	}
	c.expandShortForms(s, d.spec, "")
	c.convertScalars(s, d.spec, "", false)
	c.checkMembers(s, d.spec, nil, "", false)
	for name, value := range d.spec {
		if member := all.resolve(s.Properties[name]); member.WriteOnly && !member.isSecret() {
			d.options[name] = value
			delete(d.spec, name)
		}
	}
}

func (c checker) addProblem(path, format string, args ...any) {
	c.problems.add(c.locate(path), "%s: %s", formatPath(path), fmt.Sprintf(format, args...))
}

// checkMembers checks an object. parents holds the member names that lead to it, and path is their text.
// isWhole means that the object is part of a list, so the server replaces it and does not merge it.
func (c checker) checkMembers(s *schema, members object, parents []string, path string, isWhole bool) {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		at := joinPath(path, name)
		member, isKnown := s.Properties[name]
		if !isKnown {
			member = s.Additional.values
		}

		names := append(slices.Clone(parents), name)
		switch {
		case !isKnown && s.Properties != nil:
			c.addProblem(at, "%s", suggest(name, c.listWritable(s), "there is no such member"))
		case isKnown && member.isReadOnly():
			c.addProblem(at, "only the server sets this member; leave it out")
		case c.resolve(member).isSecret() && isWhole:
			c.addProblem(at, "a file cannot set a secret inside a list; use the admin API")
		case c.resolve(member).isSecret():
			members[name] = c.readSecretRef(members[name], names, at)
		case members[name] != nil:
			c.checkValue(member, members[name], names, at, isWhole)
			if value := members[name]; !isKnown && isEmpty(value) && typeOf(value) != "object" {
				members[name] = mapEntry{value}
			}
		}
	}

	for _, name := range s.Required {
		if isWhole && members[name] == nil {
			c.addProblem(path, "the member %s is needed", name)
		}
	}
}

func (c checker) listWritable(s *schema) []string {
	names := slices.Sorted(maps.Keys(s.Properties))
	return slices.DeleteFunc(names, func(name string) bool { return s.Properties[name].isReadOnly() })
}

func (c checker) checkValue(declared *schema, v any, parents []string, path string, isWhole bool) {
	if c.resolve(declared).isDuration() {
		if _, ok := parseSeconds(v); !ok {
			c.addProblem(path, "a number of seconds or a duration such as 10m is needed")
		}
		return
	}
	if isPrivateKey(v) { // a plan would show it
		c.addProblem(path, "this is a private key; use only the public key here, and replace the pair if others can read this file")
		return
	}

	s, types := c.choose(declared, v)
	if s == nil {
		for i, name := range types {
			types[i] = typeNames[name]
		}
		c.addProblem(path, "the value must be %s", strings.Join(slices.Compact(types), " or "))
		return
	}

	switch v := v.(type) {
	case object:
		c.checkMembers(s, v, parents, path, isWhole)
	case []any:
		if s.MaxItems > 0 && len(v) > s.MaxItems {
			c.addProblem(path, "the list may have at most %d entries", s.MaxItems)
		}
		for i, item := range v {
			c.checkValue(s.Items, item, parents, indexPath(path, i), true)
		}
	case string:
		c.checkText(s, v, path)
	case json.Number:
		n, _ := v.Float64()
		if n != 0 && s.Minimum != nil && n < *s.Minimum { // the server decides whether 0 selects the default
			c.addProblem(path, "the number must be at least %s", formatNumber(*s.Minimum))
		}
		if s.Maximum != nil && n > *s.Maximum {
			c.addProblem(path, "the number must be at most %s", formatNumber(*s.Maximum))
		}
	}
}

func (c checker) checkText(s *schema, text, path string) {
	if urlPassword.MatchString(text) {
		c.addProblem(path, "%s", urlPasswordProblem)
	}
	var allowed []string
	for _, value := range s.Enum {
		if word, ok := value.(string); ok {
			allowed = append(allowed, word)
		}
	}
	if text != "" && allowed != nil && !slices.Contains(allowed, text) {
		c.addProblem(path, "the value must be one of %s", strings.Join(allowed, ", "))
	}
	if s.MaxLength > 0 && utf8.RuneCountInString(text) > s.MaxLength {
		c.addProblem(path, "the text may have at most %d characters", s.MaxLength)
	}
}
