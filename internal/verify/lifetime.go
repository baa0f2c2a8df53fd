package verify

import "fmt"

// Lifetime limits the tokens of another issuer, so that none outlives its revocation. The zero value allows all.
type Lifetime struct {
	Max   int64 // seconds
	Fixed int64 // Reading.FixedTokenLifetime
}

// Check returns an error that wraps ErrLifetime if the token may outlive a revocation. A token without exp lasts
// for Max from its iat, and one without iat may have at most Max left. ClaimMapping.Apply must have read the claims.
func (l Lifetime) Check(c *Claims, now int64) error {
	start, end := c.IssuedAt, c.Expires
	if start == 0 {
		start = now + defaultSkew
	}
	if end == 0 {
		end = now
	}
	switch {
	case l.Fixed != 0 && c.IssuedAt == 0:
		return fmt.Errorf("%w: it has neither iat nor exp, so its age is unknown", ErrLifetime)
	case l.Fixed != 0 && start > now+defaultSkew:
		return fmt.Errorf("%w: the key manager's fixed_token_lifetime is %d seconds", ErrLifetime, l.Fixed)
	case l.Max != 0 && end-start > l.Max+1: // a server may read its clock twice
		return fmt.Errorf("%w: the key manager's max_token_lifetime is %d seconds", ErrLifetime, l.Max)
	}
	return nil
}
