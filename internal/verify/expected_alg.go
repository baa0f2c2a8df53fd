package verify

import (
	"errors"
	"strings"
)

// algError is the alg of a header that is not accepted.
type algError string

func (e algError) Error() string {
	if name := e.name(); name != "" {
		return "its alg " + name + " is not accepted here; use " + algNames
	}
	return "its alg is missing or not accepted here; use " + algNames
}

// name returns the alg if it looks like the name of an algorithm, and is thus safe in a log or a header.
func (e algError) name() string {
	const maxName = 24
	if len(e) > maxName || strings.ContainsFunc(string(e), func(c rune) bool { return c > 'z' || !isBase64URL[c] && c != '+' }) {
		return ""
	}
	return string(e)
}

// UnsupportedAlg returns the algorithm because of which Parse has returned err. It returns "" for any other error,
// and for a name that is not safe to print.
func UnsupportedAlg(err error) string {
	alg, _ := errors.AsType[algError](err)
	return alg.name()
}

// ExpectedAlg explains a failed verification. If the key has signed the token, but with another algorithm than
// its own, it returns the key's algorithm. Otherwise it returns "". The token stays invalid (RFC 8725 §3.1).
func (k Key) ExpectedAlg(t *Token) string {
	asUsed := Key{Alg: t.Header.Alg, Public: k.Public}
	if SameAlg(k.Alg, asUsed.Alg) || asUsed.checkAlg() != nil || !t.verify(asUsed) {
		return ""
	}
	return k.Alg
}

// ExpectedAlg is Key.ExpectedAlg for the keys that may have signed the token. It takes the arguments of Verify.
func (s *KeySet) ExpectedAlg(t *Token, registeredAlg string) string {
	candidates := s.findCandidates(t.Header.KeyID)
	for _, key := range candidates[:min(len(candidates), maxCandidates)] {
		if alg := key.WithAlg(registeredAlg).ExpectedAlg(t); alg != "" {
			return alg
		}
	}
	return ""
}
