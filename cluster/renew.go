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

// renewEvery is how often a node checks whether its certificate needs renewal. After a failure, the pause
// starts at renewRetry and doubles up to renewEvery.
const (
	renewEvery = time.Hour
	renewRetry = 500 * time.Millisecond
)

// renewLoop renews this node's certificate when a third of its lifetime is left.
func (n *Node) renewLoop(ctx context.Context) {
	retry := renewRetry
	for {
		pause := renewEvery
		if err := n.renewDue(ctx); err == nil {
			retry = renewRetry
		} else if ctx.Err() == nil {
			pause = retry
			retry = min(2*retry, renewEvery)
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
	n.id.Cert = cert.Raw
	if err := n.id.open(n.keys); err != nil {
		return err
	}
	if err := n.id.save(n.cfg.DataDir); err != nil {
		return fmt.Errorf("store the new certificate: %w", err)
	}
	n.log.Info("this node's certificate was renewed", "until", n.id.cert.Load().Leaf.NotAfter.Format(time.RFC3339))
	return nil
}
