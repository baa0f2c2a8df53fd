package adminapi

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/wording"
)

// maxClaimHeaders limits the claims of one API, because many servers take only 100 headers.
const maxClaimHeaders = 32

const maxBackendTimeout = 24 * 60 * 60 // seconds

// backendSettings holds the fields of an API that say where its token comes from, where its backend is, and what that learns.
type backendSettings struct {
	Backend        string   `json:"backend,omitempty"`
	SandboxBackend string   `json:"sandbox_backend,omitempty"`
	AcceptsTokens  *bool    `json:"access_tokens,omitempty"`
	TokenHeader    string   `json:"token_header,omitempty"`
	WebSocketToken bool     `json:"websocket_token,omitempty"`
	ClaimHeaders   []string `json:"claim_headers,omitempty"`
	BackendJWT     bool     `json:"backend_jwt,omitempty"`
	JWTAudience    string   `json:"backend_audience,omitempty"`
	PassToken      bool     `json:"pass_token,omitempty"`
	PassIdentity   *bool    `json:"pass_identity,omitempty"`
	KeepHost       bool     `json:"keep_host,omitempty"`
	KeepOrigin     bool     `json:"keep_origin,omitempty"`
	EncodedSlashes bool     `json:"encoded_slashes,omitempty"`

	BackendTimeout clients.Seconds `json:"backend_timeout,omitempty"`
}

func backendSettingsOf(s *state.API) backendSettings {
	return backendSettings{
		Backend: s.GetBackend(), SandboxBackend: s.GetSandboxBackend(),
		AcceptsTokens: new(!s.GetTokensOff()), TokenHeader: s.GetTokenHeader(), WebSocketToken: s.GetWebsocketToken(),
		ClaimHeaders: s.GetClaimHeaders(), BackendJWT: s.GetBackendJwt(), JWTAudience: s.GetBackendAudience(), PassToken: s.GetPassToken(),
		KeepHost: s.GetKeepHost(), BackendTimeout: clients.Seconds(s.GetBackendTimeout()),
		KeepOrigin: s.GetKeepOrigin(), EncodedSlashes: s.GetEncodedSlashes(),
	}
}

func (b *backendSettings) storeBackendSettings(s *state.API) {
	s.Backend = b.Backend
	s.SandboxBackend = b.SandboxBackend
	s.TokenHeader = b.TokenHeader
	s.WebsocketToken = b.WebSocketToken
	s.ClaimHeaders = b.ClaimHeaders
	s.BackendJwt = b.BackendJWT
	s.TokensOff = b.AcceptsTokens != nil && !*b.AcceptsTokens
	s.BackendAudience = b.JWTAudience
	s.PassToken = b.PassToken
	s.KeepHost = b.KeepHost
	s.KeepOrigin = b.KeepOrigin
	s.EncodedSlashes = b.EncodedSlashes
	s.BackendTimeout = int64(b.BackendTimeout)
}

func (b *apiBody) checkBackend(field, address string) error {
	if address == "" {
		return nil
	}
	if _, err := match.ParseBackend(address); err != nil {
		return invalidField(field, "%s", err)
	}
	if b.Context == "" {
		return invalidField("context", "gateways find a backend by the API's context; set one, such as /orders, or / for all paths")
	}
	return nil
}

// ownSandboxURL returns the URL in the member sandbox_backend, or "" if it has none.
func ownSandboxURL(member string) string {
	return new(match.Backend{SandboxURL: member}).OwnSandboxURL()
}

// warnOfBackends returns a warning if sandbox keys would be of no use.
func warnOfBackends(s *state.API) []string {
	switch hasSandbox := s.GetSandboxBackend() != ""; {
	case hasSandbox && !s.GetSandbox():
		return []string{"sandbox_backend: the API takes no sandbox keys, so this gets no requests; set sandbox"}
	case ownSandboxURL(s.GetSandboxBackend()) == "" && s.GetSandbox() && s.GetBackend() != "":
		return []string{"sandbox: the gateways' reverse proxy refuses sandbox keys until you set sandbox_backend to a URL"}
	}
	return nil
}

func (b *apiBody) checkBackendSettings() error {
	if err := b.checkBackend("backend", b.Backend); err != nil {
		return err
	}
	if err := b.checkBackend("sandbox_backend", ownSandboxURL(b.SandboxBackend)); err != nil {
		return err
	}
	if b.BackendTimeout < 0 || b.BackendTimeout > maxBackendTimeout {
		return invalidField("backend_timeout", "whole seconds, at most a day; leave it out for ten minutes; %s", wording.DurationForms("backend_timeout"))
	}

	if strings.EqualFold(b.TokenHeader, "Authorization") { // it always counts
		b.TokenHeader = ""
	}
	if strings.EqualFold(b.TokenHeader, "none") { // the API would go on accepting them
		return invalidField("token_header", "this names a header; to accept no tokens, turn access_tokens off")
	}
	if b.TokenHeader != "" && !match.IsCredentialHeader(b.TokenHeader) {
		return invalidField("token_header", "name one header without another meaning, in up to 64 letters, digits and hyphens, such as X-Shop-Token")
	}

	if err := checkJWTAudience(b.JWTAudience); err != nil {
		return err
	}
	return b.checkClaimHeaders()
}

// checkJWTAudience refuses the form TENANT/API, with which one tenant could get JWTs that another's backend accepts.
func checkJWTAudience(audience string) error {
	const maxLength = 255
	if audience != "" && (len(audience) > maxLength || !oauth.ValidScope(audience)) {
		return invalidField("backend_audience", "up to %d visible ASCII characters, such as https://orders.internal", maxLength)
	}
	if tenant, _, hasSlash := strings.Cut(audience, "/"); hasSlash && state.TenantSlug([]byte(tenant)) {
		return invalidField("backend_audience", "the form TENANT/API belongs to Keyraft's own JWT; use a URL, or a name without a slash")
	}
	return nil
}

// notForClaims matches further headers that no claim may fill. Forward auth sends a claim's header in a response.
var notForClaims = lazyregexp.New(`(?i)^(?:authorization|www-authenticate|set-cookie|location|cache-control|date|server|expect|te|` +
	`trailer|keep-alive|via|retry-after|(?:x-)?ratelimit.*|(?:x-)?api-?key|x-real-ip|client-cert.*|(?:x-original|x-rewrite|x-envoy|openai|x-goog)-.*)$`)

// forwardedUser matches the headers of oauth2-proxy, by which many backends know their user.
var forwardedUser = lazyregexp.New(`(?i)^x-forwarded-(?:user|email|groups|preferred-username)$`)

func (b *apiBody) mayHoldClaim(header string) bool {
	isSame := func(other string) bool { return strings.EqualFold(header, other) }
	holdsCredential := isSame(b.TokenHeader) || slices.ContainsFunc(match.SplitHeaders(b.KeyHeader), isSame)
	free := match.IsCredentialHeader(header) && !notForClaims.MatchString(header)
	return !holdsCredential && (free || forwardedUser.MatchString(header))
}

func (b *apiBody) checkClaimHeaders() error {
	if len(b.ClaimHeaders) > maxClaimHeaders {
		return invalidField("claim_headers", "at most %d claims", maxClaimHeaders)
	}
	claimIn := map[string]string{}
	for _, entry := range b.ClaimHeaders {
		claim, header := match.SplitClaim(entry)
		if match.ClaimHeader(claim) == "" || !clients.ValidClaimName(claim) {
			return invalidField("claim_headers", "name claims such as org or shop.region, in up to 100 visible ASCII characters")
		}
		if claim == "scope" {
			return invalidField("claim_headers", "X-Keyraft-Scope has the scopes that count; another server's claim may name more")
		}
		if claim != entry && !b.mayHoldClaim(header) {
			return invalidField("claim_headers",
				"give the claim %s a header without another meaning, in up to 64 letters, digits and hyphens, as in email=X-User-Email", claim)
		}
		if other, isTaken := claimIn[header]; isTaken {
			return invalidField("claim_headers", "the claims %s and %s would share the header %s; keep one", other, claim, header)
		}
		claimIn[header] = claim
	}
	return nil
}
