// Package testkey makes RSA keys and password hashes cheap for tests. Neither protects anything, so the
// released programs must not link this package.
package testkey

import (
	"crypto/rand"
	"crypto/rsa"
	"math/big"
	"sync"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// PasswordCost is the least work that argon2id allows (RFC 9106 §3.1).
var PasswordCost = seal.PasswordCost{MemoryKiB: 8, Passes: 1}

const publicExponent = 65537

var pools sync.Map // from the size of a prime in bits to its *primePool

// GenerateRSA returns a valid key whose modulus has the given, even number of bits. It never returns the same
// key twice, and is safe for concurrent use.
//
// Nearly all the work of making a key is the search for two primes. So the keys of a process share them:
// 46 primes have more than a thousand pairs.
func GenerateRSA(bits int) (*rsa.PrivateKey, error) {
	pool, _ := pools.LoadOrStore(bits/2, &primePool{bits: bits / 2})
	one := big.NewInt(1)
	for {
		p, q, err := pool.(*primePool).nextPair()
		if err != nil {
			return nil, err
		}
		totient := new(big.Int).Mul(new(big.Int).Sub(p, one), new(big.Int).Sub(q, one))
		d := new(big.Int).ModInverse(big.NewInt(publicExponent), totient)
		if d == nil {
			continue // the exponent divides p-1 or q-1
		}
		key := &rsa.PrivateKey{PublicKey: rsa.PublicKey{N: new(big.Int).Mul(p, q), E: publicExponent}, D: d, Primes: []*big.Int{p, q}}
		key.Precompute()
		return key, key.Validate()
	}
}

// primePool pairs its newest prime with each older one, and only then searches for another.
type primePool struct {
	bits int

	mu     sync.Mutex
	primes []*big.Int
	paired int // how many of the older primes the newest has been paired with
}

func (pool *primePool) nextPair() (p, q *big.Int, err error) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for pool.paired >= len(pool.primes)-1 {
		prime, err := rand.Prime(rand.Reader, pool.bits)
		if err != nil {
			return nil, nil, err
		}
		pool.primes = append(pool.primes, prime)
		pool.paired = 0
	}
	pool.paired++
	return pool.primes[len(pool.primes)-1], pool.primes[pool.paired-1], nil
}
