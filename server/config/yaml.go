package config

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"
)

// maxFile limits the size of a configuration file, in bytes.
const maxFile = 1 << 20

// fileValue is a value from the configuration file, with its location.
type fileValue struct {
	value reflect.Value
	where string
}

// fileParser parses one YAML document according to a schema.
type fileParser struct {
	name   string
	schema schema
	byKey  map[string]setting
	lines  map[string]int // line of each key that was seen, for duplicates
	values map[string]fileValue
	errs   Errors
}

// parseYAML reads the text of a configuration file. Every key is checked, known
// or not, so that one run shows all mistakes.
func parseYAML(name string, text []byte, s schema) (map[string]fileValue, Errors) {
	f := &fileParser{name: name, schema: s, byKey: map[string]setting{}, lines: map[string]int{}, values: map[string]fileValue{}}
	for _, st := range s.settings {
		f.byKey[st.Key] = st
	}

	if onlyComments(text) {
		return f.values, nil
	}

	var document yaml.Node
	if err := yaml.Load(text, &document); err != nil {
		return nil, Errors{syntaxError(name, err)}
	}
	root := &document
	if root.Kind == yaml.DocumentNode && len(root.Content) == 1 {
		root = root.Content[0]
	}

	switch {
	case root.Kind == 0 || root.Kind == yaml.DocumentNode, root.Kind == yaml.ScalarNode && root.ShortTag() == "!!null":
		return f.values, nil // "---" and nothing else
	case root.Kind != yaml.MappingNode:
		f.addError(root, "", "is not a list of settings", "write 'key: value' lines; 'keyraft config example' shows them")
		return nil, f.errs
	}
	f.readMapping(root, "")
	return f.values, f.errs
}

// onlyComments reports whether text has only comments and blank lines. The YAML library would treat that as
// an error.
func onlyComments(text []byte) bool {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' {
			return false
		}
	}
	return true
}

// syntaxError converts a YAML parser error to an Error with the line number.
func syntaxError(name string, err error) *Error {
	e := &Error{Where: name, Problem: "is not valid YAML", Fix: "compare it with 'keyraft config example'"}
	if load, ok := errors.AsType[*yaml.LoadError](err); ok {
		if load.Mark.Line > 0 {
			e.Where = fmt.Sprintf("%s:%d", name, load.Mark.Line)
		}
		if load.Message != "" && !strings.Contains(load.Message, "'") { // quoted parts come from the file and may be secret
			e.Problem += ": " + oneLine(load.Message)
		}
	}
	return e
}

func (f *fileParser) locationOf(n *yaml.Node) string { return fmt.Sprintf("%s:%d", f.name, n.Line) }

func (f *fileParser) addError(n *yaml.Node, key, problem, fix string) {
	f.errs = append(f.errs, &Error{Where: f.locationOf(n), Key: key, Problem: problem, Fix: fix})
}

// readMapping reads the key-value pairs of one YAML level. prefix is "" or a section such as "raft.".
func (f *fileParser) readMapping(n *yaml.Node, prefix string) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, value := n.Content[i], n.Content[i+1]
		if name.Kind != yaml.ScalarNode || name.Style&yaml.TaggedStyle != 0 || name.ShortTag() == "!!merge" {
			f.addError(name, strings.TrimSuffix(prefix, "."), "has a key that is not plain text", "write 'key: value' lines without tags, anchors and merges")
			continue
		}
		key := prefix + name.Value
		if line, ok := f.lines[key]; ok {
			f.addError(name, truncateLine(key), fmt.Sprintf("is set twice, first in line %d", line), "keep one of the two")
			continue
		}
		f.lines[key] = name.Line
		if st, ok := f.byKey[key]; ok {
			f.readSetting(st, value)
			continue
		}
		if _, ok := f.schema.sections[key]; ok {
			f.readSection(key, value)
			continue
		}
		f.reportUnknown(name, key)
	}
}

func (f *fileParser) readSection(key string, value *yaml.Node) {
	switch {
	case value.Kind == yaml.MappingNode:
		f.readMapping(value, key+".")
	case value.Kind == yaml.ScalarNode && value.ShortTag() == "!!null":
		// a section whose settings are all commented out
	default:
		f.addError(value, key, "is a section, not a value", "write its settings on indented lines below it")
	}
}

// readSetting parses and stores the value of a known key.
func (f *fileParser) readSetting(st setting, n *yaml.Node) {
	var v reflect.Value
	switch {
	case n.Kind == yaml.SequenceNode && st.Type == "list":
		items := make([]string, 0, len(n.Content))
		for _, item := range n.Content {
			text, ok := f.readScalar(st.Key, item)
			if !ok {
				return
			}
			items = append(items, text)
		}
		v = reflect.ValueOf(items)
	case n.Kind == yaml.SequenceNode || n.Kind == yaml.MappingNode:
		f.addError(n, st.Key, "takes one "+st.Type+", not several", "write 'key: value' on one line")
		return
	default:
		text, ok := f.readScalar(st.Key, n)
		if !ok {
			return
		}
		var err error
		if v, err = st.parse(text); err != nil {
			problem, fix := quoteProblem(st, text, err)
			f.addError(n, st.Key, problem, fix)
			return
		}
	}

	f.values[st.Key] = fileValue{value: v, where: f.locationOf(n)}
}

// readScalar returns the text of a YAML scalar. For any other node it records an error and returns false.
func (f *fileParser) readScalar(key string, n *yaml.Node) (string, bool) {
	switch {
	case n.Kind == yaml.AliasNode || n.Anchor != "":
		f.addError(n, key, "uses an anchor or alias", "write the value out")
	case n.Kind != yaml.ScalarNode:
		f.addError(n, key, "has a value inside a value", "write plain text")
	case n.Style&yaml.TaggedStyle != 0:
		f.addError(n, key, "has a YAML tag", "write plain text, without '!'")
	case n.ShortTag() == "!!null":
		f.addError(n, key, "has no value", `give one, write "" for the empty text, or delete the line`)
	default:
		return n.Value, true
	}
	return "", false
}

// reportUnknown records an error for an unknown key and suggests the closest known key.
func (f *fileParser) reportUnknown(n *yaml.Node, key string) {
	known := slices.Sorted(maps.Keys(f.byKey))
	known = append(known, slices.Sorted(maps.Keys(f.schema.sections))...)
	best := ClosestMatch(key, known)
	if best == "" { // right name, wrong section
		leaf := key[strings.LastIndexByte(key, '.')+1:]
		for _, k := range known {
			if strings.HasSuffix(k, "."+leaf) || k == leaf {
				best = k
				break
			}
		}
	}
	fix := "'keyraft config example' lists the settings"
	if best != "" {
		fix = "did you mean " + best + "?"
	}
	f.addError(n, truncateLine(key), "is not a setting", fix)
}

// quoteProblem splits a parse error into a problem, such as `"abc" is not a size`, and a fix. It omits secret
// values.
func quoteProblem(st setting, text string, err error) (problem, fix string) {
	problem, fix, _ = strings.Cut(err.Error(), "; ")
	if st.Type == "secret" {
		return problem, fix
	}
	return fmt.Sprintf("%q %s", truncateLine(text), problem), fix
}

// truncateLine shortens untrusted text to one short line for an error message.
func truncateLine(text string) string {
	const most = 80
	text = oneLine(text)
	if len(text) > most {
		text = strings.ToValidUTF8(text[:most], "") + "…"
	}
	return text
}

// oneLine replaces line breaks and other control characters.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, "\uFFFD"))
}
