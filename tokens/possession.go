package tokens

import (
	"context"
	"errors"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// Presented is an access token sent to one of this server's APIs, together with its proof of possession.
type Presented struct {
	Scheme, Token string // of the Authorization header
	Proof         string // the DPoP header; "" for none
	X5T           string // thumbprint of the certificate of the client; "" for none
	Method, URL   string // must match the DPoP proof
	FormerURL     string // the proof may name this in place of URL; "" for none
	Session       string // ID of the portal's session that holds the admin token; "" for none
}

// DPoPChallenge returns the WWW-Authenticate value for a DPoP-bound token (RFC 9449 §7.1).
func DPoPChallenge(code oauth.Code) string {
	c := `DPoP algs="` + strings.Join(verify.ProofAlgs(), " ") + `"`
	if code != "" {
		c += `, error="` + string(code) + `"`
	}
	return c
}

// withDPoPChallenge turns a DPoP error into the 401 response with a challenge that a resource server must
// send.
func withDPoPChallenge(err error) error {
	refusal, ok := errors.AsType[*oauth.Error](err)
	if ok && (refusal.Code() == oauth.InvalidDPoPProof || refusal.Code() == oauth.UseDPoPNonce) {
		return refusal.WithStatus(401).WithChallenge(DPoPChallenge(refusal.Code()))
	}
	return err
}

// CheckPossession verifies that the sender holds the DPoP key or certificate to which token s is bound, and
// used the right Authorization scheme (RFC 9449 §7.2). Call it once per request, because it uses up the DPoP
// proof. If a proof was sent, it returns a nonce for the response, even on error. The errors invalid_token,
// invalid_dpop_proof and use_dpop_nonce all have status 401.
func (p *DPoPVerifier) CheckPossession(ctx context.Context, v *state.View, s *Subject, shown *Presented) (nonce string, err error) {
	if shown.Proof != "" {
		if nonce, err = p.NewNonce(v, s.Tenant); err != nil {
			return "", err
		}
	}
	dpop := strings.EqualFold(shown.Scheme, "DPoP")
	switch {
	case s.Bound && s.JKT == "" && s.X5T == "":
		err = oauth.InvalidToken.With("the token is bound in a way that can't be checked here")
	case s.JKT != "" && !dpop:
		err = oauth.InvalidToken.With("the token is bound to a DPoP key; send it with the scheme DPoP and a proof").
			WithChallenge(DPoPChallenge(oauth.InvalidToken))
	case s.JKT == "" && dpop:
		err = oauth.InvalidToken.With("the token is not bound to a DPoP key; send it with the scheme Bearer")
	case s.X5T != "" && s.X5T != shown.X5T:
		err = oauth.InvalidToken.With("the token is bound to the client's certificate; send it over a connection with that certificate")
	case dpop:
		err = p.checkProof(ctx, v, s, shown)
	}
	return nonce, err
}

// checkProof verifies the DPoP proof sent with a DPoP-bound access token, and marks the proof as used.
func (p *DPoPVerifier) checkProof(ctx context.Context, v *state.View, s *Subject, shown *Presented) error {
	if shown.Proof == "" {
		return withDPoPChallenge(oauth.InvalidDPoPProof.With("the DPoP header with the proof is missing"))
	}

	expect := verify.ProofExpect{Method: shown.Method, URL: shown.URL, FormerURL: shown.FormerURL, Token: shown.Token}
	read, err := p.Read(v, s.Tenant, shown.Proof, expect)
	if err != nil {
		return withDPoPChallenge(err)
	}
	if read.JKT != s.JKT {
		return withDPoPChallenge(oauth.InvalidDPoPProof.With("the proof uses a different key than the one that the token is bound to"))
	}
	return withDPoPChallenge(p.ConsumeProof(ctx, &read))
}
