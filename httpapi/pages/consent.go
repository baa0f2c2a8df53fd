package pages

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/oauth"
)

// renderConsent shows the consent page. flow is r in its encrypted form, and asked is its scope before that was narrowed to the user's.
func (x *pageRequest) renderConsent(r *state.AuthorizationRequest, login authorize.CurrentLogin, flow, asked string) (err error) {
	var seen string
	if asksEveryTime(r) {
		if seen, err = allowedNote.read(x, describeAsked(r)); err != nil {
			return err
		}
		seen = cmp.Or(seen, "none")
	}

	client := x.view.ClientOf(r)
	return x.renderPage(fasthttp.StatusOK, "consent", originOf(r.GetRedirectUri()), &consentPage{
		Action: x.tenantPath(consentPath), Flow: flow, Client: clientName(client), Unapproved: !client.IsApproved(),
		SelfRegistered: client.GetSelfRegistered(), Shared: client.GetSharedBy() != "", About: x.clientLinksOf(r),
		User: login.User.GetUsername(), Scopes: x.describeRequestedScopes(r, login.User), Lacking: x.describeLackingScopes(r, login.User, asked),
		Claims: x.describeClaims(authorize.ConsentClaims(x.view, r, login.User)), Resources: r.GetResources(),
		Details: formatDetails(r.GetDetails()), Where: describeDestination(r.GetRedirectUri()), Facts: x.clientFactsOf(r, login.User),
		Seen: seen,
	})
}

// handleConsent handles POST /consent, where the user allows or denies a request. An encrypted form field
// holds the request as it was shown, so the consent cannot cover anything more.
func (p *pages) handleConsent(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	login, err := x.currentSession()
	if err != nil {
		return err
	}

	if r.GetPage() != "" {
		return errOtherPage
	}
	if x.form.Get("decision") != "allow" {
		return x.denyConsent(r, login)
	}

	login = login.SeenBy(x.view, r)
	step, err := p.Engine.Next(x.view, r, login)
	if err != nil {
		return err
	}
	// The session has ended, consent is no longer needed, or the page is out of date.
	if step != authorize.Consent || !authorize.WasShown(x.view, r, login) {
		return x.showNextStep(r, login, "")
	}

	if err := x.storeConsent(r, login.User); err != nil {
		return err
	}
	if asksEveryTime(r) {
		if err := allowedNote.write(x, describeAsked(r), r.GetId()); err != nil {
			return err
		}
	}
	return x.advanceFlow(r, login)
}

// asksEveryTime reports whether r needs the consent page whatever is stored.
func asksEveryTime(r *state.AuthorizationRequest) bool {
	return slices.Contains(r.GetPrompt(), "consent") || len(r.GetDetails()) > 0
}

// allowedNote holds the ID of the last request that a browser has allowed, of those that ask every time. Its subject is describeAsked.
var allowedNote = note[string]{"keyraft-allowed", authorize.FlowLifetime * time.Second}

// describeAsked returns a text that is the same for two requests whose consent pages show the same.
func describeAsked(r *state.AuthorizationRequest) string {
	return fmt.Sprintf("%q %x %q %q", r.GetClientId(), r.GetShown(), r.GetResources(), r.GetDetails())
}

var errAllowedBefore = oauth.AccessDenied.With("the user has allowed this on another page; revoke the consent at the account page").
	ShownAs("refusal.allowed_before")

// denyConsent tells the client that the user has denied r. If she has allowed the same since it was asked, it tells her instead.
func (x *pageRequest) denyConsent(r *state.AuthorizationRequest, login authorize.CurrentLogin) error {
	isAllowed, err := x.wasAllowedSince(r, login.SeenBy(x.view, r))
	if err != nil {
		return err
	}
	if !isAllowed {
		return flowError(r, oauth.AccessDenied.With("the user denied it").ShownAs("refusal.denied"))
	}
	return x.renderAllowedBefore(r)
}

func (x *pageRequest) renderAllowedBefore(r *state.AuthorizationRequest) error {
	page := &errorPage{refusal: x.describeRefusal(errAllowedBefore)}
	page.Back = wayBack{x.tenantPath(AccountPath) + "#applications", "account.title"}
	if home := x.homeOfClient(r.GetClientId()); home != "" {
		page.Aside = wayBack{home, "logged_out.back"}
	}
	return x.renderPage(fasthttp.StatusBadRequest, "error", "", page)
}

// wasAllowedSince reports whether the user has allowed r, or the same in another request since the page of r was shown, and has not
// revoked that.
func (x *pageRequest) wasAllowedSince(r *state.AuthorizationRequest, login authorize.CurrentLogin) (bool, error) {
	step, err := x.p.Engine.Next(x.view, r, login)
	if err != nil || login.User == nil || !authorize.WasShown(x.view, r, login) {
		return false, nil //nolint:nilerr // she can always deny
	}
	if consent, err := x.view.ValidConsent(x.tenant, login.User.GetId(), r.GetClientId()); consent == nil {
		return false, err
	}
	if step == authorize.Done || !asksEveryTime(r) {
		return step == authorize.Done, nil
	}

	last, err := allowedNote.read(x, describeAsked(r))
	isNewer := last != "" && x.form.Has(seenParam) && last != x.form.Get(seenParam)
	return last == r.GetId() || isNewer, err
}
