package access

import (
	"crypto/x509"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/clientcert"
)

// CertificateNameHash returns the value stored as the credential hash of a gateway that authenticates by
// certificate. It cannot match the hash of a secret. Host names are case-insensitive, but URIs are not.
func CertificateNameHash(name string) [32]byte {
	if !isURI(name) {
		name = strings.ToLower(name)
	}
	return HashParts("gateway's certificate", name)
}

func isURI(name string) bool { return strings.Contains(name, "://") }

const maxCertificateName = 255 // bytes

// ValidCertificateName reports whether name is a host name or a URI such as spiffe://example.org/edge.
func ValidCertificateName(name string) bool {
	if name == "" || len(name) > maxCertificateName {
		return false
	}

	if isURI(name) {
		u, err := url.Parse(name)
		if err != nil || u.String() != name {
			return false
		}
		return u.Host != "" && u.Host == strings.ToLower(u.Host) && u.User == nil && u.Fragment == ""
	}

	for label := range strings.SplitSeq(name, ".") {
		if label == "" || strings.Trim(label, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_") != "" {
			return false
		}
	}
	return true
}

// GatewayByCertificate returns the gateway registered for a DNS or URI name in cert. It returns nil if there
// is none or cert does not verify against roots. A DNS name never matches a URI, because a CA may validate
// only one of the two kinds.
func GatewayByCertificate(
	v *state.View, cert *x509.Certificate, intermediates []*x509.Certificate, roots *x509.CertPool, now time.Time,
) *state.Gateway {
	if !clientcert.IsTrusted(cert, intermediates, roots, now) {
		return nil
	}
	names := slices.DeleteFunc(slices.Clone(cert.DNSNames), isURI)
	for _, u := range cert.URIs {
		if name := u.String(); isURI(name) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		if g := v.GatewayByCredential(CertificateNameHash(name)); g != nil {
			return g
		}
	}
	return nil
}
