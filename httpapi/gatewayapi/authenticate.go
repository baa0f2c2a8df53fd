package gatewayapi

import (
	"bytes"
	"context"
	"crypto/x509"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// authenticator identifies the callers of the gateway API.
type authenticator struct {
	view      state.ViewFunc
	shared    *tokens.ClusterKeys
	now       func() time.Time
	operators bool // also accept admin tokens
	clientCAs func() *x509.CertPool
}

// credentials holds the bearer token or the client certificate that a caller presents.
type credentials struct {
	token         string
	cert          *x509.Certificate
	intermediates []*x509.Certificate
}

// readCredentials returns the request's bearer token or client certificate. The token takes precedence,
// because some proxies present their certificate with every request.
func (g *authenticator) readCredentials(c *fasthttp.RequestCtx) (p credentials, err error) {
	hasHeader := len(c.Request.Header.Peek(fasthttp.HeaderAuthorization)) > 0
	if p.token, err = httpapi.BearerToken(c); err == nil || g.clientCAs == nil || hasHeader {
		return p, err
	}
	if p.cert, p.intermediates = httpapi.ClientCertificate(c); p.cert == nil {
		return p, err
	}
	return p, nil
}

// errCredential is returned alike for unknown, deleted and expired credentials.
var errCredential = oauth.InvalidToken.With("the gateway's credential or certificate is not known; register the gateway")

var errRevocationsOnly = httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "",
	"this credential reads only revocations; register a gateway without revocations_only")

// caller is an authenticated gateway, or an operator in --dev mode. It is immutable.
type caller struct {
	gateway    string // id; "" for an operator
	credential []byte // the stored hash
	tenants    []string

	revocationsOnly bool
}

// servesTenant reports whether the caller may read the tenant's data.
func (w *caller) servesTenant(tenant string) bool {
	return len(w.tenants) == 0 || slices.Contains(w.tenants, tenant)
}

// recheckIn verifies that the caller's credential is still valid in the state v. It returns the caller with
// an updated list of the tenants that it may access.
func (w *caller) recheckIn(v *state.View) (*caller, error) {
	if w.gateway == "" {
		if v.AdminToken([32]byte(w.credential)) == nil {
			return nil, errCredential
		}
		return w, nil
	}
	row := v.Gateway(w.gateway)
	if row == nil || !bytes.Equal(row.GetCredential(), w.credential) {
		return nil, errCredential
	}
	if slices.Equal(row.GetTenants(), w.tenants) {
		return w, nil
	}
	return &caller{w.gateway, w.credential, row.GetTenants(), row.GetRevocationsOnly()}, nil
}

// findGateway returns the registered gateway that p authenticates, or nil if there is none.
func (g *authenticator) findGateway(v *state.View, p credentials) (*state.Gateway, error) {
	if p.cert != nil {
		return access.GatewayByCertificate(v, p.cert, p.intermediates, g.clientCAs(), g.now()), nil
	}
	var found *state.Gateway
	err := g.shared.ForEachVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		found = v.GatewayByCredential(seal.Hash(key, []byte(p.token)))
		return found == nil
	})
	return found, err
}

// authenticateCaller returns the caller that the credentials p belong to. If v does not know them, it retries
// with the latest committed state, so that a credential just created on another node works.
func (g *authenticator) authenticateCaller(ctx context.Context, v *state.View, p credentials) (*caller, error) {
	gw, err := g.findCaller(v, p)
	if gw != nil || err != nil {
		return gw, err
	}

	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	fresh, err := g.view(ctx, state.Linearizable)
	if err != nil {
		return nil, oauth.TemporarilyUnavailable.With("this node does not know the credential and cannot reach the leader; try again or use another node").WithRetryAfter(1)
	}
	if gw, err = g.findCaller(fresh, p); gw != nil || err != nil {
		return gw, err
	}
	return nil, errCredential
}

func (g *authenticator) findCaller(v *state.View, p credentials) (*caller, error) {
	row, err := g.findGateway(v, p)
	if err != nil {
		return nil, err
	}
	if row != nil {
		return &caller{row.GetId(), row.GetCredential(), row.GetTenants(), row.GetRevocationsOnly()}, nil
	}

	if !g.operators || p.cert != nil {
		return nil, nil
	}
	var gw *caller
	err = g.shared.ForEachVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		hash := seal.Hash(key, []byte(p.token))
		t := v.AdminToken(hash)
		if t != nil && t.GetTenant() == "" && (t.GetExpiresAt() == 0 || max(g.now().UnixMilli(), v.Clock()) < t.GetExpiresAt()) {
			gw = &caller{credential: hash[:]}
		}
		return gw == nil
	})
	return gw, err
}
