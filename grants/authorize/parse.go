package authorize

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// Size limits of request parameters, in bytes.
const (
	maxState = 2048
	maxNonce = 512
	maxHint  = 512
	maxList  = 16 // items of prompt, acr_values, ui_locales
)

// Response modes (OAuth 2.0 Multiple Response Types §2.1, Form Post Response Mode §2).
const (
	modeQuery    = "query"
	modeFragment = "fragment"
	modeFormPost = "form_post"
	signedSuffix = ".jwt" // JARM §2.3
)

// ResponseModes returns the supported response_mode values.
func ResponseModes() []string {
	return []string{
		modeQuery, modeFragment, modeFormPost, "jwt", modeQuery + signedSuffix, modeFragment + signedSuffix, modeFormPost + signedSuffix,
	}
}

// isKnownMode reports whether mode is a supported response mode other than the shorthand "jwt".
func isKnownMode(mode string) bool { return mode != "jwt" && slices.Contains(ResponseModes(), mode) }

// ResponseTypes returns the response types that a tenant supports. Types that return tokens through the
// browser require the implicit grant.
func ResponseTypes(tenant *state.Tenant) []string {
	var types []string
	if grants.TenantAllows(tenant, oauth.GrantAuthorizationCode) {
		types = append(types, "code")
	}
	if grants.TenantAllows(tenant, oauth.GrantImplicit) {
		types = append(types, "id_token", "id_token token")
		if len(types) == 3 {
			types = append(types, "code id_token", "code token", "code id_token token")
		}
	}
	return types
}

// hasResponseType reports whether the request's response_type includes word.
func hasResponseType(r *state.AuthorizationRequest, word string) bool {
	return slices.Contains(strings.Fields(r.GetResponseType()), word)
}

// returnsTokens reports whether the response carries tokens through the browser.
func returnsTokens(r *state.AuthorizationRequest) bool {
	return hasResponseType(r, "token") || hasResponseType(r, "id_token")
}

// PromptValues returns the supported values of the prompt parameter.
func PromptValues() []string { return []string{"none", "login", "consent", "select_account"} }

// Parse validates an authorization request against the client's registration and returns it in normalized
// form. If the client is not in v, which may be outdated, Parse retries with a linearizable read. An invalid
// request yields a *Failure. A failure to read the state yields another type of error.
func (e *Engine) Parse(ctx context.Context, v *state.View, tenant string, form Form) (*state.AuthorizationRequest, error) {
	id := form.Get("client_id")
	if id == "" {
		return nil, &Failure{Err: oauth.InvalidRequest.With("client_id is missing")}
	}

	v, client, err := e.findClient(ctx, v, tenant, id)
	if err != nil {
		return nil, err
	}
	t := v.Tenant(tenant)
	if client == nil || client.GetDisabled() || client.GetAgent().HasEnded(e.nowUnix(v)) || t == nil || t.GetDisabled() {
		cause := cmp.Or(clients.FindObstacle(t, client), "the agent has ended")
		return nil, &Failure{Err: oauth.InvalidRequest.With("there is no such client here, or it is disabled").
			ShownAs("refusal.client_unknown").Because(oauth.Fixed(cause))}
	}

	if uri := form.Get("request_uri"); uri != "" {
		if form.Get("request") != "" {
			return nil, e.refuseUnparsed(v, t, client, form, oauth.InvalidRequest.With("request and request_uri exclude each other (RFC 9101 §5)"))
		}
		if strings.HasPrefix(uri, requestURIPrefix) {
			return e.openPushed(v, client, uri)
		}
	}

	if grants.RequiresPAR(t, client) {
		return nil, e.refuseUnparsed(v, t, client, form, errNotPushed)
	}
	return e.parse(ctx, v, t, client, form)
}

// Push validates a pushed authorization request from an authenticated client (RFC 9126 §2.1).
func (e *Engine) Push(ctx context.Context, v *state.View, client *state.Client, form Form) (*state.AuthorizationRequest, error) {
	t := v.Tenant(client.GetTenant())
	if form.Get("request_uri") != "" {
		return nil, oauth.InvalidRequest.With("request_uri is not allowed in a pushed request (RFC 9126 §2.1)")
	}
	if id := form.Get("client_id"); id != "" && id != client.GetId() {
		return nil, oauth.InvalidRequest.With("client_id does not match the authenticated client")
	}
	r, err := e.parse(ctx, v, t, client, form)
	if failure, ok := errors.AsType[*Failure](err); ok {
		return nil, failure.Err // a pushed request has no browser to redirect
	}
	return r, err
}

// newRequest returns an authorization request for the client with default values.
func (e *Engine) newRequest(v *state.View, tenant string, client *state.Client) *state.AuthorizationRequest {
	return &state.AuthorizationRequest{
		Tenant: tenant, ClientId: client.GetId(), ClientCreatedAt: client.GetCreatedAt(), Epoch: v.Epoch(), Head: v.Head(),
		StartedAt: e.nowUnix(v), Id: tokens.NewGrantID(), ResponseMode: modeQuery, MaxAge: -1,
	}
}

func (e *Engine) parse(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, form Form,
) (*state.AuthorizationRequest, error) {
	form, isSigned, err := e.resolveRequestObject(ctx, v, tenant, client, form)
	if err != nil {
		return nil, err
	}

	r := e.newRequest(v, tenant.GetId(), client)
	r.Signed = isSigned
	if refusal := parseRedirectURI(r, tenant, client, form); refusal != nil {
		return nil, &Failure{Err: refusal}
	}
	r.UnstoredClient = clients.CopyUnstored(client, r.GetRedirectUri())

	// The redirect URI is valid, so later errors may be sent to the client.
	if s := form.Get("state"); len(s) <= maxState {
		r.State = s
	}
	for _, rule := range []func(*state.AuthorizationRequest, *state.Tenant, *state.Client, Form) *oauth.Error{
		parseResponseType, parsePKCE, parseInteraction, parseTextParams, parseJSONParams,
	} {
		if refusal := rule(r, tenant, client, form); refusal != nil {
			return nil, &Failure{Err: refusal, Request: r}
		}
	}

	if refusal := parseProviderParams(v, r, client, form); refusal != nil {
		return nil, &Failure{Err: refusal, Request: r}
	}
	if err := e.parseResources(ctx, v, r, tenant, client, form); err != nil {
		return nil, err
	}
	r.ScopeGiven = form.Get("scope") != ""
	if err := narrowScope(v, tenant, client, nil, r, form.Get("scope")); err != nil {
		return nil, err
	}

	if hint := form.Get("id_token_hint"); hint != "" {
		hinted, err := e.cfg.Keys.ParseHint(v, r.GetTenant(), hint)
		if err != nil {
			return nil, err
		}
		// An invalid hint is ignored.
		if hinted == nil || hinted.ClientID != client.GetId() {
			if slices.Contains(r.Prompt, "none") {
				return nil, &Failure{Err: oauth.LoginRequired.With("id_token_hint is not an ID token that this server issued to the client"), Request: r}
			}
			return r, nil
		}
		if r.HintSubject != "" && r.HintSubject != hinted.Subject {
			return nil, &Failure{Err: oauth.LoginRequired.With("claims and id_token_hint identify different users"), Request: r}
		}
		r.HintSubject = hinted.Subject
	}
	return r, nil
}

// parseRedirectURI validates redirect_uri, or selects the client's only registered URI.
func parseRedirectURI(r *state.AuthorizationRequest, tenant *state.Tenant, client *state.Client, form Form) *oauth.Error {
	asked := form.Get("redirect_uri")
	switch {
	case asked != "" && !clients.AllowsRedirect(client, asked):
		return errRedirectURI
	case asked != "":
		r.RedirectUri = asked
		r.RedirectUriGiven = true
	case len(client.GetRedirectUris()) != 1, grants.RequiresPAR(tenant, client), // FAPI 2.0 §5.3.2.2
		slices.Contains(strings.Fields(form.Get("scope")), "openid"):
		return oauth.InvalidRequest.With("redirect_uri is missing")
	default:
		r.RedirectUri = client.GetRedirectUris()[0]
	}
	if !clients.AllowsScheme(tenant, r.GetRedirectUri()) {
		return errScheme
	}
	return nil
}

func parseResponseType(r *state.AuthorizationRequest, tenant *state.Tenant, client *state.Client, form Form) *oauth.Error {
	if len(form.Get("state")) > maxState {
		return oauth.InvalidRequest.Withf("state is longer than %d bytes", maxState)
	}
	r.ResponseType = form.Get("response_type")
	front := returnsTokens(r)
	if front {
		r.ResponseMode = modeFragment
	}
	if refusal := parseResponseMode(r, form.Get("response_mode"), front); refusal != nil {
		return refusal
	}
	if r.ResponseType == "" {
		return oauth.InvalidRequest.With("response_type is missing")
	}
	if refusal := checkResponseType(r, tenant, client); refusal != nil {
		return refusal
	}
	if hasResponseType(r, "id_token") && (form.Get("nonce") == "" || !slices.Contains(strings.Fields(form.Get("scope")), "openid")) {
		return oauth.InvalidRequest.With("a response_type with id_token needs nonce and the scope openid (OpenID Connect Core §3.2.2.1)")
	}
	return nil
}

// parseResponseMode validates the requested response_mode and sets it in r; on an error, r keeps its default
// mode. front is true if the response carries tokens, which must not go in the query.
func parseResponseMode(r *state.AuthorizationRequest, asked string, front bool) *oauth.Error {
	defaultMode := r.ResponseMode
	switch {
	case asked == "":
		return nil
	case asked == "jwt":
		r.ResponseMode = defaultMode + signedSuffix
		return nil
	case !isKnownMode(asked):
		return oauth.InvalidRequest.Withf("response_mode must be one of: %s", strings.Join(ResponseModes(), ", "))
	case front && strings.HasPrefix(asked, modeQuery):
		return oauth.InvalidRequest.With("tokens cannot be returned in the query, because servers log it; use another response_mode")
	case strings.HasPrefix(asked, modeFormPost) && !strings.HasPrefix(r.RedirectUri, "https://") &&
		!strings.HasPrefix(r.RedirectUri, "http://"):
		return oauth.InvalidRequest.With("response_mode=form_post needs an http or https redirect URI; with a custom scheme, use query or fragment")
	}
	r.ResponseMode = asked
	return nil
}

// parsePKCE validates the code challenge (RFC 7636 §4.3) and dpop_jkt (RFC 9449 §10). The plain method is
// accepted only for legacy WSO2 clients, and its challenge is converted to S256.
func parsePKCE(r *state.AuthorizationRequest, tenant *state.Tenant, client *state.Client, form Form) *oauth.Error {
	challenge, method := form.Get("code_challenge"), form.Get("code_challenge_method")
	r.PlainChallenge = challenge != "" && (method == "plain" || method == "") && allowsPlainPKCE(tenant, client)
	if r.PlainChallenge {
		if !grants.IsVerifier(challenge) {
			return oauth.InvalidRequest.With("code_challenge must be 43 to 128 letters, digits and - . _ ~ + / = (RFC 7636 §4.2)")
		}
		sum := sha256.Sum256([]byte(challenge))
		challenge, method = base64.RawURLEncoding.EncodeToString(sum[:]), "S256"
	}

	switch {
	case challenge == "" && method != "":
		return oauth.InvalidRequest.With("code_challenge is missing")
	case challenge == "" && grants.RequiresPKCE(tenant, client):
		return errNoPKCE
	case challenge != "" && method != "S256":
		return errPlainPKCE
	case challenge != "" && !grants.IsDigest(challenge):
		return oauth.InvalidRequest.With("code_challenge must be the base64url of a SHA-256: 43 characters")
	}
	r.Challenge = challenge

	if r.Jkt = form.Get("dpop_jkt"); r.Jkt != "" && !grants.IsDigest(r.Jkt) {
		return oauth.InvalidRequest.With("dpop_jkt must be the base64url of a SHA-256: 43 characters")
	}
	return nil
}

// parseResources validates the resource and audience parameters. Before it refuses one, it looks in the latest
// state, because the API may just have been registered at another node.
func (e *Engine) parseResources(
	ctx context.Context, v *state.View, r *state.AuthorizationRequest, tenant *state.Tenant, client *state.Client, form Form,
) error {
	issuer, err := e.cfg.Keys.Issuer(v, tenant.GetId())
	if err != nil {
		return err
	}
	if r.Resources, err = grants.ParseTargets(v, tenant, client, issuer, form); errors.Is(err, oauth.InvalidTarget) {
		fresh, viewErr := e.cfg.View(ctx, state.Linearizable)
		if viewErr != nil {
			return clients.WrapViewError(viewErr)
		}
		r.Resources, err = grants.ParseTargets(fresh, tenant, client, issuer, form)
	}
	if refusal := asOAuthError(err); refusal != nil {
		return &Failure{Err: refusal, Request: r}
	}
	return err
}

// narrowScope sets the request's scope to the requested scopes that the client and, if known, the user may
// have.
func narrowScope(
	v *state.View, tenant *state.Tenant, client *state.Client, user *state.User, r *state.AuthorizationRequest, asked string,
) error {
	scope, err := grants.NarrowScopeFor(v, tenant, client, user, asked, r.GetResources())
	if refusal := asOAuthError(err); refusal != nil {
		return &Failure{Err: refusal, Request: r}
	}
	r.Scope = scope
	return err
}

func asOAuthError(err error) *oauth.Error {
	var refusal *oauth.Error
	errors.As(err, &refusal)
	return refusal
}

// parseInteraction parses prompt, max_age and acr_values (OpenID Connect Core §3.1.2.1).
func parseInteraction(r *state.AuthorizationRequest, _ *state.Tenant, client *state.Client, form Form) *oauth.Error {
	r.Prompt = strings.Fields(form.Get("prompt"))
	for _, p := range r.Prompt {
		if !slices.Contains(PromptValues(), p) {
			return oauth.InvalidRequest.Withf("prompt may be %s", strings.Join(PromptValues(), ", "))
		}
	}
	if slices.Contains(r.Prompt, "none") && len(r.Prompt) > 1 || len(r.Prompt) > maxList {
		return oauth.InvalidRequest.With("prompt=none cannot be combined with other values")
	}

	if text := form.Get("max_age"); text != "" {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil || n < 0 {
			return oauth.InvalidRequest.With("max_age must be a number of seconds, 0 or more")
		}
		r.MaxAge = n
	} else if client.GetDefaultMaxAge() > 0 {
		r.MaxAge = client.GetDefaultMaxAge()
	}

	r.AcrValues = strings.Fields(form.Get("acr_values"))
	if len(r.AcrValues) == 0 {
		r.AcrValues = client.GetDefaultAcrValues()
	}
	if len(r.AcrValues) > maxList {
		return oauth.InvalidRequest.Withf("acr_values has more than %d items", maxList)
	}
	return nil
}

func parseTextParams(r *state.AuthorizationRequest, _ *state.Tenant, _ *state.Client, form Form) *oauth.Error {
	for _, m := range [...]struct {
		name string
		most int
		into *string
	}{
		{"nonce", maxNonce, &r.Nonce}, {"login_hint", maxHint, &r.LoginHint}, {"ui_locales", maxHint, &r.UiLocales},
	} {
		if *m.into = form.Get(m.name); len(*m.into) > m.most {
			*m.into = ""
			return oauth.InvalidRequest.Withf("%s is longer than %d bytes", m.name, m.most)
		}
	}
	return nil
}

// parseJSONParams parses the authorization_details and claims parameters.
func parseJSONParams(r *state.AuthorizationRequest, tenant *state.Tenant, client *state.Client, form Form) *oauth.Error {
	details, err := grants.ParseDetails(tenant, client, form.Get("authorization_details"))
	if err != nil {
		return asOAuthError(err)
	}
	r.Details = details

	request, err := identity.ParseClaimsRequest([]byte(form.Get("claims")))
	if err != nil {
		return oauth.InvalidRequest.Withf("%s", err)
	}
	if form.Get("claims") == "" {
		return nil
	}
	r.Claims = []byte(form.Get("claims"))

	// The claims parameter can also require a particular sub or acr (OpenID Connect Core §5.5.1, §5.5.1.1).
	switch subjects := request.StringValues("sub"); len(subjects) {
	case 0:
	case 1:
		r.HintSubject = subjects[0]
	default:
		return oauth.InvalidRequest.With("claims asks for two users by sub; ask for one")
	}

	for _, acr := range request.StringValues("acr") {
		if !slices.Contains(r.AcrValues, acr) {
			r.AcrValues = append(slices.Clone(r.AcrValues), acr) // do not modify the client's default slice
		}
	}
	if len(r.AcrValues) > maxList {
		return oauth.InvalidRequest.Withf("acr_values and claims ask for more than %d classes", maxList)
	}
	return nil
}
