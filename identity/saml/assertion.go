package saml

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/beevik/etree"
)

// Assertion is a parsed SAML assertion. Message.Open returns it only after verifying the signature.
type Assertion struct {
	ID, Issuer string
	IssuedAt   int64
	Subject    Name  // zero if the assertion has no NameID (core §2.4.1)
	NotBefore  int64 // from Conditions; 0 if missing
	Ends       int64 // NotOnOrAfter from Conditions; 0 if missing
	Audiences  [][]string
	Confirmed  []Confirmation
	Attributes []Attribute
	Login      Login
}

// Name is a NameID, the issuer's identifier for a subject (SAML core §2.2).
type Name struct {
	Value, Format, Qualifier, SPQualifier string
}

// Confirmation is a bearer SubjectConfirmation (SAML core §2.4.1.2). It limits where and until when an
// assertion may be presented.
type Confirmation struct {
	Recipient, InResponseTo string
	NotBefore, Ends         int64
	HasData                 bool // SubjectConfirmationData is there
}

// Attribute is a SAML attribute of a subject.
type Attribute struct {
	Name, Friendly string
	Values         []string
}

// Login is an AuthnStatement: how and when the subject signed in. It is zero if the assertion has none.
type Login struct {
	At, Ends       int64
	Session, Class string // SessionIndex, AuthnContextClassRef
}

// Size limits for an assertion's attribute values.
const (
	maxValues = 2500 // room for all groups and roles of a user
	maxText   = 16 << 10
)

// readAssertion parses an Assertion element whose signature was already verified.
func readAssertion(e *etree.Element) (*Assertion, error) {
	if !isElement(e, nsAssertion, "Assertion") || attr(e, "Version") != "2.0" {
		return nil, errors.New("it holds no SAML 2.0 assertion")
	}
	if err := checkElementOrder(e); err != nil {
		return nil, err
	}
	a := &Assertion{ID: attr(e, "ID"), Issuer: trimmedText(findChild(e, nsAssertion, "Issuer"))}
	if a.ID == "" || a.Issuer == "" {
		return nil, errors.New("the assertion lacks its ID or its Issuer")
	}
	var err error
	if a.IssuedAt, err = parseTime(e, "IssueInstant"); err != nil {
		return nil, err
	}
	if a.IssuedAt == 0 {
		return nil, errors.New("the assertion lacks its IssueInstant")
	}
	for _, read := range []func(*etree.Element) error{a.readSubject, a.readConditions, a.readLogin, a.readAttributes} {
		if err := read(e); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// checkElementOrder rejects child elements that the assertion schema does not allow or that are out of order.
// Libraries could interpret them differently.
func checkElementOrder(e *etree.Element) error {
	const statement = 6 // statements may repeat
	places := map[string]int{
		"Issuer": 1, "Signature": 2, "Subject": 3, "Conditions": 4, "Advice": 5,
		"Statement": statement, "AuthnStatement": statement, "AuthzDecisionStatement": statement, "AttributeStatement": statement,
	}

	last := 0
	for _, c := range e.ChildElements() {
		space, place := nsAssertion, places[c.Tag]
		if c.Tag == "Signature" {
			space = nsSignature
		}
		repeated := place == last && place != statement
		if !isElement(c, space, c.Tag) || place < last || repeated {
			return fmt.Errorf("the assertion has a misplaced %.40s element", c.Tag)
		}
		last = place
	}
	return nil
}

// readName reads a NameID, which may be nil.
func readName(id *etree.Element) (Name, error) {
	value, isPlain := elementText(id)
	if !isPlain {
		return Name{}, errors.New("the NameID is not plain text")
	}
	return Name{Value: value, Format: attr(id, "Format"), Qualifier: attr(id, "NameQualifier"), SPQualifier: attr(id, "SPNameQualifier")}, nil
}

func (a *Assertion) readSubject(e *etree.Element) error {
	subject := orEmpty(findChild(e, nsAssertion, "Subject"))
	var err error
	if a.Subject, err = readName(findChild(subject, nsAssertion, "NameID")); err != nil {
		return err
	}
	for _, c := range findChildren(subject, nsAssertion, "SubjectConfirmation") {
		if attr(c, "Method") != bearer {
			continue
		}
		data := findChild(c, nsAssertion, "SubjectConfirmationData")
		confirmation := Confirmation{Recipient: attr(data, "Recipient"), InResponseTo: attr(data, "InResponseTo"), HasData: data != nil}
		var err1, err2 error
		confirmation.NotBefore, err1 = parseTime(data, "NotBefore")
		confirmation.Ends, err2 = parseTime(data, "NotOnOrAfter")
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		a.Confirmed = append(a.Confirmed, confirmation)
	}
	return nil
}

// orEmpty returns e, or an empty element if e is nil.
func orEmpty(e *etree.Element) *etree.Element {
	if e == nil {
		return etree.NewElement("none")
	}
	return e
}

// readConditions parses the Conditions element and rejects unknown conditions (SAML core §2.5.1.1).
// OneTimeUse needs no handling, because all assertions are single-use here.
func (a *Assertion) readConditions(e *etree.Element) (err error) {
	conditions := findChild(e, nsAssertion, "Conditions")
	if conditions == nil {
		return nil
	}
	if a.NotBefore, err = parseTime(conditions, "NotBefore"); err != nil {
		return err
	}
	if a.Ends, err = parseTime(conditions, "NotOnOrAfter"); err != nil {
		return err
	}
	for _, c := range conditions.ChildElements() {
		switch {
		case isElement(c, nsAssertion, "AudienceRestriction"):
			var audiences []string
			for _, audience := range findChildren(c, nsAssertion, "Audience") {
				audiences = append(audiences, trimmedText(audience))
			}
			a.Audiences = append(a.Audiences, audiences)
		case isElement(c, nsAssertion, "OneTimeUse"), isElement(c, nsAssertion, "ProxyRestriction"):
		default:
			return fmt.Errorf("the assertion has a condition that is unknown here: %.40s", c.Tag)
		}
	}
	return nil
}

func (a *Assertion) readLogin(e *etree.Element) (err error) {
	s := findChild(e, nsAssertion, "AuthnStatement")
	if s == nil {
		return nil
	}
	if a.Login.At, err = parseTime(s, "AuthnInstant"); err != nil {
		return err
	}
	if a.Login.Ends, err = parseTime(s, "SessionNotOnOrAfter"); err != nil {
		return err
	}
	a.Login.Session = attr(s, "SessionIndex")
	if c := findChild(s, nsAssertion, "AuthnContext"); c != nil {
		a.Login.Class = trimmedText(findChild(c, nsAssertion, "AuthnContextClassRef"))
	}
	return nil
}

// readAttributes parses the attribute statements. It ignores values that are neither plain text nor a NameID.
func (a *Assertion) readAttributes(e *etree.Element) error {
	values := 0
	for _, s := range findChildren(e, nsAssertion, "AttributeStatement") {
		if findChild(s, nsAssertion, "EncryptedAttribute") != nil {
			return errors.New("an attribute is encrypted by itself; encrypt the whole assertion instead")
		}
		for _, c := range findChildren(s, nsAssertion, "Attribute") {
			attribute := Attribute{Name: attr(c, "Name"), Friendly: attr(c, "FriendlyName")}
			for _, v := range findChildren(c, nsAssertion, "AttributeValue") {
				if inner := v.ChildElements(); len(inner) == 1 && isElement(inner[0], nsAssertion, "NameID") {
					v = inner[0] // the form of eduPersonTargetedID
				}
				value, isPlain := elementText(v)
				if values++; values > maxValues || len(value) > maxText {
					return fmt.Errorf("it has more than %d attribute values, or one of more than %d bytes", maxValues, maxText)
				}
				if isPlain {
					attribute.Values = append(attribute.Values, value)
				}
			}
			if attribute.Name != "" && len(attribute.Values) > 0 {
				a.Attributes = append(a.Attributes, attribute)
			}
		}
	}
	return nil
}

// parseTime parses a UTC time attribute (SAML core §1.3.3) to Unix seconds. It returns 0 if the attribute is
// missing.
func parseTime(e *etree.Element, key string) (int64, error) {
	value := attr(e, key)
	if value == "" {
		return 0, nil
	}
	t, err := time.Parse(time.RFC3339Nano, value)
	if err != nil || !strings.HasSuffix(value, "Z") || t.Unix() <= 0 {
		return 0, fmt.Errorf("%s is not a time in UTC such as 2026-01-31T12:00:00Z", key)
	}
	return t.Unix(), nil
}

func formatTime(seconds int64) string {
	return time.Unix(seconds, 0).UTC().Format("2006-01-02T15:04:05Z")
}
