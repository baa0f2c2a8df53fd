package saml

import (
	"cmp"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/beevik/etree"
)

// Request is an incoming AuthnRequest or LogoutRequest. ReadRequest returns it unverified.
type Request struct {
	root *etree.Element

	Logout                  bool
	ID, Issuer, Destination string
	IssuedAt                int64

	// AuthnRequest fields. Consumer is the requested response URL, which must also be in the metadata.
	Consumer      string
	ConsumerIndex int // -1 if missing
	Binding       string
	Force         bool // the user must reauthenticate
	Passive       bool // no page is shown
	NameFormat    string
	NameQualifier string            // SPNameQualifier of the NameIDPolicy
	Context       *RequestedContext // nil if any login is good enough

	// Subject is the user to sign out. In an AuthnRequest it is the user who must sign in, and optional.
	Subject Name

	// LogoutRequest fields.
	Sessions []string // SessionIndex values; empty means all of the subject's sessions
	Ends     int64    // NotOnOrAfter; 0 if missing
}

// RequestedContext is a RequestedAuthnContext: the kinds of login that an application accepts (core
// §3.3.2.2.1).
type RequestedContext struct {
	Comparison string   // exact, minimum, better or maximum
	Classes    []string // the most preferred first; empty if the request names only declarations
}

// ReadRequest parses an AuthnRequest or LogoutRequest without verifying its signature.
func ReadRequest(data []byte) (*Request, error) {
	root, err := parse(data, requestLimits)
	if err != nil {
		return nil, err
	}
	if err := checkSignatures(root); err != nil {
		return nil, err
	}
	return readRequest(root)
}

func readRequest(root *etree.Element) (*Request, error) {
	r := &Request{
		root: root, Logout: isElement(root, nsProtocol, "LogoutRequest"), ID: attr(root, "ID"),
		Destination: attr(root, "Destination"), ConsumerIndex: -1,
		Issuer: trimmedText(findChild(root, nsAssertion, "Issuer")),
	}
	if !r.Logout && !isElement(root, nsProtocol, "AuthnRequest") || attr(root, "Version") != "2.0" {
		return nil, errors.New("it is neither an AuthnRequest nor a LogoutRequest of SAML 2.0")
	}
	if r.ID == "" || r.Issuer == "" {
		return nil, errors.New("the request lacks its ID or its Issuer")
	}

	var err error
	if r.IssuedAt, err = parseTime(root, "IssueInstant"); err != nil {
		return nil, err
	}
	if r.Logout {
		return r, r.readLogout(root)
	}

	r.Consumer = attr(root, "AssertionConsumerServiceURL")
	r.Binding = attr(root, "ProtocolBinding")
	r.Force = isTrue(attr(root, "ForceAuthn"))
	r.Passive = isTrue(attr(root, "IsPassive"))
	if index := attr(root, "AssertionConsumerServiceIndex"); index != "" {
		if r.ConsumerIndex, err = strconv.Atoi(index); err != nil || r.ConsumerIndex < 0 {
			return nil, errors.New("AssertionConsumerServiceIndex is not a number")
		}
	}

	policy := findChild(root, nsProtocol, "NameIDPolicy")
	r.NameFormat = attr(policy, "Format")
	r.NameQualifier = attr(policy, "SPNameQualifier")
	id := findChild(orEmpty(findChild(root, nsAssertion, "Subject")), nsAssertion, "NameID")
	r.Subject = Name{Value: trimmedText(id), Format: attr(id, "Format")}
	return r, r.readContext(root)
}

// readContext parses the RequestedAuthnContext, if the request has one.
func (r *Request) readContext(root *etree.Element) error {
	all := findChildren(root, nsProtocol, "RequestedAuthnContext")
	if len(all) == 0 {
		return nil
	}
	r.Context = &RequestedContext{Comparison: cmp.Or(attr(all[0], "Comparison"), "exact")}
	if len(all) > 1 || !slices.Contains([]string{"exact", "minimum", "better", "maximum"}, r.Context.Comparison) {
		return errors.New("the request may have one RequestedAuthnContext, with the Comparison exact, minimum, better or maximum")
	}
	for _, c := range findChildren(all[0], nsAssertion, "AuthnContextClassRef") {
		r.Context.Classes = append(r.Context.Classes, trimmedText(c))
	}
	if len(all[0].ChildElements()) == 0 { // some libraries write the empty element when nothing is configured
		r.Context = nil
	}
	return nil
}

func (r *Request) readLogout(root *etree.Element) (err error) {
	if findChild(root, nsAssertion, "EncryptedID") == nil {
		if err := r.readSubject(findChild(root, nsAssertion, "NameID")); err != nil {
			return err
		}
	}
	for _, c := range findChildren(root, nsProtocol, "SessionIndex") {
		r.Sessions = append(r.Sessions, trimmedText(c))
	}
	r.Ends, err = parseTime(root, "NotOnOrAfter")
	return err
}

func (r *Request) readSubject(id *etree.Element) (err error) {
	if r.Subject, err = readName(id); r.Subject.Value == "" {
		return errors.New("the LogoutRequest has no NameID")
	}
	return err
}

// DecryptSubject sets the Subject of a logout request that has an EncryptedID. Verify the request first.
func (r *Request) DecryptSubject(d *Decrypter) error {
	id, err := d.decryptName(findChild(r.root, nsAssertion, "EncryptedID"))
	if err != nil {
		return err
	}
	return r.readSubject(id)
}

// IsSigned reports whether the request contains an XML signature.
func (r *Request) IsSigned() bool { return signatureOf(r.root) != nil }

// Open verifies the request with one of keys and returns the signed content.
func (r *Request) Open(keys []crypto.PublicKey) (*Request, error) {
	root, err := verify(r.root, keys)
	if err != nil {
		return nil, err
	}
	return readRequest(root)
}

// AuthnRequest is an outgoing request to authenticate a user. Sign it with Signer.RedirectURL or Signer.Sign.
type AuthnRequest struct {
	ID, Issuer, Destination, Consumer string
	Now                               int64
	Force, Passive                    bool
	Classes                           []string // of which the login must have one; empty: any
}

func (r *AuthnRequest) toElement() *etree.Element {
	e := newMessage("AuthnRequest", r.ID, r.Issuer, r.Destination, r.Now)
	e.CreateAttr("AssertionConsumerServiceURL", r.Consumer)
	e.CreateAttr("ProtocolBinding", BindingPost)
	if r.Force {
		e.CreateAttr("ForceAuthn", "true")
	}
	if r.Passive {
		e.CreateAttr("IsPassive", "true")
	}
	addElement(e, "samlp:NameIDPolicy", "", "AllowCreate", "true")
	if len(r.Classes) > 0 {
		context := addElement(e, "samlp:RequestedAuthnContext", "", "Comparison", "exact")
		for _, class := range r.Classes {
			addElement(context, "saml:AuthnContextClassRef", class)
		}
	}
	return e
}

// Sendable is an outgoing SAML message for the redirect or POST binding.
type Sendable interface{ toElement() *etree.Element }

// Sign returns m as signed XML for the POST binding.
func (s *Signer) Sign(m Sendable) ([]byte, error) {
	e := m.toElement()
	if err := s.sign(e); err != nil {
		return nil, err
	}
	return write(e)
}

// ErrorResponse returns a signed SAML response for a failed login. status is one of the Status constants,
// such as StatusNoPassive.
func (s *Signer) ErrorResponse(issuer, destination, inResponseTo, status string, now int64) ([]byte, error) {
	r := newMessage("Response", NewID(), issuer, destination, now)
	if inResponseTo != "" {
		r.CreateAttr("InResponseTo", inResponseTo)
	}
	code := addElement(addElement(r, "samlp:Status", ""), "samlp:StatusCode", "", "Value", "urn:oasis:names:tc:SAML:2.0:status:Responder")
	addElement(code, "samlp:StatusCode", "", "Value", "urn:oasis:names:tc:SAML:2.0:status:"+status)
	if err := s.sign(r); err != nil {
		return nil, fmt.Errorf("sign a SAML error response: %w", err)
	}
	return write(r)
}
