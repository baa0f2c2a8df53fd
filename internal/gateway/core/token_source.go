package core

import (
	"encoding/base64"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/anyquery"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	// TokenParameter is the query parameter in which a WebSocket handshake may have its token (RFC 6750 §2.3).
	TokenParameter = "access_token"
	// HeaderProtocol lists the subprotocols of a WebSocket handshake (RFC 6455 §11.3.4).
	HeaderProtocol = "Sec-WebSocket-Protocol"
)

var errTwoTokens = errors.New("the request has more than one access token; send one")

// TokenSource says where an API takes its access token from, besides Authorization, and which places it names for API keys.
// The zero value adds no place.
type TokenSource struct {
	match.TokenSource
	keyRule  match.APIKeyRule
	apiKeys  apiKeySet
	managers *match.Table // tells the tenant's opaque tokens from a backend's own credentials
	tenant   string
}

// TokenSource returns the setting of the named API. tenant may be empty, as in a Request. It is safe for concurrent use.
func (g *Gateway) TokenSource(tenant, api string) TokenSource {
	keys := g.view.Load().keys
	tenant, _ = g.resolveTenant(keys, tenant)
	if a := keys.table.API(tenant, api); a != nil && (a.Token != (match.TokenSource{}) || a.Keys != (match.APIKeyRule{})) {
		return TokenSource{a.Token, a.Keys, keys.apiKeys, keys.table, tenant}
	}
	return TokenSource{}
}

// CutQueryKeys removes the API's parameters for API keys from a raw query, and returns their decoded values. What follows a
// semicolon may be part of a filter, so it is removed only if it holds a real key, and is not returned. The rest keeps its spelling.
func (s TokenSource) CutQueryKeys(query string) (rest string, keys []string) {
	if s.keyRule.Query == "" {
		return query, nil
	}
	names := match.SplitHeaders(s.keyRule.Query)
	readKey := func(parameter string) (key string, isForKey bool) {
		if !slices.Contains(names, anyquery.Name(parameter)) {
			return "", false
		}
		_, value, _ := strings.Cut(parameter, "=")
		key, _ = url.QueryUnescape(value)
		return key, true
	}

	var kept []string
	for pair := range strings.SplitSeq(query, "&") {
		key, isForKey := readKey(pair)
		if !isForKey {
			kept = append(kept, pair)
			continue
		}

		if key != "" {
			keys = append(keys, key)
		}
		if _, neighbours, found := strings.Cut(pair, ";"); found && !s.isImportedKey(key) { // which may contain a semicolon
			kept = append(kept, neighbours)
		}
	}

	holdsKey := func(parameter string) bool {
		key, isForKey := readKey(parameter)
		return isForKey && (match.ContainsAPIKey(key) || s.isImportedKey(key))
	}
	return anyquery.Remove(strings.Join(kept, "&"), holdsKey), keys
}

// FindImportedKey returns the imported API key that an Authorization header holds, with or without Bearer, or "". Only a lookup tells
// such a key from a token, so the API itself must name that header for its keys.
func (s TokenSource) FindImportedKey(authorization string) string {
	isAuthorization := func(name string) bool { return strings.EqualFold(name, "Authorization") }
	if s.keyRule.Header == "" || !slices.ContainsFunc(match.SplitHeaders(s.keyRule.Header), isAuthorization) {
		return ""
	}
	for _, text := range [...]string{authorization, strings.TrimPrefix(authorization, "Bearer ")} {
		if s.isImportedKey(text) {
			return text
		}
	}
	return ""
}

func (s TokenSource) isImportedKey(text string) bool {
	hash, ok := match.HashKeyOf(s.tenant, text)
	return ok && !match.LooksLikeAPIKey(text) && s.apiKeys.find(hash.ID()).Matches(s.tenant, hash)
}

// HoldsAPIKey reports whether an Authorization header holds an API key in Keyraft's form, or one that the tenant has imported: alone,
// after any scheme, or as the name or password of Basic. s must not be the zero value.
func (s TokenSource) HoldsAPIKey(authorization string) bool {
	scheme, credential, _ := strings.Cut(authorization, " ")
	texts := []string{authorization, strings.TrimSpace(credential)}
	if strings.EqualFold(scheme, "Basic") {
		pair, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(texts[1], "=")) // what is readable counts
		name, password, _ := strings.Cut(string(pair), ":")
		texts = append(texts, name, password)
	}
	return slices.ContainsFunc(texts, func(text string) bool { return match.ContainsAPIKey(text) || s.isImportedKey(text) })
}

// Find returns a request's token in the form of an Authorization header, which it then replaces. The result is "" if
// none of the source's places has one. query is the raw query, and values returns all values of a header, as
// http.Header.Values does. It fails if there are several tokens (RFC 6750 §2), and the error quotes none.
// Authorization may hold a credential of the backend, but no other token, which would reach the backend unchecked.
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
	}
	if authorization = found[0]; !strings.Contains(authorization, " ") { // it has no scheme
		authorization = "Bearer " + authorization
	}
	_, token, _ := strings.Cut(authorization, " ")
	if slices.ContainsFunc(values("Authorization"), func(value string) bool { return s.holdsOtherToken(value, token) }) {
		return "", errTwoTokens
	}
	return authorization, nil
}

// holdsOtherToken reports whether a lenient backend could read a JWT, an API key or a key manager's opaque token from
// an Authorization header. The token that is checked does not count.
func (s TokenSource) holdsOtherToken(authorization, checked string) bool {
	words := strings.FieldsFunc(authorization, func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`,;"'`, c) })
	for i, word := range words {
		if word == checked {
			continue
		}
		_, notJWT := verify.Parse(word)
		jwt := notJWT == nil || strings.Contains(word, "eyJ") && strings.Count(word, ".") >= 2 // also in a form that we refuse
		ours := strings.Contains(word, match.OpaquePrefix) || match.LooksLikeAPIKey(word)
		scheme := i == 0 && (len(words) > 1 || strings.EqualFold(word, "Bearer"))
		foreign := !scheme && s.managers != nil && s.managers.ByForm(s.tenant, word) != nil
		if jwt || ours || foreign {
			return true
		}
	}
	return false
}

// checkBesideAPIKey refuses an API key that comes with a token in a form that is not checked, such as another scheme.
func (g *Gateway) checkBesideAPIKey(r *Request) *Refusal {
	source := TokenSource{managers: g.view.Load().keys.table}
	source.tenant, _ = g.resolveTenant(g.view.Load().keys, r.Tenant)
	if r.Scheme == "" || !source.holdsOtherToken(r.Scheme+" "+r.Token, r.APIKey) {
		return nil
	}
	return newRefusal(BadScheme)
}

// tokenParameter matches TokenParameter as lenient backends read it.
var tokenParameter = regexp.MustCompile(`(?i)^\W*access[_. []token(\W|$)`)

// CutQueryTokens removes TokenParameter from a raw query, and returns its values. The rest keeps its spelling.
func CutQueryTokens(query string) (rest string, tokens []string) {
	tokens = anyquery.Find(query, tokenParameter)
	if len(tokens) == 0 {
		return query, nil
	}
	return anyquery.Remove(query, func(parameter string) bool { return tokenParameter.MatchString(anyquery.Name(parameter)) }), tokens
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
