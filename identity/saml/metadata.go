package saml

import (
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/beevik/etree"
)

// Entity holds the parts of a SAML EntityDescriptor (metadata §2.3.2) that Keyraft uses.
type Entity struct {
	ID   string
	Ends int64 // validUntil; 0 if missing
	IDP  *Role // the identity provider role, or nil
	SP   *Role // the service provider role, or nil
}

// Role holds the certificates and endpoints of an entity's identity provider or service provider role.
type Role struct {
	Signing, Encryption [][]byte // certificates, DER
	SSO, SLO            []Endpoint
	Consumers           []Endpoint // a service provider's response endpoints, the default first
	NameFormats         []string
	// SignedRequests means that AuthnRequests must be signed. SignedAssertions means that a service provider
	// requires signed assertions; Keyraft always signs them.
	SignedRequests, SignedAssertions bool
}

// Endpoint is a URL that receives SAML messages over one binding.
type Endpoint struct {
	Binding, Location string
	Response          string // ResponseLocation, if it differs
	Index             int
}

// FindEndpoint returns the first endpoint with the given binding and reports whether there is one.
func FindEndpoint(all []Endpoint, binding string) (Endpoint, bool) {
	for _, e := range all {
		if e.Binding == binding {
			return e, true
		}
	}
	return Endpoint{}, false
}

// ReadMetadata parses the SAML metadata of the entity id. If id is "", the document must describe exactly one
// entity. Expired metadata is rejected. No signature is checked, so the source must be trusted.
func ReadMetadata(data []byte, id string, now int64) (*Entity, error) {
	if len(data) <= MaxMetadata { // parse rejects a larger document, which is not worth converting
		data = []byte(DocumentText(data))
	}
	root, err := parse(data, metadataLimits)
	if err != nil {
		return nil, err
	}
	if !isElement(root, nsMetadata, "EntityDescriptor") && !isElement(root, nsMetadata, "EntitiesDescriptor") {
		return nil, errors.New("it is not SAML 2.0 metadata: its root is neither EntityDescriptor nor EntitiesDescriptor")
	}

	var found []*etree.Element
	for _, e := range findAll(root, nsMetadata, "EntityDescriptor") {
		if id == "" || attr(e, "entityID") == id {
			found = append(found, e)
		}
	}
	switch {
	case len(found) == 0 && id != "":
		return nil, fmt.Errorf("it describes no provider of the entity id %.200q; its root is %.200q", id, attr(root, "entityID"))
	case len(found) != 1:
		return nil, fmt.Errorf("it describes %d providers, not one", len(found))
	}

	out := &Entity{ID: attr(found[0], "entityID")}
	if out.ID == "" {
		return nil, errors.New("it has no entityID")
	}

	for e := found[0]; e != nil; e = e.Parent() {
		ends, err := parseTime(e, "validUntil")
		if err != nil {
			return nil, err
		}
		if ends != 0 && (out.Ends == 0 || ends < out.Ends) {
			out.Ends = ends
		}
	}
	if out.Ends != 0 && now >= out.Ends {
		return nil, fmt.Errorf("it expired %d seconds ago (validUntil); get a new one", now-out.Ends)
	}

	if out.IDP, err = readRole(found[0], "IDPSSODescriptor"); err != nil {
		return nil, err
	}
	out.SP, err = readRole(found[0], "SPSSODescriptor")
	return out, err
}

// ShortenMetadata returns a document with only the parts that ReadMetadata reads for the entity id. It leaves out a federation's other
// members, logos, contacts and signatures.
func ShortenMetadata(text, id string) ([]byte, error) {
	root, err := parse([]byte(text), metadataLimits)
	if err != nil {
		return nil, err
	}
	pruneMetadata(root, id)
	return write(root)
}

// pruneMetadata removes the unused children of e, and reports whether any are left.
func pruneMetadata(e *etree.Element, id string) bool {
	var used []*etree.Element
	for _, c := range e.ChildElements() {
		switch c.Tag {
		case "EntitiesDescriptor", "IDPSSODescriptor", "SPSSODescriptor":
			if pruneMetadata(c, id) {
				used = append(used, c)
			}
		case "EntityDescriptor":
			if attr(c, "entityID") == id && pruneMetadata(c, id) {
				used = append(used, c)
			}
		case "KeyDescriptor", "SingleSignOnService", "SingleLogoutService", "AssertionConsumerService", "NameIDFormat":
			used = append(used, c)
		}
	}

	for i := len(e.Child) - 1; i >= 0; i-- {
		e.RemoveChildAt(i)
	}
	for _, c := range used {
		e.AddChild(c)
	}
	return len(used) > 0
}

func readRole(entity *etree.Element, tag string) (*Role, error) {
	e := findChild(entity, nsMetadata, tag)
	if e == nil || !strings.Contains(" "+attr(e, "protocolSupportEnumeration")+" ", " "+nsProtocol+" ") {
		return nil, nil //nolint:nilnil // that it has not this role is no error
	}

	r := &Role{
		SignedRequests:   isTrue(attr(e, "WantAuthnRequestsSigned")) || isTrue(attr(e, "AuthnRequestsSigned")),
		SignedAssertions: isTrue(attr(e, "WantAssertionsSigned")),
	}

	certificates := 0
	for _, k := range findChildren(e, nsMetadata, "KeyDescriptor") {
		use := attr(k, "use")
		for _, c := range findAll(k, nsSignature, "X509Certificate") {
			if certificates++; certificates > maxCertificates {
				return nil, fmt.Errorf("one of its roles has more than %d certificates; remove the unused ones", maxCertificates)
			}
			der, err := base64.StdEncoding.DecodeString(removeSpaces(trimmedText(c)))
			if err != nil {
				return nil, errors.New("one of its certificates can't be read")
			}
			parsed, err := x509.ParseCertificate(der)
			if err != nil {
				return nil, errors.New("one of its certificates can't be read")
			}
			if key, ok := parsed.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() > maxRSA {
				return nil, fmt.Errorf("one of its certificates has an RSA key of %d bits; at most %d are allowed", key.N.BitLen(), maxRSA)
			}

			if use != "encryption" { // without a use it is for both (metadata §2.4.1.1)
				r.Signing = append(r.Signing, der)
			}
			if use != "signing" {
				r.Encryption = append(r.Encryption, der)
			}
		}
	}

	r.SSO = readEndpoints(e, "SingleSignOnService")
	r.SLO = readEndpoints(e, "SingleLogoutService")
	r.Consumers = readEndpoints(e, "AssertionConsumerService")
	for _, f := range findChildren(e, nsMetadata, "NameIDFormat") {
		r.NameFormats = append(r.NameFormats, trimmedText(f))
	}
	return r, nil
}

func isTrue(s string) bool { return s == "true" || s == "1" }

// readEndpoints returns the endpoints with the given tag, default first. It skips locations that are not
// http(s) URLs, because browsers are sent there.
func readEndpoints(e *etree.Element, tag string) []Endpoint {
	var out []Endpoint
	for _, c := range findChildren(e, nsMetadata, tag) {
		index, err := strconv.Atoi(attr(c, "index"))
		if err != nil {
			index = -1
		}
		endpoint := Endpoint{Binding: attr(c, "Binding"), Location: attr(c, "Location"), Response: attr(c, "ResponseLocation"), Index: index}
		if !webAddress(endpoint.Location) || endpoint.Response != "" && !webAddress(endpoint.Response) {
			continue
		}
		if isTrue(attr(c, "isDefault")) {
			out = append([]Endpoint{endpoint}, out...)
		} else {
			out = append(out, endpoint)
		}
	}
	return out
}

func webAddress(s string) bool {
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") &&
		u.Host != ""
}

// maxCertificates limits a provider's certificates in SAML metadata, to keep signature checks cheap.
const maxCertificates = 32

// PublicKeys returns the public keys of up to 32 certificates. It ignores the certificates' dates, because a
// certificate in SAML only carries a key (SAML V2.0 Metadata Interoperability Profile §2.6.1).
func PublicKeys(certificates [][]byte) []crypto.PublicKey {
	var out []crypto.PublicKey
	for _, der := range certificates {
		if len(out) == maxCertificates {
			break
		}
		if c, err := x509.ParseCertificate(der); err == nil {
			out = append(out, c.PublicKey)
		}
	}
	return out
}

// WriteMetadata serializes e as a SAML metadata document.
func WriteMetadata(e *Entity) ([]byte, error) {
	root := etree.NewElement("EntityDescriptor")
	root.CreateAttr("xmlns", nsMetadata)
	root.CreateAttr("entityID", e.ID)
	if e.IDP != nil {
		d := addElement(root, "IDPSSODescriptor", "", "protocolSupportEnumeration", nsProtocol,
			"WantAuthnRequestsSigned", strconv.FormatBool(e.IDP.SignedRequests))
		writeRole(d, e.IDP)
		for _, at := range e.IDP.SSO {
			addElement(d, "SingleSignOnService", "", "Binding", at.Binding, "Location", at.Location)
		}
	}
	if e.SP != nil {
		d := addElement(root, "SPSSODescriptor", "", "protocolSupportEnumeration", nsProtocol,
			"AuthnRequestsSigned", strconv.FormatBool(e.SP.SignedRequests), "WantAssertionsSigned", strconv.FormatBool(e.SP.SignedAssertions))
		writeRole(d, e.SP)
		for _, at := range e.SP.Consumers {
			addElement(d, "AssertionConsumerService", "", "Binding", at.Binding, "Location", at.Location,
				"index", strconv.Itoa(at.Index), "isDefault", strconv.FormatBool(at.Index == 0))
		}
	}
	return write(root)
}

// writeRole adds the certificates, logout endpoints and NameID formats in r to d, which is the SAML metadata
// element of an identity provider or service provider.
func writeRole(d *etree.Element, r *Role) {
	for use, all := range [2][][]byte{r.Signing, r.Encryption} {
		for _, der := range all {
			k := addElement(d, "KeyDescriptor", "", "use", [2]string{"signing", "encryption"}[use])
			info := addElement(k, "ds:KeyInfo", "", "xmlns:ds", nsSignature)
			addElement(addElement(info, "ds:X509Data", ""), "ds:X509Certificate", base64.StdEncoding.EncodeToString(der))
			if use == 1 {
				addElement(k, "EncryptionMethod", "", "Algorithm", encAES256GCM)
				addElement(k, "EncryptionMethod", "", "Algorithm", encOAEP)
			}
		}
	}
	for _, at := range r.SLO {
		addElement(d, "SingleLogoutService", "", "Binding", at.Binding, "Location", at.Location)
	}
	for _, f := range r.NameFormats {
		addElement(d, "NameIDFormat", f)
	}
}
