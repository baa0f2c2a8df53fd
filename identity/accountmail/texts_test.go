package accountmail

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/i18n"
)

func TestUntranslatedMailIsEnglish(t *testing.T) {
	t.Parallel()
	all, err := loadTexts()
	require.NoError(t, err)
	s := &Service{texts: all}
	d := draft{kind: kindTest, language: "de", issuer: "https://id.example"}
	require.Equal(t, "de", s.compose(d).Language)

	delete(all["de"].Mails, kindTest)
	m := s.compose(d)
	assert.Equal(t, i18n.English, m.Language)
	assert.Contains(t, m.Subject, "id.example")
}

func TestEveryMailHasATextForEveryLanguage(t *testing.T) {
	t.Parallel()
	s, err := New(Config{})
	require.NoError(t, err)
	kinds := []string{
		string(identity.LinkInvitation), string(identity.LinkPasswordReset), string(identity.LinkVerification),
		kindTest, kindPasswordChanged, kindAddressChanged, state.KindRecovery + "_added", kindDeprecated, kindSunset,
		kindRequested, kindGranted, kindDeclined, kindAPIWaits, kindDraftWaits,
	}
	for _, credential := range []string{state.KindTOTP, state.KindPasskey, state.KindExternal} {
		kinds = append(kinds, credential+"_added", credential+"_removed")
	}
	for _, language := range i18n.Languages() {
		for _, kind := range kinds {
			m := s.compose(draft{kind: kind, language: language, issuer: "https://id.example/t/acme", link: "https://id.example/link"})
			hasLink := strings.Contains(m.Body, "\nhttps://id.example/link\n")
			if _, ok := s.texts[language].Mails[kind]; ok {
				assert.Equal(t, language, m.Language, "%s in %s", kind, language)
			}
			assert.Contains(t, m.Subject, "id.example", "%s in %s", kind, language)
			assert.NotContains(t, m.Subject+m.Body, "{", "%s in %s", kind, language)
			assert.NotEqual(t, kind == kindTest, hasLink, "%s in %s", kind, language)
		}
	}
}
