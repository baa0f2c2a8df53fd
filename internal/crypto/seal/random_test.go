package seal_test

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

func TestNoRandomTextBeginsWithADash(t *testing.T) {
	t.Parallel()
	for first := range 256 {
		text := seal.EncodeRandom([]byte{byte(first), 2, 3})
		assert.NotEqual(t, "-", text[:1])

		raw, err := base64.RawURLEncoding.Strict().DecodeString(text)
		require.NoError(t, err)
		assert.Equal(t, []byte{byte(first) & 0x7f, 2, 3}, append([]byte{raw[0] & 0x7f}, raw[1:]...), "only the first bit may change")
	}
}
