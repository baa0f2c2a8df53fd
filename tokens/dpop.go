package tokens

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	// TopicProofs is the RPC topic on which nodes check DPoP proofs for replay.
	TopicProofs = "dpop-proofs"
	// NonceLifetime is the lifetime of a DPoP nonce, in seconds.
	NonceLifetime = 300

	// nonceIssuerTimeout limits the wait for the node that issued a nonce. After that, the client gets a new
	// nonce instead.
	nonceIssuerTimeout = 2 * time.Second
)

// nonceLabel returns the label (associated data) for encrypting DPoP nonces. It prevents a nonce from being
// used in another tenant or for another purpose.
func nonceLabel(tenant string) string { return "DPoP nonce\x00" + tenant }

// DPoPConfig configures DPoP proof verification and replay detection. Only Limit is optional.
type DPoPConfig struct {
	Node   string // id of this node
	Shared *ClusterKeys
	Now    func() time.Time
	// Ask sends an RPC with topic TopicProofs to another node.
	Ask   func(ctx context.Context, node, topic string, body []byte) ([]byte, error)
	Limit int // size of the replay cache; defaults to verify.DefaultReplays
}

// DPoPVerifier verifies DPoP proofs and accepts each only once in the cluster, without a Raft write (RFC 9449
// §11.1).
//
// Each proof must contain a sealed nonce that identifies the issuing node and process. Only that node tracks
// used proofs for its nonces, in memory. Other nodes query it, and issue a new nonce if it is unreachable. A
// restart invalidates a node's earlier nonces, because its cache is lost.
type DPoPVerifier struct {
	cfg    DPoPConfig
	sealer *Sealer
	start  [8]byte // random id of this process
	used   *verify.ReplayCache
}

// NewDPoPVerifier returns a DPoP proof verifier with an empty replay cache. It puts a random instance ID in
// its nonces, so that it can reject nonces issued before a restart.
func NewDPoPVerifier(cfg DPoPConfig) (*DPoPVerifier, error) {
	if cfg.Node == "" || cfg.Shared == nil || cfg.Now == nil || cfg.Ask == nil {
		return nil, errors.New("tokens: DPoPConfig needs Node, Shared, Now and Ask")
	}
	p := &DPoPVerifier{cfg: cfg, sealer: NewSealer(cfg.Shared, KeyNonce), used: verify.NewReplayCache(cfg.Limit)}
	rand.Read(p.start[:]) // never fails: crypto/rand ends the process instead
	return p, nil
}

// nonce is the content of a DPoP nonce: the issue time in seconds, the process id and the node id.
type nonce struct {
	issuedAt int64
	start    [8]byte
	node     string
}

// NewNonce issues a DPoP nonce for requests to the tenant.
func (p *DPoPVerifier) NewNonce(v *state.View, tenant string) (string, error) {
	var buf [96]byte
	plain := binary.BigEndian.AppendUint64(buf[:0], uint64(p.cfg.Now().Unix()))
	plain = append(append(plain, p.start[:]...), p.cfg.Node...)
	return p.sealer.Seal(v, nonceLabel(tenant), plain)
}

func (p *DPoPVerifier) openNonce(v *state.View, tenant, value string) (n nonce, err error) {
	plain, err := p.sealer.Open(v, nonceLabel(tenant), value)
	if err != nil {
		return n, err
	}
	if len(plain) < 17 {
		return n, errNonce
	}
	n = nonce{int64(binary.BigEndian.Uint64(plain)), [8]byte(plain[8:16]), string(plain[16:])}
	now := p.cfg.Now().Unix()
	if now >= n.issuedAt+NonceLifetime || n.issuedAt > now+verify.ProofAge {
		return n, errNonce
	}
	return n, nil
}

var (
	errNonce = oauth.UseDPoPNonce.With("create a new proof with the nonce from the DPoP-Nonce header")
	errFull  = oauth.TemporarilyUnavailable.Withf("%s", verify.ErrFull).WithRetryAfter(1)
)

// PresentedProof is a DPoP proof that is valid for its request but not yet checked for replay. Pass it to
// ConsumeProof.
type PresentedProof struct {
	JKT string // thumbprint of its key; "" when there is no proof

	id    verify.ProofID
	until int64
	nonce nonce
}

// Read validates a DPoP proof for a request to the tenant, except for the replay check. It returns
// invalid_dpop_proof or use_dpop_nonce.
func (p *DPoPVerifier) Read(v *state.View, tenant, proof string, e verify.ProofExpect) (PresentedProof, error) {
	read, err := verify.ParseProof(proof)
	if err != nil {
		return PresentedProof{}, oauth.InvalidDPoPProof.Withf("%s", err)
	}
	e.Now = p.cfg.Now().Unix()
	if err := read.Check(e); err != nil {
		return PresentedProof{}, oauth.InvalidDPoPProof.Withf("%s", err)
	}

	if read.Nonce == "" {
		return PresentedProof{}, errNonce
	}
	n, err := p.openNonce(v, tenant, read.Nonce)
	if err != nil {
		return PresentedProof{}, err
	}
	return PresentedProof{read.Thumbprint, read.ID(), read.KeepUntil(), n}, nil
}

// ConsumeProof marks a DPoP proof as used for the whole cluster. It returns invalid_dpop_proof for a replay,
// and temporarily_unavailable if the replay cache is full. It returns use_dpop_nonce if the node that issued
// the nonce cannot check for a replay.
func (p *DPoPVerifier) ConsumeProof(ctx context.Context, s *PresentedProof) error {
	verdict := byte(proofUnknown)
	if s.nonce.node == p.cfg.Node {
		verdict = p.consumeLocal(s)
	} else {
		ctx, cancel := context.WithTimeout(ctx, nonceIssuerTimeout)
		defer cancel()
		reply, err := p.cfg.Ask(ctx, s.nonce.node, TopicProofs, s.encodeQuery())
		if err == nil && len(reply) == 1 { // otherwise the node is down or incompatible, and the result stays unknown
			verdict = reply[0]
		}
	}

	switch verdict {
	case proofAccepted:
		return nil
	case proofUsed:
		return oauth.InvalidDPoPProof.Withf("%s", verify.ErrReplayed)
	case proofFull:
		return errFull
	}
	return errNonce
}

// Results of the replay check at the node that issued the nonce.
const (
	proofAccepted = 't'
	proofUsed     = 'u'
	proofFull     = 'f'
	proofUnknown  = 'n' // the nonce is from before a restart, or its time is out of range
)

// consumeLocal marks a DPoP proof as used in this node's replay cache. Call it only on the node that issued
// the proof's nonce. It returns proofAccepted, proofUsed (a replay), proofFull (the cache is full) or
// proofUnknown (the nonce or the proof's time is no longer acceptable).
func (p *DPoPVerifier) consumeLocal(s *PresentedProof) byte {
	now := p.cfg.Now().Unix()
	switch {
	case s.nonce.start != p.start, now >= s.nonce.issuedAt+NonceLifetime:
		return proofUnknown
	case s.until > now+4*verify.ProofAge: // large clock skew between nodes must not fill the cache
		return proofUnknown
	}
	err := p.used.MarkUsed(s.id, s.until, now)
	switch {
	case errors.Is(err, verify.ErrReplayed):
		return proofUsed
	case err != nil:
		return proofFull
	}
	return proofAccepted
}

const querySize = 1 + 8 + 8 + 8 + len(verify.ProofID{})

// queryVersion is the format version of the message that asks another node whether a DPoP proof was used.
const queryVersion = 1

func (s *PresentedProof) encodeQuery() []byte {
	query := append(make([]byte, 0, querySize), queryVersion)
	query = append(query, s.nonce.start[:]...)
	query = binary.BigEndian.AppendUint64(query, uint64(s.nonce.issuedAt))
	query = binary.BigEndian.AppendUint64(query, uint64(s.until))
	return append(query, s.id[:]...)
}

// HandleQuery marks a DPoP proof as used, at the request of another node. Nodes send this request to the node
// that issued the proof's nonce. The response is one status byte.
func (p *DPoPVerifier) HandleQuery(_ context.Context, _ string, query []byte) ([]byte, error) {
	if len(query) != querySize || query[0] != queryVersion {
		return nil, fmt.Errorf("a DPoP replay query of %d bytes has an unsupported version", len(query))
	}
	s := PresentedProof{
		until: int64(binary.BigEndian.Uint64(query[17:])), id: verify.ProofID(query[25:]),
		nonce: nonce{int64(binary.BigEndian.Uint64(query[9:])), [8]byte(query[1:9]), p.cfg.Node},
	}
	return []byte{p.consumeLocal(&s)}, nil
}

// CacheSize returns the number of used DPoP proofs that this node remembers to detect replays.
func (p *DPoPVerifier) CacheSize() int { return p.used.Len() }
