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
// 46 primes have more than a thousand pairs. The first primes of the usual sizes need no search at all.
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
		prime, err := pool.findPrime()
		if err != nil {
			return nil, nil, err
		}
		pool.primes = append(pool.primes, prime)
		pool.paired = 0
	}
	pool.paired++
	return pool.primes[len(pool.primes)-1], pool.primes[pool.paired-1], nil
}

func (pool *primePool) findPrime() (*big.Int, error) {
	if known := knownPrimes[pool.bits]; len(pool.primes) < len(known) {
		return expandPrime(known[len(pool.primes)], pool.bits), nil
	}
	return rand.Prime(rand.Reader, pool.bits)
}

// knownPrimes lists primes by their size in bits. Each number k stands for the prime k·2^(bits-16) - 1.
var knownPrimes = map[int][]uint16{
	1024: {
		49298, 49733, 50075, 50309, 50448, 50850, 51002, 51258, 51564, 51713, 52428, 52533, 52838, 53498, 53934, 53939, 53967,
		54149, 54402, 54672, 54803, 55412, 55629, 55668, 56153, 56198, 56472, 57258, 57938, 58664, 58803, 58890, 58950, 59120,
	},
	1536: {50363, 50544, 51014, 51084, 52212, 52244, 52389, 52529, 52938, 53408, 53765, 53820, 54219, 54249, 56337, 56889},
}

func expandPrime(k uint16, bits int) *big.Int {
	prime := new(big.Int).Lsh(big.NewInt(int64(k)), uint(bits-16))
	return prime.Sub(prime, big.NewInt(1))
}
