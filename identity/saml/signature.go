package saml

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/beevik/etree"
	dsig "github.com/russellhaering/goxmldsig"
	"github.com/russellhaering/goxmldsig/etreeutils"
)

// minRSA and maxRSA limit the accepted RSA key sizes, in bits. Larger keys cost too much CPU.
const (
	minRSA = 2048
	maxRSA = 8192
)

// signatureMethods returns the accepted signature algorithms. SHA-1 and HMAC are excluded.
func signatureMethods() []string {
	return []string{
		dsig.RSASHA256SignatureMethod, dsig.RSASHA384SignatureMethod, dsig.RSASHA512SignatureMethod,
		dsig.ECDSASHA256SignatureMethod, dsig.ECDSASHA384SignatureMethod, dsig.ECDSASHA512SignatureMethod,
	}
}

func digestMethods() []string {
	return []string{"http://www.w3.org/2001/04/xmlenc#sha256", "http://www.w3.org/2001/04/xmldsig-more#sha384", "http://www.w3.org/2001/04/xmlenc#sha512"}
}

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
		if err := checkSignature(s, attr(owner, "ID")); err != nil {
			return err
		}
	}
	return nil
}

// checkSignature requires exactly one Reference, to the enclosing element's ID. It allows only the
// two SAML transforms (core §5.4) and the accepted algorithms.
func checkSignature(s *etree.Element, id string) error {
	info, err := uniqueChildren(s, "SignedInfo", "SignatureValue", "KeyInfo")
	if err != nil {
		return err
	}
	parts, err := uniqueChildren(info["SignedInfo"], "CanonicalizationMethod", "SignatureMethod", "Reference")
	if err != nil {
		return err
	}
	reference, err := uniqueChildren(parts["Reference"], "Transforms", "DigestMethod", "DigestValue")
	if err != nil {
		return err
	}
	var transforms []string
	if t := reference["Transforms"]; t != nil {
		for _, c := range t.ChildElements() {
			transforms = append(transforms, attr(c, "Algorithm"))
		}
	}
	exclusive, enveloped := string(dsig.CanonicalXML10ExclusiveAlgorithmId), string(dsig.EnvelopedSignatureAltorithmId)
	method, digest := attr(parts["SignatureMethod"], "Algorithm"), attr(reference["DigestMethod"], "Algorithm")
	switch {
	case id == "" || attr(parts["Reference"], "URI") != "#"+id:
		return errors.New("a signature does not reference the element that contains it")
	case !slices.Equal(transforms, []string{enveloped, exclusive}):
		return errors.New("a signature uses transforms other than enveloped-signature and exclusive canonicalisation without comments")
	case attr(parts["CanonicalizationMethod"], "Algorithm") != exclusive:
		return errors.New("a signature is not made over exclusive canonical XML; set the issuer to xml-exc-c14n")
	case !slices.Contains(signatureMethods(), method):
		return fmt.Errorf("it is signed by %.80q; set the issuer to RSA or ECDSA with SHA-256 or better", method)
	case !slices.Contains(digestMethods(), digest):
		return fmt.Errorf("it is signed over a digest by %.80q; set the issuer to SHA-256 or better", digest)
	}
	return nil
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

// verify checks the signature of e with keys and returns the signed content, reparsed. Callers must read only
// that result. The document must have passed checkSignatures. KeyInfo is ignored.
func verify(e *etree.Element, keys []crypto.PublicKey) (_ *etree.Element, err error) {
	defer func() { // the library processes untrusted input
		if recover() != nil {
			err = ErrSignature
		}
	}()
	namespaces, err := etreeutils.NSBuildParentContext(e)
	if err != nil {
		return nil, ErrSignature
	}
	detached, err := etreeutils.NSDetatch(namespaces, e)
	if err != nil {
		return nil, ErrSignature
	}
	s := signatureOf(detached)
	if s == nil {
		return nil, errors.New("it is not signed")
	}
	if info := findChild(s, nsSignature, "KeyInfo"); info != nil {
		s.RemoveChild(info)
	}
	value := findChild(s, nsSignature, "SignatureValue")
	raw, err := base64.StdEncoding.DecodeString(removeSpaces(trimmedText(value)))
	if err != nil || len(raw) == 0 {
		return nil, ErrSignature
	}
	for _, key := range keys {
		encoded, ok := signatureFor(key, raw)
		if !ok {
			continue
		}
		value.SetText(base64.StdEncoding.EncodeToString(encoded))
		if signed, err := validate(detached, key); err == nil {
			return signed, nil
		}
	}
	return nil, ErrSignature
}

// validate verifies the XML signature of e with key and returns the signed element. The XML signature library
// needs a certificate, so it gets a dummy that holds only the key.
func validate(e *etree.Element, key crypto.PublicKey) (*etree.Element, error) {
	cert := &x509.Certificate{PublicKey: key, NotAfter: time.Unix(1, 0)}
	c := dsig.ValidationContext{
		CertificateStore: &dsig.MemoryX509CertificateStore{Roots: []*x509.Certificate{cert}},
		IdAttribute:      dsig.DefaultIdAttr, Clock: dsig.NewFakeClockAt(time.Unix(0, 0)),
	}
	signed, err := c.Validate(e)
	if err != nil {
		return nil, err
	}
	if signed == nil {
		return nil, ErrSignature // an empty canonical form
	}
	data, err := write(signed)
	if err != nil {
		return nil, err
	}
	return parse(data, parseLimits{maxSize: 2 * MaxMessage})
}

// signatureFor converts an XML signature value to the encoding that Go verifies. ECDSA's concatenated r and s
// (RFC 4050 §3.3) become ASN.1. It returns false for an unsupported key type or size, or a wrong ECDSA
// length.
func signatureFor(key crypto.PublicKey, raw []byte) ([]byte, bool) {
	switch k := key.(type) {
	case *rsa.PublicKey:
		return raw, k.N.BitLen() >= minRSA && k.N.BitLen() <= maxRSA
	case *ecdsa.PublicKey:
		size := (k.Params().BitSize + 7) / 8
		if len(raw) != 2*size {
			return nil, false
		}
		out, err := asn1.Marshal(struct{ R, S *big.Int }{new(big.Int).SetBytes(raw[:size]), new(big.Int).SetBytes(raw[size:])})
		return out, err == nil
	}
	return nil, false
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
