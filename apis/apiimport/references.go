package apiimport

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// maxRecursion limits the recursion of a resolver, far beyond the depth that can be published.
const maxRecursion = 10 * maxDepth

// resolver rewrites a document so that no reference leads to another file, or to a part that will be cut. Such a target becomes a
// component, or stands in the place of the reference if OpenAPI has no components of its kind. The result shares all other nodes with
// the original, which does not change, and each node is rewritten once for each role.
type resolver struct {
	*finder
	isSwagger      bool
	mergesSiblings bool // of $ref, where OpenAPI allows none

	// stays reports whether a reference to these steps in the main file can remain.
	stays func(steps []string, at role) bool
	// broken returns what replaces a reference that leads nowhere, or nil to leave it out.
	broken func(node *yaml.Node, in *file, at role, cause error) *yaml.Node
	// isCut, if set, reports whether the link at the end of a chain names an operation that will be cut.
	isCut func(link *yaml.Node) bool

	done    map[visit]*yaml.Node  // nil while the visit lasts
	homes   map[visit]string      // the name of the component for a target
	isHome  map[*yaml.Node]bool   // the components that are nothing but the first reference to their target
	taken   map[component]int     // how often each name was asked for
	waiting []newComponent        // a queue, so that a chain of schemas needs no recursion
	fileOf  map[*yaml.Node]string // where the nodes begin that come from another file
	depth   int
}

type visit struct {
	node *yaml.Node
	at   role
}

type newComponent struct {
	component
	target
}

func newResolver(files *fileSet) *resolver {
	r := &resolver{
		finder: newFinder(files), done: map[visit]*yaml.Node{}, homes: map[visit]string{}, isHome: map[*yaml.Node]bool{},
		taken: map[component]int{}, fileOf: map[*yaml.Node]string{},
	}
	r.isSwagger = r.membersOf(files.main.root).values["openapi"] == nil
	return r
}

// resolveReferences makes one document of the files, or fails. A reference within the main file that leads nowhere only gets a note
// here, since the conversion fails if access depends on it.
func (d *reader) resolveReferences(files *fileSet) {
	r := newResolver(files)
	r.stays = func(steps []string, _ role) bool { return isPublished(steps) }
	r.broken = func(node *yaml.Node, in *file, what role, cause error) *yaml.Node {
		at := value{reader: d, line: node.Line, place: "$ref", isLoose: true}
		if in != files.main {
			at.file = in.name
		}

		isLocal := in == files.main && strings.HasPrefix(r.textAt(node, "$ref"), "#")
		switch {
		case in == files.main && what.kind == ofMapping: // some bundlers leave the names of files there
			at.place = ofMapping
			at.note("this value of a discriminator leads to no schema that was read, so developers get the document without it")
		case isLocal && (errors.Is(cause, errNoTarget) || errors.Is(cause, errLoop)):
			at.note(cause.Error() + ", so developers get the document without it")
		default:
			at.fail(cause.Error())
		}
		return node
	}

	d.root.node = r.resolve()
	d.fileOf = r.fileOf
}

// isPublished reports whether the catalogue's copy has the place.
func isPublished(steps []string) bool {
	at := inRoot
	for _, step := range steps {
		inner, isKept := at.enter(step)
		if !isKept {
			return false
		}
		at = inner
	}
	return true
}

// resolve returns the root of the result, which is that of the main file if nothing has to change.
func (r *resolver) resolve() *yaml.Node {
	main := r.files.main
	for _, kind := range sections {
		r.findHomes(kind)
	}
	root := r.rewrite(main.root, main, role{})

	added := map[string][]*yaml.Node{}
	for i := 0; i < len(r.waiting); i++ {
		c := r.waiting[i]
		if node := r.rewrite(c.node, c.file, role{kind: c.section}); node != nil {
			added[c.section] = append(added[c.section], newText(c.name), node)
		}
	}
	for _, kind := range sections {
		if len(added[kind]) > 0 {
			root = r.withMembers(root, r.sectionOf(kind), added[kind])
		}
	}
	return root
}

// sectionOf returns the steps to the components of a kind, or nil if this version of OpenAPI has none.
func (r *resolver) sectionOf(kind string) []string {
	switch {
	case !slices.Contains(sections, kind):
		return nil
	case !r.isSwagger:
		return []string{"components", kind}
	case kind == ofSchema:
		return []string{"definitions"}
	case slices.Contains(swaggerSections, kind):
		return []string{kind}
	}
	return nil
}

// findHomes notes the components that the document has, so that a target keeps the name which its author has given it.
func (r *resolver) findHomes(kind string) {
	steps, at := r.sectionOf(kind), role{kind: kind}
	if steps == nil {
		return
	}
	section := target{file: r.files.main, node: r.files.main.root}
	for _, step := range steps {
		section = r.enter(section, step)
	}

	members := r.membersOf(section.node)
	for _, key := range members.keys {
		name, node := key.Value, dealias(members.values[key.Value])
		r.taken[component{kind, name}] = 1
		if !isPublished(append(slices.Clip(steps), name)) {
			continue
		}
		r.homes[visit{node, at}] = name

		ref := r.textAt(node, "$ref")
		if ref == "" || len(node.Content) != 2 || r.isByName(section.file, ref) {
			continue
		}
		if t := r.find(section.file, ref); t.err == nil && !r.canStay(t, at) && r.homes[visit{t.node, at}] == "" {
			r.homes[visit{t.node, at}] = name
			r.isHome[node] = true
		}
	}
}

func (r *resolver) canStay(t target, at role) bool {
	return t.file == r.files.main && t.isDirect && len(t.steps) > 0 && r.stays(t.steps, at)
}

// rewrite returns the node itself if nothing in it changes, and nil if it is to be left out.
func (r *resolver) rewrite(given *yaml.Node, in *file, at role) *yaml.Node {
	node := dealias(given)
	if node.Kind == yaml.ScalarNode {
		if at == (role{kind: ofMapping}) {
			return r.rewriteMapping(node, in)
		}
		return given
	}

	key := visit{node, at}
	result, isKnown := r.done[key]
	switch {
	case isKnown && result == nil && given.Alias != nil: // a loop of aliases, which is refused where it matters
		return given
	case isKnown && result == nil, r.depth > maxRecursion:
		return r.broken(node, in, at, errLoop)
	case !isKnown:
		r.done[key] = nil
		r.depth++
		result = cmp.Or(r.rewriteCollection(node, in, at), leftOut)
		r.depth--
		r.done[key] = result
	}

	switch result {
	case node:
		return given
	case leftOut:
		return nil
	}
	return result
}

// leftOut marks a finished visit without a result.
var leftOut = &yaml.Node{}

func (r *resolver) rewriteCollection(node *yaml.Node, in *file, at role) *yaml.Node {
	if node.Kind == yaml.SequenceNode {
		return r.rewriteItems(node, in, role{kind: at.kind})
	}
	if r.isCut != nil && at == (role{kind: "links"}) && r.isCut(r.follow(target{file: in, node: node}).node) {
		return nil
	}

	var ref *yaml.Node
	content := make([]*yaml.Node, 0, len(node.Content))
	for pair := range slices.Chunk(node.Content, 2) {
		key, member := pair[0], pair[1]
		switch inner, counts := at.enter(key.Value); {
		case key.Value == "$ref" && dealias(member).Kind == yaml.ScalarNode:
			ref = dealias(member)
		case key.Value == "$id" && in != r.files.main && at == role{kind: ofSchema}:
			member = nil // pointers below it would start there, and not at the root
		case key.Value == "<<" && member.Kind == yaml.SequenceNode:
			member = r.rewriteItems(member, in, at)
		case key.Value == "<<":
			member = r.rewrite(member, in, at)
		case r.isSwagger && key.Value == "examples" && !at.isMany:
			member = r.rewrite(member, in, role{kind: ofData})
		case counts:
			member = r.rewrite(member, in, inner)
		}
		if member != nil {
			content = append(content, key, member)
		}
	}

	result := withContent(node, content)
	if ref == nil || r.isByName(in, ref.Value) {
		return result
	}
	return r.rewriteReference(result, ref.Value, in, at)
}

func (r *resolver) rewriteItems(list *yaml.Node, in *file, at role) *yaml.Node {
	content := make([]*yaml.Node, 0, len(list.Content))
	for _, item := range list.Content {
		if item = r.rewrite(item, in, at); item != nil {
			content = append(content, item)
		}
	}
	return withContent(list, content)
}

// rewriteReference rewrites an object with $ref, whose other members are done.
func (r *resolver) rewriteReference(node *yaml.Node, ref string, in *file, at role) *yaml.Node {
	if at.kind == ofData { // bundlers read an example's file, although OpenAPI does not
		if len(node.Content) == 2 && (namesDataFile(ref) || in != r.files.main) && r.follow(r.find(in, ref)).err == nil {
			return r.inline(node, r.find(in, ref), at)
		}
		return node
	}

	t := r.find(in, ref)
	end := r.follow(t)
	if end.err != nil {
		return r.broken(node, in, at, end.err)
	}
	if end.file != r.files.main && !at.admits(end.node) {
		return r.broken(node, in, at, fmt.Errorf("this needs an object, which the file %.200q does not have at that place; "+
			"correct the file or the reference", end.file.name))
	}
	if r.mergesSiblings && at.kind != ofSchema && r.sectionOf(at.kind) != nil && hasForbiddenSibling(node) {
		return r.inline(node, end, at)
	}
	if !r.canStay(t, at) && (at.isMany || r.sectionOf(at.kind) == nil || r.isHome[node]) {
		return r.inline(node, t, at)
	}

	pointer := r.pointTo(t, ref, at)
	if pointer == ref {
		return node
	}
	return withContent(node, append([]*yaml.Node{newText("$ref"), newText(pointer)}, withoutRef(node)...))
}

// rewriteMapping rewrites a value of a discriminator's mapping, which is a reference or the name of a schema.
func (r *resolver) rewriteMapping(node *yaml.Node, in *file) *yaml.Node {
	ref, at := node.Value, role{kind: ofSchema}
	if !strings.ContainsAny(ref, "#/") && !namesDataFile(ref) || r.isByName(in, ref) {
		return node
	}

	t := r.find(in, ref)
	if err := r.follow(t).err; err != nil {
		return r.broken(node, in, role{kind: ofMapping}, err)
	}
	if pointer := r.pointTo(t, ref, at); pointer != ref {
		return newText(pointer)
	}
	return node
}

// inline puts a target in the place of a reference. The members beside $ref replace its own.
func (r *resolver) inline(node *yaml.Node, t target, at role) *yaml.Node {
	result := r.rewrite(t.node, t.file, at)
	if result == nil {
		return nil
	}
	r.markFile(t.file, result)

	beside := withoutRef(node)
	if len(beside) == 0 || result.Kind != yaml.MappingNode {
		return result
	}
	r.markFile(t.file, result.Content...)
	return withContent(node, append(beside, newMergeKey(), result))
}

func (r *resolver) markFile(in *file, nodes ...*yaml.Node) {
	for _, node := range nodes {
		if r.fileOf[node] == "" && in != r.files.main {
			r.fileOf[node] = in.name
		}
	}
}

var (
	notInComponentName = lazyregexp.New(`[^a-zA-Z0-9._-]+`)
	stepEscapes        = strings.NewReplacer("~", "~0", "/", "~1")
)

// pointTo returns the reference by which the result finds a target, and makes it a component if it must be one.
func (r *resolver) pointTo(t target, ref string, at role) string {
	if r.canStay(t, at) {
		return ref[strings.IndexByte(ref, '#'):]
	}

	key := visit{t.node, at}
	if r.homes[key] == "" {
		c := r.nameComponent(t, at.kind)
		r.homes[key] = c.name
		r.waiting = append(r.waiting, newComponent{c, t})
	}
	return "#/" + strings.Join(r.sectionOf(at.kind), "/") + "/" + url.PathEscape(stepEscapes.Replace(r.homes[key]))
}

// nameComponent returns a name that is free. Of the steps it uses only the last, since the others may name a closed operation.
func (r *resolver) nameComponent(t target, kind string) component {
	name := strings.TrimSuffix(path.Base(t.file.name), path.Ext(t.file.name))
	if len(t.steps) > 0 {
		name = t.steps[len(t.steps)-1]
	}
	if name == "schema" || name == "items" || strings.Trim(name, "0123456789") == "" {
		name = cmp.Or(r.textAt(t.node, "name"), r.textAt(t.node, "title"), name)
	}
	name = notInComponentName.ReplaceAllString(name[:min(len(name), 100)], "_")
	if inner, isKept := inObject.enter(name); !isKept || inner != inObject && kind != ofSchema || name == "" {
		name = "_" + name
	}

	wanted := component{kind, name}
	c := wanted
	for r.taken[c] > 0 {
		r.taken[wanted]++
		c.name = fmt.Sprintf("%s_%d", name, r.taken[wanted])
	}
	r.taken[c] = 1
	return c
}

// withMembers returns a copy of node that has more members in the object at the given steps.
func (r *resolver) withMembers(node *yaml.Node, steps []string, added []*yaml.Node) *yaml.Node {
	var content []*yaml.Node
	members := r.membersOf(node)
	if len(steps) > 0 {
		added = []*yaml.Node{newText(steps[0]), r.withMembers(members.values[steps[0]], steps[1:], added)}
	}
	for _, key := range members.keys {
		if key.Value != added[0].Value {
			content = append(content, key, members.values[key.Value])
		}
	}
	return &yaml.Node{Kind: yaml.MappingNode, Content: append(content, added...)}
}

func withContent(node *yaml.Node, content []*yaml.Node) *yaml.Node {
	if slices.Equal(node.Content, content) {
		return node
	}
	return &yaml.Node{Kind: node.Kind, Line: node.Line, Content: content}
}

func hasForbiddenSibling(node *yaml.Node) bool {
	for pair := range slices.Chunk(node.Content, 2) {
		if name := pair[0].Value; name != "$ref" && name != "summary" && name != "description" {
			return true
		}
	}
	return false
}

func withoutRef(node *yaml.Node) (content []*yaml.Node) {
	for pair := range slices.Chunk(node.Content, 2) {
		if pair[0].Value != "$ref" {
			content = append(content, pair...)
		}
	}
	return content
}

func newText(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

func newMergeKey() *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!merge", Value: "<<"} }
