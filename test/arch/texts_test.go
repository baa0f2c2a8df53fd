package arch

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/wording"
)

// TestShownErrorsHaveTexts compares the keys given to oauth.Error.ShownAs with those in the pages' catalogue.
func TestShownErrorsHaveTexts(t *testing.T) {
	shownAs := regexp.MustCompile(`\bShownAs\("([^"]*)"\)`)
	used := map[string]bool{}
	for _, f := range parse(t) {
		if f.test {
			continue
		}
		for _, match := range shownAs.FindAllSubmatch(f.text, -1) {
			used[string(match[1])] = true
		}
	}
	data, err := os.ReadFile("../../httpapi/pages/catalogue/en.json")
	require.NoError(t, err)
	var texts map[string]string
	require.NoError(t, json.Unmarshal(data, &texts))
	maps.DeleteFunc(texts, func(key, _ string) bool { return !strings.HasPrefix(key, "refusal.") })
	require.NotEmpty(t, used)
	assert.Empty(t, cmp.Diff(slices.Sorted(maps.Keys(used)), slices.Sorted(maps.Keys(texts))), "- only in the code, + only in en.json")
}

// The portal shows a field's error below a date picker or an empty box, where JSON's words mean nothing.
func TestErrorsOfFieldsSuitAForm(t *testing.T) {
	fieldError := regexp.MustCompile(`\b(?:[iI]nvalidField|validation\.Errorf|fieldErrorf)\([^,]+,\s+"((?:[^"\\]|\\.)*)"`)
	ofJSON := regexp.MustCompile(`\bnull (is|turns)|(or|to) null\b|Unix seconds|since 1970|omit this field`)
	var checked int
	for _, f := range parse(t) {
		if f.test {
			continue
		}
		for _, match := range fieldError.FindAllSubmatch(f.text, -1) {
			checked++
			assert.NotRegexp(t, ofJSON, wording.ForPortal(string(match[1])))
		}
	}
	assert.Greater(t, checked, 100)
}

// A text that is not translated is shown in English.
func TestPortalsTranslationsHaveTheEnglishKeysAndPlaceholders(t *testing.T) {
	english := readPortalPlaceholders(t, i18n.English)
	require.NotEmpty(t, english)
	for _, lang := range i18n.Languages()[1:] {
		translated := readPortalPlaceholders(t, lang)
		require.NotEmpty(t, translated)
		assert.Subset(t, english, translated, lang)
	}
}

// readPortalPlaceholders returns the sorted {names} in each of the portal's texts, by the text's key.
func readPortalPlaceholders(t *testing.T, lang string) map[string][]string {
	t.Helper()
	entry := regexp.MustCompile(`(?m)^  '?([^\s']+)'?:\s+['"\x60](.*)['"\x60],`)
	placeholder := regexp.MustCompile(`\{\w+\}`)
	files, err := filepath.Glob("../../web/portal/src/text/" + lang + "*.ts")
	require.NoError(t, err)
	found := map[string][]string{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range entry.FindAllStringSubmatch(string(data), -1) {
			found[match[1]] = slices.Compact(slices.Sorted(slices.Values(placeholder.FindAllString(match[2], -1))))
		}
	}
	return found
}
