package pages

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
)

// TestTranslatedRefusalsKeepNamesAndNumbers checks that translated errors keep their names and numbers.
// Untranslated errors are shown unchanged and marked as English.
func TestTranslatedRefusalsKeepNamesAndNumbers(t *testing.T) {
	t.Parallel()
	r, err := newRenderer()
	require.NoError(t, err)
	x := &pageRequest{p: &pages{render: r}, lang: "de"}
	for english, want := range map[*oauth.Error]refusal{
		oauth.InvalidRequest.Withf("the parameter %s is repeated", "*"):        {"Der Parameter * kommt mehrfach vor.", "de", "invalid_request"},
		oauth.InvalidRequest.Withf("%s is longer than %d bytes", "nonce", 512): {"nonce ist länger als 512 Bytes.", "de", "invalid_request"},
		oauth.InvalidRequest.With("something else"):                            {"something else", "en", "invalid_request"},
	} {
		assert.Equal(t, want, x.localizeError(english), "%q", english)
	}
	x.lang = "en"
	got := x.localizeError(oauth.AccessDenied.With("the user denied it"))
	assert.Equal(t, refusal{"the user denied it", "en", "access_denied"}, got)
}
