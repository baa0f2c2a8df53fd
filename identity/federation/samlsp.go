package federation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
)

// loadMetadata returns a SAML provider's validated metadata. Metadata from a URL is fetched again if the
// cached copy is older than the given duration.
func (l *Broker) loadMetadata(ctx context.Context, p *state.IdentityProvider, fresh time.Duration) (*saml.Entity, error) {
	data := p.GetMetadata()
	if at := p.GetMetadataUri(); at != "" {
		var err error
		fetch := func() ([]byte, error) { return outbound.BodyOf(l.fetchMetadata(ctx, p)) }
		if data, err = l.documents.get(ctx, cacheKey(p, at), fresh, fetch); err != nil {
			return nil, err
		}
	}
	return l.readMetadata(p, data)
}

// readMetadata parses a provider's metadata, and requires all that a login needs.
func (l *Broker) readMetadata(p *state.IdentityProvider, data []byte) (*saml.Entity, error) {
	e, err := saml.ReadMetadata(data, p.GetIssuer(), l.cfg.Now().Unix())
	if err != nil {
		return nil, fmt.Errorf("its metadata is invalid: %w", err)
	}
	switch {
	case e.IDP == nil:
		return nil, errors.New("its metadata describes no identity provider")
	case len(e.IDP.Signing) == 0:
		return nil, errors.New("its metadata has no signing certificate")
	case len(e.IDP.SSO) == 0:
		return nil, errors.New("its metadata names no SingleSignOnService")
	}
	return e, nil
}

// EntityID returns the tenant's SAML entity ID, used both as identity provider and as service provider.
func (l *Broker) EntityID(v *state.View, tenant string) (string, error) {
	issuer, err := l.cfg.Issuer(v, tenant)
	return oauth.EndpointURL(issuer, saml.MetadataPath), err
}

func (l *Broker) beginSAMLLogin(
	ctx context.Context, v *state.View, p *state.IdentityProvider, k *loginState, opts LoginOptions,
) (*Redirect, error) {
	e, err := l.loadMetadata(ctx, p, freshDocument)
	if err != nil {
		return nil, l.unavailableError(p, err)
	}
	signer, err := l.cfg.Keys.EnsureSigner(ctx, v, p.GetTenant())
	if err != nil {
		return nil, err
	}
	issuer, err := l.cfg.Issuer(v, p.GetTenant())
	if err != nil {
		return nil, err
	}

	r := &saml.AuthnRequest{
		ID: k.ID, Issuer: oauth.EndpointURL(issuer, saml.MetadataPath), Consumer: oauth.EndpointURL(issuer, ConsumerPath),
		Now: l.nowSeconds(v), Force: (opts.Fresh || opts.MaxAge >= 0) && !opts.isSilent(), Passive: opts.isSilent(),
		Classes: opts.classesFor(p),
	}
	if at, ok := saml.FindEndpoint(e.IDP.SSO, saml.BindingRedirect); ok {
		r.Destination = at.Location
		to, err := signer.RedirectURL(at.Location, "SAMLRequest", r, k.ID)
		return &Redirect{URL: to}, err
	}

	at, ok := saml.FindEndpoint(e.IDP.SSO, saml.BindingPost)
	if !ok {
		return nil, l.unavailableError(p, errors.New("its metadata names no SingleSignOnService by redirect or POST"))
	}
	r.Destination = at.Location
	data, err := signer.Sign(r)
	return &Redirect{URL: at.Location, Form: postFields("SAMLRequest", data, k.ID)}, err
}

// samlRefusals has the OAuth errors for the status codes that are about the user (SAML Core §3.2.2.2).
var samlRefusals = map[string]oauth.Code{
	saml.StatusNoPassive: oauth.LoginRequired, saml.StatusNoAuthnContext: oauth.UnmetAuthenticationRequirements,
	"AuthnFailed": oauth.AccessDenied, "RequestDenied": oauth.AccessDenied,
}

// FinishSAMLLogin verifies a provider's SAML response, marks its assertion as used and returns the login. value is
// the browser's encrypted login state; relay is the RelayState.
func (l *Broker) FinishSAMLLogin(ctx context.Context, v *state.View, tenant, value, relay, response string) (*ExternalLogin, error) {
	k, err := l.openLoginState(v, tenant, value, relay)
	if err != nil {
		return nil, err
	}
	p := k.provider
	if p.GetKind() != KindSAML {
		return nil, errLoginState
	}

	a, err := l.open(ctx, v, p, k, response)
	if status, isRefusal := errors.AsType[saml.StatusError](err); isRefusal && k.Direct && samlRefusals[status.Name()] != "" {
		return &ExternalLogin{Provider: p, Flow: k.Flow}, deniedError(samlRefusals[status.Name()], "")
	}
	if err != nil {
		return nil, l.rejectResponse(p, err)
	}

	consume := &command.Consume{Tenant: tenant, ValueKind: saml.ConsumedKind, Id: a.UsedID(), ExpiresAt: a.LastUse() + providerClockSkew}
	result, err := l.cfg.Propose(ctx, consume)
	switch {
	case err != nil:
		return nil, fmt.Errorf("consume an assertion: %w", err)
	case result.Reject == command.AlreadyUsed || result.Reject == command.AlreadyExpired:
		return nil, errLoginState
	case result.Reject != command.Accepted:
		return nil, fmt.Errorf("consume an assertion: %w", result.Reject)
	}

	out, err := l.newSAMLLogin(v, p, k, a)
	if err != nil {
		return nil, err
	}
	now := l.nowSeconds(v)
	out.setAuthTime(k, now, a.Login.At, a.IssuedAt)
	if a.Login.Ends != 0 { // SessionNotOnOrAfter (SAML Profiles §4.1.4.3)
		out.Ends = toLocalTime(a.Login.Ends, now, a.IssuedAt)
	}
	return l.checkNotSignedOut(ctx, k, out, a.IssuedAt-providerClockSkew) // the logout may come from another of its machines
}

// newSAMLLogin is newExternalLogin for a verified assertion.
func (l *Broker) newSAMLLogin(v *state.View, p *state.IdentityProvider, k *loginState, a *saml.Assertion) (*ExternalLogin, error) {
	if a.Subject.Value == "" && subjectClaimOf(p) == "sub" {
		return nil, l.rejectResponse(p, saml.ErrNoSubject)
	}
	if a.Subject.Format == saml.NameTransient && subjectClaimOf(p) == "sub" {
		return nil, l.rejectResponse(p, errors.New("its NameID is transient and changes at each login; set it to persistent, or name an attribute in subject_claim"))
	}

	out, err := l.newExternalLogin(p, k, claimsOfAssertion(p, a))
	if err != nil {
		return nil, err
	}
	out.Session = a.Login.Session
	out.class = a.Login.Class
	out.Name = a.Subject.Format
	if a.Subject.Value == "" {
		out.Subject = out.externalID
		out.Name = identity.NoNameID
	}
	return out, l.preferPermanentID(v, out)
}

func (l *Broker) open(
	ctx context.Context, v *state.View, p *state.IdentityProvider, k *loginState, response string,
) (*saml.Assertion, error) {
	data, err := saml.DecodePost(response)
	if err != nil {
		return nil, errors.New("SAMLResponse is not base64")
	}
	private, err := l.cfg.Keys.DecryptionKeys(v, p.GetTenant())
	if err != nil {
		return nil, err
	}
	m, err := saml.Read(data, &saml.Decrypter{Keys: private})
	if err != nil {
		return nil, err
	}
	if m.Issuer != p.GetIssuer() || !m.Response {
		return nil, errors.New("it is not a response from the provider at which this login began")
	}

	now := l.nowSeconds(v)
	o, err := l.openBy(ctx, p, m)
	if err != nil {
		return nil, err
	}

	issuer, err := l.cfg.Issuer(v, p.GetTenant())
	if err != nil {
		return nil, err
	}
	if o.Destination != "" && o.Destination != oauth.EndpointURL(issuer, ConsumerPath) || o.InResponseTo != "" && o.InResponseTo != k.ID {
		return nil, errors.New("the response was sent to another address, or answers another request")
	}
	if IsLoginAssertion(o.Assertion) {
		return nil, fmt.Errorf("it has the attribute %s, which is only for the token endpoint", loginClientAttribute)
	}
	if c := v.Cluster(); c.GetRestoredAt() != 0 && o.Assertion.IssuedAt*1000 <= c.GetRestoredAt() {
		return nil, errors.New("it may have been used before the last restore of this cluster; sign in again")
	}

	_, err = o.Assertion.Check(saml.Expect{
		Audience: []string{oauth.EndpointURL(issuer, saml.MetadataPath)}, Recipient: []string{oauth.EndpointURL(issuer, ConsumerPath)},
		InResponseTo: k.ID, Now: now, Skew: providerClockSkew, MaxLife: maxLogin,
	})
	return o.Assertion, err
}

// openBy verifies a SAML message with its provider's keys. If no key matches, it reloads the metadata in case
// the certificate changed.
func (l *Broker) openBy(ctx context.Context, p *state.IdentityProvider, m *saml.Message) (*saml.Opened, error) {
	for _, fresh := range []time.Duration{freshDocument, againDocument} {
		e, err := l.loadMetadata(ctx, p, fresh)
		if err != nil {
			return nil, err
		}
		o, err := m.Open(saml.PublicKeys(e.IDP.Signing))
		if !errors.Is(err, saml.ErrSignature) {
			return o, err
		}
	}
	return nil, saml.ErrSignature
}

// SAMLMetadata returns the tenant's SAML metadata, with both the service provider and the identity provider
// role.
func (l *Broker) SAMLMetadata(ctx context.Context, v *state.View, tenant string) ([]byte, error) {
	if _, err := l.cfg.Keys.EnsureSigner(ctx, v, tenant); err != nil {
		return nil, err
	}
	v, err := l.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, err
	}
	issuer, err := l.cfg.Issuer(v, tenant)
	if err != nil {
		return nil, err
	}

	endpointsAt := func(path string) []saml.Endpoint {
		location := oauth.EndpointURL(issuer, path)
		return []saml.Endpoint{{Binding: saml.BindingRedirect, Location: location}, {Binding: saml.BindingPost, Location: location}}
	}
	var certs [][]byte // the active and the next certificate
	for _, k := range l.cfg.Keys.List(v, tenant) {
		if k.State != Retired {
			certs = append(certs, k.Certificate)
		}
	}

	return saml.WriteMetadata(&saml.Entity{
		ID: oauth.EndpointURL(issuer, saml.MetadataPath),
		IDP: &saml.Role{
			Signing: certs, SSO: endpointsAt(SSOPath), SLO: endpointsAt(LogoutPath),
			NameFormats: []string{saml.NamePersistent, saml.NameTransient, saml.NameEmail},
		},
		SP: &saml.Role{
			Signing: certs, Encryption: certs[len(certs)-1:],
			NameFormats: []string{saml.NamePersistent, saml.NameEmail, saml.NameUnspecified}, SignedRequests: true, SignedAssertions: true,
			SLO:       endpointsAt(LogoutPath),
			Consumers: []saml.Endpoint{{Binding: saml.BindingPost, Location: oauth.EndpointURL(issuer, ConsumerPath)}},
		},
	})
}
