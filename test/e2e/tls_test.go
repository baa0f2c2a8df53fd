package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// tlsEnv is a cluster whose API uses TLS. openssl makes its certificates.
type tlsEnv struct {
	*testEnv
	roots *x509.CertPool
}

func (w tlsEnv) path(name string) string { return filepath.Join(w.dir, name) }

func (w tlsEnv) openssl(ctx context.Context, stdin string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "openssl", args...)
	cmd.Dir = w.dir
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("openssl %s: %w: %s", args[0], err, out)
	}
	return string(out), nil
}

// makeCertificate writes a self-signed certificate to NAME.pem, and its key to NAME.key.
func (w tlsEnv) makeCertificate(name string) {
	w.t.Helper()
	must(w.openssl(w.stepContext(), "", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
		"-subj", "/CN="+name, "-addext", "subjectAltName=IP:127.0.0.1,DNS:"+name+".example", "-out", name+".pem", "-keyout", name+".key"))(w.t)
	w.roots.AppendCertsFromPEM([]byte(read(w.t, w.path(name+".pem"))))
}

func (w tlsEnv) copyFile(from, to string) {
	w.t.Helper()
	require.NoError(w.t, os.WriteFile(w.path(to), []byte(read(w.t, w.path(from))), 0o600))
}

// awaitMetric waits until the node's metrics have the given line.
func (w tlsEnv) awaitMetric(n *node, line string) {
	w.t.Helper()
	w.await(n.name+" to show "+line, func(context.Context) error {
		resp, err := w.http.Get(n.Base + "/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if !strings.Contains(readAll(w.t, resp.Body), "\n"+line+"\n") {
			return errors.New("it shows something else")
		}
		return nil
	})
}

// keptConn is a connection that is never opened again, unlike those of an http.Client.
type keptConn struct {
	*tls.Conn
	in *bufio.Reader
}

func (w tlsEnv) dial(n *node, conf *tls.Config) keptConn {
	w.t.Helper()
	conn := must((&tls.Dialer{Config: conf}).DialContext(w.stepContext(), "tcp", n.addr))(w.t).(*tls.Conn)
	w.t.Cleanup(func() { conn.Close() })
	return keptConn{conn, bufio.NewReader(conn)}
}

// send sends one request, and returns the status of the response. With a form, it requests a token.
func (c keptConn) send(t *testing.T, form string) int {
	t.Helper()
	req := must(http.NewRequest(http.MethodGet, "https://127.0.0.1/livez", nil))(t)
	if form != "" {
		req = must(http.NewRequest(http.MethodPost, "https://127.0.0.1/oauth2/token", strings.NewReader(form)))(t)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	require.NoError(t, req.Write(c))
	resp := must(http.ReadResponse(c.in, req))(t)
	must(io.Copy(io.Discard, resp.Body))(t)
	return resp.StatusCode
}

// TestTLSOnThreeNodes checks session tickets and certificate renewal on one cluster. Each step needs the state
// that the previous step leaves.
func TestTLSOnThreeNodes(t *testing.T) {
	testsuite.Join(t, "operator")
	t.Parallel()
	testsuite.Program(t, "openssl", "openssl")

	w := tlsEnv{newTestEnv(t), x509.NewCertPool()}
	for _, name := range []string{"first", "second", "client"} {
		w.makeCertificate(name)
	}
	w.copyFile("first.pem", "api.pem")
	w.copyFile("first.key", "api.key")
	w.copyFile("client.pem", "client-ca.pem")

	w.http.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: w.roots}}
	_, nodes := w.startCluster(func(string) []string {
		return []string{
			"--tls-cert-file", w.path("api.pem"), "--tls-key-file", w.path("api.key"), "--tls-client-ca-file", w.path("client-ca.pem"),
		}
	})
	for _, n := range nodes {
		w.awaitMetric(n, "keyraft_tls_ticket_keys 3")
	}

	for _, step := range []struct {
		name string
		run  func(*testing.T, []*node)
	}{
		{"openssl resumes at each node", w.checkOpenSSL},
		{"a resumed session is judged by the current CAs", w.checkClientCertificate},
		{"a renewal drops no connection", w.checkRenewal},
		{"a node without a leader resumes, also after its peers have died", w.checkLoneNode},
	} {
		t.Run(step.name, func(t *testing.T) {
			defer w.useSubtest(t)()
			step.run(t, nodes)
		})
	}
}

func (w tlsEnv) checkOpenSSL(t *testing.T, nodes []*node) {
	for _, version := range []string{"-tls1_2", "-tls1_3"} {
		connect := func(n *node, want string, args ...string) {
			t.Helper()
			args = append([]string{
				"s_client", version, "-connect", n.addr, "-CAfile", "first.pem", "-verify_return_error", "-ign_eof", "-alpn", "h2,http/1.1",
			}, args...)
			out := must(w.openssl(w.stepContext(), "GET /livez HTTP/1.1\r\nHost: first.example\r\nConnection: close\r\n\r\n", args...))(t)
			for _, text := range []string{"\n" + want + ", TLS", "HTTP/1.1 200", "ALPN protocol: http/1.1"} {
				assert.Contains(t, out, text, "%v at %s", args, n.name)
			}
		}
		connect(nodes[0], "New", "-servername", "first.example", "-sess_out", "session")
		for _, n := range nodes {
			connect(n, "Reused", "-servername", "first.example", "-sess_in", "session")
		}
		connect(nodes[1], "New", "-servername", "tenant.example", "-sess_in", "session")
	}
	w.awaitMetric(nodes[1], `keyraft_tls_handshakes_total{kind="resumed"} 2`)
	w.awaitMetric(nodes[1], `keyraft_tls_tickets_refused_total{reason="invalid"} 2`)
}

func (w tlsEnv) checkClientCertificate(t *testing.T, nodes []*node) {
	client := must(nodes[0].CreateClient(w.stepContext(), map[string]any{
		"token_endpoint_auth_method": "tls_client_auth", "tls_client_auth_san_dns": "client.example",
	}))(t)
	form := "grant_type=client_credentials&client_id=" + client.ID
	pair := must(tls.LoadX509KeyPair(w.path("client.pem"), w.path("client.key")))(t)
	conf := &tls.Config{RootCAs: w.roots, Certificates: []tls.Certificate{pair}, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	w.dial(nodes[0], conf).send(t, "")
	conf.Certificates = nil // from now on, only the ticket proves the client's identity
	awaitStatus := func(n *node, want int) {
		t.Helper()
		conn := w.dial(n, conf)
		require.True(t, conn.ConnectionState().DidResume, "%s did not resume the session", n.name)
		w.await(fmt.Sprint("status ", want), func(context.Context) error {
			if got := conn.send(t, form); got != want {
				return fmt.Errorf("%s answers %d", n.name, got)
			}
			return nil
		})
	}
	awaitStatus(nodes[1], http.StatusOK)
	awaitStatus(nodes[2], http.StatusOK)
	w.copyFile("second.pem", "client-ca.pem")
	awaitStatus(nodes[1], http.StatusUnauthorized)
}

func (w tlsEnv) checkRenewal(t *testing.T, nodes []*node) {
	n, fresh := nodes[0], &tls.Config{RootCAs: w.roots}
	resuming := &tls.Config{RootCAs: w.roots, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	open := w.dial(n, resuming)
	open.send(t, "") // a node soon closes a connection that has never sent a request
	presented := func() string {
		require.Equal(t, http.StatusOK, open.send(t, ""))
		conn := w.dial(n, fresh)
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	w.copyFile("second.pem", "api.pem")
	w.awaitMetric(n, "keyraft_tls_certificate_files_refused 1")
	name := presented()
	assert.Equal(t, "first", name, "with the wrong key, the node presents %s", name)
	w.copyFile("second.key", "api.key")
	w.awaitMetric(n, "keyraft_tls_certificate_files_refused 0")
	name = presented()
	assert.Equal(t, "second", name, "after the renewal, the node presents %s", name)
	assert.True(t, w.dial(nodes[1], resuming).ConnectionState().DidResume, "the renewal has ended a session")
}

func (w tlsEnv) checkLoneNode(t *testing.T, nodes []*node) {
	leader := w.awaitLeader(nodes...)
	followers := without(nodes, leader)
	conf := &tls.Config{RootCAs: w.roots, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	w.dial(leader, conf).send(t, "")
	leader.kill()
	followers[0].kill()
	conn := w.dial(followers[1], conf)
	conn.send(t, "")
	require.True(t, conn.ConnectionState().DidResume, "the dead leader's ticket was refused")
	leader.run()
	w.awaitMetric(leader, "keyraft_tls_ticket_keys 2")
	assert.True(t, w.dial(leader, conf).ConnectionState().DidResume, "the restarted node refuses the other node's ticket")
}
