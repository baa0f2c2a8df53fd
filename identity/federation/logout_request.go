package federation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

// joinSession records that the session signed in to the SAML application entity with the given NameID, so any
// node can send the logout request later. It writes nothing if this is already recorded.
func (l *Broker) joinSession(ctx context.Context, s *state.Session, entity string, name saml.Name) error {
	a := &state.SessionApplication{EntityId: entity, Name: name.Value, Format: name.Format}
	if s.HasJoined(a) {
		return nil
	}
	result, err := l.cfg.Propose(ctx, &command.JoinSession{Tenant: s.GetTenant(), Id: s.GetId(), Application: a})
	switch {
	case err != nil:
		return fmt.Errorf("add an application to a session: %w", err)
	case result.Reject == command.NotFound:
		return oauth.InvalidRequest.With("you have signed out meanwhile; start again at the application").ShownAs("refusal.signed_out")
	case result.Reject == command.NotReady:
		return oauth.InvalidRequest.With("this login has reached too many applications; sign out, and start again at the application").
			ShownAs("refusal.saml_many")
	case result.Reject != command.Accepted:
		return fmt.Errorf("add an application to a session: %w", result.Reject)
	}
	return nil
}

// LogoutMessage is a logout request that the browser delivers to a SAML application.
type LogoutMessage struct {
	*Redirect
	Name string // the application's display name
}

// logoutRelay is the SAML RelayState of logout requests sent to applications. It cannot be confused with the
// values sent to identity providers, which begin with "_".
const logoutRelay = "logout"

// LogoutMessages returns logout requests for the session's SAML applications (SAML core §3.7.3.2). It skips
// the application with entity ID endedBy, which started the logout. complete is false if some application
// cannot be notified.
func (l *Broker) LogoutMessages(ctx context.Context, v *state.View, s *state.Session, endedBy string) (out []LogoutMessage, complete bool) {
	complete = true
	for _, a := range s.GetApplications() {
		if a.GetEntityId() == endedBy {
			continue
		}

		p, err := findServiceProvider(v, s.GetTenant(), a.GetEntityId(), l.nowSeconds(v))
		if err != nil {
			l.cfg.Failed(a.GetEntityId(), err)
			complete = false
			continue
		}

		subject := saml.Name{Value: a.GetName(), Format: a.GetFormat()}
		r := &saml.LogoutRequest{ID: saml.NewID(), Subject: subject, Session: sessionIndex(s, a.GetEntityId())}
		to, err := l.logoutRedirect(ctx, v, s.GetTenant(), p.role.SLO, r, logoutRelay)
		if err != nil {
			l.cfg.Failed(a.GetEntityId(), err)
		}
		if err != nil || to == nil {
			complete = false
			continue
		}
		out = append(out, LogoutMessage{to, cmp.Or(p.GetDisplayName(), a.GetEntityId())})
	}
	return out, complete
}

// IsLogoutAnswer reports whether a SAML logout response with this RelayState comes from an application
// (service provider) rather than from an external identity provider.
func IsLogoutAnswer(relay string) bool { return !strings.HasPrefix(relay, "_") }

// ConfirmLogout verifies that m is a signed SAML LogoutResponse with status Success from one of the tenant's
// service providers.
func (l *Broker) ConfirmLogout(v *state.View, tenant string, m *Message) error {
	if err := verifyLogoutResponse(v, tenant, m, l.nowSeconds(v)); err != nil {
		return oauth.InvalidRequest.Withf("the application has not confirmed the logout: %s", err).ShownAs("refusal.saml_logout")
	}
	return nil
}

func verifyLogoutResponse(v *state.View, tenant string, m *Message, now int64) error {
	if len(v.ServiceProviders(tenant)) == 0 {
		return errApplication
	}

	data, err := m.decodeXML()
	if err != nil {
		return err
	}
	c, err := saml.ReadLogoutAnswer(data)
	if err != nil {
		return err
	}

	p, err := findServiceProvider(v, tenant, c.Issuer, now)
	if err != nil {
		return err
	}
	keys := saml.PublicKeys(p.role.Signing)
	if m.Query != "" {
		err = saml.VerifyQuery(m.Query, "SAMLResponse", keys)
	} else {
		c, err = c.Open(keys)
	}
	if err != nil {
		return err
	}

	if !c.Ended {
		return errors.New("its status is not Success")
	}
	return nil
}

// logoutRedirect signs a LogoutRequest for one of the given endpoints, preferring the redirect binding to
// POST. It returns nil if neither binding is available.
func (l *Broker) logoutRedirect(
	ctx context.Context, v *state.View, tenant string, all []saml.Endpoint, r *saml.LogoutRequest, relay string,
) (*Redirect, error) {
	at, byGet := saml.FindEndpoint(all, saml.BindingRedirect)
	if !byGet {
		var ok bool
		if at, ok = saml.FindEndpoint(all, saml.BindingPost); !ok {
			return nil, nil //nolint:nilnil // as it says
		}
	}
	signer, err := l.cfg.Keys.EnsureSigner(ctx, v, tenant)
	if err != nil {
		return nil, err
	}
	if r.Issuer, err = l.EntityID(v, tenant); err != nil {
		return nil, err
	}
	r.Destination = at.Location
	r.Now = l.nowSeconds(v)
	if byGet {
		to, err := signer.RedirectURL(at.Location, "SAMLRequest", r, relay)
		return &Redirect{URL: to}, err
	}
	data, err := signer.Sign(r)
	return &Redirect{URL: at.Location, Form: postFields("SAMLRequest", data, relay)}, err
}

// BeginProviderLogout returns a redirect that logs the user out at the session's external identity provider.
// returnURL is the URL to open afterwards. hint is the provider's encrypted ID token, if any. The redirect is
// nil if the session has no provider or the provider is not to be or cannot be notified. Local logout then proceeds anyway.
func (l *Broker) BeginProviderLogout(ctx context.Context, v *state.View, s *state.Session, returnURL, hint string) (*Redirect, error) {
	p := v.IdentityProviderByID(s.GetTenant(), s.GetIdentityProvider())
	if p == nil || p.GetDisabled() || p.GetLocalLogout() {
		return nil, nil //nolint:nilnil // as it says
	}

	k := &loginState{
		Tenant: s.GetTenant(), Provider: p.GetId(), ID: "_" + randomToken(), Flow: returnURL, Ends: l.nowSeconds(v) + providerTimeout,
	}
	endSession := l.endOIDC
	if p.GetKind() == KindSAML {
		endSession = l.endSAML
	}
	to, err := endSession(ctx, v, p, s, k.ID, hint)
	if err != nil {
		l.reportFailure(p, err)
		return nil, nil //nolint:nilnil // as it says
	}
	if to == nil {
		return nil, nil //nolint:nilnil // as it says
	}

	plain, err := json.Marshal(k)
	if err != nil {
		return nil, err
	}
	to.ID = k.ID
	to.Sealed, err = l.cfg.Seal(v, providerLogoutLabel, plain)
	return to, err
}

func (l *Broker) endSAML(ctx context.Context, v *state.View, p *state.IdentityProvider, s *state.Session, id, _ string) (*Redirect, error) {
	if s.GetProviderName() == identity.NoNameID {
		return nil, nil //nolint:nilnil // a LogoutRequest needs a NameID, and the provider sent none
	}
	e, err := l.loadMetadata(ctx, p, freshDocument)
	if err != nil {
		return nil, err
	}
	subject := saml.Name{Value: s.GetProviderSubject(), Format: s.GetProviderName()}
	r := &saml.LogoutRequest{ID: id, Subject: subject, Session: s.GetProviderSession()}
	return l.logoutRedirect(ctx, v, s.GetTenant(), e.IDP.SLO, r, id)
}

// endOIDC returns a redirect to the provider's end_session_endpoint (OpenID Connect RP-Initiated Logout §2),
// or nil if it has none. id is sent as the state parameter. hint is the encrypted ID token to send as
// id_token_hint, or "".
func (l *Broker) endOIDC(
	ctx context.Context, v *state.View, p *state.IdentityProvider, s *state.Session, id, hint string,
) (*Redirect, error) {
	d, err := l.loadDiscovery(ctx, p)
	if err != nil || d.EndSession == "" {
		return nil, err
	}
	u, err := url.Parse(d.EndSession)
	if err != nil || l.cfg.Outbound.Check(d.EndSession) != nil {
		return nil, errors.New("its end_session_endpoint is not an https URL")
	}

	issuer, err := l.cfg.Issuer(v, p.GetTenant())
	if err != nil {
		return nil, err
	}
	query := u.Query()
	query.Set("client_id", p.GetClientId())
	query.Set("post_logout_redirect_uri", oauth.EndpointURL(issuer, PostLogoutPath))
	query.Set("state", id)
	token, err := l.openHint(v, p, hint, s.GetProviderSubject())
	if err != nil {
		return nil, err
	}
	if token != "" {
		query.Set("id_token_hint", token)
	}

	u.RawQuery = query.Encode()
	return &Redirect{URL: u.String()}, nil
}

const providerLogoutLabel = "logout at a provider"

// FinishProviderLogout returns the URL to redirect to when the browser returns from logout at an external
// identity provider. value is the encrypted logout state that the browser kept. relay is the state parameter
// or RelayState that the provider sent back. It must equal the ID stored inside value.
func (l *Broker) FinishProviderLogout(v *state.View, tenant, value, relay string) (string, error) {
	k, err := l.openState(v, providerLogoutLabel, tenant, value, relay)
	if err != nil {
		return "", err
	}
	return k.Flow, nil
}
