package pages

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// enrolmentNote holds the set-up of an authenticator that a browser has begun.
var enrolmentNote = note[string]{"keyraft-setup", identity.EnrolmentLifetime * time.Second}

// beginEnrolment starts the set-up of an authenticator. If this browser has begun one, it goes on with that secret, which the user
// may have scanned already.
func (x *pageRequest) beginEnrolment(user *state.User) (*identity.Enrolment, error) {
	begun, err := enrolmentNote.read(x, user.GetId())
	if err != nil {
		return nil, err
	}
	e, err := x.p.Factors.ResumeTOTP(x.view, user, x.browserID(), begun)
	if errors.Is(err, oauth.InvalidRequest) || errors.Is(err, identity.ErrEnrolled) {
		e, err = x.p.Factors.BeginTOTP(x.view, user, x.browserID())
	}
	if err != nil {
		return nil, err
	}
	return e, enrolmentNote.write(x, user.GetId(), e.Value)
}

// finishedNote holds a mark for each secret that a browser has set up. It lasts as long as the pages that show them.
var finishedNote = note[[][]byte]{"keyraft-finished", identity.EnrolmentLifetime * time.Second}

var errSetUpUsed = oauth.InvalidRequest.With("this set-up was used before; set the authenticator up again")

// confirmEnrolment is Factors.ConfirmTOTP for the request's form. An old page cannot bring back a secret that was removed or replaced.
func (x *pageRequest) confirmEnrolment(ctx context.Context, user *state.User, isFirst bool) ([]byte, error) {
	value := x.form.Get("enrolment")
	e, err := x.p.Factors.ResumeTOTP(x.view, user, x.browserID(), value)
	if err != nil {
		return nil, err
	}
	finished, err := finishedNote.read(x, user.GetId())
	if err != nil {
		return nil, err
	}
	secret := identity.MarkOf(e.Secret())
	if slices.ContainsFunc(finished, func(mark []byte) bool { return bytes.Equal(mark, secret) }) {
		return nil, errSetUpUsed
	}

	mark, err := x.p.Factors.ConfirmTOTP(ctx, x.view, user, x.browserID(), value, x.form.Get("code"), isFirst)
	if err != nil {
		return nil, err
	}
	return mark, finishedNote.write(x, user.GetId(), append(finished, secret))
}
