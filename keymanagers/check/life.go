package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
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

// offers reports whether developers may choose a grant type.
func (l *life) offers(grant string) bool {
	return len(l.draft.GetGrantTypes()) == 0 || slices.Contains(l.draft.GetGrantTypes(), grant)
}

func (l *life) offersMachines() bool { return l.offers(keymanagers.MachineGrant) }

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
