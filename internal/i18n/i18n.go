// Package i18n chooses the language of a response and translates messages into it (ADR 52).
//
// A catalogue such as de.json maps English format strings to their translations. A message
// without a translation stays in English; "make translations" lists such messages.
// Error codes and field names are the same in every language.
//
// All functions are safe for concurrent use.
package i18n

import (
	"embed"
	"encoding/json"
	"sync"

	"github.com/keyraft/keyraft/internal/l10n"
)

// English is the language of the source code, and the default language.
const English = "en"

//go:embed *.json
var files embed.FS

// catalogues returns the catalogue of each language except English. It loads them on first use.
var catalogues = sync.OnceValue(func() map[string]*l10n.Catalogue {
	out := map[string]*l10n.Catalogue{}
	for _, lang := range Languages()[1:] {
		var translations map[string]string
		data, err := files.ReadFile(lang + ".json")
		if err == nil {
			err = json.Unmarshal(data, &translations)
		}
		if err != nil {
			panic(lang + ".json: " + err.Error()) // the files are embedded, and tests load them
		}
		out[lang] = l10n.NewCatalogue(translations)
	}
	return out
})

// Translate returns m in the language lang, or in English if m has no translation.
// textLang is the language of the returned text.
func Translate(lang string, m l10n.Text) (text, textLang string) {
	if lang != English && catalogues()[lang] != nil {
		if text, ok := catalogues()[lang].Translate(m); ok {
			return text, lang
		}
	}
	return m.String(), English
}

// TranslateOpenAPI applies translate to the summaries, descriptions and tags of the operations
// and parameters in an OpenAPI document. It modifies doc in place.
func TranslateOpenAPI(doc map[string]any, translate func(string) string) {
	texts := func(object map[string]any, fields ...string) {
		for _, m := range fields {
			if text, ok := object[m].(string); ok && text != "" {
				object[m] = translate(text)
			}
		}
	}
	parameters := func(all any) {
		list, _ := all.([]any)
		for _, p := range list {
			if p, ok := p.(map[string]any); ok {
				texts(p, "description")
			}
		}
	}
	paths, _ := doc["paths"].(map[string]any)
	for _, path := range paths {
		operations, _ := path.(map[string]any)
		parameters(operations["parameters"])
		for _, o := range operations {
			o, ok := o.(map[string]any)
			if !ok {
				continue
			}
			texts(o, "summary", "description")
			parameters(o["parameters"])
			tags, _ := o["tags"].([]any)
			for i, tag := range tags {
				if tag, ok := tag.(string); ok {
					tags[i] = translate(tag)
				}
			}
		}
	}
	tags, _ := doc["tags"].([]any)
	for _, tag := range tags {
		if tag, ok := tag.(map[string]any); ok {
			texts(tag, "name", "description")
		}
	}
	components, _ := doc["components"].(map[string]any)
	shared, _ := components["parameters"].(map[string]any)
	for _, p := range shared {
		if p, ok := p.(map[string]any); ok {
			texts(p, "description")
		}
	}
}
