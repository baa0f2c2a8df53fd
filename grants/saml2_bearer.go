package grants

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/anybase64"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// samlBearer implements the SAML 2.0 bearer grant (RFC 7522 §2.1). It accepts each assertion of a trusted
// identity provider once and issues no refresh token. That provider may be the tenant itself (ADR 31).
type samlBearer struct {
	*assertions
	certificates *issuers.Certificates
	cfg          *Config
	queue        *fairshare.Queue // limits concurrent assertion processing
}

const (
	// maxReading limits how many SAML assertions of one tenant are parsed, decrypted and verified
	// concurrently. waitingReading limits the queue.
	maxReading     = 32
	waitingReading = 1024
)

func newSAMLBearer(cfg *Config, trusted *assertions) samlBearer {
	certificates := &issuers.Certificates{Access: cfg.IssuerAccess, Remote: verify.RemoteSets{Now: cfg.Now, Failed: cfg.KeysFailed}}
	return samlBearer{trusted, certificates, cfg, fairshare.New(maxReading, waitingReading)}
}

func (samlBearer) Type() oauth.GrantType { return oauth.GrantSAML2Bearer }

// Freshness returns Linearizable, so that disabling an issuer takes effect immediately.
func (samlBearer) Freshness() state.Freshness { return state.Linearizable }

// Authorize validates the SAML assertion, which is marked as used when tokens are issued. It returns
// invalid_request if the assertion is missing, invalid_grant, invalid_scope, or temporarily_unavailable if
// the issuer's metadata cannot be fetched.
func (g samlBearer) Authorize(ctx context.Context, in *Input, out *Decision) error {
	login, err := g.findLogin(ctx, in)
	switch {
	case err != nil:
		return err
	case login != nil:
		return g.cfg.authorizeLogin(ctx, in, login, out)
	case in.notRegistered != nil:
		return in.notRegistered
	}

	x, err := g.verifyAssertion(ctx, in.View, in.Tenant.GetId(), in.Form.Get("assertion"))
	if err != nil {
		return err
	}
	if x.isLogin {
		if err := x.checkApplication(in); err != nil {
			return err
		}
	}
	if err := g.resolveSubject(in, x, oauth.InvalidGrant); err != nil {
		return err
	}
	if err := x.authorize(in, out, g.cfg.Subject, nil); err != nil || x.own == nil {
		return err
	}
	continueSession(x.own, out)
	// The ID token can be exchanged, so the role that has admitted her belongs to the origin of both tokens.
	if at := slices.IndexFunc(x.own.Roles, func(role string) bool { return in.View.HasRole(in.Tenant.GetId(), x.user, role) }); at >= 0 {
		out.markers = append(out.markers, state.NeedOfRole(x.own.Roles[at]).MarkerOf(out.Subject), state.RolesMarker)
	}
	return nil
}

func (g samlBearer) verifyWithoutClient(ctx context.Context, v *state.View, tenant string, form Form) (*assertion, error) {
	// Reading XML is costly. A caller without credentials may cause that work only where it can succeed.
	isSAMLWithClient := func(i *state.TrustedIssuer) bool { return i.GetKind() == issuers.KindSAML && namesClient(v, i) }
	if !slices.ContainsFunc(v.TrustedIssuers(tenant), isSAMLWithClient) {
		return nil, nil
	}

	x, err := g.verifyAssertion(ctx, v, tenant, form.Get("assertion"))
	if err != nil {
		return x, err
	}
	if x.isLogin { // it has passed through a browser, so it proves nothing about the sender
		return nil, oauth.InvalidClient.With("the assertion is from a login at an application; authenticate that application's client")
	}
	return x, nil
}

// verifyAssertion decodes and validates a SAML assertion (RFC 7522 §3). It leaves the checks that depend on the
// requesting OAuth client to the caller.
func (g samlBearer) verifyAssertion(ctx context.Context, v *state.View, tenant, text string) (*assertion, error) {
	x, a, err := g.open(ctx, v, tenant, text)
	if err != nil {
		return nil, err
	}
	if federation.IsLoginAssertion(a) {
		return nil, oauth.InvalidGrant.With("it is a login assertion, which only a provider's assertion_clients may present")
	}

	x.fields = a.Claims()
	if x.fields["aud"], err = json.Marshal(slices.Concat(a.Audiences...)); err != nil {
		return nil, err
	}
	if err := g.checkConditions(v, x, a); err != nil {
		return nil, err
	}
	if a.Subject.Value == "" && x.issuer.GetSubjectClaim() == "" {
		return nil, oauth.InvalidGrant.Withf("%s", saml.ErrNoSubject)
	}

	x.issuedAt = a.IssuedAt
	if x.own == nil { // or else its session decides
		x.samlLoginAt = a.Login.At
	}
	x.use = OneTime{Kind: saml.ConsumedKind, ID: a.UsedID(), ExpiresAt: a.LastUse() + assertionSkew}
	return x, x.checkBoundClaims(oauth.InvalidGrant)
}

// checkConditions checks the audience, the recipient and the times of a, and sets x.expires and x.isLogin.
func (g samlBearer) checkConditions(v *state.View, x *assertion, a *saml.Assertion) error {
	ownIssuer, err := g.ownIssuer(v, x.issuer.GetTenant())
	if err != nil {
		return err
	}

	endpoint, aliases := oauth.EndpointURL(ownIssuer, g.tokenPath), x.issuer.GetAudiences()
	e := saml.Expect{
		Audience:  append([]string{ownIssuer, endpoint, oauth.EndpointURL(ownIssuer, saml.MetadataPath)}, aliases...),
		Recipient: append([]string{endpoint}, aliases...),
		Now:       g.cfg.nowUnix(v), Skew: assertionSkew, MaxLife: firstPositive(x.issuer.GetMaxLife(), state.DefaultAssertionLifetime),
	}
	if x.own != nil {
		if !slices.Contains(aliases, x.own.Application) {
			return oauth.InvalidGrant.Withf("it was issued to %.200q; ask the tenant's administrator to add that to the trusted issuer's audiences", x.own.Application)
		}
		for _, c := range a.Confirmed { // the tenant has taken it from the application's metadata
			e.Recipient = append(e.Recipient, c.Recipient)
		}
	}

	if x.expires, err = a.Check(e); err != nil {
		return oauth.InvalidGrant.Withf("%s", err)
	}
	if x.expires-a.IssuedAt > state.MaxAssertionLifetime+assertionSkew { // it would outlive a stop
		return oauth.InvalidGrant.Withf("it was issued for more than %d seconds; shorten that at its issuer", state.MaxAssertionLifetime)
	}
	if a.Login.Ends != 0 {
		x.expires = min(x.expires, a.Login.Ends)
	}

	if clients.IssuedBeforeRestore(v, a.IssuedAt, e.MaxLife) {
		return oauth.InvalidGrant.With("it may have been used before the last restore of this cluster; get a new one")
	}
	if x.expires <= e.Now { // the new token ends with this assertion, so the allowed clock skew cannot help
		return oauth.InvalidGrant.With("the grant has expired; start again")
	}

	// Other addresses of a token endpoint, such as WSO2's, end as ours does. The rest are those of applications.
	isApplication := func(address string) bool { return !strings.HasSuffix(address, "/token") }
	e.Recipient = slices.DeleteFunc(e.Recipient, isApplication)
	if slices.ContainsFunc(a.Confirmed, func(c saml.Confirmation) bool { return !c.HasData }) { // then only its audience tells
		e.Audience = slices.DeleteFunc(e.Audience, func(name string) bool { return slices.Contains(aliases, name) && isApplication(name) })
	}
	_, notForEndpoint := a.Check(e)
	x.isLogin = x.own != nil || notForEndpoint != nil || x.isAssignedByAudience()
	return nil
}

// isAssignedByAudience reports whether a rule of client_mapping gives the assertion to a client by its audience.
func (x *assertion) isAssignedByAudience() bool {
	return slices.ContainsFunc(x.issuer.GetClientMapping(), func(r *state.ClientRule) bool {
		namesAudience := slices.ContainsFunc(r.GetBoundClaims(), func(b *state.BoundClaim) bool { return b.GetName() == "aud" })
		return namesAudience && clients.UnmetClaim(r.GetBoundClaims(), x.fields) == ""
	})
}

// checkApplication lets only the client of an application present the assertion from a login there. Otherwise every
// client could act for the users of an application whose assertions it gets to see.
func (x *assertion) checkApplication(in *Input) error {
	id, owners := in.Client.GetId(), x.listOwners()
	if owners == nil && len(x.issuer.GetClientMapping()) == 0 && len(x.issuer.GetClients()) == 1 {
		owners = x.issuer.GetClients()
	} else if _, err := x.findOwner(in.View, id); err != nil {
		return err
	}

	switch {
	case owners == nil:
		return oauth.InvalidGrant.With("it is from a login at an application that has no client here; ask the tenant's administrator to name one client in the trusted issuer's clients, or to add a rule on aud to its client_mapping")
	case !slices.Contains(owners, id):
		return oauth.InvalidGrant.With("it is from a login at another client's application, so it is not trusted for this client")
	}
	return nil
}

// continueSession makes the tokens for the tenant's own assertion a part of the session that it was issued in.
func continueSession(own *federation.OwnAssertion, out *Decision) {
	a, s := out.Authorization, own.Session
	a.Session = s.GetId()
	a.AuthTime = s.GetAuthTime()
	a.Acr = s.GetAcr()
	a.Amr = s.GetAmr()
	a.Factors = s.GetFactors()
	a.Provider = s.GetIdentityProvider()
	a.ProviderLogin = s.GetProviderLogin()
	a.ConfirmedAt = s.GetConfirmedAt()
	out.head = own.Head
	out.markers = append(out.markers, state.ServiceProviderMarker(own.Application))
}

// findLogin returns the request's assertion if it is a provider's login assertion, and otherwise nil.
func (g samlBearer) findLogin(ctx context.Context, in *Input) (*federation.LoginAssertion, error) {
	if g.cfg.Logins == nil || !mayPresentLogins(in.View, in.Client, g.Type()) {
		return nil, nil //nolint:nilnil // as it says
	}
	release, err := g.queue.AcquireSlot(ctx, in.Tenant.GetId(), 1)
	if err != nil {
		return nil, err
	}
	defer release()

	m, err := g.readMessage(in.View, in.Tenant.GetId(), in.Form.Get("assertion"))
	if err != nil {
		return nil, err
	}
	return g.cfg.Logins.VerifyLoginSAML(ctx, in.View, g.cfg.presenterOf(in), m)
}

// readMessage decodes and decrypts the parameter assertion, and verifies nothing.
func (g samlBearer) readMessage(v *state.View, tenant, text string) (*saml.Message, error) {
	if text == "" {
		return nil, oauth.InvalidRequest.With("assertion is missing")
	}
	data, err := anybase64.Decode(text) // RFC 7522 §2.1 names one form, but WSO2's agent and MSAL send others
	if err != nil {
		return nil, oauth.InvalidGrant.With("the assertion is neither base64url nor base64; encode its XML once")
	}

	var decrypt saml.Decrypter
	if g.cfg.SAMLKeys != nil {
		if decrypt.Keys, err = g.cfg.SAMLKeys(v, tenant); err != nil {
			return nil, err
		}
	}
	m, err := saml.Read(data, &decrypt)
	if err != nil {
		return nil, oauth.InvalidGrant.Withf("%s", err)
	}
	return m, nil
}

// open parses a SAML assertion, finds its trusted issuer and verifies the signature. It returns a new
// internal assertion record with only the source filled in, and the verified SAML assertion.
func (g samlBearer) open(ctx context.Context, v *state.View, tenant, text string) (*assertion, *saml.Assertion, error) {
	release, err := g.queue.AcquireSlot(ctx, tenant, 1)
	if err != nil {
		return nil, nil, err
	}
	defer release()

	m, err := g.readMessage(v, tenant, text)
	if err != nil {
		return nil, nil, err
	}

	issuer := v.TrustedIssuer(tenant, m.Issuer)
	if issuer == nil || issuer.GetDisabled() || issuer.GetKind() != issuers.KindSAML {
		return nil, nil, oauth.InvalidGrant.Withf("its issuer is not trusted here; ask the tenant's administrator to trust %.200q with the kind saml", m.Issuer)
	}

	if issuers.IsOwnProvider(v, issuer) && g.cfg.OpenOwnAssertion != nil {
		own, err := g.cfg.OpenOwnAssertion(v, tenant, m)
		if err != nil {
			return nil, nil, err
		}
		return &assertion{issuer: issuer, own: own}, own.Assertion, nil
	}

	if err := checkOutsideIssuer(v, strings.TrimSuffix(m.Issuer, saml.MetadataPath), oauth.InvalidGrant); err != nil {
		return nil, nil, err
	}
	opened, err := g.certificates.Verify(ctx, v, issuer, m)
	if _, ok := errors.AsType[*oauth.Error](err); ok {
		return nil, nil, err
	}
	if err != nil {
		return nil, nil, oauth.InvalidGrant.Withf("%s", err)
	}
	return &assertion{issuer: issuer}, opened.Assertion, nil
}
