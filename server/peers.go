package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/config"
)

const (
	// emptyNodeHeader marks the answers of a node that has no data and waits for its peers. Its value is that
	// node's api_advertise_addr.
	emptyNodeHeader = "X-Keyraft-Empty-Node"
	// firstPeerHeader names the first of that node's peers.
	firstPeerHeader = "X-Keyraft-First-Peer"
	// peerPollInterval is the pause between two rounds of questions to the peers.
	peerPollInterval = 500 * time.Millisecond
)

// chooseFirstStart turns the setting peers into either bootstrap or join (ADR 97). It does nothing if the data
// folder holds a node. Otherwise it waits until a peer gives a join token, or until this node may create the
// cluster, or until ctx is done.
func (c *Config) chooseFirstStart(ctx context.Context) error {
	if len(c.Peers) == 0 || hasState(c.Data) {
		return nil
	}
	c.setDefaults()
	if _, err := c.readAdminToken(); err != nil {
		return err
	}
	ownTLS, _, err := serverTLS(&c.Config, c.log)
	if err != nil {
		return err
	}
	stop, err := c.announceEmptyNode(ownTLS)
	if err != nil {
		return err
	}
	defer stop()
	peers := newPeerClient(ownTLS)
	logged := ""
	for {
		err := c.askPeers(ctx, peers)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			c.log.Warn("this node has no data and waits for its peers", "reason", logged)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(peerPollInterval):
		}
	}
}

// askPeers asks each peer once, and sets c.Join or c.Bootstrap. Its error says why the node must wait.
//
// A silent peer prevents a new cluster, because that peer may hold the data of an existing one.
func (c *Config) askPeers(ctx context.Context, peers peerClient) error {
	var obstacles []error
	for _, peer := range c.Peers {
		if peer == c.APIAdvertise {
			continue
		}
		empty, err := peers.checkReady(ctx, peer)
		if empty != nil {
			err = c.checkEmptyPeer(peer, empty)
		} else if err == nil {
			if err = c.planJoin(ctx, peers, peer); err == nil {
				c.log.Info("this node joins the cluster of a peer", "peer", peer)
				return nil
			}
		}
		if err != nil {
			obstacles = append(obstacles, fmt.Errorf("%s: %w", peer, err))
		}
	}
	if len(obstacles) > 0 {
		return errors.Join(obstacles...)
	}
	if !c.IsFirstPeer() {
		return fmt.Errorf("no cluster exists yet; the node whose api_advertise_addr is %s creates it", c.Peers[0])
	}
	c.log.Info("no peer has data, so this node creates the cluster")
	c.Bootstrap = true
	return nil
}

// emptyPeer is what a node without data says about itself.
type emptyPeer struct {
	addr      string // its api_advertise_addr
	firstPeer string
}

// checkEmptyPeer returns an error if trusting the answer could create a second cluster. An old DNS record can
// lead to another node, which says nothing about the peer's data. And two nodes must not both be the first.
func (c *Config) checkEmptyPeer(peer string, answer *emptyPeer) error {
	if answer.addr != peer {
		return fmt.Errorf("a node with the api_advertise_addr %.300q answers there; wait for DNS, or write that address in peers", answer.addr)
	}
	if answer.firstPeer != c.Peers[0] {
		return fmt.Errorf("its peers begin with %.300q, not with %q; give every node the same list", answer.firstPeer, c.Peers[0])
	}
	return nil
}

// planJoin gets a join token from a ready peer, and stores it in c.
func (c *Config) planJoin(ctx context.Context, peers peerClient, peer string) error {
	adminToken, err := c.readAdminToken() // read each time, so that a corrected file needs no restart
	if err != nil {
		return err
	}
	token, err := peers.createJoinToken(ctx, peer, adminToken)
	if err != nil {
		return err
	}
	c.Join = peers.scheme + peer
	c.JoinToken = config.Secret(token)
	return nil
}

// readAdminToken reads admin_token_file. With peers, no node generates the token, because all need the same.
func (c *Config) readAdminToken() (string, error) {
	const fix = "with peers, give every node a file with the same admin token"
	raw, err := os.ReadFile(c.AdminTokenFile)
	if err != nil {
		return "", config.NewError("admin_token_file", "can't be read: "+err.Error(), fix)
	}
	token := strings.TrimSpace(string(raw))
	if token == "" {
		return "", config.NewError("admin_token_file", "is empty", fix)
	}
	return token, nil
}

// announceEmptyNode answers every request at the API address with 503 and emptyNodeHeader. The port is free
// again when stop returns.
func (c *Config) announceEmptyNode(ownTLS *tls.Config) (stop func(), err error) {
	l, err := c.listenAPI()
	if err != nil {
		return nil, config.NewError("api_addr", err.Error(), "stop the process that uses the address, or choose another address")
	}
	if ownTLS != nil {
		l = tls.NewListener(l, ownTLS)
	}
	addr, firstPeer := c.APIAdvertise, c.Peers[0]
	srv := &http.Server{
		ReadTimeout: findTimeout, MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(c.log.Handler(), slog.LevelDebug),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(emptyNodeHeader, addr)
			w.Header().Set(firstPeerHeader, firstPeer)
			w.Header().Set("Retry-After", "1")
			http.Error(w, "this node has no data and waits for its peers", http.StatusServiceUnavailable)
		}),
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = srv.Serve(l) // after a failure, the peers name this node in their logs
	}()
	return func() {
		_ = srv.Close()
		<-done
	}, nil
}

// peerClient calls the API of peers. It uses TLS if this node does.
type peerClient struct {
	scheme string // "http://" or "https://"
	ownTLS *tls.Config
}

func newPeerClient(ownTLS *tls.Config) peerClient {
	if ownTLS == nil {
		return peerClient{scheme: "http://"}
	}
	return peerClient{scheme: "https://", ownTLS: ownTLS}
}

// checkReady returns no error if the peer is a ready member of a cluster. If the peer has no data, it returns the
// peer's answer together with the error.
func (p peerClient) checkReady(ctx context.Context, peer string) (*emptyPeer, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, p.scheme+peer+"/readyz", nil)
	if err != nil {
		return nil, err
	}
	a, err := p.send(q)
	if err != nil {
		return nil, err
	}
	defer func() { _ = a.Body.Close() }()
	if addr := a.Header.Get(emptyNodeHeader); addr != "" {
		return &emptyPeer{addr: addr, firstPeer: a.Header.Get(firstPeerHeader)}, errors.New("it has no data")
	}
	if a.StatusCode != http.StatusOK {
		return nil, errors.New("it is not ready")
	}
	return nil, nil
}

// createJoinToken asks the peer's admin API for a single-use join token.
func (p peerClient) createJoinToken(ctx context.Context, peer, adminToken string) (string, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, p.scheme+peer+"/admin/v1/cluster/join-tokens", strings.NewReader(`{"ttl":"5m"}`))
	if err != nil {
		return "", err
	}
	q.Header.Set("Authorization", "Bearer "+adminToken)
	q.Header.Set("Content-Type", "application/json")
	a, err := p.send(q)
	if err != nil {
		return "", err
	}
	defer func() { _ = a.Body.Close() }()
	if a.StatusCode == http.StatusUnauthorized || a.StatusCode == http.StatusForbidden {
		return "", errors.New("it refuses the token in admin_token_file; put a valid admin token of the cluster into that file")
	}
	var out struct {
		Token string `json:"token"`
	}
	if err := json.NewDecoder(io.LimitReader(a.Body, 16<<10)).Decode(&out); err != nil || out.Token == "" {
		return "", fmt.Errorf("it gave no join token, and answered %s", a.Status)
	}
	return out.Token, nil
}

// send sends one request. It uses no proxy and follows no redirect, so the admin token reaches only the peer.
func (p peerClient) send(q *http.Request) (*http.Response, error) {
	client := &http.Client{
		Timeout:       findTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
			MinVersion:         tls.VersionTLS12,
			InsecureSkipVerify: true, // VerifyConnection does the check
			VerifyConnection: func(s tls.ConnectionState) error {
				return p.verifyPeer(q.URL.Hostname(), s.PeerCertificates)
			},
		}},
	}
	return client.Do(q)
}

// verifyPeer accepts this node's own certificate, because peers often share one that names only the public host.
// Any other certificate must be valid for host under the system's CAs.
func (p peerClient) verifyPeer(host string, chain []*x509.Certificate) error {
	own, err := p.ownTLS.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil {
		return err
	}
	if bytes.Equal(chain[0].Raw, own.Certificate[0]) {
		return nil
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	_, err = chain[0].Verify(x509.VerifyOptions{DNSName: host, Intermediates: intermediates})
	return err
}
