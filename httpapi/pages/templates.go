package pages

import (
	"cmp"
	"html/template"
	"io"
	"io/fs"
	"path"
	"regexp"
	"sync"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/i18n"
)

// fixedText matches an action that only prints a text of the catalogue.
var fixedText = regexp.MustCompile(`\{\{\$?\.T "([^"]+)"\}\}`)

// fixedAsset matches the action that prints the path of an asset.
var fixedAsset = regexp.MustCompile(`\{\{asset "([^"]+)"\}\}`)

// prepareTemplates returns, for each language, a function that gives its templates. They are parsed at their first use.
func (r *renderer) prepareTemplates(catalogues httpapi.Catalogues) map[string]func() (*template.Template, error) {
	byLanguage := map[string]func() (*template.Template, error){}
	for language, words := range catalogues {
		byLanguage[language] = sync.OnceValues(func() (*template.Template, error) { return r.parseTemplates(&frame{Words: words}) })
	}
	return byLanguage
}

// execute renders a template in the language of f.
func (r *renderer) execute(to io.Writer, name string, f *frame) error {
	templates, err := r.pages[cmp.Or(f.Lang, i18n.English)]()
	if err != nil {
		return err
	}
	return templates.ExecuteTemplate(to, name, f)
}

// parseTemplates writes the fixed texts and the assets' paths into the templates, since reflection is most of the cost of a page.
func (r *renderer) parseTemplates(f *frame) (*template.Template, error) {
	names, err := fs.Glob(files, "templates/*.html")
	if err != nil {
		return nil, err
	}

	all := template.New("")
	for _, name := range names {
		source, err := files.ReadFile(name)
		if err != nil {
			return nil, err
		}
		translated := fixedText.ReplaceAllStringFunc(string(source), func(action string) string {
			return template.HTMLEscapeString(f.T(fixedText.FindStringSubmatch(action)[1]))
		})
		translated = fixedAsset.ReplaceAllStringFunc(translated, func(action string) string {
			return r.assetPath(fixedAsset.FindStringSubmatch(action)[1])
		})
		if _, err := all.New(path.Base(name)).Parse(translated); err != nil {
			return nil, err
		}
	}
	return all, nil
}
