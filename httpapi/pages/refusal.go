package pages

import (
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/oauth"
)

// refusal is an error as shown on the error page: its description, the description's language and its code.
type refusal struct{ Detail, Lang, Code string }

// localizeError translates e into the user's language. It falls back to English.
func (x *pageRequest) localizeError(e *oauth.Error) refusal {
	text, lang := i18n.Translate(x.lang, e.Detail())
	return refusal{text, lang, string(e.Code())}
}
