package verify

// ExpectedAlg explains a failed verification. If the key has signed the token, but with another algorithm than
// its own, it returns the key's algorithm. Otherwise it returns "". The token stays invalid (RFC 8725 §3.1).
func (k Key) ExpectedAlg(t *Token) string {
	asUsed := Key{Alg: t.Header.Alg, Public: k.Public}
	if k.acceptsAlg(asUsed.Alg) || asUsed.checkAlg() != nil || !t.verify(asUsed) {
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
