package grants

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// backchannelKind marks auth_req_id values in the table of used one-time values.
const backchannelKind = "auth_req_id"

// Limits of a CIBA request.
const (
	maxBindingMessage = 64  // characters; must fit a small screen
	minExpiry         = 30  // seconds
	maxACRValues      = 512 // bytes
)

// StartedBackchannel is the response to a CIBA request (CIBA Core §7.3).
type StartedBackchannel struct {
	AuthReqID           string
	ExpiresIn, Interval int64 // seconds
}

// StartBackchannel handles POST /oauth2/bc-authorize (CIBA Core §7.1) for confidential clients in poll mode.
// v must be linearizable. It returns the errors of CIBA Core §13.
func (p *Pipeline) StartBackchannel(ctx context.Context, v *state.View, req *StartRequest) (*StartedBackchannel, error) {
	start, err := p.validateStart(ctx, v, req, oauth.GrantCIBA)
	if err != nil {
		return nil, err
	}
	client, v := start.auth.Client, start.auth.View
	if client.GetAuthMethod() == string(oauth.AuthNone) {
		return nil, oauth.UnauthorizedClient.With("only confidential clients may use backchannel authentication")
	}
	if client.BelongsToApplication() && !client.IsApproved() { // its answers tell who has an account, and it can prompt anybody
		return nil, oauth.UnauthorizedClient.With("an application's key may use backchannel authentication once an administrator has approved its client")
	}

	form, err := p.resolveSignedRequest(ctx, &start, req.Form)
	if err != nil {
		return nil, err
	}
	if err := start.parseAccess(form); err != nil {
		return nil, err
	}
	if !hasScope(start.scope, "openid") {
		return nil, oauth.InvalidScope.With("scope must include openid, and the client must be allowed to request it")
	}

	b := &state.BackchannelRequest{
		Tenant: client.GetTenant(), ClientId: client.GetId(), ClientGeneration: client.GetGeneration(),
		Scope: start.scope, Details: start.details,
		BindingMessage: form.Get("binding_message"), AcrValues: form.Get("acr_values"),
	}
	if !isValidBindingMessage(b.BindingMessage) {
		return nil, oauth.InvalidBindingMessage.Withf("binding_message may have %d printable characters on one line", maxBindingMessage)
	}
	if len(b.AcrValues) > maxACRValues {
		return nil, oauth.InvalidRequest.Withf("acr_values is longer than %d bytes", maxACRValues)
	}

	life, err := backchannelLifetime(form.Get("requested_expiry"))
	if err != nil {
		return nil, err
	}
	if b.Resources, err = p.parseStartTargets(v, client, form); err != nil {
		return nil, err
	}
	if b.User, err = p.resolveUserHint(ctx, v, client, form); err != nil {
		return nil, err
	}

	if err := p.cfg.Clients.ConsumeAssertion(ctx, start.auth); err != nil {
		return nil, err
	}
	if err := p.consumeSignedRequest(ctx, client.GetTenant(), form); err != nil {
		return nil, err
	}

	id, err := p.cfg.Pending.StartBackchannel(ctx, v, b, life)
	if err != nil {
		return nil, err
	}
	return &StartedBackchannel{id, life, b.GetInterval()}, nil
}

// isValidBindingMessage reports whether s is one short line of printable characters, without invisible or
// text direction marks.
func isValidBindingMessage(s string) bool {
	if !utf8.ValidString(s) || utf8.RuneCountInString(s) > maxBindingMessage {
		return false
	}
	return !strings.ContainsFunc(s, func(c rune) bool { return !unicode.IsPrint(c) })
}

// backchannelLifetime returns the lifetime of a CIBA request in seconds: requested_expiry clamped to the
// allowed range, or the default.
func backchannelLifetime(asked string) (int64, error) {
	if asked == "" {
		return pending.BackchannelLifetime, nil
	}
	n, err := strconv.ParseInt(asked, 10, 32)
	if err != nil || n <= 0 {
		return 0, oauth.InvalidRequest.With("requested_expiry must be a positive number of seconds")
	}
	return min(max(n, minExpiry), pending.MaxBackchannelLifetime), nil
}

var errHint = oauth.UnknownUserID.With("the hint names no user who may sign in here")

// resolveUserHint returns the id of the user identified by login_hint or id_token_hint. Exactly one hint is
// required (CIBA Core §7.1).
func (p *Pipeline) resolveUserHint(ctx context.Context, v *state.View, client *state.Client, form Form) (string, error) {
	name, token := form.Get("login_hint"), form.Get("id_token_hint")
	switch {
	case form.Get("login_hint_token") != "":
		return "", oauth.InvalidRequest.With("login_hint_token is not supported; send login_hint or id_token_hint")
	case (name == "") == (token == ""):
		return "", oauth.InvalidRequest.With("send login_hint or id_token_hint, one of the two")
	}

	user, err := p.userOfHint(v, client, name, token)
	if err != nil {
		return "", err
	}
	if user == nil {
		return "", errHint.Because("unknown user")
	}

	if user.GetStore() != "" {
		user, err = p.cfg.refreshUser(ctx, v, user, name != "")
	}
	if errors.Is(err, command.Stale) || errors.Is(err, oauth.InvalidGrant) {
		return "", errHint.Because("the user's directory has renamed her, or refuses her")
	}
	if err != nil {
		return "", err
	}
	if user.GetDisabled() {
		return "", errHint.Because("the user is disabled")
	}
	return user.GetId(), nil
}

func (p *Pipeline) userOfHint(v *state.View, client *state.Client, name, token string) (*state.User, error) {
	if name != "" {
		key, err := identity.FoldName(strings.TrimSpace(name))
		if err != nil {
			return nil, errHint.Because("unknown user")
		}
		return v.UserByName(client.GetTenant(), key)
	}
	claims, err := p.cfg.Keys.ParseHint(v, client.GetTenant(), token)
	if err != nil {
		return nil, err
	}
	if claims == nil || claims.ClientID != client.GetId() {
		return nil, oauth.InvalidRequest.With("id_token_hint is not an ID token that this server issued to the client")
	}
	return v.UserBySubject(client.GetTenant(), claims.Subject)
}

// backchannel serves grant_type=urn:openid:params:grant-type:ciba by polling (CIBA Core
// §10.1, §11).
type backchannel struct{ cfg *Config }

func (backchannel) Type() oauth.GrantType { return oauth.GrantCIBA }

// Freshness requires up-to-date state, so that a poll sees an approval just given on another node.
func (backchannel) Freshness() state.Freshness { return state.Linearizable }

var errBackchannel = oauth.InvalidGrant.With("the auth_req_id is unknown, used, or not this client's; begin again at the backchannel authentication endpoint")

// Authorize handles a client's poll for a CIBA request, and fills in out once the user has approved.
func (g backchannel) Authorize(ctx context.Context, in *Input, out *Decision) error {
	if in.Client.GetAuthMethod() == string(oauth.AuthNone) {
		return oauth.UnauthorizedClient.With("only confidential clients may use backchannel authentication")
	}
	value := in.Form.Get("auth_req_id")
	if value == "" {
		return oauth.InvalidRequest.With("auth_req_id is missing")
	}
	b, hash, err := g.cfg.Pending.FindBackchannel(in.View, in.Tenant.GetId(), value)
	if err != nil {
		return err
	}
	if b == nil {
		return errBackchannel.Because("unknown auth_req_id")
	}
	if b.GetClientId() != in.Client.GetId() || in.Client.GetCreatedAt() > b.GetCreatedAt() {
		return errBackchannel.Because("the auth_req_id was issued to another client")
	}
	w := polledRequest{b, backchannelKind, hash, b.GetStatus(), b.GetExpiresAt(), b.GetDecidedAt(), b.GetAuthorization(), b.GetResources()}
	return w.authorizePoll(in, out, g.cfg, errBackchannel, func() error { return g.cfg.Pending.PollBackchannel(ctx, b, hash) })
}
