package check

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

const (
	stepAccessToken = "access_token"
	stepGateway     = "gateway"
	stepClaims      = "claims"
	stepExtraScope  = "extra_scope"
	stepRevocation  = "revocation"
	stepUpdate      = "update"
	stepRotation    = "rotation"
	stepDeletion    = "deletion"

	stepAPI           = "api"
	stepUserToken     = "user_token"
	stepUserName      = "user_name"
	stepUserAPI       = "user_api"
	stepIDToken       = "id_token"
	stepRefreshToken  = "refresh_token"
	stepRefresh       = "refresh"
	stepSignOut       = "sign_out"
	stepTrustedIssuer = "trusted_issuer"
	stepLifetime      = "lifetime"
	stepUserDeletion  = "user_deletion"

	bringClient = "give the check the ID and secret of a client with the client credentials grant"
	bringUser   = "let a user sign in, or " + bringTokens
	bringTokens = "give the check a user's tokens"
	mendGateway = "mend the step gateway first"
	checkTitle  = "Keyraft's check"
)

// life is one run of a check through a key's life. Each step adds one finding, and goes on with the settings that the
// steps before it have proposed.
type life struct {
	r      *keymanagers.Registry
	v      *state.View
	in     Request
	out    *report
	vendor keymanagers.Vendor

	draft     *state.KeyManager     // the key manager with the proposed settings
	connector keymanagers.Connector // of draft; nil if it cannot be built
	published keymanagers.Metadata  // empty without a discovery document

	client     keymanagers.Client // without an ID until there is one
	isOurs     bool               // the check has created the client
	isForUsers bool               // the given client gets no token for itself
	asked      []string
	token      keymanagers.Token // the client's, or without a client that of Keyraft's own

	start       time.Time    // at in.Now
	apis        []*state.API // that take the key manager, the one to imitate first; nil if the request has an audience
	audience    []string     // to ask for
	machine     sample
	passed      *TrialCall // the call that the machine has made; nil until then
	userPassed  *TrialCall // likewise for the user
	isUnproven  bool       // the server was only asked about a token of the client that asks
	user        userTokens
	ticket      *ticket // nil without a sign-in
	signInError error
	rivalAdvice Finding // what to do if its opaque tokens fit the rule of another key manager
	proposal    patch   // see takeProposal
}

func newLife(r *keymanagers.Registry, v *state.View, m *state.KeyManager, in Request, out *report) (l *life, err error) {
	l = &life{r: r, v: v, in: in, out: out, draft: proto.CloneOf(m)}
	l.vendor, _ = r.Vendor(m.GetType())
	l.draft.Disabled = false // so that it can be proven before it is enabled
	l.client = keymanagers.Client{ID: in.ClientID, Secret: in.ClientSecret, Scopes: in.Scopes}
	l.start = time.Now()
	given := sample{token: in.Token.Reveal(), clientID: cmp.Or(in.UserClientID, in.ClientID), scopes: in.Scopes}
	l.user = userTokens{given, in.IDToken.Reveal(), in.RefreshToken.Reveal()}

	if err := l.findAPIs(); err != nil {
		return nil, err
	}
	if in.Ticket != "" {
		if l.ticket, err = l.openTicket(in.Ticket.Reveal()); err != nil {
			return nil, err
		}
	}
	if len(in.Settings) > 0 {
		if l.client.Settings, err = r.ResolveSettings(v, m, in.Settings); err != nil {
			return nil, err
		}
	}

	if !in.IsGuest {
		return l, nil
	}
	if err := keymanagers.CheckNotOwnClient(m, "client_id", in.ClientID); err != nil {
		return nil, err
	}
	if err := keymanagers.CheckNotOwnClient(m, "user_client_id", in.UserClientID); err != nil {
		return nil, err
	}
	l.draft.Registration = m.GetRegistration() && !m.GetDisabled()
	return l, l.vendor.CheckUnprivileged(m, in.Scopes, l.client.Settings)
}

// add reports a step. It returns the finding, which is valid until the next one is added.
func (l *life) add(step, works, fix, format string, args ...any) *Finding {
	*l.out = append(*l.out, Finding{Step: step, OK: true, Works: works, Detail: fmt.Sprintf(format, args...), Fix: fix})
	return l.out.last()
}

// fail reports a step that keeps keys or tokens from working. What a server merely does not offer is no failure.
func (l *life) fail(step, fix, format string, args ...any) *Finding {
	f := l.add(step, WorksNo, fix, format, args...)
	f.OK = false
	return f
}

// propose reports a step that fails with the saved settings, and has worked with the patch.
func (l *life) propose(step string, patch map[string]any, format string, args ...any) {
	l.fail(step, adviceToSave(patch), format, args...).Settings = patch
}

func (l *life) skip(fix, why string, steps ...string) {
	for _, step := range steps {
		f := l.add(step, WorksUntested, fix, "not tested: %s", why)
		switch fix {
		case bringClient:
			f.Command = l.checkAgain(clientFlags)
		case bringUser:
			f.Command = l.checkWithUser()
		}
	}
}

func (l *life) live(ctx context.Context) {
	nextSecond := time.UnixMilli(l.draft.GetUpdatedAt()).Truncate(time.Second).Add(time.Second)
	select { // a change of claims ends the tokens of its whole second, and a check often follows one
	case <-ctx.Done():
	case <-time.After(min(nextSecond.Sub(l.in.Now), time.Second)):
	}

	mayCall := l.connect(ctx)
	if l.ticket != nil {
		l.signInError = l.finishSignIn(ctx)
	}

	switch {
	case l.in.ClientID != "" && l.draft.GetRegistration():
		l.skip("", "the check uses the client that it was given", keymanagers.StepRegistration)
	case !l.draft.GetRegistration():
		f := l.add(keymanagers.StepRegistration, WorksNo, "developers must map clients that exist there", "registration is off, so Keyraft creates no clients there")
		if l.draft.GetType() == keymanagers.GenericType && l.draft.GetEndpoints().GetRegister() == "" && l.in.ClientID == "" {
			f.Fix += ", unless the server has a registration endpoint that it does not publish"
			f.Command = l.setEndpointCommand("register", patch{"registration": true})
		}
	case !mayCall:
		l.skip("correct the connection first", "the connection does not work", keymanagers.StepRegistration)
	default:
		l.create(ctx)
	}

	l.getToken(ctx)
	l.borrowOwnToken(ctx)
	if l.sendToken(ctx) {
		l.callAsMachine(ctx)
		l.tryUser(ctx)
		l.judgeLifetime(ctx)
		l.refresh(ctx)
	}

	l.trySignOut(ctx, mayCall)
	l.askTooMuch(ctx)
	l.revoke(ctx)

	var keepsSecret bool
	if l.isOurs {
		l.update(ctx)
		keepsSecret = l.out.last().Works == WorksYes && l.out.last().Fix == ""
		l.rotate(ctx)
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime) // even if the caller has gone
	defer cancel()
	if l.isOurs {
		l.delete(ctx, stepDeletion, l.client)
		if keepsSecret && l.out.last().OK { // or a second client would stay behind too
			l.tryAddingScopes(ctx)
		}
	} else {
		l.skip("", "the check changes only a client that it has created", stepUpdate, stepRotation, stepDeletion)
	}
	if l.ticket != nil {
		l.endSignIn(ctx)
	}
}

// connect builds the connector and tries its credentials. It returns false if they have failed.
func (l *life) connect(ctx context.Context) bool {
	const step = keymanagers.StepCredentials
	connector, err := l.r.ConnectorFor(l.v, l.draft)
	if err == nil {
		l.connector = connector
	}

	if !keymanagers.NeedsConnector(l.draft) {
		l.out.addOK(step, "nothing is done there on behalf of developers, so no credentials are needed")
		return err == nil
	}
	if err != nil {
		l.out.addProblem(step, "correct the connection", "%v", err)
		return false
	}

	probe := func() error {
		if prober, ok := l.connector.(keymanagers.Prober); ok {
			return prober.ProbeConnection(ctx)
		}
		return keymanagers.ErrNotTested
	}
	switch err := probe(); {
	case err == nil:
		l.out.addOK(step, "the connection's credentials are valid")
	case errors.Is(err, keymanagers.ErrNotTested):
		l.out.addNote(step, "look at the step registration", "this connector has no way to try its credentials without changing anything")
	case keymanagers.IsOutage(ctx, err):
		l.out.addProblem(step, "try again when the server answers", "%v", err)
		return false
	default:
		patch := l.tryRemedies(step, func() bool { return probe() == nil })
		if patch == nil {
			l.out.addProblem(step, "look at the connection's credentials and what they may do there", "%v", err)
			return false
		}
		l.propose(step, patch, "%v", err)
	}
	return true
}

// tryRemedies changes the connection by each of the vendor's remedies until works reports success. It keeps that change
// and returns it as a patch, or else returns nil.
func (l *life) tryRemedies(step string, works func() bool) map[string]any {
	if l.vendor.Remedies == nil {
		return nil
	}
	remedies := l.vendor.Remedies(step, l.published.Scopes)
	for _, remedy := range remedies { // what the administrator has chosen stays
		maps.DeleteFunc(remedy, func(name string, _ []string) bool { return keymanagers.SettingOf(l.draft, name) != nil })
	}
	return l.trySettings(remedies, works)
}

// trySettings is tryRemedies for the given changes of the connection.
func (l *life) trySettings(remedies []keymanagers.Settings, works func() bool) patch {
	draft, connector := l.draft, l.connector
	for _, remedy := range remedies {
		l.draft = proto.CloneOf(draft)
		l.draft.Generation = keymanagers.DraftGeneration
		l.draft.Connection = slices.DeleteFunc(l.draft.Connection, func(s *state.ConnectorSetting) bool { return remedy[s.GetName()] != nil })
		fields := map[string]any{}
		for name, values := range remedy {
			l.draft.Connection = append(l.draft.Connection, &state.ConnectorSetting{Name: name, Values: values})
			fields[name] = settingValue(l.vendor, name, values[0])
		}

		var err error
		if l.connector, err = l.r.ConnectorFor(l.v, l.draft); err == nil && len(fields) > 0 && works() {
			return map[string]any{"connection": fields}
		}
	}

	l.draft = draft
	l.connector = connector
	return nil
}

// settingValue returns the value of a connection field with its JSON type.
func settingValue(v keymanagers.Vendor, name, value string) any {
	if slices.ContainsFunc(v.Connection, func(f keymanagers.Field) bool { return f.Name == name && f.Kind == keymanagers.KindFlag }) {
		return value == "true"
	}
	return value
}

// likelyScopes returns scopes that the server may have for APIs, the most likely first.
func (l *life) likelyScopes() []string {
	var own []string
	if len(l.apis) > 0 {
		own = slices.Clone(l.apis[0].AllScopes())
	}
	for _, scope := range l.v.Scopes(l.in.Tenant) {
		own = append(own, scope.GetName())
	}

	shared := without(own, without(own, l.published.Scopes...)...)
	all := slices.DeleteFunc(keymanagers.Union(shared, l.published.Scopes, own), func(scope string) bool {
		return l.vendor.CheckUnprivileged(l.draft, []string{scope}, nil) != nil || strings.HasPrefix(scope, oauth.OwnScopes) ||
			!oauth.ValidScope(scope) || len(scope) > keymanagers.MaxName || slices.Contains(userScopes, scope)
	})
	return all[:min(len(all), 3)]
}

// userScopes are the scopes of OpenID Connect, which a client cannot get for itself.
var userScopes = []string{"openid", "profile", "email", "address", "phone", "offline_access", "offline", "groups"}

func newCheckName() string { return "keyraft-check-" + strings.ToLower(rand.Text()[:8]) }

// create registers a client as it would for a developer.
func (l *life) create(ctx context.Context) {
	const step = keymanagers.StepRegistration
	settings, err := l.r.ResolveSettings(l.v, l.draft, l.in.Settings)
	if err != nil {
		l.skip("give the check this field in additional_properties", err.Error(), step)
		return
	}
	want := keymanagers.Client{
		Name: newCheckName(), Title: checkTitle,
		GrantTypes: []string{keymanagers.MachineGrant}, Scopes: l.in.Scopes, Settings: settings,
	}
	if likely := l.likelyScopes(); len(want.Scopes) == 0 && len(likely) > 0 {
		want.Scopes = likely[:1]
	}

	errScopes := l.createScopes(ctx)

	var remarks []string
	var last error
	try := func() bool {
		if mayHaveCreated(ctx, last) { // another attempt could leave a second client
			return false
		}
		ask := want
		var answer keymanagers.Client
		answer, last = l.connector.Create(ctx, ask)
		if errors.Is(last, keymanagers.ErrRefused) && len(l.in.Scopes) == 0 && len(ask.Scopes) > 0 {
			ask.Scopes = nil
			if answer, last = l.connector.Create(ctx, ask); last == nil {
				remarks = append(remarks, fmt.Sprintf("it refused a client with the scope %s", want.Scopes[0]))
			}
		}
		if errors.Is(last, keymanagers.ErrRefused) && !l.offersMachines() {
			ask.GrantTypes = []string{codeGrant}
			ask.RedirectURIs = []string{keymanagers.UnusedRedirectURI}
			answer, last = l.connector.Create(ctx, ask)
		}
		if last != nil {
			return false
		}

		l.client = ask.WithAnswer(answer)
		l.isOurs = true
		l.asked = ask.Scopes
		l.client.ID = answer.ID
		l.client.Secret = answer.Secret
		remarks = append(remarks, describeAnswer(ask, l.client, answer)...)
		if err := l.prepare(ctx, l.client); err != nil {
			remarks = append(remarks, fmt.Sprintf("it could not give it the audience: %v", err))
		}
		return true
	}

	detail := func() string {
		return strings.Join(append([]string{fmt.Sprintf("it created the client %q", toPrintable(l.client.ID))}, remarks...), "; ")
	}
	if try() {
		l.add(step, WorksYes, "", "%s", detail())
		return
	}

	err = last
	if field, ok := errors.AsType[*validation.FieldError](err); ok && field.Field == "scopes" {
		const fix = "name a scope that the server has, or one of an API that is confirmed for this key manager"
		l.fail(step, fix, "a key cannot have these scopes: %v", cmp.Or(errScopes, err))
		return
	}

	if patch := l.tryRemedies(step, try); patch != nil {
		l.propose(step, patch, "developers would get no keys: %v. With other settings %s", err, detail())
		return
	}

	f := l.fail(step, "", "developers would get no keys: %v%s", err, l.removeRemains(ctx, want))
	f.change = patch{"registration": false}
	switch {
	case keymanagers.HasDetail(err, keymanagers.MachineGrant):
		f.Fix = "let new clients have " + keymanagers.MachineGrant + " there, or remove it from grant_types"
		f.change = nil
	case keymanagers.IsOutage(ctx, err):
		f.Fix = "try again when the server answers, or turn registration off"
		f.change = nil
	case l.draft.GetType() == keymanagers.GenericType &&
		(errors.Is(err, keymanagers.ErrCredentials) || keymanagers.HasDetail(err, "access_denied")):
		f.Fix = "get a token for registrations from the server, and set it as the connection's initial_access_token; or turn registration off"
	default:
		f.Fix = "check endpoints.register, and give the connection the right to create clients, or turn registration off"
	}
}

// offers reports whether developers may choose a grant type.
func (l *life) offers(grant string) bool {
	return len(l.draft.GetGrantTypes()) == 0 || slices.Contains(l.draft.GetGrantTypes(), grant)
}

func (l *life) offersMachines() bool { return l.offers(keymanagers.MachineGrant) }

func mayHaveCreated(ctx context.Context, err error) bool {
	return keymanagers.IsOutage(ctx, err) || errors.Is(err, keymanagers.ErrBadResponse)
}

// removeRemains deletes the client that a failed creation may have left. If it cannot, it returns a sentence that
// names the client. Even a refusal may come after the server has stored it.
func (l *life) removeRemains(ctx context.Context, want keymanagers.Client) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()

	var err error
	if want.ID, err = keymanagers.FindClientID(ctx, l.connector, want.Name); want.ID != "" {
		err = keymanagers.DeleteClient(ctx, l.connector, &want)
	}
	if err == nil && keymanagers.Implements[keymanagers.Lister](l.connector) {
		return ""
	}
	return fmt.Sprintf(". If the server has stored clients all the same, they are named %q; delete them", want.Name)
}

// describeAnswer lists what a server has done differently than it was asked.
func describeAnswer(asked, got, answer keymanagers.Client) (remarks []string) {
	compare := func(what string, asked, got []string) {
		if !slices.Equal(slices.Sorted(slices.Values(asked)), slices.Sorted(slices.Values(got))) {
			remarks = append(remarks, fmt.Sprintf("its %s are [%s] instead of %v", what, toPrintable(strings.Join(got, " ")), asked))
		}
	}
	compare("grant types", asked.GrantTypes, got.GrantTypes)
	compare("redirect URIs", asked.RedirectURIs, got.RedirectURIs)
	compare("scopes", asked.Scopes, got.Scopes)
	if !answer.ExpiresAt.IsZero() {
		remarks = append(remarks, "its secret expires on "+answer.ExpiresAt.UTC().Format(time.DateOnly))
	}
	return remarks
}

// settle repeats try until it reports success, for as long as the vendor's changes may take.
func (l *life) settle(ctx context.Context, try func() bool) {
	const pause = 2 * time.Second
	for left := l.vendor.Lag; !try() && left > 0; left -= pause {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// askTooMuch asks for scopes that the client was not registered with.
func (l *life) askTooMuch(ctx context.Context) {
	const step = stepExtraScope
	issuer, ok := l.connector.(keymanagers.TokenIssuer)
	if !ok || l.token.AccessToken == "" || l.client.ID == "" {
		l.skip(bringClient, "no developer's client has a token", step)
		return
	}

	var extras []string
	if l.isOurs { // the scopes of another client are not known
		// The server may have added some. A connector leaves those that every client has out of its other answers.
		present, _ := l.connector.Read(ctx, l.client) // if it cannot, the others must do
		extras = slices.DeleteFunc(keymanagers.Union(l.likelyScopes(), l.client.Scopes, present.Scopes), func(scope string) bool {
			return slices.Contains(l.asked, scope) || slices.Contains(userScopes, scope)
		})
	}
	extras = append(extras, "keyraft_check_unknown")

	for _, extra := range extras {
		token, err := issuer.Token(ctx, l.client, append(slices.Clone(l.asked), extra))
		if keymanagers.IsOutage(ctx, err) {
			l.skip("try again when the server answers", err.Error(), step)
			return
		}
		if err != nil {
			continue
		}

		granted, isKnown := l.scopesOf(ctx, token)
		l.discard(ctx, token)
		switch {
		case !isKnown:
			l.skip("look at the server's rules for scopes", "it gave a token for "+extra+" too, and does not say which scopes that has", step)
			return
		case slices.Contains(granted, extra):
			l.add(step, WorksNo, "limit the scopes of clients at the server, because the scopes of a key do not bind there",
				"the client got the scope %s, which nobody had asked to give it", extra)
			return
		}
	}

	if len(extras) == 1 {
		fix := "create a second scope here and there"
		if !l.isOurs {
			fix = ""
		}
		l.skip(fix, "it withholds a made-up scope, but no real one was tried", step)
		return
	}
	l.add(step, WorksYes, "", "the client got none of %s", strings.Join(extras, ", "))
}

// discard revokes a token that the check no longer needs, if the server can.
func (l *life) discard(ctx context.Context, token keymanagers.Token) {
	if revoker, ok := l.connector.(keymanagers.TokenRevoker); ok && l.client.ID != "" && token.AccessToken != l.token.AccessToken {
		_ = revoker.RevokeToken(ctx, l.client, token.AccessToken.Reveal()) // the step revocation reports on this
	}
}

// revoke revokes the client's token, and asks the server about it before and after.
func (l *life) revoke(ctx context.Context) {
	const step, fix = stepRevocation, "revoke its tokens in Keyraft, which gateways obey"
	const noWay = "no way to revoke a token at this server is known"
	revoker, ok := l.connector.(keymanagers.TokenRevoker)
	token := l.token.AccessToken.Reveal()
	hasToken := token != "" && l.client.ID != "" // some servers give Keyraft's own client the token that its connector uses
	switch {
	case l.connector != nil && !ok, !hasToken && l.draft.GetEndpoints().GetRevoke() == "":
		l.add(step, WorksNo, fix, noWay)
		return
	case !hasToken:
		l.skip(bringClient, "no developer's client has a token", step)
		return
	}

	before, _ := l.introspect(ctx, token)
	refusal := revoker.RevokeToken(ctx, l.client, token)
	_, lacksEndpoint := errors.AsType[*validation.FieldError](refusal)
	switch after, err := l.introspect(ctx, token); {
	case keymanagers.IsOutage(ctx, refusal):
		l.skip("try again when the server answers", refusal.Error(), step)
	case lacksEndpoint:
		l.add(step, WorksNo, fix, noWay)
	case refusal != nil:
		l.add(step, WorksNo, fix, "%v", refusal)
	case !before.Active || keymanagers.IsOutage(ctx, err):
		l.skip(fix, "the server took the request, but without introspection its effect cannot be seen", step)
	case after.Active:
		l.add(step, WorksNo, fix, "the server took the request, but still calls the token active")
	case isJWT(token) && !l.draft.GetIntrospect():
		l.add(step, WorksYes, fix, "the server no longer calls the token active, but gateways do not ask it about a JWT")
	default:
		l.add(step, WorksYes, "", "the server no longer calls the token active")
	}
}
