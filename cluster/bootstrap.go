package cluster

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/storage"
)

// Names of the cryptographic keys that all nodes share and that this package uses.
const (
	keyCA            = "ca"
	keyGossip        = "gossip"         // encrypts gossip between nodes
	keyGatewayGossip = "gateway-gossip" // encrypts gossip with gateways
	keyHash          = "hash"           // hashes stored secrets
)

// keyLabel returns the label for encrypting a cluster key. It ties the ciphertext to name and version.
func keyLabel(name string, version uint32) string {
	return fmt.Sprintf("cluster-key/%s/%d", name, version)
}

// bootstrapFile is the file that holds the command to create the cluster until it is applied, so that a node
// creates the same cluster after a crash. All secrets in the file are encrypted or hashed.
const bootstrapFile = "bootstrap.pending"

// createCluster prepares a new one-node cluster. It generates the cluster ID, the CA, the node certificate
// and the gossip keys.
func (n *Node) createCluster() error {
	cmd := n.cfg.Bootstrap
	name := make([]byte, 8)
	if _, err := rand.Read(name); err != nil {
		return err
	}
	cluster := "k" + hex.EncodeToString(name)
	now := n.cfg.Now()
	authority, err := ca.Create(cluster, now)
	if err != nil {
		return err
	}

	key, csr, err := ca.NewRequest(n.cfg.NodeID)
	if err != nil {
		return err
	}
	cert, err := issueCertificate(authority, csr, ca.Identity{ClusterID: cluster, NodeID: n.cfg.NodeID, Generation: 1}, now)
	if err != nil {
		return err
	}
	public := sha256.Sum256(cert.RawSubjectPublicKeyInfo)

	sealedKey, err := n.keys.Seal(nodeKeyLabel(cluster, n.cfg.NodeID), key)
	if err != nil {
		return err
	}
	n.id = &identity{
		ClusterID: cluster, NodeID: n.cfg.NodeID, Generation: 1, CA: authority.CertDER(), Cert: cert.Raw,
		SealedKey: sealedKey,
	}
	if err := n.id.open(n.keys); err != nil {
		return err
	}

	cmd.Cluster.Id = cluster
	cmd.Cluster.Generation = 1
	cmd.FeatureLevel = n.cfg.Level
	cmd.Cluster.CreatedAt = now.UnixMilli()
	cmd.Cluster.SealCheck = n.keys.CheckValue()
	cmd.Node = &state.Node{
		Id: n.cfg.NodeID, Generation: 1, PublicKey: public[:], Serial: cert.serial, JoinedAt: now.UnixMilli(),
		FeatureLevel: n.cfg.Level, Version: n.cfg.Version, ApiAddr: n.cfg.APIAddr,
	}
	if err := n.addClusterKeys(cmd, authority); err != nil {
		return err
	}

	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(cmd)
	if err != nil {
		return err
	}
	if err := storage.WriteFile(filepath.Join(n.cfg.DataDir, bootstrapFile), raw); err != nil {
		return err
	}
	return n.id.save(n.cfg.DataDir)
}

func (n *Node) addClusterKeys(cmd *command.Bootstrap, authority *ca.Authority) error {
	add := func(name string, plain, public []byte) error {
		sealed, err := n.keys.Seal(keyLabel(name, 1), plain)
		cmd.Keys = append(cmd.Keys, &state.ClusterKey{
			Name: name, Version: 1, Sealed: sealed, PublicPart: public, Status: "active", CreatedAt: cmd.GetCluster().GetCreatedAt(),
		})
		return err
	}
	gossip, gateways := seal.GenerateKey(), seal.GenerateKey()
	return errors.Join(
		add(keyCA, authority.KeyDER(), authority.CertDER()),
		add(keyGossip, gossip[:], nil),
		add(keyGatewayGossip, gateways[:], nil),
	)
}

func (n *Node) pendingBootstrap() bool {
	_, err := os.Stat(filepath.Join(n.cfg.DataDir, bootstrapFile))
	return err == nil
}

// bootstrapRaft writes the initial raft configuration, with this node as the only voter. It does nothing if
// an earlier, interrupted start already wrote it.
func (n *Node) bootstrapRaft(config *raft.Config) error {
	store, trans := n.folder.store, n.group.transport
	members := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: config.LocalID, Address: trans.LocalAddr()}}}
	err := raft.BootstrapCluster(config, store.LogStore(), store.StableStore(), n.folder.snapshots, trans, members)
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("write the first configuration: %w", err)
	}
	return nil
}

// finishBootstrap commits the pending Bootstrap command, if any, and removes its file.
func (l *leader) finishBootstrap(ctx context.Context) error {
	path := filepath.Join(l.cfg.DataDir, bootstrapFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if l.fsm.View().Cluster() == nil {
		cmd := &command.Bootstrap{}
		if err := proto.Unmarshal(raw, cmd); err != nil {
			return fmt.Errorf("%s is damaged: %w", bootstrapFile, err)
		}
		r, err := l.writer.propose(ctx, cmd)
		if err != nil {
			return err
		}
		if r.Reject != command.Accepted && r.Reject != command.Exists && r.Reject != command.EpochChanged {
			return r.Err()
		}
	}
	return os.Remove(path)
}
