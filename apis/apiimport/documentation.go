package apiimport

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"net/mail"
	"net/url"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"
)

const (
	// MaxDescription limits the bytes of an API's description.
	MaxDescription = 64 << 10

	// maxOperationDocs limits the bytes of all summaries, which the catalogue sends in one response.
	maxOperationDocs = 512 << 10
)

// OperationDoc is what the catalogue says about an operation even if the document is too large to keep.
type OperationDoc struct {
	Summary    string `json:"summary,omitempty"`
	Deprecated bool   `json:"deprecated,omitempty"`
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
	if err != nil {
		return nil, fmt.Errorf("read the texts of the operations: %w", err)
	}
	if err := json.NewDecoder(text).Decode(&docs); err != nil {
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
	d := &Documentation{Operations: describeOperations(r.source, r.sourceOperations).compress(room)}
	var err error
	if d.Document, err = publish(r.source, room-len(d.Operations)); err != nil {
		detail := fmt.Sprintf("developers cannot read or download the document (%s); link to it with documentation_url", err)
		d.Notes = append(d.Notes, Note{Detail: detail})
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
	if _, err := packer.Write(text); err != nil {
		return nil
	}
	if err := packer.Close(); err != nil || out.Len() > room {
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

// lineOf returns a value as one short line without control characters.
func lineOf(v value) string {
	gap := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	return strings.Join(strings.FieldsFunc(v.prose(maxName), gap), " ")
}

// follow is resolve for a value that may be anything. A broken reference gives an empty value.
func (v value) follow() value {
	if v.isObject() {
		v = v.resolve()
	}
	if v.err != nil {
		v.err = nil // if it has run out of work, the next step fails again
		v.node = nil
	}
	return v
}

func describeOperations(root *yaml.Node, operations []operation) OperationDocs {
	side, docs := newSideReader(root), OperationDocs{}
	for _, o := range operations {
		key := keyOf(o.method, o.path)
		if _, isKnown := docs[key]; !isKnown {
			o.at.reader = side
			o.item.reader = side
			docs[key] = describeOperation(o.at.follow(), o.item)
		}
	}
	return docs
}

// describeOperation reads an operation of the given path item.
func describeOperation(at, item value) OperationDoc {
	return OperationDoc{
		Summary:    cmp.Or(at.find("summary").prose(maxName), item.find("summary").prose(maxName)),
		Deprecated: at.find("deprecated").prose(maxName) == "true",
	}
}

// readContact sets the settings for the API's contact and further documentation. It leaves out what the admin API would refuse.
func (c *converter) readContact(name, email, link, documentation value) {
	c.Settings["contact_name"] = lineOf(name)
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
