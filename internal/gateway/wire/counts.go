package wire

import (
	"time"

	"github.com/keyraft/keyraft/internal/plans"
)

const (
	// CountsPath is where a gateway posts a CountReport, and gets Totals.
	CountsPath = "/gateway/v1/counts"
	// MaxCountBytes limits the items of a CountReport as JSON.
	MaxCountBytes = 60 << 10
	// MaxCallerBytes limits the name of a caller.
	MaxCallerBytes = 800
	// MaxReportAge is the highest age that a report states.
	MaxReportAge = time.Hour
	// RepeatFor is for how long a gateway may repeat a report. The cluster remembers for longer that it has it.
	RepeatFor = 22 * time.Hour
	// HeaderUnreported is in the polls of a gateway that has fallen behind with its reports. It has the Unix time since which.
	HeaderUnreported = "X-Keyraft-Unreported-Since"
)

// CountKey identifies a count by its tenant, API, caller and key type.
type CountKey = plans.Key

// Figures holds accepted, failed, refused and throttled calls, and model tokens.
type Figures = plans.Figures

// Models holds input, output and cached tokens by model.
type Models = plans.Models

// Used holds the calls and model tokens of one day and of its month.
type Used = plans.Used

// Limit allows a number of calls or model tokens in each period.
type Limit = plans.Limit

// CountReport tells the cluster what a gateway has counted since its last report (ADR 49). One without a Number only asks.
type CountReport struct {
	Reporter string  `json:"reporter"`         // random, and new for each start of the gateway
	Number   uint64  `json:"number,omitempty"` // from 1; the items of a number never change
	Oldest   uint64  `json:"oldest,omitempty"` // the number of the oldest report that the gateway could send again
	AgeMS    int64   `json:"age_ms,omitempty"` // since the items were collected
	Cursor   string  `json:"cursor,omitempty"` // of the last Totals
	Items    []Count `json:"items,omitempty"`
	// Questions come in a request of their own, whose answer has only their totals.
	Questions []Question `json:"questions,omitempty"`
	// Flush makes the leader log the counts before it answers. It is for a gateway that stops.
	Flush bool `json:"flush,omitempty"`
}

// Question asks for the total of a count that the gateway does not know.
type Question struct {
	CountKey
	Plan  string `json:"plan"`
	Round int64  `json:"round"`
}

// Count says what one caller has done at an API, with one key type and within one hour.
type Count struct {
	CountKey
	Hour     int64           `json:"hour"` // its start, in Unix seconds
	Figures  Figures         `json:"figures"`
	Models   Models          `json:"models,omitempty"`   // they add up to Figures.ModelTokens
	Refusals []LatestRefusal `json:"refusals,omitempty"` // oldest first

	// APICreatedAt is API.CreatedAt. Without it, the leader tells by the round or the time which API of that name is meant.
	APICreatedAt int64 `json:"api_created_at,omitempty"`
	// UsagePlan is the plan that the calls are billed under, if that is not Plan: one of a public operation counts against none, and
	// the plan may have changed when a call fails or is charged.
	UsagePlan string `json:"usage_plan,omitempty"`

	// What counts against a plan.
	Plan        string `json:"plan,omitempty"`
	Round       int64  `json:"round,omitempty"`
	Calls       int64  `json:"calls,omitempty"`
	Returned    int64  `json:"returned,omitempty"` // calls of this or an earlier report that go back to the quota
	ModelTokens int64  `json:"model_tokens,omitempty"`
	FirstAgeUS  int64  `json:"first_age_us,omitempty"` // of the first of the calls or charges, when the items were collected
	MeanTokens  int64  `json:"mean_tokens,omitempty"`  // of the caller's recent calls to a model

	// Holder is set in the count of an owner or of a subscriber's user, and names the subscriber that has last called. The usage is
	// in that one's count.
	Holder string `json:"holder,omitempty"`
}

// LatestRefusal says when a caller was last refused for one reason.
type LatestRefusal struct {
	Reason string `json:"reason"`
	At     int64  `json:"at"` // Unix seconds
}

// Totals answers a CountReport.
type Totals struct {
	Received uint64 `json:"received"` // the gateway must send its reports after this one again
	Logged   uint64 `json:"logged"`   // and can forget those up to this one
	Gateways int    `json:"gateways"` // how many share its tenants, with itself
	// Partial means that the leader is new, and may still lack other gateways' reports.
	Partial bool `json:"partial,omitempty"`
	// Items has the report's counts that have a plan, and those that were used up after the report's cursor, or
	// have changed since and are in use at several gateways.
	Items  []Total `json:"items"`
	Cursor string  `json:"cursor"`
	More   bool    `json:"more,omitempty"` // further counts follow the cursor
}

// Total says what a caller has used at all gateways.
type Total struct {
	CountKey
	Plan     string `json:"plan"`              // under which it has last called
	Refuses  bool   `json:"refuses,omitempty"` // a gateway should keep it even if it has not seen the caller
	Round    int64  `json:"round"`
	Used     Used   `json:"used"`
	Rate     Limit  `json:"rate,omitzero"`
	FullInUS int64  `json:"full_in_us,omitempty"` // until the rate's bucket is full again

	// The same for the rate of model tokens.
	TokenRate      Limit `json:"token_rate,omitzero"`
	TokensFullInUS int64 `json:"tokens_full_in_us,omitempty"`

	MeanTokens int64 `json:"mean_tokens,omitempty"` // of the caller's calls to a model; 0 before her first charge
}
