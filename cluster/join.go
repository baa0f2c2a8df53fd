package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/fsm/command"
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
	Format       int    `json:"format"` // see dataFormat
	FeatureLevel uint32 `json:"feature_level"`
	Version      string `json:"version"`
	WantSealKeys bool   `json:"want_seal_keys"`          // the joining node has no sealing key configured
	MemberSerial string `json:"member_serial,omitempty"` // if set, only asks whether this member was removed
	SealCheck    []byte `json:"seal_check,omitempty"`    // check value of the joiner's own sealing key

	Check *joinCheck `json:"check,omitempty"` // if set, only asks the member to connect to this node
	Claim []byte     `json:"claim,omitempty"` // if set, only a sealed Claim, which gets no response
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
	// VoteFrom is set if another node had this ID before. It is a committed entry after that node's removal.
	VoteFrom *logPosition `json:"vote_from,omitempty"`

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
	sealText string       // the cluster's sealing keys, if this node had none
	index    uint64       // log index of the Join command
	voteFrom *logPosition // see joinResponse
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
	req := joinRequest{
		Secret: token.Secret[:], CSR: csr, NodeID: cfg.NodeID, NonVoter: cfg.NonVoter, APIAddr: cfg.APIAddr,
		Format: dataFormat, FeatureLevel: command.Level, Version: cfg.Version, WantSealKeys: cfg.Keyring == nil,
	}
	if cfg.Keyring != nil {
		req.SealCheck = cfg.Keyring.CheckValue()
	}

	var resp joinResponse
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
			if resp, err = sendJoinRequest(ctx, cfg, token, req); err == nil {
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
		restFor(ctx, time.Duration(try+1)*200*time.Millisecond)
	}
	if err != nil {
		return nil, explainNoMember(token.Addr, plan.MemberHost, err)
	}

	if reason, ok := strings.CutSuffix(resp.Error, ErrNewJoinToken.Error()); ok {
		return nil, fmt.Errorf("%s%w", reason, ErrNewJoinToken)
	}
	if resp.Error != "" {
		return nil, errors.New(resp.Error)
	}
	return acceptJoin(cfg, resp, key)
}

func sendJoinRequest(ctx context.Context, cfg *Config, token ca.JoinToken, req joinRequest) (joinResponse, error) {
	var resp joinResponse
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	conn, err := cfg.dialJoin(ctx, token.Addr, token.Fingerprint)
	if err != nil {
		return resp, err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(joinTimeout))
	if err := writeMessage(conn, req); err != nil {
		return resp, fmt.Errorf("send the join request: %w", err)
	}
	if err := readMessage(conn, &resp); err != nil {
		return resp, fmt.Errorf("read the join response: %w", err)
	}
	return resp, nil
}

func acceptJoin(cfg *Config, resp joinResponse, key []byte) (*joinResult, error) {
	keys, text := cfg.Keyring, ""
	if keys == nil {
		var err error
		text = resp.SealKeys
		if keys, err = seal.ParseKeyring([]byte(text)); err != nil {
			return nil, fmt.Errorf("the cluster's sealing key: %w", err)
		}
	}
	if err := keys.Check(resp.SealCheck); err != nil {
		return nil, err
	}
	sealed, err := keys.Seal(nodeKeyLabel(resp.ClusterID, cfg.NodeID), key)
	if err != nil {
		return nil, err
	}
	id := &identity{
		ClusterID: resp.ClusterID, NodeID: cfg.NodeID, Generation: resp.Generation, NonVoter: resp.NonVoter,
		CA: resp.CA, Cert: resp.Cert, SealedKey: sealed, IntroducerID: resp.NodeID, IntroducerAddr: resp.Addr,
	}
	return &joinResult{id: id, keys: keys, sealText: text, index: resp.Index, voteFrom: resp.VoteFrom}, id.open(keys)
}
