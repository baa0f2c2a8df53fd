package clients

import (
	"context"
	"crypto/x509"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/clientcert"
	"github.com/keyraft/keyraft/internal/oauth"
)

// CertThumbprint returns the x5t#S256 of a certificate (RFC 8705 §3.1), or "" if cert is nil.
func CertThumbprint(cert *x509.Certificate) string {
	if cert == nil {
		return ""
	}
	return clientcert.Thumbprint(cert.Raw)
}

// verifyCertificate reports whether the request's TLS certificate authenticates the client. It also returns
// false if the client is not registered for an mTLS authentication method.
func (a *Authenticator) verifyCertificate(ctx context.Context, v *state.View, client *state.Client, r *Request) (bool, error) {
	now := a.cfg.Now()
	if clock := time.UnixMilli(v.Clock()); clock.After(now) {
		now = clock
	}
	switch oauth.AuthMethod(client.GetAuthMethod()) {
	case oauth.AuthTLS:
		return a.hasTrustedChain(r, now) && certMatchesClient(client, r.Certificate), nil
	case oauth.AuthSelfSignedTLS:
		return a.isCertRegistered(ctx, client, r.Certificate, now)
	}
	return false, nil
}

// hasTrustedChain reports whether the request's certificate chains to a currently trusted CA.
func (a *Authenticator) hasTrustedChain(r *Request, now time.Time) bool {
	return a.cfg.ClientCAs != nil && clientcert.IsTrusted(r.Certificate, r.Intermediates, a.cfg.ClientCAs(), now)
}

// certMatchesClient reports whether cert has the client's registered subject DN or SAN (RFC 8705 §2.1.2). A
// common name never substitutes for a SAN.
func certMatchesClient(c *state.Client, cert *x509.Certificate) bool {
	switch {
	case c.GetTlsSubjectDn() != "":
		want, ok := parseDN(c.GetTlsSubjectDn())
		have, ok2 := subjectDN(cert.RawSubject)
		return ok && ok2 && sameDN(want, have)
	case c.GetTlsSanDns() != "":
		return slices.ContainsFunc(cert.DNSNames, func(s string) bool { return strings.EqualFold(s, c.GetTlsSanDns()) })
	case c.GetTlsSanUri() != "":
		for _, u := range cert.URIs {
			if u.String() == c.GetTlsSanUri() {
				return true
			}
		}
	case c.GetTlsSanIp() != "":
		want, err := netip.ParseAddr(c.GetTlsSanIp())
		for _, ip := range cert.IPAddresses {
			if have, ok := netip.AddrFromSlice(ip); err == nil && ok && have.Unmap() == want.Unmap() {
				return true
			}
		}
	case c.GetTlsSanEmail() != "":
		return slices.ContainsFunc(cert.EmailAddresses, func(s string) bool { return sameMailbox(s, c.GetTlsSanEmail()) })
	}
	return false
}

// sameMailbox reports whether two email addresses are equal. Only the host is case-insensitive (RFC 5280
// §7.5).
func sameMailbox(a, b string) bool {
	local, host, ok := strings.Cut(a, "@")
	local2, host2, ok2 := strings.Cut(b, "@")
	return ok && ok2 &&
		local == local2 && strings.EqualFold(host, host2)
}
