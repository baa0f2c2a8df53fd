package seal

import (
	"context"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

const (
	// maxBcryptCost limits an imported bcrypt hash to about half a second. Ory Hydra's default is 10.
	maxBcryptCost = 13
	// maxBcryptSecret is the number of bytes that bcrypt reads. It ignores the rest.
	maxBcryptSecret = 72
	// bcryptRound estimates the microseconds of one of bcrypt's 2^cost rounds.
	bcryptRound = 64
)

var bcryptForm = lazyregexp.New(`^\$2[aby]\$\d\d\$[./A-Za-z0-9]{53}$`)

// CheckSecretHash checks that VerifySecret supports an imported hash of a client secret: bcrypt, or a PHC string
// of PBKDF2. It returns ErrPasswordHash, or ErrPasswordCost if the hash is too expensive.
func CheckSecretHash(stored string) error {
	_, _, err := secretVerifierOf(stored)
	return err
}

// VerifySecret reports whether a client secret matches an imported hash. It shares the limits of Verify: it
// may wait until ctx is done, and returns ErrBusy if too many checks are waiting.
func (p *Passwords) VerifySecret(ctx context.Context, tenant, stored, secret string) (bool, error) {
	matches, cost, err := secretVerifierOf(stored)
	if err != nil {
		return false, err
	}
	// Both algorithms give the same hash for some texts that differ only by zero bytes.
	if secret == "" || strings.Contains(secret, "\x00") {
		return false, nil
	}
	done, err := p.acquireSlot(ctx, tenant, cost)
	if err != nil {
		return false, err
	}
	defer done()
	return matches(secret), nil
}

// secretVerifierOf parses an imported hash of a client secret. cost is in the unit of passwordHash.work.
func secretVerifierOf(stored string) (matches func(secret string) bool, cost uint64, err error) {
	if bcryptForm.MatchString(stored) {
		exponent, err := bcrypt.Cost([]byte(stored))
		if err != nil {
			return nil, 0, ErrPasswordHash
		}
		if exponent > maxBcryptCost {
			return nil, 0, ErrPasswordCost
		}
		return func(secret string) bool {
			return len(secret) <= maxBcryptSecret && bcrypt.CompareHashAndPassword([]byte(stored), []byte(secret)) == nil
		}, bcryptRound << exponent, nil
	}
	h, err := parseLegacyHash(stored)
	if err != nil {
		return nil, 0, err
	}
	if h.rounds == 0 {
		return nil, 0, ErrPasswordHash
	}
	return func(secret string) bool {
		isMatch, err := h.matches(secret)
		return err == nil && isMatch
	}, h.work(), nil
}
