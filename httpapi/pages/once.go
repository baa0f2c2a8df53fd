package pages

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/repeats"
)

// A form counts once (ADR 78). Each has the browser's stamp in a hidden field, and each answer gives the browser a new stamp. So the
// same input with the same stamp comes from a page that is older than the first answer: it is a repeat, and gets that answer.

const (
	stampField  = "once"
	stampCookie = "keyraft-form"
)

var errStillRunning = oauth.TemporarilyUnavailable.With("this form was sent before, and has no answer yet; try again shortly")

// stamp returns the value of stampField for the forms of this response.
func (x *pageRequest) stamp() string {
	x.browserID() // only its cookie opens the answer
	if !repeats.IsStamp(x.readCookie(stampCookie)) {
		x.renewStamp()
	}
	return x.readCookie(stampCookie)
}

func (x *pageRequest) renewStamp() {
	stamp := x.p.Repeats.NewStamp()
	x.setCookie(stampCookie, stamp)
	x.Request.Header.SetCookie(x.cookieName(stampCookie), stamp) // for later calls in this request
}

// serveOnce calls serve, unless the request repeats a form. A form without a stamp, as a program may send it, is always served.
func (x *pageRequest) serveOnce(serve func(*pageRequest) error) error {
	stamp, browser := x.form.Get(stampField), x.readCookie(flowCookie)
	if !x.IsPost() || stamp == "" || browser == "" {
		return serve(x)
	}

	request := slices.Concat([]byte(x.tenant+"\x00"+x.relativePath()+"\x00"), x.PostBody())
	kept, turn, err := x.p.Repeats.Begin(x.ctx, stamp, browser, request)
	if err != nil {
		return errStillRunning.Becausef("%s", err)
	}
	x.renewStamp()
	if turn == nil {
		return x.serveRepeat(kept, serve)
	}

	var answer []byte
	defer func() { turn.End(answer) }() // also after a panic, since repeats may be waiting
	if err := x.handleError(serve(x)); err != nil {
		return err
	}
	if x.Response.StatusCode() >= fasthttp.StatusBadRequest || errors.Is(refusals.NotesOf(x.ctx).Err, oauth.TemporarilyUnavailable) {
		return nil // a reload must try again
	}
	answer = x.encodeAnswer()
	return nil
}

// serveRepeat sends the first answer again, as far as that is still true.
func (x *pageRequest) serveRepeat(kept []byte, serve func(*pageRequest) error) error {
	first := &firstAnswer{}
	if err := json.Unmarshal(kept, first); err != nil {
		return err
	}
	if err := x.readView(state.Linearizable); err != nil { // the first request may have ended after this one began
		return err
	}
	x.provedAt = x.view.Head()

	if err := x.restoreSession(first); errors.Is(err, errLoginEnded) && first.User != "" && x.login.User.GetId() == first.User {
		return x.skipForm() // she has a newer session
	} else if err != nil {
		return err
	}
	isOutdated, err := x.isOutdated(first)
	if err != nil {
		return err
	}
	r, err := x.findSpentRequest(first, isOutdated)

	switch {
	case err != nil:
		return err
	case r != nil:
		return x.redirectOrResume(r)
	case isOutdated && (first.IsRefusal || first.SignedOut || x.endsAccess()): // these can do no harm twice
		return serve(x)
	case isOutdated && x.isAccountForm():
		return x.skipForm()
	}
	x.sendAgain(first) // the other forms lead to a page that reads the state itself
	return nil
}

func (x *pageRequest) isAccountForm() bool { return strings.HasPrefix(x.relativePath(), AccountPath) }

// skipForm leaves the request's form undone. Its login goes on from the present state, or else the account page says so.
func (x *pageRequest) skipForm() error {
	if !x.form.Has("flow") {
		return x.redirectToPage(AccountPath + "?" + unsavedParam + "=" + unsavedExpired)
	}
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	return x.redirectOrResume(r)
}

// sendAgain writes the first answer. Its forms get the new stamp, since what the user types into them is no repeat.
func (x *pageRequest) sendAgain(first *firstAnswer) {
	if first.SignedOut {
		x.deleteSessionCookie()
	}
	x.SetStatusCode(first.Status)
	for _, h := range first.Headers {
		x.Response.Header.Add(h[0], h[1])
	}
	if first.Stamp != "" {
		first.Body = bytes.ReplaceAll(first.Body, []byte(first.Stamp), []byte(x.readCookie(stampCookie)))
	}
	x.SetBody(first.Body)
}
