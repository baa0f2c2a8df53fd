package cluster

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
)

// admission is a member's side of the join protocol. It checks join tokens, and issues a new node's certificate.
type admission struct {
	*env
	clock        *clock.Clock
	group        *group
	reader       *reader
	writer       *writer
	certificates *certificates
	removal      *removal
	claims       *claims
}

// acceptJoins serves join requests until the listener is closed.
func (ad *admission) acceptJoins(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}

		ad.wg.Go(func() {
			defer func() { _ = conn.Close() }()
			_ = conn.SetDeadline(time.Now().Add(joinTimeout))

			var req joinRequest
			if err := readMessage(conn, &req); err != nil {
				return // not a join request; send no response
			}

			ctx, cancel := context.WithTimeout(ad.ctx, joinTimeout)
			defer cancel()
			if req.MemberSerial != "" {
				_ = writeMessage(conn, ad.removal.handleRemovalQuery(req))
				return
			}
			if req.Claim != nil {
				ad.claims.receiveClaim(conn, req.Claim)
				return
			}
			if req.Check != nil {
				_ = writeMessage(conn, ad.handleJoinCheck(ctx, req, conn.RemoteAddr()))
				return
			}

			a, err := ad.handleJoin(ctx, req, conn.RemoteAddr())
			if err != nil {
				ad.log.Warn("rejected a join request", "node", req.NodeID, "from", conn.RemoteAddr().String(), "reason", err)
				a = &joinResponse{Error: err.Error()}
			}
			_ = writeMessage(conn, a)
		})
	}
}

// handleJoin validates a join request, consumes its token through raft and issues the node's certificate.
func (ad *admission) handleJoin(ctx context.Context, req joinRequest, from net.Addr) (*joinResponse, error) {
	if err := ca.ValidID(req.NodeID); err != nil {
		return nil, fmt.Errorf("node id: %w", err)
	}

	if err := ad.reader.confirmFresh(ctx); err != nil {
		return nil, err
	}
	v := ad.fsm.View()
	hash, err := ad.hashSecret(v, req.Secret)
	if err != nil {
		return nil, err
	}
	token := v.JoinToken(hash)
	if token == nil { // unauthenticated caller: reveal, sign and change nothing
		return nil, joinRefusal(command.NotFound, req.NodeID)
	}

	if req.Format != dataFormat {
		return nil, fmt.Errorf("the joining node has another data format: install the cluster's release (%s) on that node, then start it with the same token", ad.cfg.Version)
	}
	if req.FeatureLevel < uint32(v.Counters().Level) {
		return nil, fmt.Errorf("the cluster is at feature level %d, but the joining node supports only %d: install the cluster's release (%s) on that node, then start it with the same token",
			v.Counters().Level, req.FeatureLevel, ad.cfg.Version)
	}
	if err := ad.clock.Read().Err(); err != nil { // the certificate would have wrong dates
		return nil, fmt.Errorf("member %s admits no node: %w", ad.id.NodeID, err)
	}

	cluster := v.Cluster()
	if len(req.SealCheck) > 0 { // before the token is used up
		if err := ad.keys.Check(req.SealCheck); err != nil {
			return nil, fmt.Errorf("the joining node seals under key %s, this cluster under %s: give that node the cluster's sealing key (seal.key_file, seal.key_env or seal.key_exec) and start it with the same token",
				seal.KeyIDOf(req.SealCheck), strings.Join(ad.keys.KeyIDs(), ", "))
		}
	}

	authority, err := ad.certificates.loadCA(v)
	if err != nil {
		return nil, err
	}
	request, err := x509.ParseCertificateRequest(req.CSR)
	if err != nil {
		return nil, errors.New("the certificate request is damaged")
	}
	subject := ca.Identity{ClusterID: cluster.GetId(), NodeID: req.NodeID, Generation: cluster.GetGeneration()}
	cert, err := issueCertificate(authority, req.CSR, subject, ad.cfg.Now())
	if err != nil {
		return nil, err
	}

	public := sha256.Sum256(request.RawSubjectPublicKeyInfo)
	nonVoter := req.NonVoter || token.GetNonVoter()
	if req.WantSealKeys && ad.cfg.ShareSealKeys == "" {
		return nil, errors.New("this cluster's sealing key comes from its operator: configure the same one (seal.key_file, seal.key_env or seal.key_exec) at the joining node, then start it with the same token")
	}

	join := &command.Join{Hash: hash[:], Node: &state.Node{
		Id: req.NodeID, ApiAddr: req.APIAddr, NonVoter: nonVoter, Generation: cluster.GetGeneration(),
		PublicKey: public[:], Serial: cert.serial, FeatureLevel: req.FeatureLevel, Version: req.Version,
	}}
	join.CaVersion = newestActiveKey(v.ClusterKeys(keyCA)).GetVersion()
	r, err := ad.proposeJoin(ctx, join, from)
	if err != nil {
		return nil, err
	}
	if err := joinRefusal(r.Reject, req.NodeID); err != nil {
		return nil, err
	}

	resp := &joinResponse{
		ClusterID: cluster.GetId(), Generation: cluster.GetGeneration(), CA: authority.CertDER(), Cert: cert.Raw,
		NonVoter: nonVoter, SealCheck: cluster.GetSealCheck(), Index: r.Index,
		NodeID: ad.id.NodeID, Addr: ad.group.ownAddr(),
	}
	if v.Node(req.NodeID) != nil {
		applied := ad.fsm.View().Applied()
		resp.VoteFrom = &logPosition{Term: applied.Term, Index: applied.Index}
	}
	if req.WantSealKeys {
		resp.SealKeys = ad.cfg.ShareSealKeys
	}
	ad.log.Info("admitted a node", "node", req.NodeID)
	return resp, nil
}

// proposeJoin commits a new node's Join command. If an earlier, unfinished join reserved the node ID, it
// frees the ID and retries. Only a caller with a valid, unused join token can trigger this.
func (ad *admission) proposeJoin(ctx context.Context, join *command.Join, from net.Addr) (r command.Result, err error) {
	var c command.Command = join
	if ad.cfg.AuditJoin != nil {
		host, _, _ := net.SplitHostPort(from.String())
		if c, err = ad.cfg.AuditJoin(join, host); err != nil {
			return r, err
		}
	}
	r, err = ad.writer.propose(ctx, c)
	if err != nil || r.Reject != command.Exists {
		return r, err
	}
	freed, err := ad.clearHalfJoined(ctx, join.GetNode().GetId())
	if err != nil || !freed {
		return r, err
	}
	return ad.writer.propose(ctx, c)
}

// clearHalfJoined frees the ID of a node that was admitted but never contacted the leader. Call it only after
// the caller has presented a valid join token.
func (ad *admission) clearHalfJoined(ctx context.Context, id string) (freed bool, err error) {
	row := ad.fsm.View().Node(id)
	if row == nil || row.GetRemoved() {
		return false, nil
	}
	s, err := ad.group.serverOf(id)
	if err != nil || s != nil {
		return false, err
	}
	if ad.cfg.Now().UnixMilli()-row.GetJoinedAt() < joinTimeout.Milliseconds() {
		return false, nil // the node may still be joining
	}
	r, err := ad.writer.propose(ctx, &command.RemoveNode{Id: id})
	return err == nil && r.Reject == command.Accepted, err
}

// ErrNewJoinToken means that a join has failed because its token is not valid any more, or never was.
var ErrNewJoinToken = errors.New("create a new one with keyraft operator join-token")

func joinRefusal(r command.Reject, node string) error {
	switch r {
	case command.Accepted:
		return nil
	case command.NotFound:
		return fmt.Errorf("the join token is unknown to this cluster: %w", ErrNewJoinToken)
	case command.AlreadyExpired:
		return fmt.Errorf("the join token has expired: %w", ErrNewJoinToken)
	case command.AlreadyUsed:
		return fmt.Errorf("the join token was used already: %w", ErrNewJoinToken)
	case command.Exists:
		return fmt.Errorf("node id %q is taken by a member: choose another --node-id, or remove that member first", node)
	case command.Stale:
		return fmt.Errorf("a rotation of the cluster CA has ended the join token: %w", ErrNewJoinToken)
	case command.Conflict:
		return errors.New("the join token is for a non-voter: start with --non-voter, or create a token for a voter")
	default:
		return fmt.Errorf("the join was refused: %w", r)
	}
}

// deriveSecret derives a secret from an idempotency key, using HMAC with the cluster's hash key.
func (ad *admission) deriveSecret(v *state.View, purpose string, key []byte) (ca.Secret, error) {
	macKey, err := ad.hashKey(v)
	if err != nil {
		return ca.Secret{}, err
	}
	mac := hmac.New(sha256.New, macKey[:])
	mac.Write([]byte("keyraft " + purpose + "\x00"))
	mac.Write(key)
	return ca.Secret(mac.Sum(nil)), nil
}

// hashSecret hashes a join token's secret for storage, using the newest hash key. A new CA changes the hash, and so
// ends all tokens.
func (ad *admission) hashSecret(v *state.View, secret []byte) ([32]byte, error) {
	key, err := ad.hashKey(v)
	if err != nil {
		return [32]byte{}, err
	}
	if rows := v.ClusterKeys(keyCA); len(rows) > 1 {
		bound := seal.Key(seal.Hash(key, rows[len(rows)-1].GetPublicPart()))
		key = &bound
	}
	return seal.Hash(key, secret), nil
}

// hashKey decrypts and returns the newest key for hashing stored secrets.
func (ad *admission) hashKey(v *state.View) (*seal.Key, error) {
	keys := v.ClusterKeys(keyHash)
	if len(keys) == 0 {
		return nil, errors.New("this node's state holds no hash key yet: try another member")
	}
	k := keys[len(keys)-1]
	plain, err := ad.keys.Open(keyLabel(k.GetName(), k.GetVersion()), k.GetSealed())
	if err != nil {
		return nil, err
	}
	if len(plain) != 32 {
		return nil, fmt.Errorf("the hash key has %d bytes, want 32", len(plain))
	}
	key := seal.Key(plain)
	return &key, nil
}

// JoinToken creates a single-use token that lets one node join the cluster within ttl. If nonVoter is true,
// that node joins as a Raft non-voter. The token ends with the caller of ctx (command.WithCaller).
func (n *Node) JoinToken(ctx context.Context, ttl time.Duration, nonVoter bool) (token string, expires time.Time, err error) {
	v := n.fsm.View()
	if err := checkCASettled(v.ClusterKeys(keyCA)); err != nil { // the new node would trust only one of the CAs
		return "", time.Time{}, err
	}
	authority, err := n.certificates.loadCA(v)
	if err != nil {
		return "", time.Time{}, err
	}
	t, err := ca.NewJoinToken(authority.Fingerprint(), n.group.ownAddr())
	if err != nil {
		return "", time.Time{}, err
	}

	seed, isDerived, err := command.Propose(n.writer.propose).Seed(ctx)
	if err != nil {
		return "", time.Time{}, err
	}
	if isDerived { // a retry gets the same token
		if t.Secret, err = n.admission.deriveSecret(v, "join token", seed); err != nil {
			return "", time.Time{}, err
		}
	}
	hash, err := n.admission.hashSecret(v, t.Secret[:])
	if err != nil {
		return "", time.Time{}, err
	}

	expires = n.cfg.Now().Add(ttl)
	r, err := n.writer.propose(ctx, &command.PutJoinToken{Hash: hash[:], Token: &state.JoinToken{
		ExpiresAt: expires.UnixMilli(), NonVoter: nonVoter, CreatedAt: n.cfg.Now().UnixMilli(), Maker: command.CallerFrom(ctx),
	}})
	if err != nil {
		return "", time.Time{}, err
	}
	switch r.Reject {
	case command.Accepted:
	case command.Stale:
		return "", time.Time{}, errCallerEnded
	case command.KeyReused:
		return "", time.Time{}, member.Refuse(member.Unusable, "idempotency_key_reused", "the Idempotency-Key was used for another request; use a new one")
	default:
		return "", time.Time{}, member.Refuse(member.Conflict, "refused", "the join token was refused: %s", r.Reject)
	}

	if row := n.fsm.View().JoinToken(hash); row != nil {
		expires = time.UnixMilli(row.GetExpiresAt())
	}
	return t.Encode(), expires, nil
}
