package grants

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// assertionSkew is the allowed clock skew for assertions, in seconds.
const assertionSkew = 60

// maxSubject is the maximum length of an assertion's subject, in bytes (OpenID Connect Core §2).
const maxSubject = 255

// assertions validates JWTs from trusted issuers. It is safe for concurrent use.
type assertions struct {
	keys         *issuers.Keys
	signatures   *verify.SignatureCache // a workload presents the same JWT until it expires
	now          func() time.Time
	tokenPath    string
	ownIssuer    func(v *state.View, tenant string) (string, error)
	onOpenIssuer func(tenant, issuer string) // optional; see Config.OnOpenIssuer

	checkExternal      func(v *state.View, tenant string, claims *verify.Claims, now int64) error // optional; see Config
	introspectExternal func(ctx context.Context, v *state.View, tenant string, m *state.KeyManager, token string) (*verify.Claims, error)
	readClaims         claimsReader // optional
}

func newAssertions(cfg *Config) *assertions {
	return &assertions{
		keys: &issuers.Keys{Access: cfg.IssuerAccess, Remote: verify.RemoteSets{
			Failed: cfg.KeysFailed, Skipped: cfg.KeySkipped, Now: cfg.Now, Archive: cfg.KeyArchive,
		}},
		now: cfg.Now, tokenPath: cfg.TokenPath, ownIssuer: cfg.Keys.Issuer, onOpenIssuer: cfg.OnOpenIssuer,
		checkExternal: cfg.CheckExternal, readClaims: cfg.ReadExternal, introspectExternal: cfg.IntrospectExternal,
		signatures: verify.NewSignatureCache(),
	}
}

// assertion is a validated assertion from a trusted issuer.
type assertion struct {
	issuer   *state.TrustedIssuer
	claims   *verify.Claims             // nil for SAML
	fields   map[string]json.RawMessage // all claims or attributes by name
	issuedAt int64                      // Unix seconds; 0 if unknown
	expires  int64                      // Unix seconds
	use      OneTime                    // zero if the assertion may be used again

	introspected *verify.Claims // what its key manager has said of it, if that was asked

	candidates []*state.TrustedIssuer // the records among which issuer was found
	text       string                 // the JWT, if it has named the request's client

	isLogin bool                     // a SAML provider issued it to an application, not to the token endpoint
	own     *federation.OwnAssertion // set if that provider is the tenant itself

	samlLoginAt int64 // AuthnInstant in Unix seconds, or 0

	// resolveSubject fills in the following fields.
	subject      string      // as its issuer names it
	sub          string      // as a new token names it, unless it is a local user; see chooseSubject
	ownsSub      bool        // sub is recorded for its issuer
	user         *state.User // the subject's local user; nil unless the issuer maps subjects to users
	client       string      // the request's client, if that is the subject; see mayNameClient
	mappedClaims []*state.Attribute
	roles        []string // roles from the issuer, for a subject that is not a local user
	mappedRoles  []string // those of roles that its role_mapping gives

	limit func(scope string) bool // set if it is a key manager's token with scopes of its own
	offer *mcpOffer               // further scopes for the client; set only for an ID-JAG
}

// grantKind returns the token type that a JWT declares, and whether the JWT may be used as an authorization
// grant (RFC 7523 §2.1). It may if it declares no type or that of a grant (RFC 8725 §3.11).
func grantKind(c *verify.Claims) (verify.Kind, bool) {
	kind := c.StatedKind()
	return kind, kind == verify.Unknown || kind == verify.AuthorizationGrant
}

// subjectKind returns a function that classifies an external JWT in a token exchange, for example as an ID
// token. The function also reports whether that kind is acceptable for the token type named in the request.
func subjectKind(as oauth.TokenType) func(c *verify.Claims) (verify.Kind, bool) {
	return func(c *verify.Claims) (verify.Kind, bool) {
		kind := c.Kind()
		if as == oauth.TypeAccessToken {
			return kind, kind == verify.AccessToken
		}
		if kind == verify.ClientAssertion && as == oauth.TypeJWT { // it may name its client; see readExternal
			return kind, c.StatedKind() == verify.Unknown
		}
		return kind, kind == verify.Unknown || kind == verify.IDToken ||
			kind == verify.AccessToken && as == oauth.TypeJWT
	}
}

// issuerLookup finds the records for an iss among those that a tenant trusts for a particular purpose.
type issuerLookup func(v *state.View, tenant, issuer string) []*state.TrustedIssuer

// jwtUse holds the validation settings for one use of an external issuer's JWT: as an authorization grant, as
// a client assertion, or as input to a token exchange.
type jwtUse struct {
	findIssuer issuerLookup
	fits       func(*verify.Claims) (verify.Kind, bool) // checks the JWT's kind
	code       oauth.Code                               // of the error for an invalid JWT
}

// read validates a JWT assertion for the request's client, and resolves its subject.
func (a *assertions) read(ctx context.Context, in *Input, text string, use jwtUse) (*assertion, error) {
	x, err := a.verifyOnce(ctx, in, text, use)
	if err != nil {
		return nil, err
	}
	if err := checkPossession(x.claims.Bound, x.claims.JKT, x.claims.X5T, in, use.code); err != nil {
		return nil, err
	}
	if err := a.resolveSubject(in, x, use.code); err != nil {
		return nil, err
	}
	if err := a.askKeyManager(ctx, in.View, in.Tenant.GetId(), text, x, use.code); err != nil {
		return nil, err
	}
	if x.user != nil && a.standsForClient(in, x) { // its developer may have chosen the name
		return nil, use.code.With("it stands for a client, but its issuer is trusted here only for users (map_to_user)")
	}
	if x.introspected == nil {
		return x, nil
	}
	return x, checkPossession(x.introspected.Bound, x.introspected.JKT, x.introspected.X5T, in, use.code)
}

// askKeyManager introspects the JWT in text if its issuer is a key manager that does not go by signatures alone. Such a server
// answers only for access tokens, so a trusted issuer's JWTs that declare another type pass without that.
func (a *assertions) askKeyManager(ctx context.Context, v *state.View, tenant, text string, x *assertion, code oauth.Code) (err error) {
	issuer := x.issuer.GetIssuer()
	m := v.KeyManagerOf(tenant, issuer)
	if !m.GetIntrospect() || v.HasTrustedIssuer(tenant, issuer) && !x.mayBeAccessToken() {
		return nil
	}
	if a.introspectExternal != nil {
		if x.introspected, err = a.introspectExternal(ctx, v, tenant, m, text); err != nil {
			return oauth.TemporarilyUnavailable.With("the presented token's key manager cannot be asked about it; try again").WithRetryAfter(1)
		}
	}
	if x.introspected != nil && x.introspected.Expires != 0 {
		x.expires = min(x.expires, x.introspected.Expires)
	}
	now := max(a.now().Unix(), v.Clock()/1000)
	if x.introspected == nil || x.expires <= now || x.introspected.NotBefore > now+assertionSkew {
		if v.HasTrustedIssuer(tenant, issuer) {
			return code.Withf("it is not active at its key manager, or was revoked; its issuer is also the key manager %s, "+
				"which is asked about each JWT unless it has self_validate_jwt", m.GetName())
		}
		return code.With("it is not active at its key manager, or was revoked; get a new token from its issuer")
	}
	return nil
}

// namesActors reports whether the JWT is delegated, or says to whom it may be. Only a token exchange honours that.
func (x *assertion) namesActors() bool {
	return x.findLimit("act") != nil || x.findLimit("may_act") != nil
}

// findLimit returns a claim that restricts the use of the JWT, or nil if it is absent or empty.
// Its key manager may tell it only in the introspection response (RFC 8693 §4, RFC 9396 §9.2).
func (x *assertion) findLimit(name string) json.RawMessage {
	values := []json.RawMessage{x.fields[name]}
	if x.introspected != nil {
		told, _ := jsonField(x.introspected.Raw, name) // it has been parsed before
		values = append(values, told)
	}

	for _, value := range values {
		text := strings.Join(strings.Fields(string(value)), "")
		emptyList := name == "authorization_details" && text == "[]"
		if text != "" && text != "null" && !emptyList {
			return value
		}
	}
	return nil
}

// mayBeAccessToken reports whether a gateway might take the JWT for an access token, if its issuer is a key manager.
func (x *assertion) mayBeAccessToken() bool {
	kind := x.claims.StatedKind()
	return kind == verify.AccessToken || kind == verify.Unknown
}

// verifyOnce parses a JWT and calls verifyJWT, unless the request has done so against the same records to find
// its client.
func (a *assertions) verifyOnce(ctx context.Context, in *Input, text string, use jwtUse) (*assertion, error) {
	if x := in.namedBy; x != nil && x.text == text {
		if records, err := findJWTIssuers(in.View, in.Tenant.GetId(), x.claims, use); err == nil && slices.Equal(records, x.candidates) {
			return new(*x), nil // the same JWT may be both subject and actor
		}
	}
	t, err := parseJWT(text, use.code)
	if err != nil {
		return nil, err
	}
	return a.verifyJWT(ctx, in.View, in.Tenant.GetId(), t, use)
}

// parseJWT reads an outside JWT without verifying it. Its error has the given code.
func parseJWT(text string, code oauth.Code) (*verify.Token, error) {
	t, err := verify.Parse(text)
	if err != nil || t.Claims.Subject == "" {
		if claim := clients.FindEmptyClaim(text); claim != "" {
			return nil, code.Withf("the JWT's claim %s is empty; have its issuer fill it in", claim)
		}
	}
	if err != nil {
		return nil, code.Withf("it is not a signed JWT in compact form: %s", err)
	}
	return t, nil
}

// issuerOf returns the identifier under which the issuer of a JWT is trusted. A SPIFFE JWT-SVID needs no iss;
// its issuer is then the trust domain of its subject, such as spiffe://example.org.
func issuerOf(c *verify.Claims) string {
	const scheme = "spiffe://"
	if path, ok := strings.CutPrefix(c.Subject, scheme); ok && c.Issuer == "" {
		domain, _, _ := strings.Cut(path, "/")
		return scheme + domain
	}
	return c.Issuer
}

// verifyJWT performs the checks of a JWT assertion that do not depend on the client (RFC 7523 §3, RFC 8725).
// It checks the issuer, token type, signature, audience, times and revocation, and the claim values that the
// issuer's bound_claims setting requires.
func (a *assertions) verifyJWT(ctx context.Context, v *state.View, tenant string, t *verify.Token, use jwtUse) (*assertion, error) {
	ownIssuer, err := a.ownIssuer(v, tenant)
	if err != nil {
		return nil, err
	}
	if use.code == oauth.InvalidGrant && t.Claims.Issuer == ownIssuer && !t.Claims.IsIDJAG() {
		return nil, use.code.With("this tenant has issued it, so it is no assertion; to trade it for another token, use token exchange")
	}

	records, err := findJWTIssuers(v, tenant, &t.Claims, use)
	if err != nil {
		return nil, err
	}

	now := max(a.now().Unix(), v.Clock()/1000)
	t.UseCache(a.signatures)
	issuer, err := a.keys.FindSigner(ctx, v, records, t, now, use.code)
	if expected, ok := errors.AsType[issuers.OtherAlgError](err); ok {
		return nil, use.code.Withf("it is signed with %s, but its issuer's key is registered for %s; sign with that, or give the issuer a key set in which the key has the other alg", t.Header.Alg, string(expected))
	}
	if err != nil {
		return nil, err
	}

	life := firstPositive(issuer.GetMaxLife(), state.DefaultAssertionLifetime)
	audiences := append([]string{ownIssuer, oauth.EndpointURL(ownIssuer, a.tokenPath)}, issuer.GetAudiences()...)
	exceedsAnyLimit := t.Claims.Expires-cmp.Or(t.Claims.IssuedAt, now+assertionSkew) > state.MaxAssertionLifetime
	switch err := t.Check(verify.Expect{Audience: audiences, Now: now, Skew: assertionSkew, MaxLife: life}); {
	case errors.Is(err, verify.ErrLifetime) && exceedsAnyLimit:
		return nil, use.code.Withf("%v; shorten the token's life, since no issuer's may exceed a day", err)
	case errors.Is(err, verify.ErrLifetime):
		return nil, use.code.Withf("%v; shorten the token's life, or ask the tenant's administrator to raise the issuer's max_lifetime", err)
	case err != nil:
		return nil, use.code.Withf("%s", err)
	case t.Claims.Expires <= now: // the new token ends with this JWT, so the allowed clock skew cannot help
		return nil, use.code.Withf("%v; get a new one", verify.ErrExpired)
	}

	if a.checkExternal != nil {
		if err := a.checkExternal(v, tenant, &t.Claims, now); err != nil {
			return nil, use.code.Withf("%s", err)
		}
	}

	x := &assertion{issuer: issuer, candidates: records, claims: &t.Claims, issuedAt: t.Claims.IssuedAt, expires: t.Claims.Expires}
	if err := json.Unmarshal([]byte(t.Claims.Raw), &x.fields); err != nil {
		return nil, use.code.With("its payload is not a JSON object")
	}
	if err := x.checkBoundClaims(use.code); err != nil {
		return nil, err
	}
	if err := x.checkNotClientAssertion(v, use.code); err != nil {
		return nil, err
	}
	return x, x.limitToOneUse(v, life, use.code)
}

// findJWTIssuers returns the records of the issuer that an unverified JWT names. It fails if the issuer
// is unknown or disabled. It also fails if `use` does not accept this kind of JWT, such as an ID token.
func findJWTIssuers(v *state.View, tenant string, c *verify.Claims, use jwtUse) ([]*state.TrustedIssuer, error) {
	name := issuerOf(c)
	if name == "" {
		return nil, errNoIssuer(use.code)
	}
	records := slices.DeleteFunc(use.findIssuer(v, tenant, name), issuers.TakesNoJWTs)
	if !c.IsIDJAG() { // trusting such an issuer would not help
		if err := checkOutsideIssuer(v, name, use.code); err != nil {
			return nil, err
		}
	}
	if len(records) == 0 {
		return nil, use.code.With("its issuer is not trusted here; ask the tenant's administrator")
	}
	if kind, ok := use.fits(c); !ok {
		if kind == verify.Unknown {
			return nil, use.code.With("it is not marked as an access token; send it with the type urn:ietf:params:oauth:token-type:jwt")
		}
		return nil, use.code.Withf("it was made for another use: it is marked as %s", kind)
	}
	return records, nil
}

func errNoIssuer(code oauth.Code) error {
	return code.With("the JWT has no iss claim, so its issuer is unknown; configure the issuer to name itself (in Nomad, set oidc_issuer)")
}

// limitToOneUse handles issuers whose JWTs may be used only once. It stores the JWT's jti in x.use, to be
// marked as used later. It returns an error with the given code if the JWT has no jti, or was issued before a
// recent restore from backup. life is the issuer's longest JWT lifetime in seconds.
func (x *assertion) limitToOneUse(v *state.View, life int64, code oauth.Code) error {
	switch {
	case !x.issuer.GetOneTime():
		return nil
	case x.claims.JTI == "":
		return code.With("it has no jti, and its issuer's tokens are accepted only once (one_time); have the issuer add a jti")
	case clients.IssuedBeforeRestore(v, x.claims.IssuedAt, life):
		return code.With("it may have been used before the last restore of this cluster; get a new one")
	}
	// By iss and not by record, so that a used JWT stays used when its issuer gets a record with another name.
	id := seal.Fingerprint(x.issuer.GetIssuer(), "jti", x.claims.JTI)
	x.use = OneTime{Kind: grantAssertion, ID: id, ExpiresAt: x.expires + assertionSkew}
	return nil
}

// checkPossession verifies that the request uses the DPoP key (jkt) or certificate (x5t) to which a token is
// bound (RFC 9449 §5, RFC 8705 §3). bound is false for a bearer token, which always passes. Errors have the
// given OAuth error code.
func checkPossession(bound bool, jkt, x5t string, in *Input, code oauth.Code) error {
	switch {
	case !bound:
		return nil
	case jkt == "" && x5t == "":
		return code.With("it is bound in a way that can't be checked here")
	case jkt != "" && jkt != in.Binding.JKT:
		return code.With("it is bound to a DPoP key; send a proof of that key in the DPoP header")
	case x5t != "" && x5t != in.Binding.X5T:
		return code.With("it is bound to a client certificate; use a connection with that certificate and a client registered for certificate-bound tokens")
	}
	return nil
}

// resolveSubject sets the subject, user, roles and mapped claims in out from the claims of a JWT assertion.
// Unless the issuer maps subjects to users, it rejects a subject that matches a local user or another
// client, to prevent impersonation. Validation errors use the given OAuth error code.
func (a *assertions) resolveSubject(in *Input, out *assertion, code oauth.Code) error {
	if err := a.checkClient(in, out, code); err != nil {
		return err
	}
	in.assertions = append(in.assertions, out)

	claims := out.fields
	for _, m := range out.issuer.GetClaimMapping() {
		value := oauth.FindClaim(claims, m.GetRemote())
		if value == nil || string(value) == "null" {
			continue
		}
		if !oauth.ReservedClaim(strings.ToLower(m.GetLocal())) && !isUnverifiedEmail(out.issuer, claims, m.GetRemote()) {
			out.mappedClaims = append(out.mappedClaims, &state.Attribute{Name: m.GetLocal(), Json: value})
		}
	}

	if out.own != nil {
		out.user = out.own.User
		return nil
	}

	claim := cmp.Or(out.issuer.GetSubjectClaim(), "sub")
	if json.Unmarshal(oauth.FindClaim(claims, claim), &out.subject) != nil || !isValidSubject(out.subject) {
		return code.Withf("its %.100s is missing, longer than %d bytes, or contains control characters", claim, maxSubject)
	}
	if isUnverifiedEmail(out.issuer, claims, claim) {
		return code.With("its subject is the e-mail address in the claim email, which the issuer has not verified (email_verified)")
	}

	tenant := in.Tenant.GetId()
	if claim := out.issuer.GetRolesClaim(); claim != "" && !isUnverifiedEmail(out.issuer, claims, claim) {
		out.mappedRoles, out.roles = identity.MapExternalRoles(oauth.FindClaim(claims, claim), out.issuer)
		out.roles = slices.Concat(out.mappedRoles, out.roles)
	}

	if out.subject == in.Client.GetId() && out.mayNameClient(in.View, out.subject) {
		out.client = out.subject
		out.sub = out.subject
		out.ownsSub = true
		return nil
	}
	if !out.issuer.GetMapToUser() {
		return out.chooseSubject(in.View, code)
	}

	key, err := identity.FoldName(out.subject)
	if err != nil {
		return errUnknownSubject(code)
	}
	user, err := in.View.UserByName(tenant, key)
	switch {
	case err != nil:
		return err
	case user == nil, user.GetUsername() != out.subject: // otherwise two subjects would map to one user
		return errUnknownSubject(code)
	}
	out.user = user
	return nil
}

// isUnverifiedEmail reports whether claim is an email address that the issuer has not verified. Such an
// address must not identify a user (OpenID Connect Core §5.7). SAML has no standard verification flag, so a
// mapped attribute counts as verified by default.
func isUnverifiedEmail(issuer *state.TrustedIssuer, claims map[string]json.RawMessage, claim string) bool {
	status := oauth.StatusOfEmail(claims, claim)
	return status == oauth.EmailUnverified || status == oauth.EmailUnmarked && issuer.GetKind() != issuers.KindSAML
}

// checkBoundClaims checks that the claims have the values that the issuer's bound_claims setting requires.
func (x *assertion) checkBoundClaims(code oauth.Code) error {
	if name := clients.UnmetClaim(x.issuer.GetBoundClaims(), x.fields); name != "" {
		return code.Withf("its issuer is trusted here only with certain values of %.100s (bound_claims); ask the tenant's administrator", name)
	}
	return nil
}

// checkClient checks that the assertion's issuer allows the request's client, and every agent above it. Public and
// self-registered clients face one more rule for public issuers such as GitHub Actions: the issuer's record must
// restrict the accepted tokens by their claims (bound_claims).
func (a *assertions) checkClient(in *Input, x *assertion, code oauth.Code) error {
	refuses := func(id string) bool { return !x.allowsClient(id) }
	if refuses(in.Client.GetId()) || slices.ContainsFunc(in.Client.GetAgent().GetAncestors(), refuses) {
		return code.With("its issuer is not trusted for this client; ask the tenant's administrator")
	}
	if issuers.OpenIssuer(x.issuer) == nil {
		return nil
	}
	if a.onOpenIssuer != nil {
		a.onOpenIssuer(x.issuer.GetTenant(), x.issuer.GetIssuer())
	}
	if in.isPublic() || in.Client.GetSelfRegistered() {
		return errOpenIssuer(code)
	}
	return nil
}

func errOpenIssuer(code oauth.Code) error {
	return code.With("its issuer signs tokens for all of its customers, and no condition limits which are accepted (bound_claims); ask the tenant's administrator")
}

func errUnknownSubject(code oauth.Code) error {
	return code.With("its subject does not exactly match a user who may sign in")
}

func isValidSubject(s string) bool {
	return s != "" && len(s) <= maxSubject && utf8.ValidString(s) &&
		!strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f })
}

// scopeRequest returns the request for what the client, the subject and the assertion's issuer allow. If the subject is not
// a local user, its roles are those that the issuer asserted.
func (x *assertion) scopeRequest(in *Input) *scopeRequest {
	r := scopesForClient(in)
	if x.client == "" {
		in.assertedUser = x.holder(in)
		r = scopesForUser(in.View, in.Tenant, in.Client, in.assertedUser)
		r.Offer = x.offer.scopes()
	} else if !mayActForItself(in.Tenant, in.Client) { // it was given Keyraft's own scopes for the administrators who use it
		r.limitTo(func(scope string) bool { return !hasOwnScope(scope) })
	}
	allowed := x.issuer.GetScopes()
	r.limitTo(func(scope string) bool {
		return scope != "offline_access" && (len(allowed) == 0 || slices.Contains(allowed, scope))
	})
	return &r
}

// holder returns the assertion's local user. If there is none, it returns a user with the asserted roles.
func (x *assertion) holder(in *Input) *state.User {
	if x.user != nil {
		return x.user
	}
	return &state.User{Tenant: in.Tenant.GetId(), Roles: x.roles, StoreRoles: x.roles, MappedRoles: x.mappedRoles}
}
