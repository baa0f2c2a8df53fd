package grants

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// grantAssertion is the label under which a used JWT from a trusted external issuer is recorded, to prevent
// replay. JWTs for client authentication have a different label.
const grantAssertion = "grant assertion"

// asGrant holds the validation rules for a JWT that is presented as an authorization grant (RFC 7523 §2.1).
var asGrant = jwtUse{findIssuer: (*state.View).TrustedIssuersOf, fits: grantKind, code: oauth.InvalidGrant}

// jwtBearer implements the JWT bearer grant (RFC 7523 §2.1). It accepts an assertion of a trusted issuer for as
// long as the assertion is valid, unless the issuer is one_time. It issues no refresh token; the client must
// present an assertion again instead (RFC 7521 §4.1). An identity provider's login assertion has rules of its own.
type jwtBearer struct {
	assertions *assertions
	subject    SubjectFunc
	sealer     *tokens.Sealer
	cfg        *Config
}

func (jwtBearer) Type() oauth.GrantType { return oauth.GrantJWTBearer }

// Freshness makes the JWT bearer grant read the cluster's latest state, so that disabling a trusted issuer
// takes effect immediately.
func (jwtBearer) Freshness() state.Freshness { return state.Linearizable }

// Authorize validates the JWT assertion. The access token expires no later than the assertion. It returns
// invalid_request if the assertion is missing, invalid_grant, invalid_scope, unauthorized_client, or
// temporarily_unavailable if the issuer's keys cannot be fetched.
func (g jwtBearer) Authorize(ctx context.Context, in *Input, out *Decision) error {
	text := in.Form.Get("assertion")
	if text == "" {
		return oauth.InvalidRequest.With("assertion is missing")
	}
	if t := g.findLogin(in, text); t != nil {
		login, err := g.cfg.Logins.VerifyLoginJWT(ctx, in.View, g.cfg.presenterOf(in), t)
		if err != nil {
			return err
		}
		return g.cfg.authorizeLogin(ctx, in, login, out)
	}
	if in.notRegistered != nil {
		return oauth.InvalidGrant.With("this client may present only login assertions, which have the header typ login-assertion+jwt").
			Becausef("%v", in.notRegistered)
	}

	x, err := g.assertions.read(ctx, in, text, asGrantOrIDJAG)
	if err != nil {
		return err
	}

	// Anybody can publish a document, so an administrator must have chosen this client.
	if in.Client.HasDocument() && (!x.claims.IsIDJAG() || !isNamedByIssuer(in, x)) {
		return oauth.UnauthorizedClient.With("a client by document can present only ID-JAGs, and only if the trusted issuer lists it in clients; ask the tenant's administrator")
	}
	if x.claims.IsIDJAG() && x.findLimit("may_act") == nil { // it keeps act
		return g.authorizeIDJAG(in, x, out)
	}
	if x.namesActors() {
		return oauth.InvalidGrant.With("this grant would drop the claims act and may_act; use a token exchange")
	}

	foreign, keys, err := findForeignKeys(g.assertions.readClaims, in, x, oauth.InvalidGrant)
	if err != nil {
		return err
	}
	if foreign != "" && x.mayBeAccessToken() { // or else this grant would give more for it than an exchange
		if x.findLimit("authorization_details") != nil {
			return oauth.InvalidGrant.With("this grant would drop the token's authorization_details; use a token exchange")
		}
		if scope, isUnlimited := g.assertions.readScope(in, x); !isUnlimited {
			x.limit = func(name string) bool { return hasScope(scope, name) }
		}
	}
	return x.authorize(in, out, g.subject, keys)
}

// findLogin returns the unverified JWT in text if it is a login assertion. It spares workloads the parsing where there can be none.
func (g jwtBearer) findLogin(in *Input, text string) *verify.Token {
	if g.cfg.Logins == nil || len(in.View.IdentityProviders(in.Tenant.GetId())) == 0 {
		return nil
	}
	return federation.ParseLoginJWT(text)
}

func (g jwtBearer) verifyWithoutClient(ctx context.Context, v *state.View, tenant string, form Form) (*assertion, error) {
	return g.assertions.verifyIfClientNamed(ctx, v, tenant, form.Get("assertion"), asGrant)
}

// authorize sets the subject, scope and expiry limit in out from the verified assertion of a JWT or SAML
// bearer grant. keys is the result of findForeignKeys, or nil.
func (x *assertion) authorize(in *Input, out *Decision, subject SubjectFunc, keys foreignKeys) (err error) {
	if _, err := narrowDetails(in, nil); err != nil { // no user has approved any details
		return err
	}
	scopes := x.scopeRequest(in)
	scopes.limitToKeys(keys)
	if x.limit != nil {
		scopes.limitTo(x.limit)
	}
	if out.Scope, err = scopes.decide(in.Scope); err != nil {
		return err
	}
	if out.Authorization, err = x.newAuthorization(in, subject); err != nil {
		return err
	}
	out.Subject = out.Authorization.GetSubject()
	out.AssertedBy = x.issuer
	out.isLimited = len(x.issuer.GetScopes()) > 0 || x.limit != nil || len(keys) > 0
	out.SubjectClient = x.client
	out.PreAuthenticated = true
	out.Use = x.use
	out.Until = x.expires // RFC 7521 §4.1
	return nil
}

// newAuthorization returns the subject and mapped claims for the tokens issued for this assertion. For a
// local user, it calls the `subject` function to get the sub claim that the requesting client sees.
func (x *assertion) newAuthorization(in *Input, subject SubjectFunc) (*state.Authorization, error) {
	a := &state.Authorization{Subject: x.sub, Attributes: x.mappedClaims}
	if x.user == nil {
		return a, nil
	}
	a.User = x.user.GetId()
	return a, subject.setSubject(a, in, a.GetUser())
}
