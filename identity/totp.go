package identity

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TOTP parameters that all authenticator apps support (RFC 6238 §5.2, Key URI Format): HMAC-SHA-1, six
// digits, 30-second steps.
const (
	totpStep   = state.TOTPStep
	totpDigits = 6
	totpSecret = 20 // bytes, RFC 4226 §4
	totpDrift  = state.TOTPDrift
)

// hotpCode returns the HOTP code for a counter (RFC 4226 §5.3).
func hotpCode(secret []byte, counter uint64) string {
	mac := hmac.New(sha1.New, secret)
	mac.Write(binary.BigEndian.AppendUint64(nil, counter))
	sum := mac.Sum(nil)
	at := sum[len(sum)-1] & 0xf
	return fmt.Sprintf("%0*d", totpDigits, (binary.BigEndian.Uint32(sum[at:])&0x7fffffff)%1_000_000)
}

// stepOf returns the TOTP time step close to the current time that matches code, or false. The step must be
// later than the last used step. It checks every candidate to avoid a timing leak.
func stepOf(secret []byte, code string, now int64, last uint64) (step uint64, ok bool) {
	middle := now / totpStep
	for at := middle - totpDrift; at <= middle+totpDrift; at++ {
		if at <= 0 {
			continue
		}
		matches := subtle.ConstantTimeCompare([]byte(hotpCode(secret, uint64(at))), []byte(code)) == 1
		if matches && uint64(at) > last && !ok {
			step, ok = uint64(at), true
		}
	}
	return step, ok
}

// normalizeCode removes spaces and hyphens from a typed code. It returns "" for overlong input.
func normalizeCode(code string) string {
	if len(code) > 64 {
		return ""
	}
	return strings.Map(func(r rune) rune {
		if r == ' ' || r == '-' {
			return -1
		}
		return r
	}, code)
}

// isTOTP reports whether code consists of six digits.
func isTOTP(code string) bool {
	return len(code) == totpDigits && strings.Trim(code, "0123456789") == ""
}

// totpLabel returns the encryption label that binds a stored TOTP secret to its user.
func totpLabel(user *state.User) string {
	return "totp secret\x00" + user.GetTenant() + "\x00" + user.GetId()
}

func enrolmentLabel(user *state.User) string {
	return "totp enrolment\x00" + user.GetTenant() + "\x00" + user.GetId()
}

// Enrolment is a TOTP authenticator being set up. Nothing is stored until the user enters a correct code.
type Enrolment struct {
	Value string // sealed, for the browser to send back
	text  string
	uri   string
}

// Secret returns the base32 secret to type into an authenticator app. It is shown only during setup.
func (e *Enrolment) Secret() string { return e.text }

// URI returns the otpauth:// URI for a QR code (Key URI Format).
func (e *Enrolment) URI() string { return e.uri }

// String returns a fixed placeholder, so that printing an Enrolment does not reveal its TOTP secret.
func (e *Enrolment) String() string { return "identity.Enrolment{…}" }

// enrolment is the server state of a TOTP setup in progress. The browser carries it encrypted.
type enrolment struct {
	ID      string `json:"i,omitempty"` // that the authenticator will get
	Secret  []byte `json:"s"`
	Browser string `json:"b"`
	Ends    int64  `json:"e"` // seconds
}

// EnrolmentLifetime is how long an authenticator may take to be set up, in seconds.
const EnrolmentLifetime = 900

// ErrEnrolled means that the setup of an authenticator was finished before.
var ErrEnrolled = errors.New("this authenticator is set up already")

// BeginTOTP starts a TOTP enrolment with a new secret. browser is the hash of a cookie; only a browser with
// that cookie can complete the enrolment.
func (f *Factors) BeginTOTP(v *state.View, user *state.User, browser string) (*Enrolment, error) {
	secret := make([]byte, totpSecret)
	rand.Read(secret) // never fails: crypto/rand ends the process instead
	return f.sealEnrolment(v, user, &enrolment{ID: randomID(), Secret: secret, Browser: browser})
}

// sealEnrolment returns e for a page, from which its lifetime counts.
func (f *Factors) sealEnrolment(v *state.View, user *state.User, e *enrolment) (*Enrolment, error) {
	e.Ends = f.clusterNow(v).Unix() + EnrolmentLifetime
	plain, err := json.Marshal(e)
	if err != nil {
		return nil, err
	}
	value, err := f.cfg.Seal(v, enrolmentLabel(user), plain)
	if err != nil {
		return nil, err
	}

	issuer, err := f.cfg.Issuer(v, user.GetTenant())
	if err != nil {
		return nil, err
	}
	host := issuer
	if u, err := url.Parse(issuer); err == nil {
		host = u.Hostname()
	}

	text := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(e.Secret)
	// Authenticators read %20 and not +.
	query := strings.ReplaceAll(url.Values{"secret": {text}, "issuer": {host}}.Encode(), "+", "%20")
	uri := "otpauth://totp/" + url.PathEscape(host) + ":" + url.PathEscape(user.GetUsername()) + "?" + query
	return &Enrolment{Value: value, text: text, uri: uri}, nil
}

// ResumeTOTP restores an unfinished TOTP setup, after a wrong code or a reload. value is the
// encrypted state from BeginTOTP. browser identifies the browser, which must be the one that began the setup.
// It returns ErrEnrolled if the setup is finished, so that no page shows a secret that is in use.
func (f *Factors) ResumeTOTP(v *state.View, user *state.User, browser, value string) (*Enrolment, error) {
	e, err := f.openEnrolment(v, user, browser, value)
	if err != nil {
		return nil, err
	}
	return f.sealEnrolment(v, user, e)
}

func (f *Factors) openEnrolment(v *state.View, user *state.User, browser, value string) (*enrolment, error) {
	plain, err := f.cfg.Open(v, enrolmentLabel(user), value)
	if err != nil {
		return nil, err
	}

	e := &enrolment{}
	if json.Unmarshal(plain, e) != nil || len(e.Secret) != totpSecret || e.Browser != browser || e.Ends <= f.clusterNow(v).Unix() {
		return nil, oauth.InvalidRequest.With("this page belongs to another browser or has expired; set the authenticator up again").ShownAs("refusal.other_browser_totp")
	}

	have, err := f.ListEnrolled(v, user)
	if err == nil && have.TOTP != nil && have.TOTP.GetId() == e.ID {
		return nil, ErrEnrolled
	}
	return e, err
}

// ConfirmTOTP finishes a TOTP setup: it checks and consumes the user's one-time code, then stores the new
// authenticator in place of any old one. value is the encrypted setup state from BeginTOTP. It returns
// oauth.InvalidRequest if the setup began in another browser, ErrEnrolled, or oauth.InvalidGrant for a wrong code. If
// `first` is true, it returns command.Stale if the user already has a second factor.
func (f *Factors) ConfirmTOTP(
	ctx context.Context, v *state.View, user *state.User, browser, value, code string, first bool,
) (mark []byte, err error) {
	e, err := f.openEnrolment(v, user, browser, value)
	if err != nil {
		return nil, err
	}
	step, ok := stepOf(e.Secret, normalizeCode(code), f.clusterNow(v).Unix(), 0)
	if !ok {
		return nil, errFactor
	}
	have, err := f.ListEnrolled(v, user)
	if err != nil {
		return nil, err
	}
	sealed, err := f.cfg.Seal(v, totpLabel(user), e.Secret)
	if err != nil {
		return nil, err
	}
	id := cmp.Or(e.ID, randomID())
	return MarkOf(id), f.put(ctx, &command.PutCredential{
		Credential: &state.Credential{
			Tenant: user.GetTenant(), User: user.GetId(), Id: id, Kind: state.KindTOTP, Sealed: []byte(sealed), Counter: step,
		},
		Replaces: have.TOTP.GetId(), First: first,
	})
}

// CheckCode verifies a TOTP or recovery code and consumes it across all nodes. v should be linearizable.
// Failures are counted before it returns. Every rejection is oauth.InvalidGrant with the same text.
func (f *Factors) CheckCode(ctx context.Context, v *state.View, user *state.User, code string) (mark []byte, err error) {
	lock, err := f.cfg.Users.lockStatus(v, user.GetTenant(), user.GetId(), classFactor)
	if err != nil {
		return nil, err
	}
	have, err := f.ListEnrolled(v, user)
	if err != nil {
		return nil, err
	}
	proof := &command.UseCredential{Tenant: user.GetTenant(), User: user.GetId(), Attempts: classFactor}
	var isCorrect bool
	if code = normalizeCode(code); isTOTP(code) {
		isCorrect, err = f.matchTOTP(v, user, have.TOTP, code, proof)
	} else {
		isCorrect, err = f.matchRecoveryCode(v, have.Recovery, code, proof)
	}
	if err != nil {
		return nil, err
	}
	if lock.locked || !isCorrect {
		return nil, f.recordFailure(ctx, v, user, lock.locked)
	}
	return MarkOf(proof.GetId()), f.useCredential(ctx, proof)
}

// matchTOTP reports whether code is a valid, unused TOTP code for the user's authenticator c. If so, it fills
// in proof, the Raft command that the caller must propose to mark the code as used.
func (f *Factors) matchTOTP(v *state.View, user *state.User, c *state.Credential, code string, proof *command.UseCredential) (bool, error) {
	if c == nil {
		return false, nil
	}
	secret, err := f.cfg.OpenKept(v, totpLabel(user), string(c.GetSealed()))
	if err != nil {
		return false, err
	}
	if secret == nil {
		return false, fmt.Errorf("the secret of an authenticator of user %q does not open with any key of this cluster", user.GetId())
	}
	proof.Id = c.GetId()
	var ok bool
	proof.Counter, ok = stepOf(secret, code, f.clusterNow(v).Unix(), c.GetCounter())
	return ok, nil
}
