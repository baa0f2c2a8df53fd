package gateway

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/sdk/match"
)

const (
	// TokenParameter is the query parameter in which a WebSocket handshake may have its token (RFC 6750 §2.3).
	TokenParameter = "access_token"
	// HeaderProtocol lists the subprotocols of a WebSocket handshake (RFC 6455 §11.3.4).
	HeaderProtocol = "Sec-WebSocket-Protocol"
)

var errTwoTokens = errors.New("the request has more than one access token; send one")

// TokenSource says where an API takes its access token from, besides Authorization. The zero value adds no place.
type TokenSource match.TokenSource

// TokenSource returns the setting of the named API. tenant may be empty, as in a Request. It is safe for concurrent use.
func (g *Gateway) TokenSource(tenant, api string) TokenSource {
	keys := g.view.Load().keys
	tenant, _ = g.resolveTenant(keys, tenant)
	if a := keys.table.API(tenant, api); a != nil {
		return TokenSource(a.Token)
	}
	return TokenSource{}
}

// Find returns a request's token in the form of an Authorization header, which it then replaces. The result is "" if
// none of the source's places has one. query is the raw query, and values returns all values of a header, as
// http.Header.Values does. It fails if there are several tokens (RFC 6750 §2), and the error quotes none.
func (s TokenSource) Find(method, query string, values func(name string) []string) (authorization string, err error) {
	var found []string
	if s.Header != "" {
		found = slices.Clone(values(s.Header))
	}
	if s.WebSocket && method == "GET" && len(values("Sec-WebSocket-Version")) > 0 { // proxies drop Upgrade before they ask
		_, inQuery := CutQueryTokens(query)
		found = slices.Concat(found, inQuery, SplitProtocols(values(HeaderProtocol)).Tokens)
	}
	switch found = slices.DeleteFunc(found, func(token string) bool { return token == "" }); {
	case len(found) == 0:
		return "", nil
	case len(found) > 1:
		return "", errTwoTokens
	case strings.Contains(found[0], " "): // it has its scheme
		return found[0], nil
	}
	return "Bearer " + found[0], nil
}

// CutQueryTokens removes TokenParameter from a raw query, and returns its values. The rest keeps its spelling.
func CutQueryTokens(query string) (rest string, tokens []string) {
	kept := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		name, value, _ := strings.Cut(pair, "=")
		if name, _ = url.QueryUnescape(name); name != TokenParameter {
			return false
		}
		token, _ := url.PathUnescape(value) // a damaged one counts as none
		tokens = append(tokens, token)
		return true
	})
	return strings.Join(kept, "&"), tokens
}

// Protocols is the list of subprotocols that a browser sends for new WebSocket(url, ["chat", "bearer", token]).
type Protocols struct {
	Tokens []string
	// Marker is the entry before a token: bearer or access_token. A browser gives up unless the response names one of
	// its entries, so answer with Marker if the backend chooses none.
	Marker string
	Rest   string // the value of the header without markers and tokens
}

// SplitProtocols takes the tokens out of the values of HeaderProtocol.
func SplitProtocols(values []string) (p Protocols) {
	var rest []string
	followsMarker := false
	for entry := range strings.SplitSeq(strings.Join(values, ","), ",") {
		switch entry = strings.Trim(entry, " \t"); {
		case entry == "":
		case followsMarker:
			p.Tokens, followsMarker = append(p.Tokens, entry), false
		case strings.EqualFold(entry, "bearer"), entry == TokenParameter:
			p.Marker, followsMarker = entry, true
		default:
			rest = append(rest, entry)
		}
	}
	p.Rest = strings.Join(rest, ", ")
	return p
}
