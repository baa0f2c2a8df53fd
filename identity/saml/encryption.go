package saml

import (
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/rsa"
	_ "crypto/sha1" // OAEP's default digest; not used for signatures
	_ "crypto/sha256"
	_ "crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/beevik/etree"
)

// The supported XML encryption algorithms. CBC (padding oracles) and PKCS#1 v1.5 key transport are excluded.
const (
	encAES128GCM = "http://www.w3.org/2009/xmlenc11#aes128-gcm"
	encAES192GCM = "http://www.w3.org/2009/xmlenc11#aes192-gcm"
	encAES256GCM = "http://www.w3.org/2009/xmlenc11#aes256-gcm"
	encOAEP      = "http://www.w3.org/2001/04/xmlenc#rsa-oaep-mgf1p"
	encOAEP11    = "http://www.w3.org/2009/xmlenc11#rsa-oaep"

	nsEncrypted11 = "http://www.w3.org/2009/xmlenc11#"
	typeElement   = "http://www.w3.org/2001/04/xmlenc#Element"
	gcmNonce      = 12
)

// errDecrypt is the single error for all decryption failures.
var errDecrypt = errors.New("the assertion can't be decrypted; give the issuer the certificate of this server's SAML metadata")

// Decrypter decrypts assertions that were encrypted to any of this server's keys.
type Decrypter struct{ Keys []*rsa.PrivateKey }

// decryptAssertion decrypts an EncryptedAssertion and parses it as a separate, still untrusted document.
func (d *Decrypter) decryptAssertion(e *etree.Element) (*etree.Element, error) {
	if d == nil || len(d.Keys) == 0 {
		return nil, errors.New("it is encrypted, and this server has published no key for that; send it in clear over TLS")
	}
	data := findChild(orEmpty(e), nsEncrypted, "EncryptedData")
	keys := findAll(orEmpty(e), nsEncrypted, "EncryptedKey")
	if data == nil || len(keys) != 1 {
		return nil, errors.New("an encrypted assertion needs one EncryptedData and one EncryptedKey")
	}
	var size int
	method := attr(findChild(data, nsEncrypted, "EncryptionMethod"), "Algorithm")
	switch method {
	case encAES128GCM:
		size = 16
	case encAES192GCM:
		size = 24
	case encAES256GCM:
		size = 32
	default:
		return nil, fmt.Errorf("it is encrypted by %.80q; set the issuer to AES-GCM", method)
	}
	options, err := oaepOptions(findChild(keys[0], nsEncrypted, "EncryptionMethod"))
	if err != nil {
		return nil, err
	}
	sealedKey, err1 := cipherValue(keys[0])
	sealed, err2 := cipherValue(data)
	if err1 != nil || err2 != nil {
		return nil, errDecrypt
	}
	var key []byte
	for _, k := range d.Keys {
		if plain, err := k.Decrypt(rand.Reader, sealedKey, options); err == nil {
			key = plain
		}
	}
	if len(key) != size || len(sealed) < gcmNonce {
		return nil, errDecrypt
	}
	gcm, err := newGCM(key)
	if err != nil {
		return nil, errDecrypt
	}
	plain, err := gcm.Open(nil, sealed[:gcmNonce], sealed[gcmNonce:], nil)
	if err != nil {
		return nil, errDecrypt
	}
	root, err := parse(plain, parseLimits{maxSize: MaxMessage})
	if err != nil {
		return nil, err
	}
	if !isElement(root, nsAssertion, "Assertion") ||
		len(findAll(root, nsAssertion, "Assertion"))+len(findAll(root, nsAssertion, "EncryptedAssertion")) != 1 {
		return nil, errors.New("the encrypted content is not exactly one assertion")
	}
	return root, checkSignatures(root)
}

// oaepOptions returns the RSA-OAEP parameters in an EncryptedKey's EncryptionMethod.
func oaepOptions(method *etree.Element) (*rsa.OAEPOptions, error) {
	o := &rsa.OAEPOptions{Hash: crypto.SHA1, MGFHash: crypto.SHA1}
	algorithm := attr(method, "Algorithm")
	if algorithm != encOAEP && algorithm != encOAEP11 {
		return nil, fmt.Errorf("its key is encrypted by %.80q; set the issuer to RSA-OAEP", algorithm)
	}
	if digest := attr(findChild(method, nsSignature, "DigestMethod"), "Algorithm"); digest != "" {
		o.Hash = hashesByURI()[digest]
	}
	if mgf := attr(findChild(method, nsEncrypted11, "MGF"), "Algorithm"); mgf != "" {
		o.MGFHash = hashesByURI()[mgf]
	}
	if o.Hash == 0 || o.MGFHash == 0 {
		return nil, errors.New("its key is encrypted with a digest that is unknown here; set the issuer to SHA-256")
	}
	return o, nil
}

func hashesByURI() map[string]crypto.Hash {
	return map[string]crypto.Hash{
		"http://www.w3.org/2000/09/xmldsig#sha1": crypto.SHA1, "http://www.w3.org/2001/04/xmlenc#sha256": crypto.SHA256, "http://www.w3.org/2001/04/xmlenc#sha512": crypto.SHA512,
		nsEncrypted11 + "mgf1sha1": crypto.SHA1, nsEncrypted11 + "mgf1sha256": crypto.SHA256, nsEncrypted11 + "mgf1sha512": crypto.SHA512,
	}
}

func cipherValue(e *etree.Element) ([]byte, error) {
	data := findChild(e, nsEncrypted, "CipherData")
	if data == nil {
		return nil, errDecrypt
	}
	return base64.StdEncoding.DecodeString(removeSpaces(trimmedText(findChild(data, nsEncrypted, "CipherValue"))))
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
