package plans

import (
	"slices"
	"strings"
)

// Figures says how an API was used.
type Figures struct {
	Accepted int64 `json:"accepted"`
	// Failed is the part of Accepted that our own proxy could not send. A call may fail after it was reported, so both only grow.
	Failed          int64 `json:"failed"`
	Refused         int64 `json:"refused"`   // for any reason but a limit
	Throttled       int64 `json:"throttled"` // by a rate, a quota or a budget
	ModelTokens     int64 `json:"model_tokens"`
	EstimatedTokens int64 `json:"estimated_tokens"` // the part of ModelTokens that no answer has stated
}

// Served returns the accepted calls that have not failed.
func (f Figures) Served() int64 { return max(f.Accepted-f.Failed, 0) }

// WasAdmitted reports whether f has more than calls that were stopped.
func (f Figures) WasAdmitted() bool { return f != Figures{Refused: f.Refused, Throttled: f.Throttled} }

// Plus returns the sum of f and more.
func (f Figures) Plus(more Figures) Figures {
	return Figures{
		Accepted:        Sum(f.Accepted, more.Accepted),
		Failed:          Sum(f.Failed, more.Failed),
		Refused:         Sum(f.Refused, more.Refused),
		Throttled:       Sum(f.Throttled, more.Throttled),
		ModelTokens:     Sum(f.ModelTokens, more.ModelTokens),
		EstimatedTokens: Sum(f.EstimatedTokens, more.EstimatedTokens),
	}
}

// IsValid reports whether all figures are counts.
func (f Figures) IsValid() bool {
	return AreCounts(f.Accepted, f.Failed, f.Refused, f.Throttled, f.ModelTokens, f.EstimatedTokens)
}

// Tokens holds model tokens by kind. Each token is in one of Input, Output and Cached.
type Tokens struct {
	Input  int64 `json:"input_tokens"` // that were not read from the provider's cache
	Output int64 `json:"output_tokens"`
	Cached int64 `json:"cached_tokens"` // input that was read from it

	CacheWrite int64 `json:"cache_write_tokens,omitempty"` // the part of Input that was written to it
}

// Total returns the tokens of all kinds.
func (t Tokens) Total() int64 { return Sum(Sum(t.Input, t.Output), t.Cached) }

// Plus returns the sum of t and more.
func (t Tokens) Plus(more Tokens) Tokens {
	return Tokens{
		Input: Sum(t.Input, more.Input), Output: Sum(t.Output, more.Output), Cached: Sum(t.Cached, more.Cached),
		CacheWrite: Sum(t.CacheWrite, more.CacheWrite),
	}
}

const (
	// OtherModels is the name under which usage sums the models that the caller's plan does not list.
	OtherModels = ""
	// MaxModelName limits the name of a model, in bytes.
	MaxModelName = 200
	// maxUsedModels limits the models that one sum tells apart. A plan's list may change any number of times.
	maxUsedModels = 200
)

// ModelUse holds the tokens of one model.
type ModelUse struct {
	Model string `json:"model"`
	Tokens
}

// Models holds tokens by model, sorted by name.
type Models []ModelUse

// Add adds the tokens of a model. They go to OtherModels if the name is too long, or if there are too many names.
func (m *Models) Add(model string, t Tokens) {
	i, found := slices.BinarySearchFunc(*m, model, func(use ModelUse, name string) int { return strings.Compare(use.Model, name) })
	if found {
		(*m)[i].Tokens = (*m)[i].Plus(t)
		return
	}

	if model != OtherModels && (len(model) > MaxModelName || len(*m) >= maxUsedModels) {
		m.Add(OtherModels, t)
		return
	}
	*m = slices.Insert(*m, i, ModelUse{Model: model, Tokens: t})
}

// AddAll adds the tokens of all models in more.
func (m *Models) AddAll(more Models) {
	for _, use := range more {
		m.Add(use.Model, use.Tokens)
	}
}

// IsValid reports whether all tokens are counts.
func (m Models) IsValid() bool {
	return !slices.ContainsFunc(m, func(use ModelUse) bool { return !AreCounts(use.Input, use.Output, use.Cached, use.CacheWrite) })
}
