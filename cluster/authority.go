package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
)

// topicAuthorities is the RPC topic that returns a node's authorities.
const topicAuthorities = "authorities"

// authorities holds the certificates (DER) of the CA that signs a node's certificate, and of the CAs that it trusts.
type authorities struct {
	Issuer  []byte   `json:"issuer"`
	Trusted [][]byte `json:"trusted"`
}

func (a authorities) equal(b authorities) bool {
	return bytes.Equal(a.Issuer, b.Issuer) && slices.EqualFunc(a.Trusted, b.Trusted, bytes.Equal)
}

// authoritiesOf returns what the stored versions of the CA demand of every node.
func authoritiesOf(rows []*state.ClusterKey) authorities {
	want := authorities{Issuer: newestActiveKey(rows).GetPublicPart()}
	for _, k := range rows {
		if k.GetStatus() == state.ClusterKeyNext || k.GetStatus() == state.ClusterKeyActive {
			want.Trusted = append(want.Trusted, k.GetPublicPart())
		}
	}
	return want
}

// nextCAStep returns the version of the CA that a rotation changes next, and its new status. It returns nil if no
// rotation is running.
func nextCAStep(rows []*state.ClusterKey) (*state.ClusterKey, string) {
	if len(rows) < 2 {
		return nil, ""
	}
	switch old, newest := rows[len(rows)-2], rows[len(rows)-1]; {
	case newest.GetStatus() == state.ClusterKeyNext:
		return newest, state.ClusterKeyActive
	case old.GetStatus() == state.ClusterKeyActive:
		return old, state.ClusterKeyRetiring
	case old.GetStatus() == state.ClusterKeyRetiring:
		return old, state.ClusterKeyRetired
	}
	return nil, ""
}

func checkCASettled(rows []*state.ClusterKey) error {
	if k, _ := nextCAStep(rows); k != nil {
		return member.Refuse(member.Conflict, "rotation_running", "the cluster CA is being rotated; start or remove the members that are down, then try again")
	}
	return nil
}

// RotateCA starts to replace the cluster's CA, ends all join tokens and returns the new version. The leader does the
// rest in the background (ADR 19). It refuses while a rotation is running, or if a member could not take part.
func (n *Node) RotateCA(ctx context.Context) (*state.ClusterKey, error) {
	if err := n.reader.confirmFresh(ctx); err != nil {
		return nil, wrapUnavailable(err)
	}
	if err := n.clock.Read().Err(); err != nil { // the certificate would have wrong dates
		return nil, wrapUnavailable(err)
	}

	rows := n.fsm.View().ClusterKeys(keyCA)
	if err := checkCASettled(rows); err != nil {
		return nil, err
	}
	if missing := n.certificates.membersWithout(ctx, authoritiesOf(rows)); missing != "" {
		return nil, member.Refuse(member.Conflict, "refused", "the rotation needs every member; start, upgrade or remove %s, then try again", missing)
	}

	authority, err := ca.Create(n.id.ClusterID, n.cfg.Now())
	if err != nil {
		return nil, err
	}
	k := &state.ClusterKey{
		Name: keyCA, Version: newestActiveKey(rows).GetVersion() + 1, PublicPart: authority.CertDER(),
		Status: state.ClusterKeyNext, CreatedAt: n.cfg.Now().UnixMilli(),
	}
	if k.Sealed, err = n.keys.Seal(keyLabel(keyCA, k.GetVersion()), authority.KeyDER()); err != nil {
		return nil, err
	}

	r, err := n.writer.propose(ctx, &command.PutClusterKey{NewVersion: true, Key: k})
	if err != nil {
		return nil, err
	}
	rows = n.fsm.View().ClusterKeys(keyCA) // on a retry, the newest version is that of the first attempt
	return rows[len(rows)-1], r.Err()
}

// rotateCAJob takes the next step of a rotation once every member has stored the previous one.
func (c *certificates) rotateCAJob(ctx context.Context) error {
	rows := c.fsm.View().ClusterKeys(keyCA)
	k, status := nextCAStep(rows)
	if k == nil {
		return nil
	}
	if missing := c.membersWithout(ctx, authoritiesOf(rows)); missing != "" {
		return fmt.Errorf("the rotation of the cluster CA waits for %s", missing)
	}
	return c.writer.setKeyStatus(ctx, k, status)
}

// membersWithout lists the members that have other authorities or do not answer.
func (c *certificates) membersWithout(ctx context.Context, want authorities) string {
	return strings.Join(slices.DeleteFunc(c.group.memberIDs(), func(id string) bool {
		ask, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		var held authorities
		return c.group.askJSON(ask, id, topicAuthorities, nil, &held) == nil && held.equal(want)
	}), ", ")
}

// followCA does this node's part of a rotation. Only renewLoop may call it.
func (c *certificates) followCA(ctx context.Context) error {
	if c.progress.confirmedAt.Load() == 0 { // a state that is being replayed may still trust a retired CA
		return nil
	}
	want, held := authoritiesOf(c.fsm.View().ClusterKeys(keyCA)), c.id.trust.Load()
	if want.Issuer == nil || held.equal(want) {
		return nil
	}
	c.id.Trusted = want.Trusted
	if !bytes.Equal(held.Issuer, want.Issuer) {
		return c.renewCertificate(ctx)
	}
	return c.applyIdentity()
}

// loadCA decrypts the active CA private key and returns the cluster's CA.
func (c *certificates) loadCA(v *state.View) (*ca.Authority, error) {
	k := newestActiveKey(v.ClusterKeys(keyCA))
	if k == nil {
		return nil, errors.New("this node's state holds no cluster authority yet: try another member")
	}
	plain, err := c.keys.Open(keyLabel(k.GetName(), k.GetVersion()), k.GetSealed())
	if err != nil {
		return nil, err
	}
	return ca.Load(k.GetPublicPart(), plain)
}

// MatchesCA reports whether fingerprint is the SHA-256 hash of a CA that this node trusts. Callers learn
// the fingerprint from a join token.
func (n *Node) MatchesCA(fingerprint [32]byte) bool {
	return slices.ContainsFunc(n.id.trust.Load().Trusted, func(der []byte) bool { return sha256.Sum256(der) == fingerprint })
}
