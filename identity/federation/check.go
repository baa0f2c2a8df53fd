package federation

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// Finding is the result of one step of a configuration check, written for an administrator. A step with both OK
// and Fix has not failed, but is untested or needs attention.
type Finding struct {
	Step   string `json:"step"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
	Fix    string `json:"fix,omitempty"`
}

// expiryWarning is how long before its expiry a check warns about a certificate.
const expiryWarning = 30 * 24 * time.Hour

// Check tests an identity provider's reachability, issuer, keys, certificates and clock. The findings also
// state how this server must be registered at the provider.
func (l *Broker) Check(ctx context.Context, v *state.View, p *state.IdentityProvider) ([]Finding, error) {
	issuer, err := l.cfg.Issuer(v, p.GetTenant())
	if err != nil {
		return nil, err
	}
	if p.GetKind() == KindSAML {
		out := slices.Concat(CheckEnabled(p.GetDisabled()), l.checkSAMLProvider(ctx, p), l.lastLogin(p), l.checkRolesClaim(p))
		out = append(out, l.describeLifetime(ctx, v, p)...)
		metadataURL := oauth.EndpointURL(issuer, saml.MetadataPath)
		return append(out, Finding{
			"registration", true,
			fmt.Sprintf("the provider must know this server as %s, and send its responses to %s", metadataURL, oauth.EndpointURL(issuer, ConsumerPath)),
			fmt.Sprintf("give it the metadata at %s", metadataURL),
		}), nil
	}
	out := slices.Concat(CheckEnabled(p.GetDisabled()), l.checkOIDC(ctx, v, p), checkOpenness(p), l.lastLogin(p), l.checkRolesClaim(p))
	out = append(out, l.describeLifetime(ctx, v, p)...)
	return append(out, Finding{
		"registration", true,
		fmt.Sprintf("the provider must have the client %q with the redirect URI %s", p.GetClientId(), oauth.EndpointURL(issuer, CallbackPath)+p.GetName()),
		"sign in through this provider once to test the client and its secret",
	}), nil
}

// lastLogin returns a finding for the configuration check if the last login through identity provider p on
// this node failed. Some problems, such as a wrong audience, appear only in a real login.
func (l *Broker) lastLogin(p *state.IdentityProvider) []Finding {
	f, ok := l.failures.Load(p.GetId())
	if !ok {
		return nil
	}
	return []Finding{
		{"login", false, fmt.Sprintf("the last login through this node failed %s ago: %s", l.cfg.Now().Sub(f.at).Round(time.Second), f.reason),
			"fix the problem and sign in again; a successful login clears this finding"},
	}
}

// checkRolesClaim returns a finding if the last login on this node had no roles claim. It is no failure, since some providers leave
// the claim out for a user without roles.
func (l *Broker) checkRolesClaim(p *state.IdentityProvider) []Finding {
	if claim, ok := l.missingRoles.Load(p.GetId()); !ok || claim != p.GetRolesClaim() {
		return nil
	}
	return []Finding{{
		"roles", true, fmt.Sprintf("the last login through this node had no claim %q, so its user got no roles", p.GetRolesClaim()),
		"if that user has roles at the provider, correct roles_claim, or let the provider send this claim",
	}}
}

// CheckEnabled returns a finding if a provider or an issuer is disabled.
func CheckEnabled(isDisabled bool) []Finding {
	if !isDisabled {
		return nil
	}
	return []Finding{{"enabled", false, "none of its tokens is accepted", "enable it"}}
}

func (l *Broker) checkOIDC(ctx context.Context, v *state.View, p *state.IdentityProvider) []Finding {
	data, out := l.read(configurationOf(p), func() (*outbound.Response, error) { return l.fetchDiscovery(ctx, p) })
	if data == nil {
		return out
	}
	d, err := readDiscovery(p, data)
	if err != nil {
		return append(out, Finding{"discovery", false, err.Error(), "give the issuer of an OpenID provider"})
	}
	out = append(out, Finding{"discovery", true, "its issuer matches the registered issuer", ""})
	for _, at := range []string{d.Authorization, d.Token, d.Userinfo} {
		if err := l.cfg.Outbound.Check(at); at != "" && err != nil {
			out = append(out, Finding{"endpoints", false, fmt.Sprintf("%.200q: %v", at, err), "ask its operator"})
		}
	}
	_, set, err := l.keySource(p, d).Download(ctx)
	return slices.Concat(out, l.checkSecret(v, p, d.Token), DescribeKeySet(set, err))
}

// DescribeKeySet reports the result of loading a JWK set. It returns one finding for the set, and then one for
// each key that is skipped.
func DescribeKeySet(set verify.JWKS, err error) []Finding {
	if err != nil {
		return []Finding{{"keys", false, err.Error(), "without keys no token can be checked; ask the issuer's operator"}}
	}
	out := []Finding{{"keys", true, "its keys can be read", ""}}
	for _, key := range set.Skipped {
		out = append(out, Finding{"keys", true, key.Message(), "if the server signs tokens with this key, ask its administrator for another key"})
	}
	for _, warning := range set.Warnings {
		out = append(out, Finding{"keys", true, warning, "tell the server's administrator; other software may refuse this key"})
	}
	return out
}

// checkSecret checks that the provider's client secret was configured for this token endpoint. It returns one
// finding, or none if there is no secret.
func (l *Broker) checkSecret(v *state.View, p *state.IdentityProvider, tokenEndpoint string) []Finding {
	if len(p.GetPrivateKey()) > 0 {
		if _, err := l.openPrivateKey(v, p); err != nil {
			return []Finding{{"private key", false, err.Error(), "send private_key again"}}
		}
		return []Finding{{"private key", true, "it can sign client assertions", "only a login shows whether the provider accepts it"}}
	}
	if p.GetClientSecret() == "" {
		return nil
	}
	if _, err := l.openSecret(v, p, tokenEndpoint); err != nil {
		return []Finding{{"client secret", false, err.Error(), "ask the provider's operator whether the endpoint has moved, then send client_secret again"}}
	}
	return []Finding{{"client secret", true, "it was given for this token endpoint", "only a login shows whether the provider accepts it"}}
}

// read calls fetch, which must be what fills the cache for real requests. It returns the body (nil on failure)
// and diagnostic results: whether the URL was reachable and whether the provider's clock is right.
func (l *Broker) read(at string, fetch func() (*outbound.Response, error)) ([]byte, []Finding) {
	began := l.cfg.Now()
	resp, err := fetch()
	if err != nil {
		return nil, []Finding{{"reach", false, err.Error(), "check the address and any firewalls; a private address must be in outbound_allow"}}
	}

	out := []Finding{{"reach", true, fmt.Sprintf("%s answers", at), ""}}
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		// The Date header has whole seconds and should lie between the request's start and now.
		off := date.Sub(began)
		if off < -providerClockSkew*time.Second || off > providerClockSkew*time.Second+l.cfg.Now().Sub(began) {
			out = append(out, Finding{
				"clock", false, fmt.Sprintf("its clock differs from this node's by %s", off.Round(time.Second)), "set both by NTP; logins fail beyond 60 seconds",
			})
		} else {
			out = append(out, Finding{"clock", true, "its clock is right", ""})
		}
	}
	return resp.Body, out
}

func (l *Broker) checkSAMLProvider(ctx context.Context, p *state.IdentityProvider) (out []Finding) {
	metadata := p.GetMetadata()
	if at := p.GetMetadataUri(); at != "" {
		if metadata, out = l.read(at, func() (*outbound.Response, error) { return l.fetchMetadata(ctx, p) }); metadata == nil {
			return out
		}
	}
	e, err := l.readMetadata(p, metadata)
	if err != nil {
		return append(out, Finding{"metadata", false, err.Error(), "give the metadata of the provider whose entity id is registered"})
	}
	return slices.Concat(out, describeMetadata(p.GetMetadataUri()), l.checkCertificates(e.IDP.Signing, l.cfg.Now()))
}

// describeMetadata reports valid metadata that came from uri, or from the record if uri is "".
func describeMetadata(uri string) []Finding {
	if uri != "" {
		return []Finding{{"metadata", true, "the metadata matches the provider", ""}}
	}
	return []Finding{{
		"metadata", true, "not verified: the keys are a stored copy, and the issuer may have changed its own",
		"give the address of its metadata, so that a change of keys is followed",
	}}
}

// CheckSAMLIssuer checks the metadata and signing certificates of a trusted issuer. fetch downloads its metadata.
func (l *Broker) CheckSAMLIssuer(
	ctx context.Context, v *state.View, i *state.TrustedIssuer,
	fetch func(context.Context, *state.View, *state.TrustedIssuer) (*outbound.Response, error),
) (out []Finding) {
	now := l.cfg.Now()
	certificates := i.GetCertificates()
	if at := i.GetMetadataUri(); at != "" {
		var metadata []byte
		if metadata, out = l.read(at, func() (*outbound.Response, error) { return fetch(ctx, v, i) }); metadata == nil {
			return out
		}
		e, err := saml.ReadMetadata(metadata, i.GetIssuer(), now.Unix())
		switch {
		case err != nil:
			return append(out, Finding{"metadata", false, err.Error(), "give the metadata of the provider whose entity id is registered"})
		case e.IDP == nil:
			return append(out, Finding{
				"metadata", false, "it describes no identity provider", "give the metadata of the provider's IdP role",
			})
		}
		certificates = e.IDP.Signing
	}
	return slices.Concat(out, describeMetadata(i.GetMetadataUri()), l.checkCertificates(certificates, now))
}

// CheckOwnProvider checks the trusted issuer that stands for the tenant's own identity provider.
func CheckOwnProvider(v *state.View, i *state.TrustedIssuer) []Finding {
	isApplication := func(entity string) bool {
		p := v.ServiceProvider(i.GetTenant(), entity)
		return p != nil && !p.GetDisabled()
	}
	out := []Finding{{"keys", true, "it is this tenant's own identity provider, so its SAML keys and its users count", ""}}
	if !slices.ContainsFunc(i.GetAudiences(), isApplication) {
		out = append(out, Finding{"audiences", false, "none is an enabled service provider", "add the entity ID of each application to audiences"})
	}
	if len(i.GetClients()) != 1 && i.GetClientId() == "" && len(i.GetClientMapping()) == 0 {
		out = append(out, Finding{"clients", false, "its assertions belong to no client", "name one client in clients, or each application's in client_mapping"})
	}
	return out
}

// CheckServiceProvider checks a SAML application's metadata, certificates and logout support. The findings
// also state how the application must be configured for this server.
func (l *Broker) CheckServiceProvider(v *state.View, p *state.ServiceProvider) ([]Finding, error) {
	issuer, err := l.cfg.Issuer(v, p.GetTenant())
	if err != nil {
		return nil, err
	}

	now := l.cfg.Now()
	e, err := saml.ReadMetadata(p.GetMetadata(), p.GetEntityId(), now.Unix())
	if err != nil || e.SP == nil {
		return []Finding{
			{"metadata", false, fmt.Sprintf("its metadata is no longer valid: %v", err), "send its current metadata"},
		}, nil
	}

	out := []Finding{{"metadata", true, "the stored metadata is valid, but was not compared with the application", "send it again whenever the application changes its keys or addresses"}}
	if len(e.SP.Signing) == 0 {
		out = append(out, Finding{
			"certificate", !p.GetSignedRequests() && !e.SP.SignedRequests,
			"it has no signing certificate, so it can't request or confirm a logout", "turn on signing there, and send its new metadata",
		})
	} else {
		out = append(out, l.checkCertificates(e.SP.Signing, now)...)
	}
	if p.GetEncrypt() {
		sealed := encryptionKey(e.SP.Encryption, now.Unix()) != nil
		out = append(out, Finding{"encryption", sealed, "responses to it are encrypted, which needs a certificate with an RSA key", ""})
	}

	logout := Finding{"logout", true, "it is notified when its users sign out", ""}
	if _, ok := saml.FindEndpoint(e.SP.SLO, saml.BindingRedirect); !ok {
		if _, ok := saml.FindEndpoint(e.SP.SLO, saml.BindingPost); !ok {
			logout.Detail = "it accepts no logout requests by redirect or POST: users who sign out here stay signed in there"
			logout.Fix = "turn single logout on there, and send its new metadata"
		}
	}

	return append(out, logout, Finding{
		"registration", true,
		fmt.Sprintf("the application must know this server as %s, and send users to %s", issuer+saml.MetadataPath, issuer+SSOPath),
		fmt.Sprintf("give it the metadata at %s", issuer+saml.MetadataPath),
	}), nil
}

// checkCertificates reports the dates of a SAML partner's certificates. An expired certificate is only a
// warning, because its key stays trusted.
func (l *Broker) checkCertificates(all [][]byte, now time.Time) (out []Finding) {
	for _, der := range all {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			continue // it was validated before it was stored
		}

		name := fmt.Sprintf("the certificate %.100q", c.Subject)
		switch {
		case now.After(c.NotAfter):
			out = append(out, Finding{
				"certificate", true, fmt.Sprintf("%s has expired on %s", name, c.NotAfter.UTC().Format(time.DateOnly)),
				"its key is still accepted; ask the partner for a new certificate, and remove this one if the key is no longer used",
			})
		case now.Before(c.NotBefore):
			out = append(out, Finding{
				"certificate", true, fmt.Sprintf("%s is valid from %s", name, c.NotBefore.UTC().Format(time.DateOnly)), "",
			})
		case now.Add(expiryWarning).After(c.NotAfter):
			out = append(out, Finding{
				"certificate", true, fmt.Sprintf("%s expires on %s", name, c.NotAfter.UTC().Format(time.DateOnly)),
				"ask the provider for its next one now",
			})
		default:
			out = append(out, Finding{
				"certificate", true, fmt.Sprintf("%s is valid until %s", name, c.NotAfter.UTC().Format(time.DateOnly)), "",
			})
		}
	}

	if len(out) == 0 {
		out = append(out, Finding{
			"certificates", false, "it has no signing certificate, so all its signatures are rejected", "register the provider's new certificate, or its metadata by address",
		})
	}
	return out
}
