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

// findCertificateFault says why the request's TLS certificate does not authenticate a client with an mTLS method.
// It returns "" if it does.
func (a *Authenticator) findCertificateFault(ctx context.Context, v *state.View, client *state.Client, r *Request) (string, error) {
	now := a.cfg.Now()
	if clock := time.UnixMilli(v.Clock()); clock.After(now) {
		now = clock
	}
	switch {
	case r.Certificate == nil:
		return "no client certificate has reached this node", nil
	case now.Before(r.Certificate.NotBefore) || now.After(r.Certificate.NotAfter):
		return "the client certificate has expired, or is not valid yet", nil
	case client.GetAuthMethod() == string(oauth.AuthSelfSignedTLS):
		if ok, err := a.isCertRegistered(ctx, client, r.Certificate); !ok {
			return "the client certificate is not among the client's keys", err
		}
	case !a.hasTrustedChain(r, now):
		return "no trusted CA has issued the client certificate for client authentication", nil
	case !certMatchesClient(client, r.Certificate):
		return "the client certificate lacks the registered subject or SAN", nil
	}
	return "", nil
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
		if err != nil {
			return false
		}
		for _, ip := range cert.IPAddresses {
			if have, ok := netip.AddrFromSlice(ip); ok && have.Unmap() == want.Unmap() {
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
