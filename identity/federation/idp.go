package federation

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	assertionLife      = 300 // seconds that an issued assertion is valid
	ssoRequestLabel    = "request of a SAML application"
	ssoRequestLifetime = 3600 // seconds that the user has to sign in
)

// Message is a SAML message received from a browser, by redirect (with the signed raw query) or by POST.
type Message struct {
	Value, Relay, Query string // Query is "" for POST
}

// decodeXML decodes the message according to its binding and returns the XML.
func (m *Message) decodeXML() (data []byte, err error) {
	if m.Query != "" {
		data, err = saml.DecodeRedirect(m.Value)
	} else {
		data, err = saml.DecodePost(m.Value)
	}
	if err != nil {
		return nil, oauth.InvalidRequest.Withf("the SAML message can't be decoded: %s", err)
	}
	return data, nil
}

// signingPolicy describes how the sender of a SAML request signs it.
type signingPolicy struct {
	certificates [][]byte
	required     bool // unsigned requests are rejected
}

// verifyRequest parses a SAML request, checks its age, and verifies its signature if one is present or
// required. lookup returns the issuer's certificates and whether it must sign.
func (m *Message) verifyRequest(lookup func(issuer string) (*signingPolicy, error), now int64) (*saml.Request, error) {
	data, err := m.decodeXML()
	if err != nil {
		return nil, err
	}
	r, err := saml.ReadRequest(data)
	if err != nil {
		return nil, oauth.InvalidRequest.Withf("%s", err)
	}

	policy, err := lookup(r.Issuer)
	if err != nil {
		return nil, err
	}
	keys := saml.PublicKeys(policy.certificates)
	switch signed := m.Query != "" && hasSignature(m.Query); {
	case m.Query != "" && (signed || policy.required):
		err = saml.VerifyQuery(m.Query, "SAMLRequest", keys)
	case m.Query == "" && (r.IsSigned() || policy.required):
		r, err = r.Open(keys)
	}

	switch {
	case err != nil:
		return nil, oauth.InvalidRequest.Withf("the application's request is not accepted: %s", err)
	case r.IssuedAt > now+providerClockSkew,
		r.IssuedAt != 0 && r.IssuedAt < now-ssoRequestLifetime,
		r.Ends != 0 && r.Ends+providerClockSkew <= now:
		return nil, oauth.InvalidRequest.With("the application's request is too old or dated in the future; start again there").ShownAs("refusal.saml_old")
	}
	return r, nil
}

// SSORequest is a validated SAML login or logout request. The browser carries it in encrypted form until this
// server responds to it.
type SSORequest struct {
	Tenant   string `json:"t"`
	Provider string `json:"p"`           // its entity id
	Version  uint64 `json:"v,omitempty"` // the generation of its record, against which a login request was checked
	ID       string `json:"i"`
	Consumer string `json:"c"`
	Relay    string `json:"r,omitempty"`
	Format   string `json:"f,omitempty"`
	At       int64  `json:"a"`
	Force    bool   `json:"o,omitempty"`
	Passive  bool   `json:"q,omitempty"`
	Logout   bool   `json:"l,omitempty"`
	ByGet    bool   `json:"g,omitempty"` // send the logout response by redirect
	Partial  bool   `json:"h,omitempty"` // not all applications confirmed the logout

	// Classes lists the authentication context classes that the application accepts, the most preferred
	// first. It is empty if the application accepts any login.
	Classes []string `json:"x,omitempty"`
	Subject string   `json:"s,omitempty"` // NameID of the user who must sign in; "": any user
	Retried bool     `json:"e,omitempty"` // the user was already asked for a login that fits the request
	Refusal string   `json:"n,omitempty"` // status of the response, if no login can satisfy the request
}

var errApplication = oauth.InvalidRequest.With("this application is not registered here, or disabled; ask the administrator").ShownAs("refusal.saml_unknown")

// samlApplication is a registered SAML application and the service provider role from its metadata.
type samlApplication struct {
	*state.ServiceProvider
	role *saml.Role
}

// findServiceProvider returns the SAML service provider with the given entity ID. It returns an error if the
// provider is unknown or disabled, or if its metadata is invalid at the Unix time now.
func findServiceProvider(v *state.View, tenant, entity string, now int64) (*samlApplication, error) {
	p := v.ServiceProvider(tenant, entity)
	if p == nil || p.GetDisabled() {
		return nil, errApplication
	}
	e, err := saml.ReadMetadata(p.GetMetadata(), entity, now)
	if err != nil || e.SP == nil {
		return nil, oauth.InvalidRequest.With("this application's metadata is no longer valid; its administrator must register new metadata")
	}
	// Metadata often lists a plain http twin of each address, and a logout names the user.
	if secure := slices.DeleteFunc(slices.Clone(e.SP.SLO), isInsecure); len(secure) > 0 {
		e.SP.SLO = secure
	}
	return &samlApplication{p, e.SP}, nil
}

// ParseSSORequest parses and validates an AuthnRequest. The response address must be listed in the
// application's metadata.
func (l *Broker) ParseSSORequest(v *state.View, tenant string, m *Message) (*SSORequest, error) {
	if len(v.ServiceProviders(tenant)) == 0 { // a tenant that does not use SAML reads nobody's XML
		return nil, errApplication
	}

	now := l.nowSeconds(v)
	r, err := m.verifyRequest(func(issuer string) (*signingPolicy, error) {
		p, err := findServiceProvider(v, tenant, issuer, now)
		if err != nil {
			return nil, err
		}
		return &signingPolicy{certificates: p.role.Signing, required: p.GetSignedRequests() || p.role.SignedRequests}, nil
	}, now)
	if err != nil {
		return nil, err
	}

	ownIssuer, err := l.cfg.Issuer(v, tenant)
	if err != nil {
		return nil, err
	}
	if r.Logout || r.Destination != "" && r.Destination != oauth.EndpointURL(ownIssuer, SSOPath) {
		return nil, oauth.InvalidRequest.With("this is not an AuthnRequest for this address")
	}

	p, err := findServiceProvider(v, tenant, r.Issuer, now)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(p.role.Consumers, func(at saml.Endpoint) bool {
		return isUsableConsumer(at) && (r.Consumer == "" || at.Location == r.Consumer) &&
			(r.ConsumerIndex < 0 || at.Index == r.ConsumerIndex)
	})
	if i < 0 || r.Binding != "" && r.Binding != saml.BindingPost {
		return nil, oauth.InvalidRequest.With("the application requests a response address or binding that its metadata does not list for POST")
	}
	if len(r.Subject.Value) > maxName {
		return nil, oauth.InvalidRequest.Withf("the NameID in the request is longer than %d bytes", maxName)
	}

	w := &SSORequest{
		Tenant: tenant, Provider: r.Issuer, ID: r.ID, Consumer: p.role.Consumers[i].Location, Relay: m.Relay,
		Version: p.GetGeneration(), At: now, Force: r.Force, Passive: r.Passive,
		Classes: acceptedClasses(r.Context), Subject: r.Subject.Value,
	}
	var offered bool
	w.Format, offered = requestedNameFormat(p, r)
	switch {
	case !offered:
		w.Refusal = saml.StatusInvalidNameIDPolicy
	case r.Context != nil && len(w.Classes) == 0:
		w.Refusal = saml.StatusNoAuthnContext
	}
	return w, nil
}

// SealRequest encrypts a SAML request so that the browser can carry it through the login.
func (l *Broker) SealRequest(v *state.View, w *SSORequest) (string, error) {
	plain, err := json.Marshal(w)
	if err != nil {
		return "", err
	}
	return l.cfg.Seal(v, ssoRequestLabel, plain)
}

// OpenRequest decrypts value, a SAML login request that SealRequest encrypted for the browser to carry. It
// rejects requests over an hour old, and those whose application has changed since.
func (l *Broker) OpenRequest(v *state.View, tenant, value string) (*SSORequest, error) {
	plain, err := l.cfg.Open(v, ssoRequestLabel, value)
	if err != nil {
		return nil, err
	}
	w := new(SSORequest)
	if json.Unmarshal(plain, w) != nil || w.Tenant != tenant || l.nowSeconds(v) >= w.At+ssoRequestLifetime {
		return nil, errOldRequest
	}
	if w.Logout {
		return w, nil
	}
	p, err := findServiceProvider(v, tenant, w.Provider, l.nowSeconds(v))
	if err != nil {
		return nil, err
	}
	if p.GetGeneration() != w.Version { // its response address may be gone
		return nil, errOldRequest
	}
	return w, nil
}

var errOldRequest = oauth.InvalidRequest.With("this login has taken too long; start again at the application").
	ShownAs("refusal.login_expired")

// FailSSO returns a SAML error response for the application. status is a code such as
// saml.StatusNoPassive.
func (l *Broker) FailSSO(ctx context.Context, v *state.View, w *SSORequest, status string) (*Redirect, error) {
	signer, err := l.cfg.Keys.EnsureSigner(ctx, v, w.Tenant)
	if err != nil {
		return nil, err
	}
	entityID, err := l.EntityID(v, w.Tenant)
	if err != nil {
		return nil, err
	}
	data, err := signer.ErrorResponse(entityID, w.Consumer, w.ID, status, l.nowSeconds(v))
	return &Redirect{URL: w.Consumer, Form: postFields("SAMLResponse", data, w.Relay)}, err
}

// AnswerSSO returns the SAML response that signs user in to the application that sent request w. It returns
// access_denied if the user has none of the application's required roles. The SAML response reports a failure
// if w asks for a different user or authentication context than session s has.
func (l *Broker) AnswerSSO(
	ctx context.Context, v *state.View, w *SSORequest, s *state.Session, user *state.User, hasRole func(role string) bool,
) (*Redirect, error) {
	class := w.contextClass(s.GetAmr())
	if class == "" {
		return l.FailSSO(ctx, v, w, saml.StatusNoAuthnContext)
	}
	if !w.MatchesUser(s, user) {
		return l.FailSSO(ctx, v, w, saml.StatusUnknownPrincipal)
	}

	now := l.nowSeconds(v)
	p, err := findServiceProvider(v, w.Tenant, w.Provider, now)
	if err != nil {
		return nil, err
	}
	if needsRole := len(p.GetRoles()) > 0 || v.IsPartner(user); needsRole && !slices.ContainsFunc(p.GetRoles(), hasRole) {
		return nil, oauth.AccessDenied.With("your account may not use this application; ask the administrator").ShownAs("refusal.saml_not_allowed")
	}

	signer, err := l.cfg.Keys.EnsureSigner(ctx, v, w.Tenant)
	if err != nil {
		return nil, err
	}
	entityID, err := l.EntityID(v, w.Tenant)
	if err != nil {
		return nil, err
	}

	name, err := nameFor(p, w.Format, s, user)
	if err != nil {
		return nil, err
	}
	if err := l.joinSession(ctx, s, w.Provider, name); err != nil {
		return nil, err
	}

	id, err := l.newAssertionID(v, s)
	if err != nil {
		return nil, err
	}
	g := &saml.Grant{
		ID: id, Issuer: entityID, Audience: w.Provider, Recipient: w.Consumer, InResponseTo: w.ID,
		Subject: name, Now: now, Life: assertionLife,
		Login:      saml.Login{At: authInstant(s), Ends: s.GetExpiresAt(), Session: sessionIndex(s, w.Provider), Class: class},
		Attributes: userAttributes(v, p.ServiceProvider, user),
	}
	data, err := encryptedTo(signer, g, p, now)
	return &Redirect{URL: w.Consumer, Form: postFields("SAMLResponse", data, w.Relay)}, err
}

// authInstant returns the session's authentication time. SAML requires a value, so an unknown time becomes
// the oldest possible time and never looks recent.
func authInstant(s *state.Session) int64 { return max(s.GetAuthTime(), 1) }

func encryptedTo(signer *saml.Signer, g *saml.Grant, p *samlApplication, now int64) ([]byte, error) {
	if !p.GetEncrypt() {
		return signer.SignResponse(g, nil)
	}
	if key := encryptionKey(p.role.Encryption, now); key != nil {
		return signer.SignResponse(g, key)
	}
	return nil, oauth.InvalidRequest.With("the application requires encrypted responses but has no valid encryption certificate; its administrator must register new metadata")
}

// pairwiseID derives an opaque ID that differs for each SAML application (entity), so applications cannot
// correlate users. purpose is "subject", "transient" or "session", and secret is the user ID or session ID to hide.
func pairwiseID(purpose, secret, entity string) string {
	sum := sha256.Sum256([]byte("saml " + purpose + "\x00" + secret + "\x00" + entity))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func sessionIndex(s *state.Session, entity string) string {
	return pairwiseID("session", s.GetId(), entity)
}

// errNoLogout is the error for a logout request that does not match this browser's session.
var errNoLogout = oauth.InvalidRequest.With("this logout request matches no session of this browser; it must be signed and identify the user and the session").ShownAs("refusal.saml_no_session")
