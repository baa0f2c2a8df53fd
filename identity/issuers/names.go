package issuers

import (
	"crypto"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
)

// maxRecordsOfIssuer limits the enabled records with one iss, because a forged token is tried against all of them.
const maxRecordsOfIssuer = 64

// recordName cannot look like a URL, nor hold the # of a qualified subject.
var recordName = lazyregexp.New(`^[A-Za-z0-9][\w.-]{0,63}$`)

// CheckName validates the name of a trusted issuer's record. The error is a *validation.FieldError.
func CheckName(v *state.View, i *state.TrustedIssuer) error {
	exists := v.TrustedIssuer(i.GetTenant(), i.RecordName()) != nil
	managed := v.KeyManagerOf(i.GetTenant(), i.RecordName()) != nil
	switch {
	case i.GetName() == "":
	case !recordName.MatchString(i.GetName()):
		return validation.Errorf("name", "1 to 64 letters, digits, dots, hyphens and underscores, or the same as issuer")
	case i.GetKind() != KindJWT:
		return validation.Errorf("name", "a SAML issuer goes by its entity ID; leave the name out")
	case managed && !exists:
		return validation.Errorf("name", "it is the issuer of a key manager; choose another name")
	}
	return nil
}

// WithSameIssuer returns the other enabled records for the JWTs with the iss of i.
func WithSameIssuer(v *state.View, i *state.TrustedIssuer) []*state.TrustedIssuer {
	return slices.DeleteFunc(v.TrustedIssuersOf(i.GetTenant(), i.GetIssuer()), func(other *state.TrustedIssuer) bool {
		return TakesNoJWTs(other) || other.RecordName() == i.RecordName()
	})
}

// CheckSameIssuer refuses a record that visibly has the keys of another one with its iss, since the tokens of both
// would then be refused. It fetches nothing. now is in Unix seconds. The error is a *validation.FieldError.
func CheckSameIssuer(v *state.View, i *state.TrustedIssuer, now int64) error {
	if TakesNoJWTs(i) {
		return nil
	}
	others := WithSameIssuer(v, i)
	if len(others) >= maxRecordsOfIssuer {
		return validation.Errorf("issuer", "at most %d enabled records may have one issuer; give further clusters their own", maxRecordsOfIssuer)
	}
	own, _ := storedKeys(i, now) // empty if they are fetched
	for _, other := range others {
		theirs, _ := storedKeys(other, now)
		if i.GetJwksUri() != "" && i.GetJwksUri() == other.GetJwksUri() || CountCommonKeys(own.Keys, theirs.Keys) > 0 {
			return validation.Errorf("jwks_uri", "%s has the same issuer and keys, so their tokens cannot be told apart; give this one its own keys, or disable the other", other.RecordName())
		}
	}
	return nil
}

// CountCommonKeys returns how many of the keys are also among the others, under any kid.
func CountCommonKeys(keys, others []verify.Key) (count int) {
	for _, key := range keys {
		public, ok := key.Public.(interface{ Equal(crypto.PublicKey) bool })
		if ok && slices.ContainsFunc(others, func(other verify.Key) bool { return public.Equal(other.Public) }) {
			count++
		}
	}
	return count
}

// TakesNoJWTs reports whether the record is disabled or for SAML.
func TakesNoJWTs(i *state.TrustedIssuer) bool { return i.GetDisabled() || i.GetKind() != KindJWT }
