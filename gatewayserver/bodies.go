package gatewayserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

const (
	// smallBody is the size in bytes up to which the proxy reads a body before it has checked the token.
	smallBody = 64 << 10
	// maxReserved is the most memory in bytes that a body gets before it has arrived.
	maxReserved = 256 << 10
	bodyTimeout = time.Minute // for reading the body of a request to an MCP server or a model
)

// readBody returns a request's body of at most limit bytes, and keeps it for the backend.
func (c *proxiedCall) readBody(limit int64) ([]byte, *core.Refusal) {
	p, r, in, large := c.proxy, c.r, c.in, &c.large
	if r.ContentLength != 0 {
		// Until its credential is accepted, the request counts as one without. Strangers must not keep out a caller who has one.
		if busy := in.claim.take(addressShare{anonymous: 1}); busy != nil && p.checkToken(r.Context(), in) != nil {
			return nil, busy
		}
		defer in.claim.releaseAnonymous() // the decision follows at once
	}

	var limited io.Reader = http.MaxBytesReader(c.w, r.Body, limit)
	if r.ContentLength < 0 {
		limited = claimingReader{limited, &in.claim}
	}
	size := max(min(r.ContentLength, limit), 0)

	body := new(bytes.Buffer)
	var err error
	if size < smallBody {
		if refused := in.claim.take(addressShare{bytes: size}); refused != nil {
			return nil, refused
		}
		body.Grow(int(size) + bytes.MinRead)
		_, err = body.ReadFrom(io.LimitReader(limited, smallBody))
	}
	if err == nil && max(size, int64(body.Len())) >= smallBody {
		if refused := p.admitLargeBody(r.Context(), in, size); refused != nil {
			return nil, refused
		}
		large.buffer = p.bodies.Get().(*bytes.Buffer)
		err = large.fill(io.MultiReader(body, limited), int(size))
		body = large.buffer
	}

	if refused, isBusy := errors.AsType[*core.Refusal](err); isBusy {
		return nil, refused
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, newStalledRefusal()
	}
	if err != nil {
		refused := newBadRequest("the body did not arrive completely; send the request again")
		refused.Status = http.StatusBadRequest
		if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
			refused.Status = http.StatusRequestEntityTooLarge
			refused.Message = fmt.Sprintf("the body is larger than %d bytes; send less, or raise the gateway's proxy_max_body", limit)
		}
		return nil, refused
	}

	if large.buffer != nil {
		large.attach(r)
	} else {
		setBody(r, body.Bytes())
	}
	return body.Bytes(), nil
}

// isAboutBody reports whether the proxy refuses what a request sends, whoever sends it.
func isAboutBody(r *core.Refusal) bool {
	return r.Status == http.StatusBadRequest || r.Status == http.StatusRequestTimeout || r.Status == http.StatusRequestEntityTooLarge
}

// admitLargeBody takes memory for a body of the announced size, unless the request would be refused whatever that holds.
func (p *proxy) admitLargeBody(ctx context.Context, in *inputs, size int64) *core.Refusal {
	if refused := p.checkToken(ctx, in); refused != nil {
		return refused
	}
	in.claim.releaseAnonymous()

	if !in.isForMCP { // there, the body says whether the request counts
		request, _ := p.server.buildRequest(in) // checkToken has accepted it
		if err := p.Gateway.CheckPlan(ctx, request); err != nil {
			return asRefusal(err)
		}
	}
	return in.claim.take(addressShare{bytes: size})
}

// checkToken refuses a request without a valid token, so that strangers cannot fill the memory with large bodies.
func (p *proxy) checkToken(ctx context.Context, in *inputs) *core.Refusal {
	request, problem := p.server.buildRequest(in)
	if problem != "" {
		return newBadRequest(problem)
	}
	request.MCP = nil
	request.Preflight = false
	request.URL = "" // no public operation applies
	if err := p.Gateway.Recheck(ctx, request); err != nil {
		if reason := core.ReasonOf(err); reason != core.InsufficientScope && reason != core.UsersOnly { // these depend on body and path
			return asRefusal(err)
		}
	}
	return nil
}
