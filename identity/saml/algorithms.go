package saml

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	_ "crypto/sha256"
	_ "crypto/sha3"
	_ "crypto/sha512"
	"math/big"
)

// minRSA and maxRSA limit the accepted RSA key sizes, in bits. Larger keys cost too much CPU.
const (
	minRSA = 2048
	maxRSA = 8192
)

// The URIs of algorithms (RFC 9231).
const (
	more2001 = "http://www.w3.org/2001/04/xmldsig-more#"
	more2007 = "http://www.w3.org/2007/05/xmldsig-more#"
	more2021 = "http://www.w3.org/2021/04/xmldsig-more#"

	rsaPSS        = more2007 + "rsa-pss" // its digest is a parameter
	exclusiveC14N = "http://www.w3.org/2001/10/xml-exc-c14n#"
	enveloped     = nsSignature + "enveloped-signature"
)

// digests holds the accepted digest algorithms. SHA-1 is excluded.
var digests = map[string]crypto.Hash{
	nsEncrypted + "sha256": crypto.SHA256, more2001 + "sha384": crypto.SHA384, nsEncrypted + "sha512": crypto.SHA512,
	more2007 + "sha3-256": crypto.SHA3_256, more2007 + "sha3-384": crypto.SHA3_384, more2007 + "sha3-512": crypto.SHA3_512,
}

// signatureMethod is an accepted signature algorithm.
type signatureMethod struct {
	hash  crypto.Hash
	check func(key crypto.PublicKey, h crypto.Hash, sum, signature []byte) bool
}

// signatureMethods holds the accepted signature algorithms. SHA-1 and HMAC are excluded.
var signatureMethods = map[string]signatureMethod{
	more2001 + "rsa-sha256": {crypto.SHA256, checkPKCS1},
	more2001 + "rsa-sha384": {crypto.SHA384, checkPKCS1},
	more2001 + "rsa-sha512": {crypto.SHA512, checkPKCS1},

	rsaPSS:                         {crypto.SHA256, checkPSS},
	more2007 + "sha256-rsa-MGF1":   {crypto.SHA256, checkPSS},
	more2007 + "sha384-rsa-MGF1":   {crypto.SHA384, checkPSS},
	more2007 + "sha512-rsa-MGF1":   {crypto.SHA512, checkPSS},
	more2007 + "sha3-256-rsa-MGF1": {crypto.SHA3_256, checkPSS},
	more2007 + "sha3-384-rsa-MGF1": {crypto.SHA3_384, checkPSS},
	more2007 + "sha3-512-rsa-MGF1": {crypto.SHA3_512, checkPSS},

	more2001 + "ecdsa-sha256":   {crypto.SHA256, checkECDSA},
	more2001 + "ecdsa-sha384":   {crypto.SHA384, checkECDSA},
	more2001 + "ecdsa-sha512":   {crypto.SHA512, checkECDSA},
	more2021 + "ecdsa-sha3-256": {crypto.SHA3_256, checkECDSA},
	more2021 + "ecdsa-sha3-384": {crypto.SHA3_384, checkECDSA},
	more2021 + "ecdsa-sha3-512": {crypto.SHA3_512, checkECDSA},
}

// verify returns ErrSignature unless one of the keys has made this signature over signed.
func (m signatureMethod) verify(keys []crypto.PublicKey, signed, signature []byte) error {
	sum := hashBytes(m.hash, signed)
	for _, key := range keys {
		if m.check(key, m.hash, sum, signature) {
			return nil
		}
	}
	return ErrSignature
}

func hashBytes(h crypto.Hash, data []byte) []byte {
	w := h.New()
	w.Write(data)
	return w.Sum(nil)
}

func asRSA(key crypto.PublicKey) (*rsa.PublicKey, bool) {
	k, ok := key.(*rsa.PublicKey)
	return k, ok && k.N.BitLen() >= minRSA && k.N.BitLen() <= maxRSA
}

func checkPKCS1(key crypto.PublicKey, h crypto.Hash, sum, signature []byte) bool {
	k, ok := asRSA(key)
	return ok && rsa.VerifyPKCS1v15(k, h, sum, signature) == nil
}

func checkPSS(key crypto.PublicKey, h crypto.Hash, sum, signature []byte) bool {
	k, ok := asRSA(key)
	return ok && rsa.VerifyPSS(k, h, sum, signature, nil) == nil
}

// checkECDSA expects r and s side by side (RFC 4050 §3.3).
func checkECDSA(key crypto.PublicKey, _ crypto.Hash, sum, signature []byte) bool {
	k, ok := key.(*ecdsa.PublicKey)
	size := len(signature) / 2
	if !ok || len(signature) != 2*((k.Params().BitSize+7)/8) {
		return false
	}
	return ecdsa.Verify(k, sum, new(big.Int).SetBytes(signature[:size]), new(big.Int).SetBytes(signature[size:]))
}
