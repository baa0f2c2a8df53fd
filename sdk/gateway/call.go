package gateway

import (
	"context"
	"net/netip"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// Call is a request that has passed all checks but that of its plan. Its methods are safe for concurrent use.
//
// Its field Identity is the caller, which is shared and must not be modified. Its field Calls is the number to pass to
// Count. That is 1, except at an MCP server, where only uses of tools, resources and prompts count.
type Call core.Call

// Check is the first half of Validate: it checks everything but the caller's plan, and counts only a refusal. Use it if
// you need the figures of a limit, charge model tokens, or may still refuse the request. Then call either [Call.Count] or
// [Call.Refuse], once. Errors have type *[Refusal].
func (g *Gateway) Check(ctx context.Context, r Request) (Call, error) {
	c, err := g.core.CheckInPlace(ctx, &r)
	return Call(c), err
}

// Count counts the request as n calls, usually c.Calls. If the caller's plan has no room for them, it counts none and
// returns a *[Refusal] with the status 429. It never refuses 0 calls. If the gateway does not know the caller's quota or
// budget, Count asks the cluster and waits for at most 250 ms.
func (c Call) Count(n int) error { return core.Call(c).Count(n) }

// CountAddress counts the request against the rate that a public operation has for each network address, at this gateway
// alone, and returns what is left of it. An IPv6 address counts as its /64. Without such a rate, it does nothing. If there
// is no room, the error is a *[Refusal] with the status 429. Otherwise go on with Count.
func (c Call) CountAddress(address netip.Addr) (Limit, error) {
	return core.Call(c).CountAddress(address)
}

// Refuse shows the request as refused in the usage, for a reason of your own in lower case with underscores. It uses up nothing.
func (c Call) Refuse(reason Reason) { core.Call(c).Refuse(reason) }

// Limit returns the state of the caller's rate or quota, whichever leaves fewer calls. It returns the zero value if there
// is neither, or if the gateway does not know what is left of the quota.
func (c Call) Limit() Limit { return core.Call(c).Limit() }

// Deprecation returns nil unless the API is deprecated. Send the result's Headers with your response.
func (c Call) Deprecation() *Deprecation { return core.Call(c).Deprecation() }

// Tokens holds the tokens of a model's answer by kind. The first three add up to its cost.
type Tokens struct {
	Input  int64 // that were not read from the provider's cache
	Output int64
	Cached int64 // input that was read from it

	CacheWrite int64 // the part of Input that was written to it
}

// ChargeModelTokens adds the tokens of a model's answer to the caller's usage, and takes them from its budget if it has
// one. Once that is used up, Count refuses further calls. model is "" unless the caller's plan lists it. isEstimate means
// that the answer has not stated the numbers. Negative ones count as 0.
func (c Call) ChargeModelTokens(model string, tokens Tokens, isEstimate bool) {
	core.Call(c).ChargeModelTokens(model, core.Tokens(tokens), isEstimate)
}

// Limit describes one limit of a caller's Plan: it allows Limit calls or model tokens Per period, of which Remaining are
// left until Reset. The method Headers returns that as X-RateLimit headers. The zero value is no limit.
//
// [core.Limit] has the details.
type Limit = core.Limit

// Deprecation tells callers that an API is being retired: Since when, its Sunset if one is set, and a Link. The method
// Headers returns that as headers (RFC 9745, RFC 8594), and also works on nil.
type Deprecation = core.Deprecation
