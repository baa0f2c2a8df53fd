package grants

import (
	"context"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// signedRequestKind marks the jti of signed CIBA requests in the table of used one-time values.
const signedRequestKind = "signed CIBA request"

const (
	maxSignedRequestJTI = 256 // bytes
	// signedRequestMargin is how long a jti is remembered after exp, in seconds. It covers the allowed
	// clock skew.
	signedRequestMargin = 300
)

// backchannelParams holds the parameters of a CIBA request.
type backchannelParams struct {
	Form
	signed *verify.Claims // nil for a request with plain parameters
}

// resolveSignedRequest returns the parameters inside a signed CIBA request (CIBA Core §7.1.1), or the plain
// parameters of an unsigned one. Parameters beside a signed request are ignored. A client with a
// backchannel_authentication_request_signing_alg must sign. An invalid request gets invalid_request (§13).
func (p *Pipeline) resolveSignedRequest(ctx context.Context, start *validStart, form Form) (backchannelParams, error) {
	client, errCode := start.auth.Client, oauth.InvalidRequest
	text := form.Get("request")
	if text == "" && client.GetBackchannelRequestAlg() != "" {
		return backchannelParams{}, errCode.With("this client must sign its CIBA requests; send the parameters as a JWT in request (CIBA Core §7.1.1)")
	}
	if text == "" {
		return backchannelParams{Form: form}, nil
	}
	t, err := p.verifySignedRequest(ctx, start, text)
	if err != nil {
		return backchannelParams{}, err
	}
	objectParams, ok := ParseObjectParams(t.Claims.Raw)
	switch {
	case !ok:
		return backchannelParams{}, errCode.With("the request object contains a parameter of the wrong type")
	case objectParams.Get("request") != "" || objectParams.Get("request_uri") != "":
		return backchannelParams{}, errCode.With("request and request_uri are not allowed in a request object (RFC 9101 §4)")
	case objectParams.Get("response_type") != "" || objectParams.Get("redirect_uri") != "": // a browser may have seen such an object
		return backchannelParams{}, errCode.With("the JWT is an authorization request; sign a CIBA request, without response_type and redirect_uri")
	case objectParams.Get("client_id") != "" && objectParams.Get("client_id") != client.GetId():
		return backchannelParams{}, errCode.With("client_id of the request object must be that of the request")
	}
	return backchannelParams{Form: objectParams, signed: &t.Claims}, nil
}

// verifySignedRequest checks the signature and the JWT claims of a signed CIBA request.
func (p *Pipeline) verifySignedRequest(ctx context.Context, start *validStart, text string) (*verify.Token, error) {
	client, v, errCode := start.auth.Client, start.auth.View, oauth.InvalidRequest
	t, err := verify.Parse(text)
	if err != nil {
		return nil, errCode.Withf("the request object is not a signed JWT in a supported form (RFC 9101 §4): %v", err)
	}

	set, err := p.cfg.Clients.KeySet(ctx, client, t.Header.KeyID)
	if errors.Is(err, verify.ErrNoSet) {
		return nil, errCode.With("the client has no keys to check its request object with, or they can't be fetched now")
	}
	if err != nil {
		return nil, err
	}
	alg := client.GetBackchannelRequestAlg()
	if key, err := set.Verify(t, alg); err != nil || alg != "" && !verify.SameAlg(alg, key.Alg) {
		return nil, errCode.With("the CIBA request is not signed by a key of the client, or not with its backchannel_authentication_request_signing_alg")
	}

	if refusal := CheckObjectClaims(t, client.GetId(), start.issuer, max(p.cfg.Now().Unix(), v.Clock()/1000), errCode); refusal != nil {
		return nil, refusal
	}
	switch c := &t.Claims; {
	case c.IssuedAt == 0, c.NotBefore == 0, c.JTI == "" || len(c.JTI) > maxSignedRequestJTI:
		return nil, errCode.Withf("a signed CIBA request needs iat, nbf and a unique jti of at most %d bytes (CIBA Core §7.1.1)", maxSignedRequestJTI)
	case c.Expires-c.NotBefore > objectLife:
		return nil, errCode.With("a signed CIBA request may be valid for one hour at most, from nbf to exp")
	case clients.IssuedBeforeRestore(v, c.IssuedAt, objectLife):
		return nil, errSignedRequestUsed
	}
	return t, nil
}

var errSignedRequestUsed = oauth.InvalidRequest.With("this signed CIBA request was used before, or is too old; sign a new one, with a new jti")

// consumeSignedRequest records the jti of a signed CIBA request, so that no node accepts the request again.
// It does nothing for an unsigned request.
func (p *Pipeline) consumeSignedRequest(ctx context.Context, tenant string, params backchannelParams) error {
	c := params.signed
	if c == nil {
		return nil
	}
	id := c.Issuer + "\x00" + c.JTI
	use := &command.Consume{Tenant: tenant, ValueKind: signedRequestKind, Id: id, ExpiresAt: c.Expires + signedRequestMargin}
	result, err := p.cfg.Propose(ctx, use)
	if err != nil {
		return fmt.Errorf("use a signed CIBA request: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.AlreadyUsed, command.AlreadyExpired, command.EpochChanged:
		return errSignedRequestUsed
	}
	return fmt.Errorf("use a signed CIBA request: %w", result.Reject)
}
