package seal

import (
	"crypto/rand"
	"fmt"
)

// Cipher encrypts and authenticates values that clients hold and send back, such as codes and login state. It
// uses XAES-256-GCM with a shared key and random nonces. Decryption requires the same purpose label as
// encryption. A Cipher is immutable and safe for concurrent use.
type Cipher struct{ box *xaes }

// NewCipher returns a Cipher that encrypts and decrypts with the given key.
func NewCipher(k *Key) (*Cipher, error) {
	x, err := newXAES(k)
	if err != nil {
		return nil, fmt.Errorf("create a cipher: %w", err)
	}
	return &Cipher{x}, nil
}

// AppendSealed encrypts plain and appends the result to dst. Open needs the same label to decrypt it.
func (b *Cipher) AppendSealed(dst []byte, label string, plain []byte) ([]byte, error) {
	var nonce [nonceSize]byte
	rand.Read(nonce[:]) // never fails: crypto/rand ends the process instead
	return b.box.seal(append(dst, nonce[:]...), nonce[:], plain, []byte(label))
}

// Open decrypts a value that AppendSealed sealed under the same label. Errors wrap ErrSealed and do not
// reveal the exact cause.
func (b *Cipher) Open(label string, sealed []byte) ([]byte, error) {
	if len(sealed) < nonceSize+tagSize {
		return nil, fmt.Errorf("%w: it is too short", ErrSealed)
	}
	plain, err := b.box.open(sealed[:nonceSize], sealed[nonceSize:], []byte(label))
	if err != nil {
		return nil, fmt.Errorf("%w: it was changed, or made for another use or under another key", ErrSealed)
	}
	return plain, nil
}
