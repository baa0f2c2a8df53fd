package api

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// writeKeyPair writes a certificate and its key to PEM files.
func (a *testCA) writeKeyPair(cert *tls.Certificate) (certFile, keyFile string) {
	a.t.Helper()
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	require.NoError(a.t, err)
	certFile, keyFile = filepath.Join(a.t.TempDir(), "cert.pem"), filepath.Join(a.t.TempDir(), "key.pem")
	for file, block := range map[string]*pem.Block{
		certFile: {Type: "CERTIFICATE", Bytes: cert.Certificate[0]}, keyFile: {Type: "PRIVATE KEY", Bytes: key},
	} {
		require.NoError(a.t, os.WriteFile(file, pem.EncodeToMemory(block), 0o600))
	}
	return certFile, keyFile
}

// TestAGatewayWithACertificate checks that a registered gateway can use a client certificate instead of a
// credential, for the gateway API and introspection.
func TestAGatewayWithACertificate(t *testing.T) {
	t.Parallel()
	ca, foreign, data := newTestCA(t), newTestCA(t), t.TempDir()
	s := newFixtureWith(t, map[string]string{
		"dev": "true", "dev-tls": "true", "tls-client-ca-file": ca.writeCAFile(), "data-dir": data,
	}, newTLSClient(t, nil))
	for _, name := range []string{"edge.example", "spiffe://example.org/edge"} {
		edge := s.create("gateways", map[string]any{"name": "for-" + name[:4], "certificate_name": name})
		assert.Nil(t, edge["credential"])
		assert.Equal(t, name, edge["certificate_name"])
		assert.NotNil(t, edge["gossip_key"])
	}
	s.Await(409, "POST", "/admin/v1/gateways", `{"name":"again","certificate_name":"Edge.example"}`)
	for _, name := range []string{"*.example", "edge..example", "https://", "a b", "http://u@x/"} {
		s.Await(400, "POST", "/admin/v1/gateways", `{"name":"bad","certificate_name":"`+name+`"}`)
	}

	cert := ca.issue("edge", "other.example", "Edge.example")
	conf := config.Gateway{
		Nodes: []string{s.node.URL}, CACert: filepath.Join(data, "dev-tls.pem"), Name: "edge-1", FailMode: "closed",
		MaxStaleness: 10 * time.Second, DecisionCache: 1 << 20, ForeignTTL: time.Second,
	}
	conf.ClientCertFile, conf.ClientKeyFile = ca.writeKeyPair(cert)
	g, err := gatewayserver.NewValidator(conf, nil)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- g.Run(ctx) }()
	defer func() { cancel(); <-ended }()
	for _, format := range []string{"jwt", "opaque"} { // the latter is introspected
		edge := s.create("clients", map[string]any{
			"client_id": format, "grant_types": []string{"client_credentials"}, "access_token_format": format,
		})
		secret, _ := edge["client_secret"].(string)
		token, _ := s.AsClient(format, secret).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").
			JSON["access_token"].(string)
		accepts := func() bool {
			_, err = g.Validate(ctx, core.Request{Token: token})
			return err == nil
		}
		assert.True(t, testwait.Poll(accepts), "%s: %v", format, err)
	}

	status := func(by *http.Client, header string) int {
		t.Helper()
		return s.Via(by).As(header).Send("GET", "/gateway/v1/members", nil).Status
	}
	good := newTLSClient(t, cert)
	for _, tt := range []struct {
		name   string
		by     *http.Client
		header string
		want   int
	}{
		{"its certificate", good, "", 200},
		{"a wrong credential beside it", good, "Bearer nonsense", 401},
		{"none", newTLSClient(t, nil), "", 401},
		{"of another authority", newTLSClient(t, foreign.issue("edge", "edge.example")), "", 401},
		{"of another name", newTLSClient(t, ca.issue("edge.example", "other.example")), "", 401},
		{"its URI", newTLSClient(t, ca.issue("edge", "URI:spiffe://example.org/edge")), "", 200},
		{"the URI of another path", newTLSClient(t, ca.issue("edge", "URI:spiffe://example.org/Edge")), "", 401},
		{"its URI as a host's name", newTLSClient(t, ca.issue("edge", "spiffe://example.org/edge")), "", 401},
		{"its host as a URI", newTLSClient(t, ca.issue("edge", "URI:edge.example")), "", 401},
		{"its name as a credential", newTLSClient(t, nil), "Bearer edge.example", 401},
	} {
		assert.Equal(t, tt.want, status(tt.by, tt.header), tt.name)
	}
	s.Await(204, "DELETE", "/admin/v1/gateways/for-edge", nil)
	assert.Equal(t, 401, status(good, ""), "a gateway that was deleted")
}
