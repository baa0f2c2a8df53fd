package adminapi

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
)

// FuzzParseInstant checks that no value gives a negative time, and that the known forms give the right one.
func FuzzParseInstant(f *testing.F) {
	known := map[string]int64{
		`1893456000`: 1893456000, `"1893456000"`: 1893456000, `1893456000.9`: 1893456000, `"2030-01-01T01:00:00.5+01:00"`: 1893456000,
		`null`: 0, `-1`: 0, `1e400`: 0, `"NaN"`: 0, `"tomorrow"`: 0, `{}`: 0, `"0001-01-01T00:00:00Z"`: 0,
	}
	for text := range known {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := parseInstant(json.RawMessage(text))
		assert.GreaterOrEqual(t, float64(got), 0.0, text)
		if want, ok := known[text]; ok {
			assert.Equal(t, want, got, text)
		}
	})
}
