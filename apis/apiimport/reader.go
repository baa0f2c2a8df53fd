package apiimport

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

const (
	// maxValues limits the keys and values of a document, and with them the memory for its tree.
	maxValues = 2_000_000
	// maxWork limits the values that a conversion visits. Aliases and references count each time they are followed.
	maxWork = 2_000_000
	// maxHops limits a chain of references or merge keys.
	maxHops = 32
)

// reader gives access to a document without expanding its aliases. After the first error, all values are empty.
type reader struct {
	root    value
	objects map[*yaml.Node]object
	fileOf  map[*yaml.Node]string // see resolver
	work    int
	notes   []Note
	err     *Note
}

// object is a mapping with its merge keys resolved.
type object struct {
	keys   []*yaml.Node
	values map[string]*yaml.Node
}

// value is a place in the document. Its node is nil if nothing is there.
type value struct {
	*reader
	node  *yaml.Node
	file  string // "": the main one
	line  int
	place string

	isLoose bool // place is only its last step, so the line tells it from others
}

var jsonStart = lazyregexp.New(`^\s*\{\s*"`)

func newReader(document string) *reader {
	r := &reader{objects: map[*yaml.Node]object{}}
	r.root = value{reader: r, line: 1}
	document = strings.TrimPrefix(document, "\ufeff")

	switch {
	case len(document) > MaxDocument || countValues(document) > maxValues:
		r.root.fail("the document is too large; remove its schemas and examples, which the import does not need")
	case jsonStart.MatchString(document): // the YAML parser refuses some of JSON's escapes
		r.root.node, r.err = parseJSON(document)
	default:
		r.root.node, r.err = parseYAML(document)
	}
	return r
}

// countValues returns an upper bound for the keys and values in a text.
func countValues(document string) int {
	if jsonStart.MatchString(document) {
		return countMarks(document)
	}
	return 2 * countMarks(document) // in YAML, {a, b} has four
}

// countMarks counts the punctuation that can begin a value. The YAML parser has no limit of its own for these.
func countMarks(document string) (count int) {
	for i := range len(document) - 1 {
		switch next := document[i+1]; document[i] {
		case ',', ':', '[', '{', '?':
			count++
		case '-':
			if next <= ' ' || next > '~' {
				count++
			}
		}
	}
	return count
}

func parseYAML(document string) (*yaml.Node, *Note) {
	decoder := yaml.NewDecoder(strings.NewReader(document))
	var root *yaml.Node
	for {
		var next yaml.Node
		err := decoder.Decode(&next)
		syntax, isSyntax := errors.AsType[*yaml.LoadError](err)
		switch {
		case errors.Is(err, io.EOF):
			return root, nil
		case isSyntax:
			return nil, &Note{Line: max(syntax.Mark.Line, 1), Detail: fmt.Sprintf("this is not valid YAML: %.200s", syntax.Message)}
		case err != nil:
			return nil, &Note{Line: 1, Detail: fmt.Sprintf("this is not valid YAML: %.200s", err.Error())}
		case len(next.Content) == 0 || isNull(next.Content[0]):
		case root != nil:
			return nil, &Note{Line: next.Line, Detail: "a second document begins here; import one at a time"}
		default:
			root = next.Content[0]
		}
	}
}

// parseJSON builds the tree that parseYAML would.
func parseJSON(document string) (*yaml.Node, *Note) {
	decoder := jsontext.NewDecoder(strings.NewReader(document), jsontext.AllowDuplicateNames(true)) // see object
	top := &yaml.Node{}
	open := []*yaml.Node{top}
	line, offset := 1, int64(0)

	for {
		token, err := decoder.ReadToken()
		end := decoder.InputOffset()
		if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
			end, err = min(max(syntax.ByteOffset, offset), int64(len(document))), syntax.Err
		}
		line, offset = line+strings.Count(document[offset:end], "\n"), end

		complete := len(open) == 1 && len(top.Content) == 1
		switch {
		case complete && errors.Is(err, io.EOF):
			return top.Content[0], nil
		case err != nil:
			place := shorten(string(decoder.StackPointer()), maxName) // the document may be a single line
			return nil, &Note{Line: line, Place: place, Detail: fmt.Sprintf("this is not valid JSON: %.200s", err.Error())}
		case complete:
			return nil, &Note{Line: line, Detail: "a second document begins here; import one at a time"}
		case token.Kind() == '}', token.Kind() == ']':
			open = open[:len(open)-1]
			continue
		}

		node, parent := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Line: line}, open[len(open)-1]
		parent.Content = append(parent.Content, node)
		switch token.Kind() {
		case '{':
			node.Kind = yaml.MappingNode
			open = append(open, node)
		case '[':
			node.Kind = yaml.SequenceNode
			open = append(open, node)
		case 'n':
			node.Tag = "!!null"
		case '0':
			node.Tag = "!!float"
			node.Value = token.String()
		case 't', 'f':
			node.Tag = "!!bool"
			node.Value = token.String()
		default:
			node.Value = token.String()
		}
	}
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// where returns the place for a note, with the file that its line is in.
func (v value) where() string {
	if v.file == "" {
		return v.place
	}
	return "in " + shorten(v.file, maxName) + " " + v.place
}

func (v value) fail(detail string) {
	if v.err == nil {
		v.err = &Note{Line: v.line, Place: v.where(), Detail: detail}
	}
}

func (v value) note(detail string) {
	switch i := slices.IndexFunc(v.notes, func(n Note) bool { return n.Detail == detail }); {
	case i >= 0 && v.notes[i].Place == v.where() && (!v.isLoose || v.notes[i].Line == v.line):
	case i >= 0:
		v.notes[i].Further++
	case len(v.notes) == maxNotes: // to drop notes would hide what is lost
		v.fail(fmt.Sprintf("too much of the document cannot be converted, such as this: %s", detail))
	default:
		v.notes = append(v.notes, Note{Line: v.line, Place: v.where(), Detail: detail})
	}
}

// spend counts work, and reports whether the conversion may go on.
func (v value) spend(work int) bool {
	if v.work += work; v.work > maxWork {
		v.fail("the document expands to too many values; use fewer aliases and references")
	}
	return v.err == nil
}

func (v value) child(node *yaml.Node, step string) value {
	v.node = nil
	v.place = strings.TrimPrefix(v.place+shorten(step, maxName), ".")
	if node == nil {
		return v
	}
	v.file = cmp.Or(v.fileOf[node], v.file)
	if v.line = node.Line; node.Alias != nil {
		node = node.Alias
	}
	if v.spend(1 + (len(step)+len(node.Value))/16) {
		v.node = node
	}
	return v
}

// is reports whether the value is of the given kind. It fails for another kind, but not for a missing value or null.
func (v value) is(kind yaml.Kind, complaint string) bool {
	if v.node == nil || isNull(v.node) {
		return false
	}
	if v.node.Kind != kind {
		v.fail(complaint)
	}
	return v.err == nil
}

func (v value) isList() bool { return v.node != nil && v.node.Kind == yaml.SequenceNode }

func (v value) isObject() bool { return v.node != nil && v.node.Kind == yaml.MappingNode }

// required fails for null, which must not pass for an empty list or object where those mean "public".
func (v value) required() value {
	if v.node == nil || isNull(v.node) {
		v.fail("a value is missing")
	}
	return v
}

func (v value) text() string {
	if !v.is(yaml.ScalarNode, "this must be a string") {
		return ""
	}
	return strings.ReplaceAll(v.node.Value, "\x00", "\ufffd") // the admin API takes no NUL
}

func (v value) items() (items []value) {
	if !v.is(yaml.SequenceNode, "this must be a list") {
		return nil
	}
	if len(v.node.Content) > MaxOperations {
		v.fail(fmt.Sprintf("a list can have at most %d items", MaxOperations))
		return nil
	}
	for i, node := range v.node.Content {
		items = append(items, v.child(node, fmt.Sprintf("[%d]", i)))
	}
	return items
}

func (v value) texts() (texts []string) {
	for _, item := range v.items() {
		texts = append(texts, item.required().text())
	}
	return texts
}

func (v value) object(hops int) object {
	if !v.is(yaml.MappingNode, "this must be an object") {
		return object{}
	}
	if known, ok := v.objects[v.node]; ok {
		return known
	}
	if hops > maxHops {
		v.fail("the references form a loop or too long a chain")
		return object{}
	}

	out := object{values: map[string]*yaml.Node{}}
	var merged []value
	for pair := range slices.Chunk(v.node.Content, 2) {
		switch key := pair[0]; {
		case key.Kind != yaml.ScalarNode:
			v.child(key, "").fail("this must be a string")
		case key.ShortTag() == "!!merge" && pair[1].Kind == yaml.SequenceNode:
			merged = append(merged, v.child(pair[1], "").items()...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, v.child(pair[1], ""))
		case out.values[key.Value] != nil:
			v.child(key, "."+key.Value).fail("the field appears twice")
		default:
			out.keys = append(out.keys, key)
			out.values[key.Value] = pair[1]
		}
	}

	for _, source := range merged {
		other := source.object(hops + 1)
		for _, key := range other.keys {
			if v.spend(1+len(key.Value)/16) && out.values[key.Value] == nil {
				out.keys = append(out.keys, key)
				out.values[key.Value] = other.values[key.Value]
			}
		}
	}

	v.objects[v.node] = out
	return out
}

func (v value) get(name string) value { return v.child(v.object(0).values[name], "."+name) }

func (v value) has(name string) bool { return v.object(0).values[name] != nil }

func (v value) members() iter.Seq2[string, value] {
	return func(yield func(string, value) bool) {
		for _, key := range v.object(0).keys {
			member := v.get(key.Value)
			if member.file == v.file {
				member.line = key.Line
			}
			if v.err != nil || !yield(key.Value, member) {
				return
			}
		}
	}
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// resolve follows $ref within the document (RFC 6901). Members beside a $ref replace those of its target.
func (v value) resolve() (resolved value) {
	if !v.has("$ref") {
		return v
	}

	resolved = v
	resolved.node = &yaml.Node{Kind: yaml.MappingNode}
	for range maxHops {
		resolved.node.Content = append(resolved.node.Content, newMergeKey(), v.node)
		if !v.has("$ref") {
			return resolved
		}

		ref := v.get("$ref")
		pointer, isLocal := strings.CutPrefix(ref.text(), "#/")
		if !isLocal {
			ref.fail("the document has no object at this reference")
			return resolved
		}

		pointer, _ = url.PathUnescape(pointer) // "" is found nowhere
		v = v.root
		for _, name := range strings.SplitN(pointer, "/", maxHops) {
			if i, err := strconv.ParseUint(name, 10, 31); err == nil && v.isList() && int(i) < len(v.node.Content) {
				v = v.child(v.node.Content[i], "["+name+"]")
			} else {
				v = v.get(pointerEscapes.Replace(name))
			}
		}
		if !v.isObject() {
			ref.fail("the document has no object at this reference")
		}
	}

	resolved.fail("the references form a loop or too long a chain")
	return resolved
}
