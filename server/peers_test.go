package server

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/internal/crypto/peerproof"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	peerJoinSecret = "the-join-secret-of-all-the-peers"
	peerAdminToken = "the-admin-token-of-the-first-peer"
	peerSealKey    = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	// Nothing listens at these addresses.
	selfPeer   = "127.0.0.1:2"
	silentPeer = "127.0.0.1:1"
)

// newPeerConfig returns the configuration of an empty node whose address is self.
func newPeerConfig(t *testing.T, self string, peers ...string) *Config {
	t.Helper()
	secretFile, keyFile := filepath.Join(t.TempDir(), "join.secret"), filepath.Join(t.TempDir(), "seal.key")
	require.NoError(t, os.WriteFile(secretFile, []byte(peerJoinSecret+"\n"), 0o600))
	require.NoError(t, os.WriteFile(keyFile, []byte(peerSealKey), 0o600))
	c := &Config{Config: nodeConfig(t, map[string]string{
		"bootstrap": "false", "data-dir": t.TempDir(), "join-secret-file": secretFile, "seal-key-file": keyFile,
		"api-advertise-addr": self, "peers": strings.Join(peers, ","),
	})}
	c.setDefaults()
	return c
}

// askOnce lets the node ask its peers for one round.
func askOnce(t *testing.T, c *Config) error {
	t.Helper()
	sealing, _, err := sealingKeys(t.Context(), &c.Config, c.log)
	require.NoError(t, err)
	return c.askPeers(t.Context(), "http://", sealing)
}

// wantWaiting checks that the node neither joins nor creates a cluster, and that it gives the reason.
func wantWaiting(t *testing.T, c *Config, reason string) {
	t.Helper()
	err := askOnce(t, c)
	require.ErrorContains(t, err, reason)
	assert.False(t, c.Bootstrap)
	assert.Empty(t, c.Join)
}

// TestPeersCreateOnlyOneCluster checks that a node creates a cluster only if it is the first peer, and every
// other peer has said that it has no data. "make release-test" runs whole clusters with this setting.
func TestPeersCreateOnlyOneCluster(t *testing.T) {
	t.Parallel()
	const self, silent = selfPeer, silentPeer
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	empty := l.Addr().String()
	waiting := newPeerConfig(t, empty, self, empty)
	waiting.Hooks.Listen = func(string) (net.Listener, error) { return l, nil }
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- waiting.chooseFirstStart(ctx) }()
	notReady := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer notReady.Close()
	alias := strings.Replace(empty, "127.0.0.1", "localhost", 1)

	for _, tt := range []struct {
		name    string
		peers   []string
		creates bool
	}{
		{"the only peer", []string{self}, true},
		{"the first of empty peers", []string{self, empty}, true},
		{"the second of empty peers", []string{empty, self}, false},
		{"a node that is not listed", []string{empty}, false},
		{"a peer's name leads to another empty node", []string{self, empty, alias}, false},
		{"a peer is silent", []string{self, empty, silent}, false},
		{"a peer answers 503", []string{self, empty, notReady.Listener.Addr().String()}, false},
	} {
		c := newPeerConfig(t, self, tt.peers...)
		err := askOnce(t, c)
		assert.Equal(t, tt.creates, c.Bootstrap, "%s: %v", tt.name, err)
		assert.Equal(t, tt.creates, err == nil, "%s: %v", tt.name, err)
	}
	wantWaiting(t, newPeerConfig(t, silent, silent, empty), "the same list")
	stranger := newPeerConfig(t, self, self, empty)
	require.NoError(t, os.WriteFile(stranger.JoinSecretFile, []byte("the-join-secret-of-another-cluster"), 0o600))
	wantWaiting(t, stranger, "does not accept this node")
	cancel()
	err = <-ended
	assert.ErrorIs(t, err, context.Canceled, "the waiting node")
	assert.False(t, waiting.Bootstrap, "the waiting node")
}

// impostor answers at a peer's address, and records all that it sees.
type impostor struct {
	addr string

	mu        sync.Mutex
	reply     func(question []byte) []byte
	questions [][]byte
	seen      []byte // whole requests, and the replies
}

func startImpostor(t *testing.T) *impostor {
	t.Helper()
	m := &impostor{}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := httputil.DumpRequest(r, true)
		question, _ := io.ReadAll(r.Body)
		m.mu.Lock()
		defer m.mu.Unlock()
		reply := m.reply(question)
		m.questions = append(m.questions, question)
		m.seen = append(append(m.seen, request...), reply...)
		for _, body := range [][]byte{question, reply} {
			var e peerproof.Envelope
			_ = json.Unmarshal(body, &e)
			decoded, _ := base64.RawURLEncoding.DecodeString(e.Sealed)
			m.seen = append(m.seen, decoded...)
		}
		_, _ = w.Write(reply)
	}))
	t.Cleanup(srv.Close)
	m.addr = srv.Listener.Addr().String()
	return m
}

func (m *impostor) setReply(reply func(question []byte) []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reply = reply
}

func (m *impostor) lastQuestion() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.questions[len(m.questions)-1]
}

// wantNoSecrets fails if the impostor has seen a secret of the peers, or any join token.
func (m *impostor) wantNoSecrets(t *testing.T) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, secret := range []string{peerJoinSecret, peerSealKey, "krj1_", "Authorization"} {
		require.NotEmpty(t, m.seen, "%q", secret)
		assert.False(t, bytes.Contains(m.seen, []byte(secret)), "%q", secret)
	}
}

func newPeerKeys(t *testing.T, sealKey, joinSecret string) peerproof.Keys {
	t.Helper()
	sealing, err := seal.ParseKeyring([]byte(sealKey))
	require.NoError(t, err)
	keys, err := peerproof.NewKeys(sealing, joinSecret)
	require.NoError(t, err)
	return keys
}

// TestPeersDistrustAnImpostor checks that a false peer learns no secret. It can neither lead a node into a
// foreign cluster, nor make the node create a second one.
func TestPeersDistrustAnImpostor(t *testing.T) {
	t.Parallel()
	m := startImpostor(t)
	genuine := newPeerKeys(t, peerSealKey, peerJoinSecret)

	// answerWith is stronger than a real impostor, because it even knows the nonce.
	answerWith := func(keys peerproof.Keys, a peerproof.Answer) func([]byte) []byte {
		return func(question []byte) []byte {
			var e peerproof.Envelope
			_ = json.Unmarshal(question, &e)
			q, _ := genuine.OpenQuestion(e)
			e, _ = keys.SealAnswer(q, a)
			reply, _ := json.Marshal(e)
			return reply
		}
	}

	for _, claim := range []peerproof.Answer{
		{Addr: m.addr, Empty: true, FirstPeer: selfPeer},
		{Addr: m.addr, Challenge: "challenge", JoinToken: "a token of a foreign cluster"},
	} {
		m.setReply(answerWith(genuine, claim))
		assert.NoError(t, askOnce(t, newPeerConfig(t, selfPeer, selfPeer, m.addr)), "a peer with both secrets")

		recorded := answerWith(genuine, claim)(m.lastQuestion())
		for name, reply := range map[string]func([]byte) []byte{
			"has only the join secret": answerWith(newPeerKeys(t, strings.Repeat("1", 64), peerJoinSecret), claim),
			"has only the sealing key": answerWith(newPeerKeys(t, peerSealKey, "a-guess"), claim),
			"repeats a real answer":    func([]byte) []byte { return recorded },
			"returns the question":     func(question []byte) []byte { return question },
			"answers in clear text":    func([]byte) []byte { reply, _ := json.Marshal(claim); return reply },
		} {
			t.Run(name, func(t *testing.T) {
				m.setReply(reply)
				wantWaiting(t, newPeerConfig(t, selfPeer, selfPeer, m.addr), "does not prove")
			})
		}
	}

	m.wantNoSecrets(t)
}

// callMember sends a request to a node's API, and returns the response body. An empty token is not sent.
func callMember(t *testing.T, method, url, token string, body []byte) []byte {
	t.Helper()
	q, _ := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(body))
	q.Header.Set("Content-Type", "application/json")
	if token != "" {
		q.Header.Set("Authorization", "Bearer "+token)
	}
	a, err := http.DefaultClient.Do(q)
	if err != nil {
		t.Error(err)
		return nil
	}
	defer func() { _ = a.Body.Close() }()
	answer, _ := io.ReadAll(a.Body)
	return answer
}

// startEmptyPeer returns the configuration of a first peer that has no data and answers at its address.
func startEmptyPeer(t *testing.T, others ...string) *Config {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	c := newPeerConfig(t, l.Addr().String(), append([]string{l.Addr().String()}, others...)...)
	c.Hooks.Listen = func(string) (net.Listener, error) { return l, nil }
	sealing, _, err := sealingKeys(t.Context(), &c.Config, c.log)
	require.NoError(t, err)
	stop, err := c.announceEmptyNode(nil, sealing)
	require.NoError(t, err)
	t.Cleanup(stop)
	return c
}

// TestPeersJoinThroughARelay puts an attacker between an empty node and a real member.
func TestPeersJoinThroughARelay(t *testing.T) {
	t.Parallel()
	relay := startImpostor(t)
	cfg := newPeerConfig(t, relay.addr, relay.addr)
	cfg.AdminTokenFile = filepath.Join(t.TempDir(), "admin.token")
	require.NoError(t, os.WriteFile(cfg.AdminTokenFile, []byte(peerAdminToken), 0o600))
	settingsFile := filepath.Join(t.TempDir(), "keyraft.yaml")
	listPeers := func(peers ...string) {
		require.NoError(t, os.WriteFile(settingsFile, []byte("peers:\n- "+strings.Join(peers, "\n- ")), 0o600))
	}
	listPeers(relay.addr)
	_, cfg.Origins, _ = config.Load(config.Sources{File: settingsFile}) // the file alone is incomplete
	require.NoError(t, cfg.chooseFirstStart(t.Context()))
	out, ended := make(firstLine, 1), make(chan error, 1)
	cfg.Stdout = out
	member, err := New(t.Context(), *cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- member.Run(ctx) }()
	defer func() {
		cancel()
		require.NoError(t, <-ended)
	}()
	testwait.Receive(t, "the member to be ready", out)
	direct := member.api.Addr().String()
	forward := func(question []byte) []byte {
		return callMember(t, "POST", "http://"+direct+peerproof.Path, "", question)
	}
	relay.setReply(forward)
	countRows := func(text string) int {
		member.services.Events.Flush(t.Context())
		return bytes.Count(callMember(t, "GET", "http://"+direct+"/admin/v1/audit/export", peerAdminToken, nil), []byte(text))
	}
	refusal := callMember(t, "GET", "http://"+direct+"/admin/v1/clients", peerJoinSecret, nil)
	assert.Contains(t, string(refusal), `"status":401`, "the admin API must refuse the join secret")

	// A removed node has both secrets. It names its own address, or a listed one.
	peer := startEmptyPeer(t, silentPeer, relay.addr)
	wantWaiting(t, peer, "do not list")
	listPeers(relay.addr, silentPeer, peer.APIAdvertise)
	wantWaiting(t, newPeerConfig(t, silentPeer, relay.addr), "cannot call this node back")
	wantWaiting(t, newPeerConfig(t, peer.APIAdvertise, relay.addr), "another process answers")
	assert.NotZero(t, countRows(`"action":"refuse","kind":"join token"`), "the audit log lacks the refused nodes")

	// The first peer has lost its disk. Its token pins the real cluster's CA.
	created := `"action":"create","kind":"join token","target":"` + peer.APIAdvertise + `"`
	c := new(*peer)
	require.NoError(t, askOnce(t, c))
	token, err := ca.ParseJoinToken(c.JoinToken.Reveal())
	require.NoError(t, err)
	assert.True(t, member.node.MatchesCA(token.Fingerprint))
	assert.False(t, c.Bootstrap)
	assert.Equal(t, "http://"+relay.addr, c.Join)
	forward(relay.lastQuestion())
	n := countRows(created)
	assert.Equal(t, 1, n, "one request and its replay have created %d join tokens", n)
	relay.wantNoSecrets(t)

	wantWaiting(t, newPeerConfig(t, selfPeer, selfPeer, direct), "answers there") // not the node that peers names
	c = newPeerConfig(t, selfPeer, selfPeer, relay.addr)
	require.NoError(t, os.WriteFile(c.JoinSecretFile, []byte("the-join-secret-of-another-cluster"), 0o600))
	wantWaiting(t, c, "does not prove")
	assert.NotZero(t, countRows(`"action":"refuse","kind":"credentials","target":"`+peerproof.Path), "the audit log lacks the stranger")

	// The secret is replaced without a restart, but not by an admin token.
	writeSecret := func(secret string, nodes ...*Config) {
		for _, node := range nodes {
			require.NoError(t, os.WriteFile(node.JoinSecretFile, []byte(secret), 0o600))
		}
	}
	writeSecret(peerAdminToken, cfg, peer)
	wantWaiting(t, peer, "holds an admin token")
	writeSecret("short", peer)
	wantWaiting(t, peer, "fewer than 22")
	const newSecret = "the-new-secret-of-all-the-peers"
	writeSecret(newSecret, cfg)
	writeSecret(peerJoinSecret, peer)
	wantWaiting(t, peer, "does not prove")
	writeSecret(newSecret, peer)

	// A window may end during the loop, so the limit applies after two windows at the latest.
	err = nil
	for i := 0; i <= 2*maxPeerTokens && err == nil; i++ {
		err = askOnce(t, peer)
	}
	assert.ErrorContains(t, err, "too many join tokens", "a flood of requests")
}

func TestAPeerAsksAgainIfItsJoinTokenHasEnded(t *testing.T) {
	t.Parallel()
	addresses := make([]string, 2)
	for i := range addresses {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		addresses[i] = l.Addr().String()
		require.NoError(t, l.Close())
	}

	first, second := newPeerConfig(t, addresses[0], addresses...), newPeerConfig(t, addresses[1], addresses...)
	first.APIAddr = addresses[0]
	second.APIAddr = addresses[1]
	first.Bootstrap = true

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	start := func(c *Config) {
		out := make(firstLine, 1)
		c.Stdout = out
		s, err := c.newNode(ctx)
		require.NoError(t, err)
		running.Go(func() { assert.NoError(t, s.Run(ctx)) })
		testwait.Receive(t, "the node to be ready", out)
	}

	start(first)
	require.NoError(t, second.chooseFirstStart(ctx))
	token, err := ca.ParseJoinToken(second.JoinToken.Reveal())
	require.NoError(t, err)
	token.Secret[0]++ // the cluster does not know it, as after its expiry
	second.JoinToken = config.Secret(token.Encode())

	start(second)
}
