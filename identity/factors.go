package identity

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// AMRFactors is the amr value of a multi-factor login (RFC 8176).
const AMRFactors = "mfa"

// ACRPassword is the acr value of a login with one factor.
const ACRPassword = "urn:keyraft:acr:1fa"

// ACRFactors is the acr value of a login with two factors.
const ACRFactors = "urn:keyraft:acr:2fa"

// AMRExternal is the amr value of a login at an external provider. RFC 8176 defines no value for this.
const AMRExternal = "ext"

// FactorsConfig configures the management and verification of second factors. All fields are required.
type FactorsConfig struct {
	Propose command.Propose
	View    state.ViewFunc
	Now     func() time.Time
	Users   *Users // counts failed attempts
	// Seal and Open protect values that leave the cluster and return. Seal also protects stored secrets.
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
	// OpenKept unseals a secret stored in the state.
	OpenKept state.OpenFunc
	// Hashes returns the keyed hashes of a generated secret, newest key first.
	Hashes func(v *state.View, secret []byte) ([][32]byte, error)
	// Issuer is the URL of a tenant: a passkey is bound to its host.
	Issuer func(v *state.View, tenant string) (string, error)
}

// Factors manages and verifies second factors: TOTP codes (RFC 6238), passkeys (WebAuthn) and recovery codes.
// Single use and failure counts are enforced across all nodes.
type Factors struct{ cfg FactorsConfig }

// NewFactors returns a Factors, or an error if cfg lacks a required field.
func NewFactors(cfg FactorsConfig) (*Factors, error) {
	if cfg.Propose == nil || cfg.View == nil || cfg.Now == nil || cfg.Users == nil || cfg.Seal == nil ||
		cfg.Open == nil || cfg.OpenKept == nil || cfg.Hashes == nil || cfg.Issuer == nil {
		return nil, errors.New("identity: FactorsConfig needs Propose, View, Now, Users, Seal, Open, OpenKept, Hashes and Issuer")
	}
	return &Factors{cfg}, nil
}

// clusterNow returns the later of the node's clock and the cluster's clock.
func (f *Factors) clusterNow(v *state.View) time.Time {
	return time.UnixMilli(max(f.cfg.Now().UnixMilli(), v.Clock()))
}

// FactorNeeded reports whether a login with the methods in amr still needs a second factor. A user needs one
// if they enrolled one or an administrator requires it. Pass an up-to-date (linearizable) view, so that a
// recent enrolment is not missed.
func FactorNeeded(v *state.View, user *state.User, amr []string) (bool, error) {
	if slices.Contains(amr, AMRFactors) {
		return false, nil
	}
	if user.GetSecondFactor() {
		return true, nil
	}
	since, err := FactorSince(v, user)
	return since != 0, err
}

// markSize is the length in bytes of the mark by which a login remembers a second factor.
const markSize = 8

// MarkOf returns the mark by which a login remembers that it has passed the credential with this ID. Each method of Factors
// that checks or stores a second factor returns its mark.
func MarkOf(id string) []byte {
	sum := sha256.Sum256([]byte(id))
	return sum[:markSize]
}

// RemainingMarks returns those of a login's marks whose credentials the user still has. It fails only if the store cannot be read.
func RemainingMarks(v *state.View, user *state.User, marks []byte) ([]byte, error) {
	return selectMarks(v, user, func(mark []byte) bool { return bytes.Contains(marks, mark) })
}

// selectMarks returns the marks of the user's second factors and recovery codes, and those of providers, for which keep is true.
func selectMarks(v *state.View, user *state.User, keep func(mark []byte) bool) (marks []byte, err error) {
	have, err := v.CredentialsOf(user.GetTenant(), user.GetId())
	for _, c := range have {
		if mark := MarkOf(c.GetId()); c.GetKind() != state.KindExternal && keep(mark) {
			marks = append(marks, mark...)
		}
	}
	for _, p := range v.IdentityProviders(user.GetTenant()) {
		marks = append(marks, ProviderMarks(p, func(claim, value string) bool { return keep(providerMark(p, claim, value)) })...)
	}
	return marks, err
}

// FactorMarkers returns a login's marks as markers for the origin of its tokens. subject is the sub that the client sees, so they tell
// a pairwise client nothing new.
func FactorMarkers(subject string, marks []byte) (markers []string) {
	for mark := range slices.Chunk(marks, markSize) {
		markers = append(markers, factorMarker(subject, mark))
	}
	return markers
}

const factorMarkerPrefix = "f."

func factorMarker(subject string, mark []byte) string {
	return factorMarkerPrefix + state.SourceMarker("", "factor of "+subject, string(mark))
}

// NamesFactor reports whether an entry of derived_from is one of FactorMarkers.
func NamesFactor(entry string) bool {
	return strings.HasPrefix(entry, state.MarkerKind+":"+factorMarkerPrefix)
}

// FindMarks returns the marks of the user's credentials that a token with this sub and derived_from has as FactorMarkers.
// It fails only if the store cannot be read.
func FindMarks(v *state.View, user *state.User, subject string, derivedFrom []string) ([]byte, error) {
	return selectMarks(v, user, func(mark []byte) bool {
		return slices.Contains(derivedFrom, state.MarkerKind+":"+factorMarker(subject, mark))
	})
}

// HasLostFactor reports whether a login passed a second factor that no longer counts, because the user has since removed all that
// it has marked. Otherwise a thief could enrol one, remove it, and stay signed in after she enrols hers.
func HasLostFactor(v *state.View, user *state.User, amr []string, marks []byte) (bool, error) {
	if !slices.Contains(amr, AMRFactors) {
		return false, nil
	}
	remaining, err := RemainingMarks(v, user, marks)
	return len(remaining) == 0, err
}

// WithOneFactor returns the acr and amr that are left of a login that has lost its second factor.
func WithOneFactor(amr []string) (acr string, _ []string) {
	return ACRPassword, slices.DeleteFunc(slices.Clone(amr), func(method string) bool { return method == AMRFactors })
}

// DropLostFactor lowers a copy of a stored session to one factor, if it has lost its second.
func DropLostFactor(v *state.View, user *state.User, s *state.Session) error {
	hasLost, err := HasLostFactor(v, user, s.GetAmr(), s.GetFactors())
	if hasLost {
		s.Acr, s.Amr = WithOneFactor(s.GetAmr())
	}
	return err
}

// FactorSince returns when the user's oldest second factor was enrolled, in Unix milliseconds, or 0 if there
// is none. Earlier logins needed no second factor.
func FactorSince(v *state.View, user *state.User) (int64, error) {
	have, err := v.CredentialsOf(user.GetTenant(), user.GetId())
	if err != nil {
		return 0, err
	}
	var since int64
	for _, c := range have {
		if c.IsFactor() && (since == 0 || c.GetCreatedAt() < since) {
			since = c.GetCreatedAt()
		}
	}
	return since, nil
}

// EnrolledFactors holds the second factors and recovery codes of a user.
type EnrolledFactors struct {
	TOTP     *state.Credential   // nil: none
	Passkeys []*state.Credential // in the order of their ids
	Recovery *state.Credential   // nil: none
	Codes    int                 // recovery codes that are left
}

// HasAny reports whether the user has a TOTP authenticator or a passkey.
func (h *EnrolledFactors) HasAny() bool { return h.TOTP != nil || len(h.Passkeys) > 0 }

// ListEnrolled lists the second factors of a user.
func (f *Factors) ListEnrolled(v *state.View, user *state.User) (*EnrolledFactors, error) {
	have, err := v.CredentialsOf(user.GetTenant(), user.GetId())
	if err != nil {
		return nil, err
	}
	h := &EnrolledFactors{}
	for _, c := range have {
		switch c.GetKind() {
		case state.KindTOTP:
			h.TOTP = c
		case state.KindPasskey:
			h.Passkeys = append(h.Passkeys, c)
		case state.KindRecovery:
			h.Recovery = c
			h.Codes = codesLeft(c)
		}
	}
	return h, nil
}

// Remove deletes a user's second factor. Deleting the last factor also deletes the recovery codes. It returns
// command.NotFound if the factor does not exist.
func (f *Factors) Remove(ctx context.Context, user *state.User, id string) error {
	c := &command.DeleteCredential{Tenant: user.GetTenant(), User: user.GetId(), Id: id, Login: command.LoginFrom(ctx)}
	if err := f.cfg.Propose.Commit(ctx, c); err != nil {
		return fmt.Errorf("remove a second factor: %w", err)
	}
	return nil
}

// classFactor names the lockout counter for wrong second factors. A correct password does not reset it,
// because whoever guesses a second factor already knows the password.
const classFactor = "factor"

// errFactor is the single error for a wrong code, a used code or a locked account.
var errFactor = oauth.InvalidGrant.With("the code is wrong or was used before, or too many were tried; wait for the next code, or some minutes").ShownAs("refusal.code")

// recordFailure counts a wrong second factor code toward account lockout and returns the error to show. If
// locked is true, the account is already locked. The failure is then counted against a dummy account, so that
// the lock is not extended.
func (f *Factors) recordFailure(ctx context.Context, v *state.View, user *state.User, locked bool) error {
	refusals.NotesOf(ctx).User = user.GetUsername()
	account, cause := user.GetId(), "wrong or used code for the second factor"
	if locked {
		account, cause = lockedAccount, "the second factor is locked after too many wrong codes"
	}
	if err := f.cfg.Users.RecordAttempt(ctx, v, user.GetTenant(), account, classFactor, false); err != nil {
		return err
	}
	return errFactor.Because(oauth.Fixed(cause))
}

// useCredential marks a second factor code or passkey assertion as used. If it was already used or is no
// longer valid, the error is the same as for a wrong code.
func (f *Factors) useCredential(ctx context.Context, c *command.UseCredential) error {
	result, err := f.cfg.Propose(ctx, c)
	if err != nil {
		return fmt.Errorf("use a second factor: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.AlreadyUsed, command.AlreadyExpired, command.NotFound, command.NotReady, command.Disabled:
		return errFactor.Becausef("the second factor cannot be used: %s", result.Reject)
	}
	return fmt.Errorf("use a second factor: %w", result.Reject)
}

// put stores a second factor and replaces the factor named in c.Replaces, if any.
func (f *Factors) put(ctx context.Context, c *command.PutCredential) error {
	c.Login = command.LoginFrom(ctx)
	if err := f.cfg.Propose.Commit(ctx, c); err != nil {
		return fmt.Errorf("store a second factor: %w", err)
	}
	return nil
}
