// Package peerproof protects the messages between nodes that have the setting peers (ADR 19).
//
// A node sends a Question, and a peer returns an Answer. Both are encrypted and authenticated
// twice: with a key derived from the join secret, and then with the sealing key. So only a node that has both
// secrets can read or write a message. The package is safe for concurrent use.
package peerproof

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// Path is the API path to which a node posts its Question.
const Path = "/cluster/v1/peers"

// The labels differ, so a question never passes as an answer. An answer's label ends with the question's nonce.
const (
	keyLabel      = "keyraft/peers/v1/key"
	questionLabel = "keyraft/peers/v1/question"
	answerLabel   = "keyraft/peers/v1/answer/"
)

// ErrNoProof means that a message was made with other secrets or for another question, or that it was changed.
var ErrNoProof = errors.New("the message does not prove that its sender has this node's sealing key and join secret")

// Envelope is the JSON body of a request or response.
type Envelope struct {
	Sealed string `json:"sealed"` // base64url without padding
}

// Question asks a peer for its state, or for a join token.
type Question struct {
	// Nonce must be random, and new for each question.
	Nonce string `json:"nonce"`
	// Challenge, if set, asks for a join token. It comes from the peer's previous answer.
	Challenge string `json:"challenge,omitempty"`
	// Node is the asking node's api_advertise_addr.
	Node string `json:"node"`
	// Ticket is a random value of the asking process. It comes with Challenge, and proves that this very
	// process answers at Node.
	Ticket string `json:"ticket,omitempty"`
	// NodeID is the setting node_id of an empty node, if it has one.
	NodeID string `json:"node_id,omitempty"`
	// ClusterID is set by a node with data. A peer of another cluster asks back before it answers.
	ClusterID string `json:"cluster_id,omitempty"`
}

// Answer is a peer's reply to one Question.
type Answer struct {
	Addr string `json:"addr"` // the peer's api_advertise_addr

	Empty      bool              `json:"empty,omitempty"`      // the peer has no data
	FirstPeer  string            `json:"first_peer,omitempty"` // the first item of an empty peer's setting peers
	TicketHash [sha256.Size]byte `json:"ticket_hash,omitzero"` // SHA-256 of an empty peer's ticket

	Challenge string `json:"challenge,omitempty"` // a ready member gives one join token for this value
	JoinToken string `json:"join_token,omitempty"`
	Refusal   string `json:"refusal,omitempty"` // why a member gives neither

	Cluster Cluster `json:"cluster,omitzero"` // zero if the peer is empty
}

// Cluster describes the cluster to which a peer belongs.
type Cluster struct {
	ID        string `json:"id"`
	CreatedAt int64  `json:"created_at,omitempty"` // Unix milliseconds; 0 until the peer has loaded its state
	SourceID  string `json:"source_id,omitempty"`  // the cluster whose backup it continues
	HasLeader bool   `json:"has_leader,omitempty"`
	Yielded   bool   `json:"yielded,omitempty"` // the peer has stopped serving in favour of another cluster
}

// Keys seals and opens messages. Create it with NewKeys.
type Keys struct {
	inner *seal.Keyring
	outer *seal.Keyring
}

// NewKeys returns the keys for a node's sealing keys and join secret. It uses HKDF (RFC 5869).
//
// The sealing key is the outer layer because it is always random. A recorded message thus does not help to
// guess a weak join secret.
func NewKeys(sealing *seal.Keyring, joinSecret string) (Keys, error) {
	derived, err := hkdf.Key(sha256.New, []byte(joinSecret), nil, keyLabel, len(seal.Key{}))
	if err != nil {
		return Keys{}, fmt.Errorf("derive the key for peers: %w", err)
	}
	inner, err := seal.NewKeyring(seal.Key(derived))
	return Keys{inner: inner, outer: sealing}, err
}

// SealQuestion encrypts q.
func (k Keys) SealQuestion(q Question) (Envelope, error) { return k.seal(questionLabel, q) }

// OpenQuestion decrypts a question, or returns ErrNoProof. It cannot detect that a question was sent before.
func (k Keys) OpenQuestion(e Envelope) (q Question, err error) {
	err = k.open(questionLabel, e, &q)
	return q, err
}

// SealAnswer encrypts a as the answer to q.
func (k Keys) SealAnswer(q Question, a Answer) (Envelope, error) {
	return k.seal(answerLabel+q.Nonce, a)
}

// OpenAnswer decrypts the answer to q, or returns ErrNoProof.
func (k Keys) OpenAnswer(q Question, e Envelope) (a Answer, err error) {
	err = k.open(answerLabel+q.Nonce, e, &a)
	return a, err
}

func (k Keys) seal(label string, message any) (Envelope, error) {
	data, err := json.Marshal(message)
	if err != nil {
		return Envelope{}, err
	}
	for _, layer := range []*seal.Keyring{k.inner, k.outer} {
		if data, err = layer.Seal(label, data); err != nil {
			return Envelope{}, err
		}
	}
	return Envelope{Sealed: base64.RawURLEncoding.EncodeToString(data)}, nil
}

// open returns the same error for every failure, so a stranger does not learn which secret was right.
func (k Keys) open(label string, e Envelope, into any) error {
	data, err := base64.RawURLEncoding.DecodeString(e.Sealed)
	if err != nil {
		return ErrNoProof
	}
	for _, layer := range []*seal.Keyring{k.outer, k.inner} {
		if data, err = layer.Open(label, data); err != nil {
			return ErrNoProof
		}
	}
	if json.Unmarshal(data, into) != nil {
		return ErrNoProof
	}
	return nil
}
