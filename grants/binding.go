package grants

import (
	"context"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// tokenBinding returns the thumbprints of the DPoP key (RFC 9449 §5) and client certificate (RFC 8705 §3) to
// which the new tokens are bound. It fails if a required proof or certificate is missing. It
// verifies the DPoP proof and saves it in x, but does not mark the proof as used.
func (p *Pipeline) tokenBinding(
	v *state.View, tenant *state.Tenant, client *state.Client, issuer string, req *Request, x *tokenRequest,
) (Binding, error) {
	var b Binding
	if client.GetTlsBound() {
		if b.X5T = clients.CertThumbprint(req.Credentials.Certificate); b.X5T == "" {
			return Binding{}, oauth.InvalidRequest.With("the client's tokens are bound to its certificate, and none was presented; send the request over a connection with the certificate")
		}
	}
	switch {
	case req.Proof == "" && requiresDPoP(tenant, client):
		return Binding{}, oauth.InvalidDPoPProof.With("the client's tokens are bound to a key; send a proof of it in the DPoP header")
	case req.Proof == "":
		return b, nil
	case x.dpopProof.JKT == "":
		var err error
		expect := verify.ProofExpect{
			Method: "POST", URL: oauth.EndpointURL(issuer, p.cfg.TokenPath), FormerURL: tenant.GetSettings().GetFormerTokenEndpoint(),
		}
		x.dpopProof, err = p.cfg.Proofs.Read(v, tenant.GetId(), req.Proof, expect)
		if err != nil {
			return Binding{}, err
		}
	}
	b.JKT = x.dpopProof.JKT
	return b, nil
}

// useProof records the DPoP proof as used. It runs after the grant has accepted the request, so unauthorized
// callers cannot fill the replay cache.
func (p *Pipeline) useProof(ctx context.Context, x *tokenRequest) error {
	if x.dpopProof.JKT == "" || x.proofConsumed {
		return nil
	}
	x.proofConsumed = true
	return p.cfg.Proofs.ConsumeProof(ctx, &x.dpopProof)
}
