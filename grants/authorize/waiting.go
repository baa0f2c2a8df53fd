package authorize

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// Pages on which a user approves or denies a pending device or CIBA request (see package pending).
const (
	PageDevice   = "device"
	PageRequests = "requests"
)

// BeginApproval starts a login for approving a device or CIBA request. page is the approval page to show
// after the login. The flow always asks for consent, because only the user can confirm the device
// (RFC 8628 §5.4).
func (e *Engine) BeginApproval(v *state.View, tenant, page string) *state.AuthorizationRequest {
	return &state.AuthorizationRequest{
		Tenant: tenant, Waiting: page, Epoch: v.Epoch(), StartedAt: e.nowUnix(v), MaxAge: -1, Prompt: []string{"consent"},
	}
}

// nextWithoutClient returns the next login step for a user who opens the device or CIBA approval page. The
// user has not yet selected a request to approve, so the OAuth client is unknown.
func (e *Engine) nextWithoutClient(v *state.View, r *state.AuthorizationRequest, login CurrentLogin) (Step, error) {
	if lacksHintedLogin(v, r, login.Session) {
		login = CurrentLogin{}
	}
	step, err := e.nextForPage(v, r, login)
	if step == Done {
		step = Page
	}
	return step, err
}

// AttachDevice prepares the login flow r, in which the user approves the device request d. It copies
// d's client, user code and requested access into r. hash is the key under which d is stored.
func (e *Engine) AttachDevice(v *state.View, r *state.AuthorizationRequest, login CurrentLogin, d *state.DeviceRequest, hash []byte) error {
	r.Id = base64.RawURLEncoding.EncodeToString(hash)
	r.UserCode = d.GetUserCode()
	r.Scope = d.GetScope()
	r.ScopeGiven = d.GetScopeGiven()
	r.Resources = d.GetResources()
	r.Details = d.GetDetails()
	r.UnstoredClient = d.GetUnstoredClient()
	return e.attachClient(v, r, login, d.GetClientId(), d.GetCreatedAt())
}

// AttachBackchannel copies the client, scope and other parameters of the CIBA request b into r. The login and
// consent pages then use r to ask the user for approval.
func (e *Engine) AttachBackchannel(v *state.View, r *state.AuthorizationRequest, login CurrentLogin, b *state.BackchannelRequest) error {
	r.Id = b.GetId()
	r.Scope = b.GetScope()
	r.ScopeGiven = true
	r.Resources = b.GetResources()
	r.Details = b.GetDetails()
	r.AcrValues = strings.Fields(b.GetAcrValues())
	return e.attachClient(v, r, login, b.GetClientId(), b.GetCreatedAt())
}

// attachClient prepares r, the request in which a user approves a device or CIBA login. It records the client
// with this id, and the current user so that no other user can complete r. It fails if the client no longer
// exists or was created after `since`, the start of the device or CIBA flow.
func (e *Engine) attachClient(v *state.View, r *state.AuthorizationRequest, login CurrentLogin, id string, since int64) error {
	r.ClientId = id
	client := v.ClientOf(r)
	if client == nil || client.GetCreatedAt() > since && r.GetUnstoredClient() == nil {
		return &Failure{Err: oauth.InvalidRequest.With("the client that asked is gone; start again at the device").ShownAs("refusal.device_client_gone")}
	}
	sub, err := e.cfg.Subjects.ForClient(v, client, login.User.GetId())
	if err != nil {
		return err
	}
	r.ClientCreatedAt = client.GetCreatedAt()
	if client.GetIdentityProvider() == "" || r.GetWaiting() != PageDevice { // or else that provider says who she is
		r.HintSubject = sub.Subject
	}
	if client.GetDefaultMaxAge() > 0 {
		r.MaxAge = client.GetDefaultMaxAge()
	}
	if len(r.AcrValues) == 0 {
		r.AcrValues = client.GetDefaultAcrValues()
	}
	return nil
}

// ApproveRequest returns the authorization, with a new grant id, for a request whose user has completed all
// steps.
func (e *Engine) ApproveRequest(v *state.View, r *state.AuthorizationRequest, login CurrentLogin) (*state.Authorization, error) {
	client := v.Client(r.GetTenant(), r.GetClientId())
	if client == nil {
		return nil, &Failure{Err: oauth.InvalidRequest.With("the client is gone; start again at the application").ShownAs("refusal.client_gone")}
	}

	a, err := e.newAuthorization(v, client, r, login)
	if err != nil {
		return nil, err
	}
	a.Grant = tokens.NewGrantID()
	return a, nil
}

func (e *Engine) newAuthorization(
	v *state.View, client *state.Client, r *state.AuthorizationRequest, login CurrentLogin,
) (*state.Authorization, error) {
	sub, err := e.cfg.Subjects.ForClient(v, client, login.User.GetId())
	if err != nil {
		return nil, err
	}
	a := &state.Authorization{
		Tenant: r.GetTenant(), ClientId: r.GetClientId(), User: login.User.GetId(), Subject: sub.Subject, Sector: sub.Sector,
		Session: login.Session.GetId(), AuthTime: login.Session.GetAuthTime(), Acr: login.Session.GetAcr(), Amr: login.Session.GetAmr(),
		Factors: login.Session.GetFactors(),
		Scope:   r.GetScope(), Resources: r.GetResources(), Nonce: r.GetNonce(), Claims: r.GetClaims(), Details: r.GetDetails(), Jkt: r.GetJkt(),
	}
	a.ScopeGiven = r.GetScopeGiven()
	a.SkippedConsent = client.SkipsConsent() && r.GetConsentedAt() == 0
	a.Provider = login.Session.GetIdentityProvider()
	a.ConfirmedAt = login.Session.GetConfirmedAt()
	at, err := federation.LoginFor(v, login.Session, OutlivesSession(v, r))
	a.ProviderLogin = cmp.Or(at.GetId(), login.Session.GetProviderLogin())
	return a, err
}

// OutlivesSession reports whether r asks for a grant that can be refreshed after the browser's session has ended: one with
// offline_access, or that of a device.
func OutlivesSession(v *state.View, r *state.AuthorizationRequest) bool {
	if r.GetClientId() == "" || !slices.Contains(v.ClientOf(r).GetGrantTypes(), string(oauth.GrantRefreshToken)) {
		return false
	}
	return r.GetWaiting() != "" || hasResponseType(r, "code") && slices.Contains(strings.Fields(r.GetScope()), "offline_access")
}
