package grants

import (
	"slices"

	"github.com/keyraft/keyraft/grants/claims"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// describeToken returns what claim rules may know of the decided request.
func (x *tokenRequest) describeToken() claims.Token {
	d := &x.out
	token := claims.Token{
		View: x.in.View, Tenant: x.in.Tenant, Client: x.in.Client, Scope: d.Scope, Subject: d.Subject, Consented: d.consentedClaims,
	}
	switch {
	case d.Authorization == nil || d.SubjectClient != "":
		token.Principal = verify.PrincipalClient
	case d.user != nil:
		token.Principal = verify.PrincipalUser
		token.User = d.user
	default:
		token.Principal = verify.PrincipalWorkload
		token.User = x.in.assertedUser
	}
	return token
}

// decideClaims sets the custom claims of the tokens. Call it before consuming a single-use grant such as an
// authorization code, so that an error leaves the grant usable.
func (x *tokenRequest) decideClaims() (err error) {
	d, token := &x.out, x.describeToken()
	x.userinfoClaims = nil // a request can be decided twice
	if d.Only != FrontID {
		x.customClaims, err = token.AccessToken(d.Authorization.GetAttributes())
	}
	if x.isSandbox { // or a service without a gateway would take it for production
		x.customClaims = append(slices.Clip(x.customClaims), tokens.Claim{Name: "key_type", JSON: []byte(`"SANDBOX"`)})
	}
	if err != nil || !d.isLogin() {
		return err
	}

	released, err := x.releaseClaims()
	if err != nil || d.Only == FrontToken {
		return err
	}
	x.idClaims, err = token.IDToken(released)
	return err
}
