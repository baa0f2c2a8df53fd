package pages

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/repeats"
)

// endedLinkPage is the template data for a link that does not work. Forgot and SignUp are set for their kinds of link.
type endedLinkPage struct{ Account, Forgot, SignUp string }

// usedLink is what a browser has done with a link.
type usedLink struct {
	Confirmation string `json:"c"` // the address of the page that has said so
	Password     []byte `json:"p"` // see digestPassword
}

var usedLinkNote = note[usedLink]{"keyraft-link", repeats.Lifetime}

// finishLink redirects to the page that confirms the use of the link with this token.
func (x *pageRequest) finishLink(token, confirmation string) error {
	x.redirectTo(confirmation)
	return usedLinkNote.write(x, token, usedLink{confirmation, x.digestPassword(token)})
}

// digestPassword returns a hash of the form's new password, which says nothing without the link's token.
func (x *pageRequest) digestPassword(token string) []byte {
	mac := hmac.New(sha256.New, []byte(token))
	mac.Write([]byte(x.form.Get("new")))
	return mac.Sum(nil)
}

// withEndedLink wraps the handler of a page that a link in a mail leads to. A refused link then gets a page that leads to a new one.
// The browser that has just used it gets its confirmation again, as after Back or in a second tab.
func withEndedLink(serve func(*pageRequest) error) func(*pageRequest) error {
	return func(x *pageRequest) error {
		refusal := serve(x)
		if !errors.Is(refusal, oauth.InvalidGrant) {
			return refusal
		}

		token, err := x.resetToken()
		if err != nil {
			return err
		}
		token = cmp.Or(token, x.form.Get("link"))
		used, err := usedLinkNote.read(x, token)
		if err != nil {
			return err
		}
		if used.Confirmation != "" {
			if x.IsGet() || hmac.Equal(used.Password, x.digestPassword(token)) {
				x.redirectTo(used.Confirmation)
				return nil
			}
			x.unsaved = unsavedBefore
		}

		x.noteRefusal(refusal)
		m := &endedLinkPage{Account: x.tenantPath(AccountPath)}
		switch x.relativePath() {
		case ResetPath:
			m.Forgot = x.forgotURL("", x.withApplication(url.Values{}))
		case NewAccountPath:
			m.Account = x.portalLoginURL()
			m.SignUp = x.tenantPath(signUpPath)
		}
		return x.renderPage(fasthttp.StatusBadRequest, "ended_link", "", m)
	}
}
