package gateway

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/valyala/fasthttp"

	sdk "github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/sdk/match"
)

const headerForwardedFor = "X-Forwarded-For"

// foreignKey stands for a value in a usual key header that is not one of Keyraft's keys. It is not copied,
// because a backend may use that header for its own keys in every request.
const foreignKey = "?"

// keyHeaders collects the headers of a request that may hold an API key. Which of them counts depends on the
// API, and the API is known only after all headers are read.
type keyHeaders struct {
	all   [4]header
	count int // may exceed len(all)
}

// noteAPIKey records a request header if it may hold an API key.
func noteAPIKey[Text string | []byte](keys *keyHeaders, name, value Text) {
	const prefix = match.APIKeyPrefix
	var h header
	switch {
	case len(value) >= len(prefix) && string(value[:len(prefix)]) == prefix:
		h = header{string(name), string(value)}
	case len(value) == 0:
		return
	case equalName(name, match.HeaderAPIKey):
		h = header{match.HeaderAPIKey, foreignKey}
	case equalName(name, match.HeaderXAPIKey):
		h = header{match.HeaderXAPIKey, foreignKey}
	default:
		return
	}
	if keys.count < len(keys.all) {
		keys.all[keys.count] = h
	}
	keys.count++
}

// mayHaveAPIKey reports whether the request may be decided by an API key.
func (in *inputs) mayHaveAPIKey() bool {
	scheme, token, _ := strings.Cut(in.values[inAuthorization], " ")
	if token = strings.TrimLeft(token, " "); isTokenScheme(scheme) && token != "" {
		return match.LooksLikeAPIKey(token)
	}
	return in.keys.count > 0
}

// addAPIKey copies the API key from the API's key header into r, with the client's address. It returns what is
// wrong with the request, or "".
func (s *Server) addAPIKey(in *inputs, r *sdk.Request) (problem string) {
	if s.cfg.APIKeyHeaders == nil || !in.mayHaveAPIKey() {
		return ""
	}
	if in.keys.count > len(in.keys.all) {
		return "the request has too many headers with API keys; send one"
	}
	const twoKeys = "the request has more than one API key; send one"
	names := s.cfg.APIKeyHeaders(r.Tenant, r.API)
	counts := func(name string) bool {
		return slices.ContainsFunc(names, func(known string) bool { return strings.EqualFold(name, known) })
	}
	for _, h := range in.keys.all[:in.keys.count] {
		switch {
		case !counts(h.name), h.value == foreignKey && r.APIKey != "":
		case r.APIKey == "" || r.APIKey == foreignKey:
			r.APIKey = h.value
		case r.APIKey != h.value:
			return twoKeys
		}
	}
	if match.LooksLikeAPIKey(r.Token) && match.LooksLikeAPIKey(r.APIKey) && r.Token != r.APIKey {
		return twoKeys
	}
	r.ClientAddress = in.address
	return ""
}

// readClientAddress reads the client's address from the header that the proxy sets. Call it only for a request
// from the proxy, because a client can send any header. It does nothing for a request without an API key.
func (s *Server) readClientAddress(c *fasthttp.RequestCtx, in *inputs) {
	if !in.mayHaveAPIKey() {
		return
	}
	in.address = pickAddress(peekAll(c, s.addressHeader()), s.trustedHops())
}

// readSourceAddress reads the client's address from an Envoy ext_authz gRPC request. Envoy's own peer counts as
// the last entry of X-Forwarded-For, whether or not Envoy has added it there.
func (s *Server) readSourceAddress(attributes *authv3.AttributeContext, in *inputs) {
	if !in.mayHaveAPIKey() {
		return
	}
	lines := headerValues(attributes.GetRequest().GetHttp(), s.addressHeader())
	source := attributes.GetSource().GetAddress().GetSocketAddress().GetAddress()
	last := pickAddress(lines, 1)
	if strings.EqualFold(s.addressHeader(), headerForwardedFor) && (!last.IsValid() || last != parseAddress(source)) {
		lines = append(lines, source)
	}
	in.address = pickAddress(lines, s.trustedHops())
}

func (s *Server) addressHeader() string { return cmp.Or(s.cfg.ClientAddressHeader, headerForwardedFor) }

func (s *Server) trustedHops() int { return max(s.cfg.TrustedHops, 1) }

// pickAddress returns the address that the outermost of `hops` proxies has added to a comma-separated list.
// Each proxy adds its peer at the end, so the client controls only the entries before that address. The result
// is the zero value if the entry is missing or invalid.
func pickAddress(lines []string, hops int) netip.Addr {
	rest := strings.Join(lines, ",")
	for ; hops > 1; hops-- {
		rest = rest[:max(strings.LastIndexByte(rest, ','), 0)]
	}
	return parseAddress(rest[strings.LastIndexByte(rest, ',')+1:])
}

// parseAddress parses an IP address with or without a port. It returns the zero value for other text.
func parseAddress(text string) netip.Addr {
	text = strings.Trim(text, " \t")
	address, err := netip.ParseAddr(text)
	if err != nil {
		withPort, _ := netip.ParseAddrPort(text)
		address = withPort.Addr()
	}
	return address.Unmap()
}
