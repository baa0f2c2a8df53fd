package saml

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/beevik/etree"
	dsig "github.com/russellhaering/goxmldsig"
)

// signatureOf returns the Signature that is a direct child of e, or nil. A signature elsewhere does not count
// for e.
func signatureOf(e *etree.Element) *etree.Element { return findChild(e, nsSignature, "Signature") }

// checkSignatures checks the structure of every signature in a document. Only the root and assertions may
// have a signature, at most one each, and it must reference its parent.
func checkSignatures(root *etree.Element) error {
	var owners []*etree.Element
	for _, s := range findAll(root, nsSignature, "Signature") {
		owner := s.Parent()
		switch {
		case slices.Contains(owners, owner):
			return errors.New("an element has two signatures")
		case owner != root && !isElement(owner, nsAssertion, "Assertion"):
			return errors.New("it has a misplaced signature")
		}
		owners = append(owners, owner)
		if _, err := readSignature(s); err != nil {
			return err
		}
	}
	return nil
}

// signature holds the parts of a Signature element.
type signature struct {
	info, infoForm *etree.Element // SignedInfo and its CanonicalizationMethod
	form           *etree.Element // the Transform that canonicalizes the signed element
	method         signatureMethod
	digest         crypto.Hash
	value, sum     *etree.Element // SignatureValue and DigestValue
}

// readSignature requires exactly one Reference, to the enclosing element's ID. It allows only the
// two SAML transforms (core §5.4) and the accepted algorithms.
func readSignature(s *etree.Element) (*signature, error) {
	top, err := uniqueChildren(s, "SignedInfo", "SignatureValue", "KeyInfo")
	if err != nil {
		return nil, err
	}
	info, err := uniqueChildren(top["SignedInfo"], "CanonicalizationMethod", "SignatureMethod", "Reference")
	if err != nil {
		return nil, err
	}
	reference, err := uniqueChildren(info["Reference"], "Transforms", "DigestMethod", "DigestValue")
	if err != nil {
		return nil, err
	}

	id, transforms := attr(s.Parent(), "ID"), orEmpty(reference["Transforms"]).ChildElements()
	switch {
	case id == "" || attr(info["Reference"], "URI") != "#"+id:
		return nil, errors.New("a signature does not reference the element that contains it")
	case len(transforms) != 2 || attr(transforms[0], "Algorithm") != enveloped || !isExclusive(transforms[1]):
		return nil, errors.New("a signature needs the transforms enveloped-signature and xml-exc-c14n, and no others; set the issuer to these")
	case !isExclusive(info["CanonicalizationMethod"]):
		return nil, errors.New("a signature is not made over exclusive canonical XML; set the issuer to xml-exc-c14n")
	}

	out := &signature{
		info: top["SignedInfo"], infoForm: info["CanonicalizationMethod"], form: transforms[1],
		value: top["SignatureValue"], sum: reference["DigestValue"],
	}
	if out.method, err = readSignatureMethod(info["SignatureMethod"]); err != nil {
		return nil, err
	}
	out.digest, err = readDigestMethod(reference["DigestMethod"])
	return out, err
}

// isExclusive reports whether method names exclusive canonicalization. Its two forms are the same for a message,
// which has no comments (core §5.4.4).
func isExclusive(method *etree.Element) bool {
	return strings.TrimSuffix(attr(method, "Algorithm"), "WithComments") == exclusiveC14N
}

func readSignatureMethod(e *etree.Element) (method signatureMethod, err error) {
	name := attr(e, "Algorithm")
	method, ok := signatureMethods[name]
	if !ok {
		return method, fmt.Errorf("it is signed by %.80q; set the issuer to RSA or ECDSA with SHA-256, SHA-384 or SHA-512", name)
	}
	digest := findChild(orEmpty(findChild(e, more2007, "RSAPSSParams")), nsSignature, "DigestMethod") // RFC 9231 §2.3.9
	if name == rsaPSS && digest != nil {
		method.hash, err = readDigestMethod(digest)
	}
	return method, err
}

func readDigestMethod(e *etree.Element) (crypto.Hash, error) {
	h, ok := digests[attr(e, "Algorithm")]
	if !ok {
		return 0, fmt.Errorf("it is signed over a digest by %.80q; set the issuer to SHA-256, SHA-384 or SHA-512", attr(e, "Algorithm"))
	}
	return h, nil
}

// uniqueChildren returns the children of a signature element by tag. It rejects duplicates and tags not
// listed.
func uniqueChildren(e *etree.Element, tags ...string) (map[string]*etree.Element, error) {
	out := map[string]*etree.Element{}
	if e == nil {
		return nil, errors.New("a signature lacks a part")
	}
	for _, c := range e.ChildElements() {
		if !isElement(c, nsSignature, c.Tag) || !slices.Contains(tags, c.Tag) || out[c.Tag] != nil {
			return nil, fmt.Errorf("a signature has an unexpected or duplicate %.40s", c.Tag)
		}
		out[c.Tag] = c
	}
	return out, nil
}

// errChanged means that the issuer's key has made a signature, but over other content.
var errChanged = errors.New("it was changed after its issuer signed it; pass it on byte for byte, and have the issuer encrypt an assertion before it signs the response")

// verify checks the signature of e with keys and returns the signed content, reparsed. Callers must read only
// that result. The document must have passed checkSignatures. KeyInfo is ignored.
func verify(e *etree.Element, keys []crypto.PublicKey) (*etree.Element, error) {
	element := signatureOf(e)
	if element == nil {
		return nil, errors.New("it is not signed")
	}
	s, err := readSignature(element)
	if err != nil {
		return nil, err
	}
	value, err1 := decodeText(s.value)
	sum, err2 := decodeText(s.sum)
	if err1 != nil || err2 != nil {
		return nil, ErrSignature
	}

	info, err := canonicalize(s.info, nil, s.infoForm)
	if err != nil {
		return nil, err
	}
	if err := s.method.verify(keys, info, value); err != nil {
		return nil, err
	}

	signed, err := canonicalize(e, element, s.form)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(hashBytes(s.digest, signed), sum) {
		return nil, errChanged
	}
	return parse(signed, canonicalLimits)
}

// decodeText returns the bytes in the base64 text of e.
func decodeText(e *etree.Element) ([]byte, error) {
	return base64.StdEncoding.DecodeString(removeSpaces(trimmedText(e)))
}

// removeSpaces removes all white space from base64 text.
func removeSpaces(s string) string { return strings.Join(strings.Fields(s), "") }

// Signer signs outgoing SAML messages.
type Signer struct {
	Key         *rsa.PrivateKey
	Certificate []byte // DER
}

// sign inserts a signature into e after its Issuer, as the schemas require.
func (s *Signer) sign(e *etree.Element) error {
	c, err := dsig.NewSigningContext(s.Key, [][]byte{s.Certificate})
	if err != nil {
		return err
	}
	c.Canonicalizer = dsig.MakeC14N10ExclusiveCanonicalizerWithPrefixList("")
	signature, err := c.ConstructSignature(e.Copy(), true) // canonicalization modifies its input
	if err != nil {
		return fmt.Errorf("sign a SAML message: %w", err)
	}
	at := 0
	if issuer := findChild(e, nsAssertion, "Issuer"); issuer != nil {
		at = issuer.Index() + 1
	}
	e.InsertChildAt(at, signature)
	return nil
}
