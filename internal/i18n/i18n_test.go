package i18n

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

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

// TestCatalogues checks that keys are unique and that each translation has the verbs of its key.
func TestCatalogues(t *testing.T) {
	t.Parallel()
	for _, lang := range Languages()[1:] {
		data, err := files.ReadFile(lang + ".json")
		if err != nil {
			t.Fatal(err)
		}
		var translations map[string]string
		if err := json.Unmarshal(data, &translations); err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(data), `": "`); n != len(translations) {
			t.Errorf("%s has %d entries but %d distinct keys", lang, n, len(translations))
		}
		for english, want := range translations {
			if !maps.Equal(verbsOf(english), verbsOf(want)) {
				t.Errorf("%s: %q has different verbs than %q", lang, want, english)
			}
			if got, gotLang := Translate(lang, l10n.New(english)); got != want || gotLang != lang {
				t.Errorf("%s: %q gives %q in %s", lang, english, got, gotLang)
			}
			if got, gotLang := Translate(English, l10n.New(english)); got != english || gotLang != English {
				t.Errorf("English: %q gives %q in %s", english, got, gotLang)
			}
		}
		if got, gotLang := Translate(lang, l10n.Format("unknown text %d", 1)); got != "unknown text 1" || gotLang != English {
			t.Errorf("%s: a message without a translation gives %q in %s", lang, got, gotLang)
		}
	}
}
