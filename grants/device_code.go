package grants

import (
	"context"
	"encoding/base64"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/internal/oauth"
)

// deviceKind marks device codes in the table of used one-time values.
const deviceKind = "device code"

// StartRequest is a client's request to start a device or CIBA flow, in which the user decides on another
// device.
type StartRequest struct {
	Credentials clients.Request
	Form        Form
	Address     string // remote address of the client
}

// StartedDevice is the response to a device authorization request (RFC 8628 §3.2).
type StartedDevice struct {
	DeviceCode, UserCode string
	Issuer               string // the tenant's issuer, which is the base URL of its pages
	Provider             string // the client's identity_provider
	ExpiresIn, Interval  int64  // seconds
}

// StartDevice handles POST /oauth2/device_authorization (RFC 8628 §3.1). v must be linearizable. dpop_jkt
// binds the resulting tokens to a key, as in RFC 9449 §10.
func (p *Pipeline) StartDevice(ctx context.Context, v *state.View, req *StartRequest) (*StartedDevice, error) {
	start, err := p.validateStart(ctx, v, req, oauth.GrantDeviceCode)
	if err != nil {
		return nil, err
	}

	if err := start.parseAccess(req.Form); err != nil {
		return nil, err
	}
	client, v := start.auth.Client, start.auth.View
	jkt := req.Form.Get("dpop_jkt")
	if jkt != "" && !IsDigest(jkt) {
		return nil, oauth.InvalidRequest.With("dpop_jkt must be the base64url of a SHA-256: 43 characters")
	}
	resources, err := p.parseStartTargets(v, client, req.Form)
	if err != nil {
		return nil, err
	}

	if err := p.cfg.Clients.ConsumeAssertion(ctx, start.auth); err != nil {
		return nil, err
	}

	d := &state.DeviceRequest{
		Tenant: client.GetTenant(), ClientId: client.GetId(), ClientGeneration: client.GetGeneration(), Scope: start.scope, Resources: resources,
		ScopeGiven: req.Form.Get("scope") != "", Details: start.details, Jkt: jkt, Address: req.Address,
		UnstoredClient: clients.CopyUnstored(client, ""),
	}
	code, err := p.cfg.Pending.StartDevice(ctx, v, d)
	if err != nil {
		return nil, err
	}
	return &StartedDevice{
		DeviceCode: code, UserCode: pending.FormatUserCode(d.GetUserCode()), Issuer: start.issuer,
		ExpiresIn: pending.DeviceLifetime, Interval: d.GetInterval(), Provider: start.auth.Client.GetIdentityProvider(),
	}, nil
}

// validStart holds the validated values that device and CIBA requests have in common.
type validStart struct {
	auth          *clients.Authenticated
	issuer, scope string
	details       []byte
}

// validateStart checks a request that starts a device or CIBA flow. It authenticates the client and validates
// the grant type, scope and authorization details. It does not mark a client assertion (RFC 7523) as used.
func (p *Pipeline) validateStart(
	ctx context.Context, v *state.View, req *StartRequest, grant oauth.GrantType,
) (start validStart, err error) {
	req.Credentials.Linearizable = true
	proved, err := p.cfg.Clients.Authenticate(ctx, v, &req.Credentials)
	if err != nil {
		return validStart{}, err
	}

	tenant := proved.View.Tenant(proved.Client.GetTenant())
	if err := checkAllowed(tenant, proved.Client, grant); err != nil {
		return validStart{}, err
	}
	if err := CheckSuspension(proved.View, proved.Client); err != nil {
		return validStart{}, err
	}

	if start.issuer, err = p.cfg.Keys.Issuer(proved.View, tenant.GetId()); err != nil {
		return validStart{}, err
	}
	start.auth = &proved
	return start, nil
}

// parseAccess sets the scope and the authorization details that form asks for.
func (s *validStart) parseAccess(form Form) (err error) {
	v, client := s.auth.View, s.auth.Client
	tenant := v.Tenant(client.GetTenant())
	targets, err := readTargets(form)
	if err != nil {
		return err
	}
	if s.scope, err = NarrowScopeFor(v, tenant, client, nil, form.Get("scope"), targets); err != nil {
		return err
	}
	s.details, err = ParseDetails(tenant, client, form.Get("authorization_details"))
	return err
}

// IsDigest reports whether s has the form of a SHA-256 digest: 32 bytes in canonical, unpadded base64url.
func IsDigest(s string) bool {
	raw, err := base64.RawURLEncoding.Strict().DecodeString(s)
	return err == nil && len(raw) == 32 && len(s) == 43
}

// deviceCode serves grant_type=urn:ietf:params:oauth:grant-type:device_code (RFC 8628
// §3.4, §3.5).
type deviceCode struct{ cfg *Config }

func (deviceCode) Type() oauth.GrantType { return oauth.GrantDeviceCode }

// Freshness requires up-to-date state, so that a poll sees an approval just given on another node.
func (deviceCode) Freshness() state.Freshness { return state.Linearizable }

var errDevice = oauth.InvalidGrant.With("the device_code is unknown, used, or not this client's; begin again at the device authorization endpoint")

// Authorize handles a device code poll. It may return authorization_pending, slow_down, access_denied,
// expired_token or invalid_grant.
func (g deviceCode) Authorize(ctx context.Context, in *Input, out *Decision) error {
	value := in.Form.Get("device_code")
	if value == "" {
		return oauth.InvalidRequest.With("device_code is missing")
	}
	d, hash, err := g.cfg.Pending.FindDevice(in.View, in.Tenant.GetId(), value)
	if err != nil {
		return err
	}

	// A recreated client with the same id is a different client. But the row of a client by document
	// may have been created by the approval of this request.
	storedLater := d.GetUnstoredClient() != nil && in.Client.HasDocument()
	recreated := in.Client.GetCreatedAt() > d.GetCreatedAt() && !storedLater
	if d == nil {
		return errDevice.Because("unknown device_code")
	}
	if d.GetClientId() != in.Client.GetId() || recreated {
		return errDevice.Because("the device_code was issued to another client")
	}
	if d.GetJkt() != "" && d.GetJkt() != in.Binding.JKT {
		return oauth.InvalidDPoPProof.With("the device_code is bound to another DPoP key (dpop_jkt); send a proof for that key")
	}

	w := polledRequest{d, deviceKind, hash, d.GetStatus(), d.GetExpiresAt(), d.GetDecidedAt(), d.GetAuthorization(), d.GetResources()}
	return w.authorizePoll(in, out, g.cfg, errDevice, func() error { return g.cfg.Pending.PollDevice(ctx, d, hash) })
}

// polledRequest is the current state of a device or CIBA request that a client polls.
type polledRequest struct {
	request   pending.Request
	kind      string
	hash      []byte
	status    string
	expiresAt int64 // seconds
	decidedAt int64 // milliseconds
	allowed   *state.Authorization
	resources []string
}

// authorizePoll handles a client's poll for a device or CIBA request, and fills in out if the user approved.
// While the request is pending, it returns the error from the poll callback, such as authorization_pending.
// If tokens were already issued, it returns the error `used`. An approval stays valid after a browser logout,
// but not after all the user's sessions are revoked. A locked-out user gets no tokens.
func (w *polledRequest) authorizePoll(in *Input, out *Decision, cfg *Config, used *oauth.Error, poll func() error) error {
	if cfg.Pending.IsExpired(in.View, w.request) {
		return pending.ExpiredError()
	}
	switch w.status {
	case state.StatusPending:
		return poll()
	case state.StatusDenied:
		return oauth.AccessDenied.With("the user denied it")
	}

	id := base64.RawURLEncoding.EncodeToString(w.hash)
	redeemed, err := in.View.IsConsumed(in.Tenant.GetId(), w.kind, id)
	if err != nil {
		return err
	}
	if redeemed {
		return used.Because("the approved request was used before")
	}
	if err := w.checkApprover(in, cfg); err != nil {
		return err
	}

	if out.Audience, err = narrowAudience(in, w.resources); err != nil {
		return err
	}
	if out.Details, err = narrowDetails(in, w.allowed.GetDetails()); err != nil {
		return err
	}

	a := proto.CloneOf(w.allowed)
	a.Session = ""
	a.Jkt = ""
	a.AtBrowser = true
	out.Authorization = a
	out.Subject = a.GetSubject()
	out.Scope = a.GetScope()
	out.Grant = a.GetGrant()
	out.Refresh = true
	out.Use = OneTime{Kind: w.kind, ID: id, ExpiresAt: w.expiresAt}
	out.head = w.allowed.GetHead()
	return nil
}

// checkApprover returns an error if the approving user is deleted or locked, or their sessions were revoked
// after the approval.
func (w *polledRequest) checkApprover(in *Input, cfg *Config) error {
	user, err := in.View.User(in.Tenant.GetId(), w.allowed.GetUser())
	if err != nil {
		return err
	}
	if user == nil || w.decidedAt <= in.View.SessionsAfter(user) || in.View.HaveLoginsEnded(user, w.allowed.GetHead()) {
		return errUserDenied.Because("the user's logins were ended after the approval")
	}

	if cfg.Locked == nil {
		return nil
	}
	locked, err := cfg.Locked(in.View, in.Tenant.GetId(), user.GetId())
	if err != nil {
		return err
	}
	if locked {
		return errUserDenied.Because("the user is locked after too many failed logins")
	}
	return nil
}
