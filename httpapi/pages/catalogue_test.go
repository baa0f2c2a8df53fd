package pages

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/keyraft/keyraft/internal/i18n"
)

// placeholders returns the {name} placeholders in text, sorted.
func placeholders(text string) []string {
	names := regexp.MustCompile(`\{[^}]*\}?`).FindAllString(text, -1)
	slices.Sort(names)
	return names
}

// TestCataloguesHaveTheSamePlaces checks that a message has the same placeholders in every language, and that
// the code fills all of them.
func TestCataloguesHaveTheSamePlaces(t *testing.T) {
	t.Parallel()
	r, err := newRenderer()
	if err != nil {
		t.Fatal(err)
	}
	sources, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	filled := map[string]string{} // key → the arguments of formatText
	for _, source := range sources {
		text, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`\.formatText\("([^"]+)", (.*)\)`).FindAllStringSubmatch(string(text), -1) {
			filled[m[1]] = m[2]
		}
	}
	for lang, words := range r.catalogues {
		for key, text := range words {
			want := placeholders(r.catalogues["en"][key])
			if got := placeholders(text); !slices.Equal(got, want) {
				t.Errorf("%s in %s has the places %v, English %v", key, lang, got, want)
			}
			if _, ok := filled[key]; ok != (len(want) > 0) {
				t.Errorf("%s has the places %v, and the code fills it in: %v", key, want, ok)
			}
			for _, place := range want {
				if !strings.Contains(filled[key], `"`+strings.Trim(place, "{}")+`"`) {
					t.Errorf("nothing fills %s of %s in", place, key)
				}
			}
		}
	}
	if len(filled) == 0 {
		t.Error("no text has a place: this test tests nothing")
	}
}

// TestCataloguesSayNothingTwice checks that no catalog has a duplicate key, which would hide a message.
func TestCataloguesSayNothingTwice(t *testing.T) {
	t.Parallel()
	for _, lang := range i18n.Languages() {
		text, err := files.ReadFile("catalogue/" + lang + ".json")
		if err != nil {
			t.Fatal(err)
		}
		words := map[string]string{}
		if err := json.Unmarshal(text, &words); err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(text), `": "`); n != len(words) {
			t.Errorf("%s has %d lines and %d keys", lang, n, len(words))
		}
		for key, text := range words {
			if strings.TrimSpace(text) == "" || strings.TrimSpace(text) != text {
				t.Errorf("%s of %s is empty or has space around it", key, lang)
			}
		}
	}
}

// TestStandardClaimsHaveTexts checks that exactly the claims of OpenID Connect Core §5.1 have labels in every
// language.
func TestStandardClaimsHaveTexts(t *testing.T) {
	t.Parallel()
	standard := strings.Fields(`sub name given_name family_name middle_name nickname preferred_username profile picture website email
		email_verified gender birthdate zoneinfo locale phone_number phone_number_verified address updated_at`)
	r, err := newRenderer()
	if err != nil {
		t.Fatal(err)
	}
	for lang, words := range r.catalogues {
		x := &pageRequest{p: &pages{render: r}, lang: lang}
		for _, c := range x.describeClaims(standard) {
			if c.Text == "" || c.Text == c.Name {
				t.Errorf("%s has no words for the claim %s", lang, c.Name)
			}
		}
		n := 0
		for key := range words {
			if strings.HasPrefix(key, "claim.") {
				n++
			}
		}
		if n != len(standard) {
			t.Errorf("%s has words for %d claims, the specification %d", lang, n, len(standard))
		}
		if got := x.describeClaims([]string{"department"}); len(got) != 1 || got[0].Text != "" || got[0].Name != "department" {
			t.Errorf("an own claim is shown as %v", got)
		}
	}
}

func TestMissingTranslationsFallBackToEnglish(t *testing.T) {
	t.Parallel()
	got := withFallback(map[string]string{"yes": "Ja", "stale": "Alt"}, map[string]string{"yes": "Yes", "no": "No"})
	if len(got) != 2 || got["yes"] != "Ja" || got["no"] != "No" {
		t.Errorf("got %v", got)
	}
}
