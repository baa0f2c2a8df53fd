package authorize

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/claims"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// Step is the next step in processing an authorization request.
type Step uint8

// The steps that Engine.Next can return.
const (
	Login   Step = iota + 1 // authenticate the user
	Factor                  // ask for a second factor
	Consent                 // ask for consent
	Done                    // respond to the client
	Page                    // continue on a Keyraft page
)

// The acr values for one and two factors, modelled on the assurance levels of NIST SP 800-63B. The RFC 6711
// registry has no suitable name for a password login.
const (
	ACRPassword = grants.ACRPassword
	ACRFactors  = identity.ACRFactors
)

// CurrentLogin is the session and user of the browser. Session is nil if no user is signed in.
type CurrentLogin struct {
	Session *state.Session
	User    *state.User
}

// Describe returns the login as the state machine checks it.
func (l CurrentLogin) Describe() *command.Login {
	return &command.Login{Tenant: l.User.GetTenant(), User: l.User.GetId(), Session: l.Session.GetId()}
}

// FlowLifetime is how long a user may take to sign in, in seconds.
const FlowLifetime = 3600

// Next returns the step that the user must complete next. v must be fresh enough to contain the current
// session and consent. It returns a *Failure if the flow has expired, if the rules of its tenant or client no
// longer allow it, or if prompt=none forbids a required page.
func (e *Engine) Next(v *state.View, r *state.AuthorizationRequest, login CurrentLogin) (Step, error) {
	if r.GetPage() != "" {
		return e.nextForPage(v, r, login)
	}
	if r.GetWaiting() != "" && r.GetClientId() == "" {
		return e.nextWithoutClient(v, r, login)
	}

	client := v.ClientOf(r)
	expired := r.GetEpoch() != v.Epoch() || e.nowUnix(v) >= r.GetStartedAt()+FlowLifetime
	if !isClientOf(v, r, client) || client.GetAgent().HasEnded(e.nowUnix(v)) || expired {
		return 0, &Failure{Err: oauth.InvalidRequest.With("this login has taken too long, or its client is gone; start again at the application").ShownAs("refusal.login_expired")}
	}
	tenant := v.Tenant(r.GetTenant())
	if err := checkPresentRules(r, tenant, client); err != nil {
		return 0, err
	}

	if err := checkNamedProvider(v, r, client); err != nil {
		return 0, err
	}

	namesProvider := client.GetIdentityProvider() != ""
	if login = login.SeenBy(v, r); namesProvider && login.Session == nil { // even prompt=none is for the provider to answer
		return Login, nil
	}

	silent := IsSilent(r)
	step, refusal, err := e.checkLogin(v, client, r, login)
	if err != nil {
		return 0, err
	}
	if step != 0 {
		if silent || namesProvider && step == Login {
			return 0, &Failure{Err: refusal, Request: r}
		}
		return step, nil
	}

	if !grants.AdmitsUser(v, client, login.User) {
		return 0, &Failure{Err: grants.RefuseUser(oauth.AccessDenied), Request: r}
	}
	asked := ""
	if r.GetScopeGiven() {
		asked = r.GetScope()
	}
	if err := narrowScope(v, tenant, client, login.User, r, asked); err != nil {
		return 0, err
	}

	needed, err := e.needsConsent(v, client, r, login)
	switch {
	case err != nil:
		return 0, err
	case needed && silent:
		return 0, &Failure{Err: oauth.ConsentRequired.With("the user has to consent to this client first"), Request: r}
	case needed && r.GetWaiting() != "":
		return Page, nil
	case needed:
		return Consent, nil
	}
	return Done, nil
}

// MarkAuthenticated records in the authorization request r that the user of session s logged in for r. The
// browser carries r between pages only in encrypted form, so it cannot forge this record.
func MarkAuthenticated(r *state.AuthorizationRequest, s *state.Session) {
	r.User = s.GetUser()
	r.AuthenticatedAt = s.GetAuthTime()
	r.Amr = nil
	r.Login = s.GetGeneration()
}

// AcceptsAuthTime reports whether a login at an external identity provider satisfies the request's max_age
// and prompt=login (OpenID Connect Core §3.1.2.1, §3.1.3.7). `at` is the login time in Unix seconds, or 0 if
// unknown. fresh means that the login happened during this authorization request.
func (e *Engine) AcceptsAuthTime(v *state.View, r *state.AuthorizationRequest, at int64, fresh bool) bool {
	client := v.ClientOf(r)
	switch {
	case fresh:
		return true
	case slices.Contains(r.GetPrompt(), "login") || r.GetMaxAge() == 0:
		return false
	case at == 0:
		return r.GetMaxAge() < 0 && !client.GetRequireAuthTime()
	}
	return r.GetMaxAge() < 0 || e.nowUnix(v)-at <= r.GetMaxAge()
}

// checkLogin returns the login step that the user must still complete, or 0 if the session is sufficient. The
// *oauth.Error is what the client gets instead of that step if it sent prompt=none.
func (e *Engine) checkLogin(
	v *state.View, client *state.Client, r *state.AuthorizationRequest, login CurrentLogin,
) (Step, *oauth.Error, error) {
	s := login.Session
	if s == nil {
		return Login, oauth.LoginRequired.With("nobody is signed in"), nil
	}
	if !v.IdentityProviderByID(s.GetTenant(), s.GetIdentityProvider()).Serves(r.GetClientId()) {
		return Login, oauth.LoginRequired.With("the user has signed in at an identity provider that is not for this client"), nil
	}
	if lacksHintedLogin(v, r, s) {
		return Login, oauth.LoginRequired.With("the user has not signed in at the identity provider that the request names"), nil
	}

	fresh := r.GetLogin() != 0 && r.GetLogin() == s.GetGeneration() && r.GetUser() == s.GetUser()
	if (slices.Contains(r.GetPrompt(), "login") || slices.Contains(r.GetPrompt(), "select_account")) && !fresh {
		return Login, oauth.LoginRequired.With("the client asked for a fresh login"), nil
	}
	// max_age=0 equals prompt=login (OpenID Connect Core §3.1.2.1), even within the same second.
	tooOld := r.GetMaxAge() == 0 || r.GetMaxAge() > 0 && e.nowUnix(v)-s.GetAuthTime() > r.GetMaxAge()
	if tooOld && !fresh {
		return Login, oauth.LoginRequired.With("the login is older than max_age"), nil
	}
	if client.GetRequireAuthTime() && s.GetAuthTime() == 0 {
		return Login, oauth.LoginRequired.With("the client needs to know when the user signed in"), nil
	}

	if r.GetHintSubject() != "" {
		if sub, err := e.cfg.Subjects.ForClient(v, client, login.User.GetId()); err != nil || sub.Subject != r.GetHintSubject() {
			return Login, oauth.LoginRequired.With("the signed-in user does not match id_token_hint"), nil
		}
	}

	if identity.MustChange(login.User, s.GetAmr()) { // the login page requires a new password
		return Login, oauth.LoginRequired.With("the user must set a new password"), nil
	}
	needed, err := identity.FactorNeeded(v, login.User, s.GetAmr())
	if err != nil {
		return 0, nil, err
	}
	if needed || NeedsStepUp(r, s.GetAmr()) {
		return Factor, oauth.InteractionRequired.With("a second factor is needed"), nil
	}
	return 0, nil, nil
}

// NeedsStepUp reports whether acr_values requires two factors and amr lacks them (RFC 9470). Any one of the
// listed acr values satisfies the request (OpenID Connect Core §3.1.2.1).
func NeedsStepUp(r *state.AuthorizationRequest, amr []string) bool {
	return slices.Contains(r.GetAcrValues(), ACRFactors) && !slices.Contains(r.GetAcrValues(), ACRPassword) &&
		!slices.Contains(amr, identity.AMRFactors)
}

// needsConsent reports whether the consent page must be shown. A stored consent is enough unless the request
// has prompt=consent.
func (e *Engine) needsConsent(v *state.View, client *state.Client, r *state.AuthorizationRequest, login CurrentLogin) (bool, error) {
	if client.HasDocument() && client.GetGeneration() == 0 { // only a consent creates its row
		return true, nil
	}
	if r.GetConsentedAt() != 0 {
		return e.exceedsStoredConsent(v, r, login)
	}
	if slices.Contains(r.GetPrompt(), "consent") && !leavesPromptToProvider(client, r) {
		return true, nil
	}
	if client.SkipsConsent() {
		return false, nil
	}
	if needed, err := needsNewApproval(v, client, r, login); needed || err != nil {
		return needed, err
	}
	if len(r.GetDetails()) > 0 { // authorization details need consent every time (RFC 9396 §11.2)
		return true, nil
	}
	// Even a token without scopes reveals the user's identity, so unapproved clients and named resources still
	// need consent.
	if r.GetScope() == "" && len(r.GetResources()) == 0 && client.IsApproved() {
		return false, nil
	}
	return e.exceedsStoredConsent(v, r, login)
}

// MarkConsented stores in r the time of the consent that the user just gave. If that consent is revoked
// before the request completes, the user is asked again.
func (e *Engine) MarkConsented(v *state.View, r *state.AuthorizationRequest, user *state.User) error {
	c, err := v.ValidConsent(r.GetTenant(), user.GetId(), r.GetClientId())
	if err != nil {
		return err
	}
	r.ConsentedAt = c.GetGrantedAt()
	return nil
}

// exceedsStoredConsent reports whether the request needs scopes, resources or claims that the user's stored
// consent does not cover.
func (e *Engine) exceedsStoredConsent(v *state.View, r *state.AuthorizationRequest, login CurrentLogin) (bool, error) {
	c, err := v.ValidConsent(r.GetTenant(), login.User.GetId(), r.GetClientId())
	if err != nil {
		return false, err
	}
	if c == nil {
		return true, nil
	}
	if at := r.GetConsentedAt(); at != 0 && at != c.GetGrantedAt() {
		return true, nil
	}

	hasDetails := len(r.GetDetails()) > 0 // she has just approved this request, and its resources are not stored
	isNew := func(resource string) bool { return !hasDetails && !oauth.HasAudience(c.GetResources(), resource) }
	return !containsAll(c.ScopesFor(hasDetails), strings.Fields(r.GetScope())) || slices.ContainsFunc(r.GetResources(), isNew) ||
		!containsAll(c.GetClaims(), ConsentClaims(v, r, login.User)), nil
}

// ConsentClaims returns the sorted names of the user's claims that need consent in addition to the scopes.
// These are the claims requested by name (OpenID Connect Core §5.5) and the client's id_token_claims. If no
// administrator has approved the client, they also include those that claim rules add.
func ConsentClaims(v *state.View, r *state.AuthorizationRequest, user *state.User) []string {
	names := requestedClaims(v, r, user)
	if client := v.ClientOf(r); client != nil && !client.IsApproved() {
		tenant := v.Tenant(r.GetTenant())
		token := claims.Token{View: v, Tenant: tenant, Client: client, Scope: r.GetScope(), Principal: verify.PrincipalUser, User: user}
		names = append(names, token.NeedingConsent()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func requestedClaims(v *state.View, r *state.AuthorizationRequest, user *state.User) []string {
	request, err := identity.ParseClaimsRequest(r.GetClaims())
	if err != nil || !slices.Contains(strings.Fields(r.GetScope()), "openid") {
		return nil
	}
	scopeClaims := identity.ScopeClaims(v, r.GetTenant(), r.GetScope())
	client := v.ClientOf(r)
	var names []string
	for _, asked := range slices.Concat(request.Userinfo, grants.IDTokenClaims(client, request)) {
		if !slices.Contains(scopeClaims, asked.Name) && !slices.Contains(names, asked.Name) {
			names = append(names, asked.Name)
		}
	}
	return identity.ClaimsOf(v, user, names)
}

// MarkShown stores a digest of the consent page's content and user in the request. This binds the user's
// decision to what the page displayed.
func MarkShown(v *state.View, r *state.AuthorizationRequest, login CurrentLogin) {
	r.Shown = consentDigest(v, r, login)
}

// WasShown reports whether the consent page that the user submitted still matches the authorization request
// r. The user, scopes and claims must be the same as when the page was shown. They differ if, for example,
// another user has since signed in from another tab, or the client's default scopes have grown.
func WasShown(v *state.View, r *state.AuthorizationRequest, login CurrentLogin) bool {
	return subtle.ConstantTimeCompare(r.GetShown(), consentDigest(v, r, login)) == 1
}

func consentDigest(v *state.View, r *state.AuthorizationRequest, login CurrentLogin) []byte {
	h := sha256.New()
	_, _ = h.Write(v.ClientOf(r).GetDocument().GetDigest()) // empty for other clients
	for _, part := range append([]string{login.Session.GetId(), login.User.GetId(), r.GetScope()}, ConsentClaims(v, r, login.User)...) {
		_, _ = fmt.Fprintf(h, "%d:%s", len(part), part) // writes to a hash cannot fail
	}
	return h.Sum(nil)
}

func containsAll(have, want []string) bool {
	return !slices.ContainsFunc(want, func(s string) bool { return !slices.Contains(have, s) })
}

// FinishRequest builds the successful authorization response after the user has completed all steps. If r is
// a pushed authorization request, it marks r as used (RFC 9126 §4).
func (e *Engine) FinishRequest(ctx context.Context, v *state.View, r *state.AuthorizationRequest, login CurrentLogin) (*Response, error) {
	client := v.Client(r.GetTenant(), r.GetClientId())
	if client == nil || r.GetWaiting() != "" {
		return nil, &Failure{Err: oauth.InvalidRequest.With("the client is gone; start again at the application").ShownAs("refusal.client_gone")}
	}

	if r.GetPushed() != "" {
		if tokens.ClientRevokedSince(v, client, r.GetHead(), r.GetStartedAt()) {
			return nil, &Failure{Err: errPushedRevoked, Request: r}
		}
		if err := e.consumePushed(ctx, r); err != nil {
			return nil, err
		}
	}

	a, err := e.newAuthorization(v, client, r, login)
	if err != nil {
		return nil, err
	}

	params, err := e.issueCodeAndTokens(ctx, v, r, client, a)
	if refusal, ok := errors.AsType[*oauth.Error](err); ok {
		return nil, &Failure{Err: refusal, Request: r}
	}
	if err != nil {
		return nil, err
	}

	if params, err = e.appendSessionState(params, v, r, login); err != nil {
		return nil, err
	}
	resp, err := e.buildResponse(ctx, v, r, params...)
	if err != nil {
		return nil, err
	}
	resp.Grant = a.GetGrant()
	return resp, nil
}

// issueCodeAndTokens creates the code and tokens that response_type requests, and returns them as name/value
// pairs for the response. They are one grant, so they end together (RFC 7009 §2.1).
func (e *Engine) issueCodeAndTokens(
	ctx context.Context, v *state.View, r *state.AuthorizationRequest, client *state.Client, a *state.Authorization,
) ([][2]string, error) {
	var params [][2]string
	code := ""
	a.Grant = tokens.NewGrantID()

	if hasResponseType(r, "code") {
		codeAuth := proto.CloneOf(a)
		codeAuth.LoginIssuer = tokens.LoginIssuer(v, r.GetTenant())
		c := &state.AuthorizationCode{
			Id: codeAuth.Grant, ExpiresAt: e.nowUnix(v) + grants.CodeLifetime, ClientCreatedAt: client.GetCreatedAt(),
			Epoch: v.Epoch(), Challenge: r.GetChallenge(), SentTo: r.GetRedirectUri(),
			Offline: slices.Contains(strings.Fields(r.GetScope()), "offline_access"), Authorization: codeAuth,
		}
		if r.GetRedirectUriGiven() {
			c.RedirectUri = r.GetRedirectUri()
		}
		var err error
		if code, err = grants.SealCode(e.cfg.Sealer, v, c); err != nil {
			return nil, err
		}
		params = append(params, [2]string{"code", code})
	}

	var tokenKinds grants.Front
	switch hasToken, hasID := hasResponseType(r, "token"), hasResponseType(r, "id_token"); {
	case hasToken && hasID:
		tokenKinds = grants.FrontBoth
	case hasToken:
		tokenKinds = grants.FrontToken
	case hasID:
		tokenKinds = grants.FrontID
	}
	if tokenKinds == 0 {
		return params, nil
	}

	a.Jkt = ""
	out := &grants.Response{}
	if err := e.cfg.Pipeline.IssueImplicit(ctx, v, a, tokenKinds, code, r.GetState(), out); err != nil {
		return nil, err
	}

	if tokenKinds != grants.FrontID {
		params = append(params, [2]string{"access_token", string(out.Token)}, [2]string{"token_type", "Bearer"},
			[2]string{"expires_in", strconv.FormatInt(out.ExpiresIn, 10)}, [2]string{"scope", out.Scope})
	}
	if tokenKinds != grants.FrontToken {
		params = append(params, [2]string{"id_token", string(out.ID)})
	}
	return params, nil
}

// consumePushed marks a pushed request as used. It fails if the request was used before.
func (e *Engine) consumePushed(ctx context.Context, r *state.AuthorizationRequest) error {
	result, err := e.cfg.Propose(ctx, &command.Consume{
		Tenant: r.GetTenant(), ValueKind: pushedKind, Id: r.GetPushed(), ExpiresAt: r.GetStartedAt() + FlowLifetime + 60,
	})
	if err != nil {
		return fmt.Errorf("use a pushed request: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.AlreadyUsed, command.AlreadyExpired:
		return &Failure{Err: errPushedUsed, Request: r}
	}
	return fmt.Errorf("use a pushed request: %w", result.Reject)
}

// flowLabel returns the encryption label that ties the state of a login in progress to its tenant.
func flowLabel(tenant string) string { return "authorization request\x00" + tenant }

// SealFlow encrypts the request so that it can pass through the browser during login. browser is the hash of
// a cookie; only a browser with that cookie can continue the login.
func (e *Engine) SealFlow(v *state.View, r *state.AuthorizationRequest, browser string) (string, error) {
	r.Browser = browser
	return e.seal(v, flowLabel(r.GetTenant()), r)
}

func (e *Engine) seal(v *state.View, label string, r *state.AuthorizationRequest) (string, error) {
	plain, err := proto.Marshal(r)
	if err != nil {
		return "", err
	}
	return e.cfg.Sealer.Seal(v, label, plain)
}

// OpenFlow decrypts an authorization request that SealFlow encrypted. browser is the hash of the browser's
// cookie. It returns a *Failure if the value is invalid or belongs to another browser.
func (e *Engine) OpenFlow(v *state.View, tenant, value, browser string) (*state.AuthorizationRequest, error) {
	r, err := e.open(v, flowLabel(tenant), value)
	if err != nil {
		return nil, err
	}
	if r == nil || r.GetBrowser() != browser || r.GetTenant() != tenant {
		return nil, &Failure{Err: oauth.InvalidRequest.With("this page belongs to another login, or it has expired; start again at the application").ShownAs("refusal.other_login")}
	}
	return r, nil
}

// PeekFlow returns the request in a value of SealFlow, or nil. It may be another browser's, so use it only to say where a login began.
func (e *Engine) PeekFlow(v *state.View, tenant, value string) *state.AuthorizationRequest {
	r, _ := e.open(v, flowLabel(tenant), value)
	return r
}

func (e *Engine) open(v *state.View, label, value string) (*state.AuthorizationRequest, error) {
	plain, err := e.cfg.Sealer.Open(v, label, value)
	if err != nil || plain == nil {
		return nil, err
	}
	r := &state.AuthorizationRequest{}
	if proto.Unmarshal(plain, r) != nil {
		return nil, nil
	}
	return r, nil
}

// requestURIPrefix is the prefix of a pushed request's request_uri (RFC 9126 §2.2).
const requestURIPrefix = "urn:ietf:params:oauth:request_uri:"

// pushedKind marks pushed requests in the table of used one-time values.
const pushedKind = "pushed request"

var errPushedUsed = oauth.InvalidRequestURI.With("the request_uri was used before; push the request again").ShownAs("refusal.request_used")

var errPushedRevoked = oauth.InvalidRequestURI.With("the client's grants were revoked after it pushed the request; push it again").ShownAs("refusal.request_used")

// PushedLifetime is the lifetime of a pushed request's request_uri, in seconds.
const PushedLifetime = 90

func pushedLabel(tenant string) string { return "pushed authorization request\x00" + tenant }

// SealPushed encrypts a pushed authorization request (RFC 9126) and returns it as a request_uri.
func (e *Engine) SealPushed(v *state.View, r *state.AuthorizationRequest) (string, error) {
	r.Pushed = r.GetId()
	sealed, err := e.seal(v, pushedLabel(r.GetTenant()), r)
	return requestURIPrefix + sealed, err
}

// openPushed returns the pushed request for a request_uri. Other parameters from the browser are ignored.
func (e *Engine) openPushed(v *state.View, client *state.Client, uri string) (*state.AuthorizationRequest, error) {
	refusal := &Failure{Err: oauth.InvalidRequestURI.With("request_uri was not pushed by this client or has expired; push the request again").ShownAs("refusal.request_used")}
	sealed, ok := strings.CutPrefix(uri, requestURIPrefix)
	if !ok {
		return nil, refusal
	}

	r, err := e.open(v, pushedLabel(client.GetTenant()), sealed)
	if err != nil {
		return nil, err
	}

	if r == nil || r.GetClientId() != client.GetId() || !isClientOf(v, r, client) ||
		r.GetEpoch() != v.Epoch() || e.nowUnix(v) >= r.GetStartedAt()+PushedLifetime ||
		tokens.ClientRevokedSince(v, client, r.GetHead(), r.GetStartedAt()) ||
		!clients.RedirectMatches(client.GetRedirectUris(), r.GetRedirectUri()) {
		return nil, refusal
	}

	// Report reuse before the user signs in. consumePushed makes the final check.
	used, err := v.ConsumedValue(r.GetTenant(), pushedKind, r.GetPushed())
	if err != nil {
		return nil, err
	}
	if used != nil {
		return nil, &Failure{Err: errPushedUsed, Request: r}
	}
	return r, nil
}
