package server

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"sync"
	"time"

	"github.com/keyraft/keyraft/audit"
	"github.com/keyraft/keyraft/authz"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/opsapi"
	"github.com/keyraft/keyraft/internal/peerproof"
	"github.com/keyraft/keyraft/internal/window"
)

const (
	// peerTokenTTL is the lifetime of a join token that a member gives to a peer.
	peerTokenTTL = 5 * time.Minute
	// maxPeerTokens is how many of them a member gives in a minute. Each costs a write and an audit row.
	maxPeerTokens = 20
	// kindJoinToken is the kind of their audit rows.
	kindJoinToken = "join token"
)

// peerAnswerer is a member's side of the setting peers (ADR 103). It is safe for concurrent use.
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
	adminToken, err := s.cfg.readAdminToken()
	if err != nil { // an operator may delete the file to admit no more peers
		return peerproof.Envelope{}, peerproof.ErrNoProof
	}
	keys, err := peerproof.NewKeys(s.keys, adminToken)
	if err != nil {
		return peerproof.Envelope{}, err
	}
	q, err := keys.OpenQuestion(sealed)
	if err != nil {
		return peerproof.Envelope{}, err
	}
	a := peerproof.Answer{Addr: s.apiAddr()}
	switch {
	case s.node.CheckReady() != nil:
		a.Refusal = "it is not ready"
	case q.Challenge == "":
		a.Challenge = p.readChallenge()
	case !p.useChallenge(q.Challenge):
		a.Refusal = "it has just answered another node"
	default:
		if a.JoinToken, err = p.createJoinToken(ctx, from, adminToken, q.Node); err != nil {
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

// createJoinToken creates a join token in the name of the admin token. The cluster must still accept that
// token, so a peer can do nothing that the admin API would refuse.
func (p *peerAnswerer) createJoinToken(ctx context.Context, from audit.Origin, adminToken, node string) (string, error) {
	s := p.server
	v, err := s.services.View(ctx, state.Linearizable)
	if err != nil {
		return "", err
	}
	finder := s.services.newCallerFinder()
	admin, err := finder.LookupAdminToken(v, adminToken)
	if err != nil {
		return "", err
	}
	if admin == nil || admin.GetTenant() != "" {
		s.services.Events.Count(audit.Event{Action: "refuse", Kind: kindJoinToken, Target: node, Address: from.Address})
		return "", errors.New("the cluster refuses the token in admin_token_file; put a valid admin token of the whole cluster into that file on every node")
	}
	if p.issued.Add(s.cfg.Now(), "", "") > maxPeerTokens {
		return "", errors.New("it has given too many join tokens in this minute")
	}
	from.Actor = "token " + admin.GetId()
	ctx = authz.AsServer(ctx)
	if err := audit.RecordAction(audit.WithOrigin(ctx, from), s.services.Propose, "create", kindJoinToken, node); err != nil {
		return "", err
	}
	token, _, err := s.node.JoinToken(ctx, peerTokenTTL, false)
	return token, err
}
