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
)

// Limits for an XML document, enforced before its tree is built.
const (
	MaxMessage  = 256 << 10
	MaxMetadata = 1 << 20

	maxDepth      = 64
	maxAttributes = 64
	maxElements   = 20_000
)

// byteOrderMark may begin an XML document and is not part of its content (XML 1.0 §4.3.3).
const byteOrderMark = "\ufeff"

// namePattern restricts element names, attribute names and IDs to a form that all parsers agree on.
var namePattern = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]*$`)

// parseLimits holds an XML document's size limit and whether it may contain XML comments. Only SAML metadata
// may contain them, because it is hand-written and its signature is not checked.
type parseLimits struct {
	maxSize  int // bytes
	comments bool
}

// parse returns the root element of an XML document. It first rejects documents that parsers could interpret
// differently.
func parse(data []byte, k parseLimits) (*etree.Element, error) {
	if err := inspectXML(data, k); err != nil {
		return nil, err
	}
	doc := etree.NewDocument()
	doc.ReadSettings.PreserveDuplicateAttrs = true // already rejected, but never drop any silently
	if err := doc.ReadFromBytes(data); err != nil {
		return nil, fmt.Errorf("it is not well-formed XML: %w", err)
	}
	return doc.Root(), nil
}

// inspector holds the state of a scan that checks a document's raw XML tokens for unsafe constructs.
type inspector struct {
	comments bool
	open     []xml.Name
	elements int
	rooted   bool
	ids      map[string]bool
}

// inspectXML rejects unsafe XML: encodings other than UTF-8, DTDs and entities, comments and
// processing instructions. It also rejects names with several colons, duplicate attributes or IDs, and content outside the root.
func inspectXML(data []byte, k parseLimits) error {
	switch {
	case len(data) > k.maxSize:
		return fmt.Errorf("it has %d bytes, but at most %d are allowed", len(data), k.maxSize)
	case !utf8.Valid(data):
		return errors.New("it is not UTF-8")
	case bytes.HasPrefix(data, []byte(byteOrderMark)):
		return errors.New("it begins with a byte order mark; leave that out")
	}
	d := xml.NewDecoder(bytes.NewReader(data))
	x := &inspector{comments: k.comments, ids: map[string]bool{}}
	for {
		at := d.InputOffset()
		token, err := d.RawToken()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("it is not well-formed XML: %w", err)
		}
		if err := x.checkToken(token, at); err != nil {
			return err
		}
	}
	if !x.rooted || len(x.open) > 0 {
		return errors.New("it is not a complete XML document")
	}
	return nil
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
		if len(x.open) == 0 || x.open[len(x.open)-1] != t.Name {
			return errors.New("it closes an element that is not open")
		}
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
	x.open = append(x.open, t.Name)
	x.elements++
	if len(x.open) > maxDepth || x.elements > maxElements || len(t.Attr) > maxAttributes {
		return fmt.Errorf("it has more than %d levels, %d elements or %d attributes per element", maxDepth, maxElements, maxAttributes)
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
		// Canonical forms of relative namespace URIs differ between libraries.
		if a.Value != "" && !strings.Contains(a.Value, ":") {
			return errors.New("it declares a namespace by a relative URI")
		}
	case strings.EqualFold(a.Name.Local, "id"):
		if a.Name.Space != "" || !namePattern.MatchString(a.Value) {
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
	return namePattern.MatchString(n.Local) && (n.Space == "" || namePattern.MatchString(n.Space))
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
	for _, c := range e.ChildElements() {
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
