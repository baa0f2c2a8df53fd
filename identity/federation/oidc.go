package federation

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// maxResponse is the maximum size of a provider's response in bytes.
const maxResponse = 256 << 10

// anyAge is a max_age of one year, in seconds. It is sent to a provider when any login age is acceptable,
// because max_age obliges the provider to return auth_time.
const anyAge = 366 * 86_400

// googleIssuer identifies Google, which needs special handling of the prompt parameter. Google accepts only
// "none", "consent" and "select_account", and shows an error page for "login".
const googleIssuer = "https://accounts.google.com"

// discovery is a provider's discovery document (OpenID Connect Discovery §3).
type discovery struct {
	Issuer        string   `json:"issuer"`
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	JWKS          string   `json:"jwks_uri"`
	Userinfo      string   `json:"userinfo_endpoint"`
	EndSession    string   `json:"end_session_endpoint"`
	Revocation    string   `json:"revocation_endpoint"`
	Scopes        []string `json:"scopes_supported"`
	SubjectTypes  []string `json:"subject_types_supported"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
	SendsIss      bool     `json:"authorization_response_iss_parameter_supported"` // RFC 9207
	// MutualTLS holds the endpoints for a client with a certificate (RFC 8705 §5).
	MutualTLS struct {
		Token      string `json:"token_endpoint"`
		Userinfo   string `json:"userinfo_endpoint"`
		Revocation string `json:"revocation_endpoint"`
	} `json:"mtls_endpoint_aliases"`
}

// loadDiscovery returns a provider's discovery document, using the cache. Its issuer must exactly match the
// registered issuer, to prevent impersonation (OpenID Connect Discovery §4.3).
func (l *Broker) loadDiscovery(ctx context.Context, p *state.IdentityProvider) (*discovery, error) {
	d, err := l.discoveries.get(ctx, cacheKey(p, configurationOf(p)), freshDocument, func() (discovery, error) {
		data, err := outbound.BodyOf(l.fetchDiscovery(ctx, p))
		if err != nil {
			return discovery{}, err
		}
		return decodeDiscovery(p, data)
	})
	if err != nil {
		return nil, err
	}
	return d.fitTo(p)
}

func (l *Broker) fetchDiscovery(ctx context.Context, p *state.IdentityProvider) (*outbound.Response, error) {
	return l.fetch(ctx, p, outbound.JSON, configurationOf(p), maxResponse)
}

func configurationOf(p *state.IdentityProvider) string {
	return strings.TrimSuffix(p.GetIssuer(), "/") + "/.well-known/openid-configuration"
}

func readDiscovery(p *state.IdentityProvider, data []byte) (*discovery, error) {
	d, err := decodeDiscovery(p, data)
	if err != nil {
		return nil, err
	}
	return d.fitTo(p)
}

func decodeDiscovery(p *state.IdentityProvider, data []byte) (d discovery, err error) {
	err = outbound.DecodeDocument(data, &d)
	return d, outbound.Explain(configurationOf(p), err)
}

// fitTo checks a document, which several providers may share, and returns a copy with the endpoints that p uses.
func (d discovery) fitTo(p *state.IdentityProvider) (*discovery, error) {
	at := configurationOf(p)
	switch {
	case d.Issuer != p.GetIssuer():
		return nil, fmt.Errorf("%s has the issuer %.200q, not %.200q; register the provider under the issuer that it publishes", at, d.Issuer, p.GetIssuer())
	case d.Authorization == "" || d.Token == "" || d.JWKS == "":
		return nil, fmt.Errorf("%s lacks authorization_endpoint, token_endpoint or jwks_uri", at)
	}
	if len(p.GetTls().GetClientCertificate()) > 0 {
		d.Token = cmp.Or(d.MutualTLS.Token, d.Token)
		d.Userinfo = cmp.Or(d.MutualTLS.Userinfo, d.Userinfo)
		d.Revocation = cmp.Or(d.MutualTLS.Revocation, d.Revocation)
	}
	return &d, nil
}

// callbackURL returns the redirect URI for a provider. Each provider has its own, to prevent mix-up attacks
// (RFC 9700 §4.4.2).
func (l *Broker) callbackURL(v *state.View, p *state.IdentityProvider) (string, error) {
	issuer, err := l.cfg.Issuer(v, p.GetTenant())
	return oauth.EndpointURL(issuer, CallbackPath) + p.GetName(), err
}

func (l *Broker) beginOIDCLogin(
	ctx context.Context, v *state.View, p *state.IdentityProvider, k *loginState, opts LoginOptions,
) (*Redirect, error) {
	d, err := l.loadDiscovery(ctx, p)
	if err != nil {
		return nil, l.unavailableError(p, err)
	}
	u, err := url.Parse(d.Authorization)
	if err != nil || l.cfg.Outbound.Check(d.Authorization) != nil {
		return nil, l.unavailableError(p, errors.New("its authorization_endpoint is not an https URL"))
	}
	callback, err := l.callbackURL(v, p)
	if err != nil {
		return nil, err
	}

	k.Nonce = randomToken()
	k.Verifier = randomToken() + randomToken()
	challenge := sha256.Sum256([]byte(k.Verifier))

	query := u.Query()
	for name, value := range map[string]string{
		"response_type": "code", "client_id": p.GetClientId(), "redirect_uri": callback, "scope": scopeOf(p), "state": k.ID, "nonce": k.Nonce,
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256", "login_hint": opts.Hint,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if prompt := promptOf(p, opts); prompt != "" {
		query.Set("prompt", prompt)
	}
	age := opts.MaxAge
	switch {
	case opts.Fresh:
		age = 0
	case age < 0:
		age = anyAge
	}
	query.Set("max_age", strconv.FormatInt(age, 10)) // obliges the provider to send auth_time

	u.RawQuery = query.Encode()
	if opts.Link == "" && !opts.IsRepeated {
		k.Offline = l.askForRefreshToken(ctx, p, d, u, opts.IsOffline)
	}
	*u = withHints(*u, p, opts)
	return &Redirect{URL: u.String()}, nil
}

// promptOf returns the prompt parameter to send to a provider, or "".
func promptOf(p *state.IdentityProvider, opts LoginOptions) string {
	switch {
	case opts.isSilent():
		return "none"
	case opts.IsDirect && len(opts.Prompt) > 0 && p.GetIssuer() != googleIssuer:
		return strings.Join(opts.Prompt, " ")
	case opts.Fresh && p.GetIssuer() != googleIssuer:
		return "login"
	case opts.Fresh || opts.Choose:
		return "select_account"
	}
	return ""
}

func scopeOf(p *state.IdentityProvider) string {
	return cmp.Or(p.GetScope(), "openid profile email")
}

// Callback holds the parameters of an OpenID Connect provider's authorization response.
type Callback struct{ Provider, State, Code, Issuer, Error, Description string }

// FinishOIDCLogin redeems the provider's authorization code, validates the ID token and returns the login
// (OpenID Connect Core §3.1.3). value is the encrypted login state from the browser's cookie.
func (l *Broker) FinishOIDCLogin(ctx context.Context, v *state.View, tenant, value string, a Callback) (*ExternalLogin, error) {
	k, err := l.openLoginState(v, tenant, value, a.State)
	if err != nil {
		return nil, err
	}
	p := k.provider
	if p.GetName() != a.Provider || p.GetKind() != KindOIDC {
		return nil, errLoginState // a response from another provider (mix-up)
	}

	d, err := l.loadDiscovery(ctx, p)
	if err != nil {
		return nil, l.unavailableError(p, err)
	}
	if a.Issuer != "" && a.Issuer != d.Issuer || a.Issuer == "" && d.SendsIss {
		return nil, errLoginState // RFC 9207 §2.4
	}

	switch {
	case k.Offline && a.mayRefuseScope():
		return &ExternalLogin{Provider: p, Flow: k.Flow}, ErrRepeat
	case slices.Contains(refusalsAboutUser, oauth.Code(a.Error)):
		return &ExternalLogin{Provider: p, Flow: k.Flow, Link: k.Link}, deniedError(oauth.Code(a.Error), a.Description)
	case a.Error == string(oauth.TemporarilyUnavailable) || a.Error == string(oauth.ServerError):
		return &ExternalLogin{Provider: p, Flow: k.Flow, Link: k.Link}, l.unavailableError(p, fmt.Errorf("it answers %q", a.Error))
	case a.Error != "" || a.Code == "":
		return nil, l.rejectResponse(p, fmt.Errorf("it answers %.100q", a.Error))
	}

	issued, err := l.redeemCode(ctx, v, p, d, k, a.Code)
	if k.Offline && issued != nil && issued.refusesRequest() && issued.Error != string(oauth.InvalidGrant) {
		return &ExternalLogin{Provider: p, Flow: k.Flow}, ErrRepeat
	}
	if errors.Is(err, errNoAnswer) {
		return &ExternalLogin{Provider: p, Flow: k.Flow, Link: k.Link}, l.unavailableError(p, err)
	}
	if err != nil {
		return nil, l.rejectResponse(p, err)
	}
	now := l.nowSeconds(v)
	claims, err := l.checkIDToken(ctx, p, d, k, issued.ID, now)
	if err != nil {
		return nil, l.rejectResponse(p, err)
	}

	issued.claims = maps.Clone(claims)
	err = l.completeClaims(ctx, p, d, issued.Access, claims)
	if errors.Is(err, errUserinfoFailed) {
		return &ExternalLogin{Provider: p, Flow: k.Flow, Link: k.Link}, l.unavailableError(p, err)
	}
	if err != nil {
		return nil, l.rejectResponse(p, err)
	}

	out, err := l.newExternalLogin(p, k, claims)
	if err != nil {
		return nil, err
	}
	authTime, issuedAt := secondsOf(claims["auth_time"]), secondsOf(claims["iat"])
	// Entra ID dates iat five minutes back, so iat says only that the provider's clock has reached it.
	out.setAuthTime(k, now, authTime, max(cmp.Or(issued.date, now), issuedAt))
	out.Session = textOf(claims["sid"])
	// Whoever holds the code chooses iat, so the login counts from the earliest time at which the code can have been made.
	began := issuedAt - (now - (k.Ends - providerTimeout)) - 1 // the two clocks' seconds do not begin together
	out.issued = issued
	out.issuedAt = min(issuedAt, max(began, authTime))

	if out.Hint, err = l.sealHint(v, p, issued.ID); err != nil {
		return nil, err
	}
	return l.checkNotSignedOut(ctx, k, out, out.issuedAt)
}

// tokenResponse is the response of a provider's token endpoint.
type tokenResponse struct {
	ID     string `json:"id_token"`
	Access string `json:"access_token"`
	Error  string `json:"error"`

	Refresh         string          `json:"refresh_token"`
	RefreshLifetime json.RawMessage `json:"refresh_expires_in"` // Keycloak's extension
	Description     json.RawMessage `json:"error_description"`

	endpoint string
	status   int
	date     int64                      // its header Date, in Unix seconds; 0: it has none
	claims   map[string]json.RawMessage // of its ID token; set at a login
}

// errNoAnswer means that a provider has failed, and has not refused anything.
var errNoAnswer = errors.New("call its token endpoint")

// redeemCode exchanges an authorization code at the provider's token endpoint.
func (l *Broker) redeemCode(
	ctx context.Context, v *state.View, p *state.IdentityProvider, d *discovery, k *loginState, code string,
) (*tokenResponse, error) {
	callback, err := l.callbackURL(v, p)
	if err != nil {
		return nil, err
	}

	form := url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {callback}, "code_verifier": {k.Verifier}}
	got, err := l.requestTokens(ctx, v, p, d, form)
	if err != nil {
		return nil, err
	}
	if got.status >= http.StatusInternalServerError || got.status == http.StatusTooManyRequests {
		return got, fmt.Errorf("%w: it answers %d", errNoAnswer, got.status)
	}
	if got.status != http.StatusOK || got.ID == "" {
		return got, fmt.Errorf("its token endpoint answers %d %.60q and no ID token; compare client_id, %s and redirect URI",
			got.status, got.Error, credentialSettings(p))
	}
	return got, nil
}

// requestTokens posts a grant to the provider's token endpoint. It returns the response whatever its status.
func (l *Broker) requestTokens(
	ctx context.Context, v *state.View, p *state.IdentityProvider, d *discovery, form url.Values,
) (*tokenResponse, error) {
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Accept": {"application/json"}}
	if err := l.authenticateClient(v, p, d, header, form); err != nil {
		return nil, err
	}

	req := outbound.Request{Method: http.MethodPost, URL: d.Token, Header: header, Body: []byte(form.Encode()), Limit: maxResponse}
	// A new connection costs more than the rest of a login. If the provider has used up the code without an answer, the login is lost
	// anyway, whereas a refresh token that came twice could end its grant.
	if req.Repeatable = form.Has("code"); req.Repeatable {
		header["Idempotency-Key"] = nil // not sent, but net/http then repeats a POST whose kept connection was closed
	}
	resp, err := l.call(ctx, p, req)
	if errors.Is(err, outbound.ErrTooLarge) {
		return nil, fmt.Errorf("call its token endpoint: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	got := tokenResponse{endpoint: d.Token, status: resp.Status}
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		got.date = date.Unix()
	}
	_ = json.Unmarshal(resp.Body, &got) // the caller misses what it needs
	return &got, nil
}

// providerToken is a verified JWT from an external identity provider.
type providerToken struct {
	*verify.Token
	fields map[string]json.RawMessage // all claims by name
}

// verifyToken checks the signature, issuer, audience and times of a provider's JWT and returns it with its
// claims.
func (l *Broker) verifyToken(ctx context.Context, p *state.IdentityProvider, d *discovery, text string, now int64) (*providerToken, error) {
	t, err := verify.ParseUpTo(text, maxResponse) // it may list a thousand groups
	if err != nil {
		return nil, fmt.Errorf("its token is malformed: %w", err)
	}
	if t.Claims.IsIDJAG() {
		return nil, errors.New("its token is an ID-JAG, which is only for the token endpoint")
	}
	if t.Claims.IsLoginAssertion() {
		return nil, errors.New("its token is a login assertion, which is only for the token endpoint")
	}
	return l.verifySigned(ctx, p, d, t, []string{p.GetClientId()}, now)
}

var errNoKeys = errors.New("its keys are unavailable")

// verifySigned is verifyToken for a parsed JWT with one of these audiences.
func (l *Broker) verifySigned(
	ctx context.Context, p *state.IdentityProvider, d *discovery, t *verify.Token, audiences []string, now int64,
) (*providerToken, error) {
	set, err := l.keySets.GetKeySetFrom(ctx, l.keySource(p, d), t.Header.KeyID)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoKeys, err)
	}
	if _, err := set.Verify(t, p.GetSigningAlg()); err != nil {
		if alg := set.ExpectedAlg(t, p.GetSigningAlg()); alg != "" {
			return nil, fmt.Errorf("its token is signed with %s, but its key counts as %s; if the key names no alg, set signing_alg to %[1]s",
				t.Header.Alg, alg)
		}
		return nil, errors.New("its token is not signed with any of its keys")
	}

	if err := t.Check(verify.Expect{Issuer: d.Issuer, Audience: audiences, Now: now, Skew: providerClockSkew}); err != nil {
		return nil, err
	}
	claims := map[string]json.RawMessage{}
	if json.Unmarshal([]byte(t.Claims.Raw), &claims) != nil {
		return nil, errors.New("its token holds no claims")
	}
	return &providerToken{t, claims}, nil
}

// checkIDToken verifies an external provider's ID token and returns its claims (OpenID Connect Core
// §3.1.3.7). The token must have a sub, and its nonce must equal k.Nonce. azp must be Keyraft's client ID at
// the provider. azp may be missing only if the token has a single audience.
func (l *Broker) checkIDToken(
	ctx context.Context, p *state.IdentityProvider, d *discovery, k *loginState, text string, now int64,
) (map[string]json.RawMessage, error) {
	t, err := l.verifyToken(ctx, p, d, text, now)
	if err != nil {
		return nil, err
	}
	azp := textOf(t.fields["azp"])
	switch {
	case subtle.ConstantTimeCompare([]byte(textOf(t.fields["nonce"])), []byte(k.Nonce)) != 1:
		return nil, errors.New("its ID token belongs to another login: the nonce differs")
	case azp != "" && azp != p.GetClientId(), azp == "" && len(t.Claims.Audience) > 1:
		return nil, errors.New("its ID token was made for another client (azp)")
	case t.Claims.Subject == "":
		return nil, errors.New("its ID token has no sub")
	}
	return t.fields, nil
}

// mergeAccessTokenRoles adds the roles claim from the provider's access token if claims lack it, because Keycloak has its roles only
// there by default. The token must be the provider's JWT about the same user. Like userinfo, it needs no check of a signature: it has
// come straight from the provider, and never through the browser.
func mergeAccessTokenRoles(p *state.IdentityProvider, access string, claims map[string]json.RawMessage) {
	if p.GetRolesClaim() == "" || oauth.FindClaim(claims, p.GetRolesClaim()) != nil {
		return
	}
	t, err := verify.ParseUpTo(access, maxResponse)
	var fields map[string]json.RawMessage
	if err != nil || json.Unmarshal([]byte(t.Claims.Raw), &fields) != nil {
		return
	}

	sameUser := textOf(fields["iss"]) == p.GetIssuer() && textOf(fields["sub"]) == textOf(claims["sub"])
	if roles := findRoles(p, fields); roles != nil && sameUser {
		claims[p.GetRolesClaim()] = roles
	}
}

// secondsOf decodes a NumericDate claim (RFC 7519 §2) to whole seconds. It returns 0 for invalid values.
func secondsOf(value json.RawMessage) int64 {
	var seconds float64
	if json.Unmarshal(value, &seconds) != nil || seconds < 0 || seconds > 1<<40 {
		return 0
	}
	return int64(seconds)
}

// textOf decodes a string claim. It returns "" for other types.
func textOf(value json.RawMessage) string {
	var text string
	if len(value) == 0 || json.Unmarshal(value, &text) != nil { // most names are looked for in vain, and an error is costly
		return ""
	}
	return text
}
