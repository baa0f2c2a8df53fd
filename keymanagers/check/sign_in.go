package check

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

const (
	codeGrant = "authorization_code"
	// maxTicket limits a ticket and a redirect, in bytes. A registration access token may be a large JWT.
	maxTicket = 64 << 10
)

var errSignInScope = errors.New("the server refused the sign-in with invalid_scope")

// SignIn is an authorization request that waits for a user.
type SignIn struct {
	URL      string `json:"url"`
	Ticket   string `json:"ticket"` // for Request.Ticket
	ClientID string `json:"client_id"`
}

// ticket is what a check needs to finish a sign-in. The caller carries it sealed, so no node stores anything.
type ticket struct {
	client                       keymanagers.Client
	isOurs                       bool
	redirectURI, state, verifier string
	scopes                       []string
}

// ticketField takes the place of a connection field in the ticket's seal. The caller's tenant may be a guest of the key manager.
func (l *life) ticketField() string { return "check\x00" + l.in.Tenant }

func (l *life) sealTicket(t ticket) (string, error) {
	form := url.Values{
		"id": {t.client.ID}, "secret": {t.client.Secret.Reveal()}, "name": {t.client.Name}, "grants": t.client.GrantTypes,
		"redirect_uri": {t.redirectURI}, "state": {t.state}, "verifier": {t.verifier}, "scopes": t.scopes, "resource": {t.client.Resource},
		"is_ours": {fmt.Sprint(t.isOurs)},
	}
	management := url.Values{}
	for name, value := range t.client.Management {
		management.Set(name, value)
	}
	parts := []string{form.Encode(), url.Values(t.client.Settings).Encode(), management.Encode()}
	sealed, err := l.r.SealSetting(l.v, l.draft, l.ticketField(), parts)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

func (l *life) openTicket(text string) (*ticket, error) {
	sealed, _ := base64.RawURLEncoding.DecodeString(text) // what is left of another text does not open
	parts, err := l.r.OpenSetting(l.v, l.draft, &state.ConnectorSetting{Name: l.ticketField(), Sealed: sealed})
	if err != nil {
		return nil, validation.Errorf("ticket", "it is not from a sign-in at this key manager and its present addresses; begin another one")
	}
	var forms [3]url.Values
	for i := range forms {
		forms[i], _ = url.ParseQuery(parts[i]) // sealTicket has written it
	}
	form := forms[0]
	t := &ticket{
		client: keymanagers.Client{
			ID: form.Get("id"), Secret: seal.Secret(form.Get("secret")), Name: form.Get("name"), GrantTypes: form["grants"],
			Resource: form.Get("resource"), Settings: keymanagers.Settings(forms[1]), Management: map[string]string{},
		},
		isOurs: form.Get("is_ours") == "true", redirectURI: form.Get("redirect_uri"), state: form.Get("state"), verifier: form.Get("verifier"),
		scopes: form["scopes"],
	}
	for name := range forms[2] {
		t.client.Management[name] = forms[2].Get(name)
	}
	return t, nil
}

// BeginSignIn prepares a user's sign-in at m by the authorization code flow with PKCE (RFC 6749 §4.1, RFC 7636), as an application
// would with m's saved settings. It creates a client unless the request names one; the Check that gets the ticket deletes it.
// redirectURI defaults to UnusedRedirectURI. It takes at most Timeout. Errors are *validation.FieldError or *TargetError.
func BeginSignIn(
	ctx context.Context, r *keymanagers.Registry, v *state.View, m *state.KeyManager, in Request, redirectURI string,
) (SignIn, error) {
	t := ticket{redirectURI: cmp.Or(redirectURI, keymanagers.UnusedRedirectURI), state: rand.Text(), verifier: rand.Text() + rand.Text()}
	if err := in.validate(); err != nil {
		return SignIn{}, err
	}
	if err := r.CheckURL("redirect_uri", t.redirectURI, false); err != nil {
		return SignIn{}, err
	}
	at, err := url.Parse(m.GetEndpoints().GetAuthorize())
	if m.GetName() == match.Resident || err != nil || at.Host == "" {
		return SignIn{}, validation.Errorf("endpoints.authorize", "a sign-in needs another server's authorization endpoint; set it, or %s", bringTokens)
	}

	ctx, cancel := context.WithTimeout(keymanagers.ForDiagnosis(ctx), lifeTime)
	defer cancel()
	l, err := newLife(r, v, m, in, &report{})
	if err != nil {
		return SignIn{}, err
	}
	if l.connector, err = r.ConnectorFor(v, m); err != nil {
		return SignIn{}, err
	}
	if !keymanagers.Implements[keymanagers.CodeRedeemer](l.connector) {
		return SignIn{}, validation.Errorf("type", "this connector signs no users in; %s", bringTokens)
	}

	if client, err := r.ClientFor(v, m); err == nil {
		if _, doc := checkDiscovery(ctx, l.out, client, m); doc != nil {
			l.published = *doc
		}
	}

	t.client = l.client
	t.scopes = l.chooseUserScopes()
	if in.UserClientID != "" {
		t.client = keymanagers.Client{ID: in.UserClientID, Secret: in.UserClientSecret}
		if in.UserClientSecret == "" {
			t.client.Settings = keymanagers.Settings{keymanagers.AuthMethod: {"none"}}
		}
	}
	if t.isOurs = t.client.ID == ""; t.isOurs {
		if err := l.createForUser(ctx, &t); err != nil {
			return SignIn{}, err
		}
	}

	if len(keymanagers.TokenParameters(m)) == 0 && len(m.GetDefaultAudience()) == 0 &&
		!keymanagers.Implements[keymanagers.Preparer](l.connector) { // no other way to an audience
		t.client.Resource = l.resource()
	}
	at.RawQuery = t.addRequest(at.Query(), keymanagers.TokenParameters(m)).Encode()

	sealed, err := l.sealTicket(t)
	if err != nil && t.isOurs {
		_ = l.connector.Delete(ctx, t.client) // the first error is the one to tell
	}
	return SignIn{URL: at.String(), Ticket: sealed, ClientID: t.client.ID}, err
}

func (t ticket) addRequest(query, parameters url.Values) url.Values {
	challenge := sha256.Sum256([]byte(t.verifier))
	maps.Copy(query, parameters)
	for name, value := range map[string]string{
		"response_type": "code", "client_id": t.client.ID, "redirect_uri": t.redirectURI, "state": t.state, "resource": t.client.Resource,
		"scope":          strings.Join(t.scopes, " "),
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if slices.Contains(t.scopes, "openid") { // some servers demand it with a code too
		query.Set("nonce", rand.Text())
	}
	if slices.Contains(t.scopes, "offline_access") {
		query.Set("prompt", "consent") // OpenID Connect Core §11
	}
	return query
}

// chooseUserScopes returns the scopes for an API, an ID token with her name and a refresh token, as far as the server seems to have
// them. A request that names openid gets no others.
func (l *life) chooseUserScopes() []string {
	scopes := l.in.Scopes
	if slices.Contains(scopes, "openid") {
		return scopes
	}

	if likely := l.likelyScopes(); len(scopes) == 0 && len(likely) > 0 {
		scopes = likely[:1]
	}
	impliesOpenID := len(l.published.Scopes) == 0 && strings.HasSuffix(l.draft.GetWellKnownUrl(), keymanagers.OpenIDDocument)
	if impliesOpenID || slices.Contains(l.published.Scopes, "openid") {
		scopes = keymanagers.Union(scopes, []string{"openid"})
	}
	if l.draft.GetType() == keymanagers.GenericType && containsAll(l.published.Scopes, []string{"openid", "profile"}) {
		scopes = keymanagers.Union(scopes, []string{"profile"})
	}
	if l.in.ClientID+l.in.UserClientID == "" && slices.Contains(l.published.Scopes, "offline_access") { // a given client may lack it
		scopes = keymanagers.Union(scopes, []string{"offline_access"})
	}
	return scopes
}

// createForUser creates the ticket's client. Some servers refuse the scopes of OpenID Connect in a registration, and some any scope.
func (l *life) createForUser(ctx context.Context, t *ticket) error {
	if !l.draft.GetRegistration() || !l.offers(codeGrant) {
		return validation.Errorf("user_client_id",
			"Keyraft creates no clients with the grant %s there; name one that has it, with its secret and redirect URI, or %s",
			codeGrant, bringTokens)
	}

	settings, err := l.r.ResolveSettings(l.v, l.draft, l.in.Settings)
	if err != nil {
		return err
	}
	want := keymanagers.Client{
		Name: newCheckName(), Title: checkTitle, GrantTypes: []string{codeGrant}, RedirectURIs: []string{t.redirectURI}, Settings: settings,
	}
	if l.offers("refresh_token") {
		want.GrantTypes = append(want.GrantTypes, "refresh_token")
	}

	_ = l.createScopes(ctx) // the check reports a scope that her token lacks
	var answer keymanagers.Client
	tries := slices.CompactFunc([][]string{t.scopes, without(t.scopes, userScopes...), nil}, slices.Equal)
	for _, want.Scopes = range tries {
		answer, err = l.connector.Create(ctx, want)
		if _, isInvalid := errors.AsType[*validation.FieldError](err); !isInvalid && !errors.Is(err, keymanagers.ErrRefused) {
			break
		}
	}
	if err != nil {
		return &keymanagers.TargetError{Field: "client_id", Detail: fmt.Sprintf(
			"no client for the sign-in could be created; run the check without one first, and save what it proposes: %v%s", err, l.removeRemains(ctx, want))}
	}

	t.client = want.WithAnswer(answer)
	t.client.ID = answer.ID
	t.client.Secret = answer.Secret
	t.scopes = without(t.scopes, without([]string{"offline_access", "profile"}, want.Scopes...)...)
	_ = l.prepare(ctx, t.client) // the step user_api shows if the audience is missing
	return nil
}

// finishSignIn trades the code for her tokens. It comes first, because a code lasts only a minute at many servers.
func (l *life) finishSignIn(ctx context.Context) error {
	t := l.ticket
	back, err := url.Parse(strings.TrimSpace(l.in.RedirectedTo.Reveal()))
	if err != nil {
		back = &url.URL{}
	}
	answer := back.Query()
	redeemer, ok := l.connector.(keymanagers.CodeRedeemer)
	switch {
	case l.in.RedirectedTo == "":
		return errors.New("nobody has signed in")
	case answer.Get("state") != t.state:
		return errors.New("the address is not the one at which this sign-in has ended")
	case answer.Get("error") == "invalid_scope":
		return fmt.Errorf("%w: %s", errSignInScope, toPrintable(strings.Join(t.scopes, " ")))
	case answer.Get("code") == "":
		return fmt.Errorf("the server refused the sign-in: %s", toPrintable(answer.Get("error")+" "+answer.Get("error_description")))
	case !ok:
		return errors.New("the connection does not work")
	}

	code := keymanagers.Code{Value: answer.Get("code"), RedirectURI: t.redirectURI, Verifier: t.verifier}
	token, err := redeemer.RedeemCode(ctx, t.client, code)
	if keymanagers.RefusesClient(err) && t.client.UsesSecret() {
		other := withOtherMethod(t.client)
		if second, errOther := redeemer.RedeemCode(ctx, other, code); errOther == nil {
			t.client, token, err = other, second, nil
			method := other.Settings.Get(keymanagers.AuthMethod)
			l.out.addNote("user_client_secret", "let applications that sign users in use "+method,
				"the server takes the secret of her client only with %s", method)
		}
	}
	if err != nil {
		return fmt.Errorf("she has signed in, but the client gets no tokens: %w", err)
	}
	l.user = userTokens{newSample(token, t.client.ID, t.scopes), token.IDToken.Reveal(), token.RefreshToken.Reveal()}
	return nil
}

// refresh renews her tokens as an application would, and calls the API again.
func (l *life) refresh(ctx context.Context) {
	const step = stepRefresh
	switch {
	case l.user.token == "":
		l.skip(bringUser, "there is no token of a user", step)
		return
	case !l.user.isFresh:
		l.skip("", "the check uses up only the refresh token of its own sign-in", step)
		return
	case l.user.refreshToken == "" || !keymanagers.Implements[keymanagers.Refresher](l.connector):
		l.skip("", "she has no refresh token", step)
		return
	case l.userPassed == nil:
		l.skip("", "her first token has not passed", step)
		return
	}

	verdict, err := l.renewAndCall(ctx)
	switch {
	case keymanagers.IsOutage(ctx, err):
		l.skip("try again when the server answers", err.Error(), step)
	case err != nil:
		l.fail(step, "let the client use the refresh token grant", "her refresh token gets no new tokens: %v", err)
	case verdict.Accepted:
		l.add(step, WorksYes, "", "after a refresh, her token still passes")
	default:
		l.adviseOnRefresh(ctx, verdict)
	}
}

// renewAndCall replaces her tokens by a refresh, and repeats her call.
func (l *life) renewAndCall(ctx context.Context) (Verdict, error) {
	client := l.ticket.client
	client.Resource = "" // client libraries do not repeat it
	token, err := l.connector.(keymanagers.Refresher).Refresh(ctx, client, l.user.refreshToken)
	if err != nil {
		return Verdict{}, err
	}

	l.user.token = token.AccessToken.Reveal()
	l.user.refreshToken = cmp.Or(token.RefreshToken.Reveal(), l.user.refreshToken)
	return l.judgeCall(ctx, l.user.token, *l.userPassed), nil
}

// adviseOnRefresh reports that her token is refused after a refresh, and tries whether repeating the resource helps.
func (l *life) adviseOnRefresh(ctx context.Context, refusal Verdict) {
	const step, format = stepRefresh, "after a refresh, an API refuses her token with %s"
	resource := l.ticket.client.Resource
	form := url.Values{}
	maps.Copy(form, keymanagers.TokenParameters(l.draft))
	form.Set("resource", resource)
	remedy := keymanagers.Settings{keymanagers.TokenParametersField: {strings.NewReplacer("%3A", ":", "%2F", "/").Replace(form.Encode())}}
	// Without resource, some servers leave out the audience, and oidc-provider issues an opaque token in place of a JWT.
	mayHelp := resource != "" && l.draft.GetType() == keymanagers.GenericType

	if mayHelp && len(l.in.Audience) == 0 {
		f := l.fail(step, "let applications repeat resource in each token request; name the audience, and the check tries that", format,
			describeRefusal(refusal))
		f.Command = l.checkAgain(audienceFlag)
		return
	}
	if mayHelp {
		change := l.trySettings([]keymanagers.Settings{remedy}, func() bool {
			verdict, _ := l.renewAndCall(ctx) // an error is no acceptance
			return verdict.Accepted
		})
		if change != nil {
			l.propose(step, change, format+"; applications must repeat resource in each token request", describeRefusal(refusal))
			return
		}
	}
	l.fail(step, "let the server keep a token's audience, scopes and user in a refresh", format, describeRefusal(refusal))
}

// endSignIn revokes the tokens of the sign-in, and deletes its client if the check has created it.
func (l *life) endSignIn(ctx context.Context) {
	t := l.ticket
	if revoker, ok := l.connector.(keymanagers.TokenRevoker); ok && l.user.isFresh {
		for _, token := range without([]string{l.user.refreshToken, l.user.token}, "") {
			_ = revoker.RevokeToken(ctx, t.client, token) // the step revocation reports on this
		}
	}
	switch {
	case !t.isOurs:
	case l.connector == nil:
		l.fail(stepUserDeletion, "delete that client at the server", "the check has left the client %q behind", toPrintable(t.client.ID))
	default:
		l.delete(ctx, stepUserDeletion, t.client)
	}
}
