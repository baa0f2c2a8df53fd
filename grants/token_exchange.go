package grants

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// tokenExchange implements token exchange (RFC 8693) for this server's tokens and for JWTs of trusted
// issuers. The new token never expires later than the subject token, and has more rights only by a hop. Revoking the subject
// or actor token also revokes the new token (ADR 2). The client's registration controls what the client may
// exchange and whether it may impersonate the subject.
type tokenExchange struct {
	assertions *assertions
	tokens     *tokens.Introspector
	cfg        *Config
}

func (tokenExchange) Type() oauth.GrantType { return oauth.GrantTokenExchange }

// Freshness returns Linearizable, so that a token just revoked on another node cannot be exchanged.
func (tokenExchange) Freshness() state.Freshness { return state.Linearizable }

// presentedToken is a validated subject or actor token of a token exchange.
type presentedToken struct {
	subject string // its sub
	issuer  string // empty for this server
	client  string // client it was issued to; empty for an external token, unless that names the client
	act     []byte // existing act claim
	expires int64  // seconds

	local     *tokens.TokenInfo // nil for external tokens
	external  *assertion        // nil for this server's tokens
	isIDToken bool              // an ID token carries the limits of its grant
	audience  []string          // what it can pass on; nil for an external token, and if an ID token's grant named none
	routes    []hopRoute        // the hops by which a subject token is exchanged, if any

	// Of an external token; see readScope.
	scope       string
	isUnlimited bool
}

// Authorize validates a token exchange request. It returns invalid_request for an invalid subject or actor
// token (RFC 8693 §2.2.2), invalid_scope, invalid_target or unauthorized_client.
func (g tokenExchange) Authorize(ctx context.Context, in *Input, out *Decision) error {
	if in.isPublic() && !presentsTrustedJWT(in) {
		return oauth.UnauthorizedClient.With("without client authentication, only the JWT of a trusted issuer can be exchanged, and without an actor_token")
	}
	issued, err := requestedType(in)
	if err != nil {
		return err
	}
	if in.Form.Get("subject_token_type") == typeAPIKey {
		if in.notRegistered != nil {
			return errOnlyHops
		}
		out.IssuedTokenType = issued
		return exchangeAPIKey(in, g.cfg.nowUnix(in.View), out)
	}

	s, err := g.readPresented(ctx, in, "subject")
	if err != nil {
		return err
	}
	var actor *presentedToken
	var actorUser *state.User
	if in.Form.Get("actor_token") != "" || in.Form.Get("actor_token_type") != "" {
		if actor, err = g.readPresented(ctx, in, "actor"); err != nil {
			return err
		}
		if actorUser, err = g.checkActor(ctx, in, actor); err != nil {
			return err
		}
	}

	user, err := g.setAuthorization(in, s, out)
	if err != nil {
		return err
	}
	if out.Authorization.Act, err = buildActClaim(in, s, actor); err != nil {
		return err
	}

	if err := g.setScopeAndAudience(in, s, user, out); err != nil {
		return err
	}

	out.passesOn = !isOwnWorkloadJWT(in, s)
	out.choosesAudience = s.audience == nil || s.isIDToken
	out.isHandedOver = s.client != in.Client.GetId()
	if err := narrowForAgents(in, s, actor, out); err != nil {
		return err
	}
	out.skipsConsent = out.skipsConsent || out.hops != nil

	out.Subject = out.Authorization.GetSubject()
	out.PreAuthenticated = true
	out.IssuedTokenType = issued
	out.Until = s.expires
	if out.Use, err = findOneTimeToken(s, actor); err != nil {
		return err
	}
	if actor != nil {
		out.Until = min(out.Until, actor.expires)
		out.outsideActor = actor.external
		out.actingPerson = g.findActingPerson(in, s, actor, user, actorUser)
	}

	if s.local != nil {
		out.Grant = s.local.Grant
		out.Root = s.local.Root
		if out.Root == "" { // stays empty for an ID token, which has no jti
			out.Root = s.local.JTI
		}
		if out.RootClient = s.local.RootClient; out.RootClient == "" && s.local.ClientID != in.Client.GetId() {
			out.RootClient = s.local.ClientID
		}
	}

	for _, parent := range [...]*presentedToken{s, actor} {
		if parent != nil && parent.local != nil {
			out.parents = append(out.parents, &parent.local.Claims)
		}
	}
	if s.local != nil && s.isIDToken {
		out.head = s.local.Head
		out.Authorization.Resources = s.audience
		out.Authorization.SkippedConsent = s.local.SkippedConsent
	}
	return nil
}

// setScopeAndAudience decides what the new token is for. user is that of the subject token s, or nil.
func (g tokenExchange) setScopeAndAudience(in *Input, s *presentedToken, user *state.User, out *Decision) (err error) {
	if s.routes != nil {
		return takeHops(in, s.routes, user, out)
	}

	var keys foreignKeys
	if out.RootClient, keys, err = findForeignKeys(g.assertions.readClaims, in, s.external, oauth.InvalidRequest); err != nil {
		return err
	}
	if out.Scope, err = exchangedScope(in, s, user, keys); err != nil {
		return err
	}
	out.Audience, err = exchangedAudience(in, s)
	return err
}

func (g tokenExchange) verifyWithoutClient(ctx context.Context, v *state.View, tenant string, form Form) (*assertion, error) {
	fits := subjectKind(oauth.TokenType(form.Get("subject_token_type")))
	use := jwtUse{findIssuer: (*state.View).TrustedIssuersOf, fits: fits, code: oauth.InvalidRequest}
	return g.assertions.verifyIfClientNamed(ctx, v, tenant, form.Get("subject_token"), use)
}

// presentsTrustedJWT reports whether a token exchange has no actor token, and its subject token is a JWT
// whose iss is a trusted external issuer. It does not verify the JWT. Like the JWT bearer grant, such an
// exchange needs no client authentication. Exchanging a token from this server or a key manager does need it,
// so that a stolen token alone is not enough.
func presentsTrustedJWT(in *Input) bool {
	t, err := verify.Parse(in.Form.Get("subject_token"))
	if err != nil || in.Form.Get("actor_token") != "" {
		return false
	}
	_, isOwn := tokens.TenantOf(in.View, t.Claims.Issuer)
	trusted := in.View.HasTrustedIssuer(in.Tenant.GetId(), issuerOf(&t.Claims))
	return trusted && !isOwn
}

// findOneTimeToken returns the record that marks the subject token or the actor token as used. The record is
// zero unless one of them comes from an issuer whose tokens are single-use (the one_time setting). It fails
// if both do. actor may be nil.
func findOneTimeToken(subject, actor *presentedToken) (use OneTime, err error) {
	for _, s := range [...]*presentedToken{subject, actor} {
		if s == nil || s.external == nil || s.external.use.Kind == "" {
			continue
		}
		if use.Kind != "" { // one write records one use
			return use, oauth.InvalidRequest.With("subject_token and actor_token cannot both come from an issuer with one_time")
		}
		use = s.external.use
	}
	return use, nil
}

// requestedType validates and returns requested_token_type. Only access_token (the default) and jwt are
// supported.
func requestedType(in *Input) (oauth.TokenType, error) {
	switch asked := oauth.TokenType(in.Form.Get("requested_token_type")); {
	case asked == "" || asked == oauth.TypeAccessToken:
		return oauth.TypeAccessToken, nil
	case asked == oauth.TypeJWT && in.Client.GetAccessTokenFormat() != formatOpaque:
		return oauth.TypeJWT, nil
	}
	return "", oauth.InvalidRequest.With("requested_token_type must be access_token, or jwt if the client's access tokens are JWTs")
}

// readPresented validates the request's subject or actor token. role is "subject" or "actor".
func (g tokenExchange) readPresented(ctx context.Context, in *Input, role string) (*presentedToken, error) {
	text, kind := in.Form.Get(role+"_token"), oauth.TokenType(in.Form.Get(role+"_token_type"))
	if text == "" || kind == "" {
		return nil, oauth.InvalidRequest.Withf("%s_token and %s_token_type are both required", role, role)
	}
	return g.read(ctx, in, role, text, kind)
}

// errNotExchangeable returns the error for a token that this client cannot exchange. The error is the same
// whether the token is forged, expired, revoked, from another tenant, of the wrong type or not permitted.
// role is "subject" or "actor", and fault tells administrators what is wrong with the token.
func errNotExchangeable(role, fault string) error {
	return oauth.InvalidRequest.Withf("%s_token is not active, not of that %s_token_type, or not one that this client may exchange", role, role).
		Becausef("%s_token %s", oauth.Fixed(role), fault)
}

func (g tokenExchange) read(ctx context.Context, in *Input, role, text string, kind oauth.TokenType) (*presentedToken, error) {
	found, err := g.findOwn(in, role, text, kind)
	if err != nil {
		return nil, err
	}
	if found != nil {
		return admitOwn(in, role, found)
	}

	t, malformed := verify.Parse(text)
	if alg := verify.UnsupportedAlg(malformed); alg != "" {
		return nil, oauth.InvalidRequest.Withf("%s_token is signed with %s, which is not supported; use one of %s",
			role, alg, strings.Join(verify.SupportedAlgs(), ", "))
	}
	switch {
	case kind != oauth.TypeAccessToken && kind != oauth.TypeIDToken && kind != oauth.TypeJWT:
		return nil, oauth.InvalidRequest.Withf("%s_token_type must be that of an access_token, an id_token or a jwt (RFC 8693 §3); "+
			"to act for a user, %s", role, oauth.Fixed(howToActForAnother))
	case malformed != nil && kind != oauth.TypeAccessToken:
		return nil, errNotExchangeable(role, "is not a JWT")
	}

	isOwn := malformed != nil || g.tokens.IsOwnIssuer(in.View, t.Claims.Issuer) // an opaque token can only be local
	switch {
	case isOwn && kind != oauth.TypeIDToken:
		return nil, errNotExchangeable(role, "is not active, or not of the stated type; an administrator can have it explained")
	case in.notRegistered != nil && role == "subject":
		return nil, errOnlyHops
	case isOwn:
		return readOwnIDToken(g.tokens, in, role, text)
	}
	return g.readExternal(ctx, in, role, text, kind)
}

// findOwn returns the active access token of this cluster that text is, if that fits the declared kind, and otherwise nil. Only a token
// that it does not find is parsed again.
func (g tokenExchange) findOwn(in *Input, role, text string, kind oauth.TokenType) (found *tokens.TokenInfo, err error) {
	if in.isPublic() || kind != oauth.TypeAccessToken && kind != oauth.TypeJWT { // a public client brings only other issuers' JWTs
		return nil, nil //nolint:nilnil // as it says
	}
	if found = in.subjectToken; found == nil || role != "subject" {
		found, err = g.tokens.AccessToken(in.View, text)
	}
	if found != nil && found.Raw == "" && kind == oauth.TypeJWT {
		return nil, errNotExchangeable(role, "is not a JWT")
	}
	return found, err
}

// admitOwn returns the tenant's own access token if the client may present it in this role.
func admitOwn(in *Input, role string, found *tokens.TokenInfo) (*presentedToken, error) {
	s := presentOwn(found, found.Audience)
	if role == "subject" {
		// The service cannot prove its caller's key. It has checked that proof, or its gateway has, and it authenticates itself.
		if s.routes = findHops(in, in.Client.HopsInForce(), s); s.routes != nil {
			return s, nil
		}
		if in.notRegistered != nil {
			return nil, explainUnfitHops(in, s)
		}
	}

	forClient := mayExchange(in.Client, s) || role == "subject" && isHandedToAgent(in, s)
	if !forClient && role == "subject" && isPlainTokenOfOwner(in, s) { // its APIs are those of another client, and do not pass on
		forClient = true
		s.audience = []string{in.Issuer}
	}
	if found.Tenant != in.Tenant.GetId() || !forClient {
		return nil, errNotExchangeable(role, "is active, but not meant for this client or tenant")
	}
	return s, checkPossession(found.Bound, found.JKT, found.X5T, in, oauth.InvalidRequest)
}

func presentOwn(found *tokens.TokenInfo, audience []string) *presentedToken {
	return &presentedToken{
		subject: found.Subject, client: found.ClientID, act: found.Act, expires: found.Expires, local: found, audience: audience,
	}
}

var errLimitedLogin = oauth.InvalidRequest.With(
	"authorization_details or an assertion's scopes limit this login, and only its access token passes that on; exchange that instead")

// readOwnIDToken validates one of the tenant's ID tokens for any exchange, also for an ID-JAG. Only its own client can
// exchange it, and only within its grant; see describeGrant.
func readOwnIDToken(introspector *tokens.Introspector, in *Input, role, text string) (*presentedToken, error) {
	found, err := introspector.VerifyIDToken(in.View, in.Tenant.GetId(), text)
	if err != nil {
		return nil, err
	}
	if found == nil || found.ClientID != in.Client.GetId() {
		return nil, errNotExchangeable(role, "is no active ID token of this client")
	}
	if found.Scope == "" {
		return nil, errLimitedLogin
	}
	s := presentOwn(found, found.Resources)
	s.isIDToken = true
	return s, checkPossession(found.Bound, found.JKT, found.X5T, in, oauth.InvalidRequest)
}

// readExternal validates the JWT in text, whose issuer the tenant must trust for token exchange. role is
// "subject" or "actor", for error messages. kind is the token type that the request declares.
func (g tokenExchange) readExternal(ctx context.Context, in *Input, role, text string, kind oauth.TokenType) (*presentedToken, error) {
	x, err := g.assertions.read(ctx, in, text, jwtUse{findIssuer: findExchangeIssuer, fits: subjectKind(kind), code: oauth.InvalidRequest})
	if err != nil {
		return nil, err
	}
	if x.client == "" && x.claims.Kind() == verify.ClientAssertion {
		return nil, oauth.InvalidRequest.Withf("it was made for another use: it is marked as %s", verify.ClientAssertion)
	}
	if !x.issuer.GetTokenExchange() {
		return nil, oauth.InvalidRequest.Withf("the issuer of %s_token is not trusted for token exchange; ask the tenant's administrator", role)
	}
	t := &presentedToken{
		subject: x.subject, issuer: x.issuer.RecordName(), act: x.findLimit("act"), expires: x.expires, external: x, client: x.client,
	}
	t.scope, t.isUnlimited = g.assertions.readScope(in, x)
	return t, nil
}

// readScope returns the scopes of a third party's token, as a gateway would read them. isUnlimited means that it has no
// claim for them, like an ID token or a workload's JWT.
func (a *assertions) readScope(in *Input, x *assertion) (scope string, isUnlimited bool) {
	m := in.View.KeyManagerOf(in.Tenant.GetId(), x.issuer.GetIssuer())
	if m != nil && a.readClaims != nil {
		scope = x.readBy(a.readClaims, m).Scope
	} else {
		read, mapping := *x.claims, verify.ClaimMapping{}
		if read.Scope == "" {
			mapping.ScopeClaims = []string{"scp"}
		}
		_, _ = mapping.Apply(&read) // a claim of another form grants nothing
		scope = read.Scope
	}

	isPresent := func(name string) bool {
		value := oauth.FindClaim(x.fields, name)
		return value != nil && string(value) != "null"
	}
	usual := []string{"scope", "scp"}
	hasOwnClaim := len(m.GetScopeClaims()) > 0 && !slices.Contains(usual, m.GetScopeClaims()[0])
	shouldHaveClaim := x.introspected != nil || hasOwnClaim // it may omit an empty list
	return scope, scope == "" && !shouldHaveClaim && !slices.ContainsFunc(usual, isPresent)
}

// findExchangeIssuer looks up an issuer that the tenant trusts, for a token exchange. It searches the trusted
// issuers first, then the external key managers that allow token exchange.
func findExchangeIssuer(v *state.View, tenant, issuer string) []*state.TrustedIssuer {
	if records := v.TrustedIssuersOf(tenant, issuer); records != nil {
		return records
	}
	isRecordName := v.TrustedIssuer(tenant, issuer) != nil // the key manager would get that record's subjects
	m := v.KeyManagerOf(tenant, issuer)
	if m == nil || !m.AllowsExchange() || isRecordName {
		return nil
	}

	out := &state.TrustedIssuer{
		Tenant: tenant, Issuer: issuer, Kind: issuers.KindJWT, Disabled: m.GetDisabled(), TokenExchange: true,
		MaxLife: state.MaxAssertionLifetime, SubjectClaim: m.GetSubjectClaim(), SigningAlg: m.GetSigningAlg(),
		ClaimMapping: m.GetClaimMappings(), Generation: m.GetGeneration(), JwksUri: m.GetEndpoints().GetJwks(), Tls: m.GetTls(),
	}
	if m.GetAlias() != "" {
		out.Audiences = []string{m.GetAlias()}
	}
	switch m.GetCertificatesKind() {
	case "jwks":
		out.JwksUri = m.GetCertificates()
	case "pem":
		out.Certificates, _ = verify.ParsePEM(m.GetCertificates()) // validated when saved; without keys, every token is rejected
	}
	out.RolesClaim = m.RolesClaim()
	return []*state.TrustedIssuer{out}
}

// mayExchange reports whether the client may exchange an access token. It may exchange its own tokens, tokens that
// name it in aud, and tokens for the audiences in its registration.
func mayExchange(client *state.Client, s *presentedToken) bool {
	if s.client == client.GetId() {
		return true
	}
	return slices.ContainsFunc(s.audience, func(a string) bool {
		return client.IsAudience(a) || oauth.HasAudience(client.GetExchangeSubjects(), a) && client.IsApproved()
	})
}

// checkActor verifies that the user or client behind the actor token is still enabled, also in her directory. It returns the user, if any.
func (g tokenExchange) checkActor(ctx context.Context, in *Input, actor *presentedToken) (user *state.User, err error) {
	if actor.external != nil {
		user = actor.external.user
	} else if user, _, err = g.resolvePrincipal(in, actor, "actor"); err != nil {
		return nil, err
	}

	if user.GetStore() != "" {
		user, err = g.cfg.refreshUser(ctx, in.View, user, actor.external != nil)
	}
	if user != nil && !in.View.IsActive(user) || errors.Is(err, oauth.InvalidGrant) {
		return nil, errNotExchangeable("actor", "belongs to a disabled user")
	}
	return user, err
}

// resolvePrincipal returns the user or the client ID that s, a token issued by this server, represents. It
// fails if that user or client is disabled or deleted. It also fails for a workload, unless an agent or a hop passes the
// token on. role is "subject" or "actor" and names the token in errors.
func (g tokenExchange) resolvePrincipal(in *Input, s *presentedToken, role string) (user *state.User, client string, err error) {
	if !s.isIDToken && s.local.Principal() == verify.PrincipalClient {
		subjectClient := in.View.Client(in.Tenant.GetId(), s.subject)
		if subjectClient == nil || subjectClient.GetDisabled() {
			return nil, "", errNotExchangeable(role, "belongs to a disabled or deleted client")
		}
		return nil, subjectClient.GetId(), nil
	}
	if !s.isIDToken && s.local.Principal() == verify.PrincipalWorkload { // the client must get a new assertion from the issuer
		if role == "subject" && (continuesDelegation(in.Client, s) || s.routes != nil) {
			return nil, "", nil
		}
		return nil, "", errNotExchangeable(role, "belongs to a workload")
	}
	user, err = in.View.UserBySubject(in.Tenant.GetId(), s.subject)
	switch {
	case err != nil:
		return nil, "", err
	case user == nil:
		return nil, "", errNotExchangeable(role, "belongs to a deleted user")
	case user.GetDisabled():
		return nil, "", errNotExchangeable(role, "belongs to a disabled user")
	case s.isIDToken && in.View.SessionsAfter(user)/1000 > s.local.IssuedAt: // within a second, the event numbers decide
		return nil, "", errNotExchangeable(role, "is older than the end of the user's logins")
	}
	return user, "", nil
}

// setAuthorization copies the subject and login details of the subject token s to out.Authorization. An
// exchange never changes the subject. It returns the token's user, or nil if there is none.
func (g tokenExchange) setAuthorization(in *Input, s *presentedToken, out *Decision) (*state.User, error) {
	if s.external != nil {
		out.AssertedBy = s.external.issuer
		out.SubjectClient = s.external.client
		var err error
		if out.Details, err = narrowDetails(in, s.external.findLimit("authorization_details")); err != nil {
			return nil, err
		}
		out.Authorization, err = s.external.newAuthorization(in, g.cfg.Subject)
		return s.external.user, err
	}
	a := &state.Authorization{Subject: s.subject, AuthTime: s.local.AuthTime, Acr: s.local.ACR, Amr: s.local.AMR, Session: s.local.SessionID}
	out.Authorization = a
	var user *state.User
	var err error
	if out.Details, err = narrowDetails(in, s.local.Details); err != nil {
		return nil, err
	}
	if user, out.SubjectClient, err = g.resolvePrincipal(in, s, "subject"); err != nil {
		return nil, err
	}
	a.User = user.GetId()
	return user, nil
}

// exchangedScope returns the requested scopes that the client, the user and the subject token all allow,
// without openid and offline_access. An external token without a scope claim adds no restriction.
func exchangedScope(in *Input, s *presentedToken, user *state.User, keys foreignKeys) (string, error) {
	var r *scopeRequest
	var parent string
	switch {
	case s.external != nil:
		r, parent = s.external.scopeRequest(in), s.scope
	case user == nil:
		r, parent = new(scopesForClient(in)), s.local.Scope
	default:
		r, parent = new(scopesForUser(in.View, in.Tenant, in.Client, user)), s.local.Scope
	}
	r.limitToKeys(keys)
	r.limitTo(func(scope string) bool {
		return !isUserOnlyScope(scope) && (s.isUnlimited || coversScope(parent, scope, in))
	})
	return r.decide(in.Scope)
}

// coversScope reports whether scope contains item or a scope that includes item.
func coversScope(scope, item string, in *Input) bool {
	for have := range strings.FieldsSeq(scope) {
		if in.View.ScopeImplies(in.Tenant.GetId(), have, item) {
			return true
		}
	}
	return false
}

// exchangedAudience returns the audience of an exchanged token, by default that of the subject token. A
// requested audience must be in the subject token or among the client's exchange audiences. A workload
// that presents its own JWT passes nothing on, so it has the same choice as with the JWT bearer grant.
func exchangedAudience(in *Input, s *presentedToken) ([]string, error) {
	if isOwnWorkloadJWT(in, s) {
		return in.Audience, nil
	}
	if in.Audience == nil {
		return s.audience, nil
	}
	policy := in.audiencePolicy()
	for _, a := range in.Audience {
		if s.audience == nil && policy.isDefault(a) { // the token would get it without asking
			continue
		}
		if !oauth.HasAudience(s.audience, a) && !mayExchangeFor(in.Client, a) {
			return nil, oauth.InvalidTarget.Withf("%.200s is neither an audience of the subject token nor one that the client may exchange tokens for; "+
				"ask the tenant's administrator to add it to both the client's resources and its token_exchange_audiences", a)
		}
	}

	if i := slices.IndexFunc(s.audience, match.IsOnlyAt); i >= 0 { // a token for one API stays that
		return append(slices.Clip(in.Audience), s.audience[i]), nil
	}
	return in.Audience, nil
}

// isOwnWorkloadJWT reports whether the subject token s is a workload's JWT that no actor or agent passes on.
func isOwnWorkloadJWT(in *Input, s *presentedToken) bool {
	return s.external != nil && s.external.user == nil && presentsTrustedJWT(in) && in.Client.GetAgent() == nil
}

// mayExchangeFor reports whether the client may exchange a token for an audience that this token lacks.
func mayExchangeFor(client *state.Client, target string) bool {
	return client.IsApproved() && oauth.HasAudience(client.GetExchangeAudiences(), target)
}
