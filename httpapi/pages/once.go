package pages

import (
	"encoding/json"
	"errors"
	"slices"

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

	if isOutdated, err := x.isOutdated(first); err != nil {
		return err
	} else if isOutdated {
		return serve(x)
	}
	if err := x.restoreSession(first); err != nil {
		return err
	}
	if r, err := x.findSpentRequest(first); err != nil {
		return err
	} else if r != nil {
		return x.redirectOrResume(r)
	}

	x.SetStatusCode(first.Status)
	for _, h := range first.Headers {
		x.Response.Header.Add(h[0], h[1])
	}
	x.SetBody(first.Body)
	return nil
}
