package tokens

import (
	"crypto/sha256"
	"encoding/base64"
	"strconv"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// externalSubjectKind marks the records of external subjects in the table of used one-time values.
	externalSubjectKind = "vouched subject"
	// externalSubjectPeriod is the length of a recording period, in seconds. A record expires at the end of
	// the following period.
	externalSubjectPeriod = 30 * 86_400
)

// ExternalSubjectRecord returns a command that records that tokens were issued for an external issuer's
// subject (sub). It takes the place of command.ClaimSubject below state.OriginLevel. The command is
// rejected with command.AlreadyUsed if it is repeated in the same externalSubjectPeriod. now is in Unix
// seconds.
func ExternalSubjectRecord(tenant, subject string, now int64) *command.Consume {
	period := now / externalSubjectPeriod
	expiresAt := (period + 2) * externalSubjectPeriod
	return &command.Consume{Tenant: tenant, ValueKind: externalSubjectKind, Id: externalSubjectID(subject, period), ExpiresAt: expiresAt}
}

func externalSubjectID(subject string, period int64) string {
	sum := sha256.Sum256([]byte(subject))
	return base64.RawURLEncoding.EncodeToString(sum[:]) + " " + strconv.FormatInt(period, 10)
}

// IsKnownExternalSubject reports whether a subject from an external issuer has received tokens, which
// tells it from a typo.
func IsKnownExternalSubject(v *state.View, tenant, subject string) (bool, error) {
	if issuer, err := v.IssuerOfSubject(tenant, subject); issuer != "" || err != nil {
		return err == nil, err
	}
	now := v.Clock() / 1000 / externalSubjectPeriod
	for _, period := range [...]int64{now, now - 1, now + 1} { // a node's clock may be ahead
		if known, err := v.IsConsumed(tenant, externalSubjectKind, externalSubjectID(subject, period)); known || err != nil {
			return known, err
		}
	}
	return false, nil
}
