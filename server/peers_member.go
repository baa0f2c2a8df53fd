package server

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/opsapi"
	"github.com/keyraft/keyraft/internal/crypto/peerproof"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

const (
	// peerTokenTTL is the lifetime of a join token that a member gives to a peer.
	peerTokenTTL = 5 * time.Minute
	// maxPeerTokens is how many of them a member gives in a minute. Each costs a write and an audit row.
	maxPeerTokens = 20
	// kindJoinToken is the kind of their audit rows.
	kindJoinToken = "join token"
)

// peerAnswerer is a member's side of the setting peers (ADR 19). It is safe for concurrent use.
type peerAnswerer struct {
	server *Server
	issued window.Window

	mu        sync.Mutex
	challenge string // changes with each use, so a recorded request for a join token works only once
}

// newPeerAnswerer returns the function that answers peers, or nil without the setting peers.
func (s *Server) newPeerAnswerer() opsapi.AnswerPeer {
	if len(s.cfg.Peers) == 0 {
		return nil
	}
	p := &peerAnswerer{server: s, issued: window.Window{Duration: time.Minute}, challenge: rand.Text()}
	return p.answer
}

func (p *peerAnswerer) answer(ctx context.Context, from audit.Origin, sealed peerproof.Envelope) (peerproof.Envelope, error) {
	s := p.server
	joinSecret, err := s.cfg.readJoinSecret()
	if err != nil { // an operator may delete the file to admit no more peers
		return peerproof.Envelope{}, peerproof.ErrNoProof
	}
	keys, err := peerproof.NewKeys(s.keys, joinSecret)
	if err != nil {
		return peerproof.Envelope{}, err
	}

	q, err := keys.OpenQuestion(sealed)
	if err != nil {
		return peerproof.Envelope{}, err
	}
	if q.ClusterID != "" && q.ClusterID != s.node.ClusterID() && s.mayAskBack(q.Node) {
		s.comparePeer(ctx, keys, q.Node, peerproof.Question{}) // the question alone could be a recording
	}

	a := peerproof.Answer{Addr: s.apiAddr(), Cluster: s.describeCluster()}
	switch {
	case s.checkState() != nil:
		a.Refusal = "it is not ready"
	case q.Challenge == "":
		a.Challenge = p.readChallenge()
	case !p.useChallenge(q.Challenge):
		a.Refusal = "it has just answered another node"
	default:
		if err := p.checkPeer(ctx, keys, q); err != nil {
			s.services.Events.Count(audit.Event{Action: "refuse", Kind: kindJoinToken, Target: q.Node, Address: from.Address})
			a.Refusal = err.Error()
		} else if a.JoinToken, err = p.createJoinToken(ctx, from, joinSecret, q); err != nil {
			a.Refusal = err.Error()
		}
	}
	return keys.SealAnswer(q, a)
}

func (p *peerAnswerer) readChallenge() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.challenge
}

// useChallenge reports whether challenge is the current one, and then replaces it.
func (p *peerAnswerer) useChallenge(challenge string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if subtle.ConstantTimeCompare([]byte(challenge), []byte(p.challenge)) != 1 {
		return false
	}
	p.challenge = rand.Text()
	return true
}

// checkPeer returns an error unless the asking process answers at an address in this node's list. The secrets
// alone are not enough, because a removed node still has them.
func (p *peerAnswerer) checkPeer(ctx context.Context, keys peerproof.Keys, q peerproof.Question) error {
	s := p.server
	peers, err := s.cfg.Origins.RereadPeers(s.cfg.Peers)
	if err != nil { // the error could quote the file
		return errors.New("it cannot read its peers; run 'keyraft config check' there")
	}
	if !slices.Contains(peers, q.Node) {
		return fmt.Errorf("its peers do not list %.300q; add that address on every node, or join with a join token", q.Node)
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout/2) // the asking node must still get the reason
	defer cancel()
	a, err := peerClient{scheme: peerScheme(s.tls), keys: keys, self: s.apiAddr()}.ask(ctx, q.Node, "")
	if err != nil {
		return fmt.Errorf("it cannot call this node back at %s: %w", q.Node, err)
	}
	if a.TicketHash != sha256.Sum256([]byte(q.Ticket)) {
		return fmt.Errorf("another process answers at %s; correct api_advertise_addr", q.Node)
	}
	return nil
}

// createJoinToken creates a join token for a peer. It refuses a join secret that is also an admin token.
func (p *peerAnswerer) createJoinToken(ctx context.Context, from audit.Origin, joinSecret string, q peerproof.Question) (string, error) {
	s, node := p.server, q.Node
	v, err := s.services.View(ctx, state.Linearizable)
	if err != nil {
		return "", err
	}

	finder := s.services.newCallerFinder()
	admin, err := finder.LookupAdminToken(v, joinSecret)
	if err != nil {
		return "", err
	}
	if admin != nil {
		s.services.Events.Count(audit.Event{Action: "refuse", Kind: kindJoinToken, Target: node, Address: from.Address})
		return "", errors.New("join_secret_file holds an admin token; put a new random secret into that file on every node")
	}

	from.Actor = "peer " + node
	ctx = authz.AsServer(ctx)
	if err := p.removeFormerSelf(ctx, v, from, q); err != nil {
		return "", err
	}

	if p.issued.Add(s.cfg.Now(), "", "") > maxPeerTokens {
		return "", errors.New("it has given too many join tokens in this minute")
	}
	if err := audit.RecordAction(audit.WithOrigin(ctx, from), s.services.Propose, "create", kindJoinToken, node); err != nil {
		return "", err
	}
	token, _, err := s.node.JoinToken(ctx, peerTokenTTL, false)
	return token, err
}

// removeFormerSelf removes the member that the asking node was before it lost its data (ADR 20). The evidence is that
// an empty process answers at that member's API address, which checkPeer has established.
func (p *peerAnswerer) removeFormerSelf(ctx context.Context, v *state.View, from audit.Origin, q peerproof.Question) error {
	s := p.server
	for _, row := range v.Nodes() {
		id, sameAddr := row.GetId(), row.GetApiAddr() == q.Node
		switch {
		case row.GetRemoved():
		case id == q.NodeID && !sameAddr:
			return fmt.Errorf("node id %q is taken by the member at %s: choose another node_id, or remove that member first", id, row.GetApiAddr())
		case sameAddr && (id == q.NodeID || q.NodeID == ""): // a generated ID was lost with the data
			if err := s.node.RemoveLost(ctx, id); err != nil {
				return err
			}
			s.log.Warn("removed a member that has lost its data; the empty node at its address replaces it", "node", id, "addr", q.Node)
			return audit.RecordAction(audit.WithOrigin(ctx, from), s.services.Propose, "replace", "node", id)
		}
	}
	return nil
}
