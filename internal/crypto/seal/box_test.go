package seal_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// TestBoxOpensOnlyWhatItSealed checks that a sealed value opens only unmodified and with its own key and label.
func TestBoxOpensOnlyWhatItSealed(t *testing.T) {
	t.Parallel()
	key, other := seal.GenerateKey(), seal.GenerateKey()
	box, err1 := seal.NewCipher(&key)
	foreign, err2 := seal.NewCipher(&other)
	require.NoError(t, errors.Join(err1, err2))
	sealed, err := box.AppendSealed([]byte("p"), "code/default", []byte("who may what"))
	require.NoError(t, err)
	require.EqualValues(t, 'p', sealed[0])
	sealed = sealed[1:]
	plain, err := box.Open("code/default", sealed)
	require.NoError(t, err, "%q", plain)
	require.Equal(t, "who may what", string(plain))
	refused := map[string]func() ([]byte, error){
		"another label":   func() ([]byte, error) { return box.Open("code/acme", sealed) },
		"another key":     func() ([]byte, error) { return foreign.Open("code/default", sealed) },
		"a byte less":     func() ([]byte, error) { return box.Open("code/default", sealed[:len(sealed)-1]) },
		"a byte more":     func() ([]byte, error) { return box.Open("code/default", append(bytes.Clone(sealed), 0)) },
		"nothing":         func() ([]byte, error) { return box.Open("code/default", nil) },
		"a changed nonce": func() ([]byte, error) { b := bytes.Clone(sealed); b[0] ^= 1; return box.Open("code/default", b) },
	}
	for name, open := range refused {
		plain, err := open()
		assert.ErrorIs(t, err, seal.ErrSealed, name)
		assert.Nil(t, plain, name)
	}
}
