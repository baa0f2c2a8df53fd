package pages

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// refusal is an error as shown on the error page: its description, the description's language and its code.
type refusal struct{ Detail, Lang, Code string }

// localizeError translates e into the user's language. It falls back to English.
func (x *pageRequest) localizeError(e *oauth.Error) refusal {
	text, lang := i18n.Translate(x.lang, e.Detail())
	return refusal{text, lang, string(e.Code())}
}

// noteRefusal has err logged as the request's refusal, although the answer is a page or a redirect. err may be nil.
func (x *pageRequest) noteRefusal(err error) { refusals.NotesOf(x.ctx).Err = err }

// noteClient names the client of an authorization request in the log, if the request is refused.
func (x *pageRequest) noteClient(r *state.AuthorizationRequest) {
	refusals.NotesOf(x.ctx).Client = r.GetClientId()
}
