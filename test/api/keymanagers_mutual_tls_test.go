package api

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// mutualTLS holds what a caller needs for a server with its own CA that demands a client certificate.
type mutualTLS struct {
	ca, certificate, key      string // PEM
	caFile, certFile, keyFile string
}

// moveBehindMutualTLS serves the handler of s at a new URL, and closes the old one.
func moveBehindMutualTLS(t *testing.T, s *httptest.Server) (m mutualTLS) {
	authority, front := newTestCA(t), httptest.NewUnstartedServer(s.Config.Handler)
	front.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
	front.TLS.ClientCAs.AddCert(authority.cert)
	front.Config.ErrorLog = log.New(io.Discard, "", 0)
	front.StartTLS()
	t.Cleanup(front.Close)
	s.Close()
	s.URL = front.URL
	m.ca = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}))
	m.caFile = filepath.Join(t.TempDir(), "ca")
	require.NoError(t, os.WriteFile(m.caFile, []byte(m.ca), 0o600))
	m.certFile, m.keyFile = authority.writeKeyPair(authority.issue("keyraft"))
	for file, text := range map[string]*string{m.certFile: &m.certificate, m.keyFile: &m.key} {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		*text = string(content)
	}
	return m
}

func (m mutualTLS) addTo(record object) object {
	return testproof.WithChanges(record, object{"ca_certificates": m.ca, "client_certificate": m.certificate, "client_key": m.key})
}

func (m mutualTLS) keyLine() string { return strings.Split(m.key, "\n")[2] }

func TestAKeyManagerBehindMutualTLS(t *testing.T) {
	t.Parallel()
	b, bank := newGatewayFixture(t), testpeer.NewIssuer(t, "bank", "bank_.+")
	m := moveBehindMutualTLS(t, bank.Server)
	b.create("key-managers", m.addTo(bank.KeyManager(object{"order": 9, "kind": "reference", "value": "bank_"})))
	b.awaitReason("", core.Request{Token: bank.Token("k1", nil)})
	b.awaitReason("", core.Request{Token: "bank_opaque"})
	bank.AddKey("k2")
	b.awaitReason("", core.Request{Token: bank.Token("k2", nil)})
}

func TestAnIdentityProviderBehindMutualTLS(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	f.Await(204, "DELETE", "/admin/v1/"+corpProvider, nil)
	f.corp = testpeer.NewProvider(t)
	f.create("identity-providers", moveBehindMutualTLS(t, f.corp.Server).addTo(object{
		"name": "corp", "issuer": f.corp.URL, "client_id": "keyraft", "client_secret": "s3cret", "provision": true, "signals": streamBy("poll"),
	}))
	online, _ := f.loginAtCorp(nil)
	f.awaitStream(corpProvider, "enabled")
	event := f.event("k1", sessionRevoked, nil)
	f.corp.Change(func(s *testpeer.ProviderState) { s.Queue["one"] = event })
	testwait.Until(t, "the acknowledgement", func() bool { return len(f.corp.State().Acked) > 0 })
	f.expectLive(false, online)
	f.Await(204, "DELETE", "/admin/v1/"+corpProvider, nil)
	testwait.Until(t, "the stream's deletion", func() bool { return f.corp.State().Stream == nil })
}

func TestAStreamForgetsItsAddressesWhenItsTLSSettingsChange(t *testing.T) {
	t.Parallel()
	f := &signalFixture{&gatewayFixture{fixture: newFixture(t)}, testpeer.NewProvider(t)}
	f.create("identity-providers", moveBehindMutualTLS(t, f.corp.Server).addTo(object{
		"name": "corp", "issuer": f.corp.URL, "client_id": "keyraft", "signals": streamBy("poll"),
	}))
	addressesWhen := func(state string) []string {
		f.awaitStream(corpProvider, state)
		stream, err := f.node.LocalView().SignalStream("default", corpProvider)
		require.NoError(t, err)
		return []string{stream.GetPollUrl(), stream.GetJwksUri()}
	}
	require.Equal(t, []string{f.corp.URL + "/poll", f.corp.URL + "/jwks"}, addressesWhen("enabled"))
	f.patch(corpProvider, 200, `{"ca_certificates":null,"client_certificate":null,"client_key":null,"signals":{"client_secret":"s3cret"}}`)
	assert.Equal(t, []string{"", ""}, addressesWhen("failing"))
}

func TestATrustedIssuerBehindMutualTLS(t *testing.T) {
	t.Parallel()
	s, cluster := newFixture(t), testpeer.NewIssuer(t, "cluster", "none")
	m := moveBehindMutualTLS(t, cluster.Server)
	s.trustCluster(m.addTo(object{"name": "east", "issuer": cluster.URL, "jwks_uri": cluster.URL + "/jwks"}))
	s.presentPodJWT(200, cluster.Token("k1", object{"sub": "pod", "aud": s.issuer, "azp": nil, "scp": nil}))
}

// serverRecords returns a record named name of each kind that calls a server, by its collection.
func serverRecords(name, url string) map[string]object {
	return map[string]object{
		"key-managers":       {"name": name, "issuer": url, "type": "oidc", "certificates": object{"kind": "jwks", "value": url + "/jwks"}},
		"identity-providers": {"name": name, "issuer": url, "client_id": "keyraft"},
		"trusted-issuers":    {"name": name, "issuer": url, "jwks_uri": url + "/jwks"},
	}
}

func TestChecksSayWhyAConnectionFails(t *testing.T) {
	t.Parallel()
	s, server := newFixture(t), testpeer.NewProvider(t)
	m := moveBehindMutualTLS(t, server.Server)
	for kind, record := range serverRecords("closed", "https://127.0.0.1:1") {
		s.create(kind, record)
		report := s.runCheck("/admin/v1/" + kind + "/closed")
		assert.Contains(t, report, "connection refused", kind)
		assert.NotContains(t, report, "authority", kind)
	}
	for kind, record := range serverRecords("private", server.URL) {
		s.create(kind, record)
		at := "/admin/v1/" + kind + "/private"
		assert.Contains(t, s.runCheck(at), "unknown authority", kind)
		s.Expect(200, "PATCH", at, object{"ca_certificates": m.ca})
		assert.Contains(t, s.runCheck(at), "client_certificate", kind)
		s.expectCLI(0, strings.TrimSuffix(kind, "s"), "update", "private", "--client-cert-file", m.certFile, "--client-key-file", m.keyFile)
		assert.NotContains(t, s.runCheck(at), "client_certificate", kind)
	}
}

func TestClientCertificateDoesNotFollowSignalsElsewhere(t *testing.T) {
	t.Parallel()
	s, server := newFixture(t), testpeer.NewProvider(t)
	m, records := moveBehindMutualTLS(t, server.Server), serverRecords("private", server.URL)
	for _, kind := range []string{"key-managers", "identity-providers"} {
		s.create(kind, m.addTo(records[kind]))
		at := "/admin/v1/" + kind + "/private"
		for _, signals := range []object{
			{"delivery": "poll", "bearer_token": "x", "issuer": "https://127.0.0.1:1"},
			{"delivery": "poll", "bearer_token": "x", "audience": "x", "poll_url": "https://127.0.0.1:1/poll"},
		} {
			assert.Equal(t, "client_key", s.Expect(400, "PATCH", at, object{"signals": signals}).Field("field"), kind)
			s.Expect(200, "PATCH", at, object{"signals": signals, "client_key": m.key})
			s.Expect(200, "PATCH", at, object{"display_name": "Private"})
		}
	}
}

func TestPrivateKeyIsRefusedAsItsOwnID(t *testing.T) {
	t.Parallel()
	s, records := newFixture(t), serverRecords("private", "https://127.0.0.1:1")
	for _, key := range []string{"-----BEGIN PRIVATE KEY-----\nMC4CAQAw\n-----END PRIVATE KEY-----", `{"kty":"OKP","d":"nWGx"}`} {
		records["key-managers"]["connection"], records["identity-providers"]["private_key_id"] = object{"private_key_id": key}, key
		for _, kind := range []string{"key-managers", "identity-providers"} {
			assert.Contains(t, s.Expect(400, "POST", "/admin/v1/"+kind, records[kind]).Field("field"), "private_key_id", kind)
		}
	}
}

func TestAliasesForMutualTLSAreOnlyForKeyraft(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := "https://" + r.Host
		_ = json.NewEncoder(w).Encode(object{
			"issuer": at, "token_endpoint": at + "/token", "revocation_endpoint": at + "/revoke",
			"mtls_endpoint_aliases": object{"token_endpoint": at + "/mtls/token", "revocation_endpoint": at + "/mtls/revoke"},
		})
	}))
	m := moveBehindMutualTLS(t, server)
	at := server.URL
	assert.Equal(t,
		object{"token": at + "/mtls/token", "revoke": at + "/mtls/revoke", "display_token": at + "/token", "display_revoke": at + "/revoke"},
		s.Expect(200, "POST", "/admin/v1/key-managers/discover", m.addTo(object{"url": at})).JSON["endpoints"])

	record := m.addTo(serverRecords("plain", at)["key-managers"])
	record["well_known_url"], record["endpoints"] = at+"/.well-known/openid-configuration", object{"token": at + "/token"}
	s.create("key-managers", record)
	assert.Contains(t, s.runCheck("/admin/v1/key-managers/plain"), "endpoints.token="+at+"/mtls/token")
}

func TestPrivateKeysAreNeverShownAndStayWithTheirServer(t *testing.T) {
	t.Parallel()

	s, server := newFixture(t), testpeer.NewProvider(t)
	m := moveBehindMutualTLS(t, server.Server)
	records, shown := serverRecords("private", server.URL), ""
	records["key-managers"]["connection"] = object{"client_id": "keyraft", "private_key": m.key}
	records["identity-providers"]["private_key"] = m.key
	other := newTestCA(t)
	moves := map[string]object{
		"key-managers":       {"endpoints": object{"token": "https://127.0.0.1:1/token"}},
		"identity-providers": {"issuer": "https://127.0.0.1:1"}, "trusted-issuers": {"jwks_uri": "https://127.0.0.1:1/jwks"},
	}

	for kind, record := range records {
		at := "/admin/v1/" + kind + "/private"
		shown += s.Expect(400, "POST", "/admin/v1/"+kind, testproof.WithChanges(m.addTo(record), object{"client_certificate": m.ca})).Body
		shown += fmt.Sprint(s.create(kind, m.addTo(record)))

		stored := s.Expect(200, "GET", at, nil)
		assert.Equal(t, object{"set": true}, stored.JSON["client_key"], kind)
		shown += stored.Body + s.Expect(200, "PUT", at, stored.Body).Body + s.runCheck(at)
		assert.NotContains(t, s.runCheck(at), "client_certificate", kind)

		s.Expect(400, "PATCH", at, moves[kind])
		s.Expect(400, "PATCH", at, object{"ca_certificates": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.cert.Raw}))})
	}

	exported := s.expectCLI(0, "export", "--kind", "KeyManager", "--kind", "IdentityProvider", "--kind", "TrustedIssuer")
	assert.Equal(t, 3, strings.Count(exported, "_CLIENT_KEY"), exported)
	assert.Equal(t, 2, strings.Count(exported, "_PRIVATE_KEY"), exported)
	assert.NotContains(t, shown+exported+s.Expect(200, "GET", "/admin/v1/audit", nil).Body, m.keyLine())
}

func TestApplySendsKeysFromFiles(t *testing.T) {
	t.Parallel()
	s, server := newFixture(t), testpeer.NewProvider(t)
	m, dir := moveBehindMutualTLS(t, server.Server), t.TempDir()
	kinds := map[string]string{"key-managers": "KeyManager", "identity-providers": "IdentityProvider", "trusted-issuers": "TrustedIssuer"}
	for kind, record := range serverRecords("private", server.URL) {
		spec := testproof.WithChanges(m.addTo(record), object{"name": nil, "client_key": object{"file": m.keyFile}})
		document, err := json.Marshal(object{"kind": kinds[kind], "name": "private", "spec": spec})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, kind+".yaml"), document, 0o600))
	}
	assert.NotContains(t, s.expectCLI(0, "apply", "-f", dir), m.keyLine())
	assert.Contains(t, s.expectCLI(0, "apply", "-f", dir), "No changes")
	for kind := range kinds {
		assert.NotRegexp(t, "authority|client_certificate", s.runCheck("/admin/v1/"+kind+"/private"), kind)
	}
}

// AD FS names the issuer of its access tokens in access_token_issuer ([MS-OIDCE] §2.2.3.2).
func TestAKeyManagerIsAddedFromADFSBehindItsOwnCA(t *testing.T) {
	t.Parallel()
	const issuer = "http://adfs.example/adfs/services/trust"
	b, adfs := newGatewayFixture(t), testpeer.NewIssuer(t, "adfs", "none")
	adfs.Config.Handler.(*http.ServeMux).HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"issuer":%q,"access_token_issuer":%q,"token_endpoint":"%[1]s/token","jwks_uri":"%[1]s/jwks"}`, "https://"+r.Host, issuer)
	})
	m := moveBehindMutualTLS(t, adfs.Server)
	b.expectCLI(0, "key-manager", "create", "adfs", adfs.URL, "--ca-file", m.caFile, "--client-cert-file", m.certFile,
		"--client-key-file", m.keyFile, "--set", "scope_claims=realm_access.roles", "--set", "client_claims=appid")
	claims := object{"iss": issuer, "appid": "shop", "scp": nil, "realm_access": object{"roles": []string{"nested"}}}
	request := core.Request{Token: adfs.Token("k1", claims)}
	b.awaitReason("", request)
	identity, err := b.g.Validate(t.Context(), request)
	require.NoError(t, err)
	assert.True(t, identity.HasScope("nested"))
}

func TestEventsMayHaveAnotherIssuer(t *testing.T) {
	t.Parallel()
	organization := testpeer.NewProvider(t)
	organization.AddKey("events")
	f := newSignalFixture(t, object{"signals": testproof.WithChanges(streamBy("push"), object{"issuer": organization.URL})})
	online, _ := f.loginAtCorp(nil)
	f.awaitStream(corpProvider, "enabled")
	claims := object{
		"typ": "secevent+jwt", "aud": "stream", "sub": nil, "exp": nil, "events": object{sessionRevoked: object{}},
		"sub_id": object{"format": "iss_sub", "iss": organization.URL, "sub": "bob"},
	}
	f.pushEvent(400, organization.Token("events", testproof.WithChanges(claims, object{"iss": "https://other.example"})))
	f.expectLive(true, online)
	online, _ = f.loginAtCorp(nil)
	f.pushEvent(202, organization.Token("events", claims))
	f.expectLive(false, online)
}
