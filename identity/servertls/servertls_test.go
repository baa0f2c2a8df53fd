package servertls

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// FuzzParsePEM checks that only certificates are stored, and that they can be sent back as they are shown.
func FuzzParsePEM(f *testing.F) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(f, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	require.NoError(f, err)
	one := formatPEM([][]byte{der})
	for text, isValid := range map[string]bool{
		"": true, one: true, "\ufeff" + one + "a comment\n" + one: true, "junk": false, strings.Repeat(one, maxCertificates+1): false,
		one + "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n": false, one + one[:80]: false,
	} {
		_, err := parsePEM("field", text)
		assert.Equal(f, isValid, err == nil, text)
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, err := parsePEM("field", text)
		if err != nil {
			return
		}
		again, err := parsePEM("field", formatPEM(all))
		require.NoError(t, err)
		assert.Equal(t, all, again)
	})
}
