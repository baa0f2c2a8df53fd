package apply

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/mergepatch"
	"github.com/keyraft/keyraft/internal/wording"
)

// A file names an API's OpenAPI document by its path, and the server shows a digest. Plans compare digests, and only a request
// has the text.
const openAPIMember = "openapi"

// documentedSettings are the members that an API without operations takes from its document.
var documentedSettings = []string{
	"title", "version", "context", "address", "description", "contact_name", "contact_email", "contact_url", "documentation_url",
}

// isOpenAPI reports whether a YAML document is an OpenAPI document, and so none of ours.
func isOpenAPI(n *yaml.Node) bool {
	var keys []string
	for pair := range slices.Chunk(n.Content, 2) {
		keys = append(keys, pair[0].Value)
	}
	return !slices.Contains(keys, "kind") && (slices.Contains(keys, "openapi") || slices.Contains(keys, "swagger"))
}

// flawedFile is a file that describes no object, with the range of its problems.
type flawedFile struct {
	path     string
	from, to int
}

// readOpenAPIDocuments reads the documents that APIs name, and reports those among the files that none names. The files that they refer
// to are none of ours, so their problems are forgotten.
func (f *Folder) readOpenAPIDocuments() {
	named := map[string]bool{}
	for _, d := range f.documents {
		if d.kind.name != kindAPI || d.spec[openAPIMember] == nil {
			continue
		}
		files, err := d.readOpenAPI()
		if err != nil {
			f.problems.add(d.locate(openAPIMember), "%s: %v", openAPIMember, err)
		}
		for _, file := range files {
			if resolved, err := resolvePath(file); err == nil {
				named[resolved] = true
			}
		}
	}
	isNamed := func(file string) bool {
		resolved, _ := resolvePath(file) // "" for standard input
		return named[resolved]
	}

	for _, file := range f.flawedFiles {
		if isNamed(file.path) {
			clear(f.problems[file.from:file.to])
		}
	}
	f.problems = slices.DeleteFunc(f.problems, func(problem string) bool { return problem == "" })
	if len(f.problems) > 0 { // the API that names one may be among them
		return
	}

	for _, file := range f.openAPIFiles {
		if !isNamed(file) {
			f.problems.add(file, "this is an OpenAPI document; run 'keyraft api import %s', or apply a file beside it that has "+
				"'kind: API', a name and 'spec: {openapi: %s}'", wording.ShellWord(file), filepath.Base(file))
		}
	}
}

// readOpenAPI replaces the member that names the document with the form that the server shows. It returns the paths of its files.
func (d *document) readOpenAPI() (files []string, err error) {
	given, ok := d.spec[openAPIMember].(object)
	if !ok {
		given = object{"file": d.spec[openAPIMember]}
	}
	var source struct {
		File, Text string
		Schemes    map[string]string
	}
	encoded, _ := json.Marshal(given) // it has only JSON values
	decoder := json.NewDecoder(bytes.NewReader(encoded))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&source) != nil || (source.File == "") == (source.Text == "") {
		return nil, errors.New("write the path of the document, or {file: PATH, schemes: {SCHEME: SCOPE}}")
	}

	d.openAPI = source.Text
	if source.File != "" {
		file := filepath.FromSlash(source.File)
		if !filepath.IsAbs(file) {
			file = filepath.Join(filepath.Dir(d.file), file)
		}
		if d.openAPI, files, err = readOpenAPIFiles(file); err != nil {
			return files, err
		}
	}

	converted, err := apiimport.Convert(d.openAPI, func(apiimport.Heading) map[string]string { return source.Schemes })
	if err != nil {
		return files, fmt.Errorf("in the document, %w", err)
	}
	digest, err := converted.Digest()
	if err != nil {
		return files, err
	}

	shown := object{"digest": digest}
	if len(source.Schemes) > 0 {
		shown["schemes"] = given["schemes"]
	}
	d.spec[openAPIMember] = shown
	if _, hasOwn := d.spec["operations"]; !hasOwn {
		d.takeDefinition(converted)
	}
	return files, nil
}

// readOpenAPIFiles returns a document with the files that it refers to, and the paths of them all, even if it fails.
func readOpenAPIFiles(file string) (whole string, files []string, err error) {
	files = []string{file}
	text, err := usage.ReadFile(file, apiimport.MaxDocument)
	if err != nil {
		return "", files, err
	}

	folder, name := filepath.Dir(file), filepath.Base(file)
	read := apiimport.ReadBelow(folder)
	for _, other := range apiimport.ListFiles(name, string(text), read) {
		files = append(files, filepath.Join(folder, filepath.FromSlash(other)))
	}
	if whole, err = apiimport.AttachFiles(name, string(text), read); err != nil {
		return "", files, fmt.Errorf("in the document, %w", err)
	}
	return whole, files, nil
}

// takeDefinition gives an API the operations of its document, and the settings that its file leaves out.
func (d *document) takeDefinition(from *apiimport.Result) {
	for _, name := range documentedSettings {
		if _, isNamed := d.spec[name]; !isNamed && from.Settings[name] != "" {
			d.spec[name] = from.Settings[name]
		}
	}

	var operations []any
	for _, o := range apiimport.Merge(apiimport.Import{Document: from.Definition}).Operations {
		operations = append(operations, formatOperation(o))
	}
	d.spec["operations"] = operations

	notes := from.Notes
	if note := from.FindEncodedSlashes(); note != nil && d.spec["encoded_slashes"] != true {
		notes = append(notes, *note)
	}
	for _, note := range notes {
		d.notes = append(d.notes, fmt.Sprintf("in its document, %s: %s", formatPath(note.Place), formatPath(note.Detail)))
	}
}

func formatOperation(o match.Operation) (members object) {
	text, _ := json.Marshal(struct { // cannot fail for texts
		Method    string     `json:"method,omitempty"`
		Path      string     `json:"path"`
		Scopes    []string   `json:"scopes,omitempty"`
		ScopeSets [][]string `json:"scope_sets,omitempty"`
		Public    bool       `json:"public,omitempty"`
		Closed    bool       `json:"closed,omitempty"`
		UsersOnly bool       `json:"users_only,omitempty"`
	}{o.Method, o.Path, o.Scopes, o.ScopeSets, o.Public, o.Closed, o.UsersOnly})
	_ = json.Unmarshal(text, &members)
	return members
}

// addOpenAPIText completes the body of a request that sets the document.
func (d *document) addOpenAPIText(body object) {
	if member, ok := body[openAPIMember].(object); ok {
		member["text"] = d.openAPI
	}
}

// describeOpenAPIChange returns a line of the plan, or "" for a change of anything but the document itself.
func (c Change) describeOpenAPIChange() string {
	switch {
	case c.Member != openAPIMember && c.Member != openAPIMember+".digest":
		return ""
	case c.To == nil:
		return "remove the OpenAPI document; to keep it, name it with openapi"
	case c.From == nil:
		return "add the OpenAPI document"
	}
	return "change the OpenAPI document"
}

// exportedOpenAPI is the catalogue's copy of an API's document, which has none of the original's backends and credentials.
type exportedOpenAPI struct {
	Schemes object
	text    []byte
}

// readOpenAPI returns nil if the API has no document that the caller may read.
func (c *cluster) readOpenAPI(ctx context.Context, t target) (*exportedOpenAPI, error) {
	at := t.kind.collectionPath(t.tenant) + "/" + encodeName(t.name)
	var api struct{ OpenAPI *exportedOpenAPI }
	if err := c.get(ctx, at, &api); err != nil || api.OpenAPI == nil {
		return nil, ignoreStatus(err, http.StatusNotFound)
	}
	answer, err := c.call(ctx, Request{Method: http.MethodGet, Path: at + "/document"})
	if err != nil {
		return nil, ignoreStatus(err, http.StatusForbidden, http.StatusNotFound)
	}
	api.OpenAPI.text = answer.Body
	return api.OpenAPI, nil
}

// addOpenAPI adds a document to the API that was exported last.
func (e *Export) addOpenAPI(t target, from *exportedOpenAPI) error {
	var text bytes.Buffer
	if err := json.Indent(&text, from.text, "", "  "); err != nil {
		return fmt.Errorf("read the document of %s: %w", t, err)
	}

	doc := &e.Documents[len(e.Documents)-1]
	doc.openAPI = text.String() + "\n"
	doc.openAPIFile = "openapi/" + nameFile(t.name) + ".json"
	member := object{"text": escapeVariables(doc.openAPI)}
	if len(from.Schemes) > 0 {
		member["schemes"] = e.convertValue(from.Schemes, nil)
	}
	doc.Spec[openAPIMember] = member
	if doc.Spec["operations"] == nil { // or else it would get those of the document
		doc.Spec["operations"] = []any{}
	}
	return nil
}

var notInFileName = lazyregexp.New(`[^a-z0-9-]+`)

// nameFile returns a file's name that no other API gets, even where the file system ignores case.
func nameFile(api string) string {
	name := notInFileName.ReplaceAllString(api, "_")
	if name == api && len(name) <= 100 {
		return name
	}
	sum := sha256.Sum256([]byte(api))
	return fmt.Sprintf("%.100s.%x", name, sum[:4])
}

// withOpenAPIFile returns the API as a folder has it, and adds its document to files.
func (doc Exported) withOpenAPIFile(files map[string][]byte) Exported {
	if doc.openAPI == "" {
		return doc
	}
	files[path.Join(doc.Tenant, doc.openAPIFile)] = []byte(doc.openAPI)

	var member any = doc.openAPIFile
	if schemes := memberAt(doc.Spec, []string{openAPIMember, "schemes"}); schemes != nil {
		member = object{"file": doc.openAPIFile, "schemes": schemes}
	}
	doc.Spec = mergepatch.Apply(doc.Spec, object{openAPIMember: nil})
	doc.Spec[openAPIMember] = member
	return doc
}
