// Package repeats lets a cluster recognize a request that it has just answered, or is still answering, without a Raft write (ADR 78).
//
// A request carries a stamp, which names the node that holds its answer in memory. Answers are encrypted with a key that follows
// from the request and its sender's secret, so the holder can read none. An answer can be lost, and its repeat then counts as a new
// request. So this package must never be what keeps a one-time value from being used twice.
package repeats

import (
	"context"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

const (
	// Topic is the RPC topic on which nodes ask the holder of an answer.
	Topic = "keyraft.repeats"
	// Lifetime is how long an answer is kept.
	Lifetime = 5 * time.Minute

	askTimeout  = 2 * time.Second // after this, a holder counts as down; it must exceed maxWait
	answerLabel = "answer to a request"
)

// Config holds what a Memory needs of its node. All fields are required.
type Config struct {
	Node   string          // the ID of this node
	Nodes  func() []string // the IDs of all members
	Leader func() string   // its ID, or ""
	Now    func() time.Time
	// Ask has another node answer body with Memory.HandleQuery.
	Ask func(ctx context.Context, node, topic string, body []byte) ([]byte, error)
}

// Memory is one node's part in recognizing repeats. It is safe for concurrent use.
type Memory struct {
	cfg  Config
	held *shelf
}

// New returns a Memory that holds no answers.
func New(cfg Config) *Memory { return &Memory{cfg, newShelf(cfg.Now, maxBytes)} }

const tagLength = 8

// tagOf returns what stands for a node in a stamp.
func tagOf(node string) string {
	sum := sha256.Sum256([]byte(node))
	return hex.EncodeToString(sum[:tagLength/2])
}

// NewStamp returns a random stamp that names this node.
func (m *Memory) NewStamp() string { return tagOf(m.cfg.Node) + rand.Text()[:16] }

var stampPattern = regexp.MustCompile(`^[0-9a-f]{8}[A-Z2-7]{16}$`)

// IsStamp reports whether text has the form of a stamp.
func IsStamp(text string) bool { return stampPattern.MatchString(text) }

// Turn is the right to carry a request out. Its repeats wait until End is called.
type Turn struct {
	m      *Memory
	holder string // "" if none has answered
	id     []byte
	cipher *seal.Cipher
}

// Begin returns the answer that the same request has got before. If there is none, it returns a Turn instead. It waits while an earlier
// one is running, and fails if ctx ends meanwhile. request must include the stamp, and secret must be known only to its sender.
func (m *Memory) Begin(ctx context.Context, stamp, secret string, request []byte) (first []byte, _ *Turn, err error) {
	derived, err := hkdf.Key(sha256.New, request, []byte(secret), answerLabel, 48)
	if err != nil {
		return nil, nil, fmt.Errorf("derive the key of an answer: %w", err)
	}
	t := &Turn{m: m, id: derived[32:]}
	if t.cipher, err = seal.NewCipher((*seal.Key)(derived[:32])); err != nil {
		return nil, nil, err
	}

	// If the holder is down, a request and its repeat still agree on the leader.
	for _, find := range []func() string{func() string { return m.holderOf(stamp) }, m.cfg.Leader} {
		holder := find()
		if holder == "" {
			continue
		}
		r, err := m.claim(ctx, holder, t.id)
		switch {
		case ctx.Err() != nil && err != nil:
			return nil, nil, ctx.Err()
		case err != nil:
			continue
		case r.Answer != nil:
			first, err = t.cipher.Open(answerLabel, r.Answer)
			return first, nil, err
		}
		t.holder = holder
		break
	}
	return nil, t, nil
}

// holderOf returns the member that a stamp names, or "".
func (m *Memory) holderOf(stamp string) string {
	if !IsStamp(stamp) {
		return ""
	}
	if stamp[:tagLength] == tagOf(m.cfg.Node) {
		return m.cfg.Node
	}
	for _, node := range m.cfg.Nodes() {
		if stamp[:tagLength] == tagOf(node) {
			return node
		}
	}
	return ""
}

// claim asks the holder until it gives an answer or the turn.
func (m *Memory) claim(ctx context.Context, holder string, id []byte) (reply, error) {
	for {
		q := query{ID: id, Claim: Lifetime}
		if deadline, ok := ctx.Deadline(); ok {
			q.Claim = max(time.Until(deadline), time.Millisecond)
		}
		r, err := m.ask(ctx, holder, q)
		if err != nil || !r.IsRunning {
			return r, err
		}
		if err := ctx.Err(); err != nil {
			return r, err
		}
	}
}

// End keeps the answer for repeats. With nil, the next repeat is carried out itself.
func (t *Turn) End(answer []byte) {
	if t.holder == "" {
		return
	}
	q := query{ID: t.id}
	if answer != nil {
		q.Answer, _ = t.cipher.AppendSealed(nil, answerLabel, answer) // nil after an error
	}
	// The request's own context may have ended. If the holder does not hear of this, the turn runs out by itself.
	_, _ = t.m.ask(context.Background(), t.holder, q)
}

// query is the body of an RPC on Topic. It claims a turn, or else ends one.
type query struct {
	ID     []byte        `json:"id"`
	Claim  time.Duration `json:"claim,omitempty"` // for how long
	Answer []byte        `json:"answer,omitempty"`
}

// reply is the answer to a claim. If it is empty, the asker has the turn.
type reply struct {
	Answer    []byte `json:"answer,omitempty"`
	IsRunning bool   `json:"running,omitempty"`
}

func (m *Memory) ask(ctx context.Context, holder string, q query) (r reply, err error) {
	if holder == m.cfg.Node {
		return m.answer(ctx, q), nil
	}

	body, err := json.Marshal(q)
	if err != nil {
		return r, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if body, err = m.cfg.Ask(ctx, holder, Topic, body); err != nil {
		return r, err
	}
	err = json.Unmarshal(body, &r)
	return r, err
}

// HandleQuery answers another node's RPC on Topic.
func (m *Memory) HandleQuery(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q query
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	return json.Marshal(m.answer(ctx, q))
}

func (m *Memory) answer(ctx context.Context, q query) reply {
	if q.Claim > 0 {
		return m.held.claim(ctx, string(q.ID), q.Claim)
	}
	m.held.put(string(q.ID), q.Answer)
	return reply{}
}
