package access

import (
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// ExternalRevocations says what a revocation does at other key managers.
type ExternalRevocations struct {
	Ended    []ExternalRevocation `json:"ended,omitempty"`
	NotEnded []ExternalRevocation `json:"not_ended,omitempty"` // a receipt with any is not complete
	Warnings []string             `json:"warnings,omitempty"`
}

// ExternalRevocation is the JSON form of a state.ExternalRevocation.
type ExternalRevocation struct {
	KeyManager string    `json:"key_manager"`
	Kind       string    `json:"kind"`
	Target     string    `json:"target,omitempty"`
	AllTenants bool      `json:"all_tenants,omitempty"`
	Reason     state.Gap `json:"reason,omitempty"`
	Detail     string    `json:"detail,omitempty"`

	Claims []string   `json:"claims,omitempty"` // with which a subject is compared
	User   *EndedUser `json:"user,omitempty"`   // not in a preview, which asks no other server
}

// EndedUser says what has become of a revoked subject at her own server.
type EndedUser struct {
	Status        UserStatus `json:"status"`
	Subjects      []string   `json:"subjects,omitempty"` // her IDs there, which are revoked too
	SessionsEnded bool       `json:"sessions_ended"`
	Error         string     `json:"error,omitempty"` // of a call to the server
}

// UserStatus says whether a name is known to be that of a user.
type UserStatus string

// The values of UserStatus.
const (
	UserConfirmed   UserStatus = "confirmed"   // by her server, or by her account here
	UserUnknown     UserStatus = "unknown"     // the server knows no such user
	UserUnconfirmed UserStatus = "unconfirmed" // the server has not been asked, or has not answered
)

var gapDetails = map[state.Gap]string{
	state.GapManagerGone: "the key manager of this key is gone; if you trust its server under another record, revoke the client there; then delete the key",
	state.GapNoSubject:   "its tokens name no user; revoke their client or all tokens of the key manager, or set its user_claims",
	state.GapUnconfirmed: "only this exact text is refused, since its server has not identified the token; another spelling of it could pass",
}

// DescribeExternalRevocations returns the JSON form of the result of state.View.ExternalRevocations.
func DescribeExternalRevocations(all []state.ExternalRevocation) (out ExternalRevocations) {
	for _, e := range all {
		out.Add(e, nil)
	}
	return out
}

// Add adds the line for e, and the notes that follow from user. That is nil unless a subject has been revoked.
func (out *ExternalRevocations) Add(e state.ExternalRevocation, user *EndedUser) {
	line := ExternalRevocation{KeyManager: e.KeyManager, Kind: e.Kind, Target: e.Target, AllTenants: e.Everywhere, User: user}
	if e.Kind == verify.KindKeyManager {
		line.Kind = "all"
		line.Target = ""
	}

	if e.Gap != "" {
		line.Reason = e.Gap
		line.Detail = gapDetails[e.Gap]
		out.NotEnded = append(out.NotEnded, line)
	} else {
		if e.Kind == verify.KindSubject {
			line.Claims = e.Manager.NamingClaims()
		}
		out.Ended = append(out.Ended, line)
	}

	if user == nil {
		return
	}

	warn := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); !slices.Contains(out.Warnings, text) {
			out.Warnings = append(out.Warnings, text)
		}
	}

	switch user.Status {
	case UserUnknown:
		warn("%s knows no user %q; check the spelling, unless she has been deleted there", e.KeyManager, e.Target)
	case UserUnconfirmed:
		warn("nobody has confirmed that %s has a user %q, so check the spelling; "+
			"the key manager's check with a user shows which names reach her tokens", e.KeyManager, e.Target)
	case UserConfirmed:
	}
	if !user.SessionsEnded && user.Status != UserUnknown {
		warn("her sessions and refresh tokens at %s can give her new tokens until you end them there", e.KeyManager)
	}
	if user.Error != "" {
		warn("%s", user.Error)
	}
}
