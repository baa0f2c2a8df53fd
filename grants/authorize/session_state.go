package authorize

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// SessionState is the content of the response parameter session_state (OpenID Connect Session Management §2).
// The parameter is encrypted and names the session itself, so checking it needs no cookie (ADR 29).
type SessionState struct {
	ClientID string `json:"c"`
	Origin   string `json:"o"` // of the redirect URI
	Session  string `json:"s"`
}

func sessionStateLabel(tenant string) string { return "session state\x00" + tenant }

// appendSessionState adds session_state to the parameters of a successful OpenID Connect response. It adds
// nothing if the tenant has session management off, or if the redirect URI has no web origin.
func (e *Engine) appendSessionState(
	params [][2]string, v *state.View, r *state.AuthorizationRequest, login CurrentLogin,
) ([][2]string, error) {
	tenant := v.Tenant(r.GetTenant())
	origin := oauth.Origin(r.GetRedirectUri())
	if !tenant.GetSettings().GetSessionManagement() || origin == "" || !slices.Contains(strings.Fields(r.GetScope()), "openid") {
		return params, nil
	}
	plain, err := json.Marshal(SessionState{ClientID: r.GetClientId(), Origin: origin, Session: login.Session.GetId()})
	if err != nil {
		return nil, err
	}
	value, err := e.cfg.Sealer.Seal(v, sessionStateLabel(r.GetTenant()), plain)
	if err != nil {
		return nil, err
	}
	return append(params, [2]string{"session_state", value}), nil
}

// OpenSessionState decrypts a session_state. It returns nil if the tenant did not issue the value, or if the
// value's key has been retired.
func (e *Engine) OpenSessionState(v *state.View, tenant, value string) (*SessionState, error) {
	plain, err := e.cfg.Sealer.Open(v, sessionStateLabel(tenant), value)
	if err != nil || plain == nil {
		return nil, err
	}
	s := &SessionState{}
	return s, json.Unmarshal(plain, s)
}
