package pending

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// alphabet is the user code alphabet from RFC 8628 §6.1. It has no vowels, to avoid words, and no look-alike
// letters.
const alphabet = "BCDFGHJKLMNPQRSTVWXZ"

// userCodeLength is the number of letters in a user code, which gives 20^10 (about 2^43) codes. Together with
// the tenant's rate limit on guesses, this keeps the chance of guessing a code below 2^-32 (RFC 8628 §5.1).
const userCodeLength = 10

// Rate limits for user code lookups within attemptWindow.
const (
	maxLookups       = 10  // lookups per user, right or wrong
	maxWrong         = 50  // wrong codes per address and node
	maxWrongOfTenant = 500 // wrong codes per tenant
	maxStarts        = 600 // new device requests per address, node and minute
	attemptWindow    = 10 * time.Minute
)

// maxTyped limits the length of an entered user code, in bytes.
const maxTyped = 64

func newUserCode() string {
	var out [userCodeLength]byte
	var raw [1]byte
	for i := 0; i < len(out); {
		rand.Read(raw[:])              // never fails: crypto/rand ends the process instead
		if n := int(raw[0]); n < 240 { // the largest multiple of 20, to avoid modulo bias
			out[i] = alphabet[n%len(alphabet)]
			i++
		}
	}
	return string(out[:])
}

// NormalizeUserCode converts an entered user code to upper case without spaces or punctuation. It returns
// false if the result is not a well-formed code.
func NormalizeUserCode(typed string) (string, bool) {
	if len(typed) > maxTyped {
		return "", false
	}
	var b strings.Builder
	for _, c := range typed {
		switch {
		case unicode.IsSpace(c) || unicode.IsPunct(c):
		case c < unicode.MaxASCII && strings.ContainsRune(alphabet, unicode.ToUpper(c)):
			b.WriteRune(unicode.ToUpper(c))
		default:
			return "", false
		}
	}
	return b.String(), b.Len() == userCodeLength
}

// FormatUserCode inserts a hyphen into a normalized user code for display.
func FormatUserCode(code string) string {
	if len(code) != userCodeLength {
		return code
	}
	return code[:userCodeLength/2] + "-" + code[userCodeLength/2:]
}

// Keys under which wrong device flow user codes are counted. attemptClass keeps these counts apart from
// failed logins. allUsers is a reserved user name for the tenant-wide count.
const (
	attemptClass = "device"
	allUsers     = "-device-codes"
)

// reserveLookup rate-limits attempts to enter a device flow's user code, and returns ErrTooMany above the
// limit. Call it before looking up the code, so that concurrent attempts cannot exceed the limit.
func (r *Requests) reserveLookup(ctx context.Context, tenant, user string) error {
	v, err := r.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}

	for _, subject := range []string{allUsers, user} {
		lookups, err := findLookups(v, tenant, subject)
		if err != nil {
			return err
		}
		if lookups.GetLockedUntil() > max(r.cfg.Now().UnixMilli(), v.Clock()) {
			return ErrTooMany
		}
	}

	if err := r.recordAttempt(ctx, tenant, user, maxLookups); err != nil {
		return err
	}

	// The write was applied on this node, so a local view includes it and all earlier attempts.
	if v, err = r.cfg.View(ctx, state.Local); err != nil {
		return err
	}
	lookups, err := findLookups(v, tenant, user)
	if err != nil {
		return err
	}
	if lookups.GetFailed() > maxLookups {
		return ErrTooMany
	}
	return nil
}

// findLookups returns the rate limit counter for entering device flow user codes, or nil if there is none.
// subject is a user, or allUsers for the tenant-wide counter.
func findLookups(v *state.View, tenant, subject string) (*state.Attempts, error) {
	return v.FailedAttempts(tenant, subject, attemptClass)
}

func (r *Requests) recordAttempt(ctx context.Context, tenant, subject string, limit uint32) error {
	result, err := r.cfg.Propose(ctx, &command.RecordAttempt{
		Tenant: tenant, User: subject, Class: attemptClass, Limit: limit, Window: attemptWindow.Milliseconds(),
		Lock: attemptWindow.Milliseconds(),
	})
	if err != nil {
		return fmt.Errorf("count a user code: %w", err)
	}
	if err := result.Err(); err != nil {
		return fmt.Errorf("count a user code: %w", err)
	}
	return nil
}
