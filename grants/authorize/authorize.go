// Package authorize implements the authorization endpoint, except for its pages (RFC 6749 §4.1, OpenID
// Connect Core §3.1.2). It validates requests, determines the user's next step and builds the response.
//
// A validated request is a state.AuthorizationRequest. During login, it passes through the browser as a
// sealed value bound to a cookie, so it needs no storage. Authorization codes are sealed values too.
//
// A *Failure says whether an error may be sent to the client or only shown to the user. Timestamps are in
// seconds. An Engine is safe for concurrent use.
//
// Sources: RFC 6749, 7636, 8252, 8707, 9101, 9126, 9207, 9396, 9449 §10, 9700; JARM; OpenID Connect Core;
// OAuth 2.0 Multiple Response Types; Form Post Response Mode.
package authorize

import (
	"context"
	"errors"
	"time"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// Config configures the protocol logic of the authorization endpoint. Only Documents is optional.
type Config struct {
	Propose  command.Propose
	View     state.ViewFunc
	Keys     *tokens.SigningKeys
	Sealer   *tokens.Sealer // must use tokens.KeyCode
	Now      func() time.Time
	Subjects *tokens.Subjects
	Minter   *tokens.Minter
	// Pipeline issues the tokens for implicit and hybrid response types.
	Pipeline *grants.Pipeline
	// ClientKeys returns a client's public signing keys, or verify.ErrNoSet if it has none.
	ClientKeys func(ctx context.Context, client *state.Client, kid string) (*verify.KeySet, error)
	// FetchObject downloads a request object from a client's registered URL, up to limit bytes.
	FetchObject func(ctx context.Context, url string, limit int64) ([]byte, error)
	// Documents finds clients by their metadata documents. Nil disables such clients.
	Documents *clients.Documents
}

// Engine implements the protocol logic of the authorization endpoint.
type Engine struct {
	cfg      Config
	fetching *fairshare.Queue // limits concurrent request object downloads
}

// New validates the configuration and returns an Engine.
func New(cfg Config) (*Engine, error) {
	if cfg.Propose == nil || cfg.View == nil || cfg.Keys == nil || cfg.Sealer == nil || cfg.Now == nil ||
		cfg.Subjects == nil || cfg.Minter == nil || cfg.Pipeline == nil || cfg.ClientKeys == nil || cfg.FetchObject == nil {
		return nil, errors.New("authorize: every field of Config except Documents is required")
	}
	return &Engine{cfg, fairshare.New(maxFetching, 0)}, nil
}

// Form gives access to the request parameters. Get returns "" for a missing parameter.
type Form interface {
	Get(name string) string
	All(name string) []string
}

// Failure is the error for a rejected authorization request. Request is nil if the redirect URI has not been
// validated; the error must then be shown to the user without a redirect (RFC 9700 §4.11).
type Failure struct {
	Err     *oauth.Error
	Request *state.AuthorizationRequest
}

// Error returns the message of the underlying OAuth error.
func (f *Failure) Error() string { return f.Err.Error() }

// Unwrap returns the underlying OAuth error.
func (f *Failure) Unwrap() error { return f.Err }

// nowUnix returns the later of the node's clock and the cluster's clock, in Unix seconds.
func (e *Engine) nowUnix(v *state.View) int64 { return max(e.cfg.Now().Unix(), v.Clock()/1000) }

// findClient looks up a client in v and, if it is missing there, in the cluster's latest state. It also
// returns the view of the state that it used.
func (e *Engine) findClient(ctx context.Context, v *state.View, tenant, id string) (*state.View, *state.Client, error) {
	if e.cfg.Documents != nil && clients.IsURLID(id) {
		return e.findURLClient(ctx, v, tenant, id)
	}
	if c := v.Client(tenant, id); c != nil {
		return v, c, nil
	}
	fresh, err := e.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, nil, clients.WrapViewError(err)
	}
	c := fresh.Client(tenant, id)
	return fresh, c, nil
}
