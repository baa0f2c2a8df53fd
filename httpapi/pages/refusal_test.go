package pages

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
)

func TestRefusalsAreExplainedInTheUsersLanguage(t *testing.T) {
	t.Parallel()
	r, err := newRenderer()
	require.NoError(t, err)
	denied := oauth.AccessDenied.With("the user denied it").ShownAs("refusal.denied")
	for _, tt := range []struct {
		name, lang string
		err        *oauth.Error
		want       string
	}{
		{"with a key", "de", denied, "Der Zugriff wurde abgelehnt."},
		{"with a key, in English", "en", denied, "You have denied access."},
		{"with a key and a hidden cause", "de", denied.Because("a secret"), "Der Zugriff wurde abgelehnt."},
		{"for the developer", "de", oauth.InvalidRequest.With("redirect_uri is missing"), ""},
		{"of a busy server", "de", oauth.TemporarilyUnavailable.With("the queue is full"), r.catalogues["de"]["status.503.advice"]},
		{"of a rate limit", "de", oauth.SlowDown.With("too many").WithStatus(429), r.catalogues["de"]["status.429.advice"]},
	} {
		x := &pageRequest{p: &pages{render: r}, lang: tt.lang}
		want := refusal{Text: tt.want, Detail: tt.err.Description(), Code: string(tt.err.Code())}
		assert.Equal(t, want, x.describeRefusal(tt.err), "an error %s", tt.name)
	}
}
