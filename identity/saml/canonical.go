package saml

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// This file implements Exclusive XML Canonicalization 1.0 for documents that have passed parse, and so have no
// comments, processing instructions or entities. goxmldsig's ignores #default in a prefix list, sorts attributes by
// prefix instead of namespace, and stops at 1,000 elements.

// maxCanonical limits a canonical form, in bytes. It can outgrow its document, because it repeats declarations.
const maxCanonical = 4 * MaxMessage

// The escapes of Canonical XML 1.0 §2.3.
var (
	textEscapes  = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#xD;")
	valueEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", `"`, "&quot;", "\t", "&#x9;", "\n", "&#xA;", "\r", "&#xD;")
)

// namespaces maps prefixes to URIs. The prefix "" is the default namespace.
type namespaces map[string]string

// declaredPrefix returns the prefix that an attribute declares, if it is a namespace declaration.
func declaredPrefix(a etree.Attr) (prefix string, ok bool) {
	if a.Space == "xmlns" {
		return a.Key, true
	}
	return "", a.Space == "" && a.Key == "xmlns"
}

// declarationsOf returns the namespaces that e itself declares.
func declarationsOf(e *etree.Element) namespaces {
	declared := namespaces{}
	for _, a := range e.Attr {
		if prefix, ok := declaredPrefix(a); ok {
			declared[prefix] = a.Value
		}
	}
	return declared
}

// namespacesAt returns the namespaces that are in scope at e, which may be nil.
func namespacesAt(e *etree.Element) namespaces {
	if e == nil {
		return namespaces{}
	}
	scope := namespacesAt(e.Parent())
	maps.Copy(scope, declarationsOf(e))
	return scope
}

// override adds the entries of inner to n, and returns a function that undoes this.
func (n namespaces) override(inner namespaces) (undo func()) {
	outer := namespaces{}
	for prefix, uri := range inner {
		outer[prefix], n[prefix] = n[prefix], uri
	}
	return func() { maps.Copy(n, outer) }
}

func declarationName(prefix string) string {
	if prefix == "" {
		return "xmlns"
	}
	return "xmlns:" + prefix
}

type canonicalizer struct {
	out       bytes.Buffer
	omitted   *etree.Element
	inclusive map[string]bool // the prefixes that are declared even if no name uses them
	inScope   namespaces
	written   namespaces // as the output has declared them
}

// canonicalize returns the exclusive canonical form of e without its descendant omitted, which may be nil. method is
// the Transform or CanonicalizationMethod that may hold a prefix list (Exclusive XML Canonicalization §3).
func canonicalize(e, omitted, method *etree.Element) ([]byte, error) {
	c := &canonicalizer{omitted: omitted, inclusive: map[string]bool{}, inScope: namespaces{}, written: namespaces{}}
	for prefix := range strings.FieldsSeq(attr(findChild(method, exclusiveC14N, "InclusiveNamespaces"), "PrefixList")) {
		if prefix == "#default" {
			prefix = ""
		}
		c.inclusive[prefix] = true
	}
	c.inScope["xml"], c.written["xml"] = nsXML, nsXML
	err := c.writeElement(e, namespacesAt(e))
	return c.out.Bytes(), err
}

// writeElement writes e, at which the namespaces in declared come into scope.
func (c *canonicalizer) writeElement(e *etree.Element, declared namespaces) error {
	defer c.inScope.override(declared)()
	attributes := slices.DeleteFunc(slices.Clone(e.Attr), func(a etree.Attr) bool { _, ok := declaredPrefix(a); return ok })
	missing, err := c.findMissingDeclarations(e, attributes, declared)
	if err != nil {
		return err
	}
	defer c.written.override(missing)()

	c.out.WriteString("<" + e.FullTag())
	for _, prefix := range slices.Sorted(maps.Keys(missing)) {
		c.writeAttribute(declarationName(prefix), missing[prefix])
	}
	slices.SortStableFunc(attributes, func(a, b etree.Attr) int {
		return cmp.Or(strings.Compare(c.namespaceOf(a), c.namespaceOf(b)), strings.Compare(a.Key, b.Key))
	})
	for _, a := range attributes {
		c.writeAttribute(a.FullKey(), a.Value)
	}
	c.out.WriteByte('>')
	if c.out.Len() > maxCanonical {
		return fmt.Errorf("its canonical form has more than %d bytes", maxCanonical)
	}

	for _, child := range e.Child {
		if err := c.writeChild(child); err != nil {
			return err
		}
	}
	c.out.WriteString("</" + e.FullTag() + ">")
	return nil
}

func (c *canonicalizer) writeChild(child etree.Token) error {
	switch t := child.(type) {
	case *etree.CharData:
		c.out.WriteString(textEscapes.Replace(t.Data))
		return nil
	case *etree.Element:
		if t == c.omitted {
			return nil
		}
		return c.writeElement(t, declarationsOf(t))
	}
	return errors.New("it holds more than elements and text")
}

// findMissingDeclarations returns the namespaces that e needs, and that the output has not declared yet.
func (c *canonicalizer) findMissingDeclarations(e *etree.Element, attributes []etree.Attr, declared namespaces) (namespaces, error) {
	needed := []string{e.Space}
	for _, a := range attributes {
		if a.Space != "" {
			needed = append(needed, a.Space)
		}
	}
	for prefix := range declared {
		if c.inclusive[prefix] {
			needed = append(needed, prefix)
		}
	}
	missing := namespaces{}
	for _, prefix := range needed {
		switch uri := c.inScope[prefix]; {
		case uri == "" && prefix != "":
			return nil, fmt.Errorf("it uses the prefix %.40s without declaring it; copy an assertion together with the namespaces that it inherits", prefix)
		case uri != c.written[prefix]:
			missing[prefix] = uri
		}
	}
	return missing, nil
}

// namespaceOf returns the namespace of an attribute. The default namespace does not apply to attributes.
func (c *canonicalizer) namespaceOf(a etree.Attr) string {
	if a.Space == "" {
		return ""
	}
	return c.inScope[a.Space]
}

func (c *canonicalizer) writeAttribute(name, value string) {
	c.out.WriteString(" " + name + `="` + valueEscapes.Replace(value) + `"`)
}
