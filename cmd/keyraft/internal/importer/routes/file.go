package routes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

const (
	maxFile  = 256 << 20 // bytes
	maxDepth = 64
	// maxExpansion is how many times aliases may enlarge a file.
	maxExpansion = 100
)

// Parser converts the text of one product's file.
type Parser func([]byte, Options) (*Gateway, error)

// ReadFile reads a gateway's file with parse. An error names the file and quotes no value, which may be a secret.
func ReadFile(path string, parse Parser, options Options) (*Gateway, error) {
	if err := options.check(); err != nil {
		return nil, err
	}
	text, err := usage.ReadFile(path, maxFile)
	if err != nil {
		return nil, err
	}
	g, err := parse(text, options)
	if err != nil {
		return nil, usage.Errorf("%s: %v", path, err)
	}
	return g, nil
}

// Reader reads the objects of a file. It keeps the first error, since a restriction that cannot be read must stop the import.
type Reader struct {
	Err  error
	left int // bytes
}

// Fail records an error, unless there is one.
func (r *Reader) Fail(format string, args ...any) {
	if r.Err == nil {
		r.Err = fmt.Errorf(format, args...)
	}
}

// Parse returns the object in a text of YAML or JSON. Its numbers and booleans become texts, so that a key such as 0123 keeps its spelling.
func (r *Reader) Parse(text []byte) (root importer.Members) {
	var first, second yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	err := decoder.Decode(&first)
	if load, ok := errors.AsType[*yaml.LoadError](err); ok {
		r.Fail("line %d is not valid YAML", max(load.Mark.Line, 1))
	}
	if err != nil || len(first.Content) == 0 || first.Content[0].Kind != yaml.MappingNode {
		r.Fail("it must hold an object in YAML or JSON")
		return nil
	}
	if !errors.Is(decoder.Decode(&second), io.EOF) {
		r.Fail("it has several documents; merge them into one")
	}
	r.left = min(maxExpansion*len(text), maxFile)
	encoded, _ := json.Marshal(r.convert(first.Content[0], 0)) // texts, lists and maps always encode
	_ = json.Unmarshal(encoded, &root)                         // it is an object, unless there is an error
	return root
}

func (r *Reader) convert(n *yaml.Node, depth int) any {
	if r.left -= len(n.Value) + 1; r.left < 0 || depth > maxDepth {
		r.Fail("line %d is nested too deeply, or aliases repeat it too often", n.Line)
	}
	switch {
	case r.Err != nil, n.ShortTag() == "!!null":
		return nil
	case n.Kind == yaml.AliasNode:
		return r.convert(n.Alias, depth+1)
	case n.Kind == yaml.MappingNode:
		return r.convertObject(n, depth+1)
	case n.Kind == yaml.SequenceNode:
		items := []any{}
		for _, item := range n.Content {
			items = append(items, r.convert(item, depth+1))
		}
		return items
	case strings.Contains(n.Value, "${{"):
		r.Fail("line %d has a variable; fill in its value first", n.Line)
	}
	return n.Value
}

func (r *Reader) convertObject(n *yaml.Node, depth int) map[string]any {
	object := map[string]any{}
	var merged []any
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, _ := r.convert(n.Content[i], depth).(string)
		value := r.convert(n.Content[i+1], depth)
		list, isList := value.([]any)
		switch _, isRepeated := object[name]; {
		case isRepeated:
			r.Fail("line %d repeats a member of its object; merge them", n.Content[i].Line)
		case name != "<<":
			object[name] = value
		case isList:
			merged = append(merged, list...)
		default:
			merged = append(merged, value)
		}
	}

	for _, other := range merged {
		members, _ := other.(map[string]any)
		for name, value := range members {
			if _, isSet := object[name]; !isSet {
				object[name] = value
			}
		}
	}
	return object
}

func read[T any](r *Reader, m importer.Members, name, want string) T {
	var value T
	if text := m.Text(name); strings.Trim(text, "[]{}") != "" && json.Unmarshal([]byte(text), &value) != nil {
		r.Fail("%.100s must be %s", name, want)
	}
	return value
}

// Object reads a member that is an object, or missing.
func (r *Reader) Object(m importer.Members, name string) importer.Members {
	return read[importer.Members](r, m, name, "an object")
}

// Objects reads a member that is a list of objects, or missing.
func (r *Reader) Objects(m importer.Members, name string) []importer.Members {
	return read[[]importer.Members](r, m, name, "a list of objects")
}

// Texts reads a member that is a list of texts, or missing.
func (r *Reader) Texts(m importer.Members, name string) []string {
	return read[[]string](r, m, name, "a list of texts")
}

// Bool reads a member that is true or false. If it is missing, the result is byDefault.
func (r *Reader) Bool(m importer.Members, name string, byDefault bool) bool {
	value, err := strconv.ParseBool(cmp.Or(m.Text(name), strconv.FormatBool(byDefault)))
	if err != nil {
		r.Fail("%s must be true or false", name)
	}
	return value
}

// Windows reads a member that is a number of calls in so many seconds, or missing.
func (r *Reader) Windows(m importer.Members, name string, seconds int64) []importer.Window {
	if m.Text(name) == "" {
		return nil
	}
	calls, err := strconv.ParseFloat(m.Text(name), 64)
	if calls < 1 && seconds == importer.Second {
		calls, seconds = calls*importer.Minute, importer.Minute
	}
	if err != nil || !(calls >= 1) || seconds < 1 {
		r.Fail("the limit in %s must be a positive number, as must its time", name)
		return nil
	}
	return []importer.Window{{Calls: int64(min(calls, 1e12)), Seconds: seconds}}
}

// ListUnread describes the members that were neither read nor are harmless, or returns "".
func ListUnread(m importer.Members, noun string, harmless importer.Harmless) string {
	var texts []string
	for _, gap := range m.ListGaps(noun, harmless) {
		texts = append(texts, gap.What)
	}
	return strings.Join(texts, ", and ")
}
