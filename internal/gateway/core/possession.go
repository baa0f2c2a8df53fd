package core

import (
	"errors"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/clientcert"
	"github.com/keyraft/keyraft/internal/verify"
)

const schemeDPoP = "DPoP"

// checkPossession verifies the DPoP proof or client certificate of a sender-constrained token. It rejects a
// DPoP token sent as Bearer, and the reverse (RFC 9449 §7.2). A DPoP proof needs no nonce and is valid for
// one minute. Call checkPossession after all other checks, because it marks the proof as used in this
// gateway.
func (g *Gateway) checkPossession(c *verify.Claims, r *Request) *Refusal {
	dpop := strings.EqualFold(r.Scheme, schemeDPoP)
	switch {
	case r.isRecheck:
		return nil
	case c.Bound && c.JKT == "" && c.X5T == "": // unknown confirmation method
		return newRefusal(Bound)
	case c.JKT == "" && dpop:
		return newRefusal(Unbound)
	case c.JKT != "" && (!dpop || r.DPoP == ""):
		refusal := newRefusal(Bound)
		refusal.Scheme = schemeDPoP
		return refusal
	case c.X5T != "" && c.X5T != clientcert.Thumbprint(r.ClientCert):
		return newRefusal(Bound)
	case c.JKT == "":
		return nil
	}

	now := g.cfg.Clock.Now().Unix()
	p, err := verify.ParseProof(r.DPoP)
	if err != nil {
		return newProofRefusal(err)
	}
	if err := p.Check(verify.ProofExpect{Method: r.Method, URL: r.URL, Token: r.Token, Now: now}); err != nil {
		return newProofRefusal(err)
	}
	if p.Thumbprint != c.JKT {
		return newRefusal(BadProof)
	}

	switch err := g.proofs.MarkUsed(p.ID(), p.KeepUntil(), now); {
	case errors.Is(err, verify.ErrReplayed):
		return newRefusal(ProofUsed)
	case err != nil:
		return newRefusal(ProofsFull)
	}
	return nil
}

func newProofRefusal(err error) *Refusal {
	refusal := newRefusal(BadProof)
	refusal.Message = err.Error() // never quotes the proof
	return refusal
}
