package pages

import (
	"errors"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
)

// endedLinkPage is the template data for a link that does not work. Forgot and SignUp are set for their kinds of link.
type endedLinkPage struct{ Account, Forgot, SignUp string }

// withEndedLink wraps the handler of a page that a link in a mail leads to. A refused link then gets a page
// that leads to a new one. The usual error page would send the user back to an application.
func withEndedLink(serve func(*pageRequest) error) func(*pageRequest) error {
	return func(x *pageRequest) error {
		err := serve(x)
		if !errors.Is(err, oauth.InvalidGrant) {
			return err
		}
		x.noteRefusal(err)
		m := &endedLinkPage{Account: x.tenantPath(AccountPath)}
		switch x.relativePath() {
		case ResetPath:
			m.Forgot = x.forgotURL("", url.Values{})
		case NewAccountPath:
			m.Account = x.portalLoginURL()
			m.SignUp = x.tenantPath(signUpPath)
		}
		return x.renderPage(fasthttp.StatusBadRequest, "ended_link", "", m)
	}
}
