package apiimport

import (
	"encoding/json/jsontext"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// maxResolved limits the bytes of a stored document with the copies that detach makes.
const maxResolved = 4 * maxDownload

// detach returns a stored document in which nothing refers to an operation that gateways refuse, and no path item, operation or
// security scheme is a reference. A reference that leads nowhere gives way to the least that is valid in its place.
func (f *pathFilter) detach(text []byte) (jsonObject, error) {
	root, flaw := parseJSON(string(text))
	if flaw != nil {
		return nil, flaw
	}

	files := newFileSet("", "", root, func(string) ([]byte, error) { return nil, errors.ErrUnsupported })
	r := newResolver(files)
	r.mergesSiblings = true
	r.stays = func(steps []string, at role) bool {
		isComponent := len(steps) > 2 && steps[0] == "components" || len(steps) > 1 && slices.Contains(swaggerSections, steps[0])
		return !at.isMany && r.sectionOf(at.kind) != nil && (isComponent || f.isInServedOperation(steps))
	}
	r.broken = func(node *yaml.Node, _ *file, at role, _ error) *yaml.Node {
		f.lacksParameters = f.lacksParameters || at.kind == "parameters"
		return replaceBroken(node, at)
	}
	cutIDs := f.listCutIDs(r.finder)
	r.isCut = func(link *yaml.Node) bool {
		ref := r.textAt(link, "operationRef")
		return cutIDs[r.textAt(link, "operationId")] || strings.HasPrefix(ref, "#") && !f.isInServedOperation(r.find(files.main, ref).steps)
	}

	resolved := r.resolve()
	if resolved == root {
		return splitObject(text), nil
	}
	p := &publisher{side: newSideReader(resolved), room: maxResolved, limit: maxResolved}
	p.encoder = jsontext.NewEncoder(&p.packed)
	if err := p.write(resolved, inRoot); err != nil {
		return nil, err
	}
	return splitObject(p.packed.Bytes()), nil
}

func (f *pathFilter) isInServedOperation(steps []string) bool {
	return len(steps) > 2 && steps[0] == "paths" && slices.Contains(methods, steps[2]) && !f.refuses(steps[2], steps[1])
}

// listCutIDs returns the operationId of each operation that gateways refuse.
func (f *pathFilter) listCutIDs(in *finder) map[string]bool {
	ids := map[string]bool{}
	paths := in.enter(target{file: in.files.main, node: in.files.main.root}, "paths")
	for _, path := range in.membersOf(paths.node).keys {
		item := in.enter(paths, path.Value)
		for _, method := range methods {
			if id := in.textAt(in.enter(item, method).node, "operationId"); id != "" && f.refuses(method, path.Value) {
				ids[id] = true
			}
		}
	}
	return ids
}

// replaceBroken returns nil where a document is valid without the object.
func replaceBroken(node *yaml.Node, at role) *yaml.Node {
	empty := &yaml.Node{Kind: yaml.MappingNode}
	switch at {
	case role{kind: ofSchema}, role{kind: ofPathItem}:
		if node.Kind == yaml.MappingNode {
			empty.Content = withoutRef(node)
		}
		return empty
	case role{kind: "responses"}:
		empty.Content = []*yaml.Node{newText("description"), newText("")}
		return empty
	}
	return nil
}
