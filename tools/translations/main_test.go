package main

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/i18n"
)

func TestExtractMessages(t *testing.T) {
	t.Parallel()
	p, err := loadProgram(t.Context(), "testdata/sample")
	require.NoError(t, err)
	messages := extractMessages(p)
	assert.Equal(t, []string{"label", "result", "wrapped %s"}, slices.Sorted(maps.Keys(messages)))
	got := compareKeys("de", messages, map[string]usage{"label": {}, "result": {}, "old": {}})
	require.Len(t, got, 2)
	assert.True(t, strings.HasSuffix(got[0], `missing in de: "wrapped %s"`), "got %q", got)
	assert.True(t, strings.HasSuffix(got[1], `stale: "old"`), "got %q", got)
}

// TestPortalPlaceholders checks that each portal translation has the {names} of its English text.
func TestPortalPlaceholders(t *testing.T) {
	t.Parallel()
	placeholder := regexp.MustCompile(`\{\w+\}`)
	english := map[string][]string{}
	for _, lang := range i18n.Languages() {
		files, _ := filepath.Glob("../../web/portal/src/text/" + lang + "*.ts")
		for _, file := range files {
			texts, err := readCatalogue(file)
			require.NoError(t, err)
			for key, text := range texts {
				got := slices.Compact(slices.Sorted(slices.Values(placeholder.FindAllString(text, -1))))
				if lang == i18n.English {
					english[key] = got
				} else if want, ok := english[key]; ok && !slices.Equal(got, want) {
					t.Errorf("%s: %s has %v, English has %v", file, key, got, want)
				}
			}
		}
	}
	assert.NotEmpty(t, english, "found no English texts")
}
