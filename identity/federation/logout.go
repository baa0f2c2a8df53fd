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
	"github.com/keyraft/keyraft/identity"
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

	providers []*state.IdentityProvider // the sender's records, if it is one
	request   *saml.Request
	subjects  []string         // see findSubjects
	joined    []*state.Session // that the request names, if the sender is an application
}

// FindSessions ends the logins that a provider's logout request is about, but that have no session yet. It then returns the sessions
// that must end, in any browser, because the request may arrive in a frame without cookies.
func (l *Broker) FindSessions(ctx context.Context, e *LogoutRequest) (found []*state.Session, err error) {
	found = e.joined
	for _, p := range e.providers {
		for _, subject := range e.subjects {
			if found, err = l.appendSessions(ctx, found, e, p, subject); err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

// appendSessions is FindSessions for one provider and subject.
func (l *Broker) appendSessions(
	ctx context.Context, found []*state.Session, e *LogoutRequest, p *state.IdentityProvider, subject string,
) ([]*state.Session, error) {
	v, err := l.recordLogout(ctx, p, Signal{Subject: subject, At: e.request.IssuedAt})
	if err != nil {
		return nil, err
	}

	ids, err := v.SessionsAtProvider(p.GetTenant(), p.GetId(), subject)
	for _, id := range ids {
		s, err := v.Session(p.GetTenant(), id)
		if err != nil {
			return nil, err
		}
		listed := slices.ContainsFunc(found, func(other *state.Session) bool { return other.GetId() == id })
		if s != nil && e.names(s) && !listed {
			found = append(found, s)
		}
	}
	return found, err
}

// findSubjects returns the names under which the logins that a provider's request is about may be recorded. Several people may
// have the same SessionIndex, so it counts alone only if the NameID names nobody here.
func (l *Broker) findSubjects(v *state.View, e *LogoutRequest) ([]string, error) {
	all := []string{e.request.Subject.Value}
	for _, p := range e.providers {
		if accounts, err := l.AccountsOf(v, p, all[0]); err != nil || len(accounts) > 0 {
			return all, err
		}
	}
	for _, index := range e.request.Sessions {
		if index != "" {
			all = append(all, identity.NameOfIndex(index))
		}
	}
	return all, nil
}

// names reports whether a provider's request is about a login of the session s, which may be nil.
func (e *LogoutRequest) names(s *state.Session) bool {
	r := e.request
	return slices.ContainsFunc(s.GetSamlLogins(), func(l *state.SAMLLogin) bool {
		atSender := slices.ContainsFunc(e.providers, func(p *state.IdentityProvider) bool { return p.GetId() == l.GetProvider() })
		if !atSender || !slices.Contains(e.subjects, l.GetSubject()) {
			return false
		}
		if len(r.Sessions) == 0 || l.GetSession() == "" { // so only its time keeps a replay from ending a later login
			return l.GetIssuedAt() <= r.IssuedAt
		}
		return slices.Contains(r.Sessions, l.GetSession())
	})
}

// ParseLogoutRequest verifies a signed SAML LogoutRequest from an application or provider. If the browser has a
// session s, an application's request must match that or another one. It does not end any session.
func (l *Broker) ParseLogoutRequest(
	ctx context.Context, v *state.View, tenant string, m *Message, s *state.Session,
) (*LogoutRequest, error) {
	isSAML := func(p *state.IdentityProvider) bool { return p.GetKind() == KindSAML }
	if len(v.ServiceProviders(tenant)) == 0 && !slices.ContainsFunc(v.IdentityProviders(tenant), isSAML) {
		return nil, errApplication
	}

	now := l.nowSeconds(v)
	var endpoints []saml.Endpoint
	var providers []*state.IdentityProvider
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
			providers = append(providers, p)
			keys = slices.Concat(keys, e.IDP.Signing)
			endpoints = e.IDP.SLO
		}
		if providers == nil && unknown != nil {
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
	if err := l.decryptSubject(v, tenant, r); err != nil {
		return nil, err
	}

	e := &LogoutRequest{By: r.Issuer, Answer: answerTo(r, endpoints), providers: providers, request: r}
	if e.Answer != nil {
		e.Answer.Tenant = tenant
		e.Answer.Relay = m.Relay
		e.Answer.At = now
	}
	if e.subjects, err = l.findSubjects(v, e); err != nil {
		return nil, err
	}
	if e.joined, err = findJoinedSessions(v, tenant, r); err != nil {
		return nil, err
	}

	e.Here = matchesSession(s, r) || e.names(s)
	matchesNothing := !e.Here && len(e.joined) == 0
	if s != nil && matchesNothing && providers == nil {
		return nil, errNoLogout
	}
	return e, nil
}

// findJoinedSessions returns the sessions that an application's request names. Without a SessionIndex, those are all of the
// NameID (SAML core §3.7.3.2).
func findJoinedSessions(v *state.View, tenant string, r *saml.Request) (found []*state.Session, err error) {
	ids, err := v.SessionsAtApplication(tenant, r.Issuer, r.Subject.Value)
	for _, id := range ids {
		s, err := v.Session(tenant, id)
		if err != nil {
			return nil, err
		}
		// Without an index, only its time keeps a replay from ending a later session.
		later := len(r.Sessions) == 0 && s.GetCreatedAt()/1000 > r.IssuedAt+providerClockSkew
		if s != nil && matchesSession(s, r) && !later {
			found = append(found, s)
		}
	}
	return found, err
}

// decryptSubject reads the EncryptedID of a verified logout request, if it has one.
func (l *Broker) decryptSubject(v *state.View, tenant string, r *saml.Request) error {
	if r.Subject.Value != "" {
		return nil
	}
	private, err := l.cfg.Keys.DecryptionKeys(v, tenant)
	if err != nil {
		return err
	}
	if err := r.DecryptSubject(&saml.Decrypter{Keys: private}); err != nil {
		return oauth.InvalidRequest.Withf("the logout request's EncryptedID is not accepted: %s", err)
	}
	return nil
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
