package saml

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"regexp"

	"github.com/beevik/etree"
)

// Grant holds the data from which a SAML assertion and response for one service provider are built.
type Grant struct {
	ID                                        string // of the assertion; "" is a random one
	Issuer, Audience, Recipient, InResponseTo string
	Subject                                   Name
	Now, Life                                 int64 // seconds
	Login                                     Login
	Attributes                                []Attribute
}

// NewID returns a new SAML message ID: an underscore followed by 160 random bits in hex.
func NewID() string {
	var raw [20]byte
	rand.Read(raw[:]) // never fails: crypto/rand ends the process instead
	return "_" + hex.EncodeToString(raw[:])
}

// addElement adds a child element to e and returns it. attrs holds name and value pairs; empty values are
// skipped.
func addElement(e *etree.Element, tag, value string, attrs ...string) *etree.Element {
	c := e.CreateElement(tag)
	for n := 0; n < len(attrs); n += 2 {
		if attrs[n+1] != "" {
			c.CreateAttr(attrs[n], attrs[n+1])
		}
	}
	if value != "" {
		c.SetText(value)
	}
	return c
}

// newMessage returns the root element of a SAML protocol message, with the common attributes and the Issuer.
func newMessage(tag, id, issuer, destination string, now int64) *etree.Element {
	e := etree.NewElement("samlp:" + tag)
	for _, a := range [][2]string{
		{"xmlns:samlp", nsProtocol}, {"xmlns:saml", nsAssertion}, {"ID", id}, {"Version", "2.0"},
		{"IssueInstant", formatTime(now)}, {"Destination", destination},
	} {
		if a[1] != "" {
			e.CreateAttr(a[0], a[1])
		}
	}
	addElement(e, "saml:Issuer", issuer)
	return e
}

// buildAssertion builds and signs the standalone Assertion element for g.
func (s *Signer) buildAssertion(g *Grant) (*etree.Element, error) {
	a := etree.NewElement("saml:Assertion")
	for _, at := range [][2]string{{"xmlns:saml", nsAssertion}, {"ID", cmp.Or(g.ID, NewID())}, {"Version", "2.0"},
		{"IssueInstant", formatTime(g.Now)}} {
		a.CreateAttr(at[0], at[1])
	}
	addElement(a, "saml:Issuer", g.Issuer)

	subject := addElement(a, "saml:Subject", "")
	if g.Subject.Value != "" {
		addElement(subject, "saml:NameID", g.Subject.Value, "Format", g.Subject.Format,
			"NameQualifier", g.Subject.Qualifier, "SPNameQualifier", g.Subject.SPQualifier)
	}
	confirmation := addElement(subject, "saml:SubjectConfirmation", "", "Method", bearer)
	addElement(confirmation, "saml:SubjectConfirmationData", "", "NotOnOrAfter", formatTime(g.Now+g.Life),
		"Recipient", g.Recipient, "InResponseTo", g.InResponseTo)

	conditions := addElement(a, "saml:Conditions", "", "NotBefore", formatTime(g.Now), "NotOnOrAfter", formatTime(g.Now+g.Life))
	addElement(addElement(conditions, "saml:AudienceRestriction", ""), "saml:Audience", g.Audience)

	if g.Login.At != 0 {
		login := addElement(a, "saml:AuthnStatement", "", "AuthnInstant", formatTime(g.Login.At), "SessionIndex", g.Login.Session)
		if g.Login.Ends != 0 {
			login.CreateAttr("SessionNotOnOrAfter", formatTime(g.Login.Ends))
		}
		addElement(addElement(login, "saml:AuthnContext", ""), "saml:AuthnContextClassRef", g.Login.Class)
	}

	if len(g.Attributes) > 0 {
		statement := addElement(a, "saml:AttributeStatement", "")
		for _, attribute := range g.Attributes {
			c := addElement(statement, "saml:Attribute", "", "Name", attribute.Name,
				"FriendlyName", attribute.Friendly, "NameFormat", attributeFormat(attribute.Name))
			for _, v := range attribute.Values {
				addElement(c, "saml:AttributeValue", v)
			}
		}
	}
	return a, s.sign(a)
}

// uriPattern matches an absolute URI (RFC 3986 §3).
var uriPattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*:\S+$`)

// attributeFormat returns the NameFormat that fits an attribute's name (core §8.2). Applications look up an
// attribute by both name and format, and silently drop a URI that is marked as basic.
func attributeFormat(name string) string {
	const prefix = "urn:oasis:names:tc:SAML:2.0:attrname-format:"
	switch {
	case uriPattern.MatchString(name):
		return prefix + "uri"
	case isPlainWord(name):
		return prefix + "basic"
	}
	return prefix + "unspecified"
}

// SignAssertion returns a signed assertion for g without a response, for use at a token endpoint (RFC 7522).
func (s *Signer) SignAssertion(g *Grant) ([]byte, error) {
	a, err := s.buildAssertion(g)
	if err != nil {
		return nil, err
	}
	return write(a)
}

// SignResponse builds a SAML response and its assertion from the data in g, and signs both. If `to` is not
// nil, the assertion is encrypted with that public key.
func (s *Signer) SignResponse(g *Grant, to *rsa.PublicKey) ([]byte, error) {
	a, err := s.buildAssertion(g)
	if err != nil {
		return nil, err
	}
	if to != nil {
		if a, err = encryptAssertion(a, to); err != nil {
			return nil, err
		}
	}
	r := newMessage("Response", NewID(), g.Issuer, g.Recipient, g.Now)
	if g.InResponseTo != "" {
		r.CreateAttr("InResponseTo", g.InResponseTo)
	}
	addElement(addElement(r, "samlp:Status", ""), "samlp:StatusCode", "", "Value", statusSuccess)
	r.AddChild(a)
	if err := s.sign(r); err != nil {
		return nil, err
	}
	return write(r)
}

// encryptAssertion encrypts an assertion with AES-256-GCM and wraps the AES key with RSA-OAEP. OAEP and MGF1
// use SHA-1, which all libraries support; they do not depend on collision resistance (RFC 8017 §B.1).
func encryptAssertion(a *etree.Element, to *rsa.PublicKey) (*etree.Element, error) {
	plain, err := write(a)
	if err != nil {
		return nil, err
	}

	key, nonce := make([]byte, 32), make([]byte, gcmNonce)
	rand.Read(key)
	rand.Read(nonce)
	sealedKey, err := rsa.EncryptOAEP(crypto.SHA1.New(), rand.Reader, to, key, nil)
	if err != nil {
		return nil, fmt.Errorf("encrypt an assertion: %w", err)
	}
	gcm, err := newGCM(key)
	if err != nil {
		return nil, err
	}

	e := etree.NewElement("saml:EncryptedAssertion")
	data := addElement(e, "xenc:EncryptedData", "", "xmlns:xenc", nsEncrypted, "Type", typeElement)
	addElement(data, "xenc:EncryptionMethod", "", "Algorithm", encAES256GCM)
	info := addElement(data, "ds:KeyInfo", "", "xmlns:ds", nsSignature)
	sealed := addElement(info, "xenc:EncryptedKey", "")
	method := addElement(sealed, "xenc:EncryptionMethod", "", "Algorithm", encOAEP)
	addElement(method, "ds:DigestMethod", "", "Algorithm", "http://www.w3.org/2000/09/xmldsig#sha1")
	addElement(addElement(sealed, "xenc:CipherData", ""), "xenc:CipherValue", base64.StdEncoding.EncodeToString(sealedKey))
	ciphertext := gcm.Seal(nonce, nonce, plain, nil)
	addElement(addElement(data, "xenc:CipherData", ""), "xenc:CipherValue", base64.StdEncoding.EncodeToString(ciphertext))
	return e, nil
}
