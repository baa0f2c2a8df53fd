package server

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/internal/crypto/peerproof"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/server/config"
)

const (
	// maxPeerMessage limits the body of a question or an answer, in bytes.
	maxPeerMessage = 16 << 10
	// peerPollInterval is the pause between two rounds of questions to the peers.
	peerPollInterval = 500 * time.Millisecond
	// minJoinSecret is the length of 128 random bits in base64.
	minJoinSecret = 22
)

// chooseFirstStart turns the setting peers into either bootstrap or join (ADR 19). It does nothing if the data
// folder holds a node. Otherwise it waits until a peer gives a join token, or until this node may create the
// cluster, or until ctx is done.
func (c *Config) chooseFirstStart(ctx context.Context) error {
	if len(c.Peers) == 0 || hasState(c.Data) {
		return nil
	}
	if err := cluster.CheckDataFolder(c.Data); err != nil { // do not tell the peers that such a folder is empty
		return err
	}

	c.setDefaults()
	if _, err := c.readJoinSecret(); err != nil {
		return err
	}
	ownTLS, _, err := serverTLS(&c.Config, c.log)
	if err != nil {
		return err
	}
	sealing, _, err := sealingKeys(ctx, &c.Config, c.log) // peers requires a configured key, so none is generated
	if err != nil {
		return err
	}

	stop, err := c.announceEmptyNode(ownTLS, sealing)
	if err != nil {
		return err
	}
	defer stop()

	logged := ""
	for {
		err := c.askPeers(ctx, peerScheme(ownTLS), sealing)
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

// newNode is New, but asks the peers again if their join token has ended before its use.
func (c *Config) newNode(ctx context.Context) (*Server, error) {
	for {
		s, err := New(ctx, *c)
		if len(c.Peers) == 0 || !errors.Is(err, cluster.ErrNewJoinToken) {
			return s, err
		}
		c.log.Warn("the join token of a peer has ended, so this node asks for another")
		c.Join = ""
		c.JoinToken = ""
		time.Sleep(peerPollInterval)
		if err := c.chooseFirstStart(ctx); err != nil {
			return nil, err
		}
	}
}

// peerScheme returns how a node with this TLS configuration calls its peers.
func peerScheme(ownTLS *tls.Config) string {
	if ownTLS != nil {
		return "https://"
	}
	return "http://"
}

// askPeers asks each peer once, and sets c.Join or c.Bootstrap. Its error says why the node must wait.
//
// A silent peer prevents a new cluster, because that peer may hold the data of an existing one.
func (c *Config) askPeers(ctx context.Context, scheme string, sealing *seal.Keyring) error {
	keys, err := c.loadPeerKeys(sealing)
	if err != nil {
		return err
	}

	peers := peerClient{scheme: scheme, keys: keys, self: c.APIAdvertise, ticket: c.peerTicket, nodeID: c.NodeID}
	var obstacles []error
	for _, peer := range c.Peers {
		if peer == c.APIAdvertise {
			continue
		}
		a, err := peers.ask(ctx, peer, "")
		switch {
		case err != nil:
		case !a.Empty:
			if err = c.planJoin(ctx, peers, peer, a.Challenge); err == nil {
				c.log.Info("this node joins the cluster of a peer", "peer", peer)
				return nil
			}
		case a.FirstPeer != c.Peers[0]: // two nodes must not both be the first
			err = fmt.Errorf("its peers begin with %.300q, not with %q; give every node the same list", a.FirstPeer, c.Peers[0])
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

// planJoin gets a join token from a ready peer, and stores it in c.
func (c *Config) planJoin(ctx context.Context, peers peerClient, peer, challenge string) error {
	a, err := peers.ask(ctx, peer, challenge)
	if err != nil {
		return err
	}
	if a.JoinToken == "" {
		return errors.New("it gave no join token")
	}
	c.Join = peers.scheme + peer
	c.JoinToken = config.Secret(a.JoinToken)
	return nil
}

// loadPeerKeys returns the keys for messages between peers. It reads the join secret each time, so that a
// corrected file needs no restart.
func (c *Config) loadPeerKeys(sealing *seal.Keyring) (peerproof.Keys, error) {
	joinSecret, err := c.readJoinSecret()
	if err != nil {
		return peerproof.Keys{}, err
	}
	return peerproof.NewKeys(sealing, joinSecret)
}

// readJoinSecret reads join_secret_file. No node generates the secret, because all need the same.
func (c *Config) readJoinSecret() (string, error) {
	const fix = "with peers, give every node a file with the same secret, such as the output of 'openssl rand -hex 32'"
	raw, err := textfile.ReadFile(c.JoinSecretFile)
	if err != nil {
		return "", config.NewError("join_secret_file", "can't be read: "+err.Error(), fix)
	}
	secret := strings.TrimSpace(string(raw))
	if len(secret) < minJoinSecret {
		return "", config.NewError("join_secret_file", fmt.Sprintf("holds fewer than %d characters", minJoinSecret), fix)
	}
	return secret, nil
}

// announceEmptyNode tells the peers at the API address that this node has no data. The port is free again when
// stop returns.
func (c *Config) announceEmptyNode(ownTLS *tls.Config, sealing *seal.Keyring) (stop func(), err error) {
	l, err := c.listenAPI()
	if err != nil {
		return nil, config.NewError("api_addr", err.Error(), "stop the process that uses the address, or choose another address")
	}
	if ownTLS != nil {
		l = tls.NewListener(l, ownTLS)
	}
	c.peerTicket = rand.Text()
	own := *c // a request can outlast stop, and the caller then changes c
	srv := &http.Server{
		ReadTimeout: findTimeout, MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(c.log.Handler(), slog.LevelDebug),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { own.answerAsEmptyNode(w, r, sealing) }),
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

// answerAsEmptyNode answers a peer's question. Every other request gets 503.
func (c *Config) answerAsEmptyNode(w http.ResponseWriter, r *http.Request, sealing *seal.Keyring) {
	var sealed peerproof.Envelope
	if r.URL.Path != peerproof.Path || json.NewDecoder(io.LimitReader(r.Body, maxPeerMessage)).Decode(&sealed) != nil {
		w.Header().Set("Retry-After", "1")
		http.Error(w, "this node has no data and waits for its peers", http.StatusServiceUnavailable)
		return
	}
	sealed, err := c.sealEmptyAnswer(sealed, sealing)
	if err != nil {
		http.Error(w, peerproof.ErrNoProof.Error(), http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(sealed) // fails only if the caller has disconnected
}

func (c *Config) sealEmptyAnswer(question peerproof.Envelope, sealing *seal.Keyring) (peerproof.Envelope, error) {
	keys, err := c.loadPeerKeys(sealing)
	if err != nil {
		return peerproof.Envelope{}, err
	}
	q, err := keys.OpenQuestion(question)
	if err != nil {
		return peerproof.Envelope{}, err
	}
	hash := sha256.Sum256([]byte(c.peerTicket))
	return keys.SealAnswer(q, peerproof.Answer{Addr: c.APIAdvertise, Empty: true, FirstPeer: c.Peers[0], TicketHash: hash})
}

// peerClient sends questions to the API of peers.
type peerClient struct {
	scheme string // "https://" if this node uses TLS, else "http://"
	keys   peerproof.Keys
	self   string // this node's api_advertise_addr
	ticket string
	nodeID string
}

// ask sends one question. With a challenge, it asks for a join token. It returns an error unless the answer is
// new, comes from that very peer, and is no refusal.
func (p peerClient) ask(ctx context.Context, peer, challenge string) (peerproof.Answer, error) {
	q := peerproof.Question{Challenge: challenge}
	if challenge != "" {
		q.Ticket = p.ticket
		q.NodeID = p.nodeID
	}
	a, err := p.exchange(ctx, peer, q)
	if a.Refusal != "" {
		return peerproof.Answer{}, errors.New(a.Refusal)
	}
	return a, err
}

// exchange is like ask, but sends any question and accepts a refusal.
func (p peerClient) exchange(ctx context.Context, peer string, q peerproof.Question) (peerproof.Answer, error) {
	q.Nonce = rand.Text()
	q.Node = p.self
	sealed, err := p.keys.SealQuestion(q)
	if err != nil {
		return peerproof.Answer{}, err
	}
	if sealed, err = postEnvelope(ctx, p.scheme+peer+peerproof.Path, sealed); err != nil {
		return peerproof.Answer{}, err
	}
	a, err := p.keys.OpenAnswer(q, sealed)
	switch {
	case err != nil:
		return peerproof.Answer{}, fmt.Errorf("%w; check which program answers at that address", err)
	case a.Addr != peer: // an old DNS record or a relay leads to another node, which says nothing about this peer
		return peerproof.Answer{}, fmt.Errorf("a node with the api_advertise_addr %.300q answers there; wait for DNS, or write that address in peers", a.Addr)
	}
	return a, nil
}

// postEnvelope sends one request, without a proxy and without following redirects. It does not verify a TLS
// certificate: the envelopes protect themselves, and a node's certificate often names only the public host.
func postEnvelope(ctx context.Context, url string, question peerproof.Envelope) (answer peerproof.Envelope, err error) {
	body, err := json.Marshal(question)
	if err != nil {
		return answer, err
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	q.Header.Set("Content-Type", "application/json")

	client := &http.Client{
		Timeout:       findTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12},
		},
	}
	a, err := client.Do(q)
	if err != nil {
		return answer, err
	}
	defer func() { _ = a.Body.Close() }()

	switch {
	case a.StatusCode == http.StatusUnauthorized:
		return answer, errors.New("it does not accept this node; give every node the same sealing key, and the same secret in join_secret_file")
	case a.StatusCode == http.StatusNotFound:
		return answer, errors.New("it answers no peers; give that node the setting peers too")
	case a.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(a.Body, maxPeerMessage)).Decode(&answer) != nil:
		return answer, fmt.Errorf("it gave no answer, and the HTTP status %d", a.StatusCode)
	}
	return answer, nil
}
