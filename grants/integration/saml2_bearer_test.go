package integration

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"math/big"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

const samlBearer = "urn:ietf:params:oauth:grant-type:saml2-bearer"

// samlKeys signs the test identity provider's assertions. otherKeys is its next key, or an attacker's key.
var samlKeys, otherKeys = sync.OnceValue(newSAMLKeys), sync.OnceValue(newSAMLKeys)

func newSAMLKeys() *saml.Signer {
	key, err := testkey.GenerateRSA(2048)
	if err != nil {
		panic(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "idp"}, NotBefore: time.Unix(1, 0), NotAfter: time.Unix(1<<33, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		panic(err)
	}
	return &saml.Signer{Key: key, Certificate: der}
}

// trustSAML configures the trusted issuer as a SAML issuer.
func (w *testEnv) trustSAML(change func(*state.TrustedIssuer)) {
	w.t.Helper()
	w.putTrustedIssuer(func(i *state.TrustedIssuer) {
		i.Kind = "saml"
		i.Jwks = nil
		i.TokenExchange = false
		i.Certificates = [][]byte{samlKeys().Certificate}
		change(i)
	})
}

func (w *testEnv) samlGrant(changes ...func(*saml.Grant)) *saml.Grant {
	g := &saml.Grant{
		Issuer: w.idp.issuer, Audience: testnode.Issuer, Recipient: testnode.Issuer + "/oauth2/token",
		Subject: saml.Name{Value: "alice"}, Now: w.Now().Unix(), Life: 300,
		Attributes: []saml.Attribute{
			{Name: "urn:oid:2.5.4.11", Friendly: "ou", Values: []string{"sales"}},
			{Name: "http://wso2.org/claims/role", Values: []string{"buyer, admin"}},
		},
	}
	for _, change := range changes {
		change(g)
	}
	return g
}

// samlAssertion returns a valid assertion for alice, encoded as a form parameter.
func (w *testEnv) samlAssertion(changes ...func(*saml.Grant)) string {
	w.t.Helper()
	return base64.RawURLEncoding.EncodeToString(must(samlKeys().SignAssertion(w.samlGrant(changes...)))(w.t))
}

func (w *testEnv) requestSAMLBearer(assertion string, pairs ...string) (*grants.Response, error) {
	return w.requestToken("app", samlBearer, append([]string{"assertion", assertion}, pairs...)...)
}

// TestSAMLAssertionGivesOneToken tests the SAML bearer grant (RFC 7522 §2.1) and that an assertion is accepted only
// once.
func TestSAMLAssertionGivesOneToken(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.trustSAML(func(i *state.TrustedIssuer) {
		i.ClaimMapping = []*state.ClaimMapping{{Remote: "urn:oid:2.5.4.11", Local: "department"}, {Remote: "ou", Local: "unit"}}
	})
	assertion := w.samlAssertion()
	out, err := w.requestSAMLBearer(assertion, "scope", "read", "resource", api)
	c := w.expectClaims(out, err)
	assert.Equal(t, "u1", c["sub"])
	assert.Equal(t, "read", c["scope"])
	assert.Equal(t, api, c["aud"])
	assert.Equal(t, "sales", c["department"])
	assert.Equal(t, "sales", c["unit"])
	assert.Empty(t, out.Refresh, "RFC 7521 §4.1: an assertion gave a refresh token")

	_, err = w.requestSAMLBearer(assertion, "scope", "read")
	w.expectError("a second use", nil, err, oauth.InvalidGrant)
	w.createClient("other", func(*clients.Registration) {})
	_, err = w.requestToken("other", samlBearer, "assertion", assertion)
	w.expectError("a second use by another client", nil, err, oauth.InvalidGrant)

	// A whole response works too, plain or encrypted, and so does the token endpoint as the audience.
	response := must(samlKeys().SignResponse(w.samlGrant(), nil))(t)
	w.expectClaims(w.requestSAMLBearer(base64.RawURLEncoding.EncodeToString(response)))
	response = must(samlKeys().SignResponse(w.samlGrant(), &samlKeys().Key.PublicKey))(t)
	w.expectClaims(w.requestSAMLBearer(base64.RawURLEncoding.EncodeToString(response)))
	w.expectClaims(w.requestSAMLBearer(w.samlAssertion(func(g *saml.Grant) { g.Audience = testnode.Issuer + "/oauth2/token" })))
}

// TestSAMLRolesGrantScopesButNeverAdmin checks that an issuer's roles grant scopes, but that a matching role name never grants admin
// access.
func TestSAMLRolesGrantScopesButNeverAdmin(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(r *clients.Registration) { r.Scope = "read buy keyraft:admin" })
	w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "buyer"}})
	w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "admin"}})
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "buy", Roles: []string{"buyer"}}})
	asOutsider := func(g *saml.Grant) { g.Subject.Value = "somebody@idp" }
	requestScope := func(scope string) (*grants.Response, error) {
		return w.requestSAMLBearer(w.samlAssertion(asOutsider), "scope", scope)
	}

	w.trustSAML(func(i *state.TrustedIssuer) { i.MapToUser = false })
	_, err := requestScope("buy")
	w.expectError("without roles_claim", nil, err, oauth.InvalidScope)

	w.trustSAML(func(i *state.TrustedIssuer) { i.RolesClaim = "http://wso2.org/claims/role" })
	c := w.expectClaims(requestScope("buy"))
	assert.Equal(t, "buy", c["scope"])
	assert.Equal(t, "somebody@idp", c["sub"])
	_, err = requestScope("keyraft:admin")
	w.expectError("an administrator by name", nil, err, oauth.InvalidScope)

	binding := w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "keyraft:admin", Roles: []string{"buyer"}}})
	_, err = requestScope("keyraft:admin")
	w.expectError("an administrator by a role that the issuer gives by itself", nil, err, oauth.InvalidScope)

	w.trustSAML(func(i *state.TrustedIssuer) { i.RoleMapping = []*state.ClaimMapping{{Remote: "buyer", Local: "buyer"}} })
	w.expectClaims(requestScope("keyraft:admin"))

	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "keyraft:admin"}, Expect: binding.Generation})
	w.MustPropose(t, &command.DeleteScope{Tenant: "default", Name: "keyraft:admin"})
	w.trustSAML(func(i *state.TrustedIssuer) { i.RoleMapping = []*state.ClaimMapping{{Remote: "buyer", Local: "admin"}} })
	_, err = requestScope("buy")
	w.expectError("a role that is mapped to another", nil, err, oauth.InvalidScope)
	w.expectClaims(requestScope("keyraft:admin"))
}

// TestSAMLNeedsNoNameIDOrCurrentCertificate checks an assertion without a NameID and an issuer whose
// certificate has expired.
func TestSAMLNeedsNoNameIDOrCurrentCertificate(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	key := samlKeys().Key
	c := &x509.Certificate{SerialNumber: big.NewInt(2), NotBefore: time.Unix(1, 0), NotAfter: time.Unix(2, 0)}
	expiredCert, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	require.NoError(t, err)
	w.trustSAML(func(i *state.TrustedIssuer) { i.Certificates = [][]byte{expiredCert} })
	w.expectClaims(w.requestSAMLBearer(w.samlAssertion()))

	dropNameID := func(g *saml.Grant) {
		g.Subject = saml.Name{}
		g.Attributes = []saml.Attribute{{Name: "uid", Values: []string{"alice"}}, {Name: "sub", Values: []string{"alice"}}}
	}
	_, err = w.requestSAMLBearer(w.samlAssertion(dropNameID))
	w.expectError("neither a NameID nor subject_claim", nil, err, oauth.InvalidGrant)
	w.trustSAML(func(i *state.TrustedIssuer) { i.SubjectClaim = "uid" })
	assert.Equal(t, "u1", w.expectClaims(w.requestSAMLBearer(w.samlAssertion(dropNameID)))["sub"])
}

// TestBothSAMLCertificatesWorkDuringRollover checks that both certificates are valid while an issuer's metadata publishes both.
func TestBothSAMLCertificatesWorkDuringRollover(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.trustSAML(func(i *state.TrustedIssuer) { i.Certificates, i.MetadataUri = nil, "https://idp.example/metadata" })
	metadata := func(signers ...*saml.Signer) []byte {
		keys := ""
		for _, s := range signers {
			keys += "<KeyDescriptor use=\"signing\"><ds:KeyInfo xmlns:ds=\"http://www.w3.org/2000/09/xmldsig#\"><ds:X509Data><ds:X509Certificate>" + base64.StdEncoding.EncodeToString(s.Certificate) + "</ds:X509Certificate></ds:X509Data></ds:KeyInfo></KeyDescriptor>"
		}
		return []byte(`<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="` + w.idp.issuer + `"><IDPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">` + keys + `</IDPSSODescriptor></EntityDescriptor>`)
	}

	var published atomic.Pointer[[]byte]
	publish := func(signers ...*saml.Signer) { m := metadata(signers...); published.Store(&m) }
	w.fetched = func(string) ([]byte, error) {
		if p := published.Load(); p != nil {
			return *p, nil
		}
		return nil, errors.New("down")
	}
	requestSignedBy := func(s *saml.Signer) (*grants.Response, error) {
		return w.requestSAMLBearer(base64.RawURLEncoding.EncodeToString(must(s.SignAssertion(w.samlGrant()))(t)))
	}

	_, err := requestSignedBy(samlKeys())
	w.expectError("before the metadata was fetched", nil, err, oauth.TemporarilyUnavailable)

	publish(samlKeys())
	w.AdvanceClock(time.Minute)
	w.expectClaims(requestSignedBy(samlKeys()))

	publish(samlKeys(), otherKeys())
	_, err = requestSignedBy(otherKeys())
	w.expectError("the next certificate, too soon after the last fetch", nil, err, oauth.InvalidGrant)

	w.AdvanceClock(time.Minute)
	w.expectClaims(requestSignedBy(otherKeys()))
	w.expectClaims(requestSignedBy(samlKeys()))

	publish(otherKeys())
	w.AdvanceClock(11 * time.Minute)
	_, err = requestSignedBy(samlKeys())
	w.expectError("a certificate that was withdrawn", nil, err, oauth.InvalidGrant)
}

// TestSAMLAssertionComesInAnyBase64 covers WSO2's SSO agent, which sends standard base64, MSAL Java 1.30, which pads,
// and curl -d, which leaves plus signs unescaped. No other form makes a used assertion new.
func TestSAMLAssertionComesInAnyBase64(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.trustSAML(func(*state.TrustedIssuer) {})
	standard := base64.StdEncoding.EncodeToString
	for name, encode := range map[string]func([]byte) string{
		"standard": standard, "padded": base64.URLEncoding.EncodeToString,
		"lines":             func(raw []byte) string { return standard(raw)[:76] + "\r\n" + standard(raw)[76:] + "\n" },
		"unescaped":         func(raw []byte) string { return strings.ReplaceAll(standard(raw), "+", " ") },
		"a byte order mark": func(raw []byte) string { return standard(append([]byte("\ufeff"), raw...)) },
	} {
		for spaces := range 3 {
			raw := append(must(samlKeys().SignAssertion(w.samlGrant()))(t), strings.Repeat(" ", spaces)...)
			_, err := w.requestSAMLBearer(encode(raw))
			require.NoError(t, err, name)
			_, err = w.requestSAMLBearer(base64.RawURLEncoding.EncodeToString(raw))
			assert.ErrorContains(t, err, "used before", name)
		}
	}
}

// TestLoginAssertionIsOnlyForItsApplicationsClient uses assertions that an outside provider has sent to applications.
func TestLoginAssertionIsOnlyForItsApplicationsClient(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.createClient("other", func(*clients.Registration) {})
	const formerEndpoint = "https://wso2.example:9443/oauth2/token"
	audiences := []string{"urn:wiki", "https://wiki.example/acs", "urn:shop", "https://shop.example/acs", formerEndpoint}
	present := func(client, audience, recipient string) error {
		assertion := w.samlAssertion(func(g *saml.Grant) { g.Audience, g.Recipient, g.InResponseTo = audience, recipient, "_1" })
		_, err := w.requestToken(client, samlBearer, "assertion", assertion)
		return err
	}
	w.trustSAML(func(i *state.TrustedIssuer) { i.Audiences = audiences })
	assert.ErrorContains(t, present("app", "urn:wiki", "https://wiki.example/acs"), "has no client here")
	assert.NoError(t, present("other", formerEndpoint, formerEndpoint), "another address of the token endpoint")

	w.trustSAML(func(i *state.TrustedIssuer) { i.Clients = []string{"app", "other"} })
	assert.ErrorContains(t, present("app", "urn:wiki", "https://wiki.example/acs"), "has no client here")

	w.trustSAML(func(i *state.TrustedIssuer) { i.Clients = []string{"app"} })
	assert.NoError(t, present("app", "urn:wiki", "https://wiki.example/acs"))
	assert.ErrorContains(t, present("other", "urn:wiki", "https://wiki.example/acs"), "another client's application")
	assert.ErrorContains(t, present("app", "urn:wiki", "https://evil.example/acs"), "Recipient")
	assert.ErrorContains(t, present("app", "urn:evil", "https://wiki.example/acs"), "audience")

	w.trustSAML(func(i *state.TrustedIssuer) {
		i.Clients = nil
		i.ClientMapping = []*state.ClientRule{{ClientId: "app", BoundClaims: []*state.BoundClaim{{Name: "aud", Patterns: []string{"urn:wiki"}}}}}
	})
	assert.NoError(t, present("app", "urn:wiki", "https://wiki.example/acs"))
	assert.ErrorContains(t, present("app", "urn:shop", "https://shop.example/acs"), "has no client here")
	assert.ErrorContains(t, present("other", "urn:wiki", formerEndpoint), "another client's application")
	posing := w.samlAssertion(func(g *saml.Grant) {
		g.Audience, g.Recipient = "urn:shop", "https://shop.example/acs"
		g.Attributes = []saml.Attribute{{Name: "aud", Values: []string{"urn:wiki"}}}
	})
	_, err := w.requestSAMLBearer(posing)
	assert.ErrorContains(t, err, "has no client here", "an attribute passes for the audience")
}

// TestMissingConsentNamesTheSetting checks that a client without a login page is not sent to one.
func TestMissingConsentNamesTheSetting(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.trustSAML(func(*state.TrustedIssuer) {})
	w.createClient("desk", func(r *clients.Registration) {
		r.GrantTypes = []string{samlBearer}
		r.ResponseTypes = nil
		r.RedirectURIs = nil
		r.SkipConsent = false
	})
	_, err := w.requestToken("desk", samlBearer, "assertion", w.samlAssertion())
	require.ErrorContains(t, err, "skip_consent")
	assert.NotContains(t, err.Error(), "login page")
}

// TestForgedSAMLAssertionsAreRefused checks that each attack returns invalid_grant. Package saml tests malformed documents.
func TestForgedSAMLAssertionsAreRefused(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.trustSAML(func(*state.TrustedIssuer) {})
	validAssertion := w.samlAssertion()
	raw := must(base64.RawURLEncoding.DecodeString(validAssertion))(t)

	rows := map[string]string{
		"another key":       base64.RawURLEncoding.EncodeToString(must(otherKeys().SignAssertion(w.samlGrant()))(t)),
		"expired":           w.samlAssertion(func(g *saml.Grant) { g.Now -= 1000 }),
		"not yet valid":     w.samlAssertion(func(g *saml.Grant) { g.Now += 600 }),
		"lives for a week":  w.samlAssertion(func(g *saml.Grant) { g.Life = 7 * 86_400 }),
		"another audience":  w.samlAssertion(func(g *saml.Grant) { g.Audience = "https://other.example" }),
		"another recipient": w.samlAssertion(func(g *saml.Grant) { g.Recipient = testnode.Issuer }),
		"another issuer":    w.samlAssertion(func(g *saml.Grant) { g.Issuer = "https://evil.example" }),
		"a comment":         base64.RawURLEncoding.EncodeToString(append(raw, "<!-- -->"...)),
		"trailing bytes":    base64.RawURLEncoding.EncodeToString(append(raw, "<x/>"...)),
		"unknown user":      w.samlAssertion(func(g *saml.Grant) { g.Subject.Value = "nobody" }),
		"another spelling":  w.samlAssertion(func(g *saml.Grant) { g.Subject.Value = "Alice" }),
		"not XML":           "aGVsbG8",
		"not base64":        "!",
	}

	for name, assertion := range rows {
		_, err := w.requestSAMLBearer(assertion)
		w.expectError(name, nil, err, oauth.InvalidGrant)
	}

	_, err := w.requestSAMLBearer("")
	w.expectError("no assertion", nil, err, oauth.InvalidRequest)
	w.expectClaims(w.requestSAMLBearer(validAssertion)) // nothing used it up

	w.trustSAML(func(i *state.TrustedIssuer) { i.Clients = []string{"other"} })
	_, err = w.requestSAMLBearer(w.samlAssertion())
	w.expectError("an issuer for other clients", nil, err, oauth.InvalidGrant)
	assert.ErrorContains(t, err, "for this client")
}

func TestSAMLAssertionCannotOutliveAStop(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.trustSAML(func(*state.TrustedIssuer) {})
	_, err := w.requestSAMLBearer(w.samlAssertion(func(g *saml.Grant) {
		g.Now = g.Now - 2*state.MaxAssertionLifetime
		g.Life = g.Life + 2*state.MaxAssertionLifetime
	}))
	assert.ErrorContains(t, err, "was issued for more than")
}
