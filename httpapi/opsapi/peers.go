package opsapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/crypto/peerproof"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// AnswerPeer answers the question of a peer. from describes the request for the audit log. The
// error is peerproof.ErrNoProof if the sender is no peer.
type AnswerPeer func(ctx context.Context, from audit.Origin, question peerproof.Envelope) (peerproof.Envelope, error)

// PeerRoutes returns the route at which nodes with the setting peers get their join tokens (ADR 19). answer
// is nil if this node does not have that setting.
func PeerRoutes(answer AnswerPeer) []httpapi.Route {
	serve := func(c *fasthttp.RequestCtx, _ *state.View) error {
		if answer == nil {
			return httpapi.NewProblem(http.StatusNotFound, "no_peers", "", "this node does not have the setting peers; join with a join token instead")
		}
		var question peerproof.Envelope
		if err := httpapi.DecodeJSON(c, &question); err != nil {
			return err
		}
		from := audit.Origin{Address: httpapi.ClientIP(c), Request: httpapi.RequestID(c)}
		sealed, err := answer(httpapi.Context(c), from, question)
		if errors.Is(err, peerproof.ErrNoProof) { // the server counts each 401 in the audit log
			return httpapi.NewProblem(http.StatusUnauthorized, "no_proof", "", "the request does not come from a peer; give all peers the same sealing key and the same join secret")
		}
		if err != nil {
			return err
		}
		return httpapi.WriteJSON(c, http.StatusOK, sealed)
	}
	// The class is Admin, because requests of the class Ops never wait on an overloaded node.
	return []httpapi.Route{{Method: "POST", Path: peerproof.Path, Class: httpapi.Admin, Power: authz.Read, NoView: true, Serve: serve}}
}
