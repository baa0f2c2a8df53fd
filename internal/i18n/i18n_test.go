package i18n

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/l10n"
)

func verbsOf(format string) map[l10n.Verb]bool {
	set := map[l10n.Verb]bool{}
	_, verbs := l10n.ParseFormat(format)
	for _, verb := range verbs {
		set[verb] = true
	}
	return set
}

// TestCataloguesHaveUniqueKeysAndMatchingVerbs checks that keys are unique and that each translation has the verbs of its key.
func TestCataloguesHaveUniqueKeysAndMatchingVerbs(t *testing.T) {
	t.Parallel()
	for _, lang := range Languages()[1:] {
		data, err := files.ReadFile(lang + ".json")
		require.NoError(t, err)
		var translations map[string]string
		require.NoError(t, json.Unmarshal(data, &translations))
		assert.Equal(t, len(translations), strings.Count(string(data), `": "`), lang)
		for english, want := range translations {
			assert.True(t, maps.Equal(verbsOf(english), verbsOf(want)), "%s: %q has different verbs than %q", lang, want, english)
			got, gotLang := Translate(lang, l10n.New(english))
			assert.Equal(t, want, got, "%s: %q", lang, english)
			assert.Equal(t, lang, gotLang, "%s: %q", lang, english)
			got, gotLang = Translate(English, l10n.New(english))
			assert.Equal(t, english, got, "English")
			assert.Equal(t, English, gotLang, "English")
		}
		got, gotLang := Translate(lang, l10n.Format("unknown text %d", 1))
		assert.Equal(t, "unknown text 1", got, lang)
		assert.Equal(t, English, gotLang, lang)
	}
}
