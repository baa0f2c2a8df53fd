package verify

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"slices"
	"strings"
)

// xmlAlgs maps the fragments of XML Signature's names for algorithms to those of JWS (RFC 7518 Appendix A.1).
var xmlAlgs = map[string]string{
	"rsa-sha256": "RS256", "rsa-sha384": "RS384", "rsa-sha512": "RS512",
	"sha256-rsa-MGF1": "PS256", "sha384-rsa-MGF1": "PS384", "sha512-rsa-MGF1": "PS512",
	"ecdsa-sha256": ES256, "ecdsa-sha384": ES384, "ecdsa-sha512": ES512,
}

// coordinateSizes holds the bytes of a coordinate, by curve.
var coordinateSizes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

// repair rewrites what breaks RFC 7517 or 7518 but has only one reading, since nobody here can change another
// server's key set. The key in a DPoP proof gets no such favour, because its thumbprint depends on its form.
func (e *setEntry) repair() {
	if _, name, _ := strings.Cut(e.alg, "#"); xmlAlgs[name] != "" && strings.HasPrefix(e.alg, "http://www.w3.org/") {
		e.alg = xmlAlgs[name]
		e.note("its alg is a name of XML Signature")
	}
	if upper := strings.ToUpper(e.alg); upper != e.alg && knownAlg(upper) {
		e.alg = upper
		e.note("its alg is in lower case")
	}
	if kty, use := strings.ToUpper(e.kty), strings.ToLower(e.use); e.kty != "oct" && (kty != e.kty || use != e.use) {
		e.kty = kty
		e.use = use
		e.note("its kty or use has the wrong case")
	}
	if cmp.Or(e.n, e.x, e.pub) == "" && e.certificate != "" {
		e.readCertificate()
	}
	e.repairNumber(&e.pub, 0)
	e.repairNumber(&e.n, 0)
	e.repairNumber(&e.e, 0)
	e.repairNumber(&e.x, coordinateSizes[e.crv])
	e.repairNumber(&e.y, coordinateSizes[e.crv])
}

func (e *setEntry) note(flaw string) {
	if !slices.Contains(e.flaws, flaw) {
		e.flaws = append(e.flaws, flaw)
	}
}

// repairNumber rewrites a member as base64url of size bytes, or if size is 0, of as few as possible.
func (e *setEntry) repairNumber(member *string, size int) {
	text := strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(*member, "="))
	raw, err := bytesOf(text)
	if err != nil || len(raw) == 0 {
		return
	}
	if text != *member {
		e.note("a member is not base64url without padding")
	}
	if e.kty == "OKP" || e.kty == "AKP" { // their keys are no numbers
		*member = text
		return
	}
	number := bytes.TrimLeft(raw, "\x00")
	number = append(make([]byte, max(size-len(number), 0)), number...)
	if len(number) != len(raw) {
		e.note("a number has too many or too few leading zeros")
	}
	*member = encoding.EncodeToString(number)
}

// readCertificate takes the key from x5c.
func (e *setEntry) readCertificate() {
	der, err := base64.StdEncoding.DecodeString(e.certificate)
	if err != nil {
		return
	}
	key, err := KeyOf(der)
	if err != nil {
		return
	}

	var read jwk
	s := scanner{text: string(appendJWK(nil, key.Key, ""))}
	if s.readJWK(&read) && read.kty == e.kty {
		e.n = read.n
		e.e = read.e
		e.pub = read.pub
		e.crv = read.crv
		e.x = read.x
		e.y = read.y
		e.note("it is given only as a certificate")
	}
}
