package saml

import (
	"crypto"
	"errors"
	"fmt"
	"strings"

	"github.com/beevik/etree"
)

// Message is a well-formed but unverified SAML response or assertion. Use its Issuer to find the keys for
// Open.
type Message struct {
	root     *etree.Element
	decrypt  *Decrypter
	Issuer   string // unverified; from the assertion, or from the response if encrypted
	Response bool   // the message is a Response, not a bare assertion
	sealed   bool   // its assertion is encrypted
}

// Read parses a SAML response or assertion and checks its structure. It does not verify signatures. It decrypts only
// an EncryptedAssertion without a response, whose issuer is otherwise unknown (RFC 7522 §3). decrypt may be nil.
func Read(data []byte, decrypt *Decrypter) (*Message, error) {
	root, err := parse(data, messageLimits)
	if err != nil {
		return nil, err
	}
	if isElement(root, nsAssertion, "EncryptedAssertion") {
		if root, err = decrypt.decryptAssertion(root, root); err != nil {
			return nil, err
		}
	}

	m := &Message{root: root, decrypt: decrypt, Response: isElement(root, nsProtocol, "Response")}
	if !m.Response && !isElement(root, nsAssertion, "Assertion") {
		return nil, errors.New("it is neither a SAML 2.0 response nor an assertion")
	}
	if err := checkSignatures(root); err != nil {
		return nil, err
	}

	plain, sealed := findAll(root, nsAssertion, "Assertion"), findAll(root, nsAssertion, "EncryptedAssertion")
	if m.Response {
		if err := checkResponse(root); err != nil {
			return nil, err
		}
	}
	if len(plain)+len(sealed) != 1 { // assertions in Advice or Extensions count too
		return nil, fmt.Errorf("it holds %d assertions, not one", len(plain)+len(sealed))
	}

	m.sealed = len(sealed) == 1
	m.Issuer = trimmedText(findChild(root, nsAssertion, "Issuer"))
	if !m.sealed {
		if plain[0] != root && plain[0].Parent() != root {
			return nil, errors.New("its assertion is misplaced")
		}
		m.Issuer = trimmedText(findChild(plain[0], nsAssertion, "Issuer"))
	} else if sealed[0].Parent() != root {
		return nil, errors.New("its assertion is misplaced")
	}
	if m.Issuer == "" {
		return nil, errors.New("it does not say who issued it: the element Issuer is missing")
	}
	return m, nil
}

// checkResponse checks that a Response element has only known children and the status Success.
func checkResponse(root *etree.Element) error {
	if attr(root, "Version") != "2.0" || attr(root, "ID") == "" {
		return errors.New("the response is not SAML 2.0, or has no ID")
	}
	for _, c := range root.ChildElements() {
		switch {
		case isElement(c, nsAssertion, "Issuer"), isElement(c, nsSignature, "Signature"),
			isElement(c, nsProtocol, "Extensions"), isElement(c, nsProtocol, "Status"),
			isElement(c, nsAssertion, "Assertion"), isElement(c, nsAssertion, "EncryptedAssertion"):
		default:
			return fmt.Errorf("the response has a misplaced %.40s element", c.Tag)
		}
	}
	status := findChild(root, nsProtocol, "Status")
	if status == nil {
		return errors.New("the response has no Status")
	}
	code := findChild(status, nsProtocol, "StatusCode")
	if value := attr(code, "Value"); value != statusSuccess {
		if inner := code; inner != nil && findChild(inner, nsProtocol, "StatusCode") != nil {
			value = attr(findChild(inner, nsProtocol, "StatusCode"), "Value")
		}
		return StatusError(value)
	}
	return nil
}

// StatusError is the innermost status code of a response that reports no success. Nothing has verified it.
type StatusError string

// Error names the status.
func (e StatusError) Error() string {
	return fmt.Sprintf("the identity provider answers with the status %.100q", string(e))
}

// Name returns the status without the prefix of SAML, such as StatusNoPassive.
func (e StatusError) Name() string {
	return strings.TrimPrefix(string(e), "urn:oasis:names:tc:SAML:2.0:status:")
}

// Opened is the verified content of a Message.
type Opened struct {
	Assertion *Assertion
	// Destination and InResponseTo come from the response. They are "" if it is unsigned or omits them.
	Destination, InResponseTo string
}

// Open verifies the message with the issuer's keys and returns its assertion. The assertion or the response
// must be signed, and every signature present must be valid. Encryption does not authenticate the sender.
func (m *Message) Open(keys []crypto.PublicKey) (*Opened, error) {
	root := m.root
	out := new(Opened)
	signed := false
	if m.Response && signatureOf(root) != nil {
		var err error
		if root, err = verify(root, keys); err != nil {
			return nil, err
		}
		signed = true
		out.Destination = attr(root, "Destination")
		out.InResponseTo = attr(root, "InResponseTo")
	}

	assertion := root
	if m.Response {
		assertion = findChild(root, nsAssertion, "Assertion")
	}
	// Its own signature may cover inherited namespaces that the verified response lacks.
	if received := findChild(m.root, nsAssertion, "Assertion"); received != nil && signatureOf(received) != nil {
		assertion = received
	}
	if m.sealed {
		var err error
		verified, received := findChild(root, nsAssertion, "EncryptedAssertion"), findChild(m.root, nsAssertion, "EncryptedAssertion")
		if assertion, err = m.decrypt.decryptAssertion(verified, received); err != nil {
			return nil, err
		}
	}

	if signatureOf(assertion) != nil {
		var err error
		if assertion, err = verify(assertion, keys); err != nil {
			return nil, err
		}
		signed = true
	}
	if !signed {
		return nil, errors.New("neither the assertion nor the response around it is signed")
	}

	var err error
	if out.Assertion, err = readAssertion(assertion); err != nil {
		return nil, err
	}
	if sealed := findChild(orEmpty(findChild(assertion, nsAssertion, "Subject")), nsAssertion, "EncryptedID"); sealed != nil {
		id, err := m.decrypt.decryptName(sealed)
		if err != nil {
			return nil, fmt.Errorf("its NameID cannot be read: %w", err)
		}
		if out.Assertion.Subject, err = readName(id); err != nil {
			return nil, err
		}
	}

	// A key is valid only for the issuer that it is registered for.
	if frame := trimmedText(findChild(m.root, nsAssertion, "Issuer")); out.Assertion.Issuer != m.Issuer || frame != "" && frame != m.Issuer {
		return nil, errors.New("the response and its assertion have different issuers")
	}
	return out, nil
}
