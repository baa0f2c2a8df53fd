package clients

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

const maxIDTokenClaims = 30

// CheckDefaultAudience validates the default_audience of a client, an application or a tenant, which may be
// empty. The error is a *validation.FieldError.
func CheckDefaultAudience(audience string) error {
	if audience != "" && !oauth.ValidAudience(audience) {
		return fieldErrorf("default_audience", "one name or URI without fragment is needed, in printable ASCII without spaces or quotes")
	}
	return nil
}

// CheckTyp validates the access_token_typ of a client or an API, which may be empty. The error is a
// *validation.FieldError.
func CheckTyp(typ string) error {
	if typ != "" && typ != oauth.TypAccessToken && typ != oauth.TypJWT {
		return fieldErrorf("access_token_typ", "must be at+jwt or JWT")
	}
	return nil
}

// PlainTypWarning returns the warning for setting access_token_typ to "JWT". With that typ header, an API can
// mistake an ID token for an access token (RFC 9068 §5, RFC 8725 §3.11).
func PlainTypWarning() string {
	return "access_token_typ: with JWT, the header no longer tells access tokens from ID tokens; an API that does not check aud also accepts the ID tokens of every client, so make the API check aud"
}

func (r *Registration) checkDefaultAudience() error { return CheckDefaultAudience(r.DefaultAudience) }

func (r *Registration) checkTyp() error { return CheckTyp(r.AccessTokenTyp) }

func (r *Registration) checkIDTokenClaims() error {
	const field = "id_token_claims"
	if len(r.IDTokenClaims) > maxIDTokenClaims {
		return fieldErrorf(field, "at most %d claims", maxIDTokenClaims)
	}
	for i, name := range r.IDTokenClaims {
		switch {
		case !ValidClaimName(name):
			return fieldErrorf(field, "a claim name must have 1 to %d printable ASCII characters without spaces, quotes or backslashes", maxClaimName)
		case oauth.ReservedClaim(strings.ToLower(name)):
			return fieldErrorf(field, "the claim %s is reserved and can't be set; choose another name", name)
		case slices.Contains(r.IDTokenClaims[:i], name):
			return fieldErrorf(field, "the claim %s is listed twice", name)
		}
	}
	return nil
}
