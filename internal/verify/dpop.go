package verify

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
)

// ErrProof is wrapped by every error for an invalid DPoP proof.
var ErrProof = errors.New("the DPoP proof is not valid")

const (
	// MaxProof limits the size of a DPoP proof, in bytes. A proof with an ML-DSA-87 key needs 11 KiB.
	MaxProof = 16 << 10
	// ProofAge is the maximum difference between a proof's iat and the current time, in seconds.
	ProofAge = 60

	maxProofID = 128 // maximum bytes of jti
)

// ProofAlgs returns the accepted signature algorithms for DPoP proofs.
func ProofAlgs() []string { return SupportedAlgs() }

// Proof is a DPoP proof whose signature matches its embedded key (RFC 9449 §4.2). Use Check to match it
// against a request. Its strings share memory with the decoded proof.
type Proof struct {
	Thumbprint string // of its key: jkt (§6.1)
	JTI        string
	Method     string // htm
	URL        string // htu, as sent
	Token      string // ath; "" when missing
	Nonce      string // "" when missing
	IssuedAt   int64  // iat, seconds

	expires, notBefore int64
}

// ParseProof parses a DPoP proof and verifies its key and signature (RFC 9449 §4.3, points 2 to 7). Errors
// wrap ErrProof and never quote the proof.
func ParseProof(text string) (*Proof, error) {
	if len(text) > MaxProof {
		return nil, fmt.Errorf("%w: it is longer than %d bytes", ErrProof, MaxProof)
	}
	header, payload, t, err := decodeParts(text, MaxSize)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProof, err)
	}

	var names [32]string
	var key jwk
	s := scanner{text: header, names: names[:0]}
	if !s.readDocument(func() bool { return s.proofHeader(&t.Header, &key) }) {
		return nil, fmt.Errorf("%w: header: %s", ErrProof, s.why)
	}

	p := new(Proof)
	s = scanner{text: payload, names: names[:0]}
	if !s.readDocument(func() bool { return s.readProof(p) }) {
		return nil, fmt.Errorf("%w: payload: %s", ErrProof, s.why)
	}

	if key.alg != "" && !SameAlg(key.alg, t.Header.Alg) {
		return nil, fmt.Errorf("%w: the alg of its jwk differs from the alg in its header", ErrProof)
	}
	key.alg = t.Header.Alg
	k, isSupported, err := key.key()
	if err != nil {
		return nil, fmt.Errorf("%w: jwk: %w", ErrProof, err)
	}
	if !isSupported || !t.verify(k) {
		return nil, fmt.Errorf("%w: it is not signed by the key in it, which must be EC, Ed25519, RSA or ML-DSA and fit its alg", ErrProof)
	}

	if p.Thumbprint, err = Thumbprint(k.Public); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProof, err)
	}
	return p, nil
}

// proofHeader reads a DPoP proof's header: typ and alg into h, and the public key into key. It returns false
// if the header is invalid.
func (s *scanner) proofHeader(h *Header, key *jwk) bool {
	found := false
	ok := s.readObject(func(name string) bool {
		switch name {
		case "alg":
			return s.readNonEmpty(&h.Alg)
		case "typ":
			return s.readPlain(&h.Type)
		case "jwk":
			found = true
			return s.readJWK(key)
		case "crit":
			return s.fail("crit is present, and no extension is supported (RFC 7515 §4.1.11)")
		case "b64":
			return s.fail("b64 is not allowed in a JWT (RFC 7797 §7)")
		default:
			return s.checkCase(name, headerNames) && s.skipValue()
		}
	})

	switch {
	case !ok:
		return false
	case !sameType(h.Type, "dpop+jwt"):
		return s.fail("typ must be dpop+jwt")
	case !knownAlg(h.Alg):
		return s.fail(algError(h.Alg).Error())
	case !found:
		return s.fail("jwk, the public key, is missing")
	}
	return true
}

var proofNames = []string{"jti", "htm", "htu", "iat", "ath", "nonce", "exp", "nbf"}

// readProof parses the payload of a DPoP proof into p and reports whether it is well-formed.
func (s *scanner) readProof(p *Proof) bool {
	ok := s.readObject(func(name string) bool {
		switch name {
		case "jti":
			return s.readNonEmpty(&p.JTI)
		case "htm":
			return s.readNonEmpty(&p.Method)
		case "htu":
			return s.readNonEmpty(&p.URL)
		case "ath":
			return s.readNonEmpty(&p.Token)
		case "nonce":
			return s.readNonEmpty(&p.Nonce)
		case "iat":
			return s.readDate(&p.IssuedAt)
		case "exp":
			return s.readDate(&p.expires)
		case "nbf":
			return s.readDate(&p.notBefore)
		default:
			return s.checkCase(name, proofNames) && s.skipValue()
		}
	})

	namesRequest := p.Method != "" && p.URL != ""
	switch {
	case !ok:
		return false
	case p.JTI == "" || !namesRequest || p.IssuedAt == 0:
		return s.fail("jti, htm, htu and iat must be there")
	case len(p.JTI) > maxProofID:
		return s.fail("jti is longer than 128 bytes")
	}
	return true
}

// ProofExpect describes the request that a DPoP proof must match.
type ProofExpect struct {
	Method string // case-sensitive (RFC 9110 §9.1)
	URL    string // http or https; the query is ignored
	Token  string // the accompanying access token, if any
	Now    int64  // seconds

	FormerURL string // where the same endpoint was before; a proxy leads it to URL. "" for none
}

// Check verifies that the proof is recent and matches the request (RFC 9449 §4.3, points 8, 9, 11 and 12). It
// checks neither replay nor the nonce.
func (p *Proof) Check(e ProofExpect) error {
	if p.Method != e.Method {
		return fmt.Errorf("%w: htm must be %q", ErrProof, e.Method)
	}
	if !sameURL(p.URL, e.URL) && !sameURL(p.URL, e.FormerURL) {
		return fmt.Errorf("%w: htu must be the URL that the request is for, as the issuer's metadata writes it, without query", ErrProof)
	}
	switch {
	case p.IssuedAt < e.Now-ProofAge:
		return fmt.Errorf("%w: iat is more than %d seconds ago; make a new one for each request, and compare the clocks", ErrProof, ProofAge)
	case p.IssuedAt > e.Now+ProofAge || p.notBefore > e.Now+ProofAge:
		return fmt.Errorf("%w: iat is more than %d seconds ahead; compare the clocks", ErrProof, ProofAge)
	case p.expires != 0 && e.Now >= p.expires+ProofAge:
		return fmt.Errorf("%w: it has expired", ErrProof)
	}
	if e.Token == "" {
		return nil
	}
	sum := sha256.Sum256([]byte(e.Token))
	if subtle.ConstantTimeCompare([]byte(encoding.EncodeToString(sum[:])), []byte(p.Token)) != 1 {
		return fmt.Errorf("%w: ath must be the SHA-256 of the access token, as base64url", ErrProof)
	}
	return nil
}

// ProofID identifies a DPoP proof in the replay cache. It is a hash of the public key, jti and htu. Hashing
// the whole proof would not work, because an attacker can alter an ECDSA signature and keep it valid.
type ProofID [16]byte

// ID returns the proof's identifier for replay detection.
func (p *Proof) ID() ProofID {
	h := sha256.New()
	for _, part := range [...]string{p.Thumbprint, p.JTI, p.URL} { // none holds a control character
		h.Write([]byte(part))
		h.Write([]byte{0})
	}
	var sum [sha256.Size]byte
	return ProofID(h.Sum(sum[:0])[:len(ProofID{})])
}

// KeepUntil returns the Unix time until which the proof must stay in the replay cache: its validity plus
// clock skew.
func (p *Proof) KeepUntil() int64 { return p.IssuedAt + 2*ProofAge }

// sameURL compares URLs as RFC 9449 §4.3 requires. It ignores the case of scheme and host, default ports, the
// query and the fragment (RFC 3986 §6.2.2.1, §6.2.3). Paths must match exactly, without percent-decoding.
func sameURL(a, b string) bool {
	x, okA := splitURL(a)
	y, okB := splitURL(b)
	if !okA || !okB {
		return false
	}
	return x.scheme == y.scheme && strings.EqualFold(x.host, y.host) && x.path == y.path
}

// urlParts holds the parts of a URL that sameURL compares.
type urlParts struct{ scheme, host, path string }

func splitURL(text string) (urlParts, bool) {
	if end := strings.IndexAny(text, "?#"); end >= 0 {
		text = text[:end]
	}

	rawScheme, rest, found := strings.Cut(text, "://")
	var scheme, port string
	switch {
	case !found:
		return urlParts{}, false
	case strings.EqualFold(rawScheme, "https"):
		scheme, port = "https", ":443"
	case strings.EqualFold(rawScheme, "http"):
		scheme, port = "http", ":80"
	default:
		return urlParts{}, false
	}

	host, path := rest, "/"
	if slash := strings.IndexByte(rest, '/'); slash >= 0 {
		host, path = rest[:slash], rest[slash:]
	}
	host = strings.TrimSuffix(host, port)
	for i := range len(host) {
		if host[i] >= 0x80 || host[i] == '@' { // no user, and no letter that folds to ASCII
			return urlParts{}, false
		}
	}
	return urlParts{scheme, host, path}, host != ""
}
