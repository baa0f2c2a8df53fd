package pages

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/i18n"
)

// placeholders returns the {name} placeholders in text, sorted.
func placeholders(text string) []string {
	names := regexp.MustCompile(`\{[^}]*\}?`).FindAllString(text, -1)
	slices.Sort(names)
	return names
}

// TestCataloguesHaveTheSamePlaceholders checks that a message has the same placeholders in every language, and that
// the code fills all of them.
func TestCataloguesHaveTheSamePlaceholders(t *testing.T) {
	t.Parallel()
	r, err := newRenderer()
	require.NoError(t, err)
	sources, err := filepath.Glob("*.go")
	require.NoError(t, err)
	filled := map[string]string{} // key → the arguments of formatText
	for _, source := range sources {
		text, err := os.ReadFile(source)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(`\.formatText\("([^"]+)", (.*)\)`).FindAllStringSubmatch(string(text), -1) {
			filled[m[1]] = m[2]
		}
	}
	for lang, words := range r.catalogues {
		for key, text := range words {
			want := placeholders(r.catalogues["en"][key])
			assert.Empty(t, cmp.Diff(want, placeholders(text), cmpopts.EquateEmpty()), "%s %s", key, lang)
			_, ok := filled[key]
			assert.Equal(t, len(want) > 0, ok, "%s has the places %v, and the code fills it in", key, want)
			for _, place := range want {
				assert.Contains(t, filled[key], `"`+strings.Trim(place, "{}")+`"`, "nothing fills %s of %s in", place, key)
			}
		}
	}
	assert.NotEmpty(t, filled, "no text has a place: this test tests nothing")
}

// TestCataloguesHaveNoDuplicateKeys checks that no catalog has a duplicate key, which would hide a message.
func TestCataloguesHaveNoDuplicateKeys(t *testing.T) {
	t.Parallel()
	for _, lang := range i18n.Languages() {
		text, err := files.ReadFile("catalogue/" + lang + ".json")
		require.NoError(t, err)
		words := map[string]string{}
		require.NoError(t, json.Unmarshal(text, &words))
		assert.Equal(t, len(words), strings.Count(string(text), `": "`), lang)
		for key, text := range words {
			assert.NotEmpty(t, strings.TrimSpace(text), "%s of %s is empty or has space around it", key, lang)
			assert.Equal(t, text, strings.TrimSpace(text), "%s of %s is empty or has space around it", key, lang)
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
	require.NoError(t, err)
	for lang, words := range r.catalogues {
		x := &pageRequest{p: &pages{render: r}, lang: lang}
		for _, c := range x.describeClaims(standard) {
			assert.NotEmpty(t, c.Text, lang)
			assert.NotEqual(t, c.Name, c.Text, lang)
		}
		n := 0
		for key := range words {
			if strings.HasPrefix(key, "claim.") {
				n++
			}
		}
		assert.Equal(t, len(standard), n, lang)
		got := x.describeClaims([]string{"department"})
		require.Len(t, got, 1)
		assert.Empty(t, got[0].Text)
		assert.Equal(t, "department", got[0].Name)
	}
}
