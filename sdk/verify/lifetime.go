package verify

import "fmt"

// Lifetime limits the tokens of another issuer, so that none outlives its revocation. The zero value allows all.
type Lifetime struct {
	Max int64 // seconds
	// IssuedAfter is a Unix time. The revocations of tokens that were issued up to then may be forgotten.
	IssuedAfter int64
}

// Check returns an error that wraps ErrLifetime if the token may outlive a revocation. A token without exp lasts
// for Max from its iat, and one without iat may have at most Max left.
func (l Lifetime) Check(c *Claims, now int64) error {
	start, end := c.IssuedAt, c.Expires
	if start == 0 {
		start = now + defaultSkew
	}
	if end == 0 {
		end = now
	}
	switch {
	case l.Max == 0:
	case end-start > l.Max+1: // a server may read its clock twice
		return fmt.Errorf("%w: the key manager's max_token_lifetime is %d seconds", ErrLifetime, l.Max)
	case start <= l.IssuedAfter:
		return fmt.Errorf("%w: it is older than the revocations that are still known; get a new one", ErrLifetime)
	}
	return nil
}
