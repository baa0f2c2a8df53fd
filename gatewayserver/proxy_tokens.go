package gatewayserver

import (
	"net/http"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/anyquery"
)

// restoreToken puts the checked token back into the header where it came. One from a WebSocket handshake goes into Authorization.
func restoreToken(out, in http.Header, api *match.API, checked *core.Request) {
	if value := in.Get(api.Token.Header); strings.HasSuffix(value, checked.Token) {
		out.Set(api.Token.Header, value)
	} else {
		out.Set("Authorization", checked.Scheme+" "+checked.Token)
	}
	if checked.DPoP != "" && strings.EqualFold(checked.Scheme, "DPoP") {
		out.Set("DPoP", checked.DPoP)
	}
}

// restoreAuthorization gives the backend of an API that accepts no tokens the caller's own credential for it.
func restoreAuthorization(out, in http.Header, source core.TokenSource) {
	for _, name := range [...]string{"Authorization", "DPoP"} {
		if value := in.Get(name); value != "" && !source.HoldsAPIKey(value) {
			out.Set(name, value)
		}
	}
}

// cutOwnKeys removes from a raw query each parameter that holds an API key in Keyraft's form, whatever its name.
func cutOwnKeys(query string) string {
	if !strings.Contains(query, strings.TrimSuffix(match.APIKeyPrefix, "_")) { // some clients escape the underscore
		return query
	}
	unescape := strings.NewReplacer("%5F", "_", "%5f", "_").Replace
	return anyquery.Remove(query, func(parameter string) bool { return match.ContainsAPIKey(unescape(parameter)) })
}

// removeToken takes an API key out of the query, and the token of a WebSocket handshake also out of the subprotocols.
func removeToken(out *http.Request, source core.TokenSource) {
	out.URL.RawQuery, _ = source.CutQueryKeys(cutOwnKeys(out.URL.RawQuery))
	if !source.WebSocket {
		return
	}
	out.URL.RawQuery, _ = core.CutQueryTokens(out.URL.RawQuery)
	protocols := core.SplitProtocols(out.Header.Values(core.HeaderProtocol))
	if out.Header.Del(core.HeaderProtocol); protocols.Rest != "" {
		out.Header.Set(core.HeaderProtocol, protocols.Rest)
	}
}
