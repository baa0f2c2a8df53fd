package gatewayserver

import (
	"bytes"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// Another proxy asks by one of these to be told which of the caller's credentials and cookies its backend gets. Only then does the
// answer hold them, since it may have little room.
const (
	headerCredentials    = "X-Keyraft-Credentials"
	parameterCredentials = "credentials" // in the query, or among Envoy's context extensions
)

const headerEnvoyRemoves = "X-Envoy-Auth-Headers-To-Remove"

// addCredentials repeats in the answer the credentials that the backend gets, and the cookies without Keyraft's. The proxy puts them in
// the place of the caller's. Envoy only adds headers, so it is told which to remove.
func (s *Server) addCredentials(c *fasthttp.RequestCtx, in *inputs) {
	values := func(name string) []string { return peekAll(&c.Request.Header, name) }
	if in.passesAuthorization(values) {
		for _, name := range [...]string{"Authorization", "DPoP"} {
			if value := c.Request.Header.Peek(name); len(value) > 0 {
				c.Response.Header.AddBytesV(name, value)
			}
		}
	}
	cookies, _ := core.CutOwnCookies(findRawCookies(c.Request.Header.RawHeaders()))
	if cookies != "" {
		c.Response.Header.Add("Cookie", cookies)
	}

	if in.outcome.via == viaExtAuthz {
		withheld := s.listWithheld(in, values)
		if cookies == "" {
			withheld = append(withheld, "cookie")
		}
		c.Response.Header.Add(headerEnvoyRemoves, strings.Join(withheld, ","))
	}
}

// passesAuthorization reports whether the backend of an accepted request gets Authorization and DPoP. values is that of takeToken.
func (in *inputs) passesAuthorization(values func(name string) []string) bool {
	if !in.call.PassesAuthorization() {
		return false
	}
	return !in.source.Off || !slices.ContainsFunc(values("Authorization"), in.source.HoldsAPIKey)
}

// listWithheld returns the headers of an accepted request that may hold a credential which its backend does not get, in lower case.
func (s *Server) listWithheld(in *inputs, values func(name string) []string) []string {
	names := []string{match.HeaderAPIKey, match.HeaderXAPIKey}
	if s.cfg.APIKeyHeaders != nil {
		names = append(names, s.cfg.APIKeyHeaders(in.values[inTenant], in.values[inAPI])...)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return equalName(name, "Authorization") })
	if !in.passesAuthorization(values) {
		names = append(names, "Authorization", "DPoP")
	}
	if in.source.Header != "" && !in.call.PassesToken() {
		names = append(names, in.source.Header)
	}

	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// findRawCookies returns the values of Cookie as they were sent. fasthttp's own drop quotes, and cookies that it does not like.
func findRawCookies(headers []byte) (values []string) {
	const name = "Cookie:"
	for line := range bytes.Lines(headers) {
		if len(line) > len(name) && equalName(line[:len(name)], name) {
			values = append(values, string(bytes.TrimSpace(line[len(name):])))
		}
	}
	return values
}
