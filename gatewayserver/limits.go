package gatewayserver

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

const (
	headerExpose = "Access-Control-Expose-Headers"
	figureNames  = "X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset"

	tokenFigureNames = "X-RateLimit-Limit-Tokens, X-RateLimit-Remaining-Tokens, X-RateLimit-Reset-Tokens"
)

// nginx asks again after an internal redirect, such as that of try_files. It therefore asks at countedPath, followed by the
// headerCounted of its last answer for the same request. That is a path, because behind some proxies a client can add any header or query.
const (
	countedPath   = "/validate/counted/"
	headerCounted = "X-Keyraft-Counted"
)

// countMark returns the value of headerCounted. A redirect to another API is a call of that one.
func (in *inputs) countMark() string {
	return url.PathEscape(in.values[inTenant] + ":" + in.values[inAPI])
}

// count counts a request that has passed all other checks, or refuses it by its plan or the rate of its address.
func (s *Server) count(in *inputs) *core.Refusal {
	calls := in.call.Calls
	if in.counted != "" && in.counted == in.countMark() {
		calls = 0
	} else if in.call.HasAddressRate() {
		limit, err := in.call.CountAddress(in.callerAddress())
		if err != nil {
			return asRefusal(err)
		}
		in.figures = limit.Headers()
	}

	if in.model != nil && in.model.endpoint.IsRead() {
		var err error
		if in.model.reservation, err = in.call.Reserve(in.model.EstimatedInput()); err != nil {
			return asRefusal(err)
		}
	}
	if err := in.call.Count(calls); err != nil {
		return asRefusal(err)
	}
	if limit := in.call.Limit(); limit.Limit != 0 {
		in.figures = limit.Headers()
	}
	if in.call.HasBudget() {
		in.figures = append(in.figures, in.call.TokenHeaders()...)
	}
	return nil
}

// replaceFigures gives a caller with a limit its own figures. Those of the backend describe a credential that all callers share, so they
// stay only in the backend's own 429, which they explain.
func replaceFigures(response *http.Response, in *inputs) {
	limited := in.figures != nil || in.call.HasLimit() || in.call.HasBudget()
	if !limited || response.StatusCode == http.StatusTooManyRequests {
		return
	}

	for name := range response.Header {
		if strings.Contains(name, "Ratelimit") || strings.Contains(name, "Rate-Limit") { // the names are canonical
			delete(response.Header, name)
		}
	}

	for _, h := range in.figures {
		response.Header.Set(h.Name, h.Value)
	}
	if in.figures != nil && in.values[inOrigin] != "" {
		response.Header.Add(headerExpose, figureNames)
		if in.call.HasBudget() {
			response.Header.Add(headerExpose, tokenFigureNames)
		}
	}
}

const grpcType = "application/grpc"

// isGRPCType reports whether a Content-Type is that of gRPC, and not of gRPC-Web.
func isGRPCType[Text string | []byte](value Text) bool {
	n := len(grpcType)
	return len(value) >= n && string(value[:n]) == grpcType && (len(value) == n || value[n] != '-')
}

// addGRPCStatus makes a 429 a gRPC error without a body. Clients would take the HTTP status for UNAVAILABLE, and try again at once.
func addGRPCStatus(out *refusalResponse, refused *core.Refusal) {
	out.headers = append(out.headers, header{"Content-Type", grpcType},
		header{"Grpc-Status", strconv.Itoa(int(codes.ResourceExhausted))},
		header{"Grpc-Message", refused.Message}) // it has nothing that needs percent-encoding
}
