package apiimport

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"net/mail"
	"net/url"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	// MaxDescription limits the bytes of an API's description.
	MaxDescription = 64 << 10

	// maxOperationDocs limits the bytes of all summaries and parameters, which the catalogue sends in one response.
	maxOperationDocs = 4 << 20
)

// OperationDoc is what a document tells the reader about an operation.
type OperationDoc struct {
	Summary     string      `json:"summary,omitempty"`
	Description string      `json:"description,omitempty"` // Markdown
	Deprecated  bool        `json:"deprecated,omitempty"`
	Parameters  []Parameter `json:"parameters,omitempty"`
	Body        string      `json:"body,omitempty"` // the media type of the request's body
}

// Parameter is a parameter of an operation (OpenAPI 3.1 §4.8.12).
type Parameter struct {
	Name        string `json:"name"`
	In          string `json:"in"`
	Type        string `json:"type,omitempty"`
	Required    bool   `json:"required,omitempty"`
	Description string `json:"description,omitempty"` // Markdown
	Example     string `json:"example,omitempty"`
}

// OperationDocs holds the texts of an API's operations.
type OperationDocs map[string]OperationDoc

// Find returns the texts for an operation of the API, or the zero value.
func (d OperationDocs) Find(method, path string) OperationDoc { return d[keyOf(method, path)] }

// ParseOperationDocs reads Documentation.Operations, which may be empty.
func ParseOperationDocs(stored []byte) (docs OperationDocs, err error) {
	if len(stored) == 0 {
		return nil, nil
	}
	text, err := gzip.NewReader(bytes.NewReader(stored))
	if err == nil {
		err = json.NewDecoder(text).Decode(&docs)
	}
	if err != nil {
		return nil, fmt.Errorf("read the texts of the operations: %w", err)
	}
	return docs, nil
}

// Documentation is what the catalogue keeps of an OpenAPI document. Both parts are compressed, and either may be empty.
type Documentation struct {
	Operations []byte // see ParseOperationDocs
	Document   []byte // see PrepareDownload
	Notes      []Note // about what is left out
}

// Document returns the documentation in at most room bytes, or nil if the file was no OpenAPI document. A flaw in a part that
// has no bearing on access never fails an import.
func (r *Result) Document(room int) *Documentation {
	if r.source == nil {
		return nil
	}
	d := &Documentation{}
	docs := describeOperations(r.source, r.sourceOperations)
	if d.Operations = docs.compress(room); d.Operations == nil {
		for key, doc := range docs {
			docs[key] = OperationDoc{Summary: doc.Summary, Deprecated: doc.Deprecated, Body: doc.Body}
		}
		d.Operations = docs.compress(room)
		d.Notes = append(d.Notes, Note{Detail: "the operations have too much text, so the catalogue leaves out their parameters and descriptions"})
	}
	var err error
	if d.Document, err = publish(r.source, room-len(d.Operations)); err != nil {
		d.Notes = append(d.Notes, Note{Detail: fmt.Sprintf("developers cannot download the document (%s); link to it with documentation_url", err)})
	}
	return d
}

// compress returns nil if the result would exceed room bytes.
func (d OperationDocs) compress(room int) []byte {
	text, err := json.Marshal(d)
	if err != nil || len(text) > maxOperationDocs {
		return nil
	}
	var out bytes.Buffer
	packer := gzip.NewWriter(&out)
	_, err = packer.Write(text)
	if cmp.Or(err, packer.Close()) != nil || out.Len() > room {
		return nil
	}
	return out.Bytes()
}

// newSideReader returns a reader whose errors and notes do not reach the conversion.
func newSideReader(root *yaml.Node) *reader {
	r := &reader{objects: map[*yaml.Node]object{}}
	r.root = value{reader: r, node: root}
	return r
}

// find is get for a path of members, and returns an empty value where the document has another shape.
func (v value) find(names ...string) value {
	for _, name := range names {
		if !v.isObject() {
			return value{reader: v.reader}
		}
		v = v.get(name)
	}
	return v
}

// prose is text for a value that need not be a string, and cuts it off after limit bytes.
func (v value) prose(limit int) string {
	if v.isList() || v.isObject() {
		return ""
	}
	return shorten(v.text(), limit)
}

// follow is resolve for a value that may be anything. A broken reference gives an empty value.
func (v value) follow() value {
	if v.isObject() {
		v, _ = v.resolve()
	}
	if v.err != nil {
		v.err, v.node = nil, nil // if it has run out of work, the next step fails again
	}
	return v
}

// first returns the first item of a list, or any other value itself.
func (v value) first() value {
	if v.isList() && len(v.node.Content) > 0 {
		return v.child(v.node.Content[0], "")
	}
	return v
}

func describeOperations(root *yaml.Node, operations []operation) OperationDocs {
	side, docs := newSideReader(root), OperationDocs{}
	for _, o := range operations {
		key := keyOf(o.method, o.path)
		if _, isKnown := docs[key]; !isKnown {
			o.at.reader, o.item.reader = side, side
			docs[key] = describeOperation(o.at.follow(), o.item)
		}
	}
	return docs
}

// describeOperation reads an operation of the given path item.
func describeOperation(at, item value) OperationDoc {
	doc := OperationDoc{
		Summary:     cmp.Or(at.find("summary").prose(maxName), item.find("summary").prose(maxName)),
		Description: at.find("description").prose(maxText),
		Deprecated:  at.find("deprecated").prose(maxName) == "true",
	}
	if content := at.find("requestBody").follow().find("content"); content.isObject() {
		for mediaType := range content.members() {
			if doc.Body == "" || mediaType == "application/json" {
				doc.Body = shorten(mediaType, maxName)
			}
		}
	}
	consumes := cmp.Or(at.find("consumes").first().prose(maxName), at.root.find("consumes").first().prose(maxName))
	for _, list := range []value{item.find("parameters"), at.find("parameters")} {
		if !list.isList() {
			continue
		}
		for _, node := range list.node.Content[:min(len(list.node.Content), maxList)] {
			p := describeParameter(list.child(node, "").follow())
			// That of an operation replaces that of its path.
			doc.Parameters = slices.DeleteFunc(doc.Parameters, func(other Parameter) bool { return other.Name == p.Name && other.In == p.In })
			switch {
			case p.In == "body": // as in version 2
				doc.Body = cmp.Or(consumes, "application/json")
			case p.In == "formData":
				doc.Body, doc.Parameters = cmp.Or(consumes, "application/x-www-form-urlencoded"), append(doc.Parameters, p)
			case p.Name != "":
				doc.Parameters = append(doc.Parameters, p)
			}
		}
	}
	return doc
}

func describeParameter(at value) Parameter {
	schema := at // as in version 2
	if at.find("schema").isObject() {
		schema = at.find("schema").follow()
	}
	p := Parameter{
		Name: at.find("name").prose(maxName), In: at.find("in").prose(maxName), Type: schema.find("type").first().prose(maxName),
		Required: at.find("required").prose(maxName) == "true", Description: at.find("description").prose(maxText),
	}
	for _, example := range []value{at.find("example"), schema.find("example"), schema.find("default"), schema.find("enum")} {
		p.Example = cmp.Or(p.Example, example.first().prose(maxName))
	}
	return p
}

// readContact sets the settings for the API's contact and further documentation. It leaves out what the admin API would refuse.
func (c *converter) readContact(name, email, link, documentation value) {
	c.Settings["contact_name"] = strings.Join(strings.Fields(name.prose(maxName)), " ")
	keepIf := func(setting string, at value, isValid func(string) bool) {
		text := at.prose(maxText)
		if text != "" && !isValid(text) {
			at.note("this is not a valid address, so the catalogue leaves it out")
			text = ""
		}
		c.Settings[setting] = text
	}
	keepIf("contact_email", email, IsEmail)
	keepIf("contact_url", link, IsLink)
	keepIf("documentation_url", documentation, IsLink)
}

// IsEmail reports whether text is a mail address without a display name.
func IsEmail(text string) bool {
	parsed, err := mail.ParseAddress(text)
	return err == nil && parsed.Address == text && len(text) <= maxName
}

// IsLink reports whether text is the address of a web page to which the catalogue may link.
func IsLink(text string) bool {
	_, err := url.Parse(text)
	page, _, _ := strings.Cut(strings.ReplaceAll(text, "#", "?"), "?")
	return err == nil && len(text) <= maxText && IsAddress(page)
}
