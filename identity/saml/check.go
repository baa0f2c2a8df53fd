package saml

import (
	"errors"
	"fmt"
	"slices"
)

// Expect holds the requirements that an endpoint places on an assertion.
type Expect struct {
	Audience  []string // each AudienceRestriction must contain one of these exactly
	Recipient []string // the URL that received the assertion, and its aliases
	// InResponseTo is the expected request ID. If it is "", as at the token endpoint, it is not checked.
	InResponseTo string
	Now, Skew    int64 // seconds
	MaxLife      int64 // maximum remaining lifetime in seconds
}

// Check validates the assertion against e (RFC 7522 §3, SAML profiles §4.1.4.3) and returns its expiry time.
func (a *Assertion) Check(e Expect) (ends int64, err error) {
	if err := a.checkAudience(&e); err != nil {
		return 0, err
	}
	switch {
	case a.IssuedAt > e.Now+e.Skew:
		return 0, fmt.Errorf("IssueInstant lies %d seconds ahead; compare the clocks", a.IssuedAt-e.Now)
	case a.NotBefore > e.Now+e.Skew:
		return 0, fmt.Errorf("it becomes valid in %d seconds (NotBefore); compare the clocks", a.NotBefore-e.Now)
	case a.Ends != 0 && a.Ends <= max(a.NotBefore, 0):
		return 0, errors.New("its NotOnOrAfter is not after its NotBefore")
	case a.Ends != 0 && e.Now >= a.Ends+e.Skew:
		return 0, fmt.Errorf("it expired %d seconds ago (NotOnOrAfter); get a new one, or compare the clocks", e.Now-a.Ends)
	case a.Login.Ends != 0 && e.Now >= a.Login.Ends+e.Skew:
		return 0, errors.New("its session has ended (SessionNotOnOrAfter); sign in again")
	}

	refusal := errors.New("it has no SubjectConfirmation with the method bearer")
	for _, c := range slices.Backward(a.Confirmed) {
		if until, err := a.checkConfirmation(c, e); err != nil {
			refusal = err
		} else {
			ends = max(ends, until)
		}
	}
	if ends == 0 {
		return 0, refusal
	}
	return ends, nil
}

// LastUse returns when the last of the assertion's confirmations expires. The record of its use must last that
// long, because a confirmation that Check has passed over may count later, or at another endpoint.
func (a *Assertion) LastUse() (last int64) {
	for _, c := range a.Confirmed {
		last = max(last, a.endOf(c))
	}
	return last
}

// endOf returns the earlier expiry of a confirmation and the assertion's Conditions, or 0 if neither has one.
func (a *Assertion) endOf(c Confirmation) int64 {
	if c.Ends == 0 || a.Ends != 0 && a.Ends < c.Ends {
		return a.Ends
	}
	return c.Ends
}

// orAdd returns the advice to accept a name, if e is that of a trusted issuer, whose record can name more.
func (e *Expect) orAdd() string {
	if e.InResponseTo != "" {
		return ""
	}
	return ", or add the present one to audiences"
}

// checkAudience requires at least one AudienceRestriction, and an expected audience in each of them.
func (a *Assertion) checkAudience(e *Expect) error {
	accepted := e.Audience
	if len(a.Audiences) == 0 {
		return fmt.Errorf("it has no AudienceRestriction; set the issuer's audience to %.200s", accepted[0])
	}
	for _, audiences := range a.Audiences {
		if !slices.ContainsFunc(audiences, func(s string) bool { return slices.Contains(accepted, s) }) {
			return fmt.Errorf("it is meant for the audience %.200q; set the issuer's audience to %.200s%s", audiences, accepted[0], e.orAdd())
		}
	}
	return nil
}

// checkConfirmation validates a bearer SubjectConfirmation against e and returns the assertion's expiry.
// Either the confirmation or the assertion's Conditions must state an expiry (RFC 7522 §3, 5).
func (a *Assertion) checkConfirmation(c Confirmation, e Expect) (int64, error) {
	ends := a.endOf(c)
	switch {
	case ends == 0:
		return 0, errors.New("it has no NotOnOrAfter, so it would never expire")
	case !c.HasData && e.InResponseTo != "":
		return 0, errors.New("its SubjectConfirmation does not say which request it answers")
	case c.HasData && !slices.Contains(e.Recipient, c.Recipient):
		return 0, fmt.Errorf("its Recipient is %.200q; set the issuer's recipient to %.200s%s", c.Recipient, e.Recipient[0], e.orAdd())
	case c.HasData && c.Ends == 0 && e.InResponseTo != "":
		return 0, errors.New("its SubjectConfirmationData has no NotOnOrAfter")
	case c.NotBefore > e.Now+e.Skew:
		return 0, errors.New("its SubjectConfirmation is not valid yet; compare the clocks")
	case e.Now >= ends+e.Skew:
		return 0, fmt.Errorf("it expired %d seconds ago; get a new one, or compare the clocks", e.Now-ends)
	case e.InResponseTo != "" && c.InResponseTo != e.InResponseTo:
		return 0, errors.New("it answers another request than the one that this browser has begun")
	case e.MaxLife > 0 && ends-e.Now > e.MaxLife+e.Skew:
		return 0, fmt.Errorf("it is valid for more than %d seconds", e.MaxLife)
	}
	return ends, nil
}
