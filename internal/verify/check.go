package verify

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// defaultSkew is how far clocks may differ, in seconds.
const defaultSkew = 60

// Expect holds the requirements, such as issuer and audience, that Token.Check enforces on a JWT.
type Expect struct {
	Type     string   // typ without "application/", in any case (RFC 7515 §4.1.9); "": not checked
	Issuer   string   // byte-equal; "": not checked
	Own      bool     // Issuer (required) is this cluster, so ev is required and trusted
	Audience []string // aud must contain one of these exactly; empty: not checked
	Now      int64    // seconds
	Skew     int64    // seconds; 0 means 60, negative none
	MaxLife  int64    // maximum seconds from iat, and from Now, to exp; 0: unlimited
}

// Check validates the type, issuer, audience and times of a token whose signature is already verified. exp is
// always required. e.Own means that the expected issuer is this Keyraft cluster. In that case, Check sets
// Claims.Own on success, and accepts an access token with typ JWT where at+jwt is expected.
func (t *Token) Check(e Expect) error {
	c := &t.Claims
	c.Own = false
	if e.Type != "" && !sameType(c.Type, e.Type) && !e.acceptsPlainType(c) {
		return fmt.Errorf("%w: typ must be %q", ErrType, e.Type)
	}
	if e.Issuer != "" && c.Issuer != e.Issuer {
		return fmt.Errorf("%w: iss must be %q", ErrIssuer, e.Issuer)
	}
	if len(e.Audience) > 0 && !slices.ContainsFunc(e.Audience, func(a string) bool { return slices.Contains(c.Audience, a) }) {
		return fmt.Errorf("%w: ask for a token with aud %q", ErrAudience, e.Audience)
	}
	if err := c.checkTimes(e); err != nil {
		return err
	}
	if e.Own && !c.hasEvent {
		return fmt.Errorf("%w: a token of this issuer needs ev", ErrMalformed)
	}
	c.Own = e.Own && e.Issuer != "" // never mark a token as local without comparing its issuer
	return nil
}

// acceptsPlainType reports whether the typ JWT may stand in for the expected at+jwt.
func (e *Expect) acceptsPlainType(c *Claims) bool {
	return e.Own && e.Type == oauth.TypAccessToken && c.isPlainAccessToken()
}

// isPlainAccessToken reports whether c is a Keyraft access token whose typ header is JWT instead of at+jwt
// (ADR 7). ID tokens and signed userinfo responses also have the typ JWT, but they lack the claims token_use
// and client_id.
func (c *Claims) isPlainAccessToken() bool {
	return c.Type == oauth.TypJWT && c.ClientID != "" && c.JTI != "" && c.StatedKind() == AccessToken
}

func (c *Claims) checkTimes(e Expect) error {
	skew := e.Skew
	if skew == 0 {
		skew = defaultSkew
	}
	skew = max(skew, 0)
	switch {
	case c.Expires == 0:
		return fmt.Errorf("%w: exp is missing", ErrMalformed)
	case e.Now >= c.Expires+skew:
		return fmt.Errorf("%w; get a new one", ErrExpired)
	case c.NotBefore > e.Now+skew:
		return fmt.Errorf("%w: nbf is in the future; compare the clocks", ErrNotYet)
	case c.IssuedAt > e.Now+skew:
		return fmt.Errorf("%w: iat is in the future; compare the clocks", ErrNotYet)
	}
	livesLonger := c.Expires-e.Now > e.MaxLife+skew || c.IssuedAt != 0 && c.Expires-c.IssuedAt > e.MaxLife
	if e.MaxLife > 0 && livesLonger {
		return fmt.Errorf("%w: exp may be at most %d seconds ahead", ErrLifetime, e.MaxLife)
	}
	return nil
}

// sameType compares media types case-insensitively and ignores an "application/" prefix in got.
func sameType(got, want string) bool {
	const prefix = "application/"
	if len(got) > len(prefix) && strings.EqualFold(got[:len(prefix)], prefix) {
		got = got[len(prefix):]
	}
	return len(got) == len(want) && strings.EqualFold(got, want)
}
