package core

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// The reasons for which a plan refuses a call. Their status is 429.
const (
	RateLimited    Reason = "rate_limited"
	QuotaExceeded  Reason = "quota_exceeded"
	BudgetExceeded Reason = "budget_exceeded" // of model tokens

	TokenRateLimited Reason = "token_rate_limited" // by the model tokens of a minute
	TokensReserved   Reason = "tokens_reserved"    // running calls may need all model tokens that are left
)

// ModelNotAllowed is the reason for which a proxy refuses a call for a model that the caller's plan does not list.
const ModelNotAllowed Reason = "model_not_allowed"

// Uncountable is the reason for which a proxy refuses a call that it could not hold to the caller's budget or list of models.
const Uncountable Reason = "uncountable"

// Limit describes one limit of a caller's plan, as far as this gateway knows its use. The zero value is no limit.
type Limit struct {
	Plan      string
	Reason    Reason // for which this limit refuses
	Limit     int64  // calls, or model tokens
	Per       string // "second", "minute", "hour", "day" or "month"; days and months are those of UTC
	Remaining int64
	Reset     time.Time // when all of it is available again
	// RetryAfter is how long the caller must wait for its next call. It is set only in a Refusal.
	RetryAfter time.Duration
	// IsShare means that the gateway has spent its share, and does not know Remaining. It is set only in a Refusal.
	IsShare bool
}

// Headers returns X-RateLimit-Limit, X-RateLimit-Remaining and X-RateLimit-Reset, which is a Unix time. For a refusal, it adds
// Retry-After in whole seconds, at least 1, and above a minute X-Should-Retry: false. It returns nil for nil and for the zero value.
// A share has only Retry-After.
func (l *Limit) Headers() []Header {
	if l == nil || l.Limit == 0 {
		return nil
	}
	if l.IsShare {
		return []Header{{"Retry-After", strconv.FormatInt(l.waitSeconds(), 10)}}
	}

	headers := append(make([]Header, 0, 5),
		Header{"X-RateLimit-Limit", strconv.FormatInt(l.Limit, 10)},
		Header{"X-RateLimit-Remaining", strconv.FormatInt(l.Remaining, 10)},
		Header{"X-RateLimit-Reset", strconv.FormatInt(l.Reset.Add(time.Second-1).Unix(), 10)})
	if l.RetryAfter > 0 {
		headers = append(headers, Header{"Retry-After", strconv.FormatInt(l.waitSeconds(), 10)})
	}
	if l.RetryAfter > time.Minute { // Anthropic's libraries would sleep for all of it
		headers = append(headers, Header{"X-Should-Retry", "false"})
	}
	return headers
}

func (l *Limit) waitSeconds() int64 { return int64((l.RetryAfter + time.Second - 1) / time.Second) }

// buildRPCError returns the body of a 429 for an MCP client. Its message has the wait, because no such client shows Retry-After. The
// code is the HTTP status, since JSON-RPC and MCP have none for this.
func (r *Refusal) buildRPCError() []byte {
	wait := r.Limit.waitSeconds()
	detail, _ := json.Marshal(map[string]any{ // strings and numbers always marshal
		"code": r.Status, "message": fmt.Sprintf("%s (retry after %d s)", r.Message, wait),
		"data": map[string]any{"reason": r.Reason, "retry_after": wait},
	})
	return fmt.Appendf(nil, `{"jsonrpc":"2.0","id":%s,"error":%s}`+"\n", r.RPCID, detail)
}

// newLimitRefusal names neither API nor plan, because some libraries stop retrying at certain words in a message.
func newLimitRefusal(l Limit) *Refusal {
	r := &Refusal{Reason: l.Reason, Status: http.StatusTooManyRequests, Limit: &l}
	until := l.Reset.UTC().Format(time.RFC3339)
	switch l.Reason {
	case RateLimited:
		r.Message = fmt.Sprintf("the rate limit of %d per %s is reached; try again shortly", l.Limit, l.Per)
	case TokenRateLimited:
		r.Message = fmt.Sprintf("the rate limit of %d model tokens per %s is reached; try again shortly", l.Limit, l.Per)
	case QuotaExceeded:
		r.Message = fmt.Sprintf("the quota of %d per %s is used up until %s; wait, or ask the API's developer for more", l.Limit, l.Per, until)
	default:
		r.Message = fmt.Sprintf("the budget of %d model tokens per %s is used up until %s; wait, or ask the API's developer for more",
			l.Limit, l.Per, until)
	}
	return r
}

// newShareRefusal is for a gateway that is cut off and has spent its share of l. The wait is short, since the rest is available as soon
// as the gateway is back.
func newShareRefusal(l Limit, now time.Time) *Refusal {
	l.RetryAfter = min(l.RetryAfter, 30*time.Second)
	l.Reset = now.Add(l.RetryAfter)
	l.IsShare = true
	return &Refusal{
		Reason: l.Reason, Status: http.StatusTooManyRequests, Limit: &l,
		Message: "this gateway cannot reach its cluster, and has spent its share of the limit; try again shortly",
	}
}

// Describe returns the usual message for a reason, or "" if the reason is not one of this package.
func (r Reason) Describe() string {
	switch r {
	case RateLimited:
		return "the rate limit of the plan or the public operation was reached; spread the calls out, and obey Retry-After"
	case QuotaExceeded:
		return "the plan's quota was used up; wait for the next period, or ask the API's developer for more"
	case BudgetExceeded:
		return "the plan's budget of model tokens was used up; wait for the next period, or ask the API's developer for more"
	case TokenRateLimited:
		return "the plan's model tokens for a minute were used; spread the calls out, and obey Retry-After"
	case TokensReserved:
		return "running calls could have needed all model tokens that were left; try again shortly, or make fewer calls at once"
	case ModelNotAllowed:
		return "the call named no model that the plan lists; use one of those, or ask the API's developer for another plan"
	case Uncountable:
		return "the plan's limits for models could not be enforced; post one prompt for one answer in the format of OpenAI or Anthropic, " +
			"through the gateway's own proxy"
	case Expired:
		return "the access token or API key has expired; get a new one"
	case Revoked:
		return "the access token or API key was revoked; get a new one"
	}

	for _, refusal := range []*Refusal{newRefusal(r), newAPIKeyRefusal(r)} {
		if refusal.Reason == r {
			return refusal.Message
		}
	}
	return ""
}
