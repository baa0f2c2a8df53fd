package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
)

// nonceSize is the nonce size of XAES-256-GCM. 192 bits make random collisions negligible.
const nonceSize = 24

// xaes implements XAES-256-GCM (C2SP). The first half of the nonce derives an AES-256 key by CMAC (NIST SP
// 800-108r1), and the second half is the GCM nonce. Plain AES-GCM with random nonces is safe for only 2^32
// values per key.
type xaes struct {
	block cipher.Block
	k1    [aes.BlockSize]byte
}

func newXAES(k *Key) (*xaes, error) {
	block, err := aes.NewCipher(k[:])
	if err != nil {
		return nil, err
	}
	x := &xaes{block: block}
	block.Encrypt(x.k1[:], x.k1[:])
	var carry byte
	for i := len(x.k1) - 1; i >= 0; i-- {
		carry, x.k1[i] = x.k1[i]>>7, x.k1[i]<<1|carry
	}
	x.k1[len(x.k1)-1] ^= carry * 0b10000111
	return x, nil
}

// deriveGCM returns the AES-GCM cipher derived from the first half of a nonce.
func (x *xaes) deriveGCM(half []byte) (cipher.AEAD, error) {
	k := make([]byte, 0, 2*aes.BlockSize)
	k = append(append(k, 0, 1, 'X', 0), half...)
	k = append(append(k, 0, 2, 'X', 0), half...)
	for _, b := range [][]byte{k[:aes.BlockSize], k[aes.BlockSize:]} {
		subtle.XORBytes(b, b, x.k1[:])
		x.block.Encrypt(b, b)
	}
	block, err := aes.NewCipher(k)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

func (x *xaes) seal(dst, nonce, plain, associated []byte) ([]byte, error) {
	a, err := x.deriveGCM(nonce[:12])
	if err != nil {
		return nil, err
	}
	return a.Seal(dst, nonce[12:], plain, associated), nil
}

func (x *xaes) open(nonce, sealed, associated []byte) ([]byte, error) {
	a, err := x.deriveGCM(nonce[:12])
	if err != nil {
		return nil, err
	}
	return a.Open(nil, nonce[12:], sealed, associated)
}
