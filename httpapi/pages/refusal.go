package pages

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// refusal is an error as shown on the error page.
type refusal struct {
	Text   string // in the user's language; empty if only the application's developer can mend the error
	Detail string // the error's description, in English
	Code   string
}

// describeRefusal explains e in the user's language, by its key or as a passing failure of the server.
func (x *pageRequest) describeRefusal(e *oauth.Error) refusal {
	catalogues := x.p.render.catalogues
	text := catalogues[x.lang][e.PageKey()]
	temporary := e.Status() == fasthttp.StatusTooManyRequests || e.Status() >= fasthttp.StatusInternalServerError
	if text == "" && temporary {
		text = catalogues.Advice(x.lang, e.Status())
	}
	return refusal{Text: text, Detail: e.Description(), Code: string(e.Code())}
}

// noteRefusal has err logged as the request's refusal, although the answer is a page or a redirect. err may be nil.
func (x *pageRequest) noteRefusal(err error) { refusals.NotesOf(x.ctx).Err = err }

// noteClient names the client of an authorization request in the log, if the request is refused.
func (x *pageRequest) noteClient(r *state.AuthorizationRequest) {
	refusals.NotesOf(x.ctx).Client = r.GetClientId()
}
