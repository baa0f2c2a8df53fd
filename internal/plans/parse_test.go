package plans

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestParseLimit(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]Limit{
		"10/s": {Limit: 10, Per: Second}, "600 / Min": {Limit: 600, Per: Minute}, "5/mo": {Limit: 5, Per: Month},
		"0/s": {}, "10": {}, "1.5/s": {}, "10/week": {},
	} {
		got, err := ParseLimit(text)
		assert.Equal(t, want, got, text)
		assert.Equal(t, want.IsSet(), err == nil, text)
	}
}

func FuzzParseLimit(f *testing.F) {
	f.Add("10/s")
	f.Fuzz(func(t *testing.T, text string) {
		limit, err := ParseLimit(text)
		assert.Equal(t, err == nil, limit.IsSet())
	})
}
