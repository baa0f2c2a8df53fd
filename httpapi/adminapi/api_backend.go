package adminapi

import (
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/sdk/match"
)

// maxClaimHeaders limits the claims of one API, because many servers take only 100 headers.
const maxClaimHeaders = 32

// backendSettings holds the fields of an API that say where its token comes from, and what its backend learns.
type backendSettings struct {
	TokenHeader    string   `json:"token_header,omitempty"`
	WebSocketToken bool     `json:"websocket_token,omitempty"`
	ClaimHeaders   []string `json:"claim_headers,omitempty"`
	BackendJWT     bool     `json:"backend_jwt,omitempty"`
}

func backendSettingsOf(s *state.API) backendSettings {
	return backendSettings{s.GetTokenHeader(), s.GetWebsocketToken(), s.GetClaimHeaders(), s.GetBackendJwt()}
}

func (b *backendSettings) storeBackendSettings(s *state.API) {
	s.TokenHeader, s.WebsocketToken, s.ClaimHeaders, s.BackendJwt = b.TokenHeader, b.WebSocketToken, b.ClaimHeaders, b.BackendJWT
}

func (b *backendSettings) checkBackendSettings() error {
	if strings.EqualFold(b.TokenHeader, "Authorization") { // it always counts
		b.TokenHeader = ""
	}
	if b.TokenHeader != "" && !isCredentialHeader(b.TokenHeader) {
		return invalidField("token_header", "name one header without another meaning, in up to 64 letters, digits and hyphens, such as X-Shop-Token")
	}
	if len(b.ClaimHeaders) > maxClaimHeaders {
		return invalidField("claim_headers", "at most %d claims", maxClaimHeaders)
	}
	claimIn := map[string]string{}
	for _, claim := range b.ClaimHeaders {
		header := match.ClaimHeader(claim)
		if header == "" || !clients.ValidClaimName(claim) {
			return invalidField("claim_headers", "name claims such as org or shop.region, in up to 100 visible ASCII characters")
		}
		if claim == "scope" {
			return invalidField("claim_headers", "X-Keyraft-Scope has the scopes that count; another server's claim may name more")
		}
		if other, isTaken := claimIn[header]; isTaken {
			return invalidField("claim_headers", "the claims %s and %s would share the header %s; keep one", other, claim, header)
		}
		claimIn[header] = claim
	}
	return nil
}
