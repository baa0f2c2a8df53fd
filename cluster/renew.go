package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/fsm/command"
)

// A node checks the age of its certificate every renewEvery, and the cluster's CA every followCAEvery. After a
// failure, the pause starts at renewRetry and doubles up to renewRetryMax.
const (
	renewEvery    = time.Hour
	followCAEvery = time.Second
	renewRetry    = 500 * time.Millisecond
	renewRetryMax = time.Minute
)

// renewLoop renews this node's certificate when a third of its lifetime is left, or the CA changes.
func (n *Node) renewLoop(ctx context.Context) {
	retry := renewRetry
	var checked time.Time
	for {
		pause := followCAEvery
		err := n.followCA(ctx)
		if err == nil && time.Since(checked) >= renewEvery {
			if err = n.renewDue(ctx); err == nil {
				checked = time.Now()
			}
		}
		if err == nil {
			retry = renewRetry
		} else if ctx.Err() == nil {
			pause = retry
			retry = min(2*retry, renewRetryMax)
			n.log.Warn("this node's certificate could not be renewed; trying again", "until", n.id.cert.Load().Leaf.NotAfter.Format(time.RFC3339), "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

func (n *Node) renewDue(ctx context.Context) error {
	leaf := n.id.cert.Load().Leaf
	life := leaf.NotAfter.Sub(leaf.NotBefore)
	if n.cfg.Now().Before(leaf.NotAfter.Add(-life / 3)) {
		return nil
	}
	return n.renewCertificate(ctx)
}

// renewCertificate issues a new certificate for this node's existing key. It commits the new serial number
// first and keeps the old certificate valid, so a crash cannot lock the node out.
func (n *Node) renewCertificate(ctx context.Context) error {
	if err := n.confirmFresh(ctx); err != nil {
		return err
	}
	if err := n.readClock().ownError(); err != nil { // peers would reject a certificate from the future
		return err
	}
	v := n.fsm.View()
	row, ok := v.Node(n.id.NodeID)
	if !ok || row.GetRemoved() {
		return errors.New("this node is not a member of the cluster")
	}
	authority, err := n.loadCA(v)
	if err != nil {
		return err
	}
	key, ok := n.id.cert.Load().PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return errors.New("this node's key is not an ECDSA key")
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: n.id.NodeID}}, key)
	if err != nil {
		return err
	}
	cert, err := issueCertificate(authority, csr, ca.Identity{ClusterID: n.id.ClusterID, NodeID: n.id.NodeID, Generation: n.id.Generation}, n.cfg.Now())
	if err != nil {
		return err
	}
	want := cloneNode(row)
	want.Serial, want.PreviousSerial = cert.serial, n.certSerial()
	r, err := n.Propose(ctx, &command.PutNode{Node: want})
	if err := errors.Join(err, r.Err()); err != nil {
		return err
	}
	n.id.Cert, n.id.CA = cert.Raw, authority.CertDER()
	if err := n.applyIdentity(); err != nil {
		return err
	}
	n.log.Info("this node's certificate was renewed", "until", n.id.cert.Load().Leaf.NotAfter.Format(time.RFC3339))
	return nil
}

// applyIdentity puts a changed identity to use. It stores it first, because a rotation relies on what a node uses.
func (n *Node) applyIdentity() error {
	if err := n.id.save(n.cfg.DataDir); err != nil {
		return fmt.Errorf("store %s: %w", identityFile, err)
	}
	defer n.mux.RecheckPeers()
	return n.id.open(n.keys)
}
