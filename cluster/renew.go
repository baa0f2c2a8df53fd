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
	"github.com/keyraft/keyraft/cluster/clock"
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

// certificates renews this node's certificate, and rotates the cluster's CA.
type certificates struct {
	*env
	clock  *clock.Clock
	group  *group
	reader *reader
	writer *writer

	snapshotter *snapshotter
}

// renewLoop renews this node's certificate when a third of its lifetime is left, or the CA changes. It also keeps the
// node's key encrypted with the cluster's sealing key.
func (c *certificates) renewLoop(ctx context.Context) {
	retry := renewRetry
	var checked time.Time
	for {
		pause := followCAEvery
		err := c.followCA(ctx)
		if err == nil && time.Since(checked) >= renewEvery {
			if err = c.renewDue(ctx); err == nil {
				checked = time.Now()
			}
		}
		if err == nil {
			retry = renewRetry
		} else if ctx.Err() == nil {
			pause = retry
			retry = min(2*retry, renewRetryMax)
			c.log.Warn("this node's certificate could not be renewed; trying again", "until", c.id.cert.Load().Leaf.NotAfter.Format(time.RFC3339), "error", err)
		}

		if err := c.followSealingKey(); err != nil && c.logThrottle.shouldLog("sealing key", "failed", time.Now()) {
			c.log.Warn("this node still needs an old sealing key; trying again", "error", err)
		}
		if !restFor(ctx, pause) {
			return
		}
	}
}

func (c *certificates) renewDue(ctx context.Context) error {
	leaf := c.id.cert.Load().Leaf
	life := leaf.NotAfter.Sub(leaf.NotBefore)
	if c.cfg.Now().Before(leaf.NotAfter.Add(-life / 3)) {
		return nil
	}
	return c.renewCertificate(ctx)
}

// renewCertificate issues a new certificate for this node's existing key. It commits the new serial number
// first and keeps the old certificate valid, so a crash cannot lock the node out.
func (c *certificates) renewCertificate(ctx context.Context) error {
	if err := c.reader.confirmFresh(ctx); err != nil {
		return err
	}
	if err := c.clock.Read().Err(); err != nil { // peers would reject a certificate from the future
		return err
	}

	v := c.fsm.View()
	row := v.Node(c.id.NodeID)
	if row == nil || row.GetRemoved() {
		return errors.New("this node is not a member of the cluster")
	}

	authority, err := c.loadCA(v)
	if err != nil {
		return err
	}
	key, ok := c.id.cert.Load().PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return errors.New("this node's key is not an ECDSA key")
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: c.id.NodeID}}, key)
	if err != nil {
		return err
	}
	subject := ca.Identity{ClusterID: c.id.ClusterID, NodeID: c.id.NodeID, Generation: c.id.Generation}
	cert, err := issueCertificate(authority, csr, subject, c.cfg.Now())
	if err != nil {
		return err
	}

	want := cloneNode(row)
	want.Serial = cert.serial
	want.PreviousSerial = c.id.certSerial()
	r, err := c.writer.propose(ctx, &command.PutNode{Node: want})
	if err := errors.Join(err, r.Err()); err != nil {
		return err
	}

	c.id.Cert = cert.Raw
	c.id.CA = authority.CertDER()
	if err := c.applyIdentity(); err != nil {
		return err
	}
	c.log.Info("this node's certificate was renewed", "until", c.id.cert.Load().Leaf.NotAfter.Format(time.RFC3339))
	return nil
}

// applyIdentity puts a changed identity to use. It stores it first, because a rotation relies on what a node uses.
func (c *certificates) applyIdentity() error {
	if err := c.id.save(c.cfg.DataDir); err != nil {
		return fmt.Errorf("store %s: %w", identityFile, err)
	}
	defer c.group.mux.RecheckPeers()
	return c.id.open(c.keys)
}
