package main

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/keyraft/keyraft/internal/i18n"
)

func TestExtractMessages(t *testing.T) {
	t.Parallel()
	p, err := loadProgram(t.Context(), "testdata/sample")
	if err != nil {
		t.Fatal(err)
	}
	messages := extractMessages(p)
	if got := slices.Sorted(maps.Keys(messages)); !slices.Equal(got, []string{"label", "result", "wrapped %s"}) {
		t.Errorf("got %q", got)
	}
	got := compareKeys("de", messages, map[string]usage{"label": {}, "result": {}, "old": {}})
	if len(got) != 2 || !strings.HasSuffix(got[0], `missing in de: "wrapped %s"`) || !strings.HasSuffix(got[1], `stale: "old"`) {
		t.Errorf("got %q", got)
	}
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
			if err != nil {
				t.Fatal(err)
			}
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
	if len(english) == 0 {
		t.Error("found no English texts")
	}
}
