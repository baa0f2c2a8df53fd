package gatewayserver

import (
	"cmp"
	"context"
	"net/http"
	"runtime"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// Keys in the context_extensions of an Envoy route.
const (
	extensionAPI    = "api"
	extensionTenant = "tenant"
)

const (
	maxCheckBytes = 1 << 20 // a check holds all headers of the client, and the body if Envoy is told to add it
	maxStreams    = 4096    // concurrent checks on one connection
)

// authorizationService implements Envoy's gRPC service envoy.service.auth.v3.Authorization.
type authorizationService struct {
	authv3.UnimplementedAuthorizationServer
	server *Server
}

func (s *Server) newGRPCServer() *grpc.Server {
	options := []grpc.ServerOption{
		grpc.MaxRecvMsgSize(maxCheckBytes),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.ConnectionTimeout(readTimeout),
		// Workers keep their stacks. A new goroutine would have to grow its stack for every check.
		grpc.NumStreamWorkers(uint32(4 * runtime.GOMAXPROCS(0))),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	}
	if s.cfg.GRPCTLS != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(s.cfg.GRPCTLS)))
	}
	server := grpc.NewServer(options...)
	authv3.RegisterAuthorizationServer(server, &authorizationService{server: s})
	return server
}

// Check handles Envoy's ext_authz call, which asks whether to allow one HTTP request. It reports a denial as
// a normal response, never as an error. With failure_mode_allow, Envoy would let the request pass after an
// error.
func (a *authorizationService) Check(ctx context.Context, check *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	in := inputs{canRemove: true, outcome: a.server.beginCheck(viaGRPC)}
	defer a.server.startGRPCSpan(ctx, check.GetAttributes().GetRequest().GetHttp(), &in).End()
	if proxy, ok := peer.FromContext(ctx); ok {
		in.proxy = proxy.Addr
	}
	a.server.readCheck(check.GetAttributes(), &in)
	if metadata := a.server.findMetadata(&in); metadata != nil {
		a.server.recordCall(&in, metadata.Status)
		return buildDenied(asDirectResponse(metadata)), nil
	}
	who, refused := a.server.decide(&in, nil)
	if refused != nil {
		response := a.server.buildRefusal(&in, refused)
		a.server.recordCall(&in, response.status)
		return buildDenied(response), nil
	}
	a.server.recordCall(&in, http.StatusOK)
	return a.server.buildOK(who, &in, check.GetAttributes().GetRequest().GetHttp()), nil
}

// readCheck copies the client's headers, method and URL, and the route's API name, from an Envoy ext_authz
// gRPC request into `in`.
func (s *Server) readCheck(attributes *authv3.AttributeContext, in *inputs) {
	request := attributes.GetRequest().GetHttp()
	for name, value := range request.GetHeaders() {
		readHeader(s, in, name, value)
	}
	for _, h := range request.GetHeaderMap().GetHeaders() { // used instead of the map with encode_raw_headers
		readHeader(s, in, h.GetKey(), cmp.Or(string(h.GetRawValue()), h.GetValue()))
	}
	in.setTarget(request.GetMethod(), request.GetScheme(), request.GetHost(), request.GetPath())
	// Envoy sends all headers of the client, so only the route's configuration may name the API.
	extensions := attributes.GetContextExtensions()
	api, named := extensions[extensionAPI]
	if named && api == "" {
		in.problem = "the context extension api is empty; name one API"
	}
	in.values[inAPI] = api
	in.replacesCredentials = extensions[parameterCredentials] != ""
	in.values[inTenant] = cmp.Or(extensions[extensionTenant], in.values[inTenant])
	if s.cfg.ClientCertHeader == "" {
		in.values[inCertificate] = attributes.GetSource().GetCertificate() // with include_peer_certificate
	}
	values := func(name string) []string { return headerValues(request, name) }
	if s.findSource(in) {
		in.takeToken(request.GetPath(), values)
	}
	s.takeOtherKey(in, request.GetPath(), values)
	in.address = addressSource{server: s, check: attributes}
}

// headerValues returns all values of a header of the client.
func headerValues(request *authv3.AttributeContext_HttpRequest, name string) (values []string) {
	if value, ok := request.GetHeaders()[strings.ToLower(name)]; ok {
		values = append(values, value)
	}
	for _, h := range request.GetHeaderMap().GetHeaders() {
		if strings.EqualFold(h.GetKey(), name) {
			values = append(values, cmp.Or(string(h.GetRawValue()), h.GetValue()))
		}
	}
	return values
}

// buildOK returns the response that lets a request pass. Envoy overwrites or removes each header for the backend, so
// that no value from the client remains. It also removes a token from the API's own places.
func (s *Server) buildOK(who *core.Identity, in *inputs, request *authv3.AttributeContext_HttpRequest) *authv3.CheckResponse {
	identity := who.Headers()
	allowed := &authv3.OkHttpResponse{Headers: make([]*corev3.HeaderValueOption, 0, len(identity))}
	replace := func(name, value string) {
		if value == "" {
			allowed.HeadersToRemove = append(allowed.HeadersToRemove, strings.ToLower(name))
			return
		}
		allowed.Headers = append(allowed.Headers, buildHeaderOption(header{name, value}))
	}

	for _, list := range [][]core.Header{identity[:], in.ofAPI} {
		for _, h := range list {
			replace(h.Name, h.Value)
		}
	}
	for _, name := range in.listForgedClaims() {
		replace(name, "")
	}

	for _, h := range in.figures {
		allowed.ResponseHeadersToAdd = append(allowed.ResponseHeadersToAdd, buildHeaderOption(header{h.Name, h.Value}))
	}
	for _, h := range in.deprecation {
		option := buildHeaderOption(header{h.Name, h.Value})
		if h.Name == "Link" { // the backend's may be for paging
			option.AppendAction = corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD
		}
		allowed.ResponseHeadersToAdd = append(allowed.ResponseHeadersToAdd, option)
	}
	if names := in.exposedNames(); names != "" {
		exposed := buildHeaderOption(header{headerExpose, names})
		exposed.AppendAction = corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD
		allowed.ResponseHeadersToAdd = append(allowed.ResponseHeadersToAdd, exposed)
	}

	values := func(name string) []string { return headerValues(request, name) }
	if cookies, found := core.CutOwnCookies(values("Cookie")); found {
		replace("Cookie", cookies)
	}
	if in.replacesCredentials {
		allowed.HeadersToRemove = append(allowed.HeadersToRemove, s.listWithheld(in, values)...)
	} else if in.source.Header != "" && !in.call.PassesToken() {
		replace(in.source.Header, "")
	}
	if in.source.WebSocket {
		_, query, _ := strings.Cut(request.GetPath(), "?")
		for pair := range strings.SplitSeq(query, "&") {
			if _, tokens := core.CutQueryTokens(pair); len(tokens) > 0 {
				name, _, _ := strings.Cut(pair, "=") // Envoy compares it without decoding
				allowed.QueryParametersToRemove = append(allowed.QueryParametersToRemove, name)
			}
		}
		if protocols := core.SplitProtocols(headerValues(request, core.HeaderProtocol)); protocols.Marker != "" {
			replace(core.HeaderProtocol, protocols.Rest)
			answer := buildHeaderOption(header{core.HeaderProtocol, protocols.Marker})
			answer.AppendAction = corev3.HeaderValueOption_ADD_IF_ABSENT
			allowed.ResponseHeadersToAdd = append(allowed.ResponseHeadersToAdd, answer)
		}
	}

	return &authv3.CheckResponse{Status: status.New(codes.OK, "").Proto(), HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: allowed}}
}

// buildDenied returns the response that makes Envoy send a refusal to the client.
func buildDenied(r refusalResponse) *authv3.CheckResponse {
	denied := &authv3.DeniedHttpResponse{Status: &typev3.HttpStatus{Code: typev3.StatusCode(r.status)}, Body: string(r.body)}
	for _, h := range r.headers {
		denied.Headers = append(denied.Headers, buildHeaderOption(h))
	}
	code := codes.PermissionDenied
	switch r.status {
	case http.StatusUnauthorized:
		code = codes.Unauthenticated
	case http.StatusTooManyRequests:
		code = codes.ResourceExhausted
	case http.StatusServiceUnavailable:
		code = codes.Unavailable
	}
	return &authv3.CheckResponse{
		Status: status.New(code, "").Proto(), HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: denied},
	}
}

func buildHeaderOption(h header) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{
		Header:       &corev3.HeaderValue{Key: h.name, Value: strings.ToValidUTF8(h.value, "\ufffd")}, // protobuf refuses other text
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
	}
}
