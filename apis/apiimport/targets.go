package apiimport

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

var (
	errNoTarget = errors.New("the document has nothing at this reference")
	errLoop     = errors.New("the references form a loop or too long a chain")
)

// target is what a reference leads to.
type target struct {
	file     *file
	node     *yaml.Node
	steps    []string // of the pointer
	isDirect bool     // the pointer passes no other reference
	err      error
}

type reference struct {
	from *file
	text string
}

// finder looks references up (RFC 6901), each only once.
type finder struct {
	files   *fileSet
	side    *reader
	targets map[reference]target
	names   map[string]bool // by which JSON Schema's $id and $anchor let a reference find a schema of the main file
	hops    int
}

func newFinder(files *fileSet) *finder {
	f := &finder{files: files, side: newSideReader(nil), targets: map[reference]target{}, names: map[string]bool{}}
	visitTexts(files.main.root, func(key, text string) {
		switch key {
		case "$id":
			f.names[lastSegment(text)] = true
			f.names["#/$defs"] = true
		case "$anchor", "$dynamicAnchor":
			f.names["#"+text] = true
		}
	})
	return f
}

func lastSegment(ref string) string {
	address, _, _ := strings.Cut(ref, "#")
	return address[strings.LastIndexByte(address, '/')+1:]
}

// isByName reports whether a reference finds a schema of the main file without a pointer from its root.
func (f *finder) isByName(from *file, ref string) bool {
	if from != f.files.main {
		return false
	}
	if strings.HasPrefix(ref, "#") {
		return f.names[ref] || strings.HasPrefix(ref, "#/$defs/") && f.names["#/$defs"]
	}
	name := lastSegment(ref)
	return name != "" && f.names[name] && (!namesDataFile(name) || strings.Contains(ref, ":"))
}

// membersOf returns the members of a node, which has none unless it is an object.
func (f *finder) membersOf(node *yaml.Node) object {
	f.side.err = nil // a flaw in one object must not hide the others
	if node == nil || dealias(node).Kind != yaml.MappingNode {
		return object{}
	}
	return value{reader: f.side, node: dealias(node)}.object(0)
}

// textAt returns the text of an object's member, or "".
func (f *finder) textAt(node *yaml.Node, name string) string {
	if member := f.membersOf(node).values[name]; member != nil {
		return dealias(member).Value
	}
	return ""
}

func dealias(node *yaml.Node) *yaml.Node { return cmp.Or(node.Alias, node) }

func (f *finder) find(from *file, ref string) target {
	key := reference{from, ref}
	if known, ok := f.targets[key]; ok {
		return known
	}
	if f.hops > maxHops {
		return target{err: errLoop}
	}

	f.targets[key] = target{err: errLoop} // while the search lasts
	f.hops++
	found := f.search(from, ref)
	f.hops--
	f.targets[key] = found
	return found
}

func (f *finder) search(from *file, ref string) target {
	address, fragment, _ := strings.Cut(ref, "#")
	if address != "" && address == f.textAt(from.root, "$self") {
		address = ""
	}
	name, err := from.locate(address)
	if err != nil {
		return target{err: err}
	}
	in := f.files.open(name)
	if in.err != nil {
		return target{err: in.err}
	}
	f.files.mainIsNamed = f.files.mainIsNamed || address != "" && in == f.files.main

	missing := target{err: errNoTarget}
	if plain, err := url.PathUnescape(fragment); err == nil {
		fragment = plain
	}
	switch {
	case in == f.files.main:
	case strings.Contains(fragment, "/"):
		missing.err = fmt.Errorf("the file %.200q has nothing at %.200q", name, "#"+fragment)
	default:
		missing.err = fmt.Errorf("%.200q is no pointer into the file %.200q, and anchors in other files are not looked up; "+
			"write a pointer such as #/$defs/Name, or %s", "#"+fragment, name, adviceToBundle)
	}
	if fragment == "" && in == f.files.main {
		return missing
	}

	t := target{file: in, node: in.root, isDirect: strings.HasPrefix(fragment, "/")}
	if fragment = strings.TrimPrefix(fragment, "/"); fragment == "" {
		return t
	}
	for _, step := range strings.SplitN(fragment, "/", maxDepth) {
		step = pointerEscapes.Replace(step)
		next := f.step(t.node, step)
		if next == nil { // bundlers write pointers that lead through references
			end := f.follow(t)
			if end.err != nil {
				return end
			}
			t.file, t.isDirect, next = end.file, false, f.step(end.node, step)
		}
		if next == nil {
			return missing
		}
		t.node, t.steps = dealias(next), append(t.steps, step)
	}
	return t
}

func (f *finder) step(node *yaml.Node, name string) *yaml.Node {
	if i, err := strconv.ParseUint(name, 10, 31); err == nil && node.Kind == yaml.SequenceNode && int(i) < len(node.Content) {
		return node.Content[i]
	}
	return f.membersOf(node).values[name]
}

// follow returns the end of the chain of references that begins at t.
func (f *finder) follow(t target) target {
	for range maxHops {
		ref := f.textAt(t.node, "$ref")
		if ref == "" || f.isByName(t.file, ref) {
			return t
		}
		t = f.find(t.file, ref)
	}
	return target{err: errLoop}
}

// enter returns the target at a member of t, after references.
func (f *finder) enter(t target, name string) target {
	member := f.membersOf(t.node).values[name]
	if member == nil {
		return target{err: errNoTarget}
	}
	return f.follow(target{file: t.file, node: dealias(member)})
}

// role says what a place in a document holds, and so what a reference there stands for.
type role struct {
	kind   string // the section of components that can hold it, one of the constants below, or "" for any other object
	isMany bool   // a map or list of these
}

const (
	ofData     = "data" // a value of the API, in which $ref is a name like any other
	ofMapping  = "mapping"
	ofPathItem = "path item"
	ofSchema   = "schemas"
)

var (
	sections = strings.Fields("schemas parameters responses requestBodies headers examples links callbacks")

	schemaMaps    = strings.Fields("properties patternProperties $defs definitions dependentSchemas")
	schemaMembers = strings.Fields(`allOf anyOf oneOf not items prefixItems additionalItems additionalProperties contains propertyNames
		if then else unevaluatedItems unevaluatedProperties contentSchema`)
	objectMaps = strings.Fields("content encoding securitySchemes securityDefinitions scopes variables mediaTypes")
)

// admits reports whether a node can stand in a place. Only scalars are judged.
func (r role) admits(node *yaml.Node) bool {
	switch {
	case node.Kind != yaml.ScalarNode, r == role{}, r == role{kind: ofMapping}:
		return true
	case r == role{kind: ofSchema}:
		return node.ShortTag() == "!!bool"
	}
	return false
}

// enter returns the role of a member, and whether references in it count.
func (r role) enter(name string) (inner role, counts bool) {
	isExtension := strings.HasPrefix(strings.ToLower(name), "x-")
	switch {
	case r.kind == ofData:
		return r, true
	case r.isMany:
		return role{kind: r.kind}, !isExtension || r.kind != "responses" && r.kind != ofPathItem
	case name == "x-amazon-apigateway-any-method":
		return role{}, true
	case name == "paths", name == "x-ms-paths", name == "webhooks", name == "pathItems":
		return role{ofPathItem, true}, true
	case isExtension:
		return role{kind: ofData}, slices.Contains(keptExtensions, name)
	case slices.Contains(dataMembers, name):
		return role{kind: ofData}, true
	case r.kind == "links", r.kind == ofSchema && name == "examples":
		return role{kind: ofData}, true
	case name == "schema", name == "itemSchema", slices.Contains(schemaMembers, name):
		return role{kind: ofSchema}, true
	case slices.Contains(schemaMaps, name):
		return role{ofSchema, true}, true
	case name == "requestBody":
		return role{kind: "requestBodies"}, true
	case slices.Contains(sections, name), name == ofMapping:
		return role{name, true}, true
	}
	return role{isMany: slices.Contains(objectMaps, name)}, true
}
