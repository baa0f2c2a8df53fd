package apiimport

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/textfile"
)

// A document in several files travels to the node as one JSON object with the text of each, so that notes keep their lines.
const (
	mainMember  = "x-keyraft-main"
	filesMember = "x-keyraft-files"

	maxFiles = 20_000

	adviceToBundle = "bundle the document into one file, for example with 'redocly bundle'"
)

// ReadFunc returns the text of a file by its path below a document's folder, with slashes.
type ReadFunc func(name string) ([]byte, error)

// ReadBelow reads the files below a folder, and follows no link out of it or to a hidden place.
func ReadBelow(folder string) ReadFunc {
	return func(name string) ([]byte, error) {
		root, err := os.OpenRoot(folder)
		if err != nil {
			return nil, err
		}
		defer func() { _ = root.Close() }() // only read

		file := filepath.Join(folder, filepath.FromSlash(name))
		if _, err := os.Stat(file); err != nil {
			return nil, err
		}
		if !IsInside(folder, file) {
			return nil, errors.New("it leads to a hidden place or out of the document's folder; put a copy there, or " + adviceToBundle)
		}
		return ReadFrom(root.FS())(name)
	}
}

// IsInside reports whether a file lies below a folder, after links, and not in a hidden place such as .git.
func IsInside(folder, file string) bool {
	folder, errFolder := resolveLinks(folder)
	file, errFile := resolveLinks(file)
	below, err := filepath.Rel(folder, file)
	if errors.Join(errFolder, errFile, err) != nil || !filepath.IsLocal(below) {
		return false
	}

	// Kubernetes keeps the files of a ConfigMap in a folder whose name begins with two dots.
	isHidden := func(name string) bool { return strings.HasPrefix(name, ".") && !strings.HasPrefix(name, "..") }
	return !slices.ContainsFunc(strings.Split(below, string(filepath.Separator)), isHidden)
}

func resolveLinks(name string) (string, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(name)
}

// ReadFrom reads the files of an archive.
func ReadFrom(files fs.FS) ReadFunc {
	return func(name string) ([]byte, error) {
		info, err := fs.Stat(files, name)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() { // to open a pipe would wait for ever
			return nil, errors.New("it is not a regular file")
		}

		f, err := files.Open(name)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }() // only read
		return textfile.Read(f, MaxDocument)
	}
}

// AttachFiles returns an OpenAPI document together with the files that it refers to, as Convert takes them. name is that of its own
// file. Any other document stays as it is. Errors are of the type *Note.
func AttachFiles(name, document string, read ReadFunc) (string, error) {
	r := newReader(document)
	if !r.root.isOpenAPI() {
		return document, nil
	}

	files := newFileSet(name, document, r.root.node, read)
	if r.resolveReferences(files); r.err != nil {
		return "", r.err
	}
	if len(files.byName) == 1 && !files.mainIsNamed {
		return document, nil
	}

	texts := map[string]string{}
	for name, f := range files.byName {
		if f.err == nil {
			texts[name] = f.text
		}
	}
	whole, err := json.Marshal(map[string]any{mainMember: name, filesMember: texts}, json.Deterministic(true))
	return string(whole), err
}

// ListFiles returns the files below its folder that a document names, also through other files and in parts that no import reads.
func ListFiles(name, document string, read ReadFunc) (names []string) {
	files := newFileSet(name, document, newReader(document).root.node, read)
	seen := map[string]bool{name: true}
	for queue := []*file{files.main}; len(queue) > 0; queue = queue[1:] {
		visitTexts(queue[0].root, func(key, text string) {
			if key != "$ref" && !namesDataFile(text) {
				return
			}
			other, err := queue[0].locate(text)
			if err != nil || seen[other] {
				return
			}
			seen[other] = true
			names = append(names, other)
			queue = append(queue, files.open(other))
		})
	}
	return names
}

// visitTexts calls visit for the members that may be references, or targets by name.
func visitTexts(node *yaml.Node, visit func(key, text string)) {
	if node == nil {
		return
	}
	for i, child := range node.Content {
		visitTexts(child, visit)
		if node.Kind != yaml.MappingNode || i%2 == 0 {
			continue
		}

		switch key := node.Content[i-1].Value; {
		case strings.HasPrefix(key, "$") && child.Kind == yaml.ScalarNode:
			visit(key, child.Value)
		case key == "mapping":
			for _, text := range child.Content {
				visit(key, text.Value)
			}
		}
	}
}

// namesDataFile reports whether a text looks like a reference to a file in JSON or YAML.
func namesDataFile(text string) bool {
	name, _, _ := strings.Cut(text, "#")
	return slices.Contains([]string{".json", ".yaml", ".yml"}, strings.ToLower(path.Ext(name)))
}

// readDocument returns a reader for what AttachFiles returns. An OpenAPI document has no reference to another file afterwards.
func readDocument(document string) *reader {
	r, name, attached := newReader(document), "", map[string]*yaml.Node{}
	if r.root.isObject() && r.root.has(filesMember) {
		name, attached = r.root.get(mainMember).text(), r.root.get(filesMember).object(0).values
		if document = r.root.get(filesMember).get(name).text(); r.err == nil {
			r = newReader(document)
		}
	}
	if !r.root.isOpenAPI() {
		return r
	}

	r.resolveReferences(newFileSet(name, document, r.root.node, func(name string) ([]byte, error) {
		if attached[name] == nil {
			return nil, errors.New("only the command line reads the files beside a document; import with it, or " + adviceToBundle)
		}
		return []byte(attached[name].Value), nil
	}))
	return r
}

func (v value) isOpenAPI() bool { return v.isObject() && (v.has("openapi") || v.has("swagger")) }

// file is a part of a document.
type file struct {
	name, text string
	root       *yaml.Node
	err        error
}

// locate returns the name of the file to which a reference in f leads.
func (f *file) locate(ref string) (string, error) {
	address, _, _ := strings.Cut(ref, "#")
	if address == "" {
		return f.name, nil
	}
	if plain, err := url.PathUnescape(address); err == nil {
		address = plain
	}

	address = strings.ReplaceAll(address, `\`, "/")
	name := path.Join(path.Dir(f.name), address)
	switch {
	case path.IsAbs(address), strings.Contains(address, ":"), !fs.ValidPath(name):
		return "", fmt.Errorf("%.200q is outside the document's folder, and is not read; %s", address, adviceToBundle)
	case name != f.name && strings.Contains("/"+name, "/."): // such as .env, which the catalogue would show
		return "", fmt.Errorf("the file %.200q is hidden, and is not read; rename it, or %s", name, adviceToBundle)
	}
	return name, nil
}

// fileSet reads and parses each file once. All of them together have the limits of one document.
type fileSet struct {
	main         *file
	mainIsNamed  bool // by a reference
	byName       map[string]*file
	read         ReadFunc
	size, values int
}

func newFileSet(name, text string, root *yaml.Node, read ReadFunc) *fileSet {
	main := &file{name: name, text: text, root: root}
	return &fileSet{main: main, byName: map[string]*file{name: main}, read: read, size: len(text), values: countValues(text)}
}

func (s *fileSet) open(name string) *file {
	if f := s.byName[name]; f != nil {
		return f
	}

	f := &file{name: name}
	if err := s.load(f); err != nil {
		if inner, ok := errors.AsType[*fs.PathError](err); ok {
			err = inner.Err
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = errors.New("there is no such file; add it, or correct the reference")
		}
		f.err = fmt.Errorf("the file %.200q cannot be read: %w", name, err)
	}
	s.byName[name] = f
	return f
}

func (s *fileSet) load(f *file) error {
	tooLarge := errors.New("the document's files are too many or too large together")
	if len(s.byName) > maxFiles || s.size > MaxDocument {
		return tooLarge
	}
	text, err := s.read(f.name)
	if err != nil {
		return err
	}

	f.text = string(text)
	s.size += len(text)
	s.values += countValues(f.text)
	if s.size > MaxDocument || s.values > maxValues {
		return tooLarge
	}

	if strings.EqualFold(path.Ext(f.name), ".md") { // a description
		f.root = newText(f.text)
		return nil
	}
	r := newReader(f.text)
	if r.err != nil {
		return r.err
	}
	if r.root.node == nil {
		return errors.New("it is empty; fill it, or remove the reference")
	}
	f.root = r.root.node
	return nil
}
