package gatewayserver

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// handleValidate handles /validate and the paths below countedPath. The proxy describes the client's request in X-Forwarded-* headers.
func (s *Server) handleValidate(c *fasthttp.RequestCtx, path string) {
	in := inputs{outcome: s.beginCheck(viaValidate)}
	if mark, found := strings.CutPrefix(path, countedPath); found {
		in.counted = mark
		in.isAtCounted = true
	}
	s.readHeaders(c, &in)
	in.replacesCredentials = in.replacesCredentials || c.QueryArgs().Has(parameterCredentials)
	readAPIParameter(c, &in)
	if in.values[inMethod] == "" && c.IsOptions() && in.hasPreflightHeaders() {
		in.values[inMethod] = fasthttp.MethodOptions // the proxy has kept the client's method
	}

	if rule, applies := s.findForwardedRule(c, &in); applies {
		s.respondByRule(c, &in, rule)
		return
	}
	s.respond(c, &in, fasthttp.StatusNoContent)
}

func (s *Server) readHeaders(c *fasthttp.RequestCtx, in *inputs) {
	in.proxy = c.RemoteAddr()
	in.forwarded = &c.Request.Header
	in.address.server = s
	for name, value := range c.Request.Header.All() {
		readHeader(s, in, name, value)
	}
}

// readAPIParameter reads the name of the protected API from the URL that the proxy calls, as in
// /validate?api=orders, and stores it in `in`.
//
// The X-Keyraft-Api header can also name the API. Depending on the proxy's configuration, a client can forge
// either the header or the query. The request is therefore refused if the two differ.
func readAPIParameter(c *fasthttp.RequestCtx, in *inputs) {
	query := c.URI().QueryString()
	if len(query) == 0 {
		return
	}

	count := 0
	name := ""
	for key, value := range c.QueryArgs().All() {
		if string(key) == "api" {
			count++
			name = string(value)
		}
	}

	_, clientQuery, _ := strings.Cut(in.values[inURI], "?")
	clientQuery, _, _ = strings.Cut(clientQuery, "#") // query ends there too
	switch {
	case count == 0:
	case clientQuery == string(query):
		// Caddy appends the client's query to an address that has none.
		in.problem = "the client's query names the API; let the proxy write the whole address, such as /validate?api=orders"
	case count > 1 || name == "":
		in.problem = "the parameter api is empty or appears more than once; name one API"
	case in.values[inAPI] != "" && in.values[inAPI] != name:
		in.problem = "the parameter api and the " + headerAPI + " header name different APIs; send only one of them"
	default:
		in.values[inAPI] = name
	}
}

// respond decides about a request and writes the response. accepted is the status for an accepted request.
func (s *Server) respond(c *fasthttp.RequestCtx, in *inputs, accepted int) {
	span := s.startCheckSpan(c, in)
	defer func() {
		span.SetStatus(c.Response.StatusCode())
		span.End()
	}()

	values := func(name string) []string { return peekAll(&c.Request.Header, name) }
	if s.findSource(in) {
		in.takeToken(in.values[inURI], values)
	}
	s.takeOtherKey(in, in.values[inURI], values)

	if metadata := s.findMetadata(in); metadata != nil {
		writeMetadata(c, metadata, accepted)
		s.recordCall(in, accepted)
		return
	}

	who, refused := s.decide(in, nil)
	if refused != nil {
		s.writeRefusal(c, in, refused)
		return
	}

	c.Response.Header.DisableNormalizing() // the names below are already canonical
	setIdentityHeaders(c, who)
	for _, h := range in.ofAPI {
		c.Response.Header.Add(h.Name, h.Value)
	}
	if in.replacesCredentials {
		s.addCredentials(c, in)
	}
	for _, h := range in.figures {
		c.Response.Header.Add(h.Name, h.Value)
	}
	for _, h := range in.deprecation {
		c.Response.Header.Add(h.Name, h.Value)
	}
	if names := in.exposedNames(); names != "" {
		c.Response.Header.Add(headerExpose, names)
	}
	if in.isAtCounted {
		c.Response.Header.Add(headerCounted, in.countMark())
	}

	c.Response.Header.Set("Cache-Control", "no-store")
	c.SetStatusCode(accepted)
	s.recordCall(in, accepted)
}

// setIdentityHeaders sets all identity headers of the response, even if empty.
func setIdentityHeaders(c *fasthttp.RequestCtx, who *core.Identity) {
	for _, h := range who.Headers() {
		c.Response.Header.Add(h.Name, h.Value)
	}
}

// peekAll returns all values of a request header.
func peekAll(header *fasthttp.RequestHeader, name string) (values []string) {
	for _, value := range header.PeekAll(name) {
		values = append(values, string(value))
	}
	return values
}

// writeRefusal writes the status, reason and WWW-Authenticate challenge of a rejection.
func (s *Server) writeRefusal(c *fasthttp.RequestCtx, in *inputs, r *core.Refusal) {
	response := s.buildRefusal(in, r)
	setIdentityHeaders(c, &core.Identity{})
	for _, h := range response.headers {
		c.Response.Header.Set(h.name, h.value)
	}
	c.SetStatusCode(response.status)
	c.SetBody(response.body)
	s.recordCall(in, response.status)
}
