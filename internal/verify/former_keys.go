package verify

import "slices"

// FormerKeys holds the public keys of the server that had an issuer before this cluster. The zero value has none.
type FormerKeys struct {
	Keys  []Key
	Until int64 // Unix seconds: when they stop counting
}

// HaveSigned reports whether one of the keys has signed the token, and still counts at now. Keys that came from
// certificates have no kid, and are tried for every token.
func (f FormerKeys) HaveSigned(t *Token, now int64) bool {
	return now < f.Until && slices.ContainsFunc(f.Keys, func(k Key) bool { return t.Verify(k) == nil })
}
