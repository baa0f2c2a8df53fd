package issuers

import (
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func FuzzParseCAs(f *testing.F) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	f.Add(FormatPEM([][]byte{server.Certificate().Raw}))
	f.Add("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n")
	f.Fuzz(func(t *testing.T, text string) {
		if all, err := ParseCAs(text); err == nil {
			again, err := ParseCAs(FormatPEM(all))
			require.NoError(t, err)
			assert.Equal(t, all, again)
		}
	})
}
