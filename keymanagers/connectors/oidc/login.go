package oidc

import (
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

const (
	// mutualTLS is the Login.Method of a client that its certificate proves (RFC 8705 §2).
	mutualTLS = "tls_client_auth"
	// CertifiedUser is the Login.Method of a user who is named in UserHeader, and for whom the client certificate vouches.
	CertifiedUser = "certified user"
	UserHeader    = "WSO2-Identity-User"
)

// OwnLogin returns Keyraft's own client at a server, from the connection fields with the names id and secret. It proves
// itself by the first of these that the connection has: a private key, a secret, a client certificate.
func OwnLogin(cfg keymanagers.Config, id, secret string) Login {
	l := Login{ID: cfg.Settings.Get(id), Secret: seal.Secret(cfg.Settings.Get(secret)), Method: cfg.Settings.Get("token_endpoint_auth_method")}
	l.Key, _ = cfg.Settings.PrivateKey() // it was checked when it was saved
	if l.Secret == "" && cfg.HasCertificate {
		l.Method = mutualTLS
	}
	return l
}

// RequireProof returns a *validation.FieldError for the connection field secret if l has nothing to prove itself with.
func (l Login) RequireProof(secret string) error {
	if l.Secret == "" && l.Key == nil && l.Method != mutualTLS {
		return validation.Errorf("connection."+secret, "the client's secret is needed, or its private_key")
	}
	return nil
}
