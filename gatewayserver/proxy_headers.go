package gatewayserver

import (
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// removeHeaders removes the client's credentials, and the headers of proxies that a backend might trust.
func (x *exchange) removeHeaders(out *http.Request) {
	p, route, credential := x.proxy, x.route, x.credential
	keyHeaders := p.Gateway.APIKeyHeaders("", route.API.Name)
	// Some clients repeat their key in a vendor's header.
	holdsKey := func(value string) bool { return match.LooksLikeAPIKey(strings.TrimPrefix(value, "Bearer ")) }

	for name, values := range out.Header {
		plain := match.PlainHeaderName(name)
		is := func(known string) bool { return equalName(plain, known) || equalName(name, known) }
		begins := func(prefix string) bool { return equalName(plain[:min(len(plain), len(prefix))], prefix) }

		removed := slices.ContainsFunc(p.removed, is) || slices.ContainsFunc(keyHeaders, is) || is(route.API.Token.Header)
		ofCredential := credential != nil && (is(credential.header) || accountHeader.MatchString(plain))
		// The backend must see the MCP headers that selected the rule.
		repeatsKey := slices.ContainsFunc(values, holdsKey) && !match.IsMCPHeader(name)
		if removed || begins("X-Forwarded-") || ofCredential || repeatsKey {
			delete(out.Header, name)
		}
	}

	out.Trailer = nil
	if route.API.MCP != nil && out.Method == http.MethodGet { // so that a stream's endpoint can be replaced
		out.Header.Set("Accept-Encoding", "identity")
	}
}

// addHeaders tells the backend who calls and from where, as far as the API lets it know.
func (x *exchange) addHeaders(out, sent http.Header) {
	in, api := x.in, x.route.API
	core.ReplaceBackendHeaders(out, x.who, in.ofAPI)
	if in.call.PassesToken() {
		restoreToken(out, sent, api, &x.request)
	} else if in.source.Off && api.Token.Off && api.Backend.PassToken { // both agree unless the API has just changed
		restoreAuthorization(out, sent, in.source)
	}

	setForwarded(out, in, x.route)
	if x.proxy.server.cfg.AccessLog != nil {
		out.Set(headerRequestID, in.chooseRequestID())
	}

	if x.credential != nil && api.Backend.HidesCaller {
		hideCaller(out, x.who, api)
	}
}

// dropOtherUpgrade removes any upgrade but that of a WebSocket handshake. The proxy cannot check what a client sends on an upgraded
// connection, such as HTTP/2 requests. It must come before ReverseProxy, which fails on a protocol that is not ASCII.
func dropOtherUpgrade(r *http.Request) {
	handshake := r.Method == http.MethodGet && equalName(r.Header.Get("Upgrade"), "websocket")
	if !handshake || r.ContentLength != 0 { // a backend could take a body for a request
		delete(r.Header, "Upgrade")
	}
}

// confirmProtocol names the subprotocol that has announced the token, unless the backend has chosen another.
func confirmProtocol(response *http.Response, r *http.Request) {
	marker := core.SplitProtocols(r.Header.Values(core.HeaderProtocol)).Marker
	if response.StatusCode == http.StatusSwitchingProtocols && marker != "" && response.Header.Get(core.HeaderProtocol) == "" {
		response.Header.Set(core.HeaderProtocol, marker)
	}
}
