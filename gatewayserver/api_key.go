package gatewayserver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// keyHeaders collects the headers of a request that have an API key in Keyraft's form. Which of them counts depends on the
// API, and the API is known only after all headers are read.
type keyHeaders struct {
	all   [4]header
	count int    // may exceed len(all)
	other string // a key in another form, or from the query; it counts unless one of all does
}

const twoKeys = "the request has more than one API key; send one"

// noteAPIKey records a request header if it has an API key in Keyraft's form.
func noteAPIKey[Text string | []byte](keys *keyHeaders, name, value Text) {
	const prefix = match.APIKeyPrefix
	if len(value) < len(prefix) || string(value[:len(prefix)]) != prefix {
		return
	}
	if keys.count < len(keys.all) {
		keys.all[keys.count] = header{string(name), string(value)}
	}
	keys.count++
}

// takeOtherKey looks for an imported key in the API's headers, and then for any key in its query parameters. The first place that has
// a value counts, as it does at Kong and APISIX. target and values are those of takeToken.
func (s *Server) takeOtherKey(in *inputs, target string, values func(name string) []string) {
	if key := in.source.FindImportedKey(in.values[inAuthorization]); key != "" {
		in.keys.other, in.values[inAuthorization] = key, ""
		return
	}
	if in.source.Off && !s.hasBearerKey(in) {
		in.values[inAuthorization] = "" // it is the backend's
	}
	if s.cfg.APIKeyHeaders == nil || in.findToken() != "" {
		return
	}
	var found []string
	for _, name := range s.cfg.APIKeyHeaders(in.values[inTenant], in.values[inAPI]) {
		if len(found) == 0 && !equalName(name, "Authorization") {
			found = slices.DeleteFunc(slices.Clone(values(name)), func(value string) bool { return value == "" })
		}
	}
	if _, query, _ := strings.Cut(target, "?"); len(found) == 0 {
		_, found = in.source.CutQueryKeys(query)
	}
	if found = slices.Compact(found); len(found) > 1 {
		in.problem = twoKeys
	}
	in.keys.other = cmp.Or(found...)
}

// hasBearerKey reports whether Authorization holds an API key in Keyraft's form, and the API reads keys from there.
func (s *Server) hasBearerKey(in *inputs) bool {
	if s.cfg.APIKeyHeaders == nil || !match.LooksLikeAPIKey(in.findToken()) {
		return false
	}
	names := s.cfg.APIKeyHeaders(in.values[inTenant], in.values[inAPI])
	return slices.ContainsFunc(names, func(name string) bool { return equalName(name, "Authorization") })
}

// findToken returns what follows Bearer or DPoP in Authorization, or "".
func (in *inputs) findToken() string {
	if scheme, token, _ := strings.Cut(in.values[inAuthorization], " "); isTokenScheme(scheme) {
		return strings.TrimLeft(token, " ")
	}
	return ""
}

// mayHaveAPIKey reports whether the request may be decided by an API key.
func (in *inputs) mayHaveAPIKey() bool {
	if token := in.findToken(); token != "" {
		return match.LooksLikeAPIKey(token)
	}
	return in.keys.count > 0 || in.keys.other != ""
}

// addAPIKey copies the API key from the API's places for keys into r, with the client's address. It returns what is
// wrong with the request, or "".
func (s *Server) addAPIKey(in *inputs, r *core.Request) (problem string) {
	if s.cfg.APIKeyHeaders == nil || !in.mayHaveAPIKey() {
		return ""
	}
	if in.keys.count > len(in.keys.all) {
		return "the request has too many headers with API keys; send one"
	}
	names := s.cfg.APIKeyHeaders(r.Tenant, r.API)
	counts := func(name string) bool {
		return slices.ContainsFunc(names, func(known string) bool { return strings.EqualFold(name, known) })
	}
	for _, h := range in.keys.all[:in.keys.count] {
		switch {
		case !counts(h.name):
		case r.APIKey == "":
			r.APIKey = h.value
		case r.APIKey != h.value:
			return twoKeys
		}
	}
	r.APIKey = cmp.Or(r.APIKey, in.keys.other)
	if match.LooksLikeAPIKey(r.Token) && match.LooksLikeAPIKey(r.APIKey) && r.Token != r.APIKey {
		return twoKeys
	}
	r.ClientAddress = in.reportedAddress()
	r.ForwardedFor = in.address.earlier
	return ""
}

// explainUnreadKey adds the cure to the refusal of a request whose API key is in a header that the API does not read. The clients of
// Azure and Google cannot choose theirs.
func (s *Server) explainUnreadKey(in *inputs, refused *core.Refusal) *core.Refusal {
	if refused.Reason != core.NoToken || in.keys.count == 0 || s.cfg.APIKeyHeaders == nil {
		return refused
	}

	name := in.keys.all[0].name
	names := s.cfg.APIKeyHeaders(in.values[inTenant], in.values[inAPI])
	if slices.ContainsFunc(names, func(known string) bool { return equalName(name, known) }) ||
		!match.IsKeyHeader(name) || match.LooksLikeAPIKey(name) {
		return refused
	}

	explained := *refused // it may be shared
	explained.Message = "this API reads no API key from the header " + strings.ToLower(name) + "; send it in " + strings.Join(names, " or ") +
		", or ask the API's developer to add that header to its api_key_header"
	return &explained
}
