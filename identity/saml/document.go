package saml

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/beevik/etree"

	"github.com/keyraft/keyraft/internal/textfile"
)

// Limits for an XML document, enforced before its tree is built.
const (
	MaxRequest  = 16 << 10 // a request, or the answer to a logout; it fits a signature with a chain of three certificates
	MaxMessage  = 256 << 10
	MaxMetadata = 1 << 20
	// MaxForm is the size of a form that fits MaxMessage in base64, with line breaks and percent escapes.
	MaxForm = 2 * MaxMessage

	maxDepth      = 64
	maxAttributes = 64
	maxNamespace  = 1024 // bytes of a namespace's URI
	// maxInScope limits the attributes of an element and its ancestors, among which its namespace is looked up.
	maxInScope = 128
)

// The limits for each kind of document. Anybody can send a request or a response, so reading one must not cost more than
// checking a password does.
var (
	requestLimits   = parseLimits{maxSize: MaxRequest, maxElements: 256}
	messageLimits   = parseLimits{maxSize: MaxMessage, maxElements: 5000} // a user can have a thousand groups
	canonicalLimits = parseLimits{maxSize: maxCanonical, maxElements: messageLimits.maxElements}
	metadataLimits  = parseLimits{maxSize: MaxMetadata, maxElements: 20_000, comments: true}
)

// byteOrderMark may begin an XML document and is not part of its content (XML 1.0 §4.3.3).
const byteOrderMark = "\ufeff"

// idPattern allows more first characters than the schema does, because Nimbus' IDs are random base64url.
var idPattern = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)

// encodingPattern matches an XML declaration up to the name of its encoding.
var encodingPattern = regexp.MustCompile(`^(<\?xml\s+version\s*=\s*["'][^"']*["'])\s+encoding\s*=\s*["']([\w.-]*)["']`)

// tagSpaces turns the white space in a tag into spaces, as attribute values need (XML 1.0 §3.3.3).
var tagSpaces = strings.NewReplacer("\r\n", " ", "\r", " ", "\n", " ", "\t", " ")

// parseLimits holds an XML document's limits and whether it may contain XML comments. Only SAML metadata
// may contain them, because it is hand-written and its signature is not checked.
type parseLimits struct {
	maxSize     int // bytes
	maxElements int
	comments    bool
}

// parse returns the root element of an XML document. It first rejects documents that parsers could interpret
// differently.
func parse(data []byte, k parseLimits) (*etree.Element, error) {
	if len(data) > k.maxSize {
		return nil, fmt.Errorf("it has %d bytes, but at most %d are allowed", len(data), k.maxSize)
	}
	text := decodeASCIIBased(data)
	if m := encodingPattern.FindStringSubmatch(text); m != nil && !strings.EqualFold(m[2], "UTF-8") {
		return nil, fmt.Errorf("it declares the encoding %.40s; send UTF-8, and declare that", m[2])
	}
	if !utf8.ValidString(text) {
		return nil, errors.New("it is not UTF-8")
	}
	return readTree(text, k)
}

// DocumentText returns an XML document as UTF-8, without a byte order mark or surrounding white space.
// AD FS and Entra ID publish metadata with that mark, and Windows PowerShell saves files as UTF-16.
func DocumentText(data []byte) string {
	text, _ := io.ReadAll(textfile.NewReader(bytes.NewReader(data))) // it reads from memory
	if bytes.HasSuffix(data, text) {
		return decodeASCIIBased(text)
	}

	if bytes.HasPrefix(text, []byte("<?xml ")) { // the declaration names the old encoding
		_, text, _ = bytes.Cut(text, []byte("?>"))
	}
	return string(bytes.TrimSpace(text))
}

// decodeASCIIBased is DocumentText without UTF-16, which only metadata files may have. It converts a document that declares
// ASCII, as lxml does by default, or Latin-1.
func decodeASCIIBased(data []byte) string {
	text := strings.TrimSpace(strings.TrimPrefix(string(data), byteOrderMark))
	m := encodingPattern.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	undeclared := m[1] + text[len(m[0]):]
	switch strings.ToUpper(m[2]) {
	case "UTF8", "ASCII", "US-ASCII":
		return undeclared
	case "ISO-8859-1":
		letters := make([]rune, len(undeclared))
		for i := range letters {
			letters[i] = rune(undeclared[i])
		}
		return string(letters)
	}
	return text
}

// inspector holds the state of a scan that checks a document's raw XML tokens for unsafe constructs.
type inspector struct {
	parseLimits
	open     []xml.StartElement
	inScope  int // attributes of the open elements
	elements int
	rooted   bool
	ids      map[string]bool
}

// readTree builds the tree of a document from the very tokens that it has checked. It rejects unsafe XML: DTDs and entities,
// comments and processing instructions. It also rejects names with several colons, duplicate attributes or IDs, and content
// outside the root.
func readTree(text string, k parseLimits) (*etree.Element, error) {
	d := xml.NewDecoder(strings.NewReader(text))
	x := &inspector{parseLimits: k, ids: map[string]bool{}}
	doc := etree.NewDocument()
	for parent := &doc.Element; ; {
		at := d.InputOffset()
		token, err := d.RawToken()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("it is not well-formed XML: %w", err)
		}
		if err := x.checkToken(token, at); err != nil {
			return nil, err
		}
		if parent, err = addToken(parent, token, text[at:d.InputOffset()]); err != nil {
			return nil, fmt.Errorf("it is not well-formed XML: %w", err)
		}
	}
	if !x.rooted || len(x.open) > 0 {
		return nil, errors.New("it is not a complete XML document")
	}
	return doc.Root(), nil
}

// addToken adds a checked token, whose text is raw, to parent. It returns the parent of the next token.
func addToken(parent *etree.Element, token xml.Token, raw string) (*etree.Element, error) {
	switch t := token.(type) {
	case xml.StartElement:
		if strings.ContainsAny(raw, "\r\n\t") { // Go's parser does not normalize attribute values
			normalized, err := xml.NewDecoder(strings.NewReader(tagSpaces.Replace(raw))).RawToken()
			if err != nil {
				return nil, err
			}
			t, _ = normalized.(xml.StartElement)
		}
		e := parent.CreateElement(fullName(t.Name))
		for _, a := range t.Attr {
			e.CreateAttr(fullName(a.Name), a.Value)
		}
		return e, nil
	case xml.EndElement:
		return parent.Parent(), nil
	case xml.CharData:
		parent.CreateText(string(t))
	case xml.Comment:
		parent.CreateComment(string(t))
	case xml.ProcInst:
		parent.CreateProcInst(t.Target, string(t.Inst))
	}
	return parent, nil
}

func fullName(n xml.Name) string {
	if n.Space == "" {
		return n.Local
	}
	return n.Space + ":" + n.Local
}

func (x *inspector) checkToken(token xml.Token, at int64) error {
	switch t := token.(type) {
	case xml.Directive:
		return errors.New("it has a document type declaration or another directive; leave that out")
	case xml.Comment:
		if !x.comments {
			return errors.New("it holds a comment; leave that out")
		}
	case xml.ProcInst:
		if x.comments && t.Target == "xml-stylesheet" { // federations publish metadata with a style sheet
			return nil
		}
		if at != 0 || t.Target != "xml" {
			return errors.New("it holds a processing instruction; leave that out")
		}
	case xml.CharData:
		if len(x.open) == 0 && strings.Trim(string(t), " \t\r\n") != "" {
			return errors.New("it has text outside of its root element")
		}
	case xml.EndElement:
		if len(x.open) == 0 || x.open[len(x.open)-1].Name != t.Name {
			return errors.New("it closes an element that is not open")
		}
		x.inScope -= len(x.open[len(x.open)-1].Attr)
		x.open = x.open[:len(x.open)-1]
	case xml.StartElement:
		return x.checkElement(t)
	}
	return nil
}

func (x *inspector) checkElement(t xml.StartElement) error {
	if len(x.open) == 0 && x.rooted {
		return errors.New("it has more than one root element")
	}

	x.rooted = true
	x.open = append(x.open, t)
	x.elements++
	x.inScope += len(t.Attr)
	if len(x.open) > maxDepth || x.elements > x.maxElements {
		return fmt.Errorf("it has more than %d levels or %d elements", maxDepth, x.maxElements)
	}
	if len(t.Attr) > maxAttributes || x.inScope > maxInScope {
		return fmt.Errorf("an element has more than %d attributes, or %d together with its ancestors", maxAttributes, maxInScope)
	}

	if !isPlainName(t.Name) || t.Name.Space == "xmlns" {
		return errors.New("an element has a name that parsers may read differently")
	}
	for n, a := range t.Attr {
		for _, b := range t.Attr[:n] {
			if a.Name == b.Name {
				return fmt.Errorf("an element has the attribute %.40s twice", a.Name.Local)
			}
		}
		if err := x.checkAttribute(a); err != nil {
			return err
		}
	}
	return nil
}

func (x *inspector) checkAttribute(a xml.Attr) error {
	switch {
	case !isPlainName(a.Name):
		return errors.New("an attribute has a name that parsers may read differently")
	case a.Name.Space == "xmlns" && (slices.Contains([]string{"xml", "xmlns"}, a.Name.Local) || a.Value == ""):
		return errors.New("it declares a namespace that can't be declared")
	case a.Name.Space == "xmlns", a.Name.Space == "" && a.Name.Local == "xmlns":
		if len(a.Value) > maxNamespace {
			return fmt.Errorf("it declares a namespace of more than %d bytes", maxNamespace)
		}
		// Canonical forms of relative namespace URIs differ between libraries.
		if a.Value != "" && !strings.Contains(a.Value, ":") {
			return errors.New("it declares a namespace by a relative URI")
		}
	case strings.EqualFold(a.Name.Local, "id"):
		if a.Name.Space != "" || !idPattern.MatchString(a.Value) {
			return errors.New("an ID has a prefix or is not a valid XML ID")
		}
		if x.ids[a.Value] {
			return errors.New("it uses an ID twice")
		}
		x.ids[a.Value] = true
	}
	return nil
}

func isPlainName(n xml.Name) bool {
	return isPlainWord(n.Local) && (n.Space == "" || isPlainWord(n.Space))
}

// isPlainWord restricts the parts of a name to a form that all parsers agree on: [A-Za-z_][A-Za-z0-9_.-]*
func isPlainWord(word string) bool {
	for i, c := range []byte(word) {
		mayLead := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || c == '_'
		mayFollow := '0' <= c && c <= '9' || c == '.' || c == '-'
		if !mayLead && (i == 0 || !mayFollow) {
			return false
		}
	}
	return word != ""
}

// isElement reports whether e has the given namespace and tag.
func isElement(e *etree.Element, space, tag string) bool {
	return e != nil && e.Tag == tag && e.NamespaceURI() == space
}

// findChildren returns the direct children of e with the given namespace and tag.
func findChildren(e *etree.Element, space, tag string) []*etree.Element {
	var out []*etree.Element
	for _, c := range e.ChildElements() {
		if isElement(c, space, tag) {
			out = append(out, c)
		}
	}
	return out
}

// findChild returns the first direct child of e with the given namespace and tag, or nil.
func findChild(e *etree.Element, space, tag string) *etree.Element {
	if all := findChildren(e, space, tag); len(all) > 0 {
		return all[0]
	}
	return nil
}

// findAll returns the elements with the given namespace and tag at any depth, including e itself.
func findAll(e *etree.Element, space, tag string) []*etree.Element {
	var out []*etree.Element
	if isElement(e, space, tag) {
		out = append(out, e)
	}
	for c := range e.ChildElementsSeq() {
		out = append(out, findAll(c, space, tag)...)
	}
	return out
}

// attr returns the value of an unprefixed attribute, or "". The library's own lookup would match any prefix.
func attr(e *etree.Element, key string) string {
	if e == nil {
		return ""
	}
	for _, a := range e.Attr {
		if a.Space == "" && a.Key == key {
			return a.Value
		}
	}
	return ""
}

// elementText returns the text of e. isPlain is false if e contains anything other than text.
func elementText(e *etree.Element) (value string, isPlain bool) {
	if e == nil {
		return "", true
	}
	var b strings.Builder
	for _, c := range e.Child {
		data, ok := c.(*etree.CharData)
		if !ok {
			return "", false
		}
		b.WriteString(data.Data)
	}
	return b.String(), true
}

// trimmedText returns the text of e without surrounding white space.
func trimmedText(e *etree.Element) string {
	value, _ := elementText(e)
	return strings.Trim(value, " \t\r\n")
}

// write serializes e as a standalone XML document.
func write(e *etree.Element) ([]byte, error) {
	doc := etree.NewDocument()
	doc.WriteSettings = etree.WriteSettings{CanonicalAttrVal: true, CanonicalEndTags: true, CanonicalText: true}
	doc.SetRoot(e.Copy())
	return doc.WriteToBytes()
}
