package testkey

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysDifferAndShareTheirPrimes(t *testing.T) {
	const keys, bits = 45, 1024
	moduli, primes := map[string]bool{}, map[string]bool{}
	for range keys {
		key, err := GenerateRSA(bits)
		require.NoError(t, err)
		if got := key.N.BitLen(); got != bits {
			t.Errorf("the modulus has %d bits, want %d", got, bits)
		}
		moduli[key.N.String()] = true
		for _, prime := range key.Primes {
			primes[prime.String()] = true
		}
	}
	if len(moduli) != keys {
		t.Errorf("got %d different keys, want %d", len(moduli), keys)
	}
	if len(primes) > keys+2 {
		t.Errorf("%d keys took %d primes, want at most one new prime for a key", keys, len(primes))
	}
}
