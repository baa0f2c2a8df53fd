// Package docs embeds the documentation that the server serves.
package docs

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

//go:embed openapi.yaml openapi/*.yaml
var sources embed.FS

const rootFile = "openapi.yaml"

// OpenAPI returns the OpenAPI document of all routes as JSON that refers to no other file. Each call parses
// openapi.yaml and the files in openapi/, so a caller should keep the result. It fails if a file is no valid YAML, a
// $ref leads nowhere or in a circle, or two files have a component of the same name.
func OpenAPI() ([]byte, error) {
	return bundle(sources)
}

type object = map[string]any

// bundler joins the files of a document. The bundlers that exist for Go make a named schema of each shared
// property, which generated clients would show as a type.
type bundler struct {
	fsys       fs.FS
	files      map[string]object // parsed, by their path
	components object            // by kind and name
	homes      map[string]string // the file of each component, by its pointer
}

func bundle(fsys fs.FS) ([]byte, error) {
	b := &bundler{fsys: fsys, files: map[string]object{}, components: object{}, homes: map[string]string{}}
	root, err := b.readFile(rootFile)
	if err != nil {
		return nil, err
	}
	doc, err := b.resolveObject(root, rootFile, nil)
	if err != nil {
		return nil, err
	}

	for kind, named := range b.components {
		maps.Copy(ensureObject(ensureObject(doc, "components"), kind), named.(object))
	}
	return json.Marshal(doc)
}

// resolve returns a copy of v, which is part of file, without references to other files. trail holds the references
// that are being replaced.
func (b *bundler) resolve(v any, file string, trail []string) (any, error) {
	switch v := v.(type) {
	case object:
		return b.resolveObject(v, file, trail)
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			resolved, err := b.resolve(item, file, trail)
			if err != nil {
				return nil, err
			}
			items[i] = resolved
		}
		return items, nil
	}
	return v, nil
}

// resolveObject is resolve for an object. Members beside a $ref, such as a description, stay.
func (b *bundler) resolveObject(o object, file string, trail []string) (object, error) {
	out := object{}
	ref, isRef := o["$ref"].(string) // SCIM has a property of this name
	if isRef {
		target, err := b.follow(ref, file, trail)
		if err != nil {
			return nil, fmt.Errorf("%s: $ref %s: %w", file, ref, err)
		}
		out = target
	}

	for name, member := range o {
		if isRef && name == "$ref" {
			continue
		}
		resolved, err := b.resolve(member, file, trail)
		if err != nil {
			return nil, err
		}
		out[name] = resolved
	}
	return out, nil
}

var componentPointer = regexp.MustCompile(`^/components/([^/]+)/([^/]+)$`)

// follow returns what replaces a reference in file: a local reference to a named component, and a copy of anything else.
func (b *bundler) follow(ref, file string, trail []string) (object, error) {
	other, pointer, _ := strings.Cut(ref, "#")
	if other != "" {
		file = path.Join(path.Dir(file), other)
	}
	target, err := b.find(file, pointer)
	if err != nil {
		return nil, err
	}

	if componentPointer.MatchString(pointer) {
		return object{"$ref": "#" + pointer}, b.addComponent(target, file, pointer)
	}

	place := file + "#" + pointer
	if slices.Contains(trail, place) {
		return nil, errors.New("only a named component may contain itself")
	}
	return b.resolveObject(target, file, append(trail, place))
}

func (b *bundler) addComponent(component object, file, pointer string) error {
	if home, ok := b.homes[pointer]; ok {
		if home != file {
			return fmt.Errorf("%s has a component of the same name", home)
		}
		return nil
	}
	b.homes[pointer] = file

	resolved, err := b.resolveObject(component, file, nil)
	if err != nil {
		return err
	}
	match := componentPointer.FindStringSubmatch(pointer)
	ensureObject(b.components, match[1])[match[2]] = resolved
	return nil
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// find returns the object at a JSON pointer (RFC 6901) that passes through no list.
func (b *bundler) find(file, pointer string) (object, error) {
	at, err := b.readFile(file)
	if err != nil {
		return nil, err
	}
	for name := range strings.SplitSeq(strings.TrimPrefix(pointer, "/"), "/") {
		next, ok := at[pointerEscapes.Replace(name)].(object)
		if !ok {
			return nil, fmt.Errorf("there is no object %q", name)
		}
		at = next
	}
	return at, nil
}

func (b *bundler) readFile(file string) (object, error) {
	if parsed, ok := b.files[file]; ok {
		return parsed, nil
	}

	text, err := fs.ReadFile(b.fsys, file)
	if err != nil {
		return nil, err
	}
	var parsed object
	if err := yaml.Unmarshal(text, &parsed); err != nil {
		return nil, fmt.Errorf("parse %s: %w", file, err)
	}
	b.files[file] = parsed
	return parsed, nil
}

// ensureObject returns a member of o, which it adds if it is missing.
func ensureObject(o object, name string) object {
	member, ok := o[name].(object)
	if !ok {
		member = object{}
		o[name] = member
	}
	return member
}
