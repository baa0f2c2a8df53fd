package federation

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// Kinds of identity providers.
const (
	KindOIDC = "oidc"
	KindSAML = "saml"
)

// Paths below a tenant's issuer that providers send browsers to.
const (
	CallbackPath          = "/login/callback/" // followed by the provider's name, like the next path
	BackchannelLogoutPath = "/login/ended/"
	PostLogoutPath        = "/login/left"
	ConsumerPath          = "/saml/acs"
	LogoutPath            = "/saml/slo"
	SSOPath               = "/saml/sso"
)

const (
	// providerTimeout is how long a user may spend at a provider, in seconds.
	providerTimeout   = 1800
	providerClockSkew = 60
	maxSubject        = 512 // bytes
	// maxLogin is the maximum lifetime of a login assertion, in seconds.
	maxLogin = 3600
)

// Config configures logins with external identity providers and SAML applications. All fields are required.
type Config struct {
	Propose command.Propose
	View    state.ViewFunc
	Now     func() time.Time
	Users   *identity.Users
	Keys    *Keys
	Issuer  func(v *state.View, tenant string) (string, error)
	// Seal and Open protect values that leave the cluster and return.
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
	// OpenKept unseals stored values, regardless of key changes that affect in-flight values.
	OpenKept state.OpenFunc
	Outbound *outbound.Client
	// Failed receives the details of a provider failure for the operator's log.
	Failed func(provider string, err error)
	// KeySkipped, if set, is told once about each key of a provider that cannot be used, for logging.
	KeySkipped func(url string, key verify.SkippedKey)
}

// Broker runs logins and logouts with external identity providers and SAML applications. The browser carries
// the sealed state, so any node can continue a flow. It is safe for concurrent use.
type Broker struct {
	cfg         Config
	documents   documentCache[[]byte]
	discoveries documentCache[discovery]
	keySets     verify.RemoteSets
	rechecks    *fairshare.Queue               // by provider ID
	failures    bounded.Map[string, *failure]  // of the last login, by provider ID
	silences    bounded.Map[string, time.Time] // when a recheck last got no answer, by provider ID
	// missingRoles has the roles_claim that the last login has lacked, by provider ID.
	missingRoles bounded.Map[string, string]
	lastTokens   bounded.Map[string, lastToken]    // what the last login has brought, by provider ID
	counts       bounded.Map[string, *loginCounts] // by provider ID
}

// failure is an identity provider's last login error, kept in memory for the configuration check.
type failure struct {
	at     time.Time
	reason string
}

// reportFailure saves a provider's error for the configuration check and calls the Config.Failed hook.
func (l *Broker) reportFailure(p *state.IdentityProvider, err error) {
	l.failures.Store(p.GetId(), &failure{l.cfg.Now(), err.Error()})
	l.cfg.Failed(p.GetName(), err)
}

// New returns a Broker, or an error if cfg lacks a required field.
func New(cfg Config) (*Broker, error) {
	if cfg.Propose == nil || cfg.View == nil || cfg.Now == nil || cfg.Users == nil || cfg.Keys == nil || cfg.Issuer == nil ||
		cfg.Seal == nil || cfg.Open == nil || cfg.OpenKept == nil || cfg.Outbound == nil || cfg.Failed == nil {
		return nil, errors.New("federation: all fields of Config except KeySkipped are required")
	}

	l := &Broker{cfg: cfg, rechecks: fairshare.New(maxRechecks, 16*maxRechecks)}
	l.documents.now, l.discoveries.now = cfg.Now, cfg.Now
	l.documents.byURL.Max, l.discoveries.byURL.Max = maxDocuments, maxDocuments
	l.keySets = verify.RemoteSets{Now: cfg.Now, Failed: cfg.Failed, Skipped: cfg.KeySkipped}
	return l, nil
}

// Keys returns the tenants' SAML keys.
func (l *Broker) Keys() *Keys { return l.cfg.Keys }

func (l *Broker) nowSeconds(v *state.View) int64 { return max(l.cfg.Now().Unix(), v.Clock()/1000) }

// OfferedProviders returns the identity providers to show on a client's login page. client is "" for
// Keyraft's own pages.
func (l *Broker) OfferedProviders(v *state.View, tenant, client string) []*state.IdentityProvider {
	return slices.DeleteFunc(v.IdentityProviders(tenant), func(p *state.IdentityProvider) bool { return !IsOffered(v, p, client) })
}

// IsOffered reports whether a login page has p's button. Keyraft's own pages have it if one of p's clients sends its users there,
// since a device's client is known only after the login.
func IsOffered(v *state.View, p *state.IdentityProvider, client string) bool {
	usesOwnPages := func(id string) bool {
		grants := v.Client(p.GetTenant(), id).GetGrantTypes()
		return id == oauth.PortalClient ||
			slices.Contains(grants, string(oauth.GrantDeviceCode)) || slices.Contains(grants, string(oauth.GrantCIBA))
	}
	return !p.GetDisabled() && (p.Serves(client) || client == "" && slices.ContainsFunc(p.GetClients(), usesOwnPages))
}

// Redirect describes how to send a browser to a provider or SAML application.
type Redirect struct {
	URL    string      // the destination
	Form   [][2]string // fields to POST; nil means GET
	ID     string      // identifies this login: state or RelayState
	Sealed string      // sealed state that the browser must bring back with ID
}

// LoginOptions holds the options for a login at an external provider.
type LoginOptions struct {
	Client string // the requesting client; "" for Keyraft's own pages
	Hint   string // login_hint
	Fresh  bool   // force reauthentication
	MaxAge int64  // maximum authentication age in seconds; negative: any
	Choose bool   // let the user select an account
	Link   string // ID of the user who is linking an external account; "" for a normal login
	// IsRepeated says that the provider has refused the first attempt with ErrRepeat.
	IsRepeated bool
	// IsOffline makes it the second authorization of somebody who is signed in; see Logins.NeedsOfflineLogin.
	IsOffline bool

	Hints
}

// loginState is the encrypted state that a browser carries during a login or logout at a provider.
type loginState struct {
	Tenant   string `json:"t"`
	Provider string `json:"p"` // its id
	ID       string `json:"i"`
	Nonce    string `json:"n,omitempty"`
	Verifier string `json:"v,omitempty"` // PKCE (RFC 7636)
	Flow     string `json:"f"`           // the flow to resume afterwards, sealed separately
	Link     string `json:"l,omitempty"` // see LoginOptions.Link
	Direct   bool   `json:"d,omitempty"` // see Hints.IsDirect
	Offline  bool   `json:"a,omitempty"` // offline_access was added to the provider's scope
	Ends     int64  `json:"e"`
	Epoch    uint64 `json:"o,omitempty"` // at the start; a restore gives Head and Index another meaning
	Head     uint64 `json:"h,omitempty"` // of the event log at the start
	Index    uint64 `json:"x,omitempty"` // of the Raft log at the start

	provider *state.IdentityProvider // set by openLoginState; not sealed
}

const loginStateLabel = "login at a provider"

// BeginLogin starts a login at an external provider and returns the redirect. flow is the caller's own state,
// which is returned unchanged when the login finishes. The error is an *oauth.Error if the provider is not
// offered or is unavailable.
func (l *Broker) BeginLogin(ctx context.Context, v *state.View, tenant, provider, flow string, opts LoginOptions) (*Redirect, error) {
	p := v.IdentityProvider(tenant, provider)
	if p == nil || !IsOffered(v, p, opts.Client) {
		return nil, oauth.InvalidRequest.With("this provider is not available for this login; choose another way to sign in").ShownAs("refusal.provider_not_offered")
	}
	k := &loginState{
		Tenant: tenant, Provider: p.GetId(), ID: "_" + randomToken(), Flow: flow, Link: opts.Link, Ends: l.nowSeconds(v) + providerTimeout,
		Epoch: v.Epoch(), Head: v.Head(), Index: v.Index(), Direct: opts.IsDirect,
	}
	begin := l.beginOIDCLogin
	if p.GetKind() == KindSAML {
		begin = l.beginSAMLLogin
	}
	redirect, err := begin(ctx, v, p, k, opts)
	if err != nil {
		return nil, err
	}
	plain, err := json.Marshal(k)
	if err != nil {
		return nil, err
	}
	redirect.ID = k.ID
	redirect.Sealed, err = l.cfg.Seal(v, loginStateLabel, plain)
	return redirect, err
}

// randomToken returns 192 random bits in base64url.
func randomToken() string {
	var raw [24]byte
	rand.Read(raw[:]) // never fails: crypto/rand ends the process instead
	return base64.RawURLEncoding.EncodeToString(raw[:])
}

// errLoginState is the single error for a provider callback that is forged, expired or from another browser.
var errLoginState = oauth.InvalidRequest.With("this login was not begun in this browser, has been used, or has taken too long; start again at the application").ShownAs("refusal.provider_state")

// openState decrypts the state that the browser kept during a login or logout at a provider.
func (l *Broker) openState(v *state.View, label, tenant, value, id string) (*loginState, error) {
	plain, err := l.cfg.Open(v, label, value)
	if err != nil {
		return nil, err
	}

	k := new(loginState)
	if json.Unmarshal(plain, k) != nil || k.Tenant != tenant || k.ID != id || l.nowSeconds(v) >= k.Ends {
		return nil, errLoginState
	}
	return k, nil
}

// openLoginState decrypts value, the state that the browser kept during a login at an external provider. id
// identifies the expected login. It fails if the state has expired, belongs to another login, or names a
// disabled provider.
func (l *Broker) openLoginState(v *state.View, tenant, value, id string) (*loginState, error) {
	k, err := l.openState(v, loginStateLabel, tenant, value, id)
	if err != nil {
		return nil, err
	}
	p := v.IdentityProviderByID(tenant, k.Provider)
	if p == nil || p.GetDisabled() || v.HasEnded(tenant, &state.Origin{Provider: k.Provider}, k.Head) { // during the login
		return nil, errLoginState
	}
	k.provider = p
	return k, nil
}

// ExternalLogin is the verified result of a login at an external provider.
type ExternalLogin struct {
	Provider *state.IdentityProvider
	Flow     string // as passed to BeginLogin
	Link     string // see LoginOptions.Link
	Subject  string // sub or NameID
	Name     string // the NameID format, for SAML
	Session  string // the provider's session ID, or ""
	Hint     string // sealed logout hint for the browser to store, or ""
	AuthTime int64  // Unix seconds by the local clock; 0: unknown
	Fresh    bool   // the user authenticated after this login began
	Ends     int64  // Unix seconds by the local clock: when the session must end; 0: the provider does not say

	Pending *state.PendingLogin

	externalID string // permanent ID: Subject, or the value of subject_claim
	claims     map[string]json.RawMessage
	class      string         // the AuthnContextClassRef of a SAML login
	isDirect   bool           // see Hints.IsDirect
	verified   bool           // the provider has verified the email claim
	issued     *tokenResponse // of an OpenID provider
	issuedAt   int64          // from when the login counts, in Unix seconds by the provider's clock
	began      uint64         // the Raft index at which the browser left for the provider
	answer     string         // hash of what the provider says about her

	isAsserted, endsAtLogout bool // see state.ProviderLogin
}

// ErrDenied means that the user returned from the provider without signing in.
var ErrDenied = errors.New("the user did not sign in at the provider")

// newExternalLogin builds an ExternalLogin from a provider's verified claims, and checks that they identify
// the user.
func (l *Broker) newExternalLogin(p *state.IdentityProvider, k *loginState, claims map[string]json.RawMessage) (*ExternalLogin, error) {
	if err := l.checkGroupsSent(p, claims); err != nil {
		return nil, err
	}

	a := &ExternalLogin{Provider: p, Flow: k.Flow, Link: k.Link, Subject: textOf(claims["sub"]), claims: claims, isDirect: k.Direct}
	a.externalID = a.Subject
	a.verified = hasVerifiedEmail(p, claims)
	if claim := p.GetSubjectClaim(); claim != "" {
		a.externalID = textOf(oauth.FindClaim(claims, claim))
		// A SAML attribute is trusted because the administrator chose it.
		if p.GetKind() == KindOIDC && !a.mayIdentify(claim) {
			return nil, l.rejectResponse(p, errors.New("its users are identified by e-mail address (subject_claim), but this address is not marked as verified (email_verified); see trust_email"))
		}
	}
	if a.externalID == "" || len(a.externalID) > maxSubject {
		return nil, l.rejectResponse(p, errors.New("it contains no valid user identifier (sub, the NameID, or the claim set in subject_claim)"))
	}
	l.countsOf(p).accepted.Add(1)
	l.failures.Delete(p.GetId())
	l.missingRoles.Delete(p.GetId())
	if claim := p.GetRolesClaim(); claim != "" && findRoles(p, claims) == nil {
		l.missingRoles.Store(p.GetId(), claim)
	}
	return a, nil
}

// authTolerance is the allowed rounding error, in seconds, in a provider's authentication time.
const authTolerance = 2

// toLocalTime converts a time from the clock of a provider, which shows theirNow.
func toLocalTime(at, now, theirNow int64) int64 {
	return at + min(max(now-theirNow, -providerClockSkew), providerClockSkew)
}

// setAuthTime records when the user authenticated at the provider, and sets a.Fresh if that was during this
// login. "at" is the reported time, and theirNow is what the provider's clock shows. Times are Unix seconds. A time in
// the future is ignored.
func (a *ExternalLogin) setAuthTime(k *loginState, now, at, theirNow int64) {
	left := k.Ends - providerTimeout
	switch {
	case at <= 0 && a.Provider.GetTrustAuthTime():
		a.AuthTime = now
		a.Fresh = true
		return
	case at <= 0 || at > theirNow+authTolerance:
		return
	}
	a.AuthTime = min(toLocalTime(at, now, theirNow), now)
	if a.AuthTime >= left-authTolerance {
		a.AuthTime = max(a.AuthTime, left)
		a.Fresh = true
	}
}

// ReportMissingAuthTime reports to the operator that a login failed because the provider sent no
// authentication time. A retry by the user would not help.
func (l *Broker) ReportMissingAuthTime(a *ExternalLogin) {
	reason := "it does not say when the user signed in (auth_time), and a new login was needed"
	if a.Provider.GetKind() == KindSAML {
		reason = "it does not say when the user signed in (AuthnInstant), and a new login was needed"
	}
	l.reportFailure(a.Provider, errors.New(reason+"; have it add that, or see trust_auth_time"))
}

// unavailableError reports err to the operator and returns a generic temporarily_unavailable error for the
// user.
func (l *Broker) unavailableError(p *state.IdentityProvider, err error) error {
	l.reportFailedLogin(p, err)
	return oauth.TemporarilyUnavailable.With("the identity provider is unavailable; try again shortly, or choose another way to sign in").ShownAs("refusal.provider_unavailable").WithRetryAfter(30)
}

// rejectResponse reports an invalid provider response to the operator and returns access_denied.
func (l *Broker) rejectResponse(p *state.IdentityProvider, err error) error {
	l.reportFailedLogin(p, err)
	return oauth.AccessDenied.Withf("the provider's response is not accepted: %v", err).ShownAs("refusal.provider_response")
}
