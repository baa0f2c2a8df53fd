package saml

import (
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/rsa"
	_ "crypto/sha1" // OAEP's default digest; not used for signatures
	"errors"
	"fmt"
	"slices"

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
	maxRecipients = 4 // EncryptedKeys of one assertion; each costs an RSA operation for each of our keys
)

// errDecrypt is the single error for all decryption failures.
var errDecrypt = errors.New("the assertion can't be decrypted; give the issuer the certificate of this server's SAML metadata, or have the application decrypt an assertion that is encrypted for it")

// Decrypter decrypts assertions that were encrypted to any of this server's keys.
type Decrypter struct{ Keys []*rsa.PrivateKey }

// decryptAssertion decrypts the EncryptedAssertion e. received is that element as it has arrived. It differs from e
// if the response was verified, since a signature covers only the namespaces that visible names use. The others count
// only for an assertion that has a signature of its own, which the caller must verify.
func (d *Decrypter) decryptAssertion(e, received *etree.Element) (*etree.Element, error) {
	plain, err := d.decrypt(e)
	if err != nil {
		return nil, err
	}
	assertion, err := parseDecrypted(plain, received)
	if err != nil || signatureOf(assertion) != nil {
		return assertion, err
	}
	if assertion, err = parseDecrypted(plain, e); err != nil || hasUndeclaredPrefix(assertion) {
		return nil, errors.New("the encrypted assertion depends on a namespace that no signature covers; have the issuer sign the assertion")
	}
	return assertion, nil
}

// decryptName returns the NameID in an EncryptedID (SAML Core §2.2.4), which a verified signature must cover.
func (d *Decrypter) decryptName(e *etree.Element) (*etree.Element, error) {
	plain, err := d.decrypt(e)
	if err != nil {
		return nil, err
	}
	id, err := parse(plain, messageLimits)
	if err != nil || id.Tag != "NameID" { // its prefix may be declared outside of it
		return nil, errors.New("the EncryptedID does not contain a NameID")
	}
	return id, nil
}

func hasUndeclaredPrefix(e *etree.Element) bool {
	return e.Space != "" && e.NamespaceURI() == "" || slices.ContainsFunc(e.ChildElements(), hasUndeclaredPrefix)
}

// decrypt returns the plain text of an EncryptedAssertion or an EncryptedID, which is still untrusted.
func (d *Decrypter) decrypt(e *etree.Element) ([]byte, error) {
	if d == nil || len(d.Keys) == 0 {
		return nil, errors.New("it is encrypted, and this server has published no key for that; send it in clear over TLS")
	}

	data := findChild(orEmpty(e), nsEncrypted, "EncryptedData")
	keys := findAll(orEmpty(e), nsEncrypted, "EncryptedKey")
	if data == nil || len(keys) == 0 || len(keys) > maxRecipients {
		return nil, fmt.Errorf("an encrypted assertion needs one EncryptedData and 1 to %d EncryptedKeys", maxRecipients)
	}
	method := attr(findChild(data, nsEncrypted, "EncryptionMethod"), "Algorithm")
	size, ok := map[string]int{encAES128GCM: 16, encAES192GCM: 24, encAES256GCM: 32}[method]
	if !ok {
		return nil, fmt.Errorf("it is encrypted by %.80q; set the issuer to AES-GCM, %s", method, orInClear)
	}

	key, err := d.decryptKey(keys)
	if err != nil {
		return nil, err
	}
	sealed, err := cipherValue(data)
	if err != nil || len(key) != size || len(sealed) < gcmNonce {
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
	return plain, nil
}

// orInClear ends the advice on an algorithm, since pysaml2 and SimpleSAMLphp offer no choice.
const orInClear = "or turn its encryption off if it has no such setting"

// decryptKey returns the content of the EncryptedKey that is meant for this server, or nil. It fails only if none of
// them has an accepted algorithm.
func (d *Decrypter) decryptKey(encrypted []*etree.Element) (key []byte, refusal error) {
	tried := false
	for _, e := range encrypted {
		options, err := oaepOptions(findChild(e, nsEncrypted, "EncryptionMethod"))
		if err != nil {
			refusal = err
			continue
		}

		tried = true
		sealed, err := cipherValue(e)
		if err != nil {
			continue
		}
		for _, k := range d.Keys {
			if plain, err := k.Decrypt(rand.Reader, sealed, options); err == nil {
				key = plain
			}
		}
	}

	if tried {
		return key, nil
	}
	return nil, refusal
}

// parseDecrypted parses the plain text of an EncryptedAssertion with the namespaces that are in scope at place
// (xmlenc-core1 §4.5).
func parseDecrypted(plain []byte, place *etree.Element) (*etree.Element, error) {
	root, err := parse(plain, messageLimits)
	if err != nil {
		return nil, err
	}
	parent := etree.NewElement("place")
	for prefix, uri := range namespacesAt(place) {
		parent.CreateAttr(declarationName(prefix), uri)
	}
	parent.AddChild(root)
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
		return nil, fmt.Errorf("its key is encrypted by %.80q; set the issuer to RSA-OAEP, %s", algorithm, orInClear)
	}
	if digest := attr(findChild(method, nsSignature, "DigestMethod"), "Algorithm"); digest != "" {
		o.Hash = oaepHashes[digest]
	}
	if mgf := attr(findChild(method, nsEncrypted11, "MGF"), "Algorithm"); mgf != "" {
		o.MGFHash = oaepHashes[mgf]
	}
	if o.Hash == 0 || o.MGFHash == 0 {
		return nil, errors.New("its key is encrypted with a digest that is unknown here; set the issuer to SHA-256")
	}
	var err error
	if o.Label, err = decodeText(findChild(method, nsEncrypted, "OAEPparams")); err != nil {
		return nil, errDecrypt
	}
	return o, nil
}

// oaepHashes holds the digests and mask generation functions of RSA-OAEP.
var oaepHashes = map[string]crypto.Hash{
	nsSignature + "sha1": crypto.SHA1, nsEncrypted11 + "mgf1sha1": crypto.SHA1,
	more2001 + "sha224": crypto.SHA224, nsEncrypted11 + "mgf1sha224": crypto.SHA224,
	nsEncrypted + "sha256": crypto.SHA256, nsEncrypted11 + "mgf1sha256": crypto.SHA256,
	more2001 + "sha384": crypto.SHA384, nsEncrypted + "sha384": crypto.SHA384, nsEncrypted11 + "mgf1sha384": crypto.SHA384,
	nsEncrypted + "sha512": crypto.SHA512, nsEncrypted11 + "mgf1sha512": crypto.SHA512,
}

func cipherValue(e *etree.Element) ([]byte, error) {
	data := findChild(e, nsEncrypted, "CipherData")
	if data == nil {
		return nil, errDecrypt
	}
	return decodeText(findChild(data, nsEncrypted, "CipherValue"))
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
