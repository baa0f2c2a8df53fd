package keymanagers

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
)

// The steps of a check after which it tries a vendor's Remedies.
const (
	StepCredentials   = "token"
	StepRegistration  = "registration"
	StepIntrospection = "introspection"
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

	machineGrant = "client_credentials"
	bringClient  = "give the check the ID and secret of a client with the client credentials grant, or an access token"
)

// life is one run of a check through a key's life. Each step adds one finding, and goes on with the settings that the
// steps before it have proposed.
type life struct {
	r      *Registry
	v      *state.View
	in     CheckRequest
	out    *report
	vendor Vendor

	draft     *state.KeyManager // the key manager with the proposed settings
	connector Connector         // of draft; nil if it cannot be built
	published metadata          // empty without a discovery document

	client Client // without an ID until there is one
	isOurs bool   // the check has created the client
	asked  []string
	token  Token // the client's
}

func (r *Registry) newLife(v *state.View, m *state.KeyManager, in CheckRequest, out *report) (l *life, err error) {
	l = &life{r: r, v: v, in: in, out: out, draft: proto.CloneOf(m), vendor: r.ClaimsOf(m.GetType())}
	l.draft.Disabled = false // so that it can be proven before it is enabled
	l.client = Client{ID: in.ClientID, Secret: in.ClientSecret, Scopes: in.Scopes}
	if len(in.Settings) > 0 {
		if l.client.Settings, err = r.ResolveSettings(v, m, in.Settings); err != nil {
			return nil, err
		}
	}
	if !in.IsGuest {
		return l, nil
	}
	if err := CheckNotOwnClient(m, "client_id", in.ClientID); err != nil {
		return nil, err
	}
	l.draft.Registration = m.GetRegistration() && !m.GetDisabled()
	return l, l.vendor.CheckUnprivileged(m, in.Scopes, l.client.Settings)
}

// add reports a step. It returns the finding, which is valid until the next one is added.
func (l *life) add(step, works, fix, format string, args ...any) *Finding {
	*l.out = append(*l.out, Finding{Step: step, OK: true, Works: works, Detail: fmt.Sprintf(format, args...), Fix: fix})
	return &(*l.out)[len(*l.out)-1]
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

func adviceToSave(patch map[string]any) string {
	return "save the proposed settings, with which it has worked: " + describePatch("", patch)
}

func (l *life) skip(fix, why string, steps ...string) {
	for _, step := range steps {
		l.add(step, WorksUntested, fix, "not tested: %s", why)
	}
}

func (l *life) live(ctx context.Context) {
	mayCall := l.connect(ctx)
	switch {
	case l.in.ClientID != "":
		l.skip("run the check without a client", "the check uses the client that it was given", StepRegistration)
	case !l.draft.GetRegistration():
		l.add(StepRegistration, WorksNo, "developers must link clients that exist there", "registration is off, so Keyraft creates no clients there")
	case !mayCall:
		l.skip("correct the connection first", "the connection does not work", StepRegistration)
	default:
		l.create(ctx)
	}
	l.getToken(ctx)
	l.sendToken(ctx)
	l.askTooMuch(ctx)
	l.revoke(ctx)
	if !l.isOurs {
		l.skip("let the check create a client", "the check changes only a client that it has created", stepUpdate, stepRotation, stepDeletion)
		return
	}
	l.update(ctx)
	l.rotate(ctx)
	l.delete(ctx)
}

// connect builds the connector and tries its credentials. It returns false if they have failed.
func (l *life) connect(ctx context.Context) bool {
	const step = StepCredentials
	connector, err := l.r.ConnectorFor(l.v, l.draft)
	if err == nil {
		l.connector = connector
	}
	if !needsConnector(l.draft) {
		l.out.addOK(step, "nothing is done there on behalf of developers, so no credentials are needed")
		return err == nil
	}
	if err != nil {
		l.out.addProblem(step, "correct the connection", "%v", err)
		return false
	}
	probe := func() error {
		if prober, ok := l.connector.(Prober); ok {
			return prober.ProbeConnection(ctx)
		}
		return ErrNotTested
	}
	switch err := probe(); {
	case err == nil:
		l.out.addOK(step, "the connection's credentials are valid")
	case errors.Is(err, ErrNotTested):
		l.out.addNote(step, "look at the step registration", "this connector has no way to try its credentials without changing anything")
	case isOutage(ctx, err):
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
	draft, connector := l.draft, l.connector
	for _, remedy := range l.vendor.Remedies(step, l.published.Scopes) {
		l.draft = proto.CloneOf(draft)
		l.draft.Generation = draftGeneration
		fields := map[string]any{}
		for name, values := range remedy {
			if settingOf(draft, name) == nil { // what the administrator has chosen stays
				l.draft.Connection = append(l.draft.Connection, &state.ConnectorSetting{Name: name, Values: values})
				fields[name] = l.vendor.settingValue(name, values[0])
			}
		}
		var err error
		if l.connector, err = l.r.ConnectorFor(l.v, l.draft); err == nil && len(fields) > 0 && works() {
			return map[string]any{"connection": fields}
		}
	}
	l.draft, l.connector = draft, connector
	return nil
}

// settingValue returns the value of a connection field with its JSON type.
func (v Vendor) settingValue(name, value string) any {
	if slices.ContainsFunc(v.Connection, func(f Field) bool { return f.Name == name && f.Kind == KindFlag }) {
		return value == "true"
	}
	return value
}

// likelyScopes returns scopes that the server may have for APIs, the most likely first.
func (l *life) likelyScopes() []string {
	var own, shared []string
	for _, scope := range l.v.Scopes(l.in.Tenant) {
		if own = append(own, scope.GetName()); slices.Contains(l.published.Scopes, scope.GetName()) {
			shared = append(shared, scope.GetName())
		}
	}
	all := slices.DeleteFunc(union(shared, l.published.Scopes, own), func(scope string) bool {
		isPrivileged := l.vendor.CheckUnprivileged(l.draft, []string{scope}, nil) != nil
		isOdd := strings.HasPrefix(scope, oauth.OwnScopes) || !oauth.ValidScope(scope) || len(scope) > maxName
		return isPrivileged || isOdd || slices.Contains(userScopes, scope)
	})
	return all[:min(len(all), 3)]
}

// userScopes are the scopes of OpenID Connect, which a client cannot get for itself.
var userScopes = []string{"openid", "profile", "email", "address", "phone", "offline_access", "groups"}

// create registers a client as it would for a developer.
func (l *life) create(ctx context.Context) {
	const step = StepRegistration
	settings, err := l.r.ResolveSettings(l.v, l.draft, l.in.Settings)
	if err != nil {
		l.skip("give the check this field in additional_properties", err.Error(), step)
		return
	}
	want := Client{
		Name: "keyraft-check-" + strings.ToLower(rand.Text()[:8]), Title: "Keyraft's check",
		GrantTypes: []string{machineGrant}, Scopes: l.in.Scopes, Settings: settings,
	}
	if likely := l.likelyScopes(); len(want.Scopes) == 0 && len(likely) > 0 {
		want.Scopes = likely[:1]
	}
	var remarks []string
	var last error
	try := func() bool {
		if mayHaveCreated(ctx, last) { // another attempt could leave a second client
			return false
		}
		ask := want
		var answer Client
		answer, last = l.connector.Create(ctx, ask)
		if errors.Is(last, ErrRefused) && len(l.in.Scopes) == 0 && len(ask.Scopes) > 0 {
			ask.Scopes = nil
			if answer, last = l.connector.Create(ctx, ask); last == nil {
				remarks = append(remarks, fmt.Sprintf("it refused a client with the scope %s", want.Scopes[0]))
			}
		}
		if errors.Is(last, ErrRefused) && !l.offersMachines() {
			ask.GrantTypes, ask.RedirectURIs = []string{"authorization_code"}, []string{UnusedRedirectURI}
			answer, last = l.connector.Create(ctx, ask)
		}
		if last == nil {
			l.client, l.isOurs, l.asked = ask.WithAnswer(answer), true, ask.Scopes
			l.client.ID, l.client.Secret = answer.ID, answer.Secret
			remarks = append(remarks, describeAnswer(ask, l.client, answer)...)
		}
		return last == nil
	}
	detail := func() string {
		return strings.Join(append([]string{fmt.Sprintf("it created the client %q", toPrintable(l.client.ID))}, remarks...), "; ")
	}
	if try() {
		l.add(step, WorksYes, "", "%s", detail())
		return
	}
	err = last
	if patch := l.tryRemedies(step, try); patch != nil {
		l.propose(step, patch, "developers would get no keys: %v. With other settings %s", err, detail())
		return
	}
	fix := "check endpoints.register, and give the connection the right to create clients, or turn registration off"
	if HasDetail(err, machineGrant) {
		fix = "let new clients have " + machineGrant + " there, or remove it from grant_types"
	}
	l.fail(step, fix, "developers would get no keys: %v%s", err, l.removeRemains(ctx, want))
}

// offersMachines reports whether developers may choose the client credentials grant.
func (l *life) offersMachines() bool {
	return len(l.draft.GetGrantTypes()) == 0 || slices.Contains(l.draft.GetGrantTypes(), machineGrant)
}

func mayHaveCreated(ctx context.Context, err error) bool {
	return isOutage(ctx, err) || errors.Is(err, ErrBadResponse)
}

// removeRemains deletes the client that a failed creation may have left. If it cannot, it returns a sentence that
// names the client. Even a refusal may come after the server has stored it.
func (l *life) removeRemains(ctx context.Context, want Client) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()
	var err error
	if want.ID, err = FindClientID(ctx, l.connector, want.Name); want.ID != "" {
		err = DeleteClient(ctx, l.connector, &want)
	}
	if err == nil && is[Lister](l.connector) {
		return ""
	}
	return fmt.Sprintf(". If the server has stored clients all the same, they are named %q; delete them", want.Name)
}

// describeAnswer lists what a server has done differently than it was asked.
func describeAnswer(asked, got, answer Client) (remarks []string) {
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

// getToken gets a token for the client. Without scopes from the request, it tries those that are likely to work.
func (l *life) getToken(ctx context.Context) {
	const step = stepAccessToken
	issuer, ok := l.connector.(TokenIssuer)
	switch {
	case l.client.ID == "":
		l.skip(bringClient, "there is no client", step)
		return
	case !ok:
		l.skip("give the check an access token", "the connector asks for no tokens", step)
		return
	case l.isOurs && !l.offersMachines() && !slices.Contains(l.client.GrantTypes, machineGrant):
		l.skip(bringClient, "the client lacks the client credentials grant", step)
		return
	}
	tries := [][]string{l.in.Scopes}
	if len(l.in.Scopes) == 0 {
		tries = nil
		for _, scope := range union(l.asked, l.likelyScopes()) {
			tries = append(tries, []string{scope})
		}
		tries = append(tries, nil)
	}
	var err error
	resources := []string{""} // some servers issue JWTs only for a resource, and others refuse the parameter
	if i := slices.IndexFunc(l.in.Audience, func(audience string) bool { return strings.Contains(audience, ":") }); i >= 0 {
		resources = []string{l.in.Audience[i], ""}
	}
	l.settle(ctx, func() bool {
		for _, l.client.Resource = range resources {
			for _, l.asked = range tries {
				if l.token, err = issuer.Token(ctx, l.client, l.asked); err == nil || isOutage(ctx, err) {
					return true
				}
			}
		}
		return !l.isOurs || !refusesClient(err)
	})
	if err == nil {
		l.add(step, WorksYes, "", "the client got a token for the scopes %v", l.asked)
		if !l.offersMachines() && !slices.Contains(l.published.GrantTypes, machineGrant) { // else the administrator has removed it
			patch := map[string]any{"grant_types": append(slices.Clone(l.draft.GetGrantTypes()), machineGrant)}
			l.out.addNote("grant_types", adviceToSave(patch), "developers cannot choose %s, which the server has but does not publish", machineGrant)
			(*l.out)[len(*l.out)-1].Settings = patch
		}
		return
	}
	const fix = "let the client use the client credentials grant, and name scopes that it may have"
	switch secret, _ := TrySecret(ctx, l.connector, l.client); {
	case secret == SecretWorks && !l.isOurs:
		l.add(step, WorksNo, "give the check an access token of a user", "the client's secret is right, but it gets no token for itself: %v", err)
	case secret.IsDenied() && !l.isOurs:
		l.fail(step, "look at the client's ID and secret", "the server does not know this client with this secret: %v", err)
	case !l.offersMachines():
		l.add(step, WorksNo, "give the check an access token of a user", "the client gets no token for itself: %v", err)
	default:
		l.fail(step, fix, "the client gets no token: %v", err)
	}
}

// askTooMuch asks for scopes that the client was not registered with.
func (l *life) askTooMuch(ctx context.Context) {
	const step = stepExtraScope
	issuer, ok := l.connector.(TokenIssuer)
	if !ok || l.token.AccessToken == "" {
		l.skip(bringClient, "the client has no token", step)
		return
	}
	var extras []string
	if l.isOurs { // the scopes of another client are not known
		extras = slices.DeleteFunc(union(l.likelyScopes(), l.client.Scopes), func(scope string) bool { // the server may have added some
			return slices.Contains(l.asked, scope) || slices.Contains(userScopes, scope)
		})
	}
	extras = append(extras, "keyraft_check_unknown")
	for _, extra := range extras {
		token, err := issuer.Token(ctx, l.client, append(slices.Clone(l.asked), extra))
		if isOutage(ctx, err) {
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
		l.skip("let the check create a client, and create a second scope here and there", "it withholds a made-up scope, but no real one was tried", step)
		return
	}
	l.add(step, WorksYes, "", "the client got none of %s", strings.Join(extras, ", "))
}

// discard revokes a token that the check no longer needs, if the server can.
func (l *life) discard(ctx context.Context, token Token) {
	if revoker, ok := l.connector.(TokenRevoker); ok && token.AccessToken != l.token.AccessToken {
		_ = revoker.RevokeToken(ctx, l.client, token.AccessToken.Reveal()) // the step revocation reports on this
	}
}

// revoke revokes the client's token, and asks the server about it before and after.
func (l *life) revoke(ctx context.Context) {
	const step, fix = stepRevocation, "revoke its tokens in Keyraft, which gateways obey"
	const noWay = "no way to revoke a token at this server is known"
	revoker, ok := l.connector.(TokenRevoker)
	token := l.token.AccessToken.Reveal()
	switch {
	case l.connector != nil && !ok, token == "" && l.draft.GetEndpoints().GetRevoke() == "":
		l.add(step, WorksNo, fix, noWay)
		return
	case token == "":
		l.skip(bringClient, "the client has no token", step)
		return
	}
	before, _ := l.introspect(ctx, token)
	refusal := revoker.RevokeToken(ctx, l.client, token)
	_, lacksEndpoint := errors.AsType[*validation.FieldError](refusal)
	switch after, err := l.introspect(ctx, token); {
	case isOutage(ctx, refusal):
		l.skip("try again when the server answers", refusal.Error(), step)
	case lacksEndpoint:
		l.add(step, WorksNo, fix, noWay)
	case refusal != nil:
		l.add(step, WorksNo, fix, "%v", refusal)
	case !before.Active || isOutage(ctx, err):
		l.skip(fix, "the server took the request, but without introspection its effect cannot be seen", step)
	case after.Active:
		l.add(step, WorksNo, fix, "the server took the request, but still calls the token active")
	case isJWT(token) && !l.draft.GetIntrospect():
		l.add(step, WorksYes, fix, "the server no longer calls the token active, but gateways do not ask it about a JWT")
	default:
		l.add(step, WorksYes, "", "the server no longer calls the token active")
	}
}

// take keeps the credentials in an answer about the client, and reports whether it has a new secret.
func (l *life) take(ctx context.Context, answer Client) bool {
	if answer.Management != nil {
		l.client.Management = answer.Management
	}
	secret := FindNewSecret(ctx, l.connector, l.client, answer)
	l.client.Secret = cmp.Or(secret, l.client.Secret)
	return secret != ""
}

// update changes the client, and reads it back. Some servers keep no redirect URIs for a client without users, so the
// name is tried next.
func (l *life) update(ctx context.Context) {
	const step, fix = stepUpdate, "developers need a new key for other settings"
	const uri = UnusedRedirectURI + "-too"
	failure, newSecret := errors.New("the server took the update, but the client has not changed"), false
	for _, change := range []func(*Client){
		func(c *Client) { c.RedirectURIs = []string{uri} },
		func(c *Client) { c.Name += "-2" },
	} {
		want := l.client
		change(&want)
		answer, err := l.connector.Update(ctx, want)
		newSecret = l.take(ctx, answer) || newSecret
		if err == nil {
			answer, err = l.connector.Read(ctx, l.client)
			newSecret = l.take(ctx, answer) || newSecret
		}
		switch {
		case isOutage(ctx, err):
			l.fail(step, "try again when the server answers", "%v", err)
			return
		case err != nil:
			failure = err
		case !slices.Contains(answer.RedirectURIs, uri) && answer.Name != l.client.Name+"-2":
		case newSecret:
			l.add(step, WorksYes, "tell developers that an update replaces their secret", "the client has changed, and got a new secret with that")
			return
		default:
			l.add(step, WorksYes, "", "the client has changed")
			return
		}
	}
	l.add(step, WorksNo, fix, "%v", failure)
}

// rotate renews the client's secret, and tries both.
func (l *life) rotate(ctx context.Context) {
	const step = stepRotation
	old := l.client
	answer, err := RenewSecret(ctx, l.connector, l.client)
	if answer.Management != nil {
		l.client.Management = answer.Management
	}
	if errors.Is(err, ErrNoRotation) {
		l.add(step, WorksNo, "developers need a new key for a new secret", "%v", err)
		return
	} else if err != nil {
		l.fail(step, "give the connection the right to change secrets", "%v", err)
		return
	}
	l.client.Secret = answer.Secret
	var next Evidence
	l.settle(ctx, func() bool {
		next, _ = TrySecret(ctx, l.connector, l.client)
		return !next.IsDenied()
	})
	switch before, _ := TrySecret(ctx, l.connector, old); {
	case next.IsDenied():
		l.client.Secret = old.Secret
		l.fail(step, "developers need a new key for a new secret", "the server refuses the new secret that it has made")
	case next == SecretUnknown || before == SecretUnknown:
		l.skip("try both secrets with a key", "the server has made a new secret, but its answers do not show which one works", step)
	case before == SecretWorks:
		l.add(step, WorksYes, "after a leak, delete the key", "the new secret works, and so does the old one")
	default:
		l.add(step, WorksYes, "", "the new secret works, and the old one does not")
	}
}

// delete removes the client, even if the caller has gone.
func (l *life) delete(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()
	var err error
	l.settle(ctx, func() bool {
		err = DeleteClient(ctx, l.connector, &l.client)
		return !errors.Is(err, ErrStillThere)
	})
	if err != nil {
		verb := "may have"
		if errors.Is(err, ErrStillThere) {
			verb = "has"
		}
		l.fail(stepDeletion, "delete that client at the server, and the client of each deleted key too",
			"the check %s left the client %q, named %s, behind: %v", verb, toPrintable(l.client.ID), l.client.Name, err)
		return
	}
	if secret, _ := TrySecret(ctx, l.connector, l.client); secret.IsDenied() {
		l.add(stepDeletion, WorksYes, "", "the client is gone, and its secret is refused")
		return
	}
	l.add(stepDeletion, WorksYes, "", "the server no longer shows the client")
}

// describePatch writes a merge patch as a list of field=value.
func describePatch(prefix string, patch map[string]any) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(patch)) {
		if inner, ok := patch[name].(map[string]any); ok {
			parts = append(parts, describePatch(prefix+name+".", inner))
		} else {
			parts = append(parts, prefix+name+"="+toJSON(patch[name]))
		}
	}
	return strings.Join(parts, ", ")
}
