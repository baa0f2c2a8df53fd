package federation

import (
	"cmp"
	"context"
	"crypto/x509"
	"net/http"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/l10n"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/verify"
)

// Finding is the result of one step of a configuration check, written for an administrator.
type Finding struct {
	Step   l10n.Text `json:"step"`
	OK     bool      `json:"ok"`
	Detail l10n.Text `json:"detail"`
	Fix    l10n.Text `json:"fix,omitzero"`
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
		out := append(l.CheckSAML(ctx, p.GetIssuer(), p.GetMetadataUri(), p.GetMetadata(), nil), l.lastLogin(p)...)
		metadataURL := oauth.EndpointURL(issuer, saml.MetadataPath)
		return append(out, Finding{
			l10n.New("registration"), true,
			l10n.Format("the provider must know this server as %s, and send its responses to %s", metadataURL, oauth.EndpointURL(issuer, ConsumerPath)),
			l10n.Format("give it the metadata at %s", metadataURL),
		}), nil
	}
	out := append(l.checkOIDC(ctx, v, p), l.lastLogin(p)...)
	return append(out, Finding{
		l10n.New("registration"), true,
		l10n.Format("the provider must have the client %q with the redirect URI %s", p.GetClientId(), oauth.EndpointURL(issuer, CallbackPath)+p.GetName()),
		l10n.New("sign in through this provider once to test the client and its secret"),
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
		{l10n.New("login"), false, l10n.Format("the last login through this node failed %s ago: %s", l.cfg.Now().Sub(f.at).Round(time.Second), f.reason),
			l10n.New("fix the problem and sign in again; a successful login clears this finding")},
	}
}

func (l *Broker) checkOIDC(ctx context.Context, v *state.View, p *state.IdentityProvider) []Finding {
	at := strings.TrimSuffix(p.GetIssuer(), "/") + "/.well-known/openid-configuration"
	data, out := l.read(ctx, at)
	if data == nil {
		return out
	}
	d := new(discovery)
	switch err := outbound.DecodeDocument(data, d); {
	case err != nil:
		return append(out, Finding{
			l10n.New("discovery"), false, l10n.FromError(outbound.Explain(at, err)), l10n.New("give the issuer of an OpenID provider"),
		})
	case d.Issuer != p.GetIssuer():
		return append(out, Finding{
			l10n.New("discovery"), false, l10n.Format("its issuer is %.200q", d.Issuer), l10n.New("register it under exactly that issuer"),
		})
	case d.Authorization == "" || d.Token == "" || d.JWKS == "":
		return append(out, Finding{l10n.New("discovery"), false, l10n.New("authorization_endpoint, token_endpoint or jwks_uri is missing"), l10n.New("ask its operator")})
	}
	out = append(out, Finding{l10n.New("discovery"), true, l10n.New("its issuer matches the registered issuer"), l10n.Text{}})
	out = append(out, l.checkSecret(v, p, d.Token)...)
	return append(out, l.CheckKeySet(ctx, d.JWKS, nil)...)
}

// CheckKeySet checks the JWK set at url, or the given document if url is empty. It returns one finding for the
// set, and one for each key that is skipped.
func (l *Broker) CheckKeySet(ctx context.Context, url string, document []byte) []Finding {
	var set verify.JWKS
	var err error
	if url != "" {
		document, err = l.cfg.Outbound.Get(ctx, url, maxResponse)
	}
	if err == nil {
		set, err = verify.ReadJWKS(document)
	}
	if err != nil {
		return []Finding{
			{l10n.New("keys"), false, l10n.FromError(outbound.Explain(cmp.Or(url, "jwks"), err)), l10n.New("without keys no token can be checked; ask the issuer's operator")},
		}
	}
	out := []Finding{{l10n.New("keys"), true, l10n.New("its keys can be read"), l10n.Text{}}}
	for _, key := range set.Skipped {
		out = append(out, Finding{l10n.New("keys"), true, key.Message(), l10n.New("if the server signs tokens with this key, ask its administrator for another key")})
	}
	return out
}

// checkSecret checks that the provider's client secret was configured for this token endpoint. It returns one
// finding, or none if there is no secret.
func (l *Broker) checkSecret(v *state.View, p *state.IdentityProvider, tokenEndpoint string) []Finding {
	if p.GetClientSecret() == "" {
		return nil
	}
	if _, err := l.openSecret(v, p, tokenEndpoint); err != nil {
		return []Finding{{l10n.New("client secret"), false, l10n.FromError(err), l10n.New("ask the provider's operator whether the endpoint has moved, then send client_secret again")}}
	}
	return []Finding{{l10n.New("client secret"), true, l10n.New("it was given for this token endpoint"), l10n.Text{}}}
}

// read fetches a document from an identity provider, bypassing the cache. It returns the body (nil on
// failure) and diagnostic results: whether the URL was reachable and whether the provider's clock is right.
func (l *Broker) read(ctx context.Context, at string) ([]byte, []Finding) {
	began := l.cfg.Now()
	resp, err := l.cfg.Outbound.Call(ctx, outbound.Request{Method: http.MethodGet, URL: at, Limit: saml.MaxMetadata})
	switch {
	case err != nil:
		return nil, []Finding{{l10n.New("reach"), false, l10n.Format("%s: %v", at, err), l10n.New("check the address and any firewalls; a private address must be in outbound_allow")}}
	case resp.Status != http.StatusOK:
		return nil, []Finding{{l10n.New("reach"), false, l10n.Format("%s answers %d", at, resp.Status), l10n.New("look at the address; redirects are not followed")}}
	}
	out := []Finding{{l10n.New("reach"), true, l10n.Format("%s answers", at), l10n.Text{}}}
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		// The Date header has whole seconds and should lie between the request's start and now.
		off := date.Sub(began)
		if off < -providerClockSkew*time.Second || off > providerClockSkew*time.Second+l.cfg.Now().Sub(began) {
			out = append(out, Finding{
				l10n.New("clock"), false, l10n.Format("its clock differs from this node's by %s", off.Round(time.Second)), l10n.New("set both by NTP; logins fail beyond 60 seconds"),
			})
		} else {
			out = append(out, Finding{l10n.New("clock"), true, l10n.New("its clock is right"), l10n.Text{}})
		}
	}
	return resp.Body, out
}

// CheckSAML checks a SAML issuer's metadata and signing certificates. If uri is set, it downloads the
// metadata from there. The certificates argument is used only if there is no metadata.
func (l *Broker) CheckSAML(ctx context.Context, issuer, uri string, metadata []byte, certificates [][]byte) []Finding {
	var out []Finding
	if uri != "" {
		if metadata, out = l.read(ctx, uri); metadata == nil {
			return out
		}
	}
	now := l.cfg.Now()
	if metadata != nil {
		e, err := saml.ReadMetadata(metadata, issuer, now.Unix())
		switch {
		case err != nil:
			return append(out, Finding{l10n.New("metadata"), false, l10n.FromError(err), l10n.New("give the metadata of the provider whose entity id is registered")})
		case e.IDP == nil:
			return append(out, Finding{
				l10n.New("metadata"), false, l10n.New("it describes no identity provider"), l10n.New("give the metadata of the provider's IdP role"),
			})
		}
		out = append(out, Finding{l10n.New("metadata"), true, l10n.New("the metadata matches the provider"), l10n.Text{}})
		certificates = e.IDP.Signing
	}
	return append(out, l.checkCertificates(certificates, now)...)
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
			{l10n.New("metadata"), false, l10n.Format("its metadata is no longer valid: %v", err), l10n.New("send its current metadata")},
		}, nil
	}
	out := []Finding{{l10n.New("metadata"), true, l10n.New("the metadata matches the application"), l10n.Text{}}}
	if len(e.SP.Signing) == 0 {
		out = append(out, Finding{
			l10n.New("certificate"), !p.GetSignedRequests() && !e.SP.SignedRequests,
			l10n.New("it has no signing certificate, so it can't request or confirm a logout"), l10n.New("turn on signing there, and send its new metadata"),
		})
	} else {
		out = append(out, l.checkCertificates(e.SP.Signing, now)...)
	}
	if p.GetEncrypt() {
		sealed := encryptionKey(e.SP.Encryption, now.Unix()) != nil
		out = append(out, Finding{l10n.New("encryption"), sealed, l10n.New("responses to it are encrypted, which needs a certificate with an RSA key"), l10n.Text{}})
	}
	logout := Finding{l10n.New("logout"), true, l10n.New("it is notified when its users sign out"), l10n.Text{}}
	if _, ok := saml.FindEndpoint(e.SP.SLO, saml.BindingRedirect); !ok {
		if _, ok := saml.FindEndpoint(e.SP.SLO, saml.BindingPost); !ok {
			logout.Detail, logout.Fix = l10n.New("it accepts no logout requests by redirect or POST: users who sign out here stay signed in there"), l10n.New("turn single logout on there, and send its new metadata")
		}
	}
	return append(out, logout, Finding{
		l10n.New("registration"), true,
		l10n.Format("the application must know this server as %s, and send users to %s", issuer+saml.MetadataPath, issuer+SSOPath),
		l10n.Format("give it the metadata at %s", issuer+saml.MetadataPath),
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
		name := l10n.Format("the certificate %.100q", c.Subject)
		switch {
		case now.After(c.NotAfter):
			out = append(out, Finding{
				l10n.New("certificate"), true, l10n.Format("%s has expired on %s", name, c.NotAfter.UTC().Format(time.DateOnly)),
				l10n.New("its key is still accepted; ask the partner for a new certificate, and remove this one if the key is no longer used"),
			})
		case now.Before(c.NotBefore):
			out = append(out, Finding{
				l10n.New("certificate"), true, l10n.Format("%s is valid from %s", name, c.NotBefore.UTC().Format(time.DateOnly)), l10n.Text{},
			})
		case now.Add(expiryWarning).After(c.NotAfter):
			out = append(out, Finding{
				l10n.New("certificate"), true, l10n.Format("%s expires on %s", name, c.NotAfter.UTC().Format(time.DateOnly)),
				l10n.New("ask the provider for its next one now"),
			})
		default:
			out = append(out, Finding{
				l10n.New("certificate"), true, l10n.Format("%s is valid until %s", name, c.NotAfter.UTC().Format(time.DateOnly)), l10n.Text{},
			})
		}
	}
	if len(out) == 0 {
		out = append(out, Finding{
			l10n.New("certificates"), false, l10n.New("it has no signing certificate, so all its signatures are rejected"), l10n.New("register the provider's new certificate, or its metadata by address"),
		})
	}
	return out
}
