package testkey

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestKeysDifferAndShareTheirPrimes(t *testing.T) {
	const keys, bits = 45, 1024
	moduli, primes := map[string]bool{}, map[string]bool{}
	for range keys {
		key, err := GenerateRSA(bits)
		require.NoError(t, err)
		assert.Equal(t, bits, key.N.BitLen())
		moduli[key.N.String()] = true
		for _, prime := range key.Primes {
			primes[prime.String()] = true
		}
	}
	assert.Len(t, moduli, keys)
	assert.LessOrEqual(t, len(primes), keys+2, "%d", keys)
}

func TestKnownPrimesArePrime(t *testing.T) {
	for bits, known := range knownPrimes {
		for _, k := range known {
			assert.True(t, expandPrime(k, bits).ProbablyPrime(0), "%d of %d bits", k, bits)
		}
	}
}
