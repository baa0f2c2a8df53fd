package plans

import (
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	// MaxTokenRate is the largest number of model tokens in a minute.
	MaxTokenRate = 1_000_000_000
	// MaxModels limits the models that a plan lists.
	MaxModels = 50
	// maxTokenDebt limits for how long one charge can empty the bucket of a token rate.
	maxTokenDebt = 24 * time.Hour
)

// IsTokenRate reports whether l is valid as a rate of model tokens.
func (l Limit) IsTokenRate() bool { return l.IsSet() && l.Limit <= MaxTokenRate && l.Per == Minute }

// RefillTime returns the time in which a token rate that is set gains room for a number of tokens. It is a day at most.
func (l Limit) RefillTime(tokens int64) time.Duration {
	return time.Duration(min(float64(tokens)*float64(time.Minute)/float64(l.Limit), float64(maxTokenDebt)))
}

// LimitsTokens reports whether the plan has a budget or a rate of model tokens.
func (p *Plan) LimitsTokens() bool { return p.ModelTokens.IsSet() || p.ModelTokenRate.IsSet() }

// AreModels reports whether a plan can list these models. Names are compared exactly, so one with a * would not do what it seems to.
func AreModels(names []string) bool {
	if len(names) > MaxModels {
		return false
	}

	forbidden := func(r rune) bool { return r == '*' || r == utf8.RuneError || unicode.IsControl(r) }
	for i, name := range names {
		if name == "" || len(name) > MaxModelName || name != strings.TrimSpace(name) {
			return false
		}
		if strings.ContainsFunc(name, forbidden) || slices.Contains(names[:i], name) {
			return false
		}
	}
	return true
}
