package modelusage

import (
	"cmp"

	"github.com/keyraft/keyraft/internal/plans"
)

// usage is the member usage of an answer, in any of the formats.
type usage struct {
	Prompt     uint32 `json:"prompt_tokens"`
	Completion uint32 `json:"completion_tokens"`
	Output     uint32 `json:"output_tokens"`
	Total      uint32 `json:"total_tokens"`

	// These are nil unless they are stated.
	Input      *uint32 `json:"input_tokens"`
	CacheRead  *uint32 `json:"cache_read_input_tokens"`
	CacheWrite *uint32 `json:"cache_creation_input_tokens"`

	// These name a part of Prompt or Input.
	PromptDetails inputDetails `json:"prompt_tokens_details"`
	InputDetails  inputDetails `json:"input_tokens_details"`
	CacheHits     uint32       `json:"prompt_cache_hit_tokens"` // DeepSeek
	CachedPart    uint32       `json:"cached_tokens"`           // of OpenAI's image tool

	Type string `json:"type"` // of an iteration
	// Iterations are Anthropic's. The other figures leave out those of a compaction, an advisor, and a model that has declined.
	Iterations []usage `json:"iterations"`
}

type inputDetails struct {
	Cached     uint32 `json:"cached_tokens"`
	CacheWrite uint32 `json:"cache_write_tokens"`
}

func valueOf(figure *uint32) int64 {
	if figure == nil {
		return 0
	}
	return int64(*figure)
}

// update takes the figures of a later event. They are cumulative, and some servers write 0 for unknown.
func (u *usage) update(later *usage) {
	u.Prompt = cmp.Or(later.Prompt, u.Prompt)
	u.Completion = cmp.Or(later.Completion, u.Completion)
	u.Output = cmp.Or(later.Output, u.Output)
	u.Total = cmp.Or(later.Total, u.Total)
	u.PromptDetails = cmp.Or(later.PromptDetails, u.PromptDetails)
	u.InputDetails = cmp.Or(later.InputDetails, u.InputDetails)
	u.CacheHits = cmp.Or(later.CacheHits, u.CacheHits)
	u.CachedPart = cmp.Or(later.CachedPart, u.CachedPart)

	if len(later.Iterations) > 0 {
		u.Iterations = later.Iterations
	}

	// An event that knows the input means each 0 of it. After a compaction, the first event's input has moved to an iteration.
	if later.input() > 0 || len(later.Iterations) > 0 {
		u.Input = cmp.Or(later.Input, u.Input)
		u.CacheRead = cmp.Or(later.CacheRead, u.CacheRead)
		u.CacheWrite = cmp.Or(later.CacheWrite, u.CacheWrite)
	}
}

// input includes cached tokens. Only Anthropic's format leaves them out of its figure.
func (u *usage) input() int64 {
	return cmp.Or(int64(u.Prompt), valueOf(u.Input)+valueOf(u.CacheRead)+valueOf(u.CacheWrite))
}

func (u *usage) output() int64 { return int64(cmp.Or(u.Completion, u.Output)) }

// isOnlyTotal reports whether the usage does not tell input from output, as with some servers of embeddings.
func (u *usage) isOnlyTotal() bool { return u.Total > 0 && u.input()+u.output() == 0 }

// tokens returns all tokens by kind. Those that were written to a cache are input.
func (u *usage) tokens() plans.Tokens {
	if u.isOnlyTotal() {
		return plans.Tokens{Input: int64(u.Total)}
	}

	input := u.input()
	cached := max(valueOf(u.CacheRead), int64(max(u.PromptDetails.Cached, u.InputDetails.Cached, u.CacheHits, u.CachedPart)))
	cached = min(cached, input)
	output := max(u.output(), int64(u.Total)-input) // some servers have a model's reasoning only in their total
	written := max(valueOf(u.CacheWrite), int64(max(u.PromptDetails.CacheWrite, u.InputDetails.CacheWrite)))
	all := plans.Tokens{Input: input - cached, Output: output, Cached: cached, CacheWrite: min(written, input-cached)}

	var attempts, further plans.Tokens
	for i := range u.Iterations {
		switch step := &u.Iterations[i]; step.Type {
		case "message", "fallback_message":
			attempts = attempts.Plus(step.tokens())
		default:
			further = further.Plus(step.tokens())
		}
	}
	if attempts.Total() > all.Total() {
		all = attempts
	}
	return all.Plus(further)
}
