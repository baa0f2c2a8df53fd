package clients

import (
	"context"
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// isCertRegistered reports whether cert is listed in the client's jwks or at its jwks_uri
// (RFC 8705 §2.2). A different certificate for the same key does not match.
func (a *Authenticator) isCertRegistered(ctx context.Context, c *state.Client, cert *x509.Certificate) (bool, error) {
	if c.GetJwksUri() == "" {
		found, err := jwksHasCert(c.GetJwks(), cert)
		if err != nil {
			return false, fmt.Errorf("stored keys of client %q: %w", c.GetId(), err)
		}
		return found, nil
	}
	holds := func(document []byte) bool {
		found, err := jwksHasCert(document, cert)
		return err == nil && found
	}
	document, err := a.fetchJWKS(ctx, c, holds)
	if errors.Is(err, verify.ErrNoSet) {
		return false, nil // the cause is in the server log
	}
	return err == nil && holds(document), err
}

// jwksHasCert reports whether cert is the leaf certificate of a key in the JWK set.
func jwksHasCert(jwks []byte, cert *x509.Certificate) (bool, error) {
	set, err := decodeJWKSet(jwks)
	if err != nil {
		return false, err
	}
	for _, k := range set.Keys {
		if len(k.Chain) == 0 {
			continue
		}
		der, err := base64.StdEncoding.DecodeString(k.Chain[0])
		if err == nil && subtle.ConstantTimeCompare(der, cert.Raw) == 1 {
			return true, nil
		}
	}
	return false, nil
}

// checkCertificates validates the x5c certificates in jwks. self_signed_tls_client_auth requires a
// certificate or a jwks_uri.
func (r *Registration) checkCertificates() error {
	found := false
	for i, k := range r.jwkSet().Keys {
		if len(k.Chain) == 0 {
			continue
		}
		der, err := base64.StdEncoding.DecodeString(k.Chain[0])
		if err == nil {
			_, err = x509.ParseCertificate(der)
		}
		if err != nil {
			return fieldErrorf("jwks", "x5c of key %d does not begin with a certificate in base64 (RFC 7517 §4.7)", i+1)
		}
		found = true
	}
	if !found && r.JWKSURI == "" && r.AuthMethod == string(oauth.AuthSelfSignedTLS) {
		return fieldErrorf("jwks", "self_signed_tls_client_auth needs a key with the certificate in x5c, or a jwks_uri that provides one")
	}
	return nil
}
