package federation

import (
	"cmp"
	"context"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

// encryptionKey returns the RSA key to encrypt assertions to, or nil. The dates of a certificate do not
// invalidate its key, but a certificate that is valid now is preferred. now is in Unix seconds.
func encryptionKey(certificates [][]byte, now int64) *rsa.PublicKey {
	var fallback *rsa.PublicKey
	for _, der := range certificates {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			continue
		}
		key, ok := c.PublicKey.(*rsa.PublicKey)
		if ok && c.NotBefore.Unix() <= now && now < c.NotAfter.Unix() {
			return key
		}
		fallback = cmp.Or(fallback, key)
	}
	return fallback
}

func hasSignature(query string) bool {
	return strings.HasPrefix(query, "Signature=") || strings.Contains(query, "&Signature=")
}

// LogoutRequest is a verified SAML logout request, resolved to the local sessions that it ends.
type LogoutRequest struct {
	By     string      // the sender's entity ID
	Answer *SSORequest // where to respond afterwards; nil for no response
	Here   bool        // this browser's session must end
	// For a request from a provider: the user, and a filter for their sessions in any browser. The request
	// may arrive in a frame, without cookies.
	User    *state.User
	Matches func(*state.Session) bool

	provider *state.IdentityProvider
	signal   Signal
}

// EndPendingLogins ends the logins that a provider's logout request is about, but that have no session yet. It sets e.User
// afterwards, because her first login may just have created her.
func (l *Broker) EndPendingLogins(ctx context.Context, e *LogoutRequest) error {
	if e.provider == nil {
		return nil
	}
	v, err := l.recordLogout(ctx, e.provider, e.signal)
	if err == nil {
		e.User, err = l.userBySubject(v, e.provider, e.signal.Subject)
	}
	return err
}

// ParseLogoutRequest verifies a signed SAML LogoutRequest from an application or provider. An application's
// request must match the session s. It does not end any session.
func (l *Broker) ParseLogoutRequest(
	ctx context.Context, v *state.View, tenant string, m *Message, s *state.Session,
) (*LogoutRequest, error) {
	now := l.nowSeconds(v)
	var endpoints []saml.Endpoint
	var provider *state.IdentityProvider
	r, err := m.verifyRequest(func(issuer string) (*signingPolicy, error) {
		var keys [][]byte
		app, unknown := findServiceProvider(v, tenant, issuer, now)
		if unknown == nil {
			keys, endpoints = app.role.Signing, app.role.SLO
		}
		for _, p := range v.IdentityProviders(tenant) { // one server may be both
			if p.GetIssuer() != issuer || p.GetKind() != KindSAML || p.GetDisabled() {
				continue
			}
			e, err := l.loadMetadata(ctx, p, freshDocument)
			if err != nil {
				return nil, l.unavailableError(p, err)
			}
			provider = p
			keys = slices.Concat(keys, e.IDP.Signing)
			endpoints = e.IDP.SLO
		}
		if provider == nil && unknown != nil {
			return nil, unknown
		}
		return &signingPolicy{certificates: keys, required: true}, nil
	}, now)
	if err != nil {
		return nil, err
	}
	ownIssuer, err := l.cfg.Issuer(v, tenant)
	if err != nil {
		return nil, err
	}
	if !r.Logout || r.Destination != "" && r.Destination != oauth.EndpointURL(ownIssuer, LogoutPath) {
		return nil, errNoLogout
	}
	e := &LogoutRequest{By: r.Issuer, Here: s != nil, Answer: answerTo(r, endpoints)}
	if e.Answer != nil {
		e.Answer.Tenant = tenant
		e.Answer.Relay = m.Relay
		e.Answer.At = now
	}
	if s != nil && matchesSession(s, r) {
		return e, nil
	}
	if provider == nil {
		if s != nil {
			return nil, errNoLogout
		}
		return e, nil
	}
	e.Matches = func(s *state.Session) bool {
		isNamed := func(l *state.SAMLLogin) bool {
			if l.GetProvider() != provider.GetId() || l.GetSubject() != r.Subject.Value {
				return false
			}
			if len(r.Sessions) == 0 || l.GetSession() == "" { // so only its time keeps a replay from ending a later login
				return s.GetAuthTime() <= r.IssuedAt+providerClockSkew
			}
			return slices.Contains(r.Sessions, l.GetSession())
		}
		return slices.ContainsFunc(s.LoginsAtProviders(), isNamed)
	}
	e.provider, e.signal = provider, Signal{Subject: r.Subject.Value, At: r.IssuedAt}
	e.Here = s != nil && e.Matches(s)
	return e, nil
}

// matchesSession reports whether the SAML LogoutRequest r refers to session s. Its NameID, and its
// SessionIndex if any, must be those that the sending application received at login.
func matchesSession(s *state.Session, r *saml.Request) bool {
	return slices.ContainsFunc(s.GetApplications(), func(a *state.SessionApplication) bool {
		return a.GetEntityId() == r.Issuer && a.GetName() == r.Subject.Value &&
			(len(r.Sessions) == 0 || slices.Contains(r.Sessions, sessionIndex(s, r.Issuer)))
	})
}

// answerTo returns where and how to send the response to the SAML LogoutRequest r. endpoints lists the sender's
// logout endpoints. It prefers HTTP-Redirect to HTTP-POST, and returns nil if no endpoint has either binding.
func answerTo(r *saml.Request, endpoints []saml.Endpoint) *SSORequest {
	at, byGet := saml.FindEndpoint(endpoints, saml.BindingRedirect)
	if !byGet {
		var ok bool
		if at, ok = saml.FindEndpoint(endpoints, saml.BindingPost); !ok {
			return nil
		}
	}
	return &SSORequest{Provider: r.Issuer, ID: r.ID, Logout: true, Consumer: cmp.Or(at.Response, at.Location), ByGet: byGet}
}

// AnswerLogout returns the browser redirect that sends a signed SAML LogoutResponse to the sender of logout
// request w.
func (l *Broker) AnswerLogout(ctx context.Context, v *state.View, w *SSORequest) (*Redirect, error) {
	signer, err := l.cfg.Keys.EnsureSigner(ctx, v, w.Tenant)
	if err != nil {
		return nil, err
	}
	entityID, err := l.EntityID(v, w.Tenant)
	if err != nil {
		return nil, err
	}
	m := &saml.LogoutResponse{Issuer: entityID, Destination: w.Consumer, InResponseTo: w.ID, Now: l.nowSeconds(v), Partial: w.Partial}
	if w.ByGet {
		to, err := signer.RedirectURL(w.Consumer, "SAMLResponse", m, w.Relay)
		return &Redirect{URL: to}, err
	}
	data, err := signer.Sign(m)
	return &Redirect{URL: w.Consumer, Form: postFields("SAMLResponse", data, w.Relay)}, err
}

// postFields returns the form fields of a SAML message for the POST binding.
func postFields(name string, data []byte, relay string) [][2]string {
	form := [][2]string{{name, base64.StdEncoding.EncodeToString(data)}}
	if relay != "" {
		form = append(form, [2]string{"RelayState", relay})
	}
	return form
}

// userBySubject returns the linked or provisioned user for a provider's subject, or nil.
func (l *Broker) userBySubject(v *state.View, p *state.IdentityProvider, subject string) (*state.User, error) {
	if p.GetSubjectClaim() != "" { // users are identified by another claim
		return nil, nil
	}
	user, err := l.linkedUser(v, p, subject)
	if err == nil && user == nil {
		user, err = l.cfg.Users.FindProvisioned(v, p.GetTenant(), p.GetId(), subject)
	}
	return user, err
}
