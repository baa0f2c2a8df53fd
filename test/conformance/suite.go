package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const suiteJar = "target/fapi-test-suite.jar"

// Files in the run's folder.
const (
	caFile   = "ca.pem"
	certFile = "server.pem"
	keyFile  = "server.key"
)

// suite is the running conformance suite with its database and its TLS proxy.
type suite struct {
	api
	dir     string
	ca      *credential
	routes  *http.ServeMux // of the proxy; a CIBA plan adds the URL at which the user approves
	cleanup []func()
}

func checkPrograms(o options) error {
	if _, err := os.Stat(filepath.Join(o.suite, suiteJar)); o.suite == "" || err != nil {
		return fmt.Errorf("set SUITE to a folder that contains %s; docs/security/conformance.md says where to get it", suiteJar)
	}
	for _, program := range []string{o.keyraft, o.java, o.mongod} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("a program is missing; docs/security/conformance.md lists what you need: %w", err)
		}
	}
	return nil
}

// startSuite returns when the suite answers. The caller must call close.
func startSuite(ctx context.Context, o options, dir string) (*suite, error) {
	s := &suite{dir: dir, routes: http.NewServeMux()}
	if err := s.start(ctx, o); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *suite) close() {
	for _, stop := range slices.Backward(s.cleanup) {
		stop()
	}
}

func (s *suite) start(ctx context.Context, o options) error {
	if err := s.createCertificates(); err != nil {
		return err
	}
	database, err := s.startDatabase(ctx, o.mongod)
	if err != nil {
		return err
	}

	port, err := findFreePort(ctx)
	if err != nil {
		return err
	}
	if err := s.startProxy(ctx, port); err != nil {
		return err
	}

	//nolint:gosec // the user names the program
	cmd := exec.CommandContext(ctx, o.java, "-Xmx4g", "-XX:TieredStopAtLevel=1", "-XX:+UseParallelGC",
		"-jar", filepath.Join(o.suite, suiteJar),
		"--server.address=127.0.0.1", "--server.port="+port, "--fintechlabs.devmode=true", "--fintechlabs.startredir=false",
		"--fintechlabs.base_url="+s.base, "--fintechlabs.base_mtls_url="+s.base, "--spring.mongodb.uri=mongodb://"+database+"/suite",
		"--openid.mongodb.targetFeatureCompatibilityVersion=") // empty, so that MongoDB 8 works too
	java, err := startProcess(cmd, filepath.Join(s.dir, "suite.log"))
	if err != nil {
		return err
	}
	s.cleanup = append(s.cleanup, java.stop)
	return java.await(ctx, func() error { return s.call(ctx, "GET", "/api/plan?length=1", nil, nil) })
}

// createCertificates creates a CA, and one server certificate for the suite and all nodes.
func (s *suite) createCertificates() (err error) {
	if s.ca, err = newCredential("Conformance CA", nil); err != nil {
		return err
	}
	server, err := newCredential("localhost", s.ca)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AddCert(s.ca.cert)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: 32, IdleConnTimeout: 10 * time.Second}
	s.client = &http.Client{Timeout: 5 * time.Minute, Transport: transport}
	return errors.Join(
		os.WriteFile(filepath.Join(s.dir, caFile), s.ca.certPEM(), 0o600),
		os.WriteFile(filepath.Join(s.dir, certFile), server.certPEM(), 0o600),
		os.WriteFile(filepath.Join(s.dir, keyFile), server.keyPEM(), 0o600),
	)
}

// startDatabase starts MongoDB and returns its address. close deletes its data.
func (s *suite) startDatabase(ctx context.Context, mongod string) (string, error) {
	port, err := findFreePort(ctx)
	if err != nil {
		return "", err
	}
	data := filepath.Join(s.dir, "mongodb")
	if err := os.Mkdir(data, 0o700); err != nil {
		return "", err
	}

	//nolint:gosec // the user names the program
	cmd := exec.CommandContext(ctx, mongod, "--dbpath", data, "--bind_ip", "127.0.0.1", "--port", port, "--nounixsocket")
	p, err := startProcess(cmd, data+".log")
	if err != nil {
		return "", err
	}
	s.cleanup = append(s.cleanup, func() {
		p.stop()
		_ = os.RemoveAll(data) // only frees space
	})

	address := "127.0.0.1:" + port
	return address, p.await(ctx, func() error {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// startProxy serves the suite over TLS, and sets s.base. The suite reads the details of the TLS connection
// from request headers.
func (s *suite) startProxy(ctx context.Context, suitePort string) error {
	l, port, err := listenOnLoopback(ctx)
	if err != nil {
		return err
	}
	s.base = "https://localhost:" + port
	quiet := log.New(io.Discard, "", 0) // the suite refuses connections while it starts
	s.routes.Handle("/", &httputil.ReverseProxy{ErrorLog: quiet, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: "127.0.0.1:" + suitePort})
		r.Out.Host = "localhost"
		r.Out.Header.Set("X-Forwarded-Proto", "https")
		r.Out.Header.Set("X-Forwarded-Host", "localhost")
		r.Out.Header.Set("X-Forwarded-Port", port)
		r.Out.Header.Set("X-Forwarded-Uri", r.In.RequestURI)
		r.Out.Header.Set("X-Ssl-Cipher", tls.CipherSuiteName(r.In.TLS.CipherSuite))
		r.Out.Header.Set("X-Ssl-Protocol", strings.Replace(tls.VersionName(r.In.TLS.Version), " ", "v", 1))
	}})
	server := &http.Server{Handler: s.routes, ReadHeaderTimeout: time.Minute, ErrorLog: quiet}
	go func() { _ = server.ServeTLS(l, filepath.Join(s.dir, certFile), filepath.Join(s.dir, keyFile)) }() // ends with Close
	s.cleanup = append(s.cleanup, func() { _ = server.Close() })
	return nil
}

// version returns the suite's version, or "unknown".
func (s *suite) version(ctx context.Context) string {
	var server struct{ Version, Revision string }
	if err := s.call(ctx, "GET", "/api/server", nil, &server); err != nil {
		return "unknown"
	}
	return fmt.Sprintf("%s (commit %s)", server.Version, server.Revision)
}
