// Package i18n chooses the language of a page or a mail. Pages, mails and the portal each have their own catalogue;
// the errors of the APIs are English.
package i18n

import (
	"slices"
	"strings"
)

// English is the default language.
const English = "en"

// Languages returns the supported languages, English first.
func Languages() []string { return []string{English, "de"} }

// Limits on how much of a language preference is parsed.
const (
	maxTags   = 16
	maxLength = 512 // bytes
)

// Language returns the first supported language in ui_locales, then in Accept-Language.
// It returns English if neither names a supported language.
func Language(locales, accept string) string {
	tags := strings.Fields(locales[:min(len(locales), maxLength)])
	for item := range strings.SplitSeq(accept[:min(len(accept), maxLength)], ",") {
		tag, _, _ := strings.Cut(item, ";")
		tags = append(tags, strings.TrimSpace(tag))
	}
	for _, tag := range tags[:min(len(tags), maxTags)] {
		primary, _, _ := strings.Cut(strings.ToLower(tag), "-")
		if slices.Contains(Languages(), primary) {
			return primary
		}
	}
	return English
}
