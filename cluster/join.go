package cluster

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// Limits of the join protocol on the cluster port. It has one request and one response, each a JSON document
// with a four-byte length prefix. The joining node first verifies the cluster with the token's CA
// fingerprint. The cluster authenticates the node by the token alone.
const (
	maxJoinMessage = 64 << 10
	joinTimeout    = 20 * time.Second
)

type joinRequest struct {
	Secret       []byte `json:"secret"`
	CSR          []byte `json:"csr"`
	NodeID       string `json:"node_id"`
	NonVoter     bool   `json:"non_voter"`
	APIAddr      string `json:"api_addr"`
	FeatureLevel uint32 `json:"feature_level"`
	Version      string `json:"version"`
	WantSealKeys bool   `json:"want_seal_keys"`          // the joining node has no sealing key configured
	MemberSerial string `json:"member_serial,omitempty"` // if set, only asks whether this member was removed
	SealCheck    []byte `json:"seal_check,omitempty"`    // check value of the joiner's own sealing key

	Check *joinCheck `json:"check,omitempty"` // if set, only asks the member to connect to this node
}

type joinResponse struct {
	Error      string `json:"error,omitempty"`
	Removed    bool   `json:"removed,omitempty"` // answers MemberSerial
	ClusterID  string `json:"cluster_id,omitempty"`
	Generation uint64 `json:"generation,omitempty"`
	CA         []byte `json:"ca,omitempty"`
	Cert       []byte `json:"certificate,omitempty"`
	NonVoter   bool   `json:"non_voter,omitempty"`
	SealKeys   string `json:"seal_keys,omitempty"`
	SealCheck  []byte `json:"seal_check,omitempty"`
	Index      uint64 `json:"index,omitempty"`   // log index of the Join command
	NodeID     string `json:"node_id,omitempty"` // the responding member
	Addr       string `json:"addr,omitempty"`

	Check *joinCheckResult `json:"check,omitempty"` // answers a joinCheck
}

// String returns a placeholder, so that the secret never appears in logs.
func (joinRequest) String() string  { return "join request (hidden)" }
func (joinResponse) String() string { return "join response (hidden)" }

func writeMessage(w io.Writer, m any) error {
	raw, err := json.Marshal(m)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(raw))), raw...))
	return err
}

func readMessage(r io.Reader, into any) error {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n == 0 || n > maxJoinMessage {
		return fmt.Errorf("invalid message size of %d bytes", n)
	}
	raw := make([]byte, n)
	if _, err := io.ReadFull(r, raw); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

// joinResult holds the node identity and encryption keys that a node receives when it joins a cluster.
type joinResult struct {
	id       *identity
	keys     *seal.Keyring
	sealText string // the cluster's sealing keys, if this node had none
	index    uint64 // log index of the Join command
}

// joinTries is the number of join attempts. A used join token accepts a retry with the same key pair, so a
// lost response does no harm.
const joinTries = 3

// requestJoin asks the cluster that issued the join token to admit this node.
func requestJoin(ctx context.Context, cfg *Config, plan JoinPlan) (*joinResult, error) {
	token, err := ca.ParseJoinToken(plan.Token)
	if err != nil {
		return nil, err
	}
	key, csr, err := ca.NewRequest(cfg.NodeID)
	if err != nil {
		return nil, err
	}
	q := joinRequest{
		Secret: token.Secret[:], CSR: csr, NodeID: cfg.NodeID, NonVoter: cfg.NonVoter, APIAddr: cfg.APIAddr,
		FeatureLevel: command.Level, Version: cfg.Version, WantSealKeys: cfg.Keyring == nil,
	}
	if cfg.Keyring != nil {
		q.SealCheck = cfg.Keyring.CheckValue()
	}
	var a joinResponse
	checked := !plan.CheckBothWays
	for try := range joinTries {
		if !checked {
			err = checkBothWays(ctx, cfg, token)
			checked = err == nil
		}
		if errors.Is(err, errCannotJoin) {
			return nil, err
		}
		if checked {
			if a, err = sendJoinRequest(ctx, cfg, token, q); err == nil {
				break
			}
		}
		tried := token.Addr
		var failed net.Error
		silent := !checked && errors.As(err, &failed) && failed.Timeout()
		if plan.Find != nil {
			if addr, findErr := plan.Find(ctx, token.Fingerprint); findErr == nil {
				token.Addr = addr
			} else {
				err = fmt.Errorf("%w; %w", err, findErr)
			}
		}
		if silent && token.Addr == tried { // a firewall drops the packets, and the operator is waiting
			break
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(try+1) * 200 * time.Millisecond):
		}
	}
	if err != nil {
		return nil, explainNoMember(token.Addr, plan.MemberHost, err)
	}
	if a.Error != "" {
		return nil, errors.New(a.Error)
	}
	return acceptJoin(cfg, a, key)
}

func sendJoinRequest(ctx context.Context, cfg *Config, token ca.JoinToken, q joinRequest) (joinResponse, error) {
	var a joinResponse
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	conn, err := cfg.dialJoin(ctx, token.Addr, token.Fingerprint)
	if err != nil {
		return a, err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(joinTimeout))
	if err := writeMessage(conn, q); err != nil {
		return a, fmt.Errorf("send the join request: %w", err)
	}
	if err := readMessage(conn, &a); err != nil {
		return a, fmt.Errorf("read the join response: %w", err)
	}
	return a, nil
}

func acceptJoin(cfg *Config, a joinResponse, key []byte) (*joinResult, error) {
	keys, text := cfg.Keyring, ""
	if keys == nil {
		var err error
		text = a.SealKeys
		if keys, err = seal.ParseKeyring([]byte(text)); err != nil {
			return nil, fmt.Errorf("the cluster's sealing key: %w", err)
		}
	}
	if err := keys.Check(a.SealCheck); err != nil {
		return nil, err
	}
	sealed, err := keys.Seal(nodeKeyLabel(a.ClusterID, cfg.NodeID), key)
	if err != nil {
		return nil, err
	}
	id := &identity{
		ClusterID: a.ClusterID, NodeID: cfg.NodeID, Generation: a.Generation, NonVoter: a.NonVoter,
		CA: a.CA, Cert: a.Cert, SealedKey: sealed, IntroducerID: a.NodeID, IntroducerAddr: a.Addr,
	}
	return &joinResult{id: id, keys: keys, sealText: text, index: a.Index}, id.open(keys)
}

// acceptJoins serves join requests until the listener is closed.
func (n *Node) acceptJoins(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		n.wg.Go(func() {
			defer func() { _ = conn.Close() }()
			_ = conn.SetDeadline(time.Now().Add(joinTimeout))
			var q joinRequest
			if err := readMessage(conn, &q); err != nil {
				return // not a join request; send no response
			}
			ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
			defer cancel()
			if q.MemberSerial != "" {
				_ = writeMessage(conn, n.handleRemovalQuery(q))
				return
			}
			if q.Check != nil {
				_ = writeMessage(conn, n.handleJoinCheck(ctx, q, conn.RemoteAddr()))
				return
			}
			a, err := n.handleJoin(ctx, q)
			if err != nil {
				n.log.Warn("rejected a join request", "node", q.NodeID, "from", conn.RemoteAddr().String(), "reason", err)
				a = &joinResponse{Error: err.Error()}
			}
			_ = writeMessage(conn, a)
		})
	}
}

// handleJoin validates a join request, consumes its token through raft and issues the node's certificate.
func (n *Node) handleJoin(ctx context.Context, q joinRequest) (*joinResponse, error) {
	if err := ca.ValidID(q.NodeID); err != nil {
		return nil, fmt.Errorf("node id: %w", err)
	}
	if err := n.confirmFresh(ctx); err != nil {
		return nil, err
	}
	v := n.fsm.View()
	hash, err := n.hashSecret(v, q.Secret)
	if err != nil {
		return nil, err
	}
	token, known := v.JoinToken(hash)
	if !known { // unauthenticated caller: reveal, sign and change nothing
		return nil, joinRefusal(command.NotFound, q.NodeID)
	}
	if q.FeatureLevel < uint32(v.Counters().Level) {
		return nil, fmt.Errorf("the cluster is at feature level %d, but the joining node supports only %d: install the cluster's release (%s) on that node, then start it with the same token",
			v.Counters().Level, q.FeatureLevel, n.cfg.Version)
	}
	if err := n.readClock().ownError(); err != nil { // the certificate would have wrong dates
		return nil, fmt.Errorf("member %s admits no node: %w", n.id.NodeID, err)
	}
	cluster, _ := v.Cluster()
	if len(q.SealCheck) > 0 { // before the token is used up
		if err := n.keys.Check(q.SealCheck); err != nil {
			return nil, fmt.Errorf("the joining node seals under key %s, this cluster under %s: give that node the cluster's sealing key (seal.key_file, seal.key_env or seal.key_exec) and start it with the same token",
				seal.KeyIDOf(q.SealCheck), strings.Join(n.keys.KeyIDs(), ", "))
		}
	}
	authority, err := n.loadCA(v)
	if err != nil {
		return nil, err
	}
	request, err := x509.ParseCertificateRequest(q.CSR)
	if err != nil {
		return nil, errors.New("the certificate request is damaged")
	}
	cert, err := issueCertificate(authority, q.CSR, ca.Identity{ClusterID: cluster.GetId(), NodeID: q.NodeID, Generation: cluster.GetGeneration()}, n.cfg.Now())
	if err != nil {
		return nil, err
	}
	public := sha256.Sum256(request.RawSubjectPublicKeyInfo)
	nonVoter := q.NonVoter || token.GetNonVoter()
	if q.WantSealKeys && n.cfg.ShareSealKeys == "" {
		return nil, errors.New("this cluster's sealing key comes from its operator: configure the same one (seal.key_file, seal.key_env or seal.key_exec) at the joining node, then start it with the same token")
	}
	r, err := n.proposeJoin(ctx, &command.Join{Hash: hash[:], Node: &state.Node{
		Id: q.NodeID, ApiAddr: q.APIAddr, NonVoter: nonVoter, Generation: cluster.GetGeneration(),
		PublicKey: public[:], Serial: cert.serial, FeatureLevel: q.FeatureLevel, Version: q.Version,
	}})
	if err != nil {
		return nil, err
	}
	if err := joinRefusal(r.Reject, q.NodeID); err != nil {
		return nil, err
	}
	a := &joinResponse{
		ClusterID: cluster.GetId(), Generation: cluster.GetGeneration(), CA: authority.CertDER(), Cert: cert.Raw,
		NonVoter: nonVoter, SealCheck: cluster.GetSealCheck(), Index: r.Index,
		NodeID: n.id.NodeID, Addr: n.mux.Addr().String(),
	}
	if q.WantSealKeys {
		a.SealKeys = n.cfg.ShareSealKeys
	}
	n.log.Info("admitted a node", "node", q.NodeID)
	return a, nil
}

// proposeJoin commits a new node's Join command. If an earlier, unfinished join reserved the node ID, it
// frees the ID and retries. Only a caller with a valid, unused join token can trigger this.
func (n *Node) proposeJoin(ctx context.Context, join *command.Join) (command.Result, error) {
	r, err := n.Propose(ctx, join)
	if err != nil || r.Reject != command.Exists {
		return r, err
	}
	freed, err := n.clearHalfJoined(ctx, join.GetNode().GetId())
	if err != nil || !freed {
		return r, err
	}
	return n.Propose(ctx, join)
}

// clearHalfJoined frees the ID of a node that was admitted but never contacted the leader. Call it only after
// the caller has presented a valid join token.
func (n *Node) clearHalfJoined(ctx context.Context, id string) (freed bool, err error) {
	row, ok := n.fsm.View().Node(id)
	if !ok || row.GetRemoved() {
		return false, nil
	}
	s, err := n.serverOf(id)
	if err != nil || s != nil {
		return false, err
	}
	if n.cfg.Now().UnixMilli()-row.GetJoinedAt() < joinTimeout.Milliseconds() {
		return false, nil // the node may still be joining
	}
	r, err := n.Propose(ctx, &command.RemoveNode{Id: id})
	return err == nil && r.Reject == command.Accepted, err
}

func joinRefusal(r command.Reject, node string) error {
	switch r {
	case command.Accepted:
		return nil
	case command.NotFound:
		return errors.New("the join token is unknown to this cluster: create a new one with keyraft operator join-token")
	case command.AlreadyExpired:
		return errors.New("the join token has expired: create a new one with keyraft operator join-token")
	case command.AlreadyUsed:
		return errors.New("the join token was used already: create a new one with keyraft operator join-token")
	case command.Exists:
		return fmt.Errorf("node id %q is taken by a member: choose another --node-id, or remove that member first", node)
	case command.Conflict:
		return errors.New("the join token is for a non-voter: start with --non-voter, or create a token for a voter")
	default:
		return fmt.Errorf("the join was refused: %w", r)
	}
}

// loadCA decrypts the active CA private key and returns the cluster's CA.
func (n *Node) loadCA(v *state.View) (*ca.Authority, error) {
	k := newestActiveKey(v.ClusterKeys(keyCA))
	if k == nil {
		return nil, errors.New("this node's state holds no cluster authority yet: try another member")
	}
	plain, err := n.keys.Open(keyLabel(k.GetName(), k.GetVersion()), k.GetSealed())
	if err != nil {
		return nil, err
	}
	return ca.Load(k.GetPublicPart(), plain)
}

// deriveSecret derives a secret from an idempotency key, using HMAC with the cluster's hash key.
func (n *Node) deriveSecret(v *state.View, purpose string, key []byte) (ca.Secret, error) {
	under, err := n.hashKey(v)
	if err != nil {
		return ca.Secret{}, err
	}
	mac := hmac.New(sha256.New, under[:])
	mac.Write([]byte("keyraft " + purpose + "\x00"))
	mac.Write(key)
	return ca.Secret(mac.Sum(nil)), nil
}

// hashSecret hashes a join token's secret for storage, using the newest hash key. A new CA changes the hash, and so
// ends all tokens.
func (n *Node) hashSecret(v *state.View, secret []byte) ([32]byte, error) {
	key, err := n.hashKey(v)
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
func (n *Node) hashKey(v *state.View) (*seal.Key, error) {
	keys := v.ClusterKeys(keyHash)
	if len(keys) == 0 {
		return nil, errors.New("this node's state holds no hash key yet: try another member")
	}
	k := keys[len(keys)-1]
	plain, err := n.keys.Open(keyLabel(k.GetName(), k.GetVersion()), k.GetSealed())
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
// that node joins as a Raft non-voter.
func (n *Node) JoinToken(ctx context.Context, ttl time.Duration, nonVoter bool) (token string, expires time.Time, err error) {
	v := n.fsm.View()
	if err := checkCASettled(v.ClusterKeys(keyCA)); err != nil { // the new node would trust only one of the CAs
		return "", time.Time{}, err
	}
	authority, err := n.loadCA(v)
	if err != nil {
		return "", time.Time{}, err
	}
	t, err := ca.NewJoinToken(authority.Fingerprint(), n.mux.Addr().String())
	if err != nil {
		return "", time.Time{}, err
	}
	if idem, ok := command.KeyFrom(ctx); ok { // a retry gets the same token
		if t.Secret, err = n.deriveSecret(v, "join token", idem.Key[:]); err != nil {
			return "", time.Time{}, err
		}
	}
	hash, err := n.hashSecret(v, t.Secret[:])
	if err != nil {
		return "", time.Time{}, err
	}
	expires = n.cfg.Now().Add(ttl)
	r, err := n.Propose(ctx, &command.PutJoinToken{Hash: hash[:], Token: &state.JoinToken{
		ExpiresAt: expires.UnixMilli(), NonVoter: nonVoter, CreatedAt: n.cfg.Now().UnixMilli(),
	}})
	if err != nil {
		return "", time.Time{}, err
	}
	switch r.Reject {
	case command.Accepted:
	case command.KeyReused:
		return "", time.Time{}, newRefusal(http.StatusUnprocessableEntity, "idempotency_key_reused", "the Idempotency-Key was used for another request; use a new one")
	default:
		return "", time.Time{}, newRefusal(http.StatusConflict, "refused", "the join token was refused: %s", r.Reject)
	}
	if row, ok := n.fsm.View().JoinToken(hash); ok {
		expires = time.UnixMilli(row.GetExpiresAt())
	}
	return t.Encode(), expires, nil
}
