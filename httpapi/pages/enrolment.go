package pages

import (
	"errors"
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
