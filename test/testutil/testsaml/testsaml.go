// Package testsaml provides a fake SAML identity or service provider, whose messages tests can customize.
package testsaml

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/testkey"
)

// Server is a fake SAML entity with an ID and a signing key.
type Server struct {
	*saml.Signer
	ID string
}

// New creates a Server with the given entity ID and a certificate that is valid for an hour.
func New(t testing.TB, id string) *Server {
	t.Helper()
	key, err := testkey.GenerateRSA(2048)
	require.NoError(t, err)
	s := &Server{&saml.Signer{Key: key}, id}
	s.RenewCertificate(t, time.Now().Add(time.Hour))
	return s
}

// RenewCertificate creates a new self-signed certificate for the same key, which expires at until.
func (s *Server) RenewCertificate(t testing.TB, until time.Time) {
	t.Helper()
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: s.ID}, NotBefore: until.Add(-2 * time.Hour), NotAfter: until,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &s.Key.PublicKey, s.Key)
	require.NoError(t, err)
	s.Certificate = der
}

// MetadataAsSP returns the server's service provider metadata. signed declares that it signs requests. logout
// lists its logout bindings, and the default is HTTP-Redirect.
func (s *Server) MetadataAsSP(t testing.TB, signed bool, logout ...string) string {
	t.Helper()
	slo := []saml.Endpoint{{Binding: saml.BindingRedirect, Location: s.ID + "/slo"}}
	if len(logout) > 0 {
		slo = nil
	}
	for _, binding := range logout {
		slo = append(slo, saml.Endpoint{Binding: binding, Location: s.ID + "/slo"})
	}
	return write(t, &saml.Entity{ID: s.ID, SP: &saml.Role{
		Signing: [][]byte{s.Certificate}, SignedRequests: signed, SLO: slo,
		Consumers: []saml.Endpoint{
			{Binding: saml.BindingPost, Location: s.ID + "/acs"}, {Binding: saml.BindingPost, Location: s.ID + "/other", Index: 1},
		},
	}})
}

// LoginURL returns a redirect URL with an AuthnRequest from this service provider.
func (s *Server) LoginURL(t testing.TB) string {
	t.Helper()
	return s.redirectURL(t, "/saml/sso", &saml.AuthnRequest{ID: saml.NewID(), Issuer: s.ID, Now: time.Now().Unix()})
}

// LogoutURL returns a redirect URL with a LogoutRequest for the named user.
func (s *Server) LogoutURL(t testing.TB, name string) string {
	t.Helper()
	request := &saml.LogoutRequest{ID: saml.NewID(), Issuer: s.ID, Now: time.Now().Unix(), Subject: saml.Name{Value: name}}
	return s.redirectURL(t, "/saml/slo", request)
}

func (s *Server) redirectURL(t testing.TB, path string, m saml.Sendable) string {
	t.Helper()
	to, err := s.RedirectURL(path, "SAMLRequest", m, "r")
	require.NoError(t, err)
	return to
}

// MetadataAsIDP returns the server's identity provider metadata, with only the HTTP-POST binding for logout.
func (s *Server) MetadataAsIDP(t testing.TB) string {
	t.Helper()
	return write(t, &saml.Entity{ID: s.ID, IDP: &saml.Role{
		Signing: [][]byte{s.Certificate},
		SSO:     []saml.Endpoint{{Binding: saml.BindingRedirect, Location: s.ID + "/sso"}},
		SLO:     []saml.Endpoint{{Binding: saml.BindingPost, Location: s.ID + "/slo"}},
	}})
}

func write(t testing.TB, e *saml.Entity) string {
	t.Helper()
	data, err := saml.WriteMetadata(e)
	require.NoError(t, err)
	return string(data)
}

// NewGrant returns valid assertion data for the user ada, in response to the given request ID from the
// Keyraft server at issuer.
func (s *Server) NewGrant(issuer, request string) *saml.Grant {
	now := time.Now().Unix()
	return &saml.Grant{
		Issuer: s.ID, Audience: issuer + saml.MetadataPath, Recipient: issuer + "/saml/acs", InResponseTo: request,
		Subject: saml.Name{Value: "ada", Format: saml.NamePersistent}, Now: now, Life: 300,
		Login: saml.Login{At: now, Session: "s", Class: "urn:oasis:names:tc:SAML:2.0:ac:classes:Password"},
	}
}

// EncodeResponse returns a signed SAML response with the content in g, in base64 as a browser would post it.
func (s *Server) EncodeResponse(t testing.TB, g *saml.Grant) string {
	t.Helper()
	data, err := s.SignResponse(g, nil)
	require.NoError(t, err)
	return base64.StdEncoding.EncodeToString(data)
}
