package cluster_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// thief has a cluster's sealing key and reaches its nodes.
type thief struct {
	keys *seal.Keyring
	dial func(context.Context, string) (net.Conn, error)
}

func startWithThief(t *testing.T) (*testcluster.Cluster, *thief) {
	t.Helper()
	var attacker thief
	return testcluster.StartWith(t, 3, testcluster.Options{Change: func(cfg *cluster.Config) {
		if attacker.keys == nil {
			attacker = thief{cfg.Keyring, cfg.Dial}
		}
	}}), &attacker
}

// isAccepted copies the certificate of n with a key of its own, signs it with a version of the CA, and connects to n.
func (attacker *thief) isAccepted(t *testing.T, n *testcluster.Node, authority *state.ClusterKey) bool {
	t.Helper()
	plain, err := attacker.keys.Open(fmt.Sprintf("cluster-key/ca/%d", authority.GetVersion()), authority.GetSealed())
	require.NoError(t, err)
	signer, err := x509.ParsePKCS8PrivateKey(plain)
	require.NoError(t, err)
	parent, err := x509.ParseCertificate(authority.GetPublicPart())
	require.NoError(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	raw, err := attacker.dial(t.Context(), n.ClusterAddr())
	require.NoError(t, err)
	defer raw.Close()
	var genuine *x509.Certificate
	conn := tls.Client(raw, &tls.Config{
		NextProtos: []string{"keyraft-raft/1"}, InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error { genuine = cs.PeerCertificates[0]; return nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			der, err := x509.CreateCertificate(rand.Reader, genuine, parent, key.Public(), signer)
			return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
		},
	})
	require.NoError(t, conn.HandshakeContext(t.Context()))
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
	_, err = conn.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}

func caStates(n *testcluster.Node) string {
	var states []string
	for _, k := range n.LocalView().ClusterKeys("ca") {
		states = append(states, k.GetStatus())
	}
	return strings.Join(states, " ")
}

func awaitCAStates(c *testcluster.Cluster, want string) {
	c.WaitFor("the CAs to be "+want, func() bool { return caStates(c.AwaitLeader()) == want })
}

func TestTheKeyOfTheCADoesNotMakeAMember(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, attacker := startWithThief(t)
		for _, n := range c.Nodes() {
			if attacker.isAccepted(t, n, n.LocalView().ClusterKeys("ca")[0]) {
				t.Errorf("%s accepts a member's name and serial number with another key, want a refusal", n.Name)
			}
		}
	})
}

func TestARotationEndsTheOldCA(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, attacker := startWithThief(t)
		leader := c.AwaitLeader()
		var backup bytes.Buffer
		_, err := leader.Backup(t.Context(), &backup)
		require.NoError(t, err)
		token, err := ca.ParseJoinToken(c.Token(false))
		require.NoError(t, err)
		term := leader.LocalView().Applied().Term
		_, err = c.Followers()[0].RotateCA(t.Context())
		require.NoError(t, err)
		c.WaitFor("the rotation", func() bool {
			for _, n := range c.Nodes() {
				_, err := n.Propose(t.Context(), revocation("during the rotation"))
				require.NoError(t, err)
			}
			time.Sleep(200 * time.Millisecond)
			return caStates(leader) == "retired active"
		})
		require.Equal(t, term, leader.LocalView().Applied().Term, "the term after the rotation")

		authorities := leader.LocalView().ClusterKeys("ca")
		token.Fingerprint = sha256.Sum256(authorities[1].GetPublicPart()) // it is no secret
		_, err = c.TryJoin("late", token.Encode(), nil)
		require.ErrorContains(t, err, "the join token is unknown")
		_, err = c.AwaitLeader().Restore(t.Context(), &backup, member.RestoreOptions{})
		require.NoError(t, err)
		c.JoinNode("x1", false)
		c.EqualChecksums()

		// A node without a leader cannot know the members, so only the CA protects it.
		nodes := c.LiveNodes()
		for _, n := range nodes {
			n.Kill()
		}
		for _, n := range nodes {
			require.NoError(t, n.TryRestart())
			assert.False(t, attacker.isAccepted(t, n, authorities[0]), "%s accepts the old CA", n.Name)
			assert.True(t, attacker.isAccepted(t, n, authorities[1]), "%s refuses the new CA", n.Name)
			n.Kill()
		}
	})
}

// TestARotationOfTheCAWaitsForEveryMember kills the leader at each step.
func TestARotationOfTheCAWaitsForEveryMember(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		_, err := c.AwaitLeader().RotateCA(t.Context())
		require.NoError(t, err)
		for _, step := range []string{"active next", "active active", "retiring active"} {
			awaitCAStates(c, step)
			down := c.AwaitLeader()
			down.Kill()
			time.Sleep(10 * time.Second)
			leader := c.AwaitLeader()
			if got := caStates(leader); got != step {
				t.Fatalf("without %s, the CAs are %q, want %q", down.Name, got, step)
			}
			_, err = leader.RotateCA(t.Context())
			require.ErrorContains(t, err, "is being rotated")
			_, _, err = leader.JoinToken(t.Context(), time.Hour, false)
			require.ErrorContains(t, err, "is being rotated")
			down.Restart()
		}
		awaitCAStates(c, "retired active")
		c.EqualChecksums()

		lost := c.Followers()[0]
		lost.Kill()
		_, err = c.AwaitLeader().RotateCA(t.Context())
		require.ErrorContains(t, err, "remove "+lost.Name)
		require.NoError(t, c.AwaitLeader().Remove(t.Context(), lost.Name, false))
		_, err = c.AwaitLeader().RotateCA(t.Context())
		require.NoError(t, err)
		awaitCAStates(c, "retired retired active")
	})
}
