package gateway

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http/httpguts"

	sdk "github.com/keyraft/keyraft/sdk/gateway"
)

func TestAKeyInPlaceOfItsFileIsNotQuoted(t *testing.T) {
	_, err := LoadCredential("sk-hidden", "Authorization", nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	assert.NotContains(t, err.Error(), "hidden")
}

func TestOnlyAuthenticatedCallersSpendTheCredential(t *testing.T) {
	request := &sdk.Request{Method: http.MethodPost}
	assert.True(t, mayCarryCredential(request, &sdk.Identity{}))
	assert.False(t, mayCarryCredential(request, &sdk.Identity{Anonymous: true}))
}

func TestEarlyHintsAndTrailersHideTheCredential(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(file, []byte("hidden"), 0o600))
	credential, err := LoadCredential(file, "X-Key", nil)
	require.NoError(t, err)
	for _, status := range []int{http.StatusOK, http.StatusTooManyRequests} {
		backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Early", r.Header.Get("X-Key"))
			w.WriteHeader(http.StatusEarlyHints)
			w.WriteHeader(status)
			assert.NoError(t, http.NewResponseController(w).Flush())
			w.Header().Set(http.TrailerPrefix+"X-Late", r.Header.Get("X-Key"))
		}))
		t.Cleanup(backend.Close)
		var hint string
		trace := &httptrace.ClientTrace{Got1xxResponse: func(_ int, header textproto.MIMEHeader) error {
			hint = header.Get("X-Early")
			return nil
		}}
		request, err := http.NewRequestWithContext(httptrace.WithClientTrace(t.Context(), trace), http.MethodGet, backend.URL, nil)
		require.NoError(t, err)
		response, err := credentialTransport{backend.Client().Transport, credential}.RoundTrip(request)
		require.NoError(t, err)
		_, err = io.ReadAll(response.Body)
		require.NoError(t, errors.Join(err, response.Body.Close()))
		assert.Equal(t, "******", hint, status)
		assert.Equal(t, "******", response.Trailer.Get("X-Late"), status)
	}
}

func FuzzParseCredential(f *testing.F) {
	for _, seed := range []string{"sk-1\r\n", "Basic YTpi", "a\nX-Other: b", " \n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content string) {
		if value, err := parseCredential(content, "Authorization"); err == nil {
			assert.True(t, httpguts.ValidHeaderFieldValue(value), "%q", value)
			assert.Regexp(t, `^\S+ .*\S$`, value)
		}
	})
}
